//! The thread that writes. It gathers what has come into one transaction, ten times a second, or
//! half as often while another site holds all of it.
//!
//! An event reaches the backup site twice: as a copy with its call, and a moment later in the log
//! of its origin. The copy is kept aside, and joins the own log only if the log has not brought it.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use admin_api::feed::{ADOPTED_AFTER_MS, Cursor};
use bytes::{Bytes, BytesMut};
use call::Events;
use node_base::clock::{Clock, wall_time};
use replica::disk::SHARED_FOR;
use tokio::sync::oneshot;
use vocab::Epoch;

use super::chunk::{self, Chunk};
use super::database::{Database, signed};
use super::erasure::Erasures;
use super::filing::{Filed, Filing};
use super::item::Item;
use super::losses::Losses;
use super::recent::{Counted, Recent};
use super::{Shared, StoreError, locked, retention};
use crate::expiry::ExpiryClock;

const WRITE_EVERY: Duration = Duration::from_millis(100);
/// An idle writer looks for work so often, and so often it tries a disk that has failed.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A transaction takes no further steps when it has so many.
const AT_ONCE_MAX: usize = 4_096;
/// At least so many stored steps are remembered. One that comes again later is stored again.
pub(super) const RECENT_MAX: usize = 100_000;

pub(super) enum Job {
    Own {
        events: Events,
        epoch: Epoch,
        may_wait: bool,
    },
    Copies {
        steps: Vec<(Events, Epoch)>,
        written: Option<oneshot::Sender<()>>,
    },
    Extend {
        log: String,
        chunks: Bytes,
        done: oneshot::Sender<Result<(), StoreError>>,
    },
    /// What all other stores hold.
    Confirm(Vec<Cursor>),
    /// Its sender is dropped after the next try to write.
    Flush(oneshot::Sender<()>),
}

/// As how many steps waiting chunks count.
pub(super) fn weight_of(chunks: &Bytes) -> u64 {
    1 + chunks.len() as u64 / 256
}

pub(super) struct Writer {
    shared: Arc<Shared>,
    unwritten: Unwritten,
    /// Steps are packed here.
    room: BytesMut,
    /// The prints of the newest stored items.
    recent: Recent,
    counted: Counted,
    erasures: Erasures,
    /// When something was last erased that the files may still have in a copy or an old page.
    erased_ms: Option<u64>,
    expiry: ExpiryClock,
    losses: Option<Losses>,
    /// When another store last had more than it could send. The copies' logs are on their way then.
    lagged_ms: u64,
    flushes: Vec<oneshot::Sender<()>>,
    /// Whether the next round should begin without a pause.
    is_behind: bool,
}

#[derive(Default)]
struct Unwritten {
    own: Vec<Item>,
    copies: Vec<Item>,
    steps: u64,
    /// No other site is known to hold one of the steps.
    is_only_here: bool,
    listeners: Vec<oneshot::Sender<()>>,
}

