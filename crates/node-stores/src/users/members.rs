//! Writes the extension of a user who leaves as `user:11` in groups and queues: see
//! [`office::departure`].

use std::collections::{BTreeMap, BTreeSet};

use office::history::Author;
use office::members::{FIELDS, is_plain};
use office::{Address, Kind, OPERATOR, Step, departure};

use super::Manager;
use super::aftermath::office_of;
use super::judging::lost_extensions;
use crate::directory::{Store, Tables};

/// Whether a destination in this field of an object is written as a user once that user is gone.
pub(super) fn is_plain_member(field: &str, text: &str) -> bool {
    FIELDS.contains(&field) && is_plain(text)
}

/// The extensions that the removed or renumbered users of one office lose.
pub(super) struct Leaving {
    office: String,
    extensions: BTreeSet<String>,
    /// The objects that the same batch writes.
    written: BTreeSet<Address>,
}

/// Finds the extensions that these steps take from users.
pub(super) fn leaving(
    users: &Manager,
    steps: &[Step],
    loses_nothing: impl Fn(&Step) -> bool,
) -> Vec<Leaving> {
    let mut gone: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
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
            gone.entry(office).or_default().extend(lost.into_iter().map(str::to_owned));
        }
    }
    let mut written = BTreeSet::new();
    for step in steps.iter().filter(|step| step.address.kind != Kind::User) {
        written.insert(step.address.clone());
    }
    let mut all = Vec::new();
    for (office, extensions) in gone {
        all.push(Leaving { office: office.into(), extensions, written: written.clone() });
    }
    all
}

impl Leaving {
    /// Whether a group or a queue has one of the extensions as a plain member.
    pub(super) fn has_members(&self, store: &Store) -> bool {
        // A directory that cannot be read has its own alarm.
        store.read(|log| departure::has_any(log, &self.office, &self.extensions)).unwrap_or(false)
    }

    /// See [`departure::leave`].
    pub(super) fn write(&self, log: &mut Tables<'_>, author: &Author) -> rusqlite::Result<()> {
        departure::leave(log, author, &self.office, &self.extensions, &self.written)
    }
}
