//! Writes a plain `11` among the members of a group or the agents of a queue as `user:11`.
//!
//! A plain number that no user has goes to the routes, where a carrier's announcement could take
//! every caller. `user:11` cannot leave the office.

use std::collections::{BTreeMap, BTreeSet};

use office::history::{self, Author};
use office::{Address, Fields, OPERATOR, Object, Office, Step};
use serde_json::Value;

use super::Manager;
use super::aftermath::office_of;
use super::judging::lost_extensions;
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
    object: Address,
    names: BTreeSet<String>,
}

/// Finds the groups and queues that name a lost extension plainly, and that no step writes.
pub(super) fn leaving(
    users: &Manager,
    steps: &[Step],
    loses_nothing: impl Fn(&Step) -> bool,
) -> Vec<Leaving> {
    let Some(store) = &users.replicated else { return Vec::new() };
    let mut gone: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for step in steps {
        let address = &step.address;
        let lost = lost_extensions(step);
        if lost.is_empty() || loses_nothing(step) {
            continue;
        }
        let office = office_of(&users.domains, &address.tenant);
        // The operator's plain names mean the users of its first domain.
        let is_meant = office != OPERATOR
            || users.domains.first().is_some_and(|it| it.eq_ignore_ascii_case(&address.tenant));
        if is_meant {
            gone.entry(office).or_default().extend(lost);
        }
    }
    let written: BTreeSet<_> = steps.iter().map(|step| &step.address).collect();
    let mut all = Vec::new();
    for (tenant, extensions) in gone {
        // A directory that cannot be read has its own alarm.
        let Ok(office) = store.read(|log| Office::read(log, tenant)) else { continue };
        for ((kind, name), object) in &office.objects {
            let plain = plain(&object.fields);
            let names: BTreeSet<_> =
                plain.intersection(&extensions).map(|name| (*name).to_owned()).collect();
            let object = Address::new(tenant, *kind, name);
            if !names.is_empty() && !written.contains(&object) {
                all.push(Leaving { object, names });
            }
        }
    }
    all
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
