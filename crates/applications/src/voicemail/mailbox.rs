//! How a box lies in the storage. No object is ever changed, so two sites cannot disagree on one.
//!
//! ```text
//! voicemail/bob@example.com/1798174800000-5f3a09c1-alice.wav         a message: when, call, from
//! voicemail/bob@example.com/1798174800000-5f3a09c1-alice.wav.heard   empty: Bob has heard it
//! voicemail/bob@example.com/greeting-1798170000000.wav               the newest one is played
//! ```

use std::collections::BTreeSet;
use std::time::SystemTime;

use office::life::Life;

use crate::ring::Address;

/// Bytes of the caller's name in an id.
pub(super) const FROM_BYTES_MAX: usize = 32;
/// Bytes of an id, and of a prefix. Together with an ending they fit into a key.
const ID_BYTES_MAX: usize = 56;
const PREFIX_BYTES_MAX: usize = 189;
const SOUND: &str = ".wav";
const MARK: &str = ".wav.heard";
/// What the names of greetings begin with. A list has them behind all messages.
pub(super) const GREETING: &str = "greeting-";

/// What the keys of a user's box begin with; `None` if the address is too long to have one.
/// `life` is that of the user's tenant.
#[must_use]
pub fn prefix(owner: &Address, life: Life) -> Option<String> {
    let [name, domain] = [&owner.name, &owner.domain].map(|it| escaped(it, usize::MAX));
    Some(format!("voicemail/{name}@{domain}{}/", life.suffix()))
        .filter(|prefix| prefix.len() <= PREFIX_BYTES_MAX)
}

/// The owner of an object in a box, the number of the tenant's life, and the object's name.
#[must_use]
pub fn owner_of(key: &str) -> Option<(Address, u32, &str)> {
    let (owner, object) = key.strip_prefix("voicemail/")?.split_once('/')?;
    let (name, tenant) = owner.split_once('@')?;
    let (domain, life) = office::life::of_id(tenant)?;
    Some((Address { name: unescaped(name)?, domain: unescaped(domain)? }, life, object))
}

/// When the message was left that an object of a box is the recording or the mark of.
#[must_use]
pub fn left_ms(name: &str) -> Option<u64> {
    name.split_once('-')?.0.parse().ok()
}

/// Whether an object of a box belongs to a former user; see [`office::notes::Mailbox`].
#[must_use]
pub fn is_detached(name: &str, since_ms: u64) -> bool {
    let made_ms = match name.strip_prefix(GREETING) {
        Some(rest) => rest.trim_end_matches(SOUND).parse().ok(),
        None => left_ms(name),
    };
    made_ms.unwrap_or(0) < since_ms
}

/// The name of the recording of a message.
#[must_use]
pub fn sound_of(id: &str) -> String {
    format!("{id}{SOUND}")
}

/// The name of the object that says that a message was heard.
#[must_use]
pub fn mark_of(id: &str) -> String {
    format!("{id}{MARK}")
}

pub(super) fn new_greeting(now: SystemTime) -> String {
    format!("{GREETING}{:013}{SOUND}", ms(now))
}

/// A message in a box.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// Its name in the box.
    pub id: String,
    /// When it was left, in milliseconds of the Unix clock.
    pub left_ms: u64,
    /// Who left it.
    pub from: String,
    /// Whether the owner has heard it to its end.
    pub is_heard: bool,
}

impl Message {
    pub(super) fn new_id(now: SystemTime, call: &str, from: &str) -> String {
        let call: String = call.chars().filter(char::is_ascii_alphanumeric).take(8).collect();
        format!("{:013}-{call}-{}", ms(now), escaped(from, FROM_BYTES_MAX))
    }

    fn of(id: &str, is_heard: bool) -> Option<Self> {
        let (left, rest) = id.split_once('-').filter(|_| id.len() <= ID_BYTES_MAX)?;
        let from = unescaped(rest.split_once('-')?.1)?;
        Some(Self { id: id.into(), left_ms: left.parse().ok()?, from, is_heard })
    }
}

/// What is in a box.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Contents {
    /// The oldest one first.
    pub messages: Vec<Message>,
    /// The name of the owner's greeting.
    pub greeting: Option<String>,
    /// The names of older greetings, and of the marks of deleted messages.
    pub leftovers: Vec<String>,
}

impl Contents {
    /// From the names of the objects behind the prefix. Those of other forms are passed over.
    pub fn of<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let names: BTreeSet<&str> = names.into_iter().collect();
        let mut contents = Self::default();
        for &name in &names {
            if name.starts_with(GREETING) && name.ends_with(SOUND) {
                contents.leftovers.extend(contents.greeting.replace(name.into()));
            } else if let Some(id) = name.strip_suffix(SOUND) {
                contents.messages.extend(Message::of(id, names.contains(&*mark_of(id))));
            } else if name.strip_suffix(MARK).is_some_and(|id| !names.contains(&*sound_of(id))) {
                contents.leftovers.push(name.into());
            }
        }
        contents
    }
}

fn ms(time: SystemTime) -> u128 {
    time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_millis()
}

/// As many characters as fit, with `=XX` for each byte that a key cannot have there.
fn escaped(text: &str, bytes_max: usize) -> String {
    let mut all = String::new();
    for c in text.chars() {
        let is_plain =
            c.is_ascii_alphanumeric() || "-_+".contains(c) || c == '.' && !all.is_empty();
        let one = match is_plain {
            true => c.to_string(),
            false => c.to_string().bytes().map(|byte| format!("={byte:02X}")).collect(),
        };
        if all.len() + one.len() > bytes_max {
            break;
        }
        all.push_str(&one);
    }
    all
}

fn unescaped(text: &str) -> Option<String> {
    let mut parts = text.split('=');
    let mut bytes = Vec::from(parts.next()?);
    for part in parts {
        let (digits, plain) = part.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(digits, 16).ok()?);
        bytes.extend(plain.bytes());
    }
    String::from_utf8(bytes).ok()
}

#[cfg(test)]
mod tests;
