//! One office as it is in force. The file and the objects are its two sources, and an object counts
//! in place of an entry of the file with the same address.

use std::collections::BTreeMap;
use std::sync::Arc;

use telephone::Plan;

use crate::file::Entries;
use crate::{Address, Fields, Kind, Office};

/// Where an entry is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The entry is an object, or a part of one.
    Directory,
    /// The entry stands in the configuration file.
    File,
}

/// One entry of an office.
#[derive(Clone, Copy, Debug)]
pub struct Entry<'a> {
    /// Where the entry is kept.
    pub source: Source,
    /// The fields, with the secrets.
    pub fields: &'a Fields,
    /// The ETag of an object.
    pub version: Option<&'a str>,
}

/// The entries of one office, without its users.
#[derive(Clone, Debug)]
pub struct Model<'a> {
    /// The file's entries of all offices.
    pub filed: &'a Entries,
    /// The objects of this office.
    pub stored: Arc<Office>,
    /// How the office dials, which decides the order of its routes.
    pub plan: Plan,
    /// The operator's routes, if this is a tenant that follows them.
    pub followed: Option<Vec<Fields>>,
}

impl Model<'_> {
    /// The address of an entry of this office.
    #[must_use]
    pub fn address(&self, kind: Kind, name: &str) -> Address {
        Address::new(&self.stored.tenant, kind, name)
    }

    /// The entry that counts under a name. [`Self::routes`] also has the routes within a table.
    #[must_use]
    pub fn get(&self, kind: Kind, name: &str) -> Option<Entry<'_>> {
        if let Some(object) = self.stored.get(kind, name) {
            return Some(object.entry());
        }
        self.filed.get(&self.address(kind, name)).map(of_file)
    }

    /// The entries of one kind, by their names.
    #[must_use]
    pub fn of_kind(&self, kind: Kind) -> BTreeMap<&str, Entry<'_>> {
        let mut all = BTreeMap::new();
        for (address, fields) in self.filed.range(self.address(kind, "")..) {
            if address.tenant != self.stored.tenant || address.kind != kind {
                break;
            }
            all.insert(address.name.as_str(), of_file(fields));
        }
        for (name, object) in self.stored.of_kind(kind) {
            all.insert(name, object.entry());
        }
        all
    }
}

fn of_file(fields: &Fields) -> Entry<'_> {
    Entry { source: Source::File, fields, version: None }
}
