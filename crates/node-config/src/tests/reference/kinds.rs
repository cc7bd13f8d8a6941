//! The JSON Schema of each kind of object. A kind has the keys of its section, without those that
//! the check of a change refuses. `office::Kind` says which are secret, and who may change them.

use admin_api::{ObjectKind, ObjectKinds};
use office::{Address, Fields, Kind, OPERATOR};
use serde_json::{Value, json};

use super::schema::{self, NOTES};
use crate::fixtures::node_config;
use crate::offices::Catalog;

pub(super) fn all() -> ObjectKinds {
    let file = schema::of_file();
    let catalog = Catalog::new(&node_config(""), Vec::new());
    let described = |kind: Kind| ObjectKind {
        name: kind.plural(),
        operator_only: !kind.is_shown_to_tenant(),
        schema: of_kind(kind, section(kind, &file["properties"]), &catalog),
    };
    ObjectKinds { kinds: Kind::ALL.map(described).into() }
}

/// The section of a kind, with the few fields that no file has.
fn section(kind: Kind, file: &Value) -> Value {
    let entry = |list: &str| file[list]["items"].clone();
    let text = |meaning: &str| json!({ "type": "string", "description": meaning });
    let silent_menu = |field: &str, meaning| {
        let mut menu = entry("menu");
        menu["properties"][field] = text(meaning);
        menu["required"] = json!([field]);
        menu
    };
    match kind {
        Kind::Number => silent_menu("to", "The destination of its calls, such as `user:11`."),
        Kind::Schedule => silent_menu("open", "The destination while it is open."),
        Kind::Group => entry("ring_group"),
        Kind::Queue => entry("call_queue"),
        Kind::Room => entry("conference"),
        Kind::Switch => schema::of_switch(),
        Kind::Route => file["b2bua"]["properties"]["routes"]["items"].clone(),
        Kind::User => {
            let mut user = entry("user");
            user["properties"]["display_name"] = text("What lists and the console call the user.");
            user
        }
        Kind::Trunk => {
            let mut trunk = entry("trunk");
            trunk["properties"]["password"] = text("The password of the account.");
            trunk
        }
        Kind::Prompt => json!({
            "type": "object",
            "required": ["bytes", "sha256"],
            "properties": {
                "bytes": { "type": "integer", "description": "The size of the uploaded sound." },
                "sha256": text("The digest of the uploaded sound."),
            },
        }),
        Kind::Token => json!({
            "type": "object",
            "additionalProperties": false,
            "properties": {
                "role": {
                    "type": "string",
                    "enum": ["look", "operate", "administer"],
                    "default": "administer",
                    "description": "What its holder may do.",
                },
                "sha256": text("The hash of its secret. `rehome tokens add` makes both."),
            },
        }),
        other => entry(other.word()),
    }
}

fn of_kind(kind: Kind, mut schema: Value, catalog: &Catalog) -> Value {
    let address = Address::new(OPERATOR, kind, "any");
    let is_field = |name: &str| {
        let mut alone = Fields::from_iter([(name.to_owned(), Value::Null)]);
        let refusal = catalog.complete(&address, &mut alone).err();
        refusal.is_none_or(|it| !it.mistakes[0].what.contains("no such field"))
    };
    let fields = schema["properties"].as_object_mut().expect("each kind has a section");
    fields.retain(|name, _| is_field(name));
    for (name, field) in fields {
        if kind.secrets().contains(&name.as_str()) {
            field["writeOnly"] = true.into();
        }
        if !kind.lets_tenant_change(name) {
            field["x-operator-only"] = true.into();
        }
    }
    if let Some(Value::Array(required)) = schema.get_mut("required") {
        required.retain(|name| name.as_str().is_some_and(is_field));
    }
    let (initial, rest) = kind.word().split_at(1);
    schema["title"] = format!("{}{rest}", initial.to_uppercase()).into();
    schema.as_object_mut().expect("a schema is a table").remove(NOTES);
    schema
}
