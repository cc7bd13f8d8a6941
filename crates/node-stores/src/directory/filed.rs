//! Gives the entries of a configuration file the history and the lives that objects have, by
//! comparing each file with the one before.

use std::collections::{BTreeMap, BTreeSet};

use directory::Weight;
use node_base::clock::wall_time;
use node_config::Config;
use node_config::source::applied::digest;
use office::history::{self, Author, Change};
use office::{Address, Fields, Kind, Mistake, OPERATOR, Object, succession};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Settings, Store, Tables};

/// The key of what a lone node has last seen of its file, which can change while it is stopped.
const LAST_SEEN: &str = "filed";
/// The sections whose values the history shows, as fields of the operator's office. Any other may
/// hold a secret, so the history only names it.
const SHOWN_SECTIONS: [&str; 5] = ["b2bua", "country", "edition", "next_hops", "ring"];

/// The entries of a file, under the addresses that objects in their place would have.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Filed(BTreeMap<Address, Entry>);

#[derive(Default, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    fields: Fields,
    /// The digests of further values, which are never shown.
    hidden: BTreeMap<String, String>,
}

impl Filed {
    pub(super) fn of_settings(settings: &Settings) -> Self {
        Self::of(settings.text.parse().unwrap_or_default(), |it| settings.files.get(it).cloned())
    }

    fn of_lone_node(config: &Config) -> Self {
        let mut values = config.source.values().unwrap_or_default();
        // Commands edit these while the node runs, and note their changes themselves.
        values.remove("user");
        Self::of(values, |path| {
            let content = connector::text_file::read(config.source.own.with_file_name(path));
            Some(digest(&content.ok()?))
        })
    }

    fn of(mut values: toml::Table, digest_of_file: impl Fn(&str) -> Option<String>) -> Self {
        let mut entries = office::file::users(&values);
        values.remove("user");
        let mut own = Entry::default();
        for (name, value) in values {
            let section = toml::Table::from_iter([(name.clone(), value.clone())]);
            let of_section = office::file::listed_entries(section);
            if SHOWN_SECTIONS.contains(&name.as_str()) {
                own.fields.insert(name, json!(value));
            } else if of_section.is_empty() {
                own.hidden.insert(name, digest(&json!(value).to_string()));
            }
            entries.extend(of_section);
        }
        let mut all = BTreeMap::from([(Address::new(OPERATOR, Kind::Tenant, ""), own)]);
        for (address, fields) in entries {
            let path = fields.get("password_file").and_then(Value::as_str);
            let password = path.and_then(&digest_of_file);
            let hidden = password.map(|it| ("password".to_owned(), it)).into_iter().collect();
            all.insert(address, Entry { fields, hidden });
        }
        Self(all)
    }

    /// The tenants that `other` lacks, each with its fields.
    fn tenants_beyond(&self, other: &Self) -> Vec<(&str, &Fields)> {
        let tenants = self.0.iter().filter(|(address, _)| address.kind == Kind::Tenant);
        let beyond = tenants.filter(|(address, _)| !other.0.contains_key(address));
        beyond.map(|(address, entry)| (address.tenant.as_str(), &entry.fields)).collect()
    }

    /// Why a tenant that is new in `next` should not come yet.
    fn objection(&self, log: &Tables<'_>, next: &Self) -> rusqlite::Result<Option<Mistake>> {
        for (domain, tenant) in next.tenants_beyond(self) {
            if let Some(mistake) = succession::objection(log, domain, tenant)? {
                return Ok(Some(mistake));
            }
        }
        Ok(None)
    }

    /// The addresses of the entries that are otherwise in `next`.
    pub(super) fn differences<'a>(&'a self, next: &'a Self) -> BTreeSet<&'a Address> {
        let all = self.0.keys().chain(next.0.keys());
        all.filter(|address| self.0.get(address) != next.0.get(address)).collect()
    }

