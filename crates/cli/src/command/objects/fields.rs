//! Reads the fields of an object from the command line.

use std::path::Path;

use serde_json::{Map, Value};

use super::{holidays, kinds};
use crate::client::ClientError;

/// How a command's help explains the words that [`read`] takes.
pub const HELP: &str = "A list is A,B. FIELD=@FILE reads a file, and FIELD:=null removes the field";

/// Reads words such as `ring_s=20`. The JSON Schema says which type each field has.
///
/// # Errors
/// Says which word is unclear, and how to write it.
pub fn read(schema: &Value, words: &[String]) -> Result<Map<String, Value>, ClientError> {
    let mut fields = Map::new();
    for word in words {
        let unclear = || {
            let field = word.split([':', '=']).next().unwrap_or_default();
            ClientError::Declined(format!("write `{field}` once, as {field}=TEXT or {field}:=JSON"))
        };
        let Some((path, text)) = word.split_once('=') else {
            let what = format!("`{word}` is not FIELD=VALUE: see --help for the fields");
            return Err(ClientError::Declined(what + ". A list is A,B without a space"));
        };
        let value = if path.ends_with(':') {
            text.parse().map_err(|_| unclear())?
        } else if let Some(file) = word.strip_prefix("holidays=@") {
            holidays_in(Path::new(file))?
        } else if let Some(file) = text.strip_prefix('@').map(Path::new) {
            let text =
                connector::text_file::read(file).map_err(|error| super::about(file, &error))?;
            only_line(&text).map_err(|remedy| super::about(file, &remedy))?.into()
        } else if path.ends_with("next_hop") && text.contains(',') && !text.starts_with('[') {
            // The schema allows a text too, but no single next hop has a comma.
            text.split(',').map(str::trim).collect()
        } else {
            let value = kinds::value(kinds::field(schema, path), text);
            value.map_err(|remedy| ClientError::Declined(format!("`{path}`: {remedy}")))?
        };
        insert(&mut fields, path.trim_end_matches(':'), value).ok_or_else(unclear)?;
    }
    Ok(fields)
}

fn holidays_in(file: &Path) -> Result<Value, ClientError> {
    let bytes = std::fs::read(file).map_err(|error| super::about(file, &error))?;
    let (text, charset) =
        connector::sheet::decode(&bytes).map_err(|why| super::about(file, &why))?;
    let today = jiff::tz::TimeZone::UTC.to_datetime(jiff::Timestamp::now()).date();
    let holidays = holidays::read(&text, today).map_err(|why| super::about(file, &why))?;
    let mut notes = Vec::from_iter(charset.note());
    notes.extend(holidays.describe(today));
    super::print_notes(file, &notes);
    Ok(holidays.spans().collect())
}

/// Nobody sees a secret again, so a space that an editor has left must not become a part of it.
fn only_line(text: &str) -> Result<&str, &'static str> {
    let lines: Vec<_> = text.split(['\r', '\n']).filter(|line| !line.trim().is_empty()).collect();
    match lines[..] {
        [line] if line == line.trim() => Ok(line),
        [_] => Err("the line begins or ends with a space: remove that, or write FIELD=VALUE"),
        _ => Err("write the value alone into this file, in one line"),
    }
}

/// Sets a field such as `keys.1`. `None` if it has been set already.
fn insert(fields: &mut Map<String, Value>, path: &str, value: Value) -> Option<()> {
    match path.split_once('.') {
        Some((table, rest)) => {
            insert(fields.entry(table).or_insert(Map::new().into()).as_object_mut()?, rest, value)
        }
        None => fields.insert(path.into(), value).is_none().then_some(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_has_one_line_without_spaces_around_it() {
        assert_eq!(only_line("\nopen sesame\r\n  \n"), Ok("open sesame"));
        for wrong in ["", "sesame \n", "open\nsesame"] {
            assert!(only_line(wrong).is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn a_value_is_a_text_unless_it_or_its_field_says_otherwise() {
        let schema = serde_json::json!({ "properties": { "tries": { "type": "integer" } } });
        let of = |line: &str| {
            read(&schema, &line.split(' ').map(Into::into).collect::<Vec<_>>()).map(Value::from)
        };
        let wanted = serde_json::json!({
            "keys": { "1": "11", "2": null }, "tries": 2, "agents": ["11", "+49"], "hours": ["a,b"],
        });
        assert_eq!(
            of(r#"keys.1=11 keys.2:=null tries=2 agents=[11,+49] hours=["a,b"]"#).unwrap(),
            wanted
        );
        for wrong in ["tries", "tries:=two", "tries=two", "a=1 a=2", "a=1 a.b=2"] {
            assert!(of(wrong).is_err(), "{wrong}");
        }
    }
}
