//! Writes a plain `11` among the members of a group or the agents of a queue as `user:11`.
//!
//! A plain number that no user has goes to the routes, where a carrier's announcement could take
//! every caller. `user:11` cannot leave the office.

use std::collections::BTreeSet;

use office::history::{self, Author};
use office::{Address, Fields, Object};
use serde_json::Value;

use crate::directory::Tables;

const FIELDS: [&str; 2] = ["members", "agents"];

/// Whether a destination in this field of an object is written as a user once that user is gone.
pub(super) fn is_plain_member(field: &str, text: &str) -> bool {
    FIELDS.contains(&field) && is_plain(text)
}

fn is_plain(name: &str) -> bool {
    !name.contains([':', '+'])
}

/// The members or agents of an object that name no kind, and are no public numbers.
pub(crate) fn plain(fields: &Fields) -> BTreeSet<&str> {
    let mut names = BTreeSet::new();
    for list in FIELDS.iter().filter_map(|field| fields.get(*field)?.as_array()) {
        names.extend(list.iter().filter_map(Value::as_str));
    }
    names.retain(|name| is_plain(name));
    names
}

/// Writes the members or agents with these plain names as users.
pub(crate) fn name_as_users(fields: &mut Fields, names: &BTreeSet<String>) {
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

/// A group or a queue, and the plain names of its members who are removed or renumbered.
pub(super) struct Leaving {
    pub(super) object: Address,
    pub(super) names: BTreeSet<String>,
}

impl Leaving {
    /// Stores the object with these members as users. It may have changed since the plan was made.
    pub(super) fn write(&self, log: &mut Tables<'_>, author: &Author) -> rusqlite::Result<()> {
        let Some(old) = Object::read(log, &self.object)? else { return Ok(()) };
        let mut new = old.clone();
        name_as_users(&mut new.fields, &self.names);
        if new != old {
            history::write(log, author, &self.object, Some(&new))?;
        }
        Ok(())
    }
}
