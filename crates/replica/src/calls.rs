//! The calls of the partition: their records, locks, deadlines and removals.
//!
//! Looking a call up is one hash; the ordered sets beside the table exist for paging and are
//! touched only when a call comes, goes or changes its place, not on every turn. What happens to a
//! call concerns other parts of the replica, too: `partition` puts the steps together.

pub(crate) mod agenda;
pub(crate) mod alarms;
pub(crate) mod call;
pub(crate) mod census;
mod hand;
mod labels;
mod lock;
mod precedence;
mod put;
mod removals;
pub(crate) mod saved;
mod table;
mod tombs;
pub(crate) mod watchers;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use hashbrown::HashMap;
use tier_protocol::{Census, Record};
use vocab::{CallKey, EngineId, Instant, SLOTS, SiteId, Slot, Stamp};

use crate::calls::agenda::Agenda;
use crate::calls::alarms::Alarms;
use crate::calls::call::{Call, Place};
use crate::calls::labels::Labels;
use crate::calls::lock::Handed;
use crate::calls::table::Table;
use crate::calls::watchers::Watchers;
use crate::config::Config;
use crate::values::Brief;

pub(crate) use lock::Asked;
pub(crate) use removals::Removals;
pub(crate) use table::Spilled;

/// All calls of the partition.
#[derive(Debug)]
pub(crate) struct Calls {
    here: SiteId,
    held: HashMap<CallKey, Box<Call>>,
    keys: BTreeSet<CallKey>,
    dormant: BTreeMap<SiteId, BTreeSet<CallKey>>,
    /// How many of the dormant records of each home are calls.
    dormant_calls: BTreeMap<SiteId, usize>,
    stubs: BTreeMap<SiteId, BTreeSet<CallKey>>,
    /// Active here; belongs to, or was taken over from, another site.
    moved: BTreeMap<SiteId, BTreeSet<CallKey>>,
    /// The calls whose records are in the database. The maps above do not list them.
    spilled: Table,
    active: usize,
    /// The census of the calls in memory.
    census: Census,
    stubs_len: usize,
    bytes: usize,
    agenda: Agenda,
    alarms: Alarms,
    labels: Labels,
    watchers: Watchers,
    /// Each lock, by the time at which its lease is checked next.
    leases: BTreeSet<(Instant, CallKey)>,
    engines: BTreeSet<EngineId>,
    /// The engine that was handed a call last.
    last_engine: Option<EngineId>,
    /// The engines that have missed a ping. Each call handed to one would wait for a whole lease.
    overdue: Vec<EngineId>,
    tokens: u64,
    handed: Handed,
    waiters: usize,
    removals: Removals,
}

