//! How a put, a removal or a record from another site changes a call in memory.

use tier_protocol::{CopiedState, PutFlags, Record, RecordHeader, Refusal, Tombstone, Veto};
use vocab::{CallKey, Epoch, Instant, SiteId, Stamp, Version};

use crate::calls::call::{Boundary, Call, HOLLOW_SCHEMA, Life, Row, Standing, Teardown};
use crate::calls::saved::is_lasting;
use crate::calls::{Calls, Spilled};
use crate::context::Context;
use crate::hint::Decision;
use crate::planted::Planted;
use crate::stats::Counts;
use crate::values::{Applied, Line, Parts};

/// Version of the put that begins a call. A call that was fetched from another site, which goes on
/// knowing it, continues with the versions after those it had.
const FIRST: Version = Version(1);

impl Calls {
    /// Why the primary refuses a put or a removal that was made from `base`, if it does. The stamp
    /// names the lock.
    pub(crate) fn why_refused(
        &self,
        cx: &Context,
        key: CallKey,
        stamp: Stamp,
        base: Option<Stamp>,
        follows: impl Fn(Stamp) -> bool,
    ) -> Option<Refusal> {
        let call = self.get(key).filter(|_| !cx.is_void(stamp.token));
        let Some(call) = call.filter(|it| it.lock.is_some_and(|lock| lock.token == stamp.token))
        else {
            return Some(Refusal::OldToken);
        };
        // A version never goes back, whatever its base is said to be.
        let held = call.stamp();
        let is_base = held == base && base.is_none_or(follows);
        (!is_base).then_some(Refusal::NotTheBase { held })
    }

    /// Why a follower refuses a put or a removal. The primary gives locks in order, so a newer
    /// stamp is a newer put, and no base has to be compared.
    pub(crate) fn why_not_followed(
        &self,
        cx: &Context,
        key: CallKey,
        stamp: Stamp,
    ) -> Option<Refusal> {
        let held = self.stamp(key);
        let is_removed = self.removals.removed_at(key).is_some_and(|removed| removed >= stamp);
        let is_over = held.is_none() && self.removals.ended_before_copy(key, stamp.token);
        if cx.is_void(stamp.token) || is_removed || is_over {
            return Some(Refusal::OldToken);
        }
        held.filter(|held| *held > stamp).map(|_| Refusal::NotTheBase { held })
    }

    /// Takes a record that was put here. `is_awaited`: the removal of an earlier call of this key
    /// has yet to arrive at another site. `may_be_known`: other sites may hear of the call from now
    /// on.
    pub(crate) fn apply_put(
        &mut self,
        cx: &mut Context,
        mut record: Record,
        base: Option<Stamp>,
        flags: PutFlags,
        (is_awaited, may_be_known): (bool, bool),
    ) -> Option<Applied> {
        let (key, stamp) = (record.header.key, record.header.stamp);
        let is_home = record.header.home() == self.here;
        let is_fresh = is_home && record.header.origin == self.here && stamp.version == FIRST;
        let is_moved = base.is_none_or(|base| base.epoch != stamp.epoch);
        let call = self.held.get_mut(&key)?;
        if !flags.ended && (is_fresh || !is_moved && call.record.is_some()) {
            self.labels.note_begun(cx.now, key, &record.header.labels);
        }
        call.take_old_record(&mut record, is_fresh, is_awaited);
        let is_woken = call.is_dormant() && is_home;
        if is_woken {
            call.activated_from = base.map(|base| base.epoch);
            cx.counts.activated += 1;
        }
        call.note_progress(flags, is_moved, &record.header);
        if !call.is_dormant() && !is_home {
            note_given(&mut cx.counts, call.activated_from, &record.header);
        }
        let at_boundary = flags.boundary && record.header.is_steady();
        let is_to_save = call.is_saved || is_lasting(&record.header);
        let has_row_of_bill = call.is_saved && record.header.is_billed();
        call.hold(cx.now, record);
        call.standing = if is_home { Standing::Active } else { Standing::Given };
        // Where others have to hold it too, an end without `Unlock` leaves doubt in any case.
        call.unreleased = flags.unreleased || !cx.is_alone();
        call.removal = None;
        // The header is believed, too, of an engine that does not say why.
        let is_busy = flags.boundary && !at_boundary;
        call.veto = flags.veto.or(is_busy.then_some(Veto::Application));
        let (teardown, ended) = teardown_after(call.teardown, flags.ended);
        call.teardown = teardown;
        let begins_again = call.has_ended() && !ended;
        let was_at_boundary = flags.boundary || (call.was_at_boundary() && !begins_again);
        call.boundary = boundary_after(at_boundary, was_at_boundary);
        call.known_elsewhere |= may_be_known;
        call.hear_phase(flags.phase);
        call.life = life_after(call.life, ended && is_home, is_moved);
        (call.broken_locks, call.not_before) = (0, Instant(0));
        if let Some(lock) = &mut call.lock {
            lock.has_put = true;
            lock.expires_at = cx.now + cx.config.pace.lock_lease;
        }
        self.reindex(key);
        // A record that begins as ended never crosses, so the tombstone of its key is still needed.
        if (base.is_none() && !ended || begins_again) && self.removals.begin_again(key, stamp) {
            cx.counts.begun_below_tombstone += 1;
        }
        let is_same = flags.crossing_unchanged && !is_moved && !begins_again;
        if is_to_save && (!is_same || ended) {
            self.save(cx, key);
        }
        if flags.hands_out_bill && has_row_of_bill && !cx.has(Planted::RowLeavesBeforeBill) {
            cx.unsaved.keep_row_for_bill(cx.now, key);
        }
        Some(Applied { is_moved, is_woken, is_same })
    }

