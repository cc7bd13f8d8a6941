//! Changes of users that a host has heard of, and that its disk does not take.
//!
//! A replaced password must stop counting there too. So the service hands such entries to the
//! engine's process, as datagrams on its standard input. Nothing is acknowledged, because the other
//! hosts offer the entries again until they are stored.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::net::UnixDatagram;
use std::process::Command;
use std::sync::{LazyLock, Mutex, PoisonError};
use std::time::Duration;

use directory::{Entry, Log as _};

use super::{Store, USER};

/// Tells a process that its standard input has such entries.
const VARIABLE: &str = "REHOME_UNSTORED";
const ENTRY_BYTES_MAX: usize = 64 << 10;
const SEND_WITHIN: Duration = Duration::from_millis(500);

/// The service's end.
pub struct Outbox {
    near: UnixDatagram,
    far: UnixDatagram,
}

impl Outbox {
    /// Makes both ends.
    pub fn new() -> io::Result<Self> {
        let (near, far) = UnixDatagram::pair()?;
        near.set_write_timeout(Some(SEND_WITHIN))?;
        far.set_nonblocking(true)?;
        Ok(Self { near, far })
    }

    /// Has the process that `command` starts receive the entries.
    pub fn lead_to(&self, command: &mut Command) -> io::Result<()> {
        command.stdin(OwnedFd::from(self.far.try_clone()?)).env(VARIABLE, "1");
        Ok(())
    }

    /// Hands over those entries that are users, unless nobody reads them.
    pub fn send(&self, entries: &[Entry]) {
        for entry in entries.iter().filter(|entry| entry.key.starts_with(USER)) {
            let sent = self.near.send(serde_json::json!(entry).to_string().as_bytes());
            if sent.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock) {
                return;
            }
        }
    }
}

/// The engine's end, with the newest entry of each key.
pub(crate) struct Inbox {
    socket: UnixDatagram,
    entries: Mutex<BTreeMap<String, Entry>>,
}

impl Inbox {
    /// The inbox that a service has given this process.
    pub(crate) fn of_process() -> Option<&'static Self> {
        static INBOX: LazyLock<Option<Inbox>> = LazyLock::new(|| {
            std::env::var_os(VARIABLE)?;
            let socket = io::stdin().as_fd().try_clone_to_owned().ok()?.into();
            Some(Inbox { socket, entries: Mutex::default() })
        });
        INBOX.as_ref()
    }

    /// All entries that have come, and that beat those of `store`.
    pub(crate) fn newer_than(&self, store: &Store) -> Vec<Entry> {
        let mut entries = self.entries.lock().unwrap_or_else(PoisonError::into_inner);
        let mut area = vec![0; ENTRY_BYTES_MAX];
        while let Ok(length @ 1..) = self.socket.recv(&mut area) {
            if let Ok(entry) = serde_json::from_slice::<Entry>(&area[..length])
                && entries.get(&entry.key) < Some(&entry)
            {
                entries.insert(entry.key.clone(), entry);
            }
        }
        entries.retain(|key, entry| {
            store.read(|log| log.get(key)).is_ok_and(|stored| stored.as_ref() < Some(entry))
        });
        entries.values().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use test_support::scratch::Scratch;

    use super::*;

    #[test]
    fn the_newest_entry_of_a_user_counts_until_it_is_stored() {
        let folders = ["unstored-a", "unstored-b"].map(Scratch::new);
        let [here, there] = &folders.each_ref().map(|it| Store::open(it.path()).unwrap());
        let write = |key: &str, value: &str| {
            there.write(vec![(key.into(), Some(value.into()))]).unwrap();
            there.read(|log| log.get(key)).unwrap().unwrap()
        };
        let outbox = Outbox::new().unwrap();
        let inbox = Inbox { socket: outbox.far.try_clone().unwrap(), entries: Mutex::default() };
        let old = write("user/al@x", "old");
        let new = write("user/al@x", "new");
        outbox.send(&[new.clone(), old.clone(), write("secret", "no user")]);
        assert_eq!(inbox.newer_than(here), std::slice::from_ref(&new));
        here.change(|log| log.put(1, &new)).unwrap();
        outbox.send(&[old]);
        assert_eq!(inbox.newer_than(here), []);
    }
}
