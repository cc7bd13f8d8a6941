//! Reads the fields of an object into the type of its section.

use office::destination::{texts, texts_mut};
use office::{Address, Fields, Kind, Mistake, Office};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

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
        Self::of_fields(&office.get(Kind::Prompt, name)?.fields)
    }

    /// The prompt with these fields.
    pub fn of_fields(fields: &Fields) -> Option<Self> {
        let prompt = Self::deserialize(json!(fields)).ok()?;
        let digits = &prompt.sha256;
        (digits.len() == 64 && digits.bytes().all(|it| it.is_ascii_hexdigit())).then_some(prompt)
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
        let mut what = error.inner().to_string();
        if what.starts_with("unknown field") && error.path().iter().count() == 1 {
            what = without_keys_of_file(address.kind, &what);
        }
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

/// Takes the keys that only a file has out of a list of expected fields.
fn without_keys_of_file(kind: Kind, message: &str) -> String {
    let Some((unknown, expected)) = message.split_once("one of ") else { return message.into() };
    let expected = expected.replace("password_file", "password");
    let mut fields: Vec<_> = expected.split(", ").collect();
    let lists = office::file::LISTS.map(|(list, _)| list);
    for key in lists.into_iter().chain(kind.naming_key()).chain(["tenant"]) {
        fields.retain(|field| field.trim_matches('`') != key);
    }
    format!("{unknown}one of {}", fields.join(", "))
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
    fields.extend(address.kind.naming_key().map(|key| (key.to_owned(), json!(name))));
    typed(address, fields).map_err(|mistake| mistakes.push(mistake)).ok()
}

/// The texts in the routes and destinations of an office, among which are the names of its trunks.
pub(super) fn next_hops(office: &Office) -> Vec<&str> {
    let mut found = Vec::new();
    for (field, value) in office.objects.values().flat_map(|object| &object.fields) {
        if field == "number" {
            continue;
        }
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
