//! The start count: how often this site has started, kept on its disk.
//!
//! The home epochs of new calls begin at this number, so that a site that comes back never makes an
//! epoch a second time. The count is on the disk, and synced, before anything else starts.
//!
//! If the count fell, calls of an earlier life would look newer than living ones. So there are two
//! files, each with a checksum, and the higher count of the valid ones is used. Without a valid
//! file, only a site that has never started before can start.

use std::fs::{self, File, TryLockError};
use std::hash::Hasher;
use std::io;
use std::path::Path;

use node_base::files::atomic;
use node_base::files::lock::FileLock;
use siphasher::sip::SipHasher13;

/// The file into which an operator may write a count.
pub(crate) const FILE: &str = "start";
/// In the order in which they are written: neither is ever ahead of a number that was used.
const FILES: [&str; 2] = ["start.copy", FILE];
/// How much of the count stands for no start, because [`raise`] has leapt over it.
const SKIPPED: &str = "start.skipped";
/// The mark of the queue: a folder that has it has seen a start.
const SIGN_OF_A_START: &str = "queue.mark";

/// Keeps a second process out of the directory for as long as it is held.
pub fn lock(data_dir: &Path) -> io::Result<FileLock> {
    make_folder(data_dir)?;
    let file = node_base::files::private::create(&data_dir.join("lock"))?;
    FileLock::try_take(file).map_err(|error| match error {
        TryLockError::WouldBlock => {
            io::Error::new(io::ErrorKind::AddrInUse, "another process of this site uses it")
        }
        TryLockError::Error(error) => error,
    })
}

/// What a file says.
enum Found {
    Nothing,
    Count(u64),
    Spoilt(String),
}

/// The count of the last start; 0 if none is known.
#[must_use]
pub fn last(data_dir: &Path) -> u64 {
    let count = |name| parse(&fs::read(data_dir.join(name)).ok()?);
    FILES.into_iter().filter_map(count).max().unwrap_or(0)
}

/// By how much the count exceeds the number of starts.
#[must_use]
pub fn skipped(data_dir: &Path) -> u64 {
    fs::read(data_dir.join(SKIPPED)).ok().and_then(|text| parse(&text)).unwrap_or(0)
}

/// Has the next start count above `floor`.
pub fn raise(data_dir: &Path, floor: u64) -> io::Result<()> {
    let before = last(data_dir);
    if floor <= before {
        return Ok(());
    }
    make_folder(data_dir)?;
    let starts = before.saturating_sub(skipped(data_dir));
    for name in FILES {
        atomic::write(&data_dir.join(name), text_of(floor))?;
    }
    atomic::write(&data_dir.join(SKIPPED), format!("{}\n", floor - starts))
}

/// Counts this start and returns the new number, from 1.
pub fn count(data_dir: &Path) -> io::Result<u64> {
    make_folder(data_dir)?;
    let mut before = None;
    let mut spoilt = Vec::new();
    for name in FILES {
        let path = data_dir.join(name);
        match read(&path) {
            Found::Nothing => {}
            Found::Count(count) => before = before.max(Some(count)),
            Found::Spoilt(why) => spoilt.push(format!("{} {why}", path.display())),
        }
    }
    let before = match before {
        Some(before) => {
            for what in spoilt {
                tracing::error!(what, before, "a start count is damaged; the other one is used");
            }
            before
        }
        None if spoilt.is_empty() && !data_dir.join(SIGN_OF_A_START).exists() => 0,
        None => {
            spoilt.is_empty().then(|| spoilt.push(format!("{} is gone", FILES.join(", "))));
            return Err(refusal(data_dir, &spoilt.join("; ")));
        }
    };
    let start = before.checked_add(1).filter(|start| *start <= u64::from(u32::MAX));
    let start = start.ok_or_else(|| refusal(data_dir, &format!("{before} is no count")))?;
    for name in FILES {
        atomic::write(&data_dir.join(name), text_of(start))?;
    }
    Ok(start)
}

fn refusal(data_dir: &Path, what: &str) -> io::Error {
    let what = format!(
        "{what}: how often the site has started is unknown. Restore a file, or write a number into \
         {} that is surely higher, followed by a line break (the log and the other sites' `rehome \
         sites` tell the last one)",
        data_dir.join(FILES[1]).display()
    );
    io::Error::new(io::ErrorKind::InvalidData, what)
}

fn read(path: &Path) -> Found {
    let text = match fs::read(path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Found::Nothing,
        Err(error) => return Found::Spoilt(format!("cannot be read ({error})")),
    };
    parse(&text).map_or_else(|| Found::Spoilt("is not what was written".into()), Found::Count)
}

/// `start N check C`, or a number alone, as an operator writes it. The line break says that nothing
/// of it is cut off.
fn parse(text: &[u8]) -> Option<u64> {
    let line = str::from_utf8(text).ok()?.strip_suffix('\n')?;
    if let Some(rest) = line.strip_prefix("start ") {
        let (count, check) = rest.split_once(" check ")?;
        let count = count.parse().ok()?;
        return (check == check_of(count)).then_some(count);
    }
    line.parse().ok().filter(|_| line.bytes().all(|byte| byte.is_ascii_digit()))
}

pub(crate) fn text_of(count: u64) -> String {
    format!("start {count} check {}\n", check_of(count))
}

pub(crate) fn check_of(count: u64) -> String {
    let mut hasher = SipHasher13::new();
    hasher.write(b"start");
    hasher.write_u64(count);
    format!("{:016x}", hasher.finish())
}

/// A folder that is new is durable once those above it are.
fn make_folder(folder: &Path) -> io::Result<()> {
    if folder.is_dir() {
        return Ok(());
    }
    node_base::files::private::create_folder(folder)?;
    for above in folder.ancestors().skip(1) {
        // One that may not be read was not made here.
        if let Ok(above) = File::open(above) {
            above.sync_all()?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
