//! The phones of the mixed world in front of what `rehome init` makes: hosts with a public line, a
//! private link and a disk, whose services run edge, site, relay and BIRD.
//!
//! Every core has its settings from the product's own expansion of one file.
//!
//! | module | what it does |
//! |---|---|
//! | `plan`, `office` | expand the file, and add a trunk and a tenant as objects |
//! | `scenario`, `catalogue`, `damage` | name, list and hold the faults |
//! | `world`, `net`, `links`, `flows`, `routers` | are machines and networks |
//! | `stores`, `starts` | are disks, and their snapshots |
//! | `services`, `edges`, `witness`, `tap`, `beacons`, `sites`, `relays` | drive the cores |
//! | `workload`, `calls`, `detour`, `sound` | are the calls, and what their parties do and hear |
//! | `parties`, `phones`, `carriers`, `street` | join those parties to the networks |
//! | `books`, `feed` | are the carrier's books, and the biller who compares the feed with them |
//! | `judge` | says which complaint no server could have avoided |
//! | `ledger` | counts the work that calls and phones cause |
//!
//! Deliberately absent: encryption, RTP packets, voicemail, trunks that register, and changes of
//! the file or the objects.

mod beacons;
mod books;
mod calls;
mod carriers;
mod catalogue;
mod damage;
mod detour;
mod edges;
mod feed;
mod flows;
mod judge;
mod ledger;
mod links;
mod net;
mod office;
mod parties;
mod phones;
mod plan;
mod planted;
mod provider;
mod relays;
mod routers;
mod scenario;
mod services;
mod sites;
mod sound;
mod starts;
mod stores;
mod street;
mod tap;
mod witness;
mod workload;
mod world;

pub use catalogue::List;
pub use judge::Excuse;
pub use planted::Bug;
pub use scenario::{BadName, Scenario};

use std::ops::Range;
use std::time::Duration;

use super::Outcome;
use crate::rng::Rng;

/// Plays a scenario. The seed decides the calls, the distances and the lost packets. With `shown`,
/// the trace keeps its lines, and has the inputs of the sites' cores during that time.
#[must_use]
pub fn run(
    scenario: &Scenario,
    seed: u64,
    bug: Option<Bug>,
    shown: Option<Range<Duration>>,
) -> Outcome {
    let mut net = net::Net::new(rng_of(scenario, seed), scenario.shape.plan(), bug, shown);
    let calls = workload::whole(&mut net.rng.fork(), scenario);
    let mut outcome = world::World::new(net, scenario, calls).run();
    outcome.report.runs.insert(scenario.shape.name(), 1);
    outcome
}

/// The name is mixed into the seed, so that the scenarios of one list have different calls.
fn rng_of(scenario: &Scenario, seed: u64) -> Rng {
    let mix = |seed: u64, byte: u8| Rng::new(seed).next() ^ u64::from(byte);
    Rng::new(scenario.to_string().bytes().fold(seed, mix))
}

#[cfg(test)]
mod tests;
