//! The names and types of AVPs, by which lists of AVPs become JSON objects and back. It has no
//! grammar of commands: the server judges which AVP may stand where.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::message::Avp;
use crate::value::{Kind, as_hex};

/// Groups within groups. A deeper one in an answer is given as bytes.
const DEPTH_MAX: usize = 16;

/// What an AVP is.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Definition {
    /// Its code.
    pub code: u32,
    /// The enterprise number of who defined it; 0 for the IETF.
    #[serde(default)]
    pub vendor: u32,
    /// The format of its data.
    #[serde(rename = "type")]
    pub kind: Kind,
    /// Whether it is sent with the M flag.
    #[serde(default)]
    pub mandatory: bool,
    /// Whether it is a list in a reply even if it came once.
    #[serde(default)]
    pub list: bool,
    /// The names of the values of an enumeration.
    #[serde(default)]
    pub values: BTreeMap<String, i32>,
}

/// The known AVPs. The default has those of `dictionary/avps.txt`.
#[derive(Clone, Debug)]
pub struct Dictionary {
    by_name: BTreeMap<String, Definition>,
    /// The name for each vendor and code.
    names: BTreeMap<(u32, u32), String>,
}

impl Default for Dictionary {
    fn default() -> Self {
        let mut dictionary = Self { by_name: BTreeMap::new(), names: BTreeMap::new() };
        for (name, definition) in built_in() {
            dictionary.define(name, definition).expect("a test reads the built-in table");
        }
        dictionary
    }
}

fn built_in() -> impl Iterator<Item = (&'static str, Definition)> {
    // A line that begins with a space continues the entry above it.
    let table = include_str!("dictionary/avps.txt").lines().filter(|line| !line.starts_with('#'));
    let mut entries: Vec<Vec<&str>> = Vec::new();
    for line in table.filter(|line| !line.is_empty()) {
        match entries.last_mut().filter(|_| line.starts_with(' ')) {
            Some(entry) => entry.extend(line.split_whitespace()),
            None => entries.push(line.split_whitespace().collect()),
        }
    }
    entries.into_iter().map(|words| entry(&words).expect("a test reads the built-in table"))
}

fn entry<'a>(words: &[&'a str]) -> Option<(&'a str, Definition)> {
    let [name, number, kind, rest @ ..] = words else { return None };
    let (vendor, code) = number.split_once(':').unwrap_or(("0", number));
    let values = rest.iter().filter(|word| !["optional", "list"].contains(word)).map(|word| {
        let (name, number) = word.split_once('=')?;
        Some((name.to_owned(), number.parse().ok()?))
    });
    let definition = Definition {
        code: code.parse().ok()?,
        vendor: vendor.parse().ok()?,
        kind: Kind::deserialize(json!(kind)).ok()?,
        mandatory: !rest.contains(&"optional"),
        list: rest.contains(&"list"),
        values: values.collect::<Option<_>>()?,
    };
    Some((name, definition))
}

