//! Prints the entries of an office: as a table, and as what a change has made of their fields.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::history::text_of;

/// The fields of an entry.
pub type Fields = Map<String, Value>;

/// A table of JSON objects. A column of `if_used` appears only if some row has its key.
#[must_use]
pub fn table(rows: &[Value], always: &[&str], if_used: &[&str]) -> String {
    let used = if_used.iter().filter(|key| rows.iter().any(|row| !row[**key].is_null()));
    let mut lines = vec![String::new(); 1 + rows.len()];
    for key in always.iter().chain(used) {
        let mut cells = vec![(*key).to_owned()];
        cells.extend(rows.iter().map(|row| cell(&row[*key])));
        let width = cells.iter().map(|cell| cell.chars().count()).max().unwrap_or(0);
        for (line, cell) in lines.iter_mut().zip(cells) {
            *line += &format!("{cell:<width$}  ");
        }
    }
    text_of(lines)
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => "-".into(),
        Value::Array(all) if all.is_empty() => "-".into(),
        Value::Array(all) => all.iter().map(cell).collect::<Vec<_>>().join(","),
        Value::String(text) => text.clone(),
        Value::Bool(true) => "yes".into(),
        Value::Bool(false) => "no".into(),
        Value::Number(_) | Value::Object(_) => value.to_string(),
    }
}

/// One indented line for each field that differs. `None` is an entry that does not exist.
#[must_use]
pub fn differences(before: Option<&Fields>, after: Option<&Fields>) -> String {
    let old = before.map(flattened).unwrap_or_default();
    let new = after.map(flattened).unwrap_or_default();
    let fields: BTreeSet<_> = old.keys().chain(new.keys()).collect();
    let mut lines = Vec::new();
    for field in fields {
        if old.get(field) == new.get(field) {
            continue;
        }
        let was = old.get(field).map_or("(none)", String::as_str);
        let is = new.get(field).map_or("(removed)", String::as_str);
        lines.push(match before {
            Some(_) => format!("  {field}: {was} -> {is}"),
            None => format!("  {field}: {is}"),
        });
    }
    text_of(lines)
}

/// The values by the names that the command line gives them, such as `keys.1`.
fn flattened(fields: &Fields) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    for (name, value) in fields {
        if let Value::Object(table) = value {
            for (key, text) in flattened(table) {
                all.insert(format!("{name}.{key}"), text);
            }
        } else if !value.is_null() {
            all.insert(name.clone(), cell(value));
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_change_names_what_it_removes_and_steers_no_terminal() {
        let before = json!({ "keys": { "1": "11", "2": "12" }, "suspended": true });
        let after = json!({ "keys": { "1": "11" }, "name": "a\u{1b}[2J\nb" });
        assert_eq!(
            differences(before.as_object(), after.as_object()),
            "  keys.2: 12 -> (removed)\n  name: (none) -> a?[2J?b\n  suspended: yes -> (removed)\n"
        );
        assert_eq!(table(&[after], &["name"], &["unused"]), "name\na?[2J?b\n");
    }
}
