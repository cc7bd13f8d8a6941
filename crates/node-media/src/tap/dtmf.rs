//! The keys that phones have pressed lately (RFC 4733), from the relay's `--dtmf-log-dest`.
//!
//! Reading keys does not remove them, since the engine that asked may die before it has stored the
//! reply.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Mutex;
use std::time::Duration;

use call::media::order::Done;
use serde::Deserialize;
use tokio::sync::watch;
use tokio::time::Instant;

use super::counters;
use super::task::lock;

/// By the numbers of their events (RFC 4733 §3.2).
pub(super) const NAMES: &[u8] = b"0123456789*#ABCD";
const KEPT_FOR: Duration = Duration::from_secs(120);
/// A report that follows one of the same key within this time is a repetition. Some senders give
/// each repeated end packet a new timestamp, and the relay then reports each. Two real presses are
/// at least 80 ms apart: 40 ms of tone and 40 ms of pause (ITU-T Q.24).
const REPEATED_WITHIN: Duration = Duration::from_millis(60);
/// Of one party; the oldest is dropped.
const KEYS_MAX: usize = 64;
/// Parties whose keys are kept though nobody has asked.
const PARTIES_MAX: usize = 16_384;
/// Bytes of session and tag.
const NAME_BYTES_MAX: usize = 256;

#[derive(Deserialize)]
struct Logged {
    callid: String,
    source_tag: String,
    event: usize,
}

struct Key {
    cursor: u64,
    /// When the relay has last reported this press.
    at: Instant,
    name: char,
}

type Pressed = watch::Sender<VecDeque<Key>>;

#[derive(Default)]
pub(super) struct Keys {
    by_party: Mutex<BTreeMap<(String, String), Pressed>>,
    /// The highest cursor that was given out or asked with.
    cursor: Mutex<u64>,
}

impl Keys {
    /// Takes a line of the relay's log that has arrived `now`; `None` if it is none.
    pub(super) fn note(&self, now: Instant, line: &[u8]) -> Option<()> {
        let Logged { callid, source_tag, event } = serde_json::from_slice(line).ok()?;
        let mut by_party = lock(&self.by_party);
        let fits = callid.len() + source_tag.len() <= NAME_BYTES_MAX;
        let party = (callid, source_tag);
        let has_room = fits && (by_party.len() < PARTIES_MAX || by_party.contains_key(&party));
        let Some(name) = NAMES.get(event).filter(|_| has_room) else {
            counters::KEYS_DROPPED.count();
            return Some(());
        };
        // The wall clock makes it grow over a restart.
        let mut cursor = lock(&self.cursor);
        *cursor = cursor.saturating_add(1).max(node_base::clock::wall_time().0);
        let name = char::from(*name);
        by_party.entry(party).or_default().send_if_modified(|keys| {
            if let Some(last) = keys.back_mut()
                && last.name == name
                && now.duration_since(last.at) < REPEATED_WITHIN
            {
                last.at = now;
                return false;
            }
            if keys.len() == KEYS_MAX {
                keys.pop_front();
                counters::KEYS_DROPPED.count();
            }
            keys.push_back(Key { cursor: *cursor, at: now, name });
            counters::KEYS.count();
            true
        });
        Some(())
    }

    /// Waits for keys that were pressed `after` a cursor, and at most `back` before now.
    pub(super) async fn wait(&self, session: &str, tag: &str, after: u64, back: Duration) -> Done {
        let asked_at = Instant::now();
        let mut pressed = {
            let mut by_party = lock(&self.by_party);
            // The cursor may be of a tap whose clock was ahead of this one.
            let mut cursor = lock(&self.cursor);
            *cursor = after.max(*cursor);
            by_party.entry((session.into(), tag.into())).or_default().subscribe()
        };
        let is_wanted = |key: &Key| key.cursor > after && asked_at.duration_since(key.at) <= back;
        let keys = pressed.wait_for(|keys| keys.back().is_some_and(is_wanted)).await;
        let keys = keys.expect("a party that is waited for is not pruned");
        Done {
            digits: keys.iter().filter(|key| is_wanted(key)).map(|key| key.name).collect(),
            cursor: keys.back().map_or(after, |key| key.cursor),
            ..Done::default()
        }
    }

    pub(super) fn prune(&self) {
        lock(&self.by_party).retain(|_, pressed| {
            pressed.receiver_count() > 0
                || pressed.borrow().back().is_some_and(|key| key.at.elapsed() < KEPT_FOR)
        });
    }
}
