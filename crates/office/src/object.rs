//! Reads objects and whole offices from a ledger.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use directory::Entry;
use interface::call_back::EmergencyCall;
use serde::{Deserialize, Serialize};
use serde_json::json;
use siphasher::sip::SipHasher13;

use crate::ledger::{OBJECT, USER, domain_of_user, owner};
use crate::life::{self, Life};
use crate::notes::{self, DISPLAY_NAME};
use crate::{Address, Claim, Fields, Kind, Ledger, call_back};

/// One object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct Object {
    /// Its fields, with the secrets.
    pub fields: Fields,
    /// What no other tenant may have, each with the time at which this object first had it.
    pub claims: BTreeMap<Claim, u64>,
    /// The outside numbers among its destinations that a tenant's token has written. A call
    /// reaches them only while the office's users may dial them.
    pub chosen_by_tenant: BTreeSet<String>,
    /// Its ETag, which is the same at all hosts.
    pub version: String,
    /// The time of its entry, which rises from one version to the next.
    pub changed_ms: u64,
    /// The size of its entry.
    pub bytes: usize,
}

/// An object as it is stored. Release 0.4 skips unknown keys here, but not among the fields.
#[derive(Serialize, Deserialize)]
struct Stored {
    fields: Fields,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    claims: BTreeMap<Claim, u64>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    chosen_by_tenant: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    display_name: Option<serde_json::Value>,
}

impl From<Stored> for Object {
    fn from(Stored { mut fields, claims, chosen_by_tenant, display_name }: Stored) -> Self {
        if let Some(name) = display_name {
            fields.insert(DISPLAY_NAME.into(), name);
        }
        Self { fields, claims, chosen_by_tenant, ..Self::default() }
    }
}

impl From<Object> for Stored {
    fn from(Object { mut fields, claims, chosen_by_tenant, .. }: Object) -> Self {
        let display_name = fields.remove(DISPLAY_NAME);
        Self { fields, claims, chosen_by_tenant, display_name }
    }
}

impl Object {
    /// An object with these fields that has not been stored.
    #[must_use]
    pub fn with(fields: Fields) -> Self {
        Self { fields, ..Self::default() }
    }

    /// The object as one of its office's entries.
    #[must_use]
    pub fn entry(&self) -> crate::Entry<'_> {
        let source = crate::Source::Directory;
        crate::Entry { source, fields: &self.fields, version: Some(&self.version) }
    }

    /// `None` for a tombstone.
    pub(crate) fn of(kind: Kind, entry: &Entry) -> Option<Self> {
        let value = entry.value.as_ref()?;
        let mut object = Self::default();
        if kind == Kind::User {
            object.fields = serde_json::from_str(value).ok()?;
            object.fields.remove("name");
            object.fields.remove("domain");
        } else {
            object = serde_json::from_str(value).ok()?;
        }
        // The display name is kept apart, and is no part of the version.
        let mut shown = kind.shown(&object.fields);
        shown.remove(DISPLAY_NAME);
        object.version = digest(entry, Some(shown));
        object.bytes = value.len();
        object.changed_ms = entry.time_ms;
        Some(object)
    }

    /// Whether it is a switch that is on.
    pub(crate) fn is_on(&self) -> bool {
        self.fields.get("on") == Some(&true.into())
    }

    pub(crate) fn value(&self, address: &Address) -> String {
        if address.kind != Kind::User {
            return json!(self).to_string();
        }
        let mut fields = self.fields.clone();
        fields.remove(DISPLAY_NAME);
        let mut row = json!(fields);
        row["name"] = json!(address.name);
        row["domain"] = json!(address.tenant);
        row.to_string()
    }

    /// The object at an address.
    pub fn read<L: Ledger>(ledger: &L, address: &Address) -> Result<Option<Self>, L::Error> {
        let life = Life::read(ledger, &address.tenant)?;
        let entry = ledger.get(&key(address, life.number))?;
        let mut object = entry.and_then(|entry| Self::of(address.kind, &entry));
        if let Some(object) = &mut object {
            notes::add_label(ledger, address, &mut object.fields)?;
        }
        Ok(object)
    }

    /// The users of a domain, by their names.
    pub fn users<L: Ledger>(ledger: &L, domain: &str) -> Result<BTreeMap<String, Self>, L::Error> {
        let named = |entry: &Entry| {
            let (name, _) = entry.key.strip_prefix(USER)?.split_once('@')?;
            Some((name.to_owned(), Self::of(Kind::User, entry)?))
        };
        let mut users: BTreeMap<_, _> = ledger.users_of(domain)?.iter().filter_map(named).collect();
        for (name, user) in &mut users {
            notes::add_label(ledger, &Address::new(domain, Kind::User, name), &mut user.fields)?;
        }
        Ok(users)
    }
}

/// Secrets are left out, because whoever reads a version could try guesses against it.
fn digest(entry: &Entry, shown: Option<Fields>) -> String {
    let text = serde_json::to_vec(&(entry.generation, entry.heavy_ms, entry.time_ms, shown));
    format!("{:016x}", SipHasher13::new().hash(&text.expect("fields are JSON")))
}

/// The version of an entry, which may be a tombstone.
pub(crate) fn version(kind: Kind, entry: &Entry) -> String {
    Object::of(kind, entry).map_or_else(|| digest(entry, None), |object| object.version)
}

pub(crate) fn key(Address { tenant, kind, name }: &Address, life: u32) -> String {
    if *kind == Kind::User {
        return format!("{USER}{name}@{tenant}");
    }
    format!("{OBJECT}{tenant}/{life}/{}/{name}", kind.word())
}

