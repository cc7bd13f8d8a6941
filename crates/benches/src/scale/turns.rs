//! CPU time of the state processes for a turn (lock and get, put, unlock), in sites that differ in
//! one size.
//!
//! The calls are clones of real ones, and turns visit all of them in the order of their making,
//! which is random by key: a large site gets no help from a cache. All sites of a table run at once
//! and their rounds alternate, so that what else the machine does meets all alike.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tier_protocol::Record;
use vocab::CallKey;
use xtask::load::{Load, list, read};
use xtask::ports;
use xtask::tier::Client;
use xtask::tier::turns::{self, Took, Work};

use super::rig::{self, Process, Rig, SOON};
use super::{short, until};
use crate::site::{self, Etcd};

/// Turns in flight.
const DEPTH: usize = 64;
const ROUND: Duration = Duration::from_millis(500);
const ORIGINALS: u32 = 16;
const NAME: &str = "scale";
/// A cost is flat when it is within this share of that of the first site.
const FLAT: f64 = 0.10;

pub(super) struct Turns<'a> {
    rig: &'a Rig,
    originals: Vec<Record>,
    rounds: u32,
}

impl<'a> Turns<'a> {
    /// Has SIPp set up the calls that are cloned.
    pub(super) fn new(rig: &'a Rig, rounds: u32) -> Result<Self, String> {
        let (states, tiers) = rig.states(1, None)?;
        let ((_callee, callee), sip) = (rig.callee()?, ports::port()?);
        let tier = format!("[tier]\nconnect = \"{}\"\n", tiers[0]);
        let engine =
            rig.start("engine", &(rig::listening(sip) + &rig::calling(callee, 50) + &tier))?;
        engine.wait_serving()?;
        let caller = rig.caller(sip, (ORIGINALS, 50), rig::FOR_GOOD)?;
        caller.wait_held(ORIGINALS, SOON)?;
        let mut client = Client::new(site::secret()?, &tiers, "bench");
        client.wait_whole(1, SOON)?;
        let originals = read(&mut client, &list(states[0].admin)?, SOON)?;
        Ok(Self { rig, originals, rounds })
    }

    /// One partition, with each of these numbers of calls.
    pub(super) fn by_calls(&self, calls: &[u64]) -> Result<Value, String> {
        let sites = calls.iter().map(|calls| self.fill(1, None, *calls));
        let mut sites = sites.collect::<Result<Vec<_>, _>>()?;
        let title = format!("by held calls, with {DEPTH} turns in flight");
        self.table(&title, &mut sites, |_| DEPTH)
    }

    /// These calls in each of these numbers of partitions. A process is cheaper for each turn when
    /// more of them come at once, so it is measured with a load that grows with the site, and with
    /// one that stays.
    pub(super) fn by_partitions(&self, partitions: &[u16], calls: u64) -> Result<Value, String> {
        let etcd = Etcd::start(&self.rig.folder)?;
        let sites = partitions.iter().map(|count| self.fill(*count, Some(&etcd), calls));
        let mut sites = sites.collect::<Result<Vec<_>, _>>()?;
        let title = format!("by partitions, with {DEPTH} turns in flight for each partition");
        let each = self.table(&title, &mut sites, |partitions| DEPTH * partitions)?;
        let title = format!("by partitions, with {DEPTH} turns in flight in all");
        let all = self.table(&title, &mut sites, |_| DEPTH)?;
        Ok(json!({ "same_depth_each": each, "same_depth_in_all": all }))
    }

    fn fill(&self, partitions: u16, etcd: Option<&Etcd>, calls: u64) -> Result<Filled, String> {
        println!("loading {calls} calls, partitions: {partitions}");
        let (states, tiers) = self.rig.states(partitions, etcd)?;
        let secret = site::secret()?;
        let keys: Vec<CallKey> = (0..calls).map(|clone| Load::key(&secret, NAME, clone)).collect();
        let mut client = Client::new(secret.clone(), &tiers, "bench");
        // Partitions are founded one after the other.
        let is_founded = || {
            client.poll(Duration::ZERO, &mut Vec::new())?;
            Ok(keys.iter().all(|key| client.view(*key).is_some()))
        };
        if !until(SOON, is_founded)? {
            return Err(format!("not every partition was founded: {}", client.story()));
        }
        Load::new(secret, NAME, self.originals.clone(), calls, None)?.run(&mut client, 256)?;
        Ok(Filled { states, tiers, keys, next: 0 })
    }

