//! Bugs that the simulator switches on to prove that it finds them. No other code switches one on.

/// A bug in a gate.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// A gate acknowledges a batch before the queue has it.
    AcknowledgedBeforeStored,
    /// A gate gives a page of a keyset when the first of its partitions has answered.
    KeysetOfOnePartition,
    /// A restarted site lets nobody make a record until it has the keyset of every other site.
    SurvivorAwaitsKeyset,
}
