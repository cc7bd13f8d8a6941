//! The directory: a map that every host has in full, and that any of them may change at any time.
//!
//! A host keeps the newest [`Entry`] of each key in its [`Log`], in the order of their arrival
//! there. Two hosts take turns to send a [`Message`], which says how far its sender has read the
//! other log, and has the next page of its own. So a change costs the same at any size, and also
//! travels by way of a third host. A conversation must end when either host restarts.
//!
//! A log also has what came from other hosts, so each entry is offered to hosts that have it. A
//! large entry, such as a sound, is therefore announced first, and left out if the receiver has it.
//!
//! The caller runs each function in one transaction, and sends only what is committed.
//! Deliberately absent: a leader or a majority, because the last host must still take changes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// Positions follow the wall clock, so that a log which is restored from a backup uses none twice.
const POSITIONS_PER_MS: u64 = 1_000;

/// The span over which removals are dated while a clock is behind their entry. A tombstone has no
/// value, so only its time tells the removals of two hosts apart.
const TOMBSTONE_SPREAD_MS: u64 = 1_000;

/// Bytes of the entries that [`Pages`] holds back.
pub const HELD_BYTES_MAX: usize = 4 << 20;

/// One state of a key. Of two entries of a key, the greater one wins.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Entry {
    /// What the entry is about.
    pub key: String,
    /// Counts additions and removals, so that a removal beats any edit that has not seen it.
    pub generation: u64,
    /// The time of the last [`Weight::Heavy`] change in the history of this entry.
    pub heavy_ms: u64,
    /// The wall clock of the writer, or just after the entry that this one replaced there.
    pub time_ms: u64,
    /// `None` in a tombstone, which is kept for good.
    pub value: Option<String>,
}

/// The SHA-256 of an entry's version and value.
pub type Digest = [u8; 32];

impl Entry {
    /// The bytes of the key and the value.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.key.len() + self.value.as_ref().map_or(0, String::len)
    }

    /// The digest covers the value, because two hosts may give different edits one version.
    fn digest(&self) -> Digest {
        let mut hash = Sha256::new();
        for number in [self.generation, self.heavy_ms, self.time_ms] {
            hash.update(number.to_be_bytes());
        }
        if let Some(value) = &self.value {
            hash.update([1]);
            hash.update(value);
        }
        hash.finalize().into()
    }
}

/// Decides between two edits that have not seen each other, before their times do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Weight {
    /// An edit that loses to a concurrent plain edit: it is dated just after the entry it replaces.
    Light,
    /// Any edit.
    Plain,
    /// One that a later plain edit must not undo, such as a new password.
    Heavy,
}

/// The durable copy of one host.
pub trait Log {
    /// Why the disk has failed.
    type Error;

    /// An entry of more bytes is announced before it is sent, which costs one more round trip.
    const UNANNOUNCED_BYTES_MAX: usize;

    /// A number that no other log has, not even an earlier one of the same host.
    fn id(&self) -> u64;
    /// The highest position; 0 in an empty log.
    fn end(&self) -> Result<u64, Self::Error>;
    /// The entry of a key.
    fn get(&self, key: &str) -> Result<Option<Entry>, Self::Error>;
    /// The first entries behind a position, in their order; at least one, if there is one.
    fn after(&self, position: u64) -> Result<Vec<(u64, Entry)>, Self::Error>;
    /// Replaces the entry of a key.
    fn put(&mut self, position: u64, entry: &Entry) -> Result<(), Self::Error>;
    /// How far another log has been read; 0 if not at all.
    fn cursor(&self, log: u64) -> Result<u64, Self::Error>;
    /// Notes how far another log has been read.
    fn set_cursor(&mut self, log: u64, position: u64) -> Result<(), Self::Error>;
}

/// What two hosts send each other in turn.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Message {
    /// The sender's log.
    pub log: u64,
    /// The end of that log.
    pub end: u64,
    /// The receiver's log, and how far the sender has read it.
    pub cursor: Option<(u64, u64)>,
    /// The entries are those behind this position.
    pub after: u64,
    /// The position of the last of them.
    pub until: u64,
    /// The entries of the sender's log behind `after`, up to `until`. An announced entry is left
    /// out if the receiver's digest has shown that it already stores that entry.
    pub entries: Vec<Entry>,
    /// The keys of the large entries that follow the page.
    #[serde(default)]
    pub announced: Vec<String>,
    /// What the sender has under each key that the receiver has announced. The first message of
    /// a conversation has no map.
    #[serde(default)]
    pub digests: Option<BTreeMap<String, Option<Digest>>>,
}

impl Message {
    /// Whether its receiver has all that its sender has.
    #[must_use]
    pub fn is_last(&self) -> bool {
        self.until == self.end
    }

    /// Whether its sender runs a release before 0.5, which answers without digests.
    #[must_use]
    pub fn is_of_unsupported_release(&self) -> bool {
        self.cursor.is_some() && self.digests.is_none()
    }

    /// Whether its sender has read the receiver's log up to `end`.
    #[must_use]
    pub fn has_read(&self, end: u64) -> bool {
        self.cursor.is_some_and(|(_, position)| position >= end)
    }
}

/// Holds the pages of one conversation back until the last has come. So a host stores only what
/// another host has had as a whole, and never a part of one transaction.
#[derive(Debug, Default)]
pub struct Pages(Option<Message>);

