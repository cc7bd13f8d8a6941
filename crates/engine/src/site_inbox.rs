//! Stores the batches of other sites: each entry becomes a dormant call.
//!
//! - A batch leaves the queue when all of its entries have been answered. If there is no room for
//!   one of them, the engine puts the whole batch off, and the queue offers it again.
//! - An engine that has used half of its room for SIP also puts batches off, because calls go
//!   before copies of calls.
//! - Applying a batch twice is harmless: stamps tell which state is newer.
//! - No record is decoded here. If an entry makes no sense, the engine reports its call, stores the
//!   other entries, and has the batch set aside.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use tier_protocol::batch::BadEntry;
use tier_protocol::{Command, DormantOutcome, EngineMessage, Entry, StrikeKind, Superseded, batch};
use vocab::{CallKey, EngineId, LockToken, PartitionId, ReplicaId, ViewNumber};

use crate::cdrs::{self, Copies, Unwritten};
use crate::config::Limits;
use crate::input_output::Output;
use crate::quarantine::strike;
use crate::stats::Stats;
use crate::tier::Tier;

/// Batches that are being applied.
#[derive(Debug, Default)]
pub(crate) struct SiteInbox {
    batches: BTreeMap<u64, Batch>,
    /// Commands without an answer, all batches together.
    in_flight: usize,
    pub(crate) unwritten: Unwritten,
}

#[derive(Debug, Default)]
struct Batch {
    waiting: VecDeque<Entry>,
    /// Entries that not everybody has answered, by call: at most one of a call at a time.
    in_flight: BTreeMap<CallKey, InFlight>,
    superseded: Vec<Superseded>,
    deferred: bool,
    /// Some of its entries could not be read: it is set aside in the end.
    poison: bool,
    /// They are written last, so that a batch that is put off does not write them twice.
    copies: Copies,
    waited: Duration,
}

#[derive(Debug)]
struct InFlight {
    entry: Entry,
    answered: BTreeSet<ReplicaId>,
    /// What the primary answered.
    outcome: Option<DormantOutcome>,
}

impl Batch {
    fn defer(&mut self) {
        self.deferred = true;
        self.waiting.clear();
    }

    fn is_over(&self) -> bool {
        self.waiting.is_empty() && self.in_flight.is_empty()
    }
}

/// What the inbox needs of its engine.
pub(crate) struct ToTier<'a> {
    pub(crate) tier: &'a mut Tier,
    pub(crate) stats: &'a mut Stats,
    pub(crate) limits: &'a Limits,
    pub(crate) engine: EngineId,
    /// Calls need the engine's room: batches yield.
    pub(crate) is_pressed: bool,
    pub(crate) writes_cdrs: bool,
    pub(crate) writes_events: bool,
}

impl SiteInbox {
    /// Takes a batch off the queue.
    pub(crate) fn take(&mut self, to: &mut ToTier<'_>, id: u64, bytes: &Bytes, waited: Duration) {
        if self.batches.contains_key(&id)
            || self.unwritten.answer_offer((to.tier, to.stats), (id, waited))
        {
            return;
        }
        to.stats.batches_yielded += u64::from(to.is_pressed);
        if to.is_pressed || self.batches.len() >= to.limits.inbox_batches_max {
            to.stats.batches_deferred += 1;
            return to.tier.push(Output::Gate(EngineMessage::BatchDeferred { id }));
        }
        let (entries, bad) = match batch::decode_each(bytes, to.limits.inbox_batch_bytes_max) {
            Ok(read) => read,
            Err(_) => {
                to.stats.batches_poison += 1;
                let superseded = Vec::new();
                return to.tier.push(Output::Gate(EngineMessage::BatchPoison { id, superseded }));
            }
        };
        let copies = cdrs::of_batch(bytes, to.limits.inbox_batch_bytes_max);
        let poison = !bad.is_empty() || copies.is_none();
        let copies = copies.unwrap_or_default();
        for entry in bad {
            set_aside(to, &entry);
        }
        let waiting = entries.into_iter().map(|entry| aged(entry, waited)).collect();
        self.batches.insert(id, Batch { waiting, poison, copies, waited, ..Batch::default() });
        self.go_on(to);
    }

    /// A replica's answer to one entry. The primary's counts, when all have answered.
    pub(crate) fn answered(
        &mut self,
        to: &mut ToTier<'_>,
        (from, is_primary): (ReplicaId, bool),
        key: CallKey,
        id: u64,
        answer: DormantOutcome,
    ) {
        let everybody = to.tier.map.everybody(key);
        let Some(batch) = self.batches.get_mut(&id) else { return };
        let Some(entry) = batch.in_flight.get_mut(&key) else { return };
        entry.answered.insert(from);
        if is_primary || answer == DormantOutcome::Full {
            entry.outcome = Some(answer);
        }
        let Some(outcome) = entry.outcome.filter(|_| everybody.is_subset(&entry.answered)) else {
            return;
        };
        batch.in_flight.remove(&key);
        self.in_flight -= 1;
        match outcome {
            DormantOutcome::Stored => to.stats.entries_stored += 1,
            DormantOutcome::Stale => to.stats.entries_stale += 1,
            DormantOutcome::Superseded { held } => {
                to.stats.entries_superseded += 1;
                batch.superseded.push(Superseded { key, epoch: held });
            }
            DormantOutcome::Full => batch.defer(),
        }
        self.go_on(to);
    }

