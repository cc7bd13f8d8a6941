//! What has yet to cross to one site: a mark for each changed call, not a log of changes.
//!
//! ```text
//!            put                lock ends            settled           batch built
//!  (clean) ───────► Busy ──────────────► Settling ──────────► Ready ──────────────► InFlight
//!                    ▲  ◄── put, or locked when its time came ──┴──────┐   ◄─ put ──┤   │
//!                    └───────────────────────────────────────────────── refused, link down
//!  (clean) ◄──────────────────────────── acknowledged, unless a newer put came ─────────┘
//! ```
//!
//! A mark holds no record: the newest version is read when the batch is built. So a call is in a
//! batch once, however often it changed, and a link that is down for hours costs one mark for each
//! call. The mark of a removal holds the tombstone, which is all that crosses. The mark of a call
//! whose record is in the database is `Away`; a few such calls are fetched ahead of each batch, and
//! become `Busy`. When the other site has lost everything, every call is marked `Behind` at once,
//! and these marks become `Busy` at a limited rate.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::Duration;

use tier_protocol::Tombstone;
use vocab::{CallKey, Instant, ReplicaId, Stamp};

use crate::stats::{MarkStage, OutboundStats};

/// Batches for which puts wait leave this often on average, because each costs the other site a
/// sync of its disk.
const HURRIED_EVERY: Duration = Duration::from_millis(2);
/// After a quiet moment so many may leave at once, which is enough for the puts of one set-up.
const HURRIED_BURST: u32 = 4;
/// Where puts wait, so many batches and bytes may be unacknowledged, so that the rate of calls does
/// not depend on the round trip.
const WINDOW: (usize, u64) = (256, 16 << 20);

/// What is to cross.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum What {
    /// The newest record, as held when the batch is built.
    Record,
    /// The removal.
    Removal(Tombstone),
}

/// What a mark waits for. A newer put takes a mark out of `InFlight`, so that the acknowledgement
/// of the older stamp leaves it dirty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Busy,
    Settling {
        at: Instant,
    },
    Ready {
        at: Instant,
        bytes: usize,
    },
    InFlight {
        batch: u64,
    },
    /// The record is in the database.
    Away,
    /// The site has lost all its copies, and this call waits for its turn to cross again.
    Behind,
}

/// One call that the site does not have as we have it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mark {
    pub(super) what: What,
    /// Since when.
    pub(super) since: Instant,
    /// Since when it could have crossed: the first put at a boundary.
    pub(super) boundary_since: Option<Instant>,
    /// The call never was at a boundary: it is being set up.
    pub(super) in_set_up: bool,
    pub(super) stage: Stage,
}

/// A batch that is not acknowledged.
#[derive(Debug, Default)]
pub(super) struct Flight {
    pub(super) sent_at: Instant,
    /// The bytes of all batches before it.
    pub(super) offset: u64,
    /// When it is given up.
    pub(super) due_at: Instant,
    /// Another member builds the batch, and has yet to say what is in it.
    pub(super) delegation: Option<Delegation>,
    pub(super) entries: Vec<(CallKey, Stamp)>,
    /// Since when each state in it could have crossed.
    pub(super) boundaries: Vec<Instant>,
}

/// A batch that another member was asked to send.
#[derive(Debug)]
pub(super) struct Delegation {
    pub(super) delegate: ReplicaId,
    /// The site's acknowledgement came before the member's report.
    pub(super) is_stored: bool,
}

/// Everything that is to cross to one site.
#[derive(Debug, Default)]
pub(super) struct ToSite {
    marks: BTreeMap<CallKey, Mark>,
    settling: BTreeSet<(Instant, CallKey)>,
    ready: BTreeSet<(Instant, CallKey)>,
    away: BTreeSet<CallKey>,
    behind: BTreeSet<CallKey>,
    ready_bytes: usize,
    removals: usize,
    in_set_up: usize,
    pub(super) flights: BTreeMap<u64, Flight>,
    pub(super) is_alive: bool,
    pub(super) is_stopped: bool,
    /// After a refusal nothing is sent before this.
    pub(super) not_before: Instant,
    /// Puts have waited for this site.
    pub(super) is_awaited: bool,
    /// A put waits for one of the marks that are ready.
    is_hurried: bool,
    /// The earliest time at which the next batch may leave if a put waits for it.
    hurried_at: Instant,
    pub(super) sent_bytes: u64,
    /// When the last batch was acknowledged, and how long that took.
    pub(super) round_trip: Option<(Instant, Duration)>,
    pub(super) stats: OutboundStats,
}

impl ToSite {
    pub(super) fn new(is_alive: bool) -> Self {
        Self { is_alive, ..Self::default() }
    }

    pub(super) fn mark(&self, key: CallKey) -> Option<&Mark> {
        self.marks.get(&key)
    }

