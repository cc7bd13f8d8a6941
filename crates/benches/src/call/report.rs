//! The rounds of each pair as a table, as JSON, and as the ratios that end the output.

use clap::ValueEnum;
use serde_json::{Map, Value, json};

use super::peers::Peer;
use super::round::Round;
use super::waits::IN_A_SET_UP;
use crate::spread::{Spread, short};

/// A set-up may take so many times Kamailio's, in the median and for 99 of 100.
const SET_UP_GOAL: f64 = 2.0;

/// The rounds of Kamailio and Rehome at one rate, or of one of them.
pub(super) struct Pair {
    pub(super) rate: u32,
    pub(super) rounds: Vec<Round>,
}

/// One server's rounds that count: the sustained ones, or all if there is none.
struct Figure<'a> {
    peer: Peer,
    rounds: Vec<&'a Round>,
    is_sustained: bool,
    us: Spread,
}

impl Pair {
    /// One pair for each form of Rehome among the rounds. They share those of Kamailio.
    pub(super) fn split(self) -> Vec<Self> {
        let is_measured = |own: &&Peer| self.all(true).any(|round| round.peer == **own);
        let pairs = Peer::value_variants().iter().filter(is_measured).map(|own| {
            let rounds = self.rounds.iter().filter(|it| it.peer == *own || !it.peer.is_rehome());
            Self { rate: self.rate, rounds: rounds.cloned().collect() }
        });
        Some(Vec::from_iter(pairs)).filter(|pairs| !pairs.is_empty()).unwrap_or_else(|| vec![self])
    }

    fn all(&self, is_rehome: bool) -> impl Iterator<Item = &Round> {
        self.rounds.iter().filter(move |round| round.peer.is_rehome() == is_rehome)
    }

    fn figure(&self, is_rehome: bool) -> Option<Figure<'_>> {
        let is_sustained = self.all(is_rehome).any(|round| round.fault.is_none());
        let counts = |round: &&Round| round.fault.is_none() || !is_sustained;
        let rounds: Vec<&Round> = self.all(is_rehome).filter(counts).collect();
        let us = Spread::of(rounds.iter().map(|round| round.us()))?;
        Some(Figure { peer: rounds.first()?.peer, rounds, is_sustained, us })
    }

    fn figures(&self) -> impl Iterator<Item = Figure<'_>> {
        [false, true].into_iter().filter_map(|is_rehome| self.figure(is_rehome))
    }

    /// The ratio of the medians, with the least and the most that single rounds side by side gave.
    fn ratio(&self) -> Option<Spread> {
        let median = self.figure(true)?.us.median / self.figure(false)?.us.median;
        let both = self.all(true).zip(self.all(false));
        let both = both.filter(|(own, peer)| own.fault.is_none() && peer.fault.is_none());
        let single = both.map(|(own, peer)| own.us() / peer.us());
        Some(Spread { median, ..Spread::of(single.chain([median]))? })
    }

    /// Kamailio's dearest round against its cheapest, which only the machine makes differ.
    fn noise(&self) -> Option<(Peer, f64)> {
        let figure = self.figure(false).filter(|figure| figure.rounds.len() > 1)?;
        Some((figure.peer, figure.us.most / figure.us.least))
    }

    fn json(&self) -> Value {
        let mut row = json!({
            "calls_per_s": self.rate,
            "ratio": self.ratio().map(|ratio| short(ratio.median)),
            "ratio_spread": self.ratio().map(|ratio| ratio.json()),
            "goal": self.figure(true).and_then(|own| own.peer.goal()),
            "noise": self.noise().map(|(_, noise)| short(noise)),
        });
        for figure in self.figures() {
            let name = if figure.peer.is_rehome() { "rehome" } else { "kamailio" };
            row[format!("{name}_us_per_call")] = json!(short(figure.us.median));
            row[name] = figure.json();
        }
        row
    }
}

