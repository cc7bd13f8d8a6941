//! The store of an engine's events: its own log, copies of all other logs, and their index.
//!
//! One thread writes and one reads, so nobody who holds an [`EventStore`] waits for a disk. A store
//! that cannot be opened or written stops nothing: it counts the failure and tries again.
//!
//! | module | its job |
//! |---|---|
//! | `item` | the stored form of the events of one step |
//! | `chunk` | the compressed form of some events that follow each other in a log |
//! | `terms` | the words by which an event is found |
//! | `database` | the tables, and finding chunks |
//! | `writer`, `filing`, `sums` | the writing thread, what it stores of a chunk, and the figures |
//! | `recent` | what the writing thread remembers, to recognise what comes twice |
//! | `retention`, `thinning`, `erasure` | deleting what is old, too much, or of an erased tenant |
//! | `question`, `view`, `search`, `reader` | reading |
//! | `copy`, `losses` | backups; the gaps that a bill has to tell of |

mod chunk;
pub mod copy;
mod database;
mod erasure;
mod error;
mod filing;
mod item;
mod losses;
mod question;
mod reader;
mod recent;
mod retention;
mod search;
mod sums;
mod terms;
mod thinning;
mod view;
mod writer;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::{Duration, Instant};

use admin_api::EventsStatus;
use admin_api::feed::Cursor;
use bytes::Bytes;
use call::Events;
use node_base::log::limiter::LogLimiter;
use node_config::Config;
use office::life::Life;
use tokio::sync::oneshot;
use vocab::Epoch;

use database::Database;
pub use error::StoreError;
pub use losses::failing_since_ms;
pub use question::{Held, Question};
pub use reader::Reader;
pub use view::{Filter, Viewer};
use writer::{Job, Writer};

use crate::migrate::is_from_earlier_release;

/// The steps of calls whose events may wait for a slow disk.
const WAITING_MAX: u64 = 131_072;
/// Questions that may wait for the reading thread.
const QUESTIONS_MAX: usize = 256;
const DAY_MS: u64 = 86_400_000;

type Asked = (Question, oneshot::Sender<Result<(Bytes, Duration), StoreError>>);

/// Where a store is, and what it keeps.
pub struct Settings {
    site: u16,
    /// `None` keeps it in memory.
    folder: Option<PathBuf>,
    keep_ms: u64,
    bytes_max: u64,
    /// Other stores copy its log, and its process can ask them.
    has_peers: bool,
    /// The folder of the directory, in which losses are noted.
    directory: Option<PathBuf>,
    /// The process has found CDRs at its start, or the data folder of an earlier release.
    has_had_calls: bool,
    /// Gives the domains that have had an earlier tenant.
    lives: Box<dyn Fn() -> BTreeMap<String, Life> + Send + Sync>,
}

/// The handle of a store. Its threads end with the last clone.
#[derive(Clone)]
pub struct EventStore {
    shared: Arc<Shared>,
    jobs: mpsc::Sender<Job>,
    questions: mpsc::SyncSender<Asked>,
}

struct Shared {
    settings: Settings,
    writing: Mutex<Option<Database>>,
    /// A second connection to a file, so that a slow disk holds up no reader.
    reading: Mutex<Option<Database>>,
    /// Other stores may have more of the own log, if the disk has gone back before this start.
    is_log_in_doubt: AtomicBool,
    /// Events wait in memory, because the disk does not take them.
    is_failing: AtomicBool,
    status: Mutex<Option<EventsStatus>>,
    counts: Counts,
    failure_log: LogLimiter,
}

#[derive(Default)]
struct Counts {
    waiting: AtomicU64,
    written: AtomicU64,
    adopted: AtomicU64,
    dropped: AtomicU64,
    failures: AtomicU64,
    deleted_early: AtomicU64,
    thinned: AtomicU64,
    logs_refused: AtomicU64,
}

