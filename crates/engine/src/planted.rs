//! Bugs that the simulator puts back to prove that it finds them. Nothing else switches one on.

/// A bug in an engine.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// Effects leave, and the lock, when the first member has the put.
    UnlockBeforeAllStored,
    /// The primary is believed although nobody confirmed its view.
    NotHereBelieved,
    /// The address of an INVITE is chosen anew each time that it is sent.
    AddressForgotten,
    /// Effects leave with the put, before it is stored.
    SendBeforeStored,
}
