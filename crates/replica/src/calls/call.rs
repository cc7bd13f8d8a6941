//! One call in memory, and its state. Other folders read a call through its methods; only this
//! folder changes it.

use std::collections::VecDeque;
use std::time::Duration;

use tier_protocol::{
    CopiedState, Phase, PutFlags, Record, RecordHeader, SCHEMA_FIRST, Tombstone, Veto,
};
use vocab::{Epoch, Instant, SiteId, Stamp};

use crate::calls::agenda::{Armed, Kind};
use crate::hint::Decision;
use crate::values::{Lock, Waiter};

/// A number that no call's epoch has, because start counts begin at 1.
const PROVEN: u64 = 0;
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

/// Whether the call is, or has ever been, at a boundary.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Boundary {
    /// The call is still being set up.
    #[default]
    Never,
    /// The call was at a boundary, so losing it would lose an answered call. Its newest put was not
    /// at one.
    Before,
    /// The newest put was at a boundary, and every application was steady.
    Now,
}

/// Whether the call is over, as far as other sites are concerned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Life {
    /// There is something that another site could resume.
    #[default]
    Lives,
    /// Only transactions linger, and the effects of its end may not have left.
    Ended,
    /// As `Ended`, and the end is reported, or being reported, to every site that may know the
    /// call.
    EndReported,
}

/// What the database has of a call that is in memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Row {
    /// Nothing, as far as is known.
    #[default]
    None,
    /// The row may hold an older record, or the current one if an unanswered store was carried out.
    MayBe,
    /// The row holds the current record.
    Holds,
}

/// How far the ending of a call in quarantine has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Teardown {
    /// The call is not in quarantine, though it may have strikes.
    #[default]
    None,
    /// The call is in quarantine, and an engine is to end it once.
    Pending,
    /// An engine has ended the call. Its record lingers, but for other sites the call is over.
    Done,
}

/// Where a call is listed, so that calls can be gone through by home.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Place {
    /// No record: a lock for a call that begins.
    #[default]
    Beginning,
    /// Here. It belongs to `origin` and was taken over from `from`, when those are other sites.
    Active { origin: Option<SiteId>, from: Option<SiteId> },
    /// The record is dormant here. `is_call`: see [`Call::is_call`].
    Dormant { home: SiteId, is_call: bool },
    /// The call lives at `home`, and this site holds only a stub.
    Stub { home: SiteId },
}

