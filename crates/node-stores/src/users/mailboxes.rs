//! An engine's copy of the notes that divide mailboxes between present and former users.

use std::collections::{BTreeSet, HashMap};

use node_base::clock::wall_time;
use node_config::Config;
use office::Address;
use office::notes::Mailbox;

use crate::directory::Store;

/// A start sets the lamps of the boxes that were detached so recently, in case of a crash.
const RECENT_MS: u64 = 86_400_000;

/// All keys are `name@domain`.
#[derive(Default)]
pub(super) struct Mailboxes {
    pub(super) since_ms: HashMap<String, u64>,
    /// The users who went missing from their source, and may come back.
    pub(super) awaited: BTreeSet<String>,
    /// The users whose lamps have to be set anew.
    pub(super) outdated: BTreeSet<String>,
}

impl Mailboxes {
    pub(super) fn set(&mut self, user: String, mailbox: &Mailbox) {
        if mailbox.awaits.is_some() {
            self.awaited.insert(user.clone());
        } else {
            self.awaited.remove(&user);
        }
        let is_outdated = match self.since_ms.insert(user.clone(), mailbox.since_ms) {
            Some(before) => before != mailbox.since_ms,
            None => wall_time().0.saturating_sub(mailbox.since_ms) < RECENT_MS,
        };
        if is_outdated {
            self.outdated.insert(user);
        }
    }
}

/// Reads [`Mailbox::since_ms`] of `name@domain` from the directory. This blocks.
pub fn mailbox_since_ms(config: &Config, user: &str) -> Result<u64, String> {
    let Some(folder) = crate::directory::offices::folder(config) else { return Ok(0) };
    Ok(Store::open(&folder)?.read(|log| Mailbox::read(log, &Address::of_user(user)))?.since_ms)
}
