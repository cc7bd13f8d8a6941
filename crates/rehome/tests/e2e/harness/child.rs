//! A child process that does not outlive its test.

use std::ops::{Deref, DerefMut};
use std::process::{Child, Command};

/// A child process that is killed when this is dropped.
pub(crate) struct Owned(pub(crate) Child);

impl Owned {
    /// Sends a signal such as `-HUP` to the process, which must still exist.
    pub(crate) fn signal(&self, signal: &str) {
        let sent = Command::new("kill").args([signal, &self.id().to_string()]).status();
        assert!(sent.expect("a system has kill").success(), "{signal} to {}", self.id());
    }

    /// Kills the process and waits for its end. It may have ended already.
    pub(crate) fn end(&mut self) {
        let _ended = self.kill();
        let _ended = self.wait();
    }
}

impl Deref for Owned {
    type Target = Child;

    fn deref(&self) -> &Child {
        &self.0
    }
}

impl DerefMut for Owned {
    fn deref_mut(&mut self) -> &mut Child {
        &mut self.0
    }
}

impl Drop for Owned {
    fn drop(&mut self) {
        self.end();
    }
}