impl Figure<'_> {
    fn median(&self, of: impl Fn(&Round) -> f64) -> f64 {
        Spread::of(self.rounds.iter().map(|round| of(round))).map_or(f64::NAN, |all| all.median)
    }

    fn set_up_ms(&self) -> [f64; 2] {
        [0, 1].map(|nth| self.median(|round| round.set_up_ms[nth]))
    }

    fn wait_ms(&self) -> Option<f64> {
        Spread::of(self.rounds.iter().filter_map(|round| round.wait_ms)).map(|all| all.median)
    }

    fn parts(&self) -> impl Iterator<Item = (&'static str, f64)> {
        let names = self.rounds[0].parts.iter().enumerate();
        names.map(|(nth, (name, _))| (*name, self.median(|round| round.parts[nth].1)))
    }

    fn json(&self) -> Value {
        let [p50, p99] = self.set_up_ms().map(short);
        let parts: Map<String, Value> =
            self.parts().map(|(name, us)| (name.to_owned(), json!(short(us)))).collect();
        json!({
            "us_per_call": self.us.json(),
            "us_per_call_of_parts": parts,
            "rounds": self.rounds.len(),
            "sustained": self.is_sustained,
            "set_up_ms_p50": p50,
            "set_up_ms_p99": p99,
            "backup_wait_ms_mean": self.wait_ms().map(short),
            "calls_at_backup": self.rounds.iter().filter_map(|round| round.copies).min(),
        })
    }
}

pub(super) fn table(pairs: &[Pair]) -> String {
    let mut text = "\nCPU time per call of all processes: the median of the rounds \
                    (least to most)\n\
                    server               calls/s  rounds  microseconds          \
                    set-up ms: median     p99\n"
        .to_owned();
    let (mut notes, mut shown) = (String::new(), Vec::new());
    for pair in pairs {
        if let Some((peer, noise)) = pair.noise().filter(|(peer, _)| !shown.contains(peer)) {
            notes += &format!("noise: {} against itself is {noise:.2}\n", peer.name());
        }
        for figure in pair.figures() {
            if shown.contains(&figure.peer) {
                continue;
            }
            shown.push(figure.peer);
            let (name, [median, p99]) = (figure.peer.name(), figure.set_up_ms());
            text += &format!(
                "{name:<19} {:>8} {:>7}  {:<21} {median:>17.1} {p99:>7.1}{}\n",
                pair.rate,
                figure.rounds.len(),
                figure.us.text(0),
                if figure.is_sustained { "" } else { "  (not sustained)" }
            );
            let parts: Vec<_> =
                figure.parts().map(|(name, us)| format!("{name}: {us:.0}")).collect();
            if let Some(wait) = figure.wait_ms() {
                notes += &format!(
                    "wait of {name} for the backup, as its site counts it: {wait:.2} ms on \
                     average; its set-up time includes {IN_A_SET_UP} such waits\n"
                );
            }
            if parts.len() > 1 {
                notes += &format!("parts of {name}: {}\n", parts.join(", "));
            }
        }
    }
    text + &notes
}

pub(super) fn verdicts(pairs: &[Pair]) -> String {
    let verdict = |pair: &Pair| {
        let (own, peer, ratio) = (pair.figure(true)?, pair.figure(false)?, pair.ratio()?);
        let word = |is_met| match (own.is_sustained && peer.is_sustained, is_met) {
            (false, _) => "not sustained, so not compared with",
            (true, true) => "at most",
            (true, false) => "above",
        };
        let [median, p99] = [0, 1].map(|nth| own.set_up_ms()[nth] / peer.set_up_ms()[nth]);
        let (goal, rate) = (own.peer.goal(), pair.rate);
        let judge = |goal| format!("{} {goal:.1}", word(ratio.median <= goal));
        let cpu = goal.map_or("no goal".to_owned(), judge);
        let set_up = word(median.max(p99) <= SET_UP_GOAL);
        let apart = own.wait_ms().map_or(String::new(), |wait| {
            let rest = |nth: usize| own.set_up_ms()[nth] - IN_A_SET_UP * wait;
            let [median, p99] = [0, 1].map(|nth| rest(nth) / peer.set_up_ms()[nth]);
            format!("; less the mean waits for the backup {median:.2} and {p99:.2}")
        });
        let (own, peer, ratio) = (own.peer.name(), peer.peer.name(), ratio.text(2));
        Some(format!(
            "{own} / {peer} at {rate} calls/s: {ratio}, {cpu}; \
             set-up {median:.2} and p99 {p99:.2}, {set_up} {SET_UP_GOAL:.1}{apart}\n"
        ))
    };
    pairs.iter().filter_map(verdict).collect()
}

