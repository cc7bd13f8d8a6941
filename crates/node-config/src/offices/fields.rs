//! Reads the fields of an object into the type of its section, and the file's entries into fields.

use std::collections::BTreeMap;

use office::{Address, Fields, Kind, Mistake, OPERATOR, Office};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::Resolved;

/// The fields of any kind that name sounds.
pub(super) const SOUNDS: [&str; 9] = [
    "prompt",
    "invalid",
    "ringing",
    "busy",
    "closed_prompt",
    "welcome",
    "music",
    "ask_pin",
    "wrong_pin",
];
/// The fields of any kind but a user that name destinations.
pub(super) const DESTINATIONS: [&str; 7] =
    ["keys", "otherwise", "closed", "open", "to", "agents", "members"];
/// The lists of the file whose entries can be objects.
pub(super) const LISTS: [(&str, Kind); 5] = [
    ("menu", Kind::Menu),
    ("ring_group", Kind::Group),
    ("call_queue", Kind::Queue),
    ("parking", Kind::Parking),
    ("conference", Kind::Room),
];
/// This tone is played in place of a prompt that is gone.
const MISSING_PROMPT: &str = "tone:300/600";

/// The fields of a prompt. Its sound is in the storage.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Prompt {
    /// The digest of the sound.
    pub sha256: String,
    /// The size of the sound file.
    pub bytes: u64,
}

impl Prompt {
    /// The key of its sound in the storage.
    pub fn key(&self, office: &Office) -> String {
        Self::folder(&office.tenant, office.life) + &self.sha256
    }

    /// What the keys of all prompts of an office begin with.
    pub(crate) fn folder(tenant: &str, life: office::life::Life) -> String {
        format!("tenants/{tenant}{}/prompts/", life.suffix())
    }

    /// The prompt of this name.
    pub fn of(office: &Office, name: &str) -> Option<Self> {
        let prompt = Self::deserialize(json!(office.get(Kind::Prompt, name)?.fields)).ok()?;
        let digits = &prompt.sha256;
        (digits.len() == 64 && digits.bytes().all(|it| it.is_ascii_hexdigit())).then_some(prompt)
    }
}

/// The key of a section that the address of an object stands for.
pub(super) fn naming_key(kind: Kind) -> Option<&'static str> {
    match kind {
        Kind::Tenant => Some("domain"),
        Kind::Queue | Kind::Parking | Kind::Room => Some("number"),
        Kind::User | Kind::Number | Kind::Menu | Kind::Schedule | Kind::Group | Kind::Trunk => {
            Some("name")
        }
        Kind::Switch => Some("name"),
        Kind::Prompt | Kind::Route => None,
    }
}

/// Of a kind that comes to a menu: all its fields. The first is needed, and is `otherwise` there.
pub(super) fn of_silent_menu(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::Number => &["to"],
        Kind::Schedule => {
            &["open", "closed", "closed_by", "hours", "holidays", "time_zone", "number"]
        }
        _ => &[],
    }
}

/// Reads fields into a type. A mistake names its field.
pub fn typed<T: DeserializeOwned>(address: &Address, fields: Fields) -> Result<T, Mistake> {
    serde_path_to_error::deserialize(Value::from(fields)).map_err(|error| {
        let what = error.inner().to_string();
        if let Some(missing) = what.strip_prefix("missing field ") {
            return Mistake::new(address, missing.trim_matches('`'), "it is missing", "add it");
        }
        let remedy = if what.starts_with("unknown")
            || what.starts_with("invalid") && !what.contains("map")
        {
            crate::mistake::remedy_of(&what, None)
        } else {
            "give a value of the kind that is expected here".into()
        };
        Mistake::new(address, error.path().to_string().trim_matches('.'), what, &remedy)
    })
}

