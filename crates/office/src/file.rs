//! The entries of offices in a configuration file: reads them under the addresses that objects in
//! their place would have, and changes them. Keeping the text's layout is the caller's job.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use toml::Table;

use crate::destination::tidy_target;
use crate::dial_plan::TABLE;
use crate::{Address, Fields, Kind, OPERATOR};

/// The lists that the file has for each office.
pub const LISTS: [(&str, Kind); 5] = [
    ("menu", Kind::Menu),
    ("ring_group", Kind::Group),
    ("call_queue", Kind::Queue),
    ("parking", Kind::Parking),
    ("conference", Kind::Room),
];

/// The entries of a file.
pub type Entries = BTreeMap<Address, Fields>;

/// All entries of a file but its users. The entry of the operator's office has only the routes.
#[must_use]
pub fn entries(values: Table) -> Entries {
    let mut own = Fields::new();
    if let Some(routes) = values.get(TABLE) {
        own.insert(TABLE.into(), to_json(routes.clone()));
    }
    let mut entries = listed_entries(values);
    entries.insert(Address::new(OPERATOR, Kind::Tenant, ""), own);
    entries
}

/// The trunks and tenants of a file, and the entries of its [`LISTS`].
#[must_use]
pub fn listed_entries(values: Table) -> Entries {
    let mut entries = Entries::new();
    let mut top = to_fields(values);
    for mut trunk in take_list(&mut top, "trunk") {
        let tenant = take_tenant(&mut trunk, "tenant");
        entries.insert(take_address(&tenant, Kind::Trunk, &mut trunk), trunk);
    }
    for mut office in take_list(&mut top, "tenant").into_iter().chain([top]) {
        let tenant = take_tenant(&mut office, "domain");
        for (list, kind) in LISTS {
            for mut fields in take_list(&mut office, list) {
                entries.insert(take_address(&tenant, kind, &mut fields), fields);
            }
        }
        if tenant != OPERATOR {
            entries.insert(Address::new(&tenant, Kind::Tenant, ""), office);
        }
    }
    entries
}

/// The `[[user]]` entries of a file.
#[must_use]
pub fn users(values: &Table) -> Entries {
    let usual_domain = first_domain(values);
    let mut users = Entries::new();
    for user in values.get("user").and_then(toml::Value::as_array).into_iter().flatten() {
        let mut fields = to_fields(user.as_table().cloned().unwrap_or_default());
        fields.remove("name");
        fields.remove("domain");
        users.insert(address_of_user(user, &usual_domain), fields);
    }
    users
}

fn first_domain(values: &Table) -> String {
    json!(values.get("registrar"))["domains"][0].as_str().unwrap_or_default().into()
}

fn address_of_user(user: &toml::Value, usual_domain: &str) -> Address {
    let domain = text(user, "domain").unwrap_or(usual_domain).to_ascii_lowercase();
    Address::new(&domain, Kind::User, text(user, "name").unwrap_or_default())
}

fn text<'a>(entry: &'a toml::Value, key: &str) -> Option<&'a str> {
    entry.get(key)?.as_str()
}

fn take_tenant(fields: &mut Fields, key: &str) -> String {
    fields.remove(key).as_ref().and_then(Value::as_str).unwrap_or(OPERATOR).to_ascii_lowercase()
}

fn take_address(tenant: &str, kind: Kind, fields: &mut Fields) -> Address {
    let name = kind.naming_key().and_then(|key| fields.remove(key)).unwrap_or_default();
    Address::new(tenant, kind, &tidy(name.as_str()))
}

fn tidy(name: Option<&str>) -> String {
    let mut name = name.unwrap_or_default().to_owned();
    tidy_target(&mut name);
    name
}

fn take_list(fields: &mut Fields, key: &str) -> Vec<Fields> {
    fields.remove(key).and_then(|list| serde_json::from_value(list).ok()).unwrap_or_default()
}

/// The list that holds the entries of a kind; `None` if a file has no such entries.
pub(crate) fn list_of(kind: Kind) -> Option<&'static str> {
    if matches!(kind, Kind::Tenant | Kind::Trunk | Kind::User) {
        return Some(kind.word());
    }
    LISTS.into_iter().find(|(_, its)| *its == kind).map(|(list, _)| list)
}

/// A change of one entry, which makes that entry if the file lacks it.
#[derive(Clone, Debug)]
pub struct Edit {
    /// The entry.
    pub address: Address,
    /// The keys that change, of which a null removes one. `None` removes the entry.
    pub keys: Option<Fields>,
}