    /// Keeps a removal until its lock ends. If it took effect at once, the primary would deny a
    /// call that other members may still hold.
    pub(crate) fn keep_removal(&mut self, tombstone: Tombstone) {
        if let Some(call) = self.get_mut(tombstone.key) {
            call.removal = Some(tombstone);
            call.unreleased = true;
            if let Some(lock) = &mut call.lock {
                lock.has_put = true;
            }
        }
    }

    /// The removal that counts from the end of this lock on.
    pub(crate) fn removal_under(&self, key: CallKey, token: vocab::LockToken) -> Option<Tombstone> {
        self.get(key)?.removal.filter(|removal| removal.stamp.token == token)
    }

    /// Returns the tombstone of an ended call for the sites that may know the call, once, when the
    /// effects of its end have been sent. `None` if there is nothing to report.
    pub(crate) fn take_end(&mut self, key: CallKey) -> Option<Tombstone> {
        let call = self.get_mut(key)?;
        if call.life != Life::Ended || !call.is_released() {
            return None;
        }
        call.life = Life::EndReported;
        // A call that was refused or cancelled is nobody's business.
        let stamp = call.stamp().filter(|_| call.known_elsewhere)?;
        Some(call.tombstone(Tombstone { key, stamp }))
    }

    /// Notes that another site learns where the call lives, and may remember that. Returns whether
    /// the call's end was reported already, and must now be reported again.
    pub(crate) fn note_known(&mut self, key: CallKey) -> bool {
        let Some(call) = self.get_mut(key).filter(|call| call.is_active()) else {
            return false;
        };
        call.known_elsewhere = true;
        let is_reported = call.life == Life::EndReported;
        if is_reported {
            call.life = Life::Ended;
        }
        is_reported
    }

    /// The call is on its way to another site.
    pub(crate) fn note_sent(&mut self, key: CallKey) {
        if let Some(call) = self.get_mut(key) {
            call.known_elsewhere = true;
        }
    }

    /// Whether the removal of the call has to cross.
    pub(crate) fn is_known_elsewhere(&self, key: CallKey) -> bool {
        self.get(key).is_some_and(|call| call.known_elsewhere)
    }

    /// Whether the call's end was reported to the sites that may know the call.
    pub(crate) fn is_end_reported(&self, key: CallKey) -> bool {
        self.get(key).is_some_and(|call| call.life == Life::EndReported)
    }

    /// The sites that may hold a copy of the call.
    pub(crate) fn knowers(&self, cx: &Context, key: CallKey) -> [Option<SiteId>; 4] {
        let call = self.get(key);
        let header = call.and_then(Call::header);
        let from = call.and_then(|call| call.activated_from).map(|epoch| epoch.site);
        let (origin, home) = (header.map(|it| it.origin), header.map(RecordHeader::home));
        [cx.config.backup_to, origin, home, from]
    }

    /// Forgets a call's record and all that belongs to it; the lock and the waiters stay. Returns
    /// the stamp of the record if the database may have a row of it.
    pub(crate) fn empty(&mut self, key: CallKey) -> Option<Stamp> {
        let call = self.held.get_mut(&key)?;
        self.agenda.clear(&mut call.armed, crate::calls::agenda::Kind::Rest, key);
        let row = call.stamp().filter(|_| call.row != Row::None);
        let lock = call.lock.take();
        **call = Call {
            lock,
            put_at: call.put_at,
            touched_at: call.touched_at,
            waiters: std::mem::take(&mut call.waiters),
            armed: call.armed,
            removal: call.removal,
            broken_locks: call.broken_locks,
            not_before: call.not_before,
            place: call.place,
            counted_bytes: call.counted_bytes,
            counted_as: call.counted_as,
            ..Call::default()
        };
        self.reindex(key);
        row
    }

