//! Locks on files and folders, by which processes keep out of each other's way.

use std::fs::{File, TryLockError};
use std::io;

/// An exclusive lock, which ends when it is dropped.
///
/// Closing a locked [`File`] does not do that. A child that any thread is starting has a copy of
/// each descriptor until it runs its program, and the lock lasts until the last copy is closed.
#[derive(Debug)]
#[must_use = "the lock ends when it is dropped"]
pub struct FileLock(File);

impl FileLock {
    /// Takes the lock, unless another one has it.
    pub fn try_take(file: File) -> Result<Self, TryLockError> {
        file.try_lock()?;
        Ok(Self(file))
    }

    /// Waits until no other one has the lock, and takes it.
    pub fn wait_for(file: File) -> io::Result<Self> {
        file.lock()?;
        Ok(Self(file))
    }
}

impl Drop for FileLock {
    fn drop(&mut self) {
        // If this fails, closing the last descriptor still ends the lock.
        drop(self.0.unlock());
    }
}

#[cfg(test)]
mod tests {
    use test_support::scratch::Scratch;

    use super::*;

    #[test]
    fn a_dropped_lock_is_free_although_a_child_still_has_its_descriptor() {
        let scratch = Scratch::new("lock_inherited");
        let path = scratch.write("lock", "");
        let file = File::open(&path).unwrap();
        let _of_child = file.try_clone().unwrap();
        let held = FileLock::wait_for(file).unwrap();
        let refused = FileLock::try_take(File::open(&path).unwrap());
        assert!(matches!(refused, Err(TryLockError::WouldBlock)), "{refused:?}");
        drop(held);
        let taken = FileLock::try_take(File::open(&path).unwrap());
        assert!(taken.is_ok(), "{taken:?}");
    }
}
