//! `lasting.sqlite`, the file in which a replica saves its lasting records, and the thread that
//! keeps it. [`replica::disk`] says what the replica relies on.

mod file;
mod log;
mod row;

use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;
use std::{fs, io};

use node_base::clock::wall_time;
use node_base::log::limiter::LogLimiter;
use replica::{DiskAsk, DiskMessage};
use rusqlite::ErrorCode;
use tokio::sync::mpsc;
use vocab::TokenSecret;

use file::{File, FileError};

const NAME: &str = "lasting.sqlite";
pub(crate) const LOG: &str = "lasting.sqlite-log";
/// Holds the newest start count of a program that keeps the file up to date.
pub(crate) const KEPT_AT: &str = "lasting.start";
/// A process that ends waits so long for the last fold, because the disk may hang.
const FOLDED_WITHIN: Duration = Duration::from_secs(2);

/// The way to the thread. A replica has one request open at a time, which bounds the channel.
pub struct LastingFile {
    asks: Option<Sender<DiskAsk>>,
    /// This channel closes when the thread has folded the log and ended.
    ended: Receiver<()>,
}

impl LastingFile {
    /// Starts the thread, which opens the file with the first request.
    pub fn start<E: From<DiskMessage> + Send + 'static>(
        data_dir: &Path,
        secret: TokenSecret,
        answers: mpsc::Sender<E>,
    ) -> io::Result<Self> {
        let (asks, asked) = channel();
        let (running, ended) = channel();
        let mut keeper = Keeper::new(data_dir, secret);
        std::thread::Builder::new().name("lasting".into()).spawn(move || {
            for ask in asked {
                if answers.blocking_send(keeper.answer(&ask).into()).is_err() {
                    break;
                }
            }
            keeper.close();
            drop(running);
        })?;
        Ok(Self { asks: Some(asks), ended })
    }

    /// Hands a request to the thread, without waiting.
    pub fn ask(&self, ask: DiskAsk) {
        if let Some(asks) = &self.asks {
            // The thread ends only with the process.
            drop(asks.send(ask));
        }
    }
}

impl Drop for LastingFile {
    /// Lets the thread fold the log, so that the next start has nothing to replay.
    fn drop(&mut self) {
        self.asks = None;
        let _ended_or_hangs = self.ended.recv_timeout(FOLDED_WITHIN);
    }
}

/// To be called before a start is counted. If the count has risen since the file was kept, the file
/// has missed the ends of calls, and is set aside.
pub fn note_start(data_dir: &Path) -> io::Result<()> {
    let counted = crate::start_count::last(data_dir);
    let kept_at = kept_at(data_dir);
    if kept_at.is_some_and(|count| count < counted) {
        set_aside(&data_dir.join(NAME), "outdated")?;
        tracing::warn!(file = NAME, "the file has missed a start of the site, and is set aside");
    }
    let next = counted.saturating_add(1).max(kept_at.unwrap_or(0));
    node_base::files::atomic::write(&data_dir.join(KEPT_AT), format!("{next}\n"))
}

/// To be called before the start count leaps to `floor`, if no start is leapt over. Otherwise the
/// file is set aside at the next start.
pub fn note_leap(data_dir: &Path, floor: u64) -> io::Result<()> {
    let up_to_date = crate::start_count::last(data_dir)..floor;
    if kept_at(data_dir).is_some_and(|count| up_to_date.contains(&count)) {
        node_base::files::atomic::write(&data_dir.join(KEPT_AT), format!("{floor}\n"))?;
    }
    Ok(())
}

fn kept_at(data_dir: &Path) -> Option<u64> {
    fs::read_to_string(data_dir.join(KEPT_AT)).ok()?.trim().parse().ok()
}

fn set_aside(path: &Path, why: &str) -> io::Result<()> {
    for suffix in ["-log", "-wal", ""] {
        let [from, to] = [format!("{NAME}{suffix}"), format!("{NAME}.{why}{suffix}")];
        match fs::rename(path.with_file_name(from), path.with_file_name(to)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
    }
    Ok(())
}

struct Keeper {
    path: PathBuf,
    secret: TokenSecret,
    /// After an error the file is opened anew.
    file: Option<File>,
    log: LogLimiter,
}

impl Keeper {
    fn new(data_dir: &Path, secret: TokenSecret) -> Self {
        Self { path: data_dir.join(NAME), secret, file: None, log: LogLimiter::default() }
    }

    fn answer(&mut self, request: &DiskAsk) -> DiskMessage {
        let (DiskAsk::Read { ask, .. } | DiskAsk::Write { ask, .. }) = *request;
        let error = match self.carry_out(request) {
            Ok(answer) => return answer,
            Err(error) => error,
        };
        let code = match &error {
            FileError::Tables(error) => error.sqlite_error_code(),
            FileError::Log(_) => None,
        };
        let is_damaged = matches!(code, Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase));
        let file = self.path.display();
        if is_damaged && set_aside(&self.path, "damaged").is_ok() {
            tracing::error!(%file, %error, "the file is damaged: it is set aside and written anew");
            return DiskMessage::Emptied { ask };
        }
        if let Some(left_out) = self.log.admit() {
            tracing::error!(
                %file, %error, left_out,
                "registrations, subscriptions and resources cannot be saved; they go on in memory"
            );
        }
        DiskMessage::Failed { ask }
    }

    fn close(self) {
        if let Some(mut file) = self.file
            && let Err(error) = file.fold()
        {
            tracing::warn!(file = LOG, %error, "the next start will have to fold the log");
        }
    }

    fn carry_out(&mut self, request: &DiskAsk) -> Result<DiskMessage, FileError> {
        let open = || File::open(&self.path, self.secret.clone());
        let mut file = self.file.take().map_or_else(open, Ok)?;
        let answer = file.carry_out(request, wall_time())?;
        self.file = Some(file);
        Ok(answer)
    }
}

#[cfg(test)]
mod tests;
