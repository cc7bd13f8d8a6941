//! The times at which the replica has to act on a call by itself, such as at its deadline.
//!
//! Each kind of action has one queue, ordered by time. A call is in each queue at most once, and
//! stores its own positions ([`Armed`]), so that moving it costs two tree operations. The partition
//! decides whether a call that is due may be handed to an engine: a locked call is dropped from the
//! queue, and enters it again when its lock ends.

use std::collections::BTreeSet;

use vocab::{CallKey, Instant};

/// Why a call is looked at. The first five are reasons to hand it to an engine, in the order in
/// which they are served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The call is in quarantine, and an engine is to end it.
    Quarantine,
    /// The call's lock broke, and the effects of its last put may not have been sent.
    Resume,
    /// A deadline of the call has passed. For a dormant call, its last deadline passed
    /// `dead_home_after` ago.
    Due,
    /// It is to be woken.
    Activate,
    /// It is to go home.
    HandBack,
    /// The call may leave memory for the database. The entry may be earlier than that moment, so
    /// that a turn need not move it.
    Rest,
}

impl Kind {
    /// The reasons to hand a call to an engine.
    pub(crate) const HANDED: [Self; 5] =
        [Self::Quarantine, Self::Resume, Self::Due, Self::Activate, Self::HandBack];
    const COUNT: usize = 6;

    /// Whether the call changes its site for this reason.
    pub(crate) fn is_move(self) -> bool {
        matches!(self, Self::Activate | Self::HandBack)
    }
}

/// A call's places in the queues.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Armed([Option<Instant>; Kind::COUNT]);

impl Armed {
    pub(crate) fn at(&self, kind: Kind) -> Option<Instant> {
        self.0[kind as usize]
    }
}

/// The queues.
#[derive(Debug, Default)]
pub(crate) struct Agenda {
    queues: [BTreeSet<(Instant, CallKey)>; Kind::COUNT],
}

impl Agenda {
    pub(super) fn set(&mut self, armed: &mut Armed, kind: Kind, key: CallKey, at: Instant) {
        let place = &mut armed.0[kind as usize];
        if *place == Some(at) {
            return;
        }
        let queue = &mut self.queues[kind as usize];
        if let Some(old) = place.replace(at) {
            queue.remove(&(old, key));
        }
        queue.insert((at, key));
    }

    pub(super) fn clear(&mut self, armed: &mut Armed, kind: Kind, key: CallKey) {
        if let Some(old) = armed.0[kind as usize].take() {
            self.queues[kind as usize].remove(&(old, key));
        }
    }

    pub(super) fn clear_all(&mut self, armed: &mut Armed, key: CallKey) {
        for kind in Kind::HANDED {
            self.clear(armed, kind, key);
        }
        self.clear(armed, Kind::Rest, key);
    }

    /// The call that is due first for this reason.
    pub(crate) fn first(&self, kind: Kind) -> Option<(Instant, CallKey)> {
        self.queues[kind as usize].first().copied()
    }

    /// How many calls are to be looked at for this reason, at whatever time.
    pub(crate) fn len(&self, kind: Kind) -> usize {
        self.queues[kind as usize].len()
    }

    /// How many are due by now.
    pub(crate) fn due_len(&self, kind: Kind, now: Instant) -> usize {
        let until = (now, CallKey([u8::MAX; 16]));
        self.queues[kind as usize].range(..=until).count()
    }
}