impl Pages {
    /// Takes a page, and gives all pages as one message once they are to be merged. A host that is
    /// behind by more than [`HELD_BYTES_MAX`] catches up in several parts.
    pub fn add(&mut self, mut page: Message) -> Option<Message> {
        if let Some(mut earlier) = self.0.take() {
            page.after = page.after.min(earlier.after);
            earlier.entries.append(&mut page.entries);
            page.entries = earlier.entries;
        }
        let bytes: usize = page.entries.iter().map(Entry::bytes).sum();
        let is_blank = bytes == 0 && page.after == page.until;
        if page.is_last() || is_blank || bytes > HELD_BYTES_MAX {
            return Some(page);
        }
        self.0 = Some(page);
        None
    }
}

/// Sets a key, or removes it. The new entry beats all that this host has seen.
pub fn write<L: Log>(
    log: &mut L,
    now_ms: u64,
    key: &str,
    value: Option<String>,
    weight: Weight,
) -> Result<(), L::Error> {
    write_from_generation(log, now_ms, key, value, weight, 0)
}

/// Like [`write()`], but the entry has at least `generation_min`. So it also beats entries of a
/// lower generation that this host has not seen yet.
pub fn write_from_generation<L: Log>(
    log: &mut L,
    now_ms: u64,
    key: &str,
    value: Option<String>,
    weight: Weight,
    generation_min: u64,
) -> Result<(), L::Error> {
    // An unknown key counts as present, because a site's own file of users may have it.
    let (generation, heavy_ms, time_ms, was_present) = log
        .get(key)?
        .map_or((0, 0, 0, true), |it| (it.generation, it.heavy_ms, it.time_ms, it.value.is_some()));
    let generation = generation.max(generation_min);
    let generation = generation.saturating_add((was_present != value.is_some()).into());
    let mut earliest_ms = time_ms.saturating_add(1);
    if value.is_none() && now_ms < time_ms {
        earliest_ms = earliest_ms.saturating_add(now_ms % TOMBSTONE_SPREAD_MS);
    }
    let time_ms = if weight == Weight::Light { earliest_ms } else { now_ms.max(earliest_ms) };
    let heavy_ms = if weight == Weight::Heavy { time_ms } else { heavy_ms };
    append(log, now_ms, &Entry { key: key.into(), generation, heavy_ms, time_ms, value })
}

fn append<L: Log>(log: &mut L, now_ms: u64, entry: &Entry) -> Result<(), L::Error> {
    log.put((log.end()? + 1).max(now_ms * POSITIONS_PER_MS), entry)
}

/// Whether a log needs a new id at its host's start. Positions that a wrong clock has sent ahead
/// only count up, so after a snapshot they would be used again, and the others would skip them.
pub fn is_ahead_of_clock<L: Log>(log: &L, now_ms: u64) -> Result<bool, L::Error> {
    Ok(log.end()? / POSITIONS_PER_MS > now_ms)
}

/// The next message for the host from which `heard` has come last.
pub fn offer<L: Log>(log: &L, heard: Option<&Message>) -> Result<Message, L::Error> {
    let mut message = Message { log: log.id(), end: log.end()?, ..Message::default() };
    let Some(heard) = heard else { return Ok(message) };
    let read = if heard.until > 0 { heard.until } else { log.cursor(heard.log)? };
    message.cursor = Some((heard.log, read));
    let mut digests = BTreeMap::new();
    for key in &heard.announced {
        digests.insert(key.clone(), log.get(key)?.as_ref().map(Entry::digest));
    }
    message.digests = Some(digests);
    if let Some((_, position)) = heard.cursor.filter(|(id, _)| *id == log.id()) {
        // A cursor beyond the end is from before this log was restored.
        message.after = if position > message.end { 0 } else { position };
        add_page(log, heard, &mut message)?;
    }
    Ok(message)
}

/// What the receiver of a page has said about one of its entries.
enum Need {
    /// The entry is sent: it is small, or the receiver lacks it.
    Send,
    /// The receiver has this very entry.
    Skip,
    /// The entry is large, and the receiver has not been asked yet.
    Announce,
}

fn need_of<L: Log>(entry: &Entry, heard: &Message) -> Need {
    if entry.bytes() <= L::UNANNOUNCED_BYTES_MAX {
        return Need::Send;
    }
    match heard.digests.as_ref().and_then(|digests| digests.get(&entry.key)) {
        None => Need::Announce,
        Some(Some(digest)) if *digest == entry.digest() => Need::Skip,
        Some(_) => Need::Send,
    }
}

/// Adds the entries behind `message.after`, up to the first one that has to be announced.
fn add_page<L: Log>(log: &L, heard: &Message, message: &mut Message) -> Result<(), L::Error> {
    message.until = message.after;
    for (position, entry) in log.after(message.after)? {
        if !message.announced.is_empty() {
            // The page has ended, and all the large entries of the next one share a round trip.
            if entry.bytes() > L::UNANNOUNCED_BYTES_MAX {
                message.announced.push(entry.key);
            }
            continue;
        }
        match need_of::<L>(&entry, heard) {
            Need::Send => message.entries.push(entry),
            Need::Skip => {}
            Need::Announce => {
                message.announced.push(entry.key);
                continue;
            }
        }
        message.until = position;
    }
    Ok(())
}

/// Keeps what is newer in a message of another host.
pub fn merge<L: Log>(log: &mut L, now_ms: u64, message: &Message) -> Result<(), L::Error> {
    for entry in &message.entries {
        if log.get(&entry.key)?.is_none_or(|known| known < *entry) {
            append(log, now_ms, entry)?;
        }
    }
    // Earlier pages lack the keys that have moved behind them. If that log were restored now, those
    // would be back in their old places, so only a whole reading outlasts the conversation.
    if message.after < message.until && message.is_last() {
        log.set_cursor(message.log, message.until)?;
    }
    Ok(())
}