/// One call. [`Standing`] says where it stands. The other enums and flags change independently of
/// that: a call can be given away, ended and in the database at once.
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
    /// A removal by the lock's holder. It takes effect with the `Unlock`, because until then other
    /// members may not have it.
    pub(super) removal: Option<Tombstone>,
    /// The epoch under which it slept here before it was woken here. Its number becomes
    /// [`PROVEN`] when a phone has completed a transaction in the call since.
    pub(super) activated_from: Option<Epoch>,
    /// Locks in a row that broke without a put.
    pub(super) broken_locks: u16,
    /// Nothing is handed before this instant, after a fruitless or broken lock.
    pub(super) not_before: Instant,
    pub(super) standing: Standing,
    pub(super) boundary: Boundary,
    pub(super) life: Life,
    pub(super) teardown: Teardown,
    pub(super) row: Row,
    /// The replica's disk may have a record of it.
    pub(super) is_saved: bool,
    /// The veto that the engine named with the newest put, if any.
    pub(super) veto: Option<Veto>,
    /// What was last decided about the hint on a put.
    pub(super) decided: Decision,
    /// The effects of the newest put may not have been sent. If the call is unlocked, no engine is
    /// sending them.
    pub(super) unreleased: bool,
    /// Another site may know of it: its removal has to cross.
    pub(super) known_elsewhere: bool,
    /// The call had ended at its old home, so it is removed as soon as it is unlocked.
    pub(super) ends_when_free: bool,
    /// Where it is listed.
    pub(super) place: Place,
    pub(super) counted_bytes: usize,
    /// The phase that the engine named, or that was derived from the header.
    pub(super) phase: Option<Phase>,
    /// The phase in which the census counts the call now.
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
    pub(crate) fn after_put(&self, after: Duration) -> Instant {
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

    /// Whether this is a dormant copy that came from the call's home.
    pub(crate) fn is_copy(&self) -> bool {
        self.record.is_some() && self.standing == Standing::Copy
    }

    pub(crate) fn is_active(&self) -> bool {
        self.record.is_some() && self.standing == Standing::Active
    }

    pub(crate) fn is_at_boundary(&self) -> bool {
        self.boundary == Boundary::Now
    }

    /// Whether the call was ever at a boundary, so that losing it would lose an answered call.
    pub(crate) fn was_at_boundary(&self) -> bool {
        self.boundary != Boundary::Never
    }

    /// Whether the record crosses with its transactions and its outbox.
    pub(crate) fn is_whole(&self) -> bool {
        self.header().is_some_and(RecordHeader::is_whole)
    }

    /// Whether another site could go on with the call, so that it is at risk until it has crossed.
    pub(crate) fn may_cross(&self) -> bool {
        self.was_at_boundary() || self.is_whole()
    }

    /// Whether only its removal is left to cross. A whole record first crosses with its last
    /// responses.
    pub(crate) fn is_over_for_others(&self) -> bool {
        self.life == Life::EndReported || self.life == Life::Ended && !self.is_whole()
    }

    /// The tombstone that other sites get for this removal of the call.
    pub(crate) fn tombstone(&self, removal: Tombstone) -> Tombstone {
        let is_tentative =
            self.is_active() && self.header().is_some_and(RecordHeader::is_tentative);
        if is_tentative { removal.of_copies() } else { removal }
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

    /// Whether the call is unlocked and its effects have been sent.
    pub(crate) fn is_released(&self) -> bool {
        self.lock.is_none() && !self.unreleased
    }

    pub(crate) fn is_known_elsewhere(&self) -> bool {
        self.known_elsewhere
    }

    /// Nothing is left that another site could resume.
    pub(crate) fn has_ended(&self) -> bool {
        self.life != Life::Lives
    }

    /// Whether the call had ended at its old home, and is removed as soon as it is unlocked.
    pub(crate) fn ends_when_free(&self) -> bool {
        self.ends_when_free
    }

    pub(crate) fn teardown(&self) -> Teardown {
        self.teardown
    }

    /// Whether the call is in quarantine, or lingers after it. Such a call neither crosses nor goes
    /// home.
    pub(crate) fn is_set_aside(&self) -> bool {
        self.teardown != Teardown::None
    }

    pub(crate) fn activated_from(&self) -> Option<Epoch> {
        self.activated_from
    }

    /// The epoch that it woke from, as long as no phone has shown since that the call goes on.
    pub(crate) fn unproven_from(&self) -> Option<Epoch> {
        self.activated_from.filter(|epoch| epoch.n != PROVEN)
    }

    /// Notes whether a put completes a transaction that began after the call woke, or refreshes a
    /// registration.
    pub(super) fn note_progress(&mut self, flags: PutFlags, is_moved: bool, header: &RecordHeader) {
        let had_asked = !is_moved
            && matches!(self.veto, Some(Veto::ReInvite | Veto::NoAck | Veto::Transaction));
        let phase = flags.phase.unwrap_or_else(|| self.phase_by(header));
        let is_proof = match phase == Phase::Registered {
            true => !flags.is_unrefreshed,
            false => had_asked && flags.boundary,
        };
        if let Some(from) = self.activated_from.as_mut().filter(|_| is_proof) {
            from.n = PROVEN;
        }
    }

    pub(crate) fn is_saved(&self) -> bool {
        self.is_saved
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

    /// Whether the record's schema is newer than the first, which suffices for registrations and
    /// for calls of the B2BUA alone.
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
            end_told: self.life == Life::EndReported,
            is_condemned: self.teardown == Teardown::Pending,
            is_torn_down: self.teardown == Teardown::Done,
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
            (true, true) => Life::EndReported,
        };
        self.teardown = match (state.is_condemned, state.is_torn_down) {
            (true, _) => Teardown::Pending,
            (false, true) => Teardown::Done,
            (false, false) => Teardown::None,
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
            Standing::Copy | Standing::Given => {
                Place::Dormant { home: header.home(), is_call: self.is_call() }
            }
            Standing::Active => {
                let elsewhere = |site: SiteId| (site != here).then_some(site);
                let from = self.activated_from.and_then(|epoch| elsewhere(epoch.site));
                Place::Active { origin: elsewhere(header.origin), from }
            }
        }
    }
}
