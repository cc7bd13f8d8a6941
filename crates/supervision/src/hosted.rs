//! The decisions about a hosted application at one host: which of its releases run, which one takes
//! a step, and when one is rolled back.
//!
//! The newest release that is not rejected is *wanted*. Until it is proven, the one before it runs
//! too, as its *standby*. Hosts agree through the [`Standing`] of each release, which only rises,
//! so they need no leader. systemd restarts a process that ends.

mod delivery;
mod rollout;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;

pub use delivery::{Attempt, Delivery, Target};
pub use rollout::Rollout;

/// Names what one `rehome deploy` has made. A later one is greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release {
    /// The version that operators see.
    pub number: u32,
    /// Tells two releases apart that got one number on two sides of a cut.
    pub digest: u32,
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:08x}", self.number, self.digest)
    }
}

/// What is known of a release. Of two findings, the greater one counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// Any failure at any host rejects it.
    Fresh,
    /// It has run for a while, so a host at which it does not run has a fault of its own.
    Started,
    /// It has taken enough steps, and needs no standby.
    Proven,
    /// It is rolled back at all hosts, for good.
    Rejected,
}

/// What a probe has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Health {
    /// The process answers.
    Answers,
    /// The unit runs, and gives no answer for this reason.
    Silent(String),
    /// The process has ended since the last probe, for this reason.
    Ended(String),
    /// The host has no such unit for this reason, which is no fault of the release.
    Absent(String),
}

/// What a [`Rollout`] is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// Time has passed.
    Tick,
    /// All releases that this host may run.
    Releases(BTreeMap<Release, Standing>),
    /// The one answer to an [`Output::Probe`].
    Probed(Release, Health),
    /// The release has taken a step.
    Stepped(Release),
    /// The release has failed a step in this way, and its standby has taken that step.
    Outdone(Release, String),
}

/// What the shell is to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Makes the unit of a release run, unless it does.
    Start(Release),
    /// Ends that unit, and removes its files.
    Stop(Release),
    /// Finds out how that unit does.
    Probe(Release),
    /// Tells all hosts of a higher standing, and of its reason.
    Mark(Release, Standing, String),
}
