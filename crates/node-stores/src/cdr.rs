//! Writes accounting records to a disk: a line of JSON for each call that has ended, in files that
//! are rotated by size.
//!
//! One thread writes many lines at a time and syncs them, so that no turn waits for the disk. A
//! line counts as written when the name of its file is durable too, for which the folder has to be
//! synced.
//!
//! When a write or a sync fails, nobody knows how much of it is on the disk. So the file is left as
//! it is, and all lines of that write go into a new one. A line may then exist twice; its id shows
//! that.

mod index;
mod line;
mod retention;

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

use call::Cdr;
use node_base::clock::wall_time;
use replica::disk::SHARED_FOR;
use tokio::sync::oneshot;
use vocab::Epoch;

pub use index::CdrIndex;
use line::line;
pub use retention::start_retention;

/// Ends the name of the file with the CDRs of other sites.
const COPIES: &str = "-copies";
/// Lines that may wait for a slow disk.
const WAITING_MAX: u64 = 65_536;
/// Lines that are written before the disk is asked to keep them.
const AT_ONCE_MAX: u64 = 1_024;
/// Between two tries on a disk that takes nothing.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// The files of CDRs that belong to the file `own`: that one, its copies, and the rotated ones.
pub fn files_of(own: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in own.parent().unwrap_or(own).read_dir()? {
        let path = entry?.path();
        if is_current(&path, own) || is_rotated(&path, own) {
            files.push(path);
        }
    }
    Ok(files)
}

fn is_current(path: &Path, own: &Path) -> bool {
    // Paths compare by their components, so that `/data/./cdrs` is the same as `/data/cdrs`.
    let mut copies = own.as_os_str().to_owned();
    copies.push(COPIES);
    path == own || path == Path::new(&copies)
}

/// Whether a file is what `own` or its copies once were.
#[must_use]
pub fn is_rotated(path: &Path, own: &Path) -> bool {
    let moment = path.extension().and_then(|it| it.to_str()?.parse::<u64>().ok());
    moment.is_some() && is_current(&path.with_extension(""), own)
}

/// What has become of the lines; told to the metrics.
#[derive(Debug, Default)]
pub struct Counts {
    taken: AtomicU64,
    /// Kept by the disk.
    pub written: AtomicU64,
    /// Lost, as too many waited.
    pub dropped: AtomicU64,
    /// Errors of the disk; each is logged.
    pub failures: AtomicU64,
}

/// The writer's handle.
#[derive(Debug)]
pub struct CdrWriter {
    lines: Option<Sender<Lines>>,
    thread: Option<std::thread::JoinHandle<()>>,
    is_ending: Arc<AtomicBool>,
    counts: Arc<Counts>,
}

/// Lines for the disk.
struct Lines {
    text: String,
    count: u64,
    /// Another site holds the lines too.
    may_wait: bool,
    /// Hears when the disk has them.
    written: Option<oneshot::Sender<()>>,
}

impl CdrWriter {
    /// Opens the file, which is there already or is made.
    pub fn open(path: &Path, rotate_bytes: u64) -> io::Result<Self> {
        Self::start(Writer { file: Some(open(path)?), ..Writer::new(path.into(), rotate_bytes) })
    }

    /// The writer of other sites' CDRs, beside the file `own`. It makes its file at the first line.
    ///
    /// The name does not look like that of a rotated file, which a program may take away.
    pub fn of_copies(own: &Path, rotate_bytes: u64) -> io::Result<Self> {
        let mut path = own.as_os_str().to_owned();
        path.push(COPIES);
        Self::start(Writer { beside: Some(own.into()), ..Writer::new(path.into(), rotate_bytes) })
    }

    fn start(mut writer: Writer) -> io::Result<Self> {
        let (counts, is_ending) = (Arc::clone(&writer.counts), Arc::clone(&writer.is_ending));
        let (lines, incoming) = channel();
        let thread = std::thread::Builder::new()
            .name("accounting".into())
            .spawn(move || writer.run(&incoming))?;
        Ok(Self { lines: Some(lines), thread: Some(thread), is_ending, counts })
    }

    /// Takes the record of a call that ended, without waiting. One that `may_wait` shares its sync
    /// with later ones.
    pub fn write(&self, account: &Cdr, epoch: Epoch, may_wait: bool) {
        let text = line(account, epoch);
        self.send(Lines { text, count: 1, may_wait, written: None });
    }

    /// Takes the records of another site. The receiver hears when the disk has them, and fails if
    /// they are dropped.
    pub fn write_all(&self, all: &[(Cdr, Epoch)]) -> oneshot::Receiver<()> {
        let text = all.iter().map(|(account, epoch)| line(account, *epoch)).collect();
        let (written, receiver) = oneshot::channel();
        self.send(Lines { text, count: all.len() as u64, may_wait: true, written: Some(written) });
        receiver
    }

    fn send(&self, lines: Lines) {
        let (Counts { taken, written, dropped, .. }, count) = (&*self.counts, lines.count);
        let waiting = taken.load(Ordering::Relaxed).saturating_sub(written.load(Ordering::Relaxed));
        let to = self.lines.as_ref().filter(|_| waiting < WAITING_MAX);
        let is_taken = to.is_some_and(|to| to.send(lines).is_ok());
        if is_taken { taken } else { dropped }.fetch_add(count, Ordering::Relaxed);
    }