/// The object or the user that has this key.
pub(crate) fn address_of(key: &str) -> Option<Address> {
    if let Some(user) = key.strip_prefix(USER) {
        let (name, domain) = user.split_once('@')?;
        return Some(Address::new(domain, Kind::User, name));
    }
    let mut parts = key.strip_prefix(OBJECT)?.splitn(4, '/');
    let tenant = parts.next()?;
    let _life = parts.next()?;
    let kind = Kind::of_word(parts.next()?)?;
    Some(Address::new(tenant, kind, parts.next()?))
}

/// The objects of one tenant, without its users.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Office {
    /// Its domain, or [`OPERATOR`](crate::OPERATOR).
    pub tenant: String,
    /// Which of the customers with that domain it is.
    pub life: Life,
    /// The objects by kind and name. The next state of the office shares those that stay.
    pub objects: BTreeMap<(Kind, String), Arc<Object>>,
    /// The emergency calls that await their call-back, of which the newest is the first.
    pub emergency_calls: Vec<EmergencyCall>,
}

impl Office {
    /// Reads an office, which may be empty. Kinds of a newer release are left out.
    pub fn read<L: Ledger>(ledger: &L, tenant: &str) -> Result<Self, L::Error> {
        let life = Life::read(ledger, tenant)?;
        let empty = Self { tenant: tenant.into(), life, ..Self::default() };
        let entries = ledger.under(&empty.prefix())?;
        empty.with_entries(ledger, &entries)
    }

    /// The office after these entries have changed. Its other objects are not read again, because
    /// all tenants wait for this.
    fn after<L: Ledger>(&self, ledger: &L, changed: &[Entry]) -> Result<Self, L::Error> {
        if Life::read(ledger, &self.tenant)? != self.life {
            return Self::read(ledger, &self.tenant);
        }
        self.clone().with_entries(ledger, changed)
    }

    fn prefix(&self) -> String {
        format!("{OBJECT}{}/{}/", self.tenant, self.life.number)
    }

    fn with_entries<L: Ledger>(mut self, ledger: &L, entries: &[Entry]) -> Result<Self, L::Error> {
        let prefix = self.prefix();
        for entry in entries {
            let Some(path) = entry.key.strip_prefix(&prefix) else { continue };
            let Some((word, name)) = path.split_once('/') else { continue };
            let Some(kind) = Kind::of_word(word) else { continue };
            let place = (kind, name.to_owned());
            match Object::of(kind, entry) {
                Some(object) => self.objects.insert(place, Arc::new(object)),
                None => self.objects.remove(&place),
            };
        }
        self.emergency_calls.clear();
        if self.get(Kind::Switch, call_back::EMERGENCY).is_some_and(Object::is_on) {
            self.emergency_calls = call_back::read(ledger, &self.tenant)?;
        }
        Ok(self)
    }

    /// Reads every office that has objects or has had an earlier life.
    pub fn read_all<L: Ledger>(ledger: &L) -> Result<Vec<Self>, L::Error> {
        let mut tenants = BTreeSet::new();
        for prefix in [OBJECT, life::ENDED] {
            for entry in ledger.under(prefix)? {
                tenants.extend(owner(&entry.key, &[prefix]).map(|(tenant, _)| tenant.to_owned()));
            }
        }
        tenants.iter().map(|tenant| Self::read(ledger, tenant)).collect()
    }

    /// One of its objects.
    #[must_use]
    pub fn get(&self, kind: Kind, name: &str) -> Option<&Object> {
        self.objects.get(&(kind, name.to_owned())).map(Arc::as_ref)
    }

    /// Its objects of one kind, each behind its name.
    pub fn of_kind(&self, kind: Kind) -> impl Iterator<Item = (&String, &Object)> {
        let from = self.objects.range((kind, String::new())..);
        let of_kind = from.take_while(move |((its, _), _)| *its == kind);
        of_kind.map(|((_, name), object)| (name, object.as_ref()))
    }

    /// The size of its objects as they are stored.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.objects.values().map(|object| object.bytes).sum()
    }

    /// The claims of all its objects.
    #[must_use]
    pub fn claims(&self) -> BTreeMap<Claim, u64> {
        self.objects.values().flat_map(|object| object.claims.clone()).collect()
    }
}

/// What has changed in a ledger behind a position.
#[derive(Debug, Default)]
pub struct News {
    /// The offices that have changed, as they are now.
    pub offices: Vec<Office>,
    /// The key and the row of each user who has changed. A removed user has no row.
    pub users: Vec<(String, Option<String>)>,
    /// The position to ask with next time.
    pub position: u64,
}

impl News {
    /// Reads what has changed behind `position` in the offices and domains that are wanted.
    /// `known` has offices as they were at that position.
    pub fn about<L: Ledger>(
        ledger: &L,
        position: u64,
        known: &BTreeMap<String, Arc<Office>>,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<Self, L::Error> {
        let mut news = Self { position, ..Self::default() };
        let mut changed: BTreeMap<String, Vec<Entry>> = BTreeMap::new();
        loop {
            let page = ledger.after(news.position)?;
            let Some((last, _)) = page.last() else { break };
            news.position = *last;
            for (_, entry) in page {
                if let Some((tenant, _)) = owner(&entry.key, &[OBJECT, life::ENDED])
                    && is_wanted(tenant)
                {
                    changed.entry(tenant.to_owned()).or_default().push(entry);
                } else if domain_of_user(&entry.key).is_some_and(&is_wanted) {
                    news.users.push((entry.key, entry.value));
                }
            }
        }
        for (tenant, entries) in changed {
            news.offices.push(match known.get(&tenant) {
                Some(office) => office.after(ledger, &entries)?,
                None => Office::read(ledger, &tenant)?,
            });
        }
        Ok(news)
    }
}
