//! Bugs that the simulator puts back to prove that it finds them. Nothing else switches one on.

/// A bug in the wiring of a process.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// An engine believes a gate whose process is no longer the gatekeeper.
    DeposedGatekeeperBelieved,
    /// The engine is not told which server has the registration of a trunk.
    RegistrarIgnored,
    /// A process that stood still, or whose site is fenced, fires its deadlines at once.
    NoAskAfterPause,
    /// Replicas are not told which silent sites a balancer hears.
    HeardHomeIgnored,
}