    /// Notes all that the step to `next` changes, under the name `revision`.
    pub(super) fn note_step(
        &self,
        log: &mut Tables<'_>,
        next: &Self,
        by: &str,
        revision: &str,
    ) -> rusqlite::Result<()> {
        let author = Author { by: by.into(), at_ms: wall_time().0 };
        for (domain, tenant) in self.tenants_beyond(next) {
            succession::leave(log, author.at_ms, domain, tenant)?;
        }
        for (domain, tenant) in next.tenants_beyond(self) {
            if succession::objection(log, domain, tenant)?.is_some() {
                tracing::warn!(domain, "a new customer has come, so the last one's users are gone");
            }
            succession::arrive(log, author.at_ms, domain, tenant)?;
        }
        for address in self.differences(next) {
            let mut change = change(&author, address, self.0.get(address), next.0.get(address));
            change.version = revision.into();
            history::note_outside(log, &change)?;
        }
        Ok(())
    }
}

fn change(author: &Author, address: &Address, old: Option<&Entry>, new: Option<&Entry>) -> Change {
    let before = old.map(|entry| &entry.fields);
    let mut change = Change::between(author, address, before, new.map(|entry| &entry.fields));
    for name in old.into_iter().chain(new).flat_map(|entry| entry.hidden.keys()) {
        if old.and_then(|it| it.hidden.get(name)) != new.and_then(|it| it.hidden.get(name))
            && !change.secrets.contains(name)
        {
            change.secrets.push(name.clone());
        }
    }
    change
}

impl Store {
    /// Why a tenant that is new in the file of a deployment should not come yet.
    pub fn objection(
        &self,
        present: &Settings,
        next: &Settings,
    ) -> Result<Option<Mistake>, String> {
        self.read(|log| Filed::of_settings(present).objection(log, &Filed::of_settings(next)))
    }

    /// The same for the file of a lone node.
    pub(crate) fn objection_to_own_file(
        &self,
        present: &Config,
        next: &Config,
    ) -> Result<Option<Mistake>, String> {
        self.read(|log| Filed::of_lone_node(present).objection(log, &Filed::of_lone_node(next)))
    }

    /// What the step to `next` would do otherwise than its writer may expect.
    pub fn surprises(&self, present: &Settings, next: &Settings) -> Result<Vec<String>, String> {
        let present = Filed::of_settings(present);
        let next = Filed::of_settings(next);
        let mut warnings = Vec::new();
        for (domain, tenant) in next.tenants_beyond(&present) {
            if self.read(|log| succession::is_successor(log, domain, tenant))? {
                warnings.push(format!(
                    "{domain} has another token or other numbers than when it left. So it counts \
                     as a new customer, who sees nothing of the last one"
                ));
            }
        }
        for address in present.differences(&next) {
            if address.kind != Kind::User
                && next.0.contains_key(address)
                && self.read(|log| Object::read(log, address))?.is_some()
            {
                warnings.push(format!(
                    "{address} is an object, so its entry in the file has no effect: change it \
                     with `rehome objects`, and remove the entry"
                ));
            }
        }
        Ok(warnings)
    }

    /// Notes what has changed in the file of a lone node since it was last seen.
    pub(crate) fn note_own_file(&self, config: &Config, by: &str) -> Result<(), String> {
        let next = Filed::of_lone_node(config);
        let seen = self.get(LAST_SEEN)?.and_then(|it| serde_json::from_str::<Vec<_>>(&it).ok());
        let seen = seen.map(|entries| Filed(entries.into_iter().collect()));
        if seen.as_ref() == Some(&next) {
            return Ok(());
        }
        let revision = self.end()?.to_string();
        self.change(|log| {
            if let Some(seen) = seen {
                seen.note_step(log, &next, by, &revision)?;
            }
            log.write(LAST_SEEN, Some(json!(Vec::from_iter(&next.0)).to_string()), Weight::Plain)
        })
    }
}
