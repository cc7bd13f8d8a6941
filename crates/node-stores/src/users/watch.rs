//! The threads that read a source of users again when it has changed.
//!
//! Each source has its own, so a disk or a database that hangs delays neither calls nor the other
//! source. Files are polled, which also works on network file systems and through links.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use node_base::files::looks::Looks;
use node_config::Mistake;
use node_config::sections::users::account::Accounts;
use node_config::sections::users::domains::Domains;
use node_config::sections::users::entries::UsersFile;

use super::cache::Cache;
use super::change::told;
use super::database::Database;
use super::emptied::Emptied;
use super::snapshot::Snapshot;

const FILE_EVERY: Duration = Duration::from_millis(250);
/// A file that never rests, because a script adds user after user, is read after so many looks.
const RESTLESS_LOOKS_MAX: u32 = 8;
const DATABASE_EVERY: Duration = Duration::from_secs(1);
/// A source that takes long is left alone for so many times as long, up to [`PAUSE_MAX`].
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// A start waits so long for the database, so that the first phones are not sent away.
const START_WAIT_MAX: Duration = Duration::from_secs(3);

/// The domains that are served now. Tenants come and go while the threads run.
pub(super) type Served = tokio::sync::watch::Receiver<Arc<Domains>>;

/// Calls `look` again and again, for as long as somebody else holds the cache.
pub(super) fn repeat(
    cache: &Arc<Cache>,
    mut looks: Looks,
    mut look: impl FnMut(&Cache) + Send + 'static,
) -> Result<(), String> {
    let cache = Arc::downgrade(cache);
    let thread = std::thread::Builder::new().name("users".into()).spawn(move || {
        while let Some(cache) = cache.upgrade() {
            let began = Instant::now();
            cache.during_look(&mut look);
            let rest = PAUSE_MAX.min(began.elapsed() * PAUSE_FACTOR);
            if rest > looks.pause() {
                std::thread::sleep(rest);
            } else {
                looks.wait();
            }
        }
    });
    thread.map(drop).map_err(|error| format!("no thread can be started: {error}"))
}

/// What changes when a file is written or replaced, or at SIGHUP; `None` if it is not there.
pub(super) type Stamp = Option<(u64, u64, i64, i64, u64)>;

pub(super) fn stamp(path: &Path) -> Stamp {
    let file = path.metadata().ok()?;
    Some((
        file.ino(),
        file.len(),
        file.ctime(),
        file.ctime_nsec(),
        node_base::files::reread::orders(),
    ))
}

struct FileWatch {
    file: UsersFile,
    domains: Served,
    /// The file and the files of its passwords, as they were at the last look.
    stamps: Vec<(PathBuf, Stamp)>,
    /// Looks since the first change that has not been read.
    behind: u32,
}

impl FileWatch {
    fn read(&mut self) -> Result<Accounts, Vec<Mistake>> {
        let stamped = |path: &PathBuf| (path.clone(), stamp(path));
        self.stamps = vec![stamped(&self.file.path)];
        let text = self.file.text()?;
        let entries = self.file.entries(&text)?;
        self.stamps.extend(entries.iter().flat_map(|entry| &entry.password_file).map(stamped));
        let domains = self.domains.borrow().clone();
        self.file.accounts(&text, entries, &domains)
    }

    fn look(&mut self, cache: &Cache) {
        let mut has_changed = false;
        for (path, last) in &mut self.stamps {
            let before = std::mem::replace(last, stamp(path));
            has_changed |= before != *last;
        }
        // An editor may have written only half of the file so far.
        if has_changed && self.behind < RESTLESS_LOOKS_MAX {
            self.behind += 1;
        } else if self.behind == 0 {
            cache.confirm();
        } else {
            let read = self.read();
            self.behind = u32::from(read.is_err());
            match read {
                Ok(accounts) => cache.replace(accounts),
                Err(mistakes) => cache.fail(told(mistakes)),
            }
        }
    }
}

/// Reads a file, and watches it. One that does not exist yet has no users.
pub(super) fn file(file: UsersFile, domains: Served) -> Result<Arc<Cache>, String> {
    let cache = Cache::new(file.path.display().to_string());
    let mut watch = FileWatch { stamps: vec![(file.path.clone(), None)], file, domains, behind: 0 };
    let accounts = if watch.file.is_absent() { Ok(Accounts::new()) } else { watch.read() };
    cache.replace(accounts.map_err(told)?);
    repeat(&cache, Looks::every(FILE_EVERY), move |cache| watch.look(cache))?;
    Ok(cache)
}

/// Watches a file that is known to hold `accounts`.
pub(super) fn moved(
    file: UsersFile,
    domains: Served,
    accounts: Accounts,
    before: &Cache,
) -> Result<Arc<Cache>, String> {
    let cache = before.successor(file.path.display().to_string());
    cache.replace(accounts);
    let mut watch = FileWatch { stamps: vec![(file.path.clone(), None)], file, domains, behind: 0 };
    repeat(&cache, Looks::every(FILE_EVERY), move |cache| watch.look(cache))?;
    Ok(cache)
}

/// Watches a database.
pub(super) fn database(
    mut database: Database,
    mut domains: Served,
    snapshot: Option<Snapshot>,
) -> Result<Arc<Cache>, String> {
    let cache = Cache::new(database.name.clone());
    let last_run = snapshot.as_ref().and_then(|it| it.load(&domains.borrow()));
    let (tried, first_try) = mpsc::channel::<()>();
    let (mut tried, mut last) = (Some(tried), None);
    let mut emptied = Emptied::after(last_run.as_ref().map_or(0, |(users, _)| users.len()));
    let mut due = Instant::now();
    repeat(&cache, Looks::every(DATABASE_EVERY), move |cache| {
        let began = Instant::now();
        if domains.has_changed().is_ok_and(|has| has) {
            last = None;
        } else if began < due {
            return;
        }
        let domains = domains.borrow_and_update().clone();
        let read = database.read(last.take(), &domains);
        // After a failure it is tried again soon, unless the failure itself took long.
        let took = began.elapsed();
        let rest = database.rest(took);
        due = began + took + if read.is_ok() { rest } else { rest.min(took * PAUSE_FACTOR) };
        let read = read.and_then(|reading| match &reading.1 {
            Some(rows) if database.is_foreign() => {
                emptied.check(began, rows.accounts.len()).map(|()| reading)
            }
            Some(_) | None => Ok(reading),
        });
        match read {
            Ok((checksum, None)) => {
                last = Some(checksum);
                cache.confirm();
                // If this fails, the snapshot only expires sooner.
                drop(snapshot.as_ref().map(Snapshot::confirm));
            }
            Ok((checksum, Some(rows))) => {
                last = Some(checksum);
                if let Some(first) = rows.mistakes.first() {
                    let rows = rows.left_out;
                    tracing::debug!(?first, "the first user that is left out");
                    tracing::warn!(rows, "users are left out: see `rehome users check`");
                }
                cache.replace_by_rows(rows.accounts, rows.left_out, rows.unusable);
                if let Some((snapshot, accounts)) = snapshot.as_ref().zip(cache.accounts()) {
                    snapshot.store(&accounts);
                }
            }
            Err(why) => cache.fail(why),
        }
        drop(tried.take());
    })?;
    // Nothing is ever sent: the wait ends when the sender is dropped.
    let _ended = first_try.recv_timeout(START_WAIT_MAX);
    if let Some((accounts, age)) = last_run {
        cache.restore(accounts, age);
    }
    Ok(cache)
}
