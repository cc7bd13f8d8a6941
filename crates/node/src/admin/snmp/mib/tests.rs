//! The tables here against the file of the MIB, and values that do not fit their types.

use serde_json::json;

use super::*;

const FILE: &str = include_str!("../../../../../../deploy/snmp/REHOME-MIB.txt");

fn capitals(field: &str) -> String {
    field.split('_').map(|word| word[..1].to_uppercase() + &word[1..]).collect()
}

#[test]
fn each_column_has_the_number_and_the_type_that_the_file_gives_its_name() {
    let file = FILE.split_whitespace().collect::<Vec<_>>().join(" ");
    let names = ["Process", "Site", "Alarm", "Outbound", "Inbound", "Counter", "Gauge"];
    for (table, name) in TABLES.into_iter().zip(names) {
        for (column, (field, kind)) in (FIRST_COLUMN..).zip(table.columns) {
            let head = format!("rehome{name}{} OBJECT-TYPE SYNTAX ", capitals(field));
            let (_, rest) = file.split_once(&head).unwrap_or_else(|| panic!("no {head}"));
            let syntax = match kind {
                Text => "RehomeText ",
                Gauge => "Gauge32 ",
                Counter => "Counter64 ",
                Flag => "RehomeFlag ",
                Kind::Choice(words) => {
                    let words = (1..).zip(*words).map(|(at, word)| format!("{word}({at})"));
                    assert!(file.contains(&words.collect::<Vec<_>>().join(", ")), "{head}");
                    if *field == "level" { "RehomeLevel " } else { "INTEGER " }
                }
            };
            assert!(rest.starts_with(syntax), "{head}");
            let place = rest.split_once("::= ").unwrap().1;
            assert!(place.starts_with(&format!("{{ rehome{name}Entry {column} }}")), "{head}");
        }
    }
}

#[test]
fn each_field_of_the_statistics_has_a_column() {
    let (out, came) = (admin_api::Outbound::default(), admin_api::Inbound::default());
    for (table, fields) in [(OUTBOUND, json!(out)), (INBOUND, json!(came))] {
        for field in fields.as_object().unwrap().keys() {
            assert!(table.columns.iter().any(|(name, _)| name == field), "{field}");
        }
    }
}

#[test]
fn a_value_is_made_to_fit_its_type() {
    assert_eq!(value(Gauge, &json!(1_u64 << 40)), Some(Value::Gauge32(u32::MAX)));
    assert_eq!(value(Counter, &json!(1_u64 << 40)), Some(Value::Counter64(1 << 40)));
    assert_eq!(value(STATE, &json!("of a later version")), Some(Value::Integer(1)));
    assert_eq!(value(Gauge, &Json::Null), None);
    assert_eq!(text("one\r\ntwo"), "one  two");
    assert_eq!(text(&"ä".repeat(200)), "ä".repeat(127));
}
