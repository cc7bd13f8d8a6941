//! The outbox of all hosts, and whose turn it is to send from it.
//!
//! ```text
//! mail/waiting/ID    a letter
//! mail/done/ID       empty: that letter was dealt with, whoever adds it again
//! mail/senders/NAME  the flag of a process that sends, with a count that rises
//! ```
//!
//! A process raises its flag, and then looks for others. A put returns when both sites have it, so
//! of two processes at least one sees the other, and gives way.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use node_base::clock::wall_time;
use node_clients::failure::Failure;
use node_stores::objects::Storage;

use super::letter::{Letter, TRIED_FOR_MS};

const WAITING: &str = "mail/waiting/";
const DONE: &str = "mail/done/";
const SENDERS: &str = "mail/senders/";
/// A flag that has not changed for so long is that of a dead process.
pub(super) const FLAG_LASTS: Duration = Duration::from_secs(120);

pub(super) struct Outbox {
    pub(super) storage: Storage,
    /// The key of this process's flag.
    flag: String,
}

/// What a process remembers of the flags.
#[derive(Default)]
pub(super) struct Flags {
    raised: u64,
    /// Each other flag, with its content and the time since which it has that.
    seen: BTreeMap<String, (Bytes, Duration)>,
}

impl Outbox {
    pub(super) fn new(storage: Storage, name: &str) -> Self {
        Self { storage, flag: format!("{SENDERS}{name}") }
    }

    pub(super) async fn add(&self, letter: &Letter) -> Result<(), Failure> {
        let content = serde_json::json!(letter).to_string();
        self.storage.put(&format!("{WAITING}{}", letter.id()), content.into()).await
    }

    /// The ids of the letters, the oldest first.
    pub(super) async fn waiting(&self) -> Result<Vec<String>, Failure> {
        let mut all = self.storage.list_all(WAITING).await?;
        all.sort_by_key(|object| object.stored_ms);
        Ok(all.iter().filter_map(|it| it.key.strip_prefix(WAITING)).map(str::to_owned).collect())
    }

    /// `None` if there is nothing to send for this id.
    pub(super) async fn letter(&self, id: &str) -> Result<Option<Letter>, Failure> {
        if self.storage.get(&format!("{DONE}{id}")).await?.is_some() {
            return Ok(None);
        }
        let content = self.storage.get(&format!("{WAITING}{id}")).await?;
        Ok(content.and_then(|json| serde_json::from_slice(&json).ok()))
    }

    pub(super) async fn mark(&self, id: &str) -> Result<(), Failure> {
        self.storage.put(&format!("{DONE}{id}"), Bytes::new()).await
    }

    pub(super) async fn remove(&self, id: &str) -> Result<(), Failure> {
        self.storage.delete(&format!("{WAITING}{id}")).await
    }

    /// Deletes the marks of letters that are too old to be added again.
    pub(super) async fn sweep(&self) -> Result<(), Failure> {
        let oldest_ms = wall_time().0.saturating_sub(TRIED_FOR_MS + 86_400_000);
        // One list of all marks could be longer than the storage allows.
        for digit in 0..16 {
            for mark in self.storage.list_all(&format!("{DONE}{digit:x}")).await? {
                if mark.stored_ms.is_some_and(|stored_ms| stored_ms < oldest_ms) {
                    self.storage.delete(&mark.key).await?;
                }
            }
        }
        Ok(())
    }

    /// Whether this process may send one mail now. [`Self::end_turn`] follows in either case.
    pub(super) async fn take_turn(
        &self,
        flags: &mut Flags,
        now: Duration,
    ) -> Result<bool, Failure> {
        flags.raised += 1;
        self.storage.put(&self.flag, flags.raised.to_string().into()).await?;
        let mut living = BTreeMap::new();
        for other in self.storage.list_all(SENDERS).await? {
            if other.key == self.flag {
                continue;
            }
            let Some(content) = self.storage.get(&other.key).await? else { continue };
            let since = match flags.seen.get(&other.key) {
                Some((known, since)) if *known == content => *since,
                Some(_) | None => now,
            };
            if now < since + FLAG_LASTS {
                living.insert(other.key, (content, since));
            } else {
                self.storage.delete(&other.key).await?;
            }
        }
        flags.seen = living;
        Ok(flags.seen.is_empty())
    }

    pub(super) async fn end_turn(&self) -> Result<(), Failure> {
        self.storage.delete(&self.flag).await
    }
}
