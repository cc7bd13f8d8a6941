//! One comparison of the table, read from the JSON of a bench.

use serde_json::{Value, json};

use crate::busy_hour::{CALL_GOAL, HEADLINE_RATE};
use crate::spread::{Spread, short};

/// Turns in flight that the table shows: a site that is nearly idle, and a busy one.
const DEPTHS: [u64; 2] = [1, 64];

/// Microseconds of CPU of Rehome and of its peer for the same work.
pub(super) struct Row {
    pub(super) what: String,
    pub(super) own: Spread,
    pub(super) peer_name: &'static str,
    pub(super) peer: Spread,
    pub(super) ratio: Spread,
    /// The peer's dearest round against its cheapest.
    pub(super) noise: Option<f64>,
    /// The highest ratio that is good enough.
    pub(super) goal: Option<f64>,
    /// Of a call, at Rehome and at its peer: the median, and 99 of 100.
    pub(super) set_up_ms: Option<[[f64; 2]; 2]>,
    /// The mean of Rehome's waits for the backup site, where it waits.
    pub(super) wait_ms: Option<f64>,
}

impl Row {
    pub(super) fn is_met(&self) -> Option<bool> {
        self.goal.map(|goal| self.ratio.median <= goal)
    }

    pub(super) fn verdict(&self) -> String {
        let Some((goal, is_met)) = self.goal.zip(self.is_met()) else { return "none".to_owned() };
        format!("at most {goal:.1}: {}", if is_met { "met" } else { "not met" })
    }

    /// Places after the point that its times deserve.
    pub(super) fn digits(&self) -> usize {
        usize::from(self.own.most.max(self.peer.most) < 100.0)
    }

    pub(super) fn json(&self) -> Value {
        json!({
            "what": self.what,
            "rehome_us": self.own.json(),
            "peer": self.peer_name,
            "peer_us": self.peer.json(),
            "ratio": self.ratio.json(),
            "noise": self.noise.map(short),
            "goal": self.goal,
            "met": self.is_met(),
        })
    }
}

/// The rows from the results of `bench call` and `bench tier`.
pub(super) fn all(call: &Value, tier: &Value) -> Result<Vec<Row>, String> {
    let lacks = |name: &str| {
        format!("{name}.json lacks figures of the table; run `cargo xtask bench {name} --json`")
    };
    let mut rows = Vec::new();
    for (key, what, peer) in [
        ("rows", "A call in one process", "Kamailio, tm and dialog"),
        ("steady_rows", "Two sites, steady", "Kamailio, DMQ, 2 nodes"),
        ("acknowledged_rows", "Two sites, acknowledged", "Kamailio, DMQ, 2 nodes"),
        ("protected_rows", "Two sites of 2 replicas, steady", "Kamailio, DMQ, 2 nodes"),
        ("deployment_rows", "Deployed, with login and CDRs", "Kamailio, DMQ, 2 nodes"),
    ] {
        rows.push(of_call(&call[key][0], what, peer).ok_or_else(|| lacks("call"))?);
    }
    for depth in DEPTHS {
        rows.push(of_turn(tier, depth).ok_or_else(|| lacks("tier"))?);
    }
    Ok(rows)
}

/// The call of `bench busy-hour`, if both servers were measured and did all their duties.
pub(super) fn of_busy_hour(result: &Value) -> Option<Row> {
    let part = &result[format!("calls_{HEADLINE_RATE}")];
    if !part["missed_duties"].as_array()?.is_empty() {
        return None;
    }
    let figure = |column: &str, name: &str| Spread::from_json(&part[column][name]);
    let set_up = |column| {
        Some([figure(column, "set_up_median_ms")?.median, figure(column, "set_up_p99_ms")?.median])
    };
    let peer = figure("kamailio", "call_cpu_us")?;
    Some(Row {
        what: format!("Busy hour, with relays, {HEADLINE_RATE} calls/s"),
        own: figure("rehome", "call_cpu_us")?,
        peer_name: "Kamailio, same duties",
        peer,
        ratio: figure("ratio", "call_cpu_us")?,
        noise: Some(peer.most / peer.least),
        goal: Some(CALL_GOAL),
        wait_ms: None,
        set_up_ms: Some([set_up("rehome")?, set_up("kamailio")?]),
    })
}

fn of_call(row: &Value, what: &str, peer_name: &'static str) -> Option<Row> {
    let set_up = |of: &Value| Some([of["set_up_ms_p50"].as_f64()?, of["set_up_ms_p99"].as_f64()?]);
    Some(Row {
        what: format!("{what}, {} calls/s", row["calls_per_s"].as_u64()?),
        own: Spread::from_json(&row["rehome"]["us_per_call"])?,
        peer_name,
        peer: Spread::from_json(&row["kamailio"]["us_per_call"])?,
        ratio: Spread::from_json(&row["ratio_spread"])?,
        noise: row["noise"].as_f64(),
        goal: row["goal"].as_f64(),
        wait_ms: row["rehome"]["backup_wait_ms_mean"].as_f64(),
        set_up_ms: Some([set_up(&row["rehome"])?, set_up(&row["kamailio"])?]),
    })
}

fn of_turn(tier: &Value, depth: u64) -> Option<Row> {
    let rounds = |store: &str| -> Option<Vec<f64>> {
        let mut rows = tier["rows"].as_array()?.iter();
        let row = rows.find(|row| row["store"] == store && row["in_flight"] == depth)?;
        match row["servers_cpu_us_of_rounds"].as_array() {
            Some(rounds) => rounds.iter().map(Value::as_f64).collect(),
            None => Some(vec![row["servers_cpu_us_per_turn"].as_f64()?]),
        }
    };
    let (own_rounds, peer_rounds) = (rounds("2 replicas")?, rounds("redis")?);
    let (own, peer) = (Spread::of(own_rounds.clone())?, Spread::of(peer_rounds.clone())?);
    let median = own.median / peer.median;
    let single = own_rounds.iter().zip(&peer_rounds).map(|(own, peer)| own / peer);
    Some(Row {
        what: format!("A turn with 2 replicas, {depth} in flight"),
        own,
        peer_name: "Redis, GET and SET",
        peer,
        ratio: Spread { median, ..Spread::of(single.chain([median]))? },
        noise: (peer_rounds.len() > 1).then(|| peer.most / peer.least),
        goal: Some(2.0),
        wait_ms: None,
        set_up_ms: None,
    })
}