    /// Forgets a call as if it had never been here: lock, waiters and all. It is empty already.
    pub(crate) fn forget(&mut self, key: CallKey) {
        let Some(call) = self.held.get_mut(&key) else { return };
        self.waiters -= call.waiters.len();
        if let Some(lock) = call.lock.take() {
            self.leases.remove(&(lock.listed_at, key));
            self.handed.back(lock.cause);
        }
        self.remove(key);
    }

    /// Takes the state of the call's row before a record with this stamp replaces the call. The row
    /// need not be removed then, because the next store overwrites it.
    pub(crate) fn take_row(&mut self, key: CallKey, stamp: Stamp) -> Row {
        let call = self.get_mut(key).filter(|call| call.stamp() < Some(stamp));
        match call.map(|call| std::mem::take(&mut call.row)) {
            None | Some(Row::None) => Row::None,
            Some(Row::MayBe | Row::Holds) => Row::MayBe,
        }
    }

    /// Stores a record from another site as a dormant call. Nothing else must be held of the call.
    pub(crate) fn take_in(&mut self, now: Instant, record: Record, row: Row, is_stub: bool) {
        let key = record.header.key;
        let call = self.entry(key);
        call.record = Some(record);
        call.row = row;
        call.put_at = now;
        call.touched_at = now;
        call.standing = if is_stub { Standing::Stub } else { Standing::Copy };
        call.known_elsewhere = true;
        // Only such calls cross.
        call.boundary = Boundary::Before;
        call.broken_locks = 0;
        call.not_before = Instant(0);
        self.reindex(key);
    }

    /// Takes a call as another replica has it. Nothing else is held of it.
    pub(crate) fn install(
        &mut self,
        now: Instant,
        record: Record,
        state: CopiedState,
        activated_from: Option<Epoch>,
    ) {
        let key = record.header.key;
        let call = self.entry(key);
        call.record = Some(record);
        call.put_at = now;
        call.touched_at = now;
        call.activated_from = activated_from;
        call.set_state(state);
        self.reindex(key);
    }

    /// Notes that the call had ended at its old home before it woke here. It is removed as soon as
    /// it is unlocked.
    pub(crate) fn end_when_free(&mut self, key: CallKey) {
        if let Some(call) = self.get_mut(key) {
            call.ends_when_free = true;
        }
    }

    /// Puts a call into quarantine. Its unsent effects are dropped, because their turn must not be
    /// continued.
    pub(crate) fn condemn(&mut self, key: CallKey, teardown: Teardown) {
        if let Some(call) = self.get_mut(key) {
            call.teardown = teardown;
            call.unreleased = false;
            call.not_before = Instant(0);
        }
    }

    /// Keeps what was decided about the call's hint, and counts it.
    pub(crate) fn decide(&mut self, cx: &mut Context, key: CallKey, decision: Decision) {
        if let Some(call) = self.get_mut(key) {
            call.decided = decision;
            cx.counts.hints.note(decision, call.veto);
        }
    }

    /// Notes in the header that the site has `stamp`.
    pub(crate) fn note_crossed(&mut self, key: CallKey, site: SiteId, stamp: Stamp) {
        let Some(record) = self.get_mut(key).and_then(|call| call.record.as_mut()) else {
            return;
        };
        if stamp.epoch != record.header.stamp.epoch {
            return;
        }
        match record.header.crossed.iter_mut().find(|(known, _)| *known == site) {
            Some((_, crossed)) => *crossed = stamp.max(*crossed),
            None => record.header.crossed.push((site, stamp)),
        }
    }

    /// The site has lost what crossed to it.
    pub(crate) fn forget_crossed(&mut self, key: CallKey, site: SiteId) {
        if let Some(record) = self.get_mut(key).and_then(|call| call.record.as_mut()) {
            record.header.crossed.retain(|(known, _)| *known != site);
        }
    }

    /// Moves a spilled call into memory as a hollow call, for work that replaces its record or
    /// needs only its header.
    pub(crate) fn unpack(&mut self, cx: &Context, key: CallKey) -> Option<Spilled> {
        let spilled = self.spilled.remove(key)?;
        *self.entry(key) = Call::hollow(key, &spilled, cx.now);
        self.reindex(key);
        Some(spilled)
    }

    /// Replaces a call in memory by its entry in the table of spilled calls.
    pub(crate) fn pack(&mut self, key: CallKey, parts: &Parts) {
        let alarm = self.alarms.of(key);
        self.spilled.insert(self.here, key, Spilled::new(parts));
        self.remove(key);
        if let Some(at) = alarm {
            let precedence = self.precedence(key);
            let line = Line { home: parts.stamp.epoch.site, is_spilled: true, precedence };
            self.alarms.set(key, line, at);
        }
    }

