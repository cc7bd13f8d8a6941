//! Tries the disk of a host with a small write, because an idle host writes nothing else.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use admin_api::MachineStatus;

#[derive(Clone, Default)]
pub(super) struct DiskProbe(Arc<Mutex<Writes>>);

#[derive(Default)]
struct Writes {
    open_since: Option<Instant>,
    /// The times of the last writes. One slow write among them is not a slow disk.
    took: [Duration; 3],
    error: Option<String>,
}

impl DiskProbe {
    /// The thread is not one of the runtime's, whose end would wait for a disk that hangs.
    pub(super) fn start(file: PathBuf, every: Duration) -> Self {
        let probe = Self::default();
        let writer = probe.clone();
        std::thread::spawn(move || {
            loop {
                writer.time(|| write(&file));
                std::thread::sleep(every);
            }
        });
        probe
    }

    /// The fields about the disk.
    pub(super) fn status(&self) -> MachineStatus {
        let writes = self.writes();
        let mut took = writes.took;
        took.sort();
        MachineStatus {
            disk_write_ms: took[1].as_millis() as u64,
            disk_waits_ms: writes.open_since.map_or(0, |since| since.elapsed().as_millis() as u64),
            disk_error: writes.error.clone(),
            ..MachineStatus::default()
        }
    }

    fn time(&self, write: impl FnOnce() -> io::Result<()>) {
        let began = Instant::now();
        self.writes().open_since = Some(began);
        let result = write();
        let mut writes = self.writes();
        writes.open_since = None;
        writes.took.rotate_right(1);
        writes.took[0] = began.elapsed();
        // A process that is out of file descriptors has learnt nothing about the disk.
        let error = result.err().filter(|error| error.raw_os_error() != Some(nix::libc::EMFILE));
        writes.error = error.map(|error| error.to_string());
    }

    fn writes(&self) -> MutexGuard<'_, Writes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn write(path: &Path) -> io::Result<()> {
    let mut file = node_base::files::private::options().create(true).write(true).open(path)?;
    file.write_all(b"Rehome writes this file to see that the disk works.\n")?;
    file.sync_data()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_shows_while_it_waits_and_its_error_until_the_next_one() {
        let folder = test_support::scratch::Scratch::new("disk-probe");
        let probe = DiskProbe::default();
        let began = Instant::now();
        probe.time(|| {
            while probe.status().disk_waits_ms < 2 {
                assert!(began.elapsed() < Duration::from_secs(30), "the wait does not show");
            }
            write(&folder.path().join("absent/file"))
        });
        assert_eq!([probe.status().disk_waits_ms, probe.status().disk_write_ms], [0, 0]);
        assert!(probe.status().disk_error.is_some());
        probe.time(|| write(&folder.path().join("file")));
        assert_eq!(probe.status().disk_error, None);
    }
}
