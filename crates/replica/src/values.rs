//! Plain values that the parts of a replica pass to each other. All other state is private to its
//! part: `cargo xtask tidy` lets only this file and `context` open a field to another folder.

use tier_protocol::{Cause, CopiedState, Doubt};
use vocab::{EngineId, Epoch, Instant, LockToken, SiteId, Stamp};

use crate::input_output::Reason;

/// A turn that asks for a lock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Waiter {
    pub(crate) engine: EngineId,
    pub(crate) turn: u64,
    /// The turn may begin the call, if there is none.
    pub(crate) begins: bool,
    /// The call that the turn would begin is a subscription, which may not use the room that is
    /// kept for calls.
    pub(crate) yields: bool,
    /// The stamp of the record that the engine has in its cache.
    pub(crate) cached: Option<Stamp>,
}

/// An engine's hold on a call.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Lock {
    pub(crate) engine: EngineId,
    pub(crate) cause: Cause,
    pub(crate) token: LockToken,
    /// When the lease really ends.
    pub(crate) expires_at: Instant,
    /// Where the lock stands in the queue of leases: at or before `expires_at`, so that a renewal
    /// costs nothing.
    pub(crate) listed_at: Instant,
    pub(crate) has_put: bool,
    /// The holder was granted the lock with the request to send the effects of the newest put
    /// again.
    pub(crate) resumes: bool,
    /// This replica did not grant the lock, but inferred it from a put or a copy.
    pub(crate) is_inferred: bool,
    /// What the grant says of the call's silent home.
    pub(crate) doubt: Option<Doubt>,
}

/// How a lock ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// The holder said so: its effects have left.
    Unlocked,
    /// The holder removed the call.
    Deleted,
    /// The holder's link broke.
    Broken,
    /// The holder's link broke, and had been silent before the lock was granted.
    Unreached,
    /// The holder did not renew.
    LeaseOver,
}

/// What is known of a call without its record, in memory or not.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Brief {
    pub(crate) stamp: Stamp,
    pub(crate) is_dormant: bool,
    pub(crate) is_stub: bool,
    pub(crate) has_ended: bool,
}

/// What stays in memory of a call whose record is in the database.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Parts {
    pub(crate) stamp: Stamp,
    /// The comparison's digest of the record.
    pub(crate) digest: u64,
    /// When the call is to be handed to an engine, if it is.
    pub(crate) due_at: Option<Instant>,
    pub(crate) origin: SiteId,
    /// The epoch under which it slept here before it was woken here.
    pub(crate) activated_from: Option<Epoch>,
    pub(crate) state: CopiedState,
}

/// What a put made of a call.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Applied {
    /// Another site was its home until now.
    pub(crate) is_moved: bool,
    /// It slept here, and lives here now.
    pub(crate) is_woken: bool,
    /// The other sites need not hear of it.
    pub(crate) is_same: bool,
}

/// Who waited for a call that was fetched from the database, and what it was fetched for.
#[derive(Debug, Default)]
pub(crate) struct Awaited {
    pub(crate) waiters: Vec<Waiter>,
    /// Engines that want to read it without its lock, and their turns.
    pub(crate) readers: Vec<(EngineId, u64)>,
    /// It is to be woken.
    pub(crate) activates: bool,
    /// It was fetched to cross, and for nothing else.
    pub(crate) only_crosses: bool,
    /// Another site is about to ask for it again.
    pub(crate) is_asked: bool,
}

/// Names one queue of alarms. Spilled calls have queues of their own, so that an unreachable
/// database delays no call in memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Line {
    pub(crate) home: SiteId,
    pub(crate) is_spilled: bool,
    pub(crate) precedence: Precedence,
}

/// The order in which the records of a lost site wake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Precedence {
    Emergency,
    Call,
    /// A registration, a subscription or a resource.
    Resting,
}

/// When a part has something to do by time alone, and what. Each part that keeps times has one
/// `next_wake`, and the replica is woken at the earliest. Of equal times the first one counts.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub(crate) struct Wake {
    pub(crate) at: Instant,
    pub(crate) reason: Reason,
}

impl Wake {
    pub(crate) const NEVER: Self = Self { at: Instant::NEVER, reason: Reason::Idle };

    pub(crate) fn or(self, at: Option<Instant>, reason: Reason) -> Self {
        at.map_or(self, |at| self.min(Self { at, reason }))
    }

    pub(crate) fn min(self, other: Self) -> Self {
        if other.at < self.at { other } else { self }
    }
}
