//! Follows the small files that the service of a host writes for its processes.
//!
//! One thread looks at all of them, so the loop that carries SIP neither waits for the disk nor
//! wakes up for a file. Deliberately absent: a way to stop, as they matter until the process ends.

use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::sync::{LazyLock, mpsc};

use node_base::files::looks::Looks;
use node_stores::directory::LOOK_EVERY;

/// A file is read again after so many looks, because two quick changes can have one stamp.
const UNREAD_LOOKS_MAX: u8 = 10;

static THREAD: LazyLock<mpsc::Sender<Followed>> = LazyLock::new(|| {
    let (sender, added) = mpsc::channel::<Followed>();
    std::thread::spawn(move || {
        let mut files: Vec<Followed> = Vec::new();
        let mut looks = Looks::every(LOOK_EVERY);
        loop {
            looks.wait();
            for file in added.try_iter() {
                looks.watch_folder(file.path.parent().unwrap_or(&file.path));
                files.push(file);
            }
            files.iter_mut().for_each(Followed::look);
        }
    });
    sender
});

/// Gives `take` the text of a file, now and after each change. An unreadable file counts as empty.
pub(super) fn follow(path: PathBuf, take: impl FnMut(String) + Send + 'static) {
    let mut file = Followed::new(path, take);
    file.look();
    THREAD.send(file).expect("the thread never ends");
}

struct Followed {
    path: PathBuf,
    take: Box<dyn FnMut(String) + Send>,
    /// The stamp that the file had before it was last read, unless that has failed.
    read: Option<Stamp>,
    unread_looks: u8,
}

#[derive(PartialEq)]
struct Stamp {
    inode: u64,
    bytes: u64,
    changed_at: (i64, i64),
}

impl Followed {
    fn new(path: PathBuf, take: impl FnMut(String) + Send + 'static) -> Self {
        Self { path, take: Box::new(take), read: None, unread_looks: 0 }
    }

    fn look(&mut self) {
        let stamp = self.path.metadata().ok().map(|file| Stamp {
            inode: file.ino(),
            bytes: file.len(),
            changed_at: (file.ctime(), file.ctime_nsec()),
        });
        if stamp.is_some() && stamp == self.read && self.unread_looks < UNREAD_LOOKS_MAX {
            self.unread_looks += 1;
            return;
        }
        let text = std::fs::read_to_string(&self.path);
        self.read = if text.is_ok() { stamp } else { None };
        self.unread_looks = 0;
        (self.take)(text.unwrap_or_default());
    }
}

#[cfg(test)]
mod tests;