/// The section that an object comes to; `None` if it cannot be read.
pub(super) fn section<T: DeserializeOwned>(
    office: &Office,
    address: &Address,
    mut fields: Fields,
    mistakes: &mut Vec<Mistake>,
) -> Option<T> {
    for field in SOUNDS {
        for sound in fields.get_mut(field).into_iter().flat_map(texts_mut) {
            let Some(name) = sound.strip_prefix("prompt:") else { continue };
            let found = Prompt::of(office, name).map(|it| format!("stored:{}", it.key(office)));
            if found.is_none() {
                let what = format!("the prompt `{name}` is needed here, and is not there");
                mistakes.push(Mistake::new(address, field, what, "upload it, or name another"));
            }
            *sound = found.unwrap_or_else(|| MISSING_PROMPT.into());
        }
    }
    if let Some(target) = of_silent_menu(address.kind).first().and_then(|it| fields.remove(*it)) {
        fields.insert("otherwise".into(), target);
    }
    if address.kind == Kind::Number {
        fields.insert("number".into(), json!(address.name));
        if let Some(Value::String(to)) = fields.get_mut("otherwise") {
            *to = office::destination::of_number(to, &address.name);
        }
    }
    let name = if address.kind == Kind::Tenant { &address.tenant } else { &address.name };
    fields.extend(naming_key(address.kind).map(|key| (key.to_owned(), json!(name))));
    typed(address, fields).map_err(|mistake| mistakes.push(mistake)).ok()
}

/// Every text within a value.
pub(super) fn texts(value: &Value) -> Vec<&String> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(all) => all.iter().flat_map(texts).collect(),
        Value::Object(all) => all.values().flat_map(texts).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

fn texts_mut(value: &mut Value) -> Vec<&mut String> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(all) => all.iter_mut().flat_map(texts_mut).collect(),
        Value::Object(all) => all.values_mut().flat_map(texts_mut).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

/// The texts in the routes and destinations of an office, among which are the names of its trunks.
pub(super) fn next_hops(office: &Office) -> Vec<&str> {
    let mut found = Vec::new();
    for (field, value) in office.objects.values().flat_map(|object| &object.fields) {
        for text in texts(value) {
            if field == "next_hop" || field == "b2bua" {
                found.push(text.as_str());
            } else if let Some(rest) = text.strip_prefix(office::destination::TRUNK) {
                found.extend(rest.split('/').next());
            }
        }
    }
    found
}

/// The tenants, menus, queues, rooms and trunks of the file.
pub(super) fn of_file(file: &Resolved) -> BTreeMap<Address, Fields> {
    entries_of(file.source.values().unwrap_or_default())
}

/// The entries that objects could be, of a file with these values.
pub fn entries_of(values: toml::Table) -> BTreeMap<Address, Fields> {
    let mut entries = BTreeMap::new();
    let mut top = to_fields(values);
    let mut add = |tenant: &str, kind, mut fields: Fields| {
        let name = naming_key(kind).and_then(|key| fields.remove(key)).unwrap_or_default();
        let mut name = name.as_str().unwrap_or_default().to_owned();
        crate::sections::country::tidy_target(&mut name);
        entries.insert(Address::new(tenant, kind, &name), fields);
    };
    let tenant_in = |fields: &mut Fields, key| {
        fields.remove(key).as_ref().and_then(Value::as_str).unwrap_or(OPERATOR).to_ascii_lowercase()
    };
    for mut trunk in take_list(&mut top, "trunk") {
        add(&tenant_in(&mut trunk, "tenant"), Kind::Trunk, trunk);
    }
    for mut office in take_list(&mut top, "tenant").into_iter().chain([top]) {
        let tenant = tenant_in(&mut office, "domain");
        for (list, kind) in LISTS {
            take_list(&mut office, list).into_iter().for_each(|fields| add(&tenant, kind, fields));
        }
        if tenant != OPERATOR {
            add(&tenant, Kind::Tenant, office);
        }
    }
    entries
}

fn take_list(fields: &mut Fields, key: &str) -> Vec<Fields> {
    fields.remove(key).and_then(|list| serde_json::from_value(list).ok()).unwrap_or_default()
}

fn to_fields(table: toml::Table) -> Fields {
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
