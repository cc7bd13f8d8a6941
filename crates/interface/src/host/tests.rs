//! A state passes between versions of an application without loss.

use serde_json::json;

use super::*;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct State {
    old: u32,
    added: u32,
}

#[test]
fn a_missing_field_has_its_default_and_an_unknown_one_is_kept() {
    let (state, unknown) = read_state::<State>(&json!({ "old": 1, "newer": true })).unwrap();
    assert_eq!(state, State { old: 1, added: 0 });
    assert_eq!(Value::Object(unknown), json!({ "newer": true }));
}

#[test]
fn the_entries_of_a_map_are_not_taken_for_unknown_fields() {
    let (state, unknown) = read_state::<Map<String, Value>>(&json!({ "a": 1 })).unwrap();
    assert_eq!((state.len(), unknown.len()), (1, 0));
}

#[test]
fn a_field_of_another_type_is_not_guessed() {
    assert!(read_state::<State>(&json!({ "old": "one" })).is_err());
}
