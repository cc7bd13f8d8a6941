//! Looks up among the objects what the file names and does not have.

use std::collections::BTreeMap;

use office::{Address, Kind};

use super::Catalog;
use crate::Mistake;
use crate::sections::destinations;
use crate::sections::open_names::{Named, OpenName};

impl Catalog {
    /// The mistakes of the names that neither the file nor an object has.
    pub fn unresolved(&self) -> Vec<Mistake> {
        let mut offices = BTreeMap::new();
        let mut mistakes = Vec::new();
        for OpenName { text, line, named, office } in &self.file.open_names {
            let built = offices.entry(office).or_insert_with(|| {
                let built = self.built(office).office?;
                Some((destinations::resolver(&built), built))
            });
            let (what, remedy) = match (named, built) {
                (Named::NextHop, Some((_, office))) if office.trunk(text).is_none() => (
                    format!("`{text}` is no trunk that these routes may use"),
                    "name a trunk of this office or a shared one, or write \"host:port\"".into(),
                ),
                (Named::Destination, Some((resolver, office))) => {
                    let Some(remedy) = destinations::lack(office, resolver, text) else { continue };
                    (format!("no caller can be sent to `{text}`"), remedy)
                }
                (Named::Trunk, _) if !self.trunks_by_name.contains_key(text) => (
                    format!("there is no peer or trunk {text:?}"),
                    "write a name that `rehome trunks list` shows, or that of a [[peer]]".into(),
                ),
                (_, None) => (
                    format!("there is no tenant {office:?}"),
                    "write a domain that `rehome tenants list` shows".into(),
                ),
                _ => continue,
            };
            mistakes.push(Mistake { file: self.file.source.name(), line: *line, what, remedy });
        }
        mistakes
    }

    /// The unresolved names of `next` that are not unresolved now. What a merge has left must not
    /// block the next change.
    pub fn newly_unresolved(&self, next: &Self) -> Vec<Mistake> {
        let known = self.unresolved();
        let mut mistakes = next.unresolved();
        mistakes.retain(|new| known.iter().all(|old| old.what != new.what));
        mistakes
    }

    /// The line at which the file needs an object outside any office. The check of an office finds
    /// the other uses.
    pub(super) fn line_that_needs(&self, object: &Address) -> Option<usize> {
        let needs_it = |name: &&OpenName| match (name.named, object.kind) {
            (Named::Tenant, Kind::Tenant) => name.office == object.tenant,
            (Named::Trunk, Kind::Trunk) => name.text == object.name,
            _ => false,
        };
        self.file.open_names.iter().find(needs_it).map(|name| name.line)
    }
}
