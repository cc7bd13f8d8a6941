//! Refuses a restored file that would lift a lock, revive a token or bring an erased tenant back.
//!
//! A file is restored whole or not at all, so nothing can be left out of it as of the objects.

use std::collections::BTreeMap;

use admin_api::ObjectChange;
use node_stores::offices::{Backup, Offices};
use office::file::Entries;
use office::history::Change;
use office::undo::Permits;
use office::{Address, Fields, Kind};

use crate::Outcome;

const TOKEN: &str = "token_sha256";

pub(super) fn check(
    (present, restored): (&str, &str),
    (offices, backup): (&Offices, &Backup),
    permits: Permits,
) -> Outcome {
    let present = entries(present);
    let mut former = Former { offices, histories: BTreeMap::new() };
    let mut objections = Vec::new();
    for (address, earlier) in entries(restored) {
        let tenant = &address.tenant;
        let office = offices.catalog.office(tenant);
        if address.kind == Kind::Tenant && office.life.number > backup.life_of(tenant) {
            if present.contains_key(&address) || office.get(Kind::Tenant, "").is_some() {
                objections.push(format!("give {tenant} back to a former customer"));
            } else if !permits.erased {
                objections.push(format!("bring back the erased {tenant} (`--also erased`)"));
            }
        }
        let last = match present.get(&address) {
            Some(now) => {
                Last { fields: now.clone(), has_other_token: now.get(TOKEN) != earlier.get(TOKEN) }
            }
            None => former.last(&address)?,
        };
        let lifts = |field| is_true(&last.fields, field) && !is_true(&earlier, field);
        if !permits.locks && (lifts("locked") || lifts("suspended")) {
            objections.push(format!("lift the lock or suspension of {address} (`--also locks`)"));
        }
        if !permits.tokens && last.has_other_token && earlier.contains_key(TOKEN) {
            objections.push(format!("revive a token of {address} (`--also tokens`)"));
        }
    }
    if objections.is_empty() {
        return Ok(());
    }
    Err(format!(
        "the file of this export would {}\n  remedy: add the option if you mean that, or restore \
         objects with --only",
        objections.join(", and ")
    ))
}

/// An entry as it is, or as it was when it left the file.
#[derive(Default)]
struct Last {
    fields: Fields,
    has_other_token: bool,
}

/// What the history knows of entries that have left the file.
struct Former<'a> {
    offices: &'a Offices,
    /// The changes of the file by their domains, the newest first.
    histories: BTreeMap<String, Vec<ObjectChange>>,
}

impl Former<'_> {
    fn last(&mut self, address: &Address) -> Outcome<Last> {
        let tenant = &address.tenant;
        if !self.histories.contains_key(tenant) {
            let page = self.offices.changes(tenant, Change::is_outside, None, usize::MAX)?;
            self.histories.insert(tenant.clone(), page.changes);
        }
        let path = address.to_string();
        let mut last = Last::default();
        for change in self.histories[tenant].iter().rev().filter(|change| change.path == path) {
            match (&change.before, &change.after) {
                (Some(before), None) => last.fields.clone_from(before),
                // The history has no token to compare, so any exchange counts.
                (Some(_), Some(_)) => {
                    last.has_other_token |= change.secrets.contains(&TOKEN.into())
                }
                (None, _) => {}
            }
        }
        Ok(last)
    }
}

/// The tenants and the users of a file.
fn entries(text: &str) -> Entries {
    let values: toml::Table = text.parse().unwrap_or_default();
    let mut all = office::file::users(&values);
    all.extend(office::file::listed_entries(values));
    all.retain(|address, _| matches!(address.kind, Kind::Tenant | Kind::User));
    all
}

fn is_true(fields: &Fields, field: &str) -> bool {
    fields.get(field) == Some(&true.into())
}