impl Settings {
    /// `None` for a process without an engine, or without events.
    #[must_use]
    pub fn of(config: &Config) -> Option<Self> {
        if !config.role.has_engine() || !config.has_events() {
            return None;
        }
        let section = config.events.clone().unwrap_or_default();
        let folder = config.folder_of_events();
        let roster = config.roster.clone();
        let processes = config.member.iter().flat_map(|member| &member.processes);
        let engines = processes.filter(|process| process.role.has_engine()).count();
        let cdrs = config.accounting.as_ref().and_then(|it| it.file.metadata().ok());
        // Without `edition`, release 0.5 has kept its events only in memory.
        let is_upgraded = config.site.data_dir.as_deref().is_some_and(is_from_earlier_release);
        Some(Self {
            site: config.site.id,
            keep_ms: section.keep_days.map_or(90, |days| u64::from(days.get())) * DAY_MS,
            bytes_max: section.bytes_max.unwrap_or(if folder.is_some() {
                4 << 30
            } else {
                8 << 20
            }),
            has_peers: folder.is_some() && engines > 1,
            folder,
            directory: crate::directory::folder(config),
            has_had_calls: is_upgraded || cdrs.is_some_and(|file| file.len() > 0),
            lives: Box::new(move || roster.later_lives()),
        })
    }

    /// The settings of an event store that keeps everything, and uses only its own folder.
    fn of_folder(folder: &Path, site: u16) -> Self {
        Self {
            site,
            folder: Some(folder.into()),
            keep_ms: u64::MAX,
            bytes_max: u64::MAX,
            has_peers: false,
            directory: None,
            has_had_calls: false,
            lives: Box::new(BTreeMap::new),
        }
    }
}

impl EventStore {
    /// Starts the threads. The writing one opens the store.
    pub fn start(settings: Settings) -> io::Result<Self> {
        let shared = Arc::new(Shared::new(settings));
        let (jobs, incoming) = mpsc::channel();
        let writer = Writer::new(shared.clone());
        std::thread::Builder::new().name("events".into()).spawn(move || writer.run(&incoming))?;
        let (questions, asked) = mpsc::sync_channel::<Asked>(QUESTIONS_MAX);
        let reading = shared.clone();
        std::thread::Builder::new().name("events reader".into()).spawn(move || {
            for (question, answer) in asked {
                if !answer.is_closed() {
                    let began = Instant::now();
                    let is_failing = reading.is_failing.load(Ordering::Relaxed);
                    let bytes = reading.read(|database| question.answer(database, is_failing));
                    drop(answer.send(bytes.map(|bytes| (bytes, began.elapsed()))));
                }
            }
        })?;
        Ok(Self { shared, jobs, questions })
    }

    /// The site of its process.
    #[must_use]
    pub fn site(&self) -> u16 {
        self.shared.settings.site
    }

    /// Takes the events of a step that this process has stored in this epoch. They `may_wait` a
    /// little longer for their sync if the backup site holds them too.
    pub fn append(&self, events: Events, epoch: Epoch, may_wait: bool) {
        self.offer(1, Job::Own { events, epoch, may_wait });
    }

    /// Takes the events of steps that have crossed with their calls. The receiver hears
    /// when they are as safe as they will get, and fails if they are dropped.
    pub fn keep_copies(&self, steps: Vec<(Events, Epoch)>) -> oneshot::Receiver<()> {
        let count = steps.len() as u64;
        let (written, receiver) = oneshot::channel();
        if self.shared.settings.folder.is_some() {
            self.offer(count, Job::Copies { steps, written: Some(written) });
        } else {
            self.offer(count, Job::Copies { steps, written: None });
            let _heard = written.send(());
        }
        receiver
    }

    fn offer(&self, steps: u64, job: Job) {
        let Counts { waiting, dropped, .. } = &self.shared.counts;
        let has_room = waiting.fetch_add(steps, Ordering::Relaxed) < WAITING_MAX;
        if !has_room || self.jobs.send(job).is_err() {
            waiting.fetch_sub(steps, Ordering::Relaxed);
            dropped.fetch_add(steps, Ordering::Relaxed);
        }
    }

    /// Takes another store's answer to [`Question::Chunks`]. `log` is [`Held::log`] of this store
    /// when that was asked, because the answer would not fit a store that has begun anew.
    pub async fn extend(&self, log: String, chunks: Bytes) -> Result<(), StoreError> {
        let (done, receiver) = oneshot::channel();
        // A hanging disk gets the same chunks again and again, so they count towards the bound.
        let steps = writer::weight_of(&chunks);
        let waiting = &self.shared.counts.waiting;
        if waiting.load(Ordering::Relaxed) >= WAITING_MAX / 2 {
            return Err(StoreError::Busy);
        }
        self.offer(steps, Job::Extend { log, chunks, done });
        receiver.await.unwrap_or(Err(StoreError::Busy))
    }

