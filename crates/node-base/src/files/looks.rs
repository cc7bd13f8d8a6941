//! Paces a thread that follows files: it looks often after the kernel has told of a change, and
//! seldom while all is quiet.
//!
//! A notice is only a hint. SQLite shows a commit some time after it has written it, and some file
//! systems tell of nothing. So no follower relies on one, and each still looks once a second.

use std::os::fd::AsFd as _;
use std::path::Path;
use std::time::{Duration, Instant};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};

/// The pause between two looks while nothing changes, and how long a notice makes looks frequent.
const QUIET: Duration = Duration::from_secs(1);

/// The pauses between the looks of one thread.
#[derive(Debug)]
pub struct Looks {
    pause: Duration,
    notices: Notices,
    noticed_at: Instant,
}

#[derive(Debug)]
enum Notices {
    NotAsked,
    Of(Inotify),
    /// The kernel has refused a watch or ended one, so the looks stay frequent.
    Failed,
}

impl Looks {
    /// Looks with this pause between them, until something is watched.
    #[must_use]
    pub fn every(pause: Duration) -> Self {
        Self { pause, notices: Notices::NotAsked, noticed_at: Instant::now() }
    }

    /// The pause between frequent looks.
    #[must_use]
    pub fn pause(&self) -> Duration {
        self.pause
    }

    /// Takes notice of each write to a file that stays in its place.
    pub fn watch_writes(&mut self, file: &Path) {
        self.watch(file, AddWatchFlags::IN_MODIFY);
    }

    /// Takes notice when a file of this folder is replaced, written anew or removed.
    pub fn watch_folder(&mut self, folder: &Path) {
        let changes =
            AddWatchFlags::IN_MOVE | AddWatchFlags::IN_CLOSE_WRITE | AddWatchFlags::IN_DELETE;
        self.watch(folder, changes);
    }

    fn watch(&mut self, path: &Path, changes: AddWatchFlags) {
        if matches!(self.notices, Notices::NotAsked) {
            let opened = Inotify::init(InitFlags::IN_NONBLOCK | InitFlags::IN_CLOEXEC);
            self.notices = opened.map_or(Notices::Failed, Notices::Of);
        }
        if let Notices::Of(inotify) = &self.notices
            && inotify.add_watch(path, changes).is_err()
        {
            self.notices = Notices::Failed;
        }
        // A change may have been on its way before the watch began.
        self.noticed_at = Instant::now();
    }

    /// Waits until the next look is due.
    pub fn wait(&mut self) {
        self.wait_at_most(QUIET);
    }

    /// Waits until the next look is due, but no longer than `max`, or one pause if that is longer.
    pub fn wait_at_most(&mut self, max: Duration) {
        let Notices::Of(inotify) = &self.notices else { return std::thread::sleep(self.pause) };
        if self.noticed_at.elapsed() < QUIET || max <= self.pause {
            std::thread::sleep(self.pause);
        } else {
            // The timeout is rounded up, because a wait that ends too early costs a further look.
            let timeout = max.min(QUIET) + Duration::from_millis(1);
            let timeout = PollTimeout::try_from(timeout).unwrap_or(PollTimeout::MAX);
            if poll(&mut [PollFd::new(inotify.as_fd(), PollFlags::POLLIN)], timeout) == Ok(0) {
                return;
            }
        }
        let Ok(notices) = inotify.read_events() else { return };
        self.noticed_at = Instant::now();
        if notices.iter().any(|notice| notice.mask.contains(AddWatchFlags::IN_IGNORED)) {
            self.notices = Notices::Failed;
        }
    }
}

#[cfg(test)]
mod tests {
    use test_support::scratch::Scratch;

    use super::*;

    const PAUSE: Duration = Duration::from_millis(1);

    /// Waits once as after a quiet second, and says whether the following looks are frequent.
    fn become_frequent(looks: &mut Looks) -> bool {
        let long_ago = Instant::now().checked_sub(QUIET).unwrap();
        looks.noticed_at = long_ago;
        looks.wait_at_most(5 * PAUSE);
        matches!(looks.notices, Notices::Failed) || looks.noticed_at != long_ago
    }

    #[test]
    fn looks_are_frequent_only_after_a_write() {
        let folder = Scratch::in_memory("looks-file");
        let mut looks = Looks::every(PAUSE);
        looks.watch_writes(&folder.write("journal", ""));
        folder.write("another", "text");
        assert!(!become_frequent(&mut looks));
        folder.write("journal", "text");
        assert!(become_frequent(&mut looks));
        assert!(!become_frequent(&mut looks));
    }

    #[test]
    fn a_file_that_is_replaced_or_removed_is_noticed_in_its_folder() {
        let folder = Scratch::in_memory("looks-folder");
        let path = folder.write("token", "old");
        let mut looks = Looks::every(PAUSE);
        looks.watch_folder(folder.path());
        assert!(!become_frequent(&mut looks));
        crate::files::atomic::write(&path, "new").unwrap();
        assert!(become_frequent(&mut looks));
        std::fs::remove_file(&path).unwrap();
        assert!(become_frequent(&mut looks));
    }

    #[test]
    fn looks_stay_frequent_if_a_watch_is_refused_or_ends() {
        let folder = Scratch::in_memory("looks-failed");
        let mut refused = Looks::every(PAUSE);
        refused.watch_writes(&folder.path().join("absent"));
        assert!(become_frequent(&mut refused));

        let path = folder.write("journal", "");
        let mut ended = Looks::every(PAUSE);
        ended.watch_writes(&path);
        std::fs::remove_file(&path).unwrap();
        assert!(become_frequent(&mut ended));
        assert!(become_frequent(&mut ended));
    }
}