    /// The link to a partition broke: its answers do not come.
    pub(crate) fn defer(&mut self, to: &mut ToTier<'_>, partition: PartitionId) {
        let is_of = |key: CallKey| to.tier.map.find(key).0 == partition;
        for batch in self.batches.values_mut() {
            let before = batch.in_flight.len();
            batch.in_flight.retain(|key, _| !is_of(*key));
            self.in_flight -= before - batch.in_flight.len();
            let waits = batch.waiting.iter().any(|entry| is_of(entry.key()));
            if waits || batch.in_flight.len() < before {
                batch.defer();
            }
        }
        self.go_on(to);
    }

    /// The member that was asked to store this call serves an older view.
    pub(crate) fn defer_call(&mut self, to: &mut ToTier<'_>, key: CallKey) {
        for batch in self.batches.values_mut() {
            if batch.in_flight.remove(&key).is_some() {
                self.in_flight -= 1;
                batch.defer();
            }
        }
        self.go_on(to);
    }

    /// Sends what the partition has not answered again, in its new view.
    pub(crate) fn repeat(&self, to: &mut ToTier<'_>, partition: PartitionId) {
        for (id, batch) in &self.batches {
            for (key, entry) in &batch.in_flight {
                if to.tier.map.find(*key).0 == partition {
                    to.tier.tell_everybody(*key, |view| command(&entry.entry, *id, view));
                }
            }
        }
    }

    /// Sends as many entries as may be in flight, and ends the batches that are over.
    fn go_on(&mut self, to: &mut ToTier<'_>) {
        let ids: Vec<u64> = self.batches.keys().copied().collect();
        for id in ids {
            while let Some(entry) = self.next_entry(to, id) {
                to.tier.tell_everybody(entry.key(), |view| command(&entry, id, view));
            }
            let over = self.batches.get(&id).is_some_and(Batch::is_over);
            if let Some(batch) = over.then(|| self.batches.remove(&id)).flatten() {
                end(to, &mut self.unwritten, id, batch);
            }
        }
    }

    fn next_entry(&mut self, to: &mut ToTier<'_>, id: u64) -> Option<Entry> {
        let batch = self.batches.get_mut(&id)?;
        let key = batch.waiting.front()?.key();
        if to.is_pressed || !to.tier.map.is_within_reach(key) {
            to.stats.batches_yielded += u64::from(to.is_pressed);
            batch.defer();
            return None;
        }
        let full = self.in_flight >= to.limits.inbox_commands_max;
        if full || batch.in_flight.contains_key(&key) {
            return None;
        }
        let entry = batch.waiting.pop_front()?;
        let (answered, outcome) = (BTreeSet::new(), None);
        batch.in_flight.insert(key, InFlight { entry: entry.clone(), answered, outcome });
        self.in_flight += 1;
        Some(entry)
    }
}

/// Tells everybody of the entry's view that it makes no sense, as far as its call can be told.
fn set_aside(to: &mut ToTier<'_>, entry: &BadEntry) {
    to.stats.entries_poison += 1;
    let Some(key) = entry.key else { return };
    let (kind, token) = (StrikeKind::Unreadable, LockToken::default());
    let strike = strike(to.engine, kind, token, &place(entry), &entry.bytes);
    to.tier.tell_everybody(key, |view| Command::Poisoned { view, key, strike: strike.clone() });
}

fn end(to: &mut ToTier<'_>, unwritten: &mut Unwritten, id: u64, batch: Batch) {
    let message = if batch.deferred {
        to.stats.batches_deferred += 1;
        EngineMessage::BatchDeferred { id }
    } else if batch.poison {
        to.stats.batches_poison += 1;
        EngineMessage::BatchPoison { id, superseded: batch.superseded }
    } else {
        to.stats.batches_done += 1;
        EngineMessage::BatchDone { id, superseded: batch.superseded }
    };
    if !batch.deferred && !batch.copies.is_empty() {
        if !to.writes_cdrs {
            to.stats.cdr_copies_ignored += batch.copies.cdrs.len() as u64;
        }
        if to.writes_cdrs || to.writes_events {
            return unwritten.write((to.tier, to.stats), (id, batch.waited), batch.copies, message);
        }
    }
    to.tier.push(Output::Gate(message));
}

/// Where an entry stands that makes no sense, and why.
fn place(entry: &BadEntry) -> String {
    format!("entry {} of a batch: {}", entry.index, entry.why)
}

/// The entry with its wait on the queue added to its age.
fn aged(mut entry: Entry, waited: Duration) -> Entry {
    match &mut entry {
        Entry::Record(record) => record.header.age = record.header.age.saturating_add(waited),
        Entry::Tombstone(_) => {}
    }
    entry
}

fn command(entry: &Entry, batch: u64, view: ViewNumber) -> Command {
    match entry {
        Entry::Record(record) => Command::StoreDormant { view, batch, record: record.clone() },
        Entry::Tombstone(tombstone) => {
            Command::StoreTombstone { view, batch, tombstone: *tombstone }
        }
    }
}
