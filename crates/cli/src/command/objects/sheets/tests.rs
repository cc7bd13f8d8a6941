//! Sheets of a kind that has each type of field.

use serde_json::json;

use super::*;

fn schema() -> Value {
    json!({ "properties": {
        "agents": { "type": "array" },
        "hours": { "anyOf": [{ "type": "string" }, { "type": "array" }] },
        "keys": { "type": "object", "additionalProperties": { "type": "string" } },
        "music": { "type": "string" },
        "pin": { "type": "string", "writeOnly": true },
        "shared": { "type": "boolean" },
        "tries": { "type": "integer" },
    } })
}

fn object(name: &str, fields: Value) -> OfficeObject {
    let fields = serde_json::from_value(fields).unwrap();
    OfficeObject { path: format!("a/things/{name}"), fields, ..OfficeObject::default() }
}

#[test]
fn a_written_sheet_is_read_as_the_same_objects() {
    let objects = [
        object("+49301", json!({ "agents": ["101", "102"], "hours": "mon,tue", "music": "" })),
        object("007", json!({ "agents": [], "hours": ["mon"], "keys": { "1": "=x" } })),
        object("12345678", json!({ "agents": ["a,b", { "at": "x" }], "shared": true, "tries": 0 })),
    ];
    let text = write(&schema(), &objects);
    assert_eq!(
        read(&schema(), "a/things/", &objects, text.as_bytes(), false).unwrap().edits,
        [],
        "{text}"
    );
    assert_eq!(read(&schema(), "a/things/", &[], text.as_bytes(), false).unwrap().edits.len(), 3);
}

#[test]
fn a_sheet_changes_only_the_fields_that_it_has_columns_for() {
    let old = [object("7", json!({ "keys": { "1": "a", "2": "b" }, "music": "m", "agents": [] }))];
    let text =
        b"Our things\r\nName;Keys.1;Keys.3;Music;Pin;Tries;Shared;Notes\r\n7.0;;11;;;2,0;TRUE\r\n";
    let edits = read(&schema(), "a/things/", &old, text, false).unwrap().edits;
    let new = json!({ "keys": { "2": "b", "3": "11" }, "agents": [], "tries": 2, "shared": true });
    assert_eq!(json!(edits[0].fields), new);
}

#[test]
fn what_a_spreadsheet_has_spoilt_is_refused_with_its_line() {
    for (text, told) in [
        ("name\n4930123456", "line 2: `name` \"4930123456\" may have lost its +"),
        ("name\n７００", "line 2: `name` \"７００\" has digits that no phone dials"),
        ("name,agents\na,4.93E+10", "line 2: `agents` has lost digits"),
        ("name;agents\na;101,102", "one number or several"),
        ("name,tries\na,1\nTotal,1", "line 3: \"Total\" looks like a row of sums"),
        ("name,music,tries\na,hol", "line 2: the last row lacks cells"),
        ("name,music\na,\"hol", "line 2: a quote is never closed"),
        ("name\na\na", "line 3: a is also in line 2"),
        ("name,trys\na,1", "the column \"trys\" is no field"),
    ] {
        let mistake = read(&schema(), "", &[], text.as_bytes(), false).unwrap_err();
        assert!(mistake.contains(told), "{mistake}");
    }
}

#[test]
fn a_guessed_encoding_is_named_and_is_not_trusted_with_a_secret() {
    let sheet = b"name,music\na,\xc8\xe2\xe0\xed \xcf\xe5\xf2\xf0\xee\xe2\n";
    let import = read(&schema(), "", &[], sheet, false).unwrap();
    assert_eq!(json!(import.edits[0].fields), json!({ "music": "Иван Петров" }));
    assert!(import.notes[1].contains("windows-1251"), "{:?}", import.notes);
    let mistake = read(&schema(), "", &[], b"name,pin\na,\xc8\xe2\xe0\xed\n", false).unwrap_err();
    assert!(mistake.starts_with("line 2: `pin` has letters beyond ASCII"), "{mistake}");
}

#[test]
fn an_older_sheet_lifts_a_lock_or_a_suspension_only_when_asked_to() {
    for (lock, cell) in [("locked", ""), ("locked", "false"), ("suspended", "")] {
        let schema = json!({ "properties": {
            lock: { "type": "boolean" },
            "password": { "type": "string", "writeOnly": true },
            "tries": { "type": "integer" },
        } });
        let old = [object("a", json!({ lock: true }))];
        let text = format!("name,{lock},password,tries\na,{cell},stolen,2\n");
        let kept = read(&schema, "", &old, text.as_bytes(), false).unwrap();
        assert_eq!(json!(kept.edits[0].fields), json!({ lock: true, "tries": 2 }));
        assert!(kept.notes[1].starts_with(&format!("a stays {lock}")), "{:?}", kept.notes);
        let lifted = read(&schema, "", &old, text.as_bytes(), true).unwrap();
        assert_ne!(json!(lifted.edits[0].fields)[lock], true);
    }
}