    /// Takes [`Held::cursor`] of all other stores, so that this one can go on with its log.
    pub fn confirm(&self, others: Vec<Cursor>) {
        if self.shared.is_log_in_doubt.load(Ordering::Relaxed) {
            drop(self.jobs.send(Job::Confirm(others)));
        }
    }

    /// How full the store is; `None` in memory, and before it is open.
    #[must_use]
    pub fn status(&self) -> Option<EventsStatus> {
        *locked(&self.shared.status)
    }

    /// Answers a question, in the form that [`Question`] names for it. It also returns how long
    /// the store has worked on the answer, which counts towards a tenant's share.
    pub async fn ask(&self, question: Question) -> Result<(Bytes, Duration), StoreError> {
        if matches!(question, Question::Search { .. }) {
            // Somebody who has just hung up expects to find that call.
            self.flush(Duration::from_millis(500)).await;
        }
        let (answer, receiver) = oneshot::channel();
        self.questions.try_send((question, answer)).map_err(|_| StoreError::Busy)?;
        receiver.await.unwrap_or(Err(StoreError::Busy))
    }

    /// Waits, at most so long, until the writer has tried to store all that it has been given.
    pub async fn flush(&self, within: Duration) {
        if self.shared.counts.waiting.load(Ordering::Relaxed) == 0 {
            return;
        }
        let (tried, receiver) = oneshot::channel();
        drop(self.jobs.send(Job::Flush(tried)));
        drop(tokio::time::timeout(within, receiver).await);
    }

    /// A reader of all events of one type. The store remembers its place under `name`.
    #[must_use]
    pub fn reader(&self, name: &str, of_type: &str) -> Reader {
        Reader::new(self.clone(), name, of_type)
    }

    /// Adds its counters to those of the status.
    pub fn count(&self, counters: &mut BTreeMap<String, u64>) {
        let counts = &self.shared.counts;
        for (name, count) in [
            ("feed_written", &counts.written),
            ("feed_adopted", &counts.adopted),
            ("feed_dropped", &counts.dropped),
            ("feed_failures", &counts.failures),
            ("feed_deleted_early", &counts.deleted_early),
            ("feed_thinned", &counts.thinned),
            ("feed_logs_refused", &counts.logs_refused),
        ] {
            counters.insert(name.into(), count.load(Ordering::Relaxed));
        }
    }
}

impl Shared {
    fn new(settings: Settings) -> Self {
        Self {
            is_log_in_doubt: AtomicBool::new(settings.has_peers),
            is_failing: AtomicBool::new(false),
            status: Mutex::default(),
            settings,
            writing: Mutex::default(),
            reading: Mutex::default(),
            counts: Counts::default(),
            failure_log: LogLimiter::default(),
        }
    }

    /// Reads one state of the store.
    fn read<T>(
        &self,
        work: impl FnOnce(&Database) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        if self.settings.folder.is_none() {
            return self.write(work);
        }
        let is_open = locked(&self.reading).is_some();
        if !is_open {
            self.write(|_| Ok(()))?;
        }
        let result = locked(&self.reading).as_ref().ok_or(StoreError::Busy)?.transact(work);
        result.inspect_err(|error| self.note(error))
    }

    /// Does all of the work, or none. The store is opened if need be, and begins anew if it is
    /// damaged, so that the other stores fill it again.
    fn write<T>(
        &self,
        work: impl FnOnce(&Database) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let mut writing = locked(&self.writing);
        let result = self.opened(&mut writing).and_then(|database| database.transact(work));
        if let Err(error) = &result {
            self.note(error);
        }
        if let Err(StoreError::Damaged(_)) = &result {
            *locked(&self.reading) = None;
            *writing = None;
            database::set_aside(&self.settings)?;
        }
        result
    }

    fn opened<'a>(&self, place: &'a mut Option<Database>) -> Result<&'a Database, StoreError> {
        if let Some(database) = place {
            return Ok(database);
        }
        let database = Database::open(&self.settings)?;
        *locked(&self.reading) = database.for_reading(&self.settings)?;
        Ok(place.insert(database))
    }

    fn note(&self, error: &StoreError) {
        if matches!(error, StoreError::Busy | StoreError::Refused(_)) {
            return;
        }
        self.counts.failures.fetch_add(1, Ordering::Relaxed);
        if let Some(left_out) = self.failure_log.admit() {
            tracing::error!(folder = ?self.settings.folder, left_out, "{error}");
        }
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