impl Writer {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        let expiry = ExpiryClock::open(shared.settings.folder.as_deref(), "events");
        // A store in memory waits for no log, and so needs to remember only a few seconds.
        let recent_max = if shared.settings.folder.is_some() { RECENT_MAX } else { AT_ONCE_MAX };
        let losses = Losses::open(&shared.settings, wall_time().0).unwrap_or_else(|error| {
            tracing::error!(%error, "bills will not tell of the events that this process loses");
            None
        });
        Self {
            shared,
            losses,
            unwritten: Unwritten::default(),
            room: BytesMut::new(),
            recent: Recent::new(recent_max),
            counted: Counted::new(recent_max),
            erasures: Erasures::default(),
            erased_ms: None,
            expiry,
            lagged_ms: wall_time().0,
            flushes: Vec::new(),
            is_behind: false,
        }
    }

    pub(super) fn run(mut self, jobs: &Receiver<Job>) {
        let clock = Clock::start();
        loop {
            let began = Instant::now();
            let now_ms = wall_time().0;
            self.take_waiting(now_ms, jobs);
            self.is_behind |= self.is_full();
            let has_failed = self.write(now_ms, clock.uptime()).is_err();
            self.tell_losses(now_ms, has_failed);
            self.flushes.clear();
            if has_failed {
                if Arc::strong_count(&self.shared) == 1 {
                    return;
                }
                std::thread::sleep(LOOK_EVERY);
            } else if !std::mem::take(&mut self.is_behind) {
                std::thread::sleep(WRITE_EVERY.saturating_sub(began.elapsed()));
                match jobs.recv_timeout(LOOK_EVERY) {
                    Ok(job) => self.take(wall_time().0, job),
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => return,
                }
                self.take_waiting(wall_time().0, jobs);
                if self.may_share_next_sync() {
                    std::thread::sleep(SHARED_FOR.saturating_sub(began.elapsed()));
                }
            }
        }
    }

    fn take_waiting(&mut self, now_ms: u64, jobs: &Receiver<Job>) {
        let began = Instant::now();
        while !self.is_full()
            && began.elapsed() < WRITE_EVERY
            && let Ok(job) = jobs.try_recv()
        {
            self.take(now_ms, job);
        }
    }

    fn may_share_next_sync(&self) -> bool {
        let is_durable = self.shared.settings.folder.is_some();
        is_durable && !self.unwritten.is_only_here && !self.is_full() && self.flushes.is_empty()
    }

    fn tell_losses(&mut self, now_ms: u64, has_failed: bool) {
        let is_failing = has_failed && self.unwritten.steps > 0;
        self.shared.is_failing.store(is_failing, Ordering::Relaxed);
        let Some(losses) = &mut self.losses else { return };
        if !has_failed {
            losses.note_success(now_ms, self.shared.counts.dropped.load(Ordering::Relaxed));
        } else if is_failing {
            losses.note_failure(now_ms);
        }
    }

    fn is_full(&self) -> bool {
        self.unwritten.own.len() + self.unwritten.copies.len() >= AT_ONCE_MAX
    }

    pub(super) fn take(&mut self, now_ms: u64, job: Job) {
        match job {
            Job::Own { events, epoch, may_wait } => {
                self.unwritten.is_only_here |= !may_wait;
                self.unwritten.steps += 1;
                let item = Item::of_step(events, epoch, &mut self.room);
                self.take_own(item);
            }
            Job::Copies { steps, written } => {
                self.unwritten.steps += steps.len() as u64;
                self.unwritten.listeners.extend(written);
                for (events, epoch) in steps {
                    let item = Item::of_step(events, epoch, &mut self.room);
                    // No log comes to a store in memory, so its copies have nothing to wait for.
                    match self.shared.settings.folder {
                        Some(_) => self.unwritten.copies.push(item),
                        None => self.take_own(item),
                    }
                }
            }
            Job::Extend { log, chunks, done } => {
                drop(done.send(self.extend(now_ms, &log, &chunks)));
                self.shared.counts.waiting.fetch_sub(weight_of(&chunks), Ordering::Relaxed);
            }
            Job::Confirm(others) => {
                // A failure has been counted, and the next look at the others brings the job again.
                if let Ok((_, own)) = self.shared.write(Database::own_log)
                    && own.is_confirmed_by(&others)
                {
                    self.shared.is_log_in_doubt.store(false, Ordering::Relaxed);
                }
            }
            Job::Flush(tried) => self.flushes.push(tried),
        }
    }

    pub(super) fn take_own(&mut self, item: Item) {
        self.unwritten.own.push(item);
    }

    pub(super) fn extend(
        &mut self,
        now_ms: u64,
        log: &str,
        bytes: &[u8],
    ) -> Result<(), StoreError> {
        let refused = |why: &str| StoreError::Refused(why.into());
        let runs = chunk::decode(bytes).ok_or_else(|| refused("these are no chunks"))?;
        let lags = runs.iter().any(|run| run.more);
        let filed = self.shared.write(|database| {
            if database.spans()?[0].log != log {
                return Err(refused("the chunks are meant for another store"));
            }
            let mut filing = Filing::new(database, &mut self.counted)?;
            runs.into_iter().try_for_each(|run| filing.extend(run))?;
            filing.finish()
        })?;
        if lags {
            self.lagged_ms = now_ms;
        }
        self.note(filed);
        Ok(())
    }

    /// Stores what has come, and does a part of the upkeep. After an error, all is tried again.
    pub(super) fn write(&mut self, now_ms: u64, uptime: Duration) -> Result<(), StoreError> {
        let shared = self.shared.clone();
        let Unwritten { own, copies, .. } = &mut self.unwritten;
        let mut taken = HashSet::with_capacity(own.len() + copies.len());
        for items in [own, copies] {
            items.retain(|item| {
                item.stored.count() > 0
                    && !self.recent.contains(item.print)
                    && taken.insert(item.print)
            });
        }
        self.counted.set_time(now_ms, uptime);
        let expiry_ms = self.expiry.read(now_ms, uptime);
        let (filed, adopted, trimmed) = shared.write(|database| {
            let trimmed = retention::trim(database, &shared.settings, expiry_ms)?;
            let adopted = self.take_due_copies(database, now_ms)?;
            if !adopted.is_empty() || !self.unwritten.own.is_empty() {
                self.leave_doubtful_log(database)?;
            }
            keep_aside(database, now_ms, &self.unwritten.copies)?;
            let mut filing = Filing::new(database, &mut self.counted)?;
            filing.append(now_ms, &adopted)?;
            filing.append(now_ms, &self.unwritten.own)?;
            Ok((filing.finish()?, adopted, trimmed))
        })?;
        self.note(filed);
        let written = std::mem::take(&mut self.unwritten);
        if !adopted.is_empty() || !written.own.is_empty() {
            shared.is_log_in_doubt.store(false, Ordering::Relaxed);
        }
        shared.counts.waiting.fetch_sub(written.steps, Ordering::Relaxed);
        shared.counts.adopted.fetch_add(chunk::count(&adopted), Ordering::Relaxed);
        if shared.settings.folder.is_some() {
            shared.counts.deleted_early.fetch_add(trimmed.deleted_early, Ordering::Relaxed);
            shared.counts.thinned.fetch_add(trimmed.thinned, Ordering::Relaxed);
            *locked(&shared.status) = Some(trimmed.status);
        }
        for listener in written.listeners {
            // Nobody listens while the process ends.
            let _ended = listener.send(());
        }
        self.is_behind |= adopted.len() >= AT_ONCE_MAX;
        self.erase(now_ms)?;
        self.drop_old_pages()
    }

    /// An append would leap over whatever other stores have of the log, and never fetch that.
    fn leave_doubtful_log(&self, database: &Database) -> Result<(), StoreError> {
        let Shared { settings, counts, is_log_in_doubt, .. } = &*self.shared;
        if is_log_in_doubt.load(Ordering::Relaxed) && !database.begin_log(settings.site)? {
            counts.logs_refused.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    fn note(&mut self, filed: Filed) {
        self.shared.counts.written.fetch_add(filed.events, Ordering::Relaxed);
        for print in filed.prints {
            self.recent.insert(print);
        }
        self.erasures.note_stored(filed.tenants);
    }

    /// Removes the copies that a log has brought, and those that have waited long enough for that.
    /// Returns the latter.
    fn take_due_copies(&self, database: &Database, now_ms: u64) -> Result<Vec<Item>, StoreError> {
        let is_stored = |print: u64| self.recent.contains(print);
        // The clock may have been set back since.
        let is_long_ago = |ms: u64| now_ms.abs_diff(ms) >= ADOPTED_AFTER_MS;
        let mut select = database.sql.prepare_cached("SELECT * FROM copies ORDER BY id")?;
        let mut rows = select.query([])?;
        let mut due = Vec::new();
        let mut taken = HashSet::new();
        let mut last = None;
        while due.len() < AT_ONCE_MAX
            && let Some(row) = rows.next()?
        {
            let (id, came_ms, prints, body): (i64, i64, Vec<u8>, Vec<u8>) = row.try_into()?;
            if !prints.as_chunks().0.iter().all(|print| is_stored(u64::from_le_bytes(*print))) {
                if !is_long_ago(came_ms as u64) || !is_long_ago(self.lagged_ms) {
                    break;
                }
                for item in Chunk::inflate(0, &body)?.decode() {
                    if !is_stored(item.print) && taken.insert(item.print) {
                        due.push(item);
                    }
                }
            }
            last = Some(id);
        }
        drop(rows);
        if let Some(id) = last {
            database.execute("DELETE FROM copies WHERE id <= ?", [id])?;
        }
        Ok(due)
    }

    fn erase(&mut self, now_ms: u64) -> Result<(), StoreError> {
        self.erasures.note_lives((self.shared.settings.lives)());
        if self.erasures.is_done() {
            return Ok(());
        }
        let mut further = self.erasures.clone();
        let has_changed = self.shared.write(|database| further.go_on(database))?;
        self.is_behind |= !further.is_done();
        self.erasures = further;
        if has_changed {
            self.erased_ms = Some(now_ms);
        }
        Ok(())
    }

    /// Checkpoints SQLite's journal after an erasure, because old pages still hold its events.
    /// The checkpoint waits until the copies from before the erasure are removed, because a copy
    /// may hold the same events.
    fn drop_old_pages(&mut self) -> Result<(), StoreError> {
        let Some(erased_ms) = self.erased_ms else { return Ok(()) };
        let Some(database) = &*locked(&self.shared.writing) else { return Ok(()) };
        let has_older = "SELECT EXISTS (SELECT 1 FROM copies WHERE came_ms <= ?)";
        if database.sql.query_row(has_older, [signed(erased_ms)], |row| row.get(0))? {
            return Ok(());
        }
        database.sql.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |_| Ok(()))?;
        self.erased_ms = None;
        Ok(())
    }
}

fn keep_aside(database: &Database, now_ms: u64, copies: &[Item]) -> Result<(), StoreError> {
    for some in chunk::divide(copies) {
        let prints: Vec<u8> = some.iter().flat_map(|it| it.print.to_le_bytes()).collect();
        let values = (signed(now_ms), prints, chunk::pack(some)?);
        database.execute("INSERT INTO copies VALUES (NULL, ?, ?, ?)", values)?;
    }
    Ok(())
}
