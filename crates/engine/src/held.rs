//! The effects that a step decided, kept until the state that explains them is stored.
//!
//! Effects leave an engine only through [`Held::release`], which requires a proof. The proof is
//! made from answers of replicas alone: either every replica of a view has stored the put, or the
//! record that explains the effects was stored before this turn began. If the put
//! awaits the backup site, the primary's answer also proves that it has crossed, or says that the
//! link is unprotected.

use bytes::Bytes;
use call::{Effect, Heard, Setting};
use tier_protocol::{Cause, Doubt};
use vocab::{Epoch, Instant, LockToken, ReplicaId, Stamp};

use crate::arrival::Arrival;

/// Proof that the state which explains a turn's effects is stored.
#[derive(Debug)]
pub(crate) struct Stored(());

/// A lock, and what is known of the record that came with it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Grant {
    pub(crate) token: LockToken,
    pub(crate) cause: Cause,
    pub(crate) dormant: bool,
    /// The record was put and its lock never unlocked: its effects may not have left.
    pub(crate) resume: bool,
    /// Stamp of the record that is held; `None` when none is.
    pub(crate) base: Option<Stamp>,
    /// Epoch under which an earlier call of this key ended, if that is remembered.
    pub(crate) floor: Option<Epoch>,
    /// A silent site may still run the call.
    pub(crate) doubt: Option<Doubt>,
}

/// Effects and inputs of a turn, until its put is stored.
#[derive(Debug)]
#[must_use]
pub(crate) struct Held {
    stamp: Option<Stamp>,
    effects: Vec<Effect>,
    arrivals: Vec<Arrival>,
}

impl Grant {
    /// The lock of an active call whose newest record, with this stamp, the engine has cached.
    pub(crate) fn unchanged(token: LockToken, turn: u64, stamp: Stamp) -> Self {
        let (cause, base) = (Cause::Asked { turn }, Some(stamp));
        Self { token, cause, dormant: false, resume: false, base, floor: None, doubt: None }
    }
}

impl Stored {
    /// Everybody of one view said that they hold the put.
    pub(crate) fn by_all(
        everybody: impl Iterator<Item = ReplicaId>,
        has_it: impl FnMut(ReplicaId) -> bool,
    ) -> Option<Self> {
        let mut everybody = everybody.peekable();
        everybody.peek()?;
        everybody.all(has_it).then_some(Self(()))
    }

    /// A proof that is none: the simulator's planted bug.
    pub(crate) fn forged() -> Self {
        Self(())
    }

    /// The record that came with the grant is the state which explains the effects: the turn
    /// changed nothing.
    pub(crate) fn by_grant(_grant: &Grant) -> Self {
        Self(())
    }
}

impl Held {
    /// Keeps what a step decided until the put with `stamp` is stored.
    pub(crate) fn until(stamp: Stamp, effects: Vec<Effect>, arrivals: Vec<Arrival>) -> Self {
        Self { stamp: Some(stamp), effects, arrivals }
    }

    /// Keeps what a step decided that changed nothing.
    pub(crate) fn unchanged(effects: Vec<Effect>) -> Self {
        Self { stamp: None, effects, arrivals: Vec::new() }
    }

    /// The backup site lacks the put, which the answers to programs have to say.
    pub(crate) fn note_unprotected(&mut self) {
        for effect in &mut self.effects {
            if let Effect::Heard { heard: Heard::Taken { is_unprotected, .. }, .. } = effect {
                *is_unprotected = true;
            }
        }
    }

    /// Lets the effects out.
    pub(crate) fn release(self, _proof: &Stored) -> Vec<Effect> {
        self.effects
    }

    /// Copies the effects out with no proof at all: the simulator's planted bug.
    pub(crate) fn leak(&self) -> Vec<Effect> {
        self.effects.clone()
    }

    /// Drops the effects and gives back the inputs, to be stepped again on newer state.
    pub(crate) fn into_arrivals(self) -> Vec<Arrival> {
        self.arrivals
    }

    /// The stamp of the put that is waited for.
    pub(crate) fn stamp(&self) -> Option<Stamp> {
        self.stamp
    }

    /// The CDRs among the effects, for the replicas.
    pub(crate) fn pack_cdrs(&mut self, now: Instant, setting: &Setting) -> Option<Bytes> {
        crate::cdrs::pack(&mut self.effects, now, setting)
    }

    /// Whether a CDR or the end of a leg is among the effects.
    pub(crate) fn has_bills(&self) -> bool {
        self.effects.iter().any(|effect| {
            matches!(effect, Effect::Cdr(_))
                || matches!(effect, Effect::Events(events) if events.ends().next().is_some())
        })
    }

    pub(crate) fn arrivals(&self) -> &[Arrival] {
        &self.arrivals
    }
}