    /// Whether the call was about to cross: it waited for nothing but time, or for its batch.
    pub(super) fn is_about_to_cross(&self, key: CallKey) -> bool {
        self.mark(key).is_some_and(|mark| match (mark.what, mark.stage) {
            (What::Record, Stage::Settling { .. } | Stage::Ready { .. }) => true,
            (What::Record, Stage::Busy | Stage::InFlight { .. } | Stage::Away | Stage::Behind) => {
                false
            }
            (What::Removal(_), _) => false,
        })
    }

    /// Marks a call whose record changed under its lock, or has to cross again.
    pub(super) fn note_record(
        &mut self,
        now: Instant,
        key: CallKey,
        at_boundary: bool,
        was_at_boundary: bool,
    ) {
        let old = self.remove(key);
        let kept = old.filter(|mark| mark.what == What::Record);
        // A call is at risk from its answer on, however long it has rung.
        let goes_on = |mark: &Mark| !(mark.in_set_up && was_at_boundary);
        let since = kept.filter(goes_on).map_or(now, |mark| mark.since);
        // What is in flight is a crossing of its own; the wait for the next begins anew.
        let boundary_since = kept.and_then(|mark| match mark.stage {
            Stage::Busy
            | Stage::Settling { .. }
            | Stage::Ready { .. }
            | Stage::Away
            | Stage::Behind => mark.boundary_since,
            Stage::InFlight { .. } => None,
        });
        let boundary_since = boundary_since.or_else(|| at_boundary.then_some(now));
        let (what, in_set_up) = (What::Record, !was_at_boundary);
        self.in_set_up += usize::from(in_set_up);
        self.marks.insert(key, Mark { what, since, boundary_since, in_set_up, stage: Stage::Busy });
    }

    /// The call came to a boundary for the first time; what is marked of it is at risk from here
    /// on.
    pub(super) fn note_answered(&mut self, now: Instant, key: CallKey) {
        if let Some(mark) = self.marks.get_mut(&key).filter(|mark| mark.in_set_up) {
            (mark.in_set_up, mark.since) = (false, now);
            self.in_set_up -= 1;
        }
    }

    /// The call came to a boundary without a change that the site would have to hear of.
    pub(super) fn note_boundary(&mut self, now: Instant, key: CallKey) {
        if let Some(mark) = self.marks.get_mut(&key) {
            mark.boundary_since.get_or_insert(now);
        }
    }

    /// Marks a removal: ready at once, in place of whatever was marked of the call.
    pub(super) fn note_removal(&mut self, now: Instant, tombstone: Tombstone, bytes: usize) {
        let key = tombstone.key;
        let since = self.remove(key).map_or(now, |mark| mark.since);
        self.removals += 1;
        let what = What::Removal(tombstone);
        let (boundary_since, in_set_up, stage) = (None, false, Stage::Busy);
        self.marks.insert(key, Mark { what, since, boundary_since, in_set_up, stage });
        self.set_stage(key, Stage::Ready { at: now, bytes });
    }

    pub(super) fn set_stage(&mut self, key: CallKey, stage: Stage) {
        let Some(mark) = self.marks.get_mut(&key) else {
            return;
        };
        let old = std::mem::replace(&mut mark.stage, stage);
        self.unlist(key, old);
        match stage {
            Stage::Busy | Stage::InFlight { .. } => {}
            Stage::Settling { at } => {
                self.settling.insert((at, key));
            }
            Stage::Ready { at, bytes } => {
                self.ready.insert((at, key));
                self.ready_bytes += bytes;
            }
            Stage::Away => {
                self.away.insert(key);
            }
            Stage::Behind => {
                self.behind.insert(key);
            }
        }
    }

    fn unlist(&mut self, key: CallKey, stage: Stage) {
        match stage {
            Stage::Busy | Stage::InFlight { .. } => {}
            Stage::Settling { at } => {
                self.settling.remove(&(at, key));
            }
            Stage::Ready { at, bytes } => {
                self.ready.remove(&(at, key));
                self.ready_bytes -= bytes;
            }
            Stage::Away => {
                self.away.remove(&key);
            }
            Stage::Behind => {
                self.behind.remove(&key);
            }
        }
    }

    pub(super) fn remove(&mut self, key: CallKey) -> Option<Mark> {
        let mark = self.marks.remove(&key)?;
        self.unlist(key, mark.stage);
        self.in_set_up -= usize::from(mark.in_set_up);
        match mark.what {
            What::Record => {}
            What::Removal(_) => self.removals -= 1,
        }
        Some(mark)
    }

    /// Removes the mark of a record; a removal's stays.
    pub(super) fn remove_record(&mut self, key: CallKey) {
        if self.mark(key).is_some_and(|mark| mark.what == What::Record) {
            self.remove(key);
        }
    }

