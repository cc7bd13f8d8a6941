//! The forwards by which the users of the directory lead to objects. A merge can remove such an
//! object, and users are no part of a built office, so their forwards are kept here for the alarm.

use std::collections::{BTreeMap, BTreeSet};

use office::destination::{Destination, TRUNK};
use office::{Address, Kind, Mistake, OPERATOR, USER};
use serde::Deserialize;

use super::Catalog;
use crate::Office;
use crate::sections::destinations;

#[derive(Default)]
pub(super) struct Forwards {
    /// By domain, and then by user.
    all: BTreeMap<String, BTreeMap<String, Vec<String>>>,
    /// The tenants that have had a forward to a trunk, which may be one of the operator's.
    pub(super) to_trunks: BTreeSet<String>,
}

impl Forwards {
    /// A copy with the users of one domain.
    pub(super) fn of(&self, domain: &str) -> Self {
        let mut copy = Self::default();
        if let Some(users) = self.all.get(domain) {
            copy.all.insert(domain.into(), users.clone());
        }
        copy
    }

    /// The users of an ended life leave the directory without tombstones.
    pub(super) fn forget(&mut self, domain: &str) {
        self.all.remove(domain);
        self.to_trunks.remove(domain);
    }

    /// Says whether the user had other forwards.
    fn set(&mut self, domain: &str, name: &str, texts: Vec<String>) -> bool {
        if texts.is_empty() {
            return self.all.get_mut(domain).and_then(|users| users.remove(name)).is_some();
        }
        self.all.entry(domain.into()).or_default().insert(name.into(), texts.clone()) != Some(texts)
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Row {
    forward: Vec<String>,
}

fn can_dangle(text: &str) -> bool {
    match Destination::parse(text) {
        Some(Destination::Object(kind, _)) => kind != Kind::User,
        Some(other) => other.is_operators_choice(),
        None => false,
    }
}

impl Catalog {
    /// Takes users before the engine is made, which will be told of all offices.
    pub fn start_with_users(&mut self, users: &[(String, Option<String>)]) {
        self.take_users(users);
        self.outdated.offices.clear();
    }

    /// Takes the keys and rows of users who have changed. A removed user has no row.
    pub fn take_users(&mut self, users: &[(String, Option<String>)]) {
        if !self.file.role.has_engine() {
            return;
        }
        for (key, row) in users {
            let Some((name, domain)) = key.strip_prefix(USER).and_then(|it| it.split_once('@'))
            else {
                continue;
            };
            let row = row.as_ref().and_then(|row| serde_json::from_str::<Row>(row).ok());
            let mut texts = row.unwrap_or_default().forward;
            texts.retain(|text| can_dangle(text));
            let tenant = if self.is_own(domain) { OPERATOR } else { domain };
            if texts.iter().any(|text| text.starts_with(TRUNK)) {
                self.forwards.to_trunks.insert(tenant.into());
            }
            if self.forwards.set(domain, name, texts) {
                self.outdated.offices.insert(tenant.into());
            }
        }
    }

    /// The forwards of an office's users that lead to nothing.
    pub(super) fn dangling_forwards(&self, office: &Office<'_>) -> Vec<Mistake> {
        let own = self.file.registrar.iter().flat_map(|registrar| &registrar.domains);
        let domains = match office.tenant_domain() {
            Some(domain) => vec![domain.to_owned()],
            None => own.map(|domain| domain.to_ascii_lowercase()).collect(),
        };
        let mut mistakes = Vec::new();
        for domain in domains {
            let Some(users) = self.forwards.all.get(&domain) else { continue };
            let resolver = destinations::resolver(office);
            for (name, texts) in users {
                for text in texts {
                    let Some(remedy) = destinations::lack(office, &resolver, text) else {
                        continue;
                    };
                    let user = Address::new(&domain, Kind::User, name);
                    let what = format!("no call can be forwarded to `{text}`");
                    mistakes.push(Mistake::new(&user, "forward", what, &remedy));
                }
            }
        }
        mistakes
    }
}
