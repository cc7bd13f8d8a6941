//! Bugs that the simulator puts back to prove that it finds them. Nothing else switches one on.

/// A bug in a balancer.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// A site that was given up is not fenced.
    NoFence,
    /// The repetition of an INVITE goes to another site as soon as the first one is silent.
    NoPin,
    /// Engines are not told how long a BYE has waited.
    ByeNotDated,
    /// One takeover is the last, and its route counts even when it leads to a dead site.
    NeverRearms,
    /// A balancer and the site beside it count as two observers.
    NoDoubt,
    /// Sites are not told that the host of a relay has lost its public line.
    RelayWithoutLine,
    /// Sites are not told that the host of an edge has lost its public line.
    EdgeWithoutLine,
    /// An engine that cannot commit counts as healthy.
    StuckEngineServes,
    /// The edges send nothing again on a path that loses packets.
    NoResend,
}
