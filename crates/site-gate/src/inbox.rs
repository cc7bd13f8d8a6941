//! The inbound queue: it is durable and bounded, and offers each batch at least once, to one engine
//! at a time.
//!
//! ```text
//!   Batch ─► Writing ──on disk, acknowledged──► Waiting ──offered──► WithEngine ──done──► gone
//!               │                                ▲ ▲                    │  │
//!               └──the disk fails or stalls──────┘ └──deferred, link ───┘  └──poison──► aside
//!                                                     down, lease over
//! ```
//! The disk only bridges the time until the replicas have a batch. So a batch that the disk does
//! not take is offered from memory, and acknowledged when it is applied. Where senders wait for the
//! acknowledgement, each batch takes that way first, and the disk gets only those that wait.
//!
//! The node writes the disk; this file keeps the order and the state of the batches. Applying a
//! batch twice is harmless, so a batch that was offered again is done when the first engine reports
//! it done.
//!
//! A batch with CDRs is *applied* before it is done. It then holds up neither its engine nor a call
//! that waits for the queue, and is offered again if it is not done within a lease.

mod writes;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use tier_protocol::{GateMessage, SiteMessage, Superseded, batch};
use vocab::{EngineId, Instant, PartitionId, SiteId, ViewNumber};

use crate::Planted;
use crate::confirm::{Held, To};
use crate::{Gate, GateConfig, GateOutput, QueuedBatch};
use writes::Writes;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Writing,
    Waiting { from: Instant },
    WithEngine { engine: EngineId, until: Instant },
}

#[derive(Debug)]
struct Item {
    from: SiteId,
    partition: PartitionId,
    id: u64,
    came_at: Instant,
    waited: Duration,
    bytes: Bytes,
    stage: Stage,
    is_written: bool,
    is_acknowledged: bool,
}

/// The rows of the queue and where each stands.
#[derive(Debug)]
pub(super) struct Inbox {
    items: BTreeMap<u64, Item>,
    /// The rows of the batches on the queue. A repeated batch is acknowledged, but not written
    /// again.
    known: BTreeMap<(SiteId, PartitionId, u64), u64>,
    waiting: BTreeSet<(Instant, u64)>,
    with_engines: BTreeMap<EngineId, u64>,
    leases: BTreeSet<(Instant, u64)>,
    by_sender: BTreeMap<SiteId, usize>,
    /// The applied batches, which are in none of the other fields, with the ends of their leases.
    applied: VecDeque<(Instant, u64, Item)>,
    /// Highest view of each sending partition.
    views: BTreeMap<(SiteId, PartitionId), ViewNumber>,
    bytes: usize,
    next_row: u64,
    writes: Writes,
}

impl Inbox {
    pub(super) fn new(config: &GateConfig) -> Self {
        Self {
            items: BTreeMap::new(),
            known: BTreeMap::new(),
            waiting: BTreeSet::new(),
            with_engines: BTreeMap::new(),
            leases: BTreeSet::new(),
            by_sender: BTreeMap::new(),
            applied: VecDeque::new(),
            views: BTreeMap::new(),
            bytes: 0,
            // Above every row of an earlier start.
            next_row: config.start << 32,
            writes: Writes::default(),
        }
    }

    /// The inbox of a gate that opens in this view. Its rows have numbers of their own, because an
    /// engine may still be at work on a batch of the previous gatekeeper, and knows it by number.
    pub(super) fn of_gatekeeper(config: &GateConfig, view: ViewNumber) -> Self {
        let inbox = Self::new(config);
        Self { next_row: inbox.next_row + (view.0 << 24), ..inbox }
    }