    /// Measures the sites, and prints them. `depth`: by the number of partitions.
    fn table(
        &self,
        title: &str,
        sites: &mut [Filled],
        depth: fn(usize) -> usize,
    ) -> Result<Value, String> {
        let mut costs = vec![Vec::new(); sites.len()];
        for _ in 0..self.rounds {
            for (site, costs) in sites.iter_mut().zip(&mut costs) {
                costs.push(site.round(depth(site.states.len()))?);
            }
        }
        println!("\nCPU time of the state processes for a turn, {title}");
        println!("   calls  partitions  median us  lowest  highest  to the first");
        let costs: Vec<[f64; 3]> = costs.into_iter().map(spread).collect();
        let (mut rows, mut is_flat) = (Vec::new(), true);
        for (site, [lowest, median, highest]) in sites.iter().zip(&costs) {
            let (calls, partitions) = (site.keys.len(), site.states.len());
            let ratio = median / costs[0][1];
            is_flat &= (ratio - 1.0).abs() <= FLAT;
            println!(
                "{calls:>8} {partitions:>11} {median:>10.2} {lowest:>7.2} {highest:>8.2} \
                 {ratio:>13.2}"
            );
            rows.push(json!({
                "calls": calls,
                "partitions": partitions,
                "in_flight": depth(partitions),
                "us_per_turn": short(*median),
                "lowest": short(*lowest),
                "highest": short(*highest),
                "to_first": short(ratio),
            }));
        }
        println!("flat within {:.0} %: {}\n", FLAT * 100.0, if is_flat { "yes" } else { "NO" });
        Ok(json!({ "rows": rows, "is_flat": is_flat }))
    }
}

/// The lowest, the median and the highest of at least one figure.
fn spread(mut figures: Vec<f64>) -> [f64; 3] {
    figures.sort_by(f64::total_cmp);
    [0, figures.len() / 2, figures.len() - 1].map(|place| figures[place])
}

/// A site with its calls.
struct Filled {
    states: Vec<Process>,
    tiers: Vec<std::net::SocketAddr>,
    keys: Vec<CallKey>,
    /// Each round goes on where the last one has stopped.
    next: usize,
}

impl Filled {
    /// Microseconds of CPU for a turn.
    fn round(&mut self, depth: usize) -> Result<f64, String> {
        // A client that is silent during the rounds of the other sites would lose its links.
        let mut client = Client::new(site::secret()?, &self.tiers, "bench");
        client.wait_whole(1, SOON)?;
        let before = self.cpu_ns()?;
        let mut round = Round { site: self, until: Instant::now() + ROUND, puts: 0 };
        turns::run(&mut client, depth, &mut round)?;
        let puts = round.puts;
        if puts == 0 {
            return Err("a site has lost the calls that it was given".to_owned());
        }
        Ok(self.cpu_ns()?.saturating_sub(before) as f64 / puts as f64 / 1e3)
    }

    fn cpu_ns(&self) -> Result<u64, String> {
        self.states.iter().map(|state| state.server.cpu_ns()).sum()
    }
}

/// Puts what is there again, call after call.
struct Round<'a> {
    site: &'a mut Filled,
    until: Instant,
    puts: u64,
}

impl Work for Round<'_> {
    fn next(&mut self) -> Option<CallKey> {
        let Filled { keys, next, .. } = self.site;
        (Instant::now() < self.until).then(|| {
            *next = (*next + 1) % keys.len();
            keys[*next]
        })
    }

    fn record(&mut self, _: CallKey, held: Option<&Record>) -> Option<Record> {
        let mut record = held?.clone();
        record.header.age = Duration::ZERO;
        Some(record)
    }

    fn done(&mut self, took: Took) {
        self.puts += u64::from(took.put.is_some());
    }
}