    /// The record of a call that was unpacked came back from the database.
    pub(crate) fn take_back(&mut self, key: CallKey, record: Record, now: Instant, rests: bool) {
        let (here, home) = (self.here, record.header.home());
        let Some(call) = self.get_mut(key) else { return };
        if call.stamp() != Some(record.header.stamp) {
            call.standing = if home == here { Standing::Active } else { Standing::Copy };
        }
        call.record = Some(record);
        call.put_at = now;
        // What only crosses has rested for long enough.
        call.touched_at = if rests { Instant(0) } else { now };
        self.reindex(key);
    }

    /// The record is on its way to its row.
    pub(crate) fn note_storing(&mut self, key: CallKey) {
        if let Some(call) = self.get_mut(key) {
            call.row = Row::MayBe;
        }
    }

    /// Notes that the row with this stamp is durable. Returns whether it holds the current record.
    pub(crate) fn note_stored(&mut self, key: CallKey, stamp: Stamp) -> bool {
        let call = self.get_mut(key).filter(|call| call.stamp() == Some(stamp));
        call.map(|call| call.row = Row::Holds).is_some()
    }
}

impl Call {
    /// Takes the old record out, and passes on what only this replica knows of it. Without one, the
    /// call begins here.
    fn take_old_record(&mut self, record: &mut Record, is_fresh: bool, is_awaited: bool) {
        match self.record.take() {
            // What was known of them is in a row that is void from here on.
            Some(old) if old.header.schema == HOLLOW_SCHEMA => {}
            // The engine may not have heard of the newest acknowledgements.
            Some(old) => record.header.crossed = old.header.crossed,
            None => {
                self.known_elsewhere = !is_fresh || is_awaited;
                self.boundary = if is_fresh { Boundary::Never } else { Boundary::Before };
                self.activated_from = None;
            }
        }
    }

    /// Takes a record that was put just now. A row, if there is one, is not of this record.
    fn hold(&mut self, now: Instant, record: Record) {
        self.record = Some(record);
        self.put_at = now;
        self.row = match self.row {
            Row::None => Row::None,
            Row::MayBe | Row::Holds => Row::MayBe,
        };
    }

    /// A spilled call as if it were in memory, but for the sections of its record. It is never sent
    /// or given to anybody.
    pub(crate) fn hollow(key: CallKey, spilled: &Spilled, now: Instant) -> Self {
        let left = spilled.due_at().map(|at| at.since(now));
        let header = RecordHeader {
            key,
            stamp: spilled.stamp(),
            origin: spilled.origin(),
            backup: None,
            schema: HOLLOW_SCHEMA,
            age: std::time::Duration::ZERO,
            deadline: left,
            crossing_deadline: left,
            hints: Vec::new(),
            crossed: Vec::new(),
            labels: Box::default(),
            newer: tier_protocol::Newer::default(),
        };
        let (crossing, local) = (bytes::Bytes::new(), bytes::Bytes::new());
        let mut call = Self {
            record: Some(Record { header: Box::new(header), crossing, local }),
            put_at: now,
            activated_from: spilled.activated_from(),
            row: Row::Holds,
            is_saved: true,
            ..Self::default()
        };
        call.set_state(spilled.state());
        call
    }
}

/// The call's teardown after a put, and whether the call is over for other sites. A call from
/// quarantine is over for them from its first put on. When a later put says that it has ended, a
/// new call may begin under its key.
fn teardown_after(before: Teardown, ended: bool) -> (Teardown, bool) {
    match before {
        Teardown::None => (Teardown::None, ended),
        Teardown::Done if ended => (Teardown::None, true),
        Teardown::Pending | Teardown::Done => (Teardown::Done, true),
    }
}

fn boundary_after(at_boundary: bool, was_at_boundary: bool) -> Boundary {
    match (at_boundary, was_at_boundary) {
        (true, _) => Boundary::Now,
        (false, true) => Boundary::Before,
        (false, false) => Boundary::Never,
    }
}

fn life_after(before: Life, ended: bool, is_moved: bool) -> Life {
    match (ended, before) {
        (false, Life::Lives | Life::Ended | Life::EndReported) => Life::Lives,
        (true, Life::EndReported) if !is_moved => Life::EndReported,
        (true, Life::Lives | Life::Ended | Life::EndReported) => Life::Ended,
    }
}

/// Counts a call that was given to another site: to its home, or to the target of an evacuation.
fn note_given(counts: &mut Counts, activated_from: Option<Epoch>, header: &RecordHeader) {
    let to = header.home();
    let goes_home = to == header.origin || Some(to) == activated_from.map(|epoch| epoch.site);
    counts.handed_back += u64::from(goes_home);
    counts.evacuated += u64::from(!goes_home);
}