    /// Removes the mark of a removal with exactly this stamp, which declares a copy void.
    pub(super) fn remove_void(&mut self, key: CallKey, stamp: Stamp) {
        let what = self.mark(key).map(|mark| mark.what);
        if matches!(what, Some(What::Removal(tombstone)) if tombstone.stamp == stamp) {
            self.remove(key);
        }
    }

    /// Keys of all marked records.
    pub(super) fn records(&self) -> impl Iterator<Item = CallKey> {
        let of_records = self.marks.iter().filter(|(_, mark)| mark.what == What::Record);
        of_records.map(|(key, _)| *key)
    }

    /// The same by rising key, after `cursor`.
    pub(super) fn records_after(&self, cursor: Option<CallKey>) -> impl Iterator<Item = CallKey> {
        let from = cursor.map_or(Bound::Unbounded, Bound::Excluded);
        let marks = self.marks.range((from, Bound::Unbounded));
        marks.filter(|(_, mark)| mark.what == What::Record).map(|(key, _)| *key)
    }

    /// Gives all open batches up. Returns how many of their entries go again.
    pub(super) fn fail_flights(&mut self, now: Instant) -> u64 {
        let open: Vec<u64> = self.flights.keys().copied().collect();
        open.into_iter().map(|id| self.fail_flight(now, id)).sum()
    }

    /// The removals that the site has yet to acknowledge.
    pub(super) fn tombstones(&self) -> impl Iterator<Item = Tombstone> {
        self.marks.values().filter_map(|mark| match mark.what {
            What::Removal(tombstone) => Some(tombstone),
            What::Record => None,
        })
    }

    pub(super) fn is_record(&self, key: CallKey) -> bool {
        self.mark(key).is_some_and(|mark| mark.what == What::Record)
    }

    /// The record has left memory.
    pub(super) fn note_away(&mut self, key: CallKey) {
        if self.is_record(key) {
            self.set_stage(key, Stage::Away);
        }
    }

    /// The record is back in memory.
    pub(super) fn note_back(&mut self, key: CallKey) {
        if self.mark(key).is_some_and(|mark| mark.stage == Stage::Away) {
            self.set_stage(key, Stage::Busy);
        }
    }

    /// A call that is to be fetched so that it can cross, while fewer than `ahead` are ready to.
    pub(super) fn first_away(&self, ahead: usize) -> Option<CallKey> {
        let may_go = self.is_alive && !self.is_stopped;
        let has_room = self.ready.len() + self.settling.len() < ahead;
        self.away.first().copied().filter(|_| may_go && has_room)
    }

    /// The next of the calls that the site has lost and that wait for their turn.
    pub(super) fn first_behind(&self) -> Option<CallKey> {
        let may_go = self.is_alive && !self.is_stopped;
        self.behind.first().copied().filter(|_| may_go)
    }

    pub(super) fn is_removal(&self, key: CallKey) -> bool {
        self.mark(key).is_some_and(|mark| mark.what != What::Record)
    }

    pub(super) fn first_settling(&self) -> Option<(Instant, CallKey)> {
        self.settling.first().copied()
    }

    pub(super) fn first_ready(&self) -> Option<(Instant, CallKey)> {
        self.ready.first().copied()
    }

    /// When the next batch may leave; `None` while only an input can help.
    pub(super) fn batch_at(
        &self,
        batch_after: Duration,
        bytes_max: usize,
        flights_max: usize,
    ) -> Option<Instant> {
        if !self.is_alive || self.is_stopped || self.is_full(flights_max) {
            return None;
        }
        let (oldest, _) = self.first_ready()?;
        let at = if self.ready_bytes >= bytes_max { oldest } else { oldest + batch_after };
        let at = if self.is_hurried { at.min(self.hurried_at) } else { at };
        Some(at.max(self.not_before))
    }

    /// Whether no further batch may be unacknowledged.
    pub(super) fn is_full(&self, flights_max: usize) -> bool {
        let fills_window = |(_, first): (&u64, &Flight)| {
            self.flights.len() >= WINDOW.0 || self.sent_bytes - first.offset >= WINDOW.1
        };
        self.flights.len() >= flights_max
            && (!self.is_awaited || self.flights.first_key_value().is_some_and(fills_window))
    }

    /// Has the record leave with the next batch, and that batch soon.
    pub(super) fn hurry(&mut self, now: Instant, key: CallKey, bytes: usize) {
        if self.mark(key).is_some_and(|mark| !matches!(mark.stage, Stage::InFlight { .. })) {
            self.set_stage(key, Stage::Ready { at: now, bytes });
            self.is_hurried = true;
        }
    }

