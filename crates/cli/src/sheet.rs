//! Writes CSV in which text stays text: a spreadsheet neither runs a cell as a formula, nor takes
//! the `+`, the zeros or the last digits off a number.

use serde_json::Value;

/// The first line. Its byte order mark makes Excel read UTF-8.
#[must_use]
pub fn titles(keys: &[&str]) -> String {
    format!("\u{feff}{}\n", keys.join(","))
}

/// The line with these fields of an object.
#[must_use]
pub fn row(keys: &[&str], object: &Value) -> String {
    keys.iter().map(|key| cell(&object[key])).collect::<Vec<_>>().join(",") + "\n"
}

fn cell(value: &Value) -> String {
    let text = match value {
        Value::Number(_) | Value::Bool(_) => return value.to_string(),
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(all) => all.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(", "),
        Value::Object(_) => value.to_string(),
    };
    let Some(first) = text.chars().next() else { return text };
    let mark = if first.is_alphabetic() { "" } else { "'" };
    let text = defuse_after_semicolons(text.replace(char::is_control, " "));
    format!("\"{mark}{}\"", text.replace('"', "\"\""))
}

/// A spreadsheet that expects semicolons begins a cell behind each, in spite of the quotes.
pub(crate) fn defuse_after_semicolons(text: String) -> String {
    let defuse = |text: String, it: char| text.replace(&format!(";{it}"), &format!(";'{it}"));
    "=+-@\"".chars().fold(text, defuse)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn no_text_becomes_a_formula_or_a_number() {
        for (value, written) in [
            (json!("=1+1"), r#""'=1+1""#),
            (json!("\t@x"), r#""' @x""#),
            (json!(["+4930", "011"]), r#""'+4930, 011""#),
            (json!("Zoë \"Z\";=1\n=2"), r#""Zoë ""Z"";'=1 =2""#),
            (json!(7), "7"),
            (json!([]), ""),
        ] {
            assert_eq!(cell(&value), written);
        }
    }
}
