//! Notes in the directory when a store has lost events, so that a bill can say that it is short.
//!
//! Events wait in memory while the disk is full, and end with the process. The directory takes no
//! note then either. So a *mark* beside it says since when events wait: a file of a fixed size,
//! which a full disk still lets us overwrite. The next process finds it.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use admin_api::Gap;

use super::Settings;
use super::database::FILE;
use crate::directory::{EVENTS_MARK, Loser, Store};

/// An event has happened at most so long before the writer first fails to store it.
const LEAD_MS: u64 = 2_000;

/// The losses of one store.
pub(super) struct Losses {
    /// The folder of the directory.
    folder: PathBuf,
    site: u16,
    mark: File,
    /// Since when the disk takes no events; 0 while it does.
    failing_since_ms: u64,
    /// Whether some of those events are gone.
    has_lost: bool,
    /// The dropped steps, as of the last write that has succeeded.
    dropped: u64,
}

/// Since when events wait for the disk of the process whose directory is in this folder.
#[must_use]
pub fn failing_since_ms(folder: &Path) -> Option<u64> {
    let bytes = std::fs::read(folder.join(EVENTS_MARK)).ok()?.try_into().ok()?;
    Some(u64::from_be_bytes(bytes)).filter(|ms| *ms > 0)
}

impl Losses {
    /// Runs before the store is opened. `None` if the process has no directory.
    pub(super) fn open(settings: &Settings, now_ms: u64) -> io::Result<Option<Self>> {
        let Some(folder) = &settings.directory else {
            return Ok(None);
        };
        let Some(events) = &settings.folder else {
            return Ok(None);
        };
        let path = folder.join(EVENTS_MARK);
        if !path.exists() {
            if settings.has_had_calls && !events.join(FILE).exists() {
                let why = "Rehome kept no events yet".into();
                let gap = Gap { to_ms: now_ms, lacks_events: true, why, ..Gap::default() };
                note(folder, Loser::AllSites, &gap).map_err(io::Error::other)?;
            }
            node_base::files::atomic::write(&path, 0_u64.to_be_bytes())?;
        }
        let mark = File::options().write(true).open(path)?;
        let failing_since_ms = failing_since_ms(folder).unwrap_or(0);
        Ok(Some(Self {
            folder: folder.clone(),
            site: settings.site,
            mark,
            failing_since_ms,
            has_lost: failing_since_ms > 0,
            dropped: 0,
        }))
    }

    /// Takes the news that events could not be stored.
    pub(super) fn note_failure(&mut self, now_ms: u64) {
        if self.failing_since_ms == 0 {
            self.set_mark(now_ms.saturating_sub(LEAD_MS).max(1));
        }
    }

    /// Takes the news that the disk works. `dropped` counts the steps that found no room to wait.
    pub(super) fn note_success(&mut self, now_ms: u64, dropped: u64) {
        let has_dropped = std::mem::replace(&mut self.dropped, dropped) < dropped;
        if self.failing_since_ms == 0 {
            return;
        }
        self.has_lost |= has_dropped;
        if self.has_lost {
            let gap = Gap {
                from_ms: self.failing_since_ms,
                to_ms: now_ms,
                lacks_events: true,
                lacks_cdrs: true,
                why: format!("the disk of site {} was full or failed", self.site),
            };
            if note(&self.folder, Loser::Site(self.site), &gap).is_err() {
                // The mark stays, so the next write tries again.
                return;
            }
        }
        self.has_lost = false;
        self.set_mark(0);
    }

    fn set_mark(&mut self, since_ms: u64) {
        self.failing_since_ms = since_ms;
        let written = self.mark.write_all_at(&since_ms.to_be_bytes(), 0);
        // The failure of the store is an alarm already, and no other place is left for the mark.
        drop(written.and_then(|()| self.mark.sync_data()));
    }
}

fn note(folder: &Path, loser: Loser, gap: &Gap) -> Result<(), String> {
    Store::open(folder)?.note_gap(loser, gap)
}

#[cfg(test)]
mod tests {
    use test_support::scratch::Scratch;

    use super::*;

    fn start(scratch: &Scratch, has_had_calls: bool, now_ms: u64) -> Losses {
        Store::open(scratch.path()).unwrap();
        let directory = Some(scratch.path().into());
        let settings =
            Settings { directory, has_had_calls, ..Settings::of_folder(scratch.path(), 1) };
        Losses::open(&settings, now_ms).unwrap().unwrap()
    }

    fn periods(scratch: &Scratch) -> Vec<(u64, u64)> {
        let gaps = Store::open(scratch.path()).unwrap().gaps(&[1].into()).unwrap();
        gaps.iter().map(|gap| (gap.from_ms, gap.to_ms)).collect()
    }

    #[test]
    fn a_failing_disk_leaves_a_gap_only_if_the_waiting_events_are_gone() {
        let scratch = Scratch::in_memory("events-losses");
        let mut losses = start(&scratch, false, 0);
        losses.note_failure(10_000);
        losses.note_success(11_000, 0);
        let mut losses = start(&scratch, true, 12_000);
        losses.note_success(13_000, 0);
        assert_eq!(periods(&scratch), []);

        losses.note_failure(20_000);
        losses.note_success(21_000, 7);
        losses.note_failure(30_000);
        losses.note_failure(31_000);
        for now_ms in [32_000, 33_000] {
            start(&scratch, true, now_ms).note_success(now_ms, 0);
        }
        assert_eq!(periods(&scratch), [(18_000, 21_000), (28_000, 32_000)]);
    }

    #[test]
    fn the_calls_before_the_first_store_are_a_gap() {
        let scratch = Scratch::in_memory("events-first");
        for now_ms in [5_000, 6_000] {
            start(&scratch, true, now_ms);
        }
        assert_eq!(periods(&scratch), [(0, 5_000)]);
    }
}
