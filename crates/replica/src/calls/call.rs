//! One call in memory, and its state. Other folders read a call through its methods; only this
//! folder changes it.

use std::collections::VecDeque;
use std::time::Duration;

use tier_protocol::{CopiedState, Phase, Record, RecordHeader, SCHEMA_FIRST, Tombstone, Veto};
use vocab::{Epoch, Instant, SiteId, Stamp};

use crate::calls::agenda::{Armed, Kind};
use crate::hint::Decision;
use crate::values::{Lock, Waiter};

/// Schema number of a record of which only the header is known: the record is in the database.
pub(crate) const HOLLOW_SCHEMA: u32 = u32::MAX;

/// Where a call stands, as seen from this site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Standing {
    /// It lives here, or begins.
    #[default]
    Active,
    /// It lives at another site, and its copy sleeps here.
    Copy,
    /// It was put here with another site as its home, and sleeps until that site has it.
    Given,
    /// It lives at another site, and only that is known.
    Stub,
}

/// Whether the call has been at a boundary: a moment at which its parties talk and nothing else is
/// under way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Boundary {
    /// It is being set up.
    #[default]
    Never,
    /// It was, so that its loss is a call lost. Its newest put was not.
    Before,
    /// Its newest put was, and every application was steady.
    Now,
}

/// How far a call is, as other sites are concerned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Life {
    /// There is something that another site could resume.
    #[default]
    Lives,
    /// Only transactions linger, and the effects of its end may not have left.
    Ended,
    /// The same; every site that may know it is told, or being told.
    EndTold,
}

/// What the database has of a call that is in memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Row {
    /// Nothing, as far as is known.
    #[default]
    None,
    /// An older record, or the one that is held if a store was carried out.
    MayBe,
    /// The record that is held.
    Holds,
}

/// What becomes of a call that breaks its turns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Sentence {
    /// Nothing is held against it that would be more than a suspicion.
    #[default]
    None,
    /// It is set aside; an engine is to end it, once.
    ToEnd,
    /// An engine has ended it; what lingers is over for other sites.
    Lingers,
}

/// Where a call is listed, so that calls can be gone through by home.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Place {
    /// No record: a lock for a call that begins.
    #[default]
    Beginning,
    /// Here. It belongs to `origin` and was taken over from `from`, when those are other sites.
    Active { origin: Option<SiteId>, from: Option<SiteId> },
    /// Its timers sleep here.
    Dormant { home: SiteId },
    /// Elsewhere, and only that is known.
    Stub { home: SiteId },
}

/// One call.
#[derive(Debug, Default)]
pub(crate) struct Call {
    /// `None` only while locked: the call begins, or was removed under its holder.
    pub(super) record: Option<Record>,
    /// When this replica got the record. The put was `record.header.age` before.
    pub(super) put_at: Instant,
    /// When its lock was last granted or ended.
    pub(super) touched_at: Instant,
    pub(super) lock: Option<Lock>,
    /// Empty unless locked.
    pub(super) waiters: VecDeque<Waiter>,
    pub(super) armed: Armed,
    /// The holder's removal, which counts from its `Unlock` on: until then others may not have it.
    pub(super) removal: Option<Tombstone>,
    /// The epoch under which it slept here before it was woken here.
    pub(super) activated_from: Option<Epoch>,
    /// Locks in a row that broke without a put.
    pub(super) broken_locks: u16,
    /// Nothing is handed before this instant, after a fruitless or broken lock.
    pub(super) not_before: Instant,
    pub(super) standing: Standing,
    pub(super) boundary: Boundary,
    pub(super) life: Life,
    pub(super) sentence: Sentence,
    pub(super) row: Row,
    /// What spoke against crossing when it was put, if its engine said so.
    pub(super) veto: Option<Veto>,
    /// What was last decided about the hint on a put.
    pub(super) decided: Decision,
    /// The newest put's effects may not have left. While unlocked: nobody is at it.
    pub(super) unreleased: bool,
    /// Another site may know of it: its removal has to cross.
    pub(super) known_elsewhere: bool,
    /// Its old home had ended it: it goes as soon as it is not locked.
    pub(super) ends_when_free: bool,
    /// Where it is listed.
    pub(super) place: Place,
    pub(super) counted_bytes: usize,
    /// What its engine said that it is, or what its header shows.
    pub(super) phase: Option<Phase>,
    /// What the census has it as.
    pub(super) counted_as: Option<Phase>,
}

impl Call {
    pub(crate) fn record(&self) -> Option<&Record> {
        self.record.as_ref()
    }

    pub(crate) fn header(&self) -> Option<&RecordHeader> {
        self.record.as_ref().map(|record| &*record.header)
    }

    pub(crate) fn stamp(&self) -> Option<Stamp> {
        self.header().map(|header| header.stamp)
    }

    pub(crate) fn home(&self) -> Option<SiteId> {
        self.header().map(RecordHeader::home)
    }

    /// The record as a reader gets it, with its age as of `now`.
    pub(crate) fn aged(&self, now: Instant) -> Option<Record> {
        let mut record = self.record.clone()?;
        record.header.age = self.age(now);
        Some(record)
    }

    fn age_before(&self) -> Duration {
        self.header().map_or(Duration::ZERO, |header| header.age)
    }

    /// Time since the put.
    pub(crate) fn age(&self, now: Instant) -> Duration {
        self.age_before().saturating_add(now.since(self.put_at))
    }

    /// The instant that lies `after` the put.
    pub(super) fn after_put(&self, after: Duration) -> Instant {
        (self.put_at + after) - self.age_before()
    }

    pub(crate) fn put_at(&self) -> Instant {
        self.put_at
    }

    pub(crate) fn not_before(&self) -> Instant {
        self.not_before
    }

