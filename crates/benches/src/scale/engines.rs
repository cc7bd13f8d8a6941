//! The highest rate of calls through a balancer, some engines and one state process.
//!
//! The rate doubles until it is not sustained, and three bisections then narrow it down. Each try
//! has new processes, and the tries of all sites alternate. SIPp runs on the same machine, so more
//! engines help only while there are idle cores: the table shows what each role has used.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use xtask::load::ask;
use xtask::ports;

use super::rig::{self, Process, Rig, SOON};
use super::{short, until};

const FIRST_RATE: u32 = 1_000;
const HALVINGS: u32 = 3;
const SECONDS: u32 = 5;
const HOLD: Duration = Duration::from_secs(1);
/// A load that ends later than this after its time was not placed at its rate.
const LATE: Duration = Duration::from_millis(700);

/// What is known of the highest rate of one site.
#[derive(Default)]
struct Search {
    sustained: u32,
    failed: Option<u32>,
    halvings: u32,
}

impl Search {
    /// The rate to try; none when the search is over.
    fn next(&self, rate_max: u32) -> Option<u32> {
        match self.failed {
            None if self.sustained >= rate_max => None,
            None => Some((2 * self.sustained).max(FIRST_RATE).min(rate_max)),
            Some(failed) => (self.halvings < HALVINGS).then_some(self.sustained.midpoint(failed)),
        }
    }

    fn note(&mut self, rate: u32, is_sustained: bool) {
        self.halvings += u32::from(self.failed.is_some());
        if is_sustained {
            self.sustained = rate;
        } else {
            self.failed = Some(rate);
        }
    }
}

/// Searches the rate of each site, and prints the table.
pub(super) fn search(
    rig: &Rig,
    engines: &[u16],
    rate_max: u32,
    cores: usize,
) -> Result<Value, String> {
    let mut all: Vec<_> =
        engines.iter().map(|count| (*count, Search::default(), [0.0; 3])).collect();
    while all.iter().any(|(_, search, _)| search.next(rate_max).is_some()) {
        for (engines, search, used) in &mut all {
            let Some(rate) = search.next(rate_max) else { continue };
            let outcome = attempt(rig, *engines, rate)?;
            let word = if outcome.is_some() { "sustained" } else { "not sustained" };
            println!("engines: {engines}, {rate} calls/s: {word}");
            search.note(rate, outcome.is_some());
            *used = outcome.unwrap_or(*used);
        }
    }
    println!("\nHighest rate for {SECONDS} s, on {cores} cores that SIPp uses too");
    println!("engines  calls/s  not sustained  cores used: balancer  engines  state");
    let mut rows = Vec::new();
    for (engines, Search { sustained, failed, .. }, [balancer, of_engines, state]) in all {
        let above = failed.map_or_else(|| "-".to_owned(), |rate| rate.to_string());
        println!(
            "{engines:>7} {sustained:>8} {above:>14} {balancer:>21.2} {of_engines:>8.2} \
             {state:>6.2}"
        );
        rows.push(json!({
            "engines": engines,
            "calls_per_s": sustained,
            "not_sustained": failed,
            "cores": { "balancer": short(balancer), "engines": short(of_engines),
                "state": short(state) },
        }));
    }
    Ok(json!({ "rows": rows }))
}

/// The cores that balancer, engines and state process have used, if the rate was sustained: every
/// call has ended well and in time, and SIPp has repeated a message in at most one of a hundred.
fn attempt(rig: &Rig, engines: u16, rate: u32) -> Result<Option<[f64; 3]>, String> {
    let ((_callee, callee), sip) = (rig.callee()?, ports::port()?);
    let roles = start(rig, engines, sip, callee)?;
    let cpu_ns = |role: &Vec<Process>| -> Result<u64, String> {
        role.iter().map(|process| process.server.cpu_ns()).sum()
    };
    let before = roles.iter().map(cpu_ns).collect::<Result<Vec<_>, _>>()?;
    let (calls, placing) = (rate * SECONDS, Duration::from_secs(SECONDS.into()));
    let began = Instant::now();
    let mut caller = rig.caller(sip, (calls, rate), HOLD)?;
    let patience = (placing + HOLD + LATE).saturating_sub(began.elapsed());
    if !until(patience, || Ok(!caller.server.is_alive()))? {
        return Ok(None);
    }
    let outcome = caller.outcome()?;
    if outcome.successful < calls.into() || outcome.retransmissions * 100 > calls.into() {
        return Ok(None);
    }
    let mut used = [0.0; 3];
    for ((used, role), before) in used.iter_mut().zip(&roles).zip(before) {
        *used = cpu_ns(role)?.saturating_sub(before) as f64 / 1e9 / placing.as_secs_f64();
    }
    Ok(Some(used))
}

/// The balancer, the engines and the state process, once the balancer hears all engines.
fn start(rig: &Rig, count: u16, sip: u16, callee: u16) -> Result<[Vec<Process>; 3], String> {
    let (states, tiers) = rig.states(1, None)?;
    let inner = format!("127.0.0.1:{}", ports::port()?);
    let (mut engines, mut edges) = (Vec::new(), Vec::new());
    for number in 0..count {
        let edge = format!("127.0.0.1:{}", ports::port()?);
        let sections = format!(
            "[sip]\nadvertise = \"127.0.0.1:{sip}\"\n\
             edge = {{ listen = \"{edge}\", balancers = [\"{inner}\"] }}\n{}\
             [tier]\nname = \"e{number}\"\nconnect = \"{}\"\n",
            rig::calling(callee, 500),
            tiers[0]
        );
        engines.push(rig.start("engine", &sections)?);
        edges.push(edge);
    }
    engines.iter().try_for_each(Process::wait_serving)?;
    let sections = format!(
        "[balancer]\nlisten = \"127.0.0.1:{sip}\"\ninner = \"{inner}\"\n\
         [[balancer.site]]\nid = 1\nengines = {edges:?}\n"
    );
    let balancer = rig.start("balancer", &sections)?;
    let hears_all = || {
        let status = ask(balancer.admin, "/v1/status")?;
        let seen = status["balancer"]["engines"].as_array();
        Ok(seen.is_some_and(|seen| seen.iter().all(|engine| engine["health"] == "up")))
    };
    if !until(SOON, hears_all)? {
        return Err("the balancer does not hear its engines".to_owned());
    }
    Ok([vec![balancer], engines, states])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_search_closes_in_on_the_highest_rate_and_stays_below_its_bound() {
        let found = |highest: u32, rate_max: u32| {
            let mut search = Search::default();
            while let Some(rate) = search.next(rate_max) {
                search.note(rate, rate <= highest);
            }
            (search.sustained, search.failed)
        };
        assert_eq!(found(2_900, 32_000), (2_750, Some(3_000)));
        assert_eq!(found(2_900, 1_500), (1_500, None));
        assert_eq!(found(0, 32_000), (0, Some(125)));
    }
}