impl Edit {
    /// Changes the values of a file. `None` if they have no place for the entry.
    pub fn apply(&self, file: &mut Table) -> Option<()> {
        let Address { tenant, kind, .. } = &self.address;
        if *kind == Kind::Tenant && tenant == OPERATOR {
            set_all(file, self.keys.as_ref()?);
            return Some(());
        }
        let usual_domain = first_domain(file);
        let mut holder = file;
        if tenant != OPERATOR && LISTS.iter().any(|(_, listed)| listed == kind) {
            let mut tenants = holder.get_mut("tenant")?.as_array_mut()?.iter_mut();
            holder = tenants.find(|entry| is_of(entry, "domain", tenant))?.as_table_mut()?;
        }
        let key = list_of(*kind)?;
        let list = holder.entry(key).or_insert(toml::Value::Array(Vec::new())).as_array_mut()?;
        let found = list.iter().position(|entry| self.is_about(entry, &usual_domain));
        match (found, &self.keys) {
            (Some(place), Some(keys)) => set_all(list[place].as_table_mut()?, keys),
            (Some(place), None) => drop(list.remove(place)),
            (None, Some(keys)) => list.push(self.new_entry(keys)?.into()),
            (None, None) => {}
        }
        if list.is_empty() {
            holder.remove(key);
        }
        Some(())
    }

    /// Whether a key such as `trunk.one.domain` may differ because of this edit.
    #[must_use]
    pub fn may_change(&self, key: &str) -> bool {
        let Address { tenant, kind, name } = &self.address;
        let section = match kind {
            Kind::Trunk => format!("trunk.{name}."),
            _ if tenant != OPERATOR => format!("tenant.{tenant}."),
            Kind::Tenant => TABLE.into(),
            _ => list_of(*kind).unwrap_or_default().into(),
        };
        key.starts_with(&section) || section.starts_with(key)
    }

    fn is_about(&self, entry: &toml::Value, usual_domain: &str) -> bool {
        let Address { tenant, kind, name } = &self.address;
        match kind {
            Kind::Tenant => is_of(entry, "domain", tenant),
            Kind::User => address_of_user(entry, usual_domain) == self.address,
            Kind::Trunk if !is_of(entry, "tenant", tenant) => false,
            _ => tidy(kind.naming_key().and_then(|key| text(entry, key))) == *name,
        }
    }

    fn new_entry(&self, keys: &Fields) -> Option<Table> {
        let Address { tenant, kind, name } = &self.address;
        let name = if *kind == Kind::Tenant { tenant } else { name };
        let mut entry = Table::from_iter([(kind.naming_key()?.into(), name.as_str().into())]);
        if *kind == Kind::Trunk && tenant != OPERATOR {
            entry.insert("tenant".into(), tenant.as_str().into());
        }
        set_all(&mut entry, keys);
        Some(entry)
    }
}

fn is_of(entry: &toml::Value, key: &str, tenant: &str) -> bool {
    text(entry, key).unwrap_or(OPERATOR).eq_ignore_ascii_case(tenant)
}

fn set_all(section: &mut Table, keys: &Fields) {
    for (key, value) in keys {
        match to_toml(value) {
            Some(value) => section.insert(key.clone(), value),
            None => section.remove(key),
        };
    }
}

/// A value as a file has it; `None` for a null.
#[must_use]
pub fn to_toml(value: &Value) -> Option<toml::Value> {
    Some(match value {
        Value::Null => return None,
        Value::Bool(truth) => (*truth).into(),
        Value::Number(number) => match number.as_i64() {
            Some(whole) => whole.into(),
            None => number.as_f64()?.into(),
        },
        Value::String(text) => text.as_str().into(),
        Value::Array(all) => toml::Value::Array(all.iter().filter_map(to_toml).collect()),
        Value::Object(keys) => {
            let mut section = Table::new();
            set_all(&mut section, keys);
            section.into()
        }
    })
}

fn to_fields(table: Table) -> Fields {
    table.into_iter().map(|(key, value)| (key, to_json(value))).collect()
}

fn to_json(value: toml::Value) -> Value {
    match value {
        toml::Value::Table(table) => to_fields(table).into(),
        toml::Value::Array(all) => all.into_iter().map(to_json).collect(),
        toml::Value::Datetime(date) => date.to_string().into(),
        plain => json!(plain),
    }
}
