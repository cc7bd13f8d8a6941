//! The mixed world: the product as it ships, with many features at once, under sequences of faults.
//!
//! Real balancers, a real witness and real site processes ([`host::Host`]) run with their defaults.
//! Unlike the other worlds, this one looks into no core: it judges what phones and services heard.
//!
//! | module | what it does |
//! |---|---|
//! | `layout`, `faults` | draw the deployment and the faults |
//! | `world`, `sites`, `links`, `fronts`, `streams` | are the network, the machines and the disks |
//! | `calls`, `users`, `charging`, `watchers` | are the workloads: actors that complain |
//! | `gateways`, `trunk`, `sound` | are more of them: next hops, a trunk, relayed calls |
//! | `blackout`, `household`, `disk` | are the scenario in which all sites lose their memory |
//! | `relays` | are the media relays, and what sites know of them |
//! | `truth`, `judge` | say which complaint is excused |
//! | `every_message` | strikes a site after each message of a flow |
//! | `office_day` | hands one call around an office, by drawn chains of actions |
//! | `bills` | judges the accounting files at the end |
//! | `hosts` | puts the same phones in front of the hosts that `rehome init` makes |
//!
//! Deliberately absent: an operator, TLS, and phones behind NAT.

mod actor;
mod bills;
mod blackout;
mod calls;
mod charging;
mod disk;
pub mod every_message;
mod faults;
mod fronts;
mod gateways;
pub mod hosts;
mod household;
mod judge;
mod lamp;
mod layout;
mod line;
mod links;
mod net;
pub mod office_day;
mod planted;
mod relays;
mod report;
mod setup;
mod sites;
mod sound;
#[cfg(test)]
mod story;
mod streams;
mod switches;
mod talk;
mod taps;
mod timetable;
mod trunk;
mod truth;
mod users;
mod watchers;
mod world;

pub use bills::Billing;
pub use judge::{Excuse, Rule};
pub use planted::Bug;
pub use report::{Complaint, Report};

use std::ops::Range;
use std::time::Duration;

use crate::rng::Rng;
use crate::trace::Trace;
use actor::Cast;
use faults::Script;
use layout::{Front, Layout};

/// What the report calls it when a balancer gave up a site whose process had not been killed.
pub const FALSE_ALARMS: &str = "failovers of a living site";

/// Which faults a run has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Weather {
    /// One sequence of faults of any kind.
    Stories,
    /// The same for sites whose `protection` is `steady`.
    SteadyStories,
    /// An hour of flapping links and busy machines.
    Flapping,
    /// All sites lose their memory, and have only their disks.
    Blackout,
}

/// What one run came to.
#[derive(Debug)]
pub struct Outcome {
    /// What nothing excuses, in the order of time.
    pub complaints: Vec<Complaint>,
    /// What was exercised.
    pub report: Report,
    /// The faults, and all SIP that phones sent and heard.
    pub trace: Trace,
    /// How many messages phones, programs and the first site have sent.
    pub messages: u64,
    /// What each user has noticed, where a workload keeps that.
    pub stories: Vec<String>,
}

fn draw(seed: u64, weather: Weather) -> (Rng, Layout, Script) {
    let mut rng = Rng::new(seed);
    let mut layout = Layout::draw(&mut rng);
    layout.is_acknowledged = weather != Weather::SteadyStories;
    if weather == Weather::Flapping && layout.front == Front::Foreign {
        layout.front = Front::One;
    }
    let script = match weather {
        Weather::Stories | Weather::SteadyStories => Script::draw(&mut rng, &layout),
        Weather::Flapping => Script::flapping(&mut rng, &layout),
        Weather::Blackout => blackout::Plan::draw(&mut rng, &mut layout).script,
    };
    (rng, layout, script)
}

/// The deployment and the kind of faults of a seed, in a few words.
#[must_use]
pub fn about(seed: u64, weather: Weather) -> String {
    let (_, layout, script) = draw(seed, weather);
    format!("{}; {}", layout.names().join(", "), script.story)
}

/// Runs one seed. With `shown`, the trace keeps its lines, and has the inputs of the sites' cores
/// during that time.
#[must_use]
pub fn run(
    seed: u64,
    weather: Weather,
    bug: Option<Bug>,
    shown: Option<Range<Duration>>,
) -> Outcome {
    if weather == Weather::Blackout {
        return blackout::run(seed, bug, shown);
    }
    let (mut rng, layout, script) = draw(seed, weather);
    let mut draws = rng.fork();
    let mut cast = Cast::new(&mut draws, &layout, &script);
    calls::cast(&mut cast, if weather == Weather::Flapping { 10 } else { 5 });
    for workload in [users::cast, charging::cast, watchers::cast] {
        if cast.rng.chance(600) {
            workload(&mut cast);
        }
    }
    for workload in [gateways::cast, trunk::cast, sound::cast] {
        if cast.rng.chance(400) {
            workload(&mut cast);
        }
    }
    // No draw decides this, so that a seed has the same faults with any number of engines.
    cast.setup.engines = if seed % 8 == 5 { 3 } else { 1 };
    cast.setup.saves = true;
    bills::cast(&mut cast);
    let Cast { setup, actors, .. } = cast;
    let net = net::Net::new(rng, layout, bug, shown);
    let mut outcome = world::Simulation::new(net, setup, actors, &script).run();
    for name in layout.names().into_iter().chain([script.story]) {
        outcome.report.runs.insert(name, 1);
    }
    outcome
}

#[cfg(test)]
mod tests;
