//! Writes the extension of a user who leaves as `user:11` in groups and queues: see
//! [`office::members`].

use std::collections::{BTreeMap, BTreeSet};

use office::history::{self, Author};
use office::members::{FIELDS, is_plain, name_as_users, plain};
use office::{Address, OPERATOR, Object, Office, Step};

use super::Manager;
use super::aftermath::office_of;
use super::judging::lost_extensions;
use crate::directory::Tables;

/// Whether a destination in this field of an object is written as a user once that user is gone.
pub(super) fn is_plain_member(field: &str, text: &str) -> bool {
    FIELDS.contains(&field) && is_plain(text)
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
