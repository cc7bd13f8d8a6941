//! Kills or freezes the active site after every single message of a flow, in one run each.
//!
//! The messages are those of phones, programs and that site, its batches included. Nothing is
//! excused here: each run must give its phones the same news as the run without a fault.

mod anchored;
mod feature_code;
mod flows;
mod play;
mod posts;
mod queue;
mod reception;

use std::fmt;
use std::ops::Range;
use std::time::Duration;

pub use anchored::Move;
pub use flows::Flow;
pub(super) use play::escaped;
pub use reception::Parked;

use super::actor::Cast;
use super::faults::{Episode, FOR_GOOD, Fault, OPENING, Script};
use super::layout::{Front, Layout, Place};
use super::net::Net;
use super::world::Simulation;
use super::{Billing, Bug, Outcome};
use crate::rng::Rng;

/// What happens to the site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Blow {
    /// Its data centre is gone for good.
    Killed,
    /// It stands still until it has been replaced, and goes on.
    Frozen,
    /// Its process is killed, and is back before a balancer gives it up.
    Restarted,
}

impl Blow {
    /// Each one.
    pub const ALL: [Self; 3] = [Self::Killed, Self::Frozen, Self::Restarted];

    /// Its times count from the message.
    pub(super) fn episode(self, layout: &Layout) -> Episode {
        let (fault, until) = match self {
            Self::Killed => (Fault::Dead(layout.data_centre(0)), FOR_GOOD),
            Self::Frozen => (Fault::Paused(Place::Site(0)), Duration::from_secs(5)),
            Self::Restarted => (Fault::Dead(vec![Place::Site(0)]), Duration::from_secs(1)),
        };
        Episode { fault, from: Duration::ZERO, until }
    }
}

/// One run.
#[derive(Clone, Copy, Debug)]
pub struct Trial {
    /// Draws the deployment. The seed 0 has that of the example files.
    pub seed: u64,
    /// What phones and programs do.
    pub flow: Flow,
    /// The fault, and the number of the message that it follows, from 1.
    pub blow: Option<(Blow, u64)>,
}

impl fmt::Display for Trial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.flow)?;
        self.blow.map_or(Ok(()), |(blow, after)| write!(f, "/{blow:?}/{after}/"))
    }
}

impl Trial {
    fn layout(self, rng: &mut Rng) -> Layout {
        let drawn = Layout { loss: 0, is_all_active: false, ..Layout::draw(rng) };
        let distance = Duration::from_millis(20);
        match self.seed {
            0 => Layout { front: Front::One, has_witness: true, sites: 2, distance, ..drawn },
            // Without a balancer that can judge, no call wakes before a phone speaks.
            _ if drawn.front == Front::One => drawn,
            _ => Layout { front: Front::Two, has_witness: true, ..drawn },
        }
    }

    /// Its deployment, in a few words.
    #[must_use]
    pub fn about(self) -> String {
        self.layout(&mut Rng::new(self.seed)).names()[..2].join(", ")
    }

    /// Runs it; `shown` as for [`super::run`].
    #[must_use]
    pub fn run(self, bug: Option<Bug>, shown: Option<Range<Duration>>) -> Outcome {
        let mut rng = Rng::new(self.seed);
        let layout = self.layout(&mut rng);
        let script = Script { story: "one blow", episodes: Vec::new(), closing: OPENING };
        let mut draws = rng.fork();
        let mut cast = Cast::new(&mut draws, &layout, &script);
        (cast.setup.saves, cast.setup.billing) = (true, Some(Billing::Acknowledged));
        self.flow.cast(&mut cast);
        let Cast { setup, actors, .. } = cast;
        let mut net = Net::new(rng, layout, bug, shown);
        net.blow = self.blow.map(|(blow, after)| (after, blow.episode(&layout)));
        Simulation::new(net, setup, actors, &script).run()
    }
}

/// What is wrong with a run, compared with the `calm` one of the same flow.
#[must_use]
pub fn difference(calm: &Outcome, struck: &Outcome) -> Option<String> {
    let complaint = struck.complaints.first().map(ToString::to_string);
    let excused = || struck.report.excused.keys().next().map(|it| format!("it needs {it:?}"));
    let mut stories = calm.stories.iter().zip(&struck.stories);
    let other = stories.find(|(calm, struck)| calm != struck);
    let other = other.map(|(calm, struck)| format!("{struck}, in place of {calm}"));
    complaint.or_else(excused).or(other)
}