    pub(crate) fn touched_at(&self) -> Instant {
        self.touched_at
    }

    pub(crate) fn lock(&self) -> Option<&Lock> {
        self.lock.as_ref()
    }

    pub(crate) fn is_locked(&self) -> bool {
        self.lock.is_some()
    }

    pub(crate) fn waiters(&self) -> &VecDeque<Waiter> {
        &self.waiters
    }

    /// When the call is to be handed for this reason.
    pub(crate) fn armed_at(&self, kind: Kind) -> Option<Instant> {
        self.armed.at(kind)
    }

    pub(crate) fn standing(&self) -> Standing {
        self.standing
    }

    /// Its timers sleep here.
    pub(crate) fn is_dormant(&self) -> bool {
        self.standing != Standing::Active
    }

    pub(crate) fn is_stub(&self) -> bool {
        self.standing == Standing::Stub
    }

    pub(crate) fn is_given(&self) -> bool {
        self.standing == Standing::Given
    }

    /// It sleeps here for the site that it lives at, and came from there.
    pub(crate) fn is_copy(&self) -> bool {
        self.record.is_some() && self.standing == Standing::Copy
    }

    pub(crate) fn is_active(&self) -> bool {
        self.record.is_some() && self.standing == Standing::Active
    }

    pub(crate) fn is_at_boundary(&self) -> bool {
        self.boundary == Boundary::Now
    }

    /// Its parties talk, or did: its loss is a call lost.
    pub(crate) fn was_at_boundary(&self) -> bool {
        self.boundary != Boundary::Never
    }

    pub(crate) fn veto(&self) -> Option<Veto> {
        self.veto
    }

    pub(crate) fn decided(&self) -> Decision {
        self.decided
    }

    pub(crate) fn is_unreleased(&self) -> bool {
        self.unreleased
    }

    /// Nobody has it, and nobody is to send its effects again.
    pub(crate) fn is_released(&self) -> bool {
        self.lock.is_none() && !self.unreleased
    }

    /// Nothing is left that another site could resume.
    pub(crate) fn has_ended(&self) -> bool {
        self.life != Life::Lives
    }

    /// Its old home had ended it, and it goes as soon as it is free.
    pub(crate) fn ends_when_free(&self) -> bool {
        self.ends_when_free
    }

    pub(crate) fn sentence(&self) -> Sentence {
        self.sentence
    }

    /// It is in quarantine, or what is left of it: it crosses no more, and goes home to nobody.
    pub(crate) fn is_set_aside(&self) -> bool {
        self.sentence != Sentence::None
    }

    pub(crate) fn activated_from(&self) -> Option<Epoch> {
        self.activated_from
    }

    pub(crate) fn row(&self) -> Row {
        self.row
    }

    pub(crate) fn broken_locks(&self) -> u32 {
        self.broken_locks.into()
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.counted_bytes as u64
    }

    /// It is more than a registration, or a call of the B2BUA alone.
    pub(super) fn has_application(&self) -> bool {
        self.header().is_some_and(|header| header.schema > SCHEMA_FIRST) && !self.is_hollow()
    }

    /// Only its header is here; the record is in the database.
    pub(crate) fn is_hollow(&self) -> bool {
        self.header().is_some_and(|header| header.schema == HOLLOW_SCHEMA)
    }

    /// What another replica has to know of the call beside its record.
    pub(crate) fn state(&self) -> CopiedState {
        CopiedState {
            is_dormant: self.is_dormant(),
            is_stub: self.is_stub(),
            is_given: self.is_given(),
            unreleased: self.unreleased,
            at_boundary: self.is_at_boundary(),
            was_at_boundary: self.was_at_boundary(),
            known_elsewhere: self.known_elsewhere,
            ends_when_free: self.ends_when_free,
            has_ended: self.has_ended(),
            end_told: self.life == Life::EndTold,
            is_condemned: self.sentence == Sentence::ToEnd,
            is_torn_down: self.sentence == Sentence::Lingers,
            veto: self.veto,
            phase: self.phase,
        }
    }

    pub(super) fn set_state(&mut self, state: CopiedState) {
        self.standing = match (state.is_stub, state.is_given, state.is_dormant) {
            (true, _, _) => Standing::Stub,
            (false, true, _) => Standing::Given,
            (false, false, true) => Standing::Copy,
            (false, false, false) => Standing::Active,
        };
        self.boundary = match (state.at_boundary, state.was_at_boundary) {
            (true, _) => Boundary::Now,
            (false, true) => Boundary::Before,
            (false, false) => Boundary::Never,
        };
        self.life = match (state.has_ended, state.end_told) {
            (false, _) => Life::Lives,
            (true, false) => Life::Ended,
            (true, true) => Life::EndTold,
        };
        self.sentence = match (state.is_condemned, state.is_torn_down) {
            (true, _) => Sentence::ToEnd,
            (false, true) => Sentence::Lingers,
            (false, false) => Sentence::None,
        };
        self.unreleased = state.unreleased;
        self.known_elsewhere = state.known_elsewhere;
        self.ends_when_free = state.ends_when_free;
        self.veto = state.veto;
        self.phase = state.phase;
    }

    pub(super) fn place_now(&self, here: SiteId) -> Place {
        let Some(header) = self.header() else {
            return Place::Beginning;
        };
        match self.standing {
            Standing::Stub => Place::Stub { home: header.home() },
            Standing::Copy | Standing::Given => Place::Dormant { home: header.home() },
            Standing::Active => {
                let elsewhere = |site: SiteId| (site != here).then_some(site);
                let from = self.activated_from.and_then(|epoch| elsewhere(epoch.site));
                Place::Active { origin: elsewhere(header.origin), from }
            }
        }
    }
}