    pub(super) fn note_sent(&mut self, now: Instant, bytes: usize) {
        let earliest = now - HURRIED_EVERY * (HURRIED_BURST - 1);
        self.hurried_at = self.hurried_at.clamp(earliest, now) + HURRIED_EVERY;
        self.sent_bytes += bytes as u64;
        self.is_hurried &= !self.ready.is_empty();
    }

    /// Since when the oldest batch has been unacknowledged, or the oldest mark has been ready.
    pub(super) fn backlog_since(&self, batch_after: Duration) -> Option<Instant> {
        let sent_at = self.flights.first_key_value().map(|(_, flight)| flight.sent_at);
        sent_at.into_iter().chain(self.first_ready().map(|(at, _)| at + batch_after)).min()
    }

    /// Whether the site has lost calls that have yet to cross again.
    pub(super) fn lacks_calls(&self) -> bool {
        !self.behind.is_empty() || !self.away.is_empty()
    }

    /// The batches of which one is given up first. Where puts wait, there are many, and all have
    /// the same time.
    fn oldest_flights(&self) -> impl Iterator<Item = (&u64, &Flight)> {
        self.flights.iter().take(if self.is_awaited { 1 } else { usize::MAX })
    }

    /// A batch whose time is over, and whether its sender never said what is in it.
    pub(super) fn first_overdue(&self, now: Instant) -> Option<(u64, bool)> {
        let overdue = self.oldest_flights().find(|(_, flight)| flight.due_at <= now);
        overdue.map(|(id, flight)| (*id, flight.delegation.is_some()))
    }

    /// When the first batch is given up.
    pub(super) fn overdue_at(&self) -> Option<Instant> {
        self.oldest_flights().map(|(_, flight)| flight.due_at).min()
    }

    pub(super) fn note_bytes(&mut self, bytes: u64, raw_bytes: u64) {
        self.stats.bytes += bytes;
        self.stats.raw_bytes += raw_bytes;
    }

    /// Marks the entries of a failed batch to be sent again, unless a newer put has come. Returns
    /// how many of them are records.
    pub(super) fn fail_flight(&mut self, now: Instant, batch: u64) -> u64 {
        let Some(flight) = self.flights.remove(&batch) else {
            return 0;
        };
        self.stats.refused += 1;
        let mut again = 0;
        for (key, _) in flight.entries {
            if self.is_in_flight(key, batch) {
                self.set_stage(key, Stage::Ready { at: now, bytes: 0 });
                again += u64::from(self.is_record(key));
            }
        }
        again
    }

    pub(super) fn is_in_flight(&self, key: CallKey, batch: u64) -> bool {
        self.mark(key).is_some_and(|mark| mark.stage == Stage::InFlight { batch })
    }

    /// A newer put remains after an older one was acknowledged: it is at risk since `put_at`.
    pub(super) fn set_since(&mut self, key: CallKey, put_at: Instant) {
        if let Some(mark) = self.marks.get_mut(&key) {
            mark.since = put_at;
        }
    }

    /// Answered calls that the site does not have as we have them.
    pub(super) fn at_risk(&self) -> u64 {
        (self.marks.len() - self.removals - self.in_set_up) as u64
    }

    /// Whether an answered call has waited to cross since `at`, or for longer.
    pub(super) fn waits_since(&self, at: Instant) -> bool {
        self.marks.values().any(|mark| mark.is_at_risk() && mark.since <= at)
    }

    pub(super) fn removals_len(&self) -> u64 {
        self.removals as u64
    }

    pub(super) fn stats(&self, now: Instant) -> OutboundStats {
        let at_risk = self.marks.values().filter(|mark| mark.is_at_risk());
        let oldest = at_risk.map(|mark| mark.since).min();
        OutboundStats {
            is_alive: self.is_alive,
            is_stopped: self.is_stopped,
            at_risk: self.at_risk(),
            in_set_up: self.in_set_up as u64,
            removals: self.removals as u64,
            oldest: oldest.map_or(Duration::ZERO, |since| now.since(since)),
            ready: self.ready.len() as u64,
            behind: self.behind.len() as u64,
            in_flight: self.flights.len() as u64,
            ..self.stats.clone()
        }
    }
}

impl Mark {
    /// Whether an answered call would be lost, or set back, by what is marked.
    pub(super) fn is_at_risk(&self) -> bool {
        match self.what {
            What::Record => !self.in_set_up,
            What::Removal(_) => false,
        }
    }
}

impl Stage {
    pub(super) fn as_reported(self) -> MarkStage {
        match self {
            Self::Busy => MarkStage::Busy,
            Self::Settling { .. } => MarkStage::Settling,
            Self::Ready { .. } | Self::Away | Self::Behind => MarkStage::Ready,
            Self::InFlight { .. } => MarkStage::InFlight,
        }
    }
}