impl Dictionary {
    /// Adds an AVP. It replaces the one of the same name, and answers give its name to its code.
    pub fn define(&mut self, name: &str, definition: Definition) -> Result<(), String> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
        if !name.chars().all(is_plain) || !name.contains(|c: char| c.is_ascii_alphabetic()) {
            return Err("its name must have a letter, and only letters, digits, - and _".into());
        }
        if definition.kind != Kind::Enumerated && !definition.values.is_empty() {
            return Err("only the type Enumerated has `values`".into());
        }
        let number = (definition.vendor, definition.code);
        if self.by_name.insert(name.into(), definition).is_some() {
            self.names.retain(|_, other| other != name);
        }
        self.names.insert(number, name.into());
        Ok(())
    }

    pub(crate) fn get(&self, name: &str) -> Result<&Definition, String> {
        self.by_name.get(name).ok_or_else(|| {
            let letters = |name: &str| name.to_lowercase().replace(['-', '_'], "");
            match self.by_name.keys().find(|known| letters(known) == letters(name)) {
                Some(known) => format!("the AVP `{name}` is spelled `{known}`"),
                None => format!("the AVP {:?} is not known", format!("{name:.60}")),
            }
        })
    }

    /// The name of an AVP; `CODE` or `VENDOR:CODE` if it is not known.
    pub(crate) fn name(&self, avp: &Avp) -> String {
        self.names.get(&(avp.vendor, avp.code)).cloned().unwrap_or_else(|| number_of(avp))
    }

    /// The AVPs of an object. A list repeats its AVP, and null leaves it out. An error names the
    /// AVP and never its value, which may be a phone number.
    pub fn encode(&self, object: &Map<String, Value>) -> Result<Vec<Avp>, String> {
        self.encode_at(object, 0)
    }

    fn encode_at(&self, object: &Map<String, Value>, depth: usize) -> Result<Vec<Avp>, String> {
        if depth > DEPTH_MAX {
            return Err(format!("groups are nested more than {DEPTH_MAX} deep"));
        }
        let mut avps = Vec::new();
        for (name, value) in object {
            let definition = self.get(name)?;
            let Definition { code, vendor, kind, mandatory, values, .. } = definition;
            let all = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            for value in all.iter().filter(|value| !value.is_null()) {
                let data = match (kind, value) {
                    (Kind::Grouped, Value::Object(members)) => {
                        Some(Avp::print_all(&self.encode_at(members, depth + 1)?))
                    }
                    (Kind::Enumerated, Value::String(word)) => {
                        values.get(word).map(|number| number.to_be_bytes().to_vec())
                    }
                    _ => kind.print(value),
                };
                let data = data.ok_or_else(|| unfit(name, definition))?.into();
                avps.push(Avp { code: *code, vendor: *vendor, is_mandatory: *mandatory, data });
            }
        }
        Ok(avps)
    }

    /// The object of AVPs. Nothing is lost: an AVP that is unknown, or whose data does not fit its
    /// type, stands under its number with its bytes.
    #[must_use]
    pub fn decode(&self, avps: &[Avp]) -> Map<String, Value> {
        self.decode_at(avps, 0)
    }

    fn decode_at(&self, avps: &[Avp], depth: usize) -> Map<String, Value> {
        let mut object = Map::new();
        for avp in avps {
            let known = self.names.get(&(avp.vendor, avp.code)).and_then(|name| {
                let definition = self.by_name.get(name)?;
                Some((name.clone(), self.value(definition, avp, depth)?, definition.list))
            });
            let (name, value, is_list) =
                known.unwrap_or_else(|| (number_of(avp), as_hex(&avp.data), false));
            match object.entry(name).or_insert(if is_list { json!([]) } else { Value::Null }) {
                Value::Array(list) => list.push(value),
                place @ Value::Null => *place = value,
                place => *place = Value::Array(vec![place.take(), value]),
            }
        }
        object
    }

    fn value(&self, definition: &Definition, avp: &Avp, depth: usize) -> Option<Value> {
        if definition.kind == Kind::Grouped && depth < DEPTH_MAX {
            let members = Avp::parse_all(avp.data.clone()).ok()?;
            return Some(self.decode_at(&members, depth + 1).into());
        }
        let value = definition.kind.parse(&avp.data)?;
        let named = definition.values.iter().find(|(_, number)| value == **number);
        Some(named.map_or(value, |(name, _)| json!(name)))
    }
}

fn number_of(avp: &Avp) -> String {
    match avp.vendor {
        0 => avp.code.to_string(),
        vendor => format!("{vendor}:{}", avp.code),
    }
}

fn unfit(name: &str, definition: &Definition) -> String {
    let names: Vec<&str> = definition.values.keys().map(String::as_str).collect();
    let colon = if names.is_empty() { "" } else { ": " };
    format!("`{name}` needs {}{colon}{}", definition.kind.expected(), names.join(", "))
}

#[cfg(test)]
mod tests;
