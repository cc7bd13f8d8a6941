//! `sdk/schema.json` is made from the types of the protocol, and the packages from that file.

use std::path::Path;

use schemars::generate::SchemaSettings;
use serde_json::json;

use super::{Action, Outcome, Step};

#[test]
fn the_schema_of_the_packages_is_that_of_the_types() {
    let mut generator = SchemaSettings::draft2020_12().into_generator();
    let messages = [generator.subschema_for::<Step>(), generator.subschema_for::<Outcome>()];
    let schema = json!({
        "$schema": generator.settings().meta_schema,
        "title": "Rehome's interface for applications",
        "description": "Rehome posts a Step, and the application answers with an Outcome.",
        "anyOf": messages,
        "$defs": generator.take_definitions(true),
    });
    let schema = format!("{schema:#}\n");
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../sdk/schema.json");
    if std::env::var_os("REHOME_BLESS").is_some() {
        std::fs::write(&file, &schema).expect("the checkout is writable");
    }
    assert!(
        std::fs::read_to_string(&file).is_ok_and(|written| written == schema),
        "sdk/schema.json is out of date; write it and what is made from it with\n  \
         REHOME_BLESS=1 cargo test -p rehome-interface && python3 sdk/generate.py"
    );
}

/// The tests of each package write just this list, so an action that one of them lacks is noticed.
#[test]
fn the_packages_write_every_action() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../sdk/actions.json");
    let actions: Vec<Action> = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
    let written: Vec<_> = actions.iter().map(|action| json!(action)["type"].take()).collect();
    let schema = schemars::schema_for!(Action).to_value();
    let variants = schema["oneOf"].as_array().unwrap().iter();
    let all: Vec<_> = variants.map(|it| it["properties"]["type"]["const"].clone()).collect();
    assert_eq!(written, all);
}