    /// The counters for the status.
    pub fn counts(&self) -> &Counts {
        &self.counts
    }
}

impl Drop for CdrWriter {
    /// What has been taken is written before the process ends, if the disk takes it.
    fn drop(&mut self) {
        self.lines = None;
        self.is_ending.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            let _ended = thread.join();
        }
    }
}

struct Writer {
    path: PathBuf,
    rotate_bytes: u64,
    /// A writer of copies knows the file of the own CDRs, whose mode its first file gets.
    beside: Option<PathBuf>,
    /// `None` after a failure.
    file: Option<File>,
    is_ending: Arc<AtomicBool>,
    counts: Arc<Counts>,
}

impl Writer {
    fn new(path: PathBuf, rotate_bytes: u64) -> Self {
        let (is_ending, counts) = Default::default();
        Self { path, rotate_bytes, beside: None, file: None, is_ending, counts }
    }

    fn run(&mut self, incoming: &Receiver<Lines>) {
        let mut shared_until = Instant::now();
        while let Ok(first) = incoming.recv() {
            let mut text = first.text;
            let mut lines = first.count;
            let mut may_wait = first.may_wait;
            let mut listeners = Vec::from_iter(first.written);
            while lines < AT_ONCE_MAX {
                let left = shared_until.saturating_duration_since(Instant::now());
                let wait = if may_wait { left } else { Duration::ZERO };
                let Ok(next) = incoming.recv_timeout(wait) else { break };
                text.push_str(&next.text);
                lines += next.count;
                may_wait &= next.may_wait;
                listeners.extend(next.written);
            }
            shared_until = Instant::now() + SHARED_FOR;
            while let Err(error) = self.keep(&text) {
                self.file = None;
                let before = self.counts.failures.fetch_add(1, Ordering::Relaxed);
                if before == 0 || before.is_power_of_two() {
                    let path = self.path.display();
                    tracing::error!(%path, %error, "CDRs cannot be written");
                }
                // Further lines wait in the channel, which is bounded.
                if self.is_ending.load(Ordering::Relaxed) {
                    return;
                }
                std::thread::park_timeout(AGAIN_AFTER);
            }
            self.counts.written.fetch_add(lines, Ordering::Relaxed);
            for listener in listeners {
                // Nobody listens while the process ends.
                let _ended = listener.send(());
            }
        }
    }

    /// Writes the lines and has the disk keep them.
    fn keep(&mut self, text: &str) -> io::Result<()> {
        let mut file = match self.file.take() {
            Some(file) => self.reopen_if_moved(file)?,
            None => self.begin()?,
        };
        if file.metadata()?.len() >= self.rotate_bytes {
            file = self.begin()?;
        }
        file.write_all(text.as_bytes())?;
        file.sync_data()?;
        self.file = Some(file);
        Ok(())
    }

    /// Another program, such as logrotate, may have moved or removed the open file. Lines that were
    /// still written to it would be lost without an error.
    fn reopen_if_moved(&self, file: File) -> io::Result<File> {
        let (held, named) = (file.metadata()?, self.path.metadata().ok());
        if named.as_ref().is_some_and(|it| (it.dev(), it.ino()) == (held.dev(), held.ino())) {
            return Ok(file);
        }
        let file = open(&self.path)?;
        if named.is_none() {
            drop(file.set_permissions(held.permissions()));
        }
        Ok(file)
    }

    /// Another file, in the place of the one that is there. It gets the mode of that one, by which
    /// an operator may have let a billing program in.
    fn begin(&self) -> io::Result<File> {
        let mut models = [&self.path].into_iter().chain(&self.beside);
        let before = models.find_map(|it| it.metadata().ok().filter(std::fs::Metadata::is_file));
        // A full disk would otherwise get another empty file with each try.
        if !self.path.metadata().is_ok_and(|file| file.is_file() && file.len() == 0) {
            self.turn()?;
        }
        let file = open(&self.path)?;
        if let Some(before) = before {
            // Records matter more than their mode, which some file systems cannot change.
            drop(file.set_permissions(before.permissions()));
        }
        Ok(file)
    }

    /// Gives the file a name by the moment, so that a new one takes its place.
    fn turn(&self) -> io::Result<()> {
        // Two may be turned in one moment, and a clock may be set back.
        let named = |moment: u64| {
            let mut name = self.path.clone().into_os_string();
            name.push(format!(".{moment}"));
            PathBuf::from(name)
        };
        let free = (wall_time().0..).map(named).find(|name| !name.exists());
        let name = free.unwrap_or_else(|| named(u64::MAX));
        match std::fs::rename(&self.path, &name) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        }
    }
}

/// The file, with a line that a crash cut off ended: it stands alone, and is no JSON.
fn open(path: &Path) -> io::Result<File> {
    let mut file =
        node_base::files::private::options().create(true).append(true).read(true).open(path)?;
    let length = file.metadata()?.len();
    if length > 0 {
        use std::os::unix::fs::FileExt as _;
        let mut last = [0];
        file.read_exact_at(&mut last, length - 1)?;
        if last != *b"\n" {
            file.write_all(b"\n")?;
        }
    }
    // It may be new, and the one before it may have a new name.
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    match File::open(folder.unwrap_or(Path::new("."))) {
        Ok(folder) => folder.sync_all()?,
        // Who may write into a folder may yet not read it.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
        Err(error) => return Err(error),
    }
    Ok(file)
}

#[cfg(test)]
mod tests;
