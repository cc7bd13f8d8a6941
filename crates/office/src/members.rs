//! The members of a group and the agents of a queue, which are written as `11` or as `user:11`.
//!
//! A plain number that no user has goes to the routes, where a carrier's announcement could take
//! every caller. `user:11` cannot leave the office, so no concurrent change may make it plain.

use std::collections::BTreeSet;

use directory::Message;
use serde_json::Value;

use crate::history::{self, Author, Change};
use crate::{Address, Fields, Kind, Ledger, Object};

/// The fields that list the members of a group and the agents of a queue.
pub const FIELDS: [&str; 2] = ["members", "agents"];
/// The author of the changes that [`keep_named_users`] makes.
const BY_MERGE: &str = "a merge of concurrent changes";

/// Whether a member names no kind, and is no public number.
#[must_use]
pub fn is_plain(name: &str) -> bool {
    !name.contains([':', '+'])
}

fn all(fields: &Fields) -> BTreeSet<&str> {
    let mut names = BTreeSet::new();
    for list in FIELDS.iter().filter_map(|field| fields.get(*field)?.as_array()) {
        names.extend(list.iter().filter_map(Value::as_str));
    }
    names
}

/// The members or agents of an object that are plain.
#[must_use]
pub fn plain(fields: &Fields) -> BTreeSet<&str> {
    let mut names = all(fields);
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

/// Writes `11` as `user:11` again if a change that did so has lost against a concurrent one.
pub(crate) fn keep_named_users<L: Ledger>(
    ledger: &mut L,
    now_ms: u64,
    message: &Message,
) -> Result<(), L::Error> {
    let mut changed = BTreeSet::new();
    for entry in &message.entries {
        let address = history::object_of(&entry.key);
        changed.extend(address.filter(|it| matches!(it.kind, Kind::Group | Kind::Queue)));
    }
    for address in &changed {
        mend(ledger, now_ms, address)?;
    }
    Ok(())
}

fn mend<L: Ledger>(ledger: &mut L, now_ms: u64, address: &Address) -> Result<(), L::Error> {
    let Some(mut object) = Object::read(ledger, address)? else { return Ok(()) };
    if plain(&object.fields).is_empty() {
        return Ok(());
    }
    let changes = history::of_object(ledger, address)?;
    let mut names = BTreeSet::new();
    for name in plain(&object.fields) {
        if has_lost_its_kind(&changes, name) {
            names.insert(name.to_owned());
        }
    }
    if names.is_empty() {
        return Ok(());
    }
    name_as_users(&mut object.fields, &names);
    // With the winner's time, all hosts make the same version, and it overrules no later edit.
    let won_ms = changes.iter().filter(|it| !it.is_overruled).filter_map(Change::made_ms).max();
    let at_ms = won_ms.map_or(now_ms, |won_ms| now_ms.min(won_ms + 1));
    history::write(ledger, &Author { by: BY_MERGE.into(), at_ms }, address, Some(&object))?;
    Ok(())
}

/// Whether an overruled change has named a member as a user, and nobody has undone that on purpose.
fn has_lost_its_kind(changes: &[Change], name: &str) -> bool {
    let user = format!("user:{name}");
    let has = |fields: &Option<Fields>, member: &str| {
        fields.as_ref().is_some_and(|fields| all(fields).contains(member))
    };
    let mut lost_ms = None;
    let mut undone_ms = None;
    for change in changes {
        let is_named = has(&change.after, &user) && !has(&change.after, name);
        if change.is_overruled && is_named && has(&change.before, name) {
            lost_ms = lost_ms.max(change.made_ms());
        }
        if !change.is_overruled && !is_named && has(&change.before, &user) {
            undone_ms = undone_ms.max(change.made_ms());
        }
    }
    lost_ms > undone_ms
}
