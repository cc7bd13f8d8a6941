//! JSON Schemas of the sections and values whose types belong to other crates.
//!
//! `cfg(test)` does not reach into another crate, and a feature would have the workspace built
//! twice, with and without it. So serde is asked for the words of an enum, and the fields of a
//! struct are read from its source. A type or attribute that is not known here fails the test.

use std::borrow::Cow;
use std::path::Path;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::{DeserializeOwned, value};
use serde_json::{Map, Value, json};

macro_rules! stand_ins {
    ($($name:ident = $schema:expr;)*) => {$(
        pub(crate) enum $name {}

        impl JsonSchema for $name {
            fn schema_name() -> Cow<'static, str> {
                concat!("Foreign", stringify!($name)).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                Schema::try_from($schema).expect("it is an object")
            }
        }
    )*};
}

const LAYOUT: &str = "deployment/src/layout.rs";

stand_ins! {
    CallerProfile = words::<call::trunk::CallerProfile>();
    EventKind = words::<interface::EventKind>();
    Interface = words::<diameter_client::Interface>();
    KeyHeader = words::<interface::host::KeyHeader>();
    Profile = words::<call::media::order::Profile>();
    Relay = words::<interface::Relay>();
    Strategy = words::<applications::team::Strategy>();
    WhenAway = words::<interface::host::WhenAway>();
    CallQueue = fields("applications/src/queue.rs", "Queue");
    Definition = fields("diameter-client/src/dictionary.rs", "Definition");
    Deployment = fields(LAYOUT, "Layout");
    Identity = fields("node-tls/src/sip.rs", "Identity");
    ParkingLot = fields("applications/src/parking.rs", "Lot");
    Room = fields("applications/src/conference.rs", "Room");
    Template = fields("diameter-client/src/template.rs", "Template");
    Tls = fields("node-tls/src/own.rs", "Section");
    TlsFiles = fields("node-tls/src/lib.rs", "TlsFiles");
    Voicemail = fields("applications/src/voicemail.rs", "Voicemail");
}

/// Serde lists the variants when it refuses one.
fn words<T: DeserializeOwned>() -> Value {
    let refusal = T::deserialize(value::StrDeserializer::<value::Error>::new("?")).err();
    let refusal = refusal.expect("no variant is called so").to_string();
    let words: Vec<_> = refusal.split('`').skip(3).step_by(2).collect();
    assert!(!words.is_empty(), "no variants in: {refusal}");
    json!({ "type": "string", "enum": words })
}

/// Relies on rustfmt: each comment, attribute and field has its own line.
fn fields(file: &str, name: &str) -> Value {
    let source =
        std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(file));
    let source = source.unwrap_or_else(|error| panic!("crates/{file}: {error}"));
    let Some((before, body)) = source.split_once(&format!(" struct {name} {{\n")) else {
        panic!("crates/{file} has no struct {name}");
    };
    let has_defaults = before.lines().nth_back(1).is_some_and(|it| it.contains("default"));
    let (mut properties, mut required) = (Map::new(), Vec::new());
    let (mut comment, mut serde) = (Vec::new(), "");
    for line in body.lines().take_while(|line| *line != "}").map(str::trim) {
        if let Some(text) = line.strip_prefix("///") {
            comment.push(text.trim());
            continue;
        }
        if let Some(attribute) = line.strip_prefix("#[serde(") {
            serde = attribute.trim_end_matches(")]");
            continue;
        }
        let (comment, serde) = (std::mem::take(&mut comment), std::mem::take(&mut serde));
        let (field, kind) = line.trim_end_matches(',').split_once(": ").expect("it is a field");
        let key = match serde.split('"').collect::<Vec<_>>()[..] {
            ["skip"] => continue,
            ["rename = ", key, ""] => key,
            ["" | "default"] | ["default = ", _, ""] => field.rsplit(' ').next().unwrap_or(field),
            _ => panic!("{} does not know #[serde({serde})] of {name}", file!()),
        };
        if !(has_defaults || serde.starts_with("default") || kind.starts_with("Option<")) {
            required.push(key);
        }
        let mut schema = of_type(kind);
        schema["description"] = comment.join("\n").into();
        if kind == "bool" && serde == "default" {
            schema["default"] = false.into();
        }
        properties.insert(key.into(), schema);
    }
    json!({
        "type": "object",
        "properties": properties,
        "required": required,
        "additionalProperties": false,
    })
}

fn of_type(kind: &str) -> Value {
    match kind.strip_suffix('>').and_then(|it| it.split_once('<')).unwrap_or((kind, "")) {
        ("Option" | "Spanned", inner) => of_type(inner),
        ("Vec", inner) => json!({ "type": "array", "items": of_type(inner) }),
        ("BTreeMap", inner) => {
            let values = of_type(inner.trim_start_matches("String, "));
            json!({ "type": "object", "additionalProperties": values })
        }
        ("Map" | "toml::Table", _) => json!({ "type": "object" }),
        ("String" | "PathBuf" | "IpAddr", _) => json!({ "type": "string" }),
        ("bool", _) => json!({ "type": "boolean" }),
        ("i32", _) => json!({ "type": "integer" }),
        ("u8" | "u16" | "u32" | "u64" | "usize", _) => json!({ "type": "integer", "minimum": 0 }),
        ("std::num::NonZeroU64", _) => json!({ "type": "integer", "minimum": 1 }),
        ("Host" | "Bgp", _) => fields(LAYOUT, kind),
        ("Sounds", _) => fields("applications/src/voicemail/sounds.rs", kind),
        ("Kind", _) => words::<diameter_client::Kind>(),
        ("Strategy", _) => words::<applications::team::Strategy>(),
        ("Command", _) => words::<diameter_client::Command>(),
        _ => panic!("{} does not know the type {kind}", file!()),
    }
}