impl Calls {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            here: config.here,
            held: HashMap::new(),
            keys: BTreeSet::new(),
            dormant: BTreeMap::new(),
            dormant_calls: BTreeMap::new(),
            stubs: BTreeMap::new(),
            moved: BTreeMap::new(),
            spilled: Table::default(),
            active: 0,
            census: Census::default(),
            stubs_len: 0,
            bytes: 0,
            agenda: Agenda::default(),
            alarms: Alarms::default(),
            labels: Labels::new(),
            watchers: Watchers::default(),
            leases: BTreeSet::new(),
            engines: BTreeSet::new(),
            last_engine: None,
            overdue: Vec::new(),
            tokens: 0,
            handed: Handed::default(),
            waiters: 0,
            removals: Removals::new(config.limits.tombstones_max),
        }
    }

    pub(crate) fn removals(&self) -> &Removals {
        &self.removals
    }

    pub(crate) fn removals_mut(&mut self) -> &mut Removals {
        &mut self.removals
    }

    /// Calls in memory.
    pub(crate) fn len(&self) -> usize {
        self.held.len()
    }

    /// Calls in memory and in the database.
    pub(crate) fn len_with_spilled(&self) -> usize {
        self.held.len() + self.spilled.len()
    }

    pub(crate) fn spilled_len(&self) -> usize {
        self.spilled.len()
    }

    /// Calls that live here, wherever their records are.
    pub(crate) fn active_len(&self) -> usize {
        self.active + self.spilled.active_len()
    }

    pub(crate) fn stubs_len(&self) -> usize {
        self.stubs_len
    }

    /// Bytes of the records in memory.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// What is known of a call, in memory or not; `None` while it has no record.
    pub(crate) fn brief(&self, key: CallKey) -> Option<Brief> {
        if let Some(call) = self.get(key) {
            let (is_dormant, is_stub) = (call.is_dormant(), call.is_stub());
            let has_ended = call.has_ended();
            return call.stamp().map(|stamp| Brief { stamp, is_dormant, is_stub, has_ended });
        }
        let spilled = self.spilled.get(key)?;
        let (stamp, state) = (spilled.stamp(), spilled.state());
        let (is_dormant, has_ended) = (state.is_dormant, state.has_ended);
        Some(Brief { stamp, is_dormant, is_stub: false, has_ended })
    }

    pub(crate) fn stamp(&self, key: CallKey) -> Option<Stamp> {
        self.get(key).map_or_else(|| self.spilled.get(key).map(Spilled::stamp), Call::stamp)
    }

    pub(crate) fn spilled(&self, key: CallKey) -> Option<&Spilled> {
        self.spilled.get(key)
    }

    pub(crate) fn is_spilled(&self, key: CallKey) -> bool {
        self.spilled.get(key).is_some()
    }

    /// A call in memory.
    pub(crate) fn get(&self, key: CallKey) -> Option<&Call> {
        self.held.get(&key).map(Box::as_ref)
    }

    /// Whether the call is in memory, and nobody has its lock.
    pub(crate) fn is_free(&self, key: CallKey) -> bool {
        self.get(key).is_some_and(|call| !call.is_locked())
    }

    fn get_mut(&mut self, key: CallKey) -> Option<&mut Call> {
        self.held.get_mut(&key).map(Box::as_mut)
    }

    /// The call in memory, which is added without a record if it is not there.
    fn entry(&mut self, key: CallKey) -> &mut Call {
        let keys = &mut self.keys;
        self.held.entry(key).or_insert_with(|| {
            keys.insert(key);
            Box::default()
        })
    }

    /// Removes a call, together with its entries in the agenda.
    fn remove(&mut self, key: CallKey) {
        let Some(call) = self.held.get_mut(&key) else { return };
        self.agenda.clear_all(&mut call.armed, key);
        self.alarms.clear(key);
        call.record = None;
        self.reindex(key);
        self.held.remove(&key);
        self.keys.remove(&key);
    }

    /// Brings the indexes up to date with the call, after its record or its place changed.
    fn reindex(&mut self, key: CallKey) {
        let Some(call) = self.held.get_mut(&key) else {
            return;
        };
        let bytes = call.record.as_ref().map_or(0, Record::body_bytes);
        self.bytes = self.bytes - call.counted_bytes + bytes;
        call.counted_bytes = bytes;
        call.settle_phase();
        let phase = call.counts_as();
        self.census.replace(std::mem::replace(&mut call.counted_as, phase), phase);
        match call.header() {
            // The indexes keep what they know of a record that is in the database.
            None if self.spilled.get(key).is_some() => {}
            Some(_) if call.is_hollow() => {}
            // An older engine carries the labels along beyond the call's end.
            Some(header) if !call.has_ended() => {
                self.labels.set(key, &header.labels);
                self.watchers.set(key, header.topic(), call.is_dormant().then(|| header.home()));
            }
            Some(_) | None => {
                self.labels.set(key, &[]);
                self.watchers.set(key, None, None);
            }
        }
        let (before, after) = (call.place, call.place_now(self.here));
        if before != after {
            call.place = after;
            self.unlist(key, before);
            self.list(key, after);
        }
    }

    fn list(&mut self, key: CallKey, place: Place) {
        match place {
            Place::Beginning => {}
            Place::Active { origin, from } => {
                self.active += 1;
                for site in [origin, from].into_iter().flatten() {
                    self.moved.entry(site).or_default().insert(key);
                }
            }
            Place::Dormant { home, is_call } => {
                *self.dormant_calls.entry(home).or_default() += usize::from(is_call);
                self.dormant.entry(home).or_default().insert(key);
            }
            Place::Stub { home } => {
                self.stubs_len += 1;
                self.stubs.entry(home).or_default().insert(key);
            }
        }
    }

    fn unlist(&mut self, key: CallKey, place: Place) {
        match place {
            Place::Beginning => {}
            Place::Active { origin, from } => {
                self.active -= 1;
                for site in [origin, from].into_iter().flatten() {
                    take_from(&mut self.moved, site, key);
                }
            }
            Place::Dormant { home, is_call } => {
                *self.dormant_calls.entry(home).or_default() -= usize::from(is_call);
                take_from(&mut self.dormant, home, key);
            }
            Place::Stub { home } => {
                self.stubs_len -= 1;
                take_from(&mut self.stubs, home, key);
            }
        }
    }

    /// All keys after `cursor`.
    pub(crate) fn keys_after(&self, cursor: Option<CallKey>) -> impl Iterator<Item = CallKey> {
        merged(after(&self.keys, cursor), self.spilled.keys_after(cursor))
    }

    /// Keys of a hash slot, after `cursor`, by rising key. The first two bytes of a key make its
    /// slot.
    pub(crate) fn keys_of(
        &self,
        slot: Slot,
        cursor: Option<CallKey>,
    ) -> impl Iterator<Item = CallKey> {
        let starts = (slot.0..=u16::MAX).step_by(usize::from(SLOTS));
        starts.flat_map(move |start| {
            let [high, low] = start.to_be_bytes();
            let before = (u128::from(start) << 112).checked_sub(1);
            let before = before.map(|key| CallKey(key.to_be_bytes()));
            let is_of_run = move |key: &CallKey| key.0[..2] == [high, low];
            self.keys_after(before.max(cursor)).take_while(is_of_run)
        })
    }

    /// Keys of calls that sleep here for `home`, after `cursor`.
    pub(crate) fn dormant_after(
        &self,
        home: SiteId,
        cursor: Option<CallKey>,
    ) -> impl Iterator<Item = CallKey> {
        let here = self.dormant.get(&home).into_iter().flat_map(move |keys| after(keys, cursor));
        merged(here, self.spilled.dormant_after(home, cursor))
    }

    /// Keys of calls that live here and belong to, or were taken over from, `site`.
    pub(crate) fn moved_after(
        &self,
        site: SiteId,
        cursor: Option<CallKey>,
    ) -> impl Iterator<Item = CallKey> {
        let here = self.moved.get(&site).into_iter().flat_map(move |keys| after(keys, cursor));
        merged(here, self.spilled.moved_after(site, cursor))
    }

    /// Keys of the stubs whose calls live at `home`.
    pub(crate) fn stubs_of(&self, home: SiteId) -> impl Iterator<Item = CallKey> {
        self.stubs.get(&home).into_iter().flatten().copied()
    }

    pub(crate) fn dormant_len(&self, home: SiteId) -> usize {
        self.dormant.get(&home).map_or(0, BTreeSet::len) + self.spilled.dormant_len(home)
    }

    pub(crate) fn moved_len(&self, site: SiteId) -> usize {
        self.moved.get(&site).map_or(0, BTreeSet::len) + self.spilled.moved_len(site)
    }

    pub(crate) fn dormant_by_home(&self) -> BTreeMap<SiteId, u64> {
        let in_memory = self.dormant.iter().map(|(site, keys)| (*site, keys.len()));
        let mut counts = BTreeMap::new();
        for (site, count) in in_memory.chain(self.spilled.dormant_by_home()) {
            *counts.entry(site).or_default() += count as u64;
        }
        counts
    }
}

fn after(keys: &BTreeSet<CallKey>, cursor: Option<CallKey>) -> impl Iterator<Item = CallKey> {
    let from = cursor.map_or(Bound::Unbounded, Bound::Excluded);
    keys.range((from, Bound::Unbounded)).copied()
}

/// Merges two sorted sequences of keys. A key that is in both appears once.
pub(crate) fn merged(
    one: impl Iterator<Item = CallKey>,
    other: impl Iterator<Item = CallKey>,
) -> impl Iterator<Item = CallKey> {
    let (mut one, mut other) = (one.peekable(), other.peekable());
    std::iter::from_fn(move || match (one.peek(), other.peek()) {
        (Some(a), Some(b)) if b < a => other.next(),
        (Some(a), Some(b)) if b == a => {
            other.next();
            one.next()
        }
        (Some(_), Some(_) | None) => one.next(),
        (None, _) => other.next(),
    })
}

fn take_from(sets: &mut BTreeMap<SiteId, BTreeSet<CallKey>>, site: SiteId, key: CallKey) {
    if let Some(keys) = sets.get_mut(&site) {
        keys.remove(&key);
        if keys.is_empty() {
            sets.remove(&site);
        }
    }
}
