//! The JSON Schema of a file, fitted to TOML and to the layers of a site file.

use serde_json::{Map, Value, json};

use crate::file::File;

/// Holds the comment of a struct from its second paragraph on.
pub(super) const NOTES: &str = "x-notes";

/// The file of one process, as a tree without references.
pub(super) fn of_file() -> Value {
    let mut root = schemars::schema_for!(File).to_value();
    let types = root.as_object_mut().and_then(|it| it.remove("$defs")).expect("it has sections");
    simplify(&mut root, &types);
    root
}

/// The fields of a switch, which no file has.
pub(super) fn of_switch() -> Value {
    let mut root = schemars::schema_for!(crate::sections::switch::Section).to_value();
    root.as_object_mut().expect("it is a struct").remove("$schema");
    simplify(&mut root, &Value::Null);
    root
}

/// Any file: that of a process, a site or a deployment.
pub(super) fn for_editors() -> Value {
    let mut root = of_file();
    loosen(&mut root);
    let keys = root["properties"].as_object().expect("it is a struct").keys();
    let mut layer: Map<_, _> = keys
        .filter(|key| !["user", "deployment"].contains(&key.as_str()))
        .map(|key| (key.clone(), json!({ "$ref": format!("#/properties/{key}") })))
        .collect();
    let host = "In `[process.NAME]`: the name or address of its machine.";
    layer.insert("host".into(), json!({ "type": "string", "description": host }));
    root["definitions"]["layer"] =
        json!({ "type": "object", "properties": layer, "additionalProperties": false });
    let layer = json!({ "$ref": "#/definitions/layer" });
    let keys = &mut root["properties"];
    keys["each"] = json!({
        "description": "In a site file: keys for all processes of a role.",
        "type": "object",
        "propertyNames": { "enum": keys["role"]["enum"] },
        "additionalProperties": layer,
    });
    keys["process"] = json!({
        "description": "In a site file: the keys of each process, by its name.",
        "type": "object",
        "additionalProperties": layer,
    });
    keys["deployment"]["properties"]["site"]["additionalProperties"] = layer;
    root["$schema"] = "http://json-schema.org/draft-07/schema#".into();
    root["title"] = "Rehome's configuration".into();
    root["description"] = "Generated from the types of rehome-node-config; do not edit.".into();
    root
}

fn children(schema: &mut Map<String, Value>) -> impl Iterator<Item = &mut Value> {
    schema.iter_mut().flat_map(|(keyword, value)| match (keyword.as_str(), value) {
        ("properties", Value::Object(keys)) => keys.values_mut().collect(),
        ("anyOf", Value::Array(forms)) => forms.iter_mut().collect(),
        ("items" | "additionalProperties", one) => vec![one],
        _ => Vec::new(),
    })
}

/// Puts each type in its place, and drops null, which TOML lacks.
fn simplify(schema: &mut Value, types: &Value) {
    let Some(schema) = schema.as_object_mut() else { return };
    if let Some(Value::Array(forms)) = schema.get_mut("anyOf") {
        forms.retain(|form| form["type"] != "null");
        if let [Value::Object(only)] = &forms.clone()[..] {
            schema.remove("anyOf");
            schema.extend(only.clone());
        }
    }
    while let Some(Value::String(name)) = schema.remove("$ref") {
        let named = types[name.trim_start_matches("#/$defs/")].as_object();
        let mut named = named.expect("the type is defined").clone();
        let comment = named.remove("description").unwrap_or_default();
        if let Some((_, notes)) = comment.as_str().and_then(|it| it.split_once("\n\n")) {
            named.insert(NOTES.into(), notes.into());
        }
        schema.extend(named);
    }
    if let Some(Value::Array(variants)) = schema.remove("oneOf") {
        let word = |it: &Value| it.get("const").expect("a variant is a documented word").clone();
        schema.insert("enum".into(), variants.iter().map(word).collect());
        schema.insert("type".into(), "string".into());
    }
    if let Some(kind) = schema.get_mut("type").filter(|kind| kind[1] == "null") {
        *kind = kind[0].take();
    }
    if let Some(Value::String(text)) = schema.get_mut("description") {
        *text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    }
    let empty = [json!(null), json!(""), json!([]), json!({})];
    let is_told = schema.get("description").is_some_and(|it| it.to_string().contains(" Default: "));
    if is_told || schema.get("default").is_some_and(|it| empty.contains(it)) {
        schema.remove("default");
    }
    schema.remove("format");
    children(schema).for_each(|child| simplify(child, types));
}

/// A required key may stand in another layer or be derived, so only `rehome check` can miss it.
fn loosen(schema: &mut Value) {
    let Some(schema) = schema.as_object_mut() else { return };
    schema.remove("required");
    schema.remove(NOTES);
    children(schema).for_each(loosen);
}