/// `rows` is the plain pair.
pub(super) fn json(plateau: u32, seconds: u32, pairs: &[Pair]) -> Value {
    let rows = |these: &[Peer]| -> Vec<Value> {
        let is_it = |pair: &&Pair| pair.figures().last().is_some_and(|it| these.contains(&it.peer));
        pairs.iter().filter(is_it).map(Pair::json).collect()
    };
    json!({
        "bench": "call",
        "plateau_s": plateau,
        "seconds": seconds,
        "rows": rows(&[Peer::Rehome, Peer::Kamailio]),
        "steady_rows": rows(&[Peer::RehomeSteady]),
        "acknowledged_rows": rows(&[Peer::RehomeAcknowledged]),
        "deployment_rows": rows(&[Peer::RehomeDeployment]),
        "protected_rows": rows(&[Peer::RehomeProtected, Peer::KamailioDmq]),
    })
}

/// Fails if a server has sustained none of its rounds.
pub(super) fn sustained(pairs: &[Pair]) -> Result<(), String> {
    for pair in pairs {
        if let Some(figure) = pair.figures().find(|figure| !figure.is_sustained) {
            let (name, rate) = (figure.peer.name(), pair.rate);
            return Err(format!("{name} did not sustain {rate} calls a second; try a lower rate"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round(peer: Peer, us: f64, is_sustained: bool) -> Round {
        let fault = (!is_sustained).then(|| "late".to_owned());
        let parts = vec![("one", us - 10.0), ("other", 10.0)];
        Round { peer, parts, set_up_ms: [1.0, 2.0], wait_ms: None, copies: None, fault }
    }

    #[test]
    fn the_ratio_is_of_sustained_rounds() {
        let rounds = vec![
            round(Peer::Kamailio, 100.0, true),
            round(Peer::Rehome, 150.0, true),
            round(Peer::Rehome, 20.0, false),
            round(Peer::Kamailio, 200.0, true),
        ];
        let pairs = [Pair { rate: 400, rounds }];
        let verdict = "rehome / kamailio at 400 calls/s: 1.00 (1.00 to 1.50), at most 1.0; \
                       set-up 1.00 and p99 1.00, at most 2.0\n";
        assert_eq!(verdicts(&pairs), verdict);
        let row = &json(32, 8, &pairs)["rows"][0];
        assert_eq!((&row["rehome_us_per_call"], &row["noise"]), (&json!(150.0), &json!(2.0)));
        assert_eq!(sustained(&pairs), Ok(()));
    }

    #[test]
    fn each_form_has_its_own_goal_and_a_slow_tail_is_a_miss() {
        let slow = Round { set_up_ms: [1.0, 5.0], ..round(Peer::RehomeProtected, 90.0, true) };
        let rounds = vec![
            round(Peer::KamailioDmq, 100.0, true),
            slow,
            round(Peer::RehomeSteady, 90.0, true),
        ];
        let said = verdicts(&Pair { rate: 400, rounds }.split());
        assert!(said.contains("above 0.8; set-up 1.00 and p99 1.00, at most"), "{said}");
        assert!(said.contains("at most 1.5; set-up 1.00 and p99 2.50, above"), "{said}");
    }

    #[test]
    fn the_deployment_has_no_goal_and_its_wait_is_shown_apart() {
        let own = Round { wait_ms: Some(0.25), ..round(Peer::RehomeDeployment, 300.0, true) };
        let pairs = [Pair { rate: 400, rounds: vec![round(Peer::KamailioDmq, 100.0, true), own] }];
        assert!(verdicts(&pairs).contains("no goal; set-up"));
        assert!(table(&pairs).contains("0.25 ms on average"));
        assert_eq!(
            json(32, 8, &pairs)["deployment_rows"][0]["rehome"]["backup_wait_ms_mean"],
            0.25
        );
    }

    #[test]
    fn a_server_that_sustained_nothing_meets_no_goal() {
        let rounds = vec![round(Peer::Kamailio, 100.0, true), round(Peer::Rehome, 50.0, false)];
        let pairs = [Pair { rate: 400, rounds }];
        assert!(verdicts(&pairs).contains("not sustained"));
        assert!(sustained(&pairs).is_err());
    }
}
