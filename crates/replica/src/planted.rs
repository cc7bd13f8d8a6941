//! Bugs that the simulator switches on to prove that it finds them. No other code switches one on.

/// A bug in a replica.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// A put is stored although its lock token is not the current one.
    OldTokenAccepted,
    /// The timers of dormant records are armed.
    DormantTimersArmed,
    /// A due call is forgotten when the engine that it was handed to dies.
    DueForgotten,
    /// A joiner counts itself as complete before it has the copy.
    JoinerCountedEarly,
    /// A command of a view that is over is answered, in that view.
    OldViewAccepted,
    /// A record leaves memory when its row is asked for, not when it is durable.
    SpilledBeforeStored,
    /// The disk keeps no trace of a record that has ended.
    EndsNotSaved,
    /// The row of a billed call loses a leg before the bill of that leg is on the disk.
    RowLeavesBeforeBill,
    /// A sweep finds copies that are older, but not those that are not there at all.
    SweepSkipsAbsent,
    /// Every record that wakes counts towards giving its silent home up, be it a trunk's
    /// registration or a lamp, and that home is then taken to be dead for certain.
    EveryWakingCounts,
    /// Engines are never told that a silent home may still run a call.
    NeverInDoubt,
    /// A put that awaits the backup site is answered before it has crossed.
    ReleasedBeforeCrossed,
    /// The CDRs of a batch that has failed are not sent again.
    CdrsSentOnce,
}
