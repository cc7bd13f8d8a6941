//! The members of a group and the agents of a queue, which are written as `11` or as `user:11`.
//!
//! A plain number that no user has goes to the routes, where a carrier's announcement could take
//! every caller. `user:11` cannot leave the office, so no concurrent change may make it plain.
//!
//! An extension that a user loses therefore gets a note, such as `note/acme.example/0/member/11`.
//! While that note says `left`, no group or queue of the office has it as a plain member: see
//! [`crate::departure`]. Whoever writes it plainly after that means an outside number, and the note
//! then says `used`.

use std::collections::BTreeSet;

use directory::Weight;
use serde_json::Value;

use crate::ledger::owner;
use crate::life::Life;
use crate::notes::NOTE;
use crate::{Fields, Kind, Ledger};

/// The fields that list the members of a group and the agents of a queue.
pub const FIELDS: [&str; 2] = ["members", "agents"];
/// The kinds of objects that have those fields.
pub(crate) const KINDS: [Kind; 2] = [Kind::Group, Kind::Queue];
/// The note of an extension that a user has lost.
const LEFT: &str = "left";
/// The note of an extension that has been written plainly since.
const USED: &str = "used";
/// So many notes of an office are kept. A note is needed only until all hosts have met.
const NOTES_MAX: usize = 4096;

/// Whether a member names no kind, and is no public number.
#[must_use]
pub fn is_plain(name: &str) -> bool {
    !name.contains([':', '+'])
}

/// The members or agents of an object that are plain.
#[must_use]
pub fn plain(fields: &Fields) -> BTreeSet<&str> {
    let mut names = BTreeSet::new();
    for list in FIELDS.iter().filter_map(|field| fields.get(*field)?.as_array()) {
        names.extend(list.iter().filter_map(Value::as_str));
    }
    names.retain(|name| is_plain(name));
    names
}

/// Writes the members or agents with these plain names as users.
pub fn name_as_users(fields: &mut Fields, names: &BTreeSet<String>) {
    for field in FIELDS {
        let Some(list) = fields.get_mut(field).and_then(Value::as_array_mut) else { continue };
        for name in names {
            let Some(place) = list.iter().position(|member| member == name) else { continue };
            let user = Value::from(format!("user:{name}"));
            // An object that names a member twice would be broken.
            if list.contains(&user) {
                list.remove(place);
            } else {
                list[place] = user;
            }
        }
    }
}

/// Whether a key is that of the note of an extension.
#[must_use]
pub fn is_note(key: &str) -> bool {
    let Some((tenant, life)) = owner(key, &[NOTE]) else { return false };
    key.starts_with(&prefix_in(tenant, life))
}

/// Notes that users of an office have lost these extensions.
pub(crate) fn note_loss<L: Ledger>(
    ledger: &mut L,
    now_ms: u64,
    tenant: &str,
    extensions: &BTreeSet<String>,
) -> Result<(), L::Error> {
    let prefix = prefix(ledger, tenant)?;
    for extension in extensions.iter().filter(|name| is_plain(name)) {
        let key = format!("{prefix}{extension}");
        directory::write(ledger, now_ms, &key, Some(LEFT.into()), Weight::Plain)?;
    }
    Ok(())
}

/// Notes that the plain members of an object are meant so, although users have lost those names.
pub(crate) fn note_use<L: Ledger>(
    ledger: &mut L,
    now_ms: u64,
    tenant: &str,
    fields: &Fields,
) -> Result<(), L::Error> {
    for name in leavers(ledger, tenant, fields)? {
        let key = format!("{}{name}", prefix(ledger, tenant)?);
        // The note is light, so that it loses if another user leaves that extension meanwhile.
        directory::write(ledger, now_ms, &key, Some(USED.into()), Weight::Light)?;
    }
    Ok(())
}

/// The plain members of an object whose notes say that they have left.
pub(crate) fn leavers<L: Ledger>(
    ledger: &L,
    tenant: &str,
    fields: &Fields,
) -> Result<BTreeSet<String>, L::Error> {
    let prefix = prefix(ledger, tenant)?;
    let mut names = BTreeSet::new();
    for name in plain(fields) {
        let note = ledger.get(&format!("{prefix}{name}"))?.and_then(|entry| entry.value);
        if note.as_deref() == Some(LEFT) {
            names.insert(name.to_owned());
        }
    }
    Ok(names)
}

/// Forgets the oldest notes of an office, by a rule that is the same at all hosts.
pub(crate) fn trim<L: Ledger>(ledger: &mut L, tenant: &str) -> Result<(), L::Error> {
    let prefix = prefix(ledger, tenant)?;
    ledger.forget_oldest(&prefix, NOTES_MAX * LEFT.len()).map(drop)
}

fn prefix<L: Ledger>(ledger: &L, tenant: &str) -> Result<String, L::Error> {
    Ok(prefix_in(tenant, Life::read(ledger, tenant)?.number))
}

fn prefix_in(tenant: &str, life: u32) -> String {
    format!("{NOTE}{tenant}/{life}/member/")
}