    pub(super) fn len(&self) -> usize {
        self.items.len()
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn waiting_len(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn offered_len(&self) -> usize {
        self.leases.len()
    }

    pub(super) fn oldest(&self, now: Instant) -> Duration {
        let first = self.items.values().next();
        first.map_or(Duration::ZERO, |item| item.waited + now.since(item.came_at))
    }

    /// The sites whose batches are not applied yet.
    pub(super) fn senders(&self) -> Vec<SiteId> {
        self.by_sender.keys().copied().collect()
    }

    /// Batches of each site that are not applied yet.
    pub(super) fn waiting_by_sender(&self) -> impl Iterator<Item = (SiteId, u64)> {
        self.by_sender.iter().map(|(site, batches)| (*site, *batches as u64))
    }

    pub(super) fn has_from(&self, site: SiteId) -> bool {
        self.by_sender.contains_key(&site)
    }

    pub(super) fn load(&mut self, now: Instant, batches: Vec<QueuedBatch>) {
        for batch in batches {
            self.next_row = self.next_row.max(batch.row + 1);
            let row = batch.row;
            self.note_view(&batch);
            self.add(now, batch, true);
            self.set_stage(row, Stage::Waiting { from: now });
        }
    }

    /// Notes the view of a batch. Returns false if its partition has already sent one from a higher
    /// view.
    fn note_view(&mut self, batch: &QueuedBatch) -> bool {
        let highest = self.views.entry((batch.from, batch.partition)).or_default();
        *highest = batch.view.max(*highest);
        batch.view == *highest
    }

    fn add(&mut self, now: Instant, batch: QueuedBatch, is_written: bool) {
        let QueuedBatch { row, from, partition, id, view: _, waited, bytes } = batch;
        let item = Item {
            from,
            partition,
            id,
            came_at: now,
            waited,
            bytes,
            stage: Stage::Writing,
            is_written,
            is_acknowledged: is_written,
        };
        self.insert(row, item);
    }

    fn insert(&mut self, row: u64, item: Item) {
        self.bytes += item.bytes.len();
        *self.by_sender.entry(item.from).or_default() += 1;
        self.known.insert((item.from, item.partition, item.id), row);
        self.items.insert(row, item);
    }

    fn get_mut(&mut self, row: u64) -> Option<&mut Item> {
        let mut applied = self.applied.iter_mut().filter(|(_, applied, _)| *applied == row);
        self.items.get_mut(&row).or_else(|| applied.next().map(|(.., item)| item))
    }

    /// Lets a batch be offered that has waited for the disk.
    fn release(&mut self, now: Instant, row: u64) {
        if self.items.get(&row).is_some_and(|item| item.stage == Stage::Writing) {
            self.set_stage(row, Stage::Waiting { from: now });
        }
    }

    fn remove(&mut self, row: u64) -> Option<Item> {
        self.set_stage(row, Stage::Writing);
        let Some(item) = self.items.remove(&row) else {
            let at = self.applied.iter().position(|(_, applied, _)| *applied == row)?;
            return self.applied.remove(at).map(|(.., item)| item);
        };
        self.bytes -= item.bytes.len();
        self.known.remove(&(item.from, item.partition, item.id));
        if let Some(count) = self.by_sender.get_mut(&item.from) {
            *count -= 1;
            if *count == 0 {
                self.by_sender.remove(&item.from);
            }
        }
        Some(item)
    }

    fn set_stage(&mut self, row: u64, stage: Stage) {
        let Some(item) = self.items.get_mut(&row) else {
            return;
        };
        match std::mem::replace(&mut item.stage, stage) {
            Stage::Writing => {}
            Stage::Waiting { from } => {
                self.waiting.remove(&(from, row));
            }
            Stage::WithEngine { engine, until } => {
                self.leases.remove(&(until, row));
                if self.with_engines.get(&engine) == Some(&row) {
                    self.with_engines.remove(&engine);
                }
            }
        }
        match stage {
            Stage::Writing => {}
            Stage::Waiting { from } => {
                self.waiting.insert((from, row));
            }
            Stage::WithEngine { engine, until } => {
                self.leases.insert((until, row));
                self.with_engines.insert(engine, row);
            }
        }
    }

    /// Takes back the batches of an engine whose link broke, and returns how many there were.
    pub(super) fn take_back(&mut self, engine: EngineId) -> u64 {
        let Some(row) = self.with_engines.get(&engine).copied() else {
            return 0;
        };
        self.set_stage(row, Stage::Waiting { from: Instant(0) });
        1
    }

    /// The engine cannot apply it yet. False when the batch is not with that engine.
    fn put_off(&mut self, row: u64, engine: EngineId, until: Instant) -> bool {
        let is_his = self.with_engines.get(&engine) == Some(&row);
        if is_his {
            self.set_stage(row, Stage::Waiting { from: until });
        }
        is_his
    }

    fn is_free(&self, engine: EngineId) -> bool {
        !self.with_engines.contains_key(&engine)
    }

    /// The dictionary that the row was written with.
    fn dictionary(&self, row: u64) -> u16 {
        self.items.get(&row).map_or(0, |item| batch::dictionary_of(&item.bytes))
    }

    pub(super) fn last_row(&self) -> Option<u64> {
        self.items.last_key_value().map(|(row, _)| *row)
    }

    /// Whether any row up to `row` is still here.
    pub(super) fn has_up_to(&self, row: u64) -> bool {
        self.items.first_key_value().is_some_and(|(first, _)| *first <= row)
    }

    pub(super) fn wake_at(&self, now: Instant) -> Option<Instant> {
        // What may be offered already waits for an engine, not for time.
        let offer = self.waiting.first().map(|(at, _)| *at).filter(|at| *at > now);
        let applied = self.applied.front().map(|(until, ..)| *until);
        let lease = self.leases.first().map(|(at, _)| *at);
        [offer, applied, lease, self.writes.wake_at()].into_iter().flatten().min()
    }
}

impl Gate {
    /// A batch from another site: it is answered when it is on disk, applied or refused.
    pub(super) fn batch(&mut self, mut queued: QueuedBatch) {
        let (site, partition, id) = (queued.from, queued.partition, queued.id);
        if let Some(row) = self.inbox.known.get(&(site, partition, id)) {
            if self.inbox.items.get(row).is_some_and(|item| item.is_acknowledged) {
                self.say_as_gatekeeper(To::Site(site), Held::Stored { id, partition });
            }
            return;
        }
        // Acknowledged, it would be set aside, and its sender would count its calls as safe.
        let is_damaged = batch::is_damaged(&queued.bytes);
        self.stats.batches_damaged += u64::from(is_damaged);
        let has_room = self.inbox.len() < self.config.inbox_batches_max
            && self.inbox.bytes + queued.bytes.len() <= self.config.inbox_bytes_max;
        if !self.is_loaded || is_damaged || !has_room || !self.inbox.note_view(&queued) {
            self.count_refused(site);
            return self.tell_site(site, SiteMessage::BatchRefused { id, partition });
        }
        queued.row = self.inbox.next_row;
        self.inbox.next_row += 1;
        self.inbox.add(self.now, queued.clone(), false);
        if self.planted == Some(Planted::AcknowledgedBeforeStored) {
            self.tell_site(site, SiteMessage::BatchStored { id, partition });
        }
        if self.config.applies_first && !self.engines.is_empty() {
            self.inbox.release(self.now, queued.row);
            return self.inbox.writes.put_off(self.now, queued);
        }
        self.write(queued);
    }

    /// Gives a batch to the disk, and says whether it has.
    fn write(&mut self, batch: QueuedBatch) -> bool {
        // Further writes would pile up behind a stalled one, without a bound.
        if self.inbox.writes.is_stalled() && !self.engines.is_empty() {
            self.inbox.release(self.now, batch.row);
            return false;
        }
        self.inbox.writes.begin(self.now, batch.row);
        self.out.push_back(GateOutput::QueueAppend { batch });
        true
    }

    /// Makes up for a write that was put off, and says whether it has.
    fn write_after_all(&mut self, row: u64) -> bool {
        let Some(batch) = self.inbox.writes.take_put_off(row) else { return false };
        self.write(batch)
    }

    pub(super) fn appended(&mut self, now: Instant, row: u64) {
        self.out.extend(self.inbox.writes.end(row));
        let Some(item) = self.inbox.get_mut(row) else { return };
        item.is_written = true;
        self.inbox.release(now, row);
        self.acknowledge(row);
    }

    pub(super) fn append_failed(&mut self, row: u64) {
        self.inbox.writes.end(row);
        if self.engines.is_empty() {
            self.refuse(row);
        } else {
            self.inbox.release(self.now, row);
        }
    }

    /// Tells the sender that a batch is safe, unless that is done.
    fn acknowledge(&mut self, row: u64) {
        let Some(item) = self.inbox.items.get_mut(&row) else { return };
        if std::mem::replace(&mut item.is_acknowledged, true) {
            return;
        }
        let Item { from, id, partition, is_written, .. } = *item;
        self.stats.batches_stored += 1;
        let was_put_off = self.inbox.writes.take_put_off(row).is_some();
        self.stats.batches_from_memory += u64::from(!is_written && !was_put_off);
        self.stats.senders.entry(from).or_default().stored += 1;
        if self.peers.is_linked(from) {
            self.say_as_gatekeeper(To::Site(from), Held::Stored { id, partition });
        }
    }

    /// Takes a batch off the queue. `order` does so on the disk, if the batch gets there.
    fn dispose(&mut self, row: u64, order: GateOutput) -> Option<Item> {
        let item = self.inbox.remove(row)?;
        if item.is_written {
            self.out.push_back(order);
        } else {
            self.inbox.writes.afterwards(row, order);
        }
        Some(item)
    }

    /// Leaves a batch to its sender, unless it is acknowledged.
    fn refuse(&mut self, row: u64) {
        if self.inbox.items.get(&row).is_none_or(|item| item.is_acknowledged) {
            return;
        }
        let Some(item) = self.dispose(row, GateOutput::QueueRemove { row }) else { return };
        self.count_refused(item.from);
        if self.peers.is_linked(item.from) {
            let (id, partition) = (item.id, item.partition);
            self.tell_site(item.from, SiteMessage::BatchRefused { id, partition });
        }
    }

    fn count_refused(&mut self, from: SiteId) {
        self.stats.batches_refused += 1;
        self.stats.senders.entry(from).or_default().refused += 1;
    }

    pub(super) fn offer_batches(&mut self, now: Instant) {
        while let Some(row) = self.inbox.writes.next_due(now) {
            self.write_after_all(row);
        }
        while let Some(row) = self.inbox.writes.next_overdue(now) {
            self.inbox.release(now, row);
        }
        while let Some((_, row, item)) = self.inbox.applied.pop_front_if(|(at, ..)| *at <= now) {
            self.stats.batches_again += 1;
            self.inbox.insert(row, item);
            self.inbox.set_stage(row, Stage::Waiting { from: now });
        }
        while let Some((at, row)) = self.inbox.leases.first().copied() {
            if at > now {
                break;
            }
            self.stats.batches_again += 1;
            self.inbox.set_stage(row, Stage::Waiting { from: now });
        }
        while self.inbox.leases.len() < self.config.offered_max {
            let Some((at, row)) = self.inbox.waiting.first().copied() else {
                break;
            };
            let Some(engine) = (at <= now)
                .then(|| {
                    let dictionary = self.inbox.dictionary(row);
                    self.engines.next(dictionary, |engine| self.inbox.is_free(engine))
                })
                .flatten()
            else {
                break;
            };
            let until = now + self.config.batch_lease;
            self.inbox.set_stage(row, Stage::WithEngine { engine, until });
            let Some(item) = self.inbox.items.get(&row) else {
                break;
            };
            let waited = item.waited + now.since(item.came_at);
            let waited_ms = u64::try_from(waited.as_millis()).unwrap_or(u64::MAX);
            let (from, bytes) = (item.from, item.bytes.clone());
            self.tell_engine(engine, GateMessage::Batch { id: row, from, bytes, waited_ms });
        }
    }

    /// The entries of the batch are stored, and its CDRs are being written.
    pub(super) fn batch_applied(&mut self, now: Instant, row: u64) {
        self.acknowledge(row);
        if let Some(item) = self.inbox.remove(row) {
            self.inbox.applied.push_back((now + self.config.batch_lease, row, item));
        }
    }

    /// A batch that is only in memory is not kept, because its sender would repeat its calls.
    pub(super) fn batch_deferred(&mut self, now: Instant, engine: EngineId, row: u64) {
        if self.inbox.put_off(row, engine, now + self.config.retry_after) {
            self.stats.batches_again += 1;
            if !self.write_after_all(row) {
                self.refuse(row);
            }
        }
    }

    pub(super) fn batch_done(&mut self, row: u64, superseded: Vec<Superseded>) {
        self.acknowledge(row);
        let Some(item) = self.dispose(row, GateOutput::QueueRemove { row }) else { return };
        self.stats.batches_done += 1;
        self.tell_superseded(item.from, superseded);
    }

    fn tell_superseded(&mut self, from: SiteId, superseded: Vec<Superseded>) {
        if !superseded.is_empty() && self.peers.is_linked(from) {
            self.tell_site(from, SiteMessage::Superseded(superseded));
        }
    }

    pub(super) fn batch_poison(&mut self, row: u64, superseded: Vec<Superseded>) {
        self.write_after_all(row);
        self.acknowledge(row);
        if let Some(item) = self.dispose(row, GateOutput::QueueSetAside { row }) {
            self.stats.batches_poison += 1;
            self.stats.senders.entry(item.from).or_default().set_aside += 1;
            self.tell_superseded(item.from, superseded);
        }
    }
}
