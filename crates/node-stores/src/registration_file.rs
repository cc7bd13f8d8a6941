//! The file in which a server that stands alone keeps its registrations over a restart.
//!
//! Each change is appended before its REGISTER is answered, so the death of the process loses none.
//! Nobody waits for the disk: a loss of power costs what the system had not yet written. When the
//! file has grown, a thread writes what still counts into a new one.

mod lines;

use std::fs::{self, File};
use std::io::{self, BufReader, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::thread::JoinHandle;

use node_base::clock::wall_time;
use node_base::files::atomic::Draft;
use node_base::log::limiter::LogLimiter;
use tier_protocol::{Command, Record};
use vocab::{TokenSecret, WallTime};

/// The file is written anew when it has this many times the bytes that it had then,
const GROWTH_MAX: u64 = 4;
/// and so many more.
const SLACK_BYTES: u64 = if cfg!(test) { 16 << 10 } else { 4 << 20 };

/// The open file.
pub struct RegistrationFile {
    path: PathBuf,
    secret: TokenSecret,
    file: File,
    /// The lines of this turn of the main loop, which are written at once.
    unwritten: String,
    bytes: u64,
    rewrite_at: u64,
    /// How much of the file a thread is writing anew, and that thread.
    rewriting: Option<(u64, JoinHandle<io::Result<File>>)>,
    restored: u64,
    damaged: u64,
    failed: u64,
    log: LogLimiter,
}

impl RegistrationFile {
    /// Opens or makes the file; returns the registrations in it that have not expired.
    pub fn open(path: &Path, secret: TokenSecret) -> io::Result<(Self, Vec<Record>)> {
        let now = wall_time();
        let found = match fs::metadata(path) {
            Ok(it) if it.is_file() => lines::read(BufReader::new(File::open(path)?), &secret, now)?,
            Ok(_) => return Err(io::Error::other("it is no plain file: name one")),
            Err(error) if error.kind() == io::ErrorKind::NotFound => lines::Found::default(),
            Err(error) => return Err(error),
        };
        if let Some(first) = found.first_damaged {
            let copy = path.with_added_extension("damaged");
            let copied = fs::copy(path, &copy).map(|_| copy.display().to_string());
            tracing::warn!(
                file = %path.display(),
                lines = found.damaged,
                first,
                copy = copied.unwrap_or_else(|error| format!("none: {error}")),
                "lines of the file of registrations are damaged, or were written with another \
                 secret; their phones are reached again when they next register"
            );
        }
        let restored = found.records.len() as u64;
        let file = to_append(path)?;
        // A symbolic link may point to a persistent volume, so a rewrite replaces its target.
        let path = &fs::canonicalize(path)?;
        let mut opened = Self {
            path: path.to_owned(),
            secret,
            bytes: file.metadata()?.len(),
            file,
            unwritten: String::new(),
            rewrite_at: 0,
            rewriting: None,
            restored,
            damaged: found.damaged,
            failed: 0,
            log: LogLimiter::default(),
        };
        // A full disk is no reason to leave an office without phones.
        let new = write_anew(path, &found.records, &opened.secret, now);
        opened.go_on_with(new, opened.bytes);
        tracing::info!(file = %path.display(), users = restored, "registrations are restored");
        Ok((opened, found.records))
    }

    /// Looks at a command of the engine, and writes it down if it changes a registration.
    pub fn note(&mut self, command: &Command) {
        let Command::Put { record, base, flags, view: _, cdrs: _ } = command else { return };
        let is_news = !flags.crossing_unchanged && (base.is_some() || !flags.ended);
        if is_news && record.header.has_hint_of(call::number_of("registrar")) {
            self.append(record);
        }
    }

    fn append(&mut self, record: &Record) {
        self.unwritten += &lines::line(&record.trimmed(), &self.secret, wall_time());
    }

    /// Writes what was noted. The answers of its REGISTERs must not leave before this.
    pub fn flush(&mut self) {
        if self.unwritten.is_empty() {
            return;
        }
        match self.file.write_all(self.unwritten.as_bytes()) {
            Ok(()) => self.bytes += self.unwritten.len() as u64,
            Err(error) => self.fail(&error),
        }
        self.unwritten.clear();
        if let Some((read, thread)) = self.rewriting.take_if(|(_, thread)| thread.is_finished()) {
            let new = thread.join().unwrap_or_else(|_| Err(io::Error::other("a thread panicked")));
            self.go_on_with(new, read);
        } else if self.rewriting.is_none() && self.bytes >= self.rewrite_at {
            self.begin_rewriting().unwrap_or_else(|error| self.fail(&error));
        }
    }

    fn begin_rewriting(&mut self) -> io::Result<()> {
        let (path, secret) = (self.path.clone(), self.secret.clone());
        // If somebody has removed the file, it must not go on growing without a name.
        self.rewrite_at = self.bytes + SLACK_BYTES;
        self.file = to_append(&path)?;
        let read = self.file.metadata()?.len();
        let thread = std::thread::Builder::new().name("registrations".into()).spawn(move || {
            let now = wall_time();
            let found = lines::read(BufReader::new(File::open(&path)?.take(read)), &secret, now)?;
            write_anew(&path, &found.records, &secret, now)
        })?;
        self.rewriting = Some((read, thread));
        Ok(())
    }

    /// Puts `new`, which stands for the first `read` bytes, in the place of the file.
    fn go_on_with(&mut self, new: io::Result<File>, read: u64) {
        let replaced = new.and_then(|mut new| {
            let mut old = File::open(&self.path)?;
            old.seek(SeekFrom::Start(read))?;
            let lasting = new.metadata()?.len();
            let bytes = lasting + io::copy(&mut old, &mut new)?;
            Draft::beside(&self.path).rename()?;
            (self.file, self.bytes) = (new, bytes);
            Ok(lasting * GROWTH_MAX)
        });
        let grown = replaced.inspect_err(|error| self.fail(error)).unwrap_or(self.bytes);
        self.rewrite_at = grown + SLACK_BYTES;
    }

    fn fail(&mut self, error: &io::Error) {
        self.failed += 1;
        if let Some(left_out) = self.log.admit() {
            tracing::error!(
                file = %self.path.display(), %error, left_out,
                "the file of registrations cannot be written; phones register all the same, but \
                 a restart would lose them"
            );
        }
    }

    /// For the status and the metrics.
    pub fn counters(&self) -> [(String, u64); 3] {
        [("restored", self.restored), ("damaged", self.damaged), ("failed", self.failed)]
            .map(|(name, count)| (format!("keep_file_{name}"), count))
    }
}

fn to_append(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).mode(0o600).open(path)
}

/// Writes the file that is to take the place of `path`.
fn write_anew(
    path: &Path,
    records: &[Record],
    secret: &TokenSecret,
    now: WallTime,
) -> io::Result<File> {
    Draft::beside(path).stage(|file| {
        let mut out = io::BufWriter::new(file);
        out.write_all(lines::TITLE.as_bytes())?;
        for record in records {
            out.write_all(lines::line(record, secret, now).as_bytes())?;
        }
        out.flush()
    })
}

#[cfg(test)]
pub(crate) mod tests;
