//! The objects of one kind as a spreadsheet: a row for each, and a column for each field.

use std::collections::BTreeMap;

use admin_api::{ObjectEdit, ObjectVerb, OfficeObject};
use connector::encoding::Charset;
use connector::sheet::{AS_TEXT, SUM_ROWS, Sheet, is_digits, is_grouped, unwrapped, whole};
use serde_json::{Map, Value};

use super::kinds;
use crate::sheet;

/// A row of so many digits is no extension, so it should begin with `+` or 0.
const PUBLIC_DIGITS_MIN: usize = 7;
/// An empty cell removes its field, so an empty text is written like this.
const EMPTY_TEXT: &str = "\"\"";
/// Columns whose titles begin so are for people. Any other unknown one may be a misspelt field.
const ASIDES: [&str; 4] = ["comment", "description", "note", "remark"];
const MISTAKES_MAX: usize = 20;

/// `name`, and the fields.
fn columns(schema: &Value) -> Vec<&str> {
    let fields = schema["properties"].as_object().into_iter().flat_map(Map::keys);
    ["name"].into_iter().chain(fields.map(String::as_str)).collect()
}

fn is_secret(field: &Value) -> bool {
    field["writeOnly"] == true
}

/// A sheet whose import changes nothing.
pub(super) fn write(schema: &Value, objects: &[OfficeObject]) -> String {
    let mut columns = columns(schema);
    columns.retain(|column| !is_secret(kinds::field(schema, column)));
    let mut text = sheet::titles(&columns);
    for object in objects {
        let mut row = object.fields.clone();
        for (name, value) in &mut row {
            if *value == "" {
                *value = EMPTY_TEXT.into();
            } else if let Some(items) = value.as_array() {
                let plain = items.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(", ");
                if cell(kinds::field(schema, name), &format!("'{plain}")).as_ref() != Ok(&*value) {
                    *value = value.to_string().into();
                }
            }
        }
        row.insert("name".into(), object.path.rsplit('/').next().into());
        text += &sheet::row(&columns, &row.into());
    }
    text
}

/// What the import of a sheet does.
#[derive(Debug)]
pub(super) struct Import {
    pub(super) edits: Vec<ObjectEdit>,
    /// Sentences for the user that say how the file was understood.
    pub(super) notes: Vec<String>,
}

/// The edits that make the objects whose paths begin with `prefix` what a sheet says. `known` are
/// those that exist. The error has a line for each mistake.
pub(super) fn read(
    schema: &Value,
    prefix: &str,
    known: &[OfficeObject],
    bytes: &[u8],
    lifts_locks: bool,
) -> Result<Import, String> {
    let Sheet { ignored, .. } = with_columns(bytes, &columns(schema))?;
    // Titles such as `keys.1` are not known beforehand.
    let nested: Vec<_> = ignored.iter().map(|title| title.to_lowercase()).collect();
    let mut columns = columns(schema);
    columns.extend(
        nested.iter().map(String::as_str).filter(|it| kinds::field(schema, it).is_object()),
    );
    let Sheet { rows, mut mistakes, ignored, cut_off, charset, mut notes } =
        with_columns(bytes, &columns)?;
    mistakes.extend(cut_off.map(|(line, why)| (line, why.into())));
    let is_aside = |title: &str| ASIDES.iter().any(|it| title.to_lowercase().starts_with(it));
    if let Some(title) = ignored.iter().find(|title| !is_aside(title)) {
        let columns = columns.join(", ");
        return Err(format!(
            "the column {title:?} is no field: call it `note`, or one of {columns}"
        ));
    }
    let known: BTreeMap<_, _> =
        known.iter().filter_map(|it| Some((it.path.rsplit('/').next()?, it))).collect();
    let mut lines = BTreeMap::new();
    let mut edits = Vec::new();
    for (line, cells) in rows {
        match row(schema, &cells, charset) {
            Err(why) => mistakes.push((line, why)),
            Ok((name, mut fields)) => match lines.insert(name.clone(), line) {
                Some(other) => mistakes.push((line, format!("{name} is also in line {other}"))),
                None => {
                    let old = known.get(name.as_str()).copied();
                    if !lifts_locks && let Some(lock) = keep_lock(&mut fields, old) {
                        notes.push(format!("{name} stays {lock}; `--also locks` lifts that"));
                    }
                    edits.extend(edit(format!("{prefix}{name}"), fields, old));
                }
            },
        }
    }
    mistakes.sort();
    mistakes.truncate(MISTAKES_MAX);
    let told: Vec<_> = mistakes.iter().map(|(line, why)| format!("line {line}: {why}")).collect();
    if told.is_empty() { Ok(Import { edits, notes }) } else { Err(told.join("\n")) }
}

fn with_columns<'a>(bytes: &[u8], columns: &[&'a str]) -> Result<Sheet<'a>, String> {
    let key = |title: &String| columns.iter().copied().find(|column| column == title);
    Sheet::read(bytes, |titles| titles.iter().map(key).collect(), &[], &columns.join(","))
}

/// The name of a row, and its values by column. An empty cell is a null, but keeps a secret.
fn row(
    schema: &Value,
    cells: &[(&str, String)],
    charset: Charset,
) -> Result<(String, Map<String, Value>), String> {
    let mut fields = Map::new();
    for (column, text) in cells {
        let field = kinds::field(schema, column);
        if is_secret(field) {
            charset.check_secret(text).map_err(|why| format!("`{column}` {why}"))?;
        }
        let value = cell(field, text).map_err(|why| format!("`{column}` {why}"))?;
        if !value.is_null() || !is_secret(field) {
            fields.insert((*column).to_owned(), value);
        }
    }
    match fields.remove("name") {
        Some(Value::String(name)) if SUM_ROWS.contains(&name.to_lowercase().as_str()) => {
            Err(format!("{name:?} looks like a row of sums: delete the line"))
        }
        Some(Value::String(name)) => Ok((name, fields)),
        _ => Err("the name is empty: fill it in, or delete the line".into()),
    }
}

fn cell(field: &Value, written: &str) -> Result<Value, String> {
    let written = written.trim();
    let cell = unwrapped(written)?;
    let text = cell.strip_prefix('\'').unwrap_or(cell);
    if text.is_empty() {
        return Ok(Value::Null);
    } else if is_secret(field) {
        return Ok(cell.into());
    } else if text == EMPTY_TEXT {
        return Ok("".into());
    }
    let is_marked_as_text = text != written;
    let text = if is_marked_as_text { text } else { whole(text) };
    if !is_marked_as_text && field["type"] != "integer" {
        let has_other_digits = text.chars().any(|it| it.is_numeric() && !it.is_ascii());
        if has_other_digits && !text.contains(char::is_alphabetic) {
            return Err(format!("{text:?} has digits that no phone dials: type it with 0 to 9"));
        }
        if is_grouped(text) {
            return Err(format!(
                "{text:?} may be one number or several: put a space after each comma"
            ));
        }
        if is_digits(text) && text.len() >= PUBLIC_DIGITS_MIN && !text.starts_with('0') {
            return Err(format!(
                "{text:?} may have lost its + or its 0: {AS_TEXT}, or write '{text}"
            ));
        }
    }
    let mut words = field["enum"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let text = words.find(|word| word.eq_ignore_ascii_case(text)).unwrap_or(text);
    kinds::value(field, text).map_err(|remedy| format!("is {text:?}: {remedy}"))
}

/// Keeps a row from lifting a lock or a suspension, since the sheet may be older than that.
/// Returns the field that the row would have cleared.
fn keep_lock(row: &mut Map<String, Value>, old: Option<&OfficeObject>) -> Option<&'static str> {
    let old = &old?.fields;
    let lock = ["locked", "suspended"].into_iter().find(|field| {
        old.get(*field) == Some(&Value::Bool(true))
            && row.get(*field).is_some_and(|value| *value != true)
    })?;
    // The password in the sheet may be the stolen one.
    for field in [lock, "login", "password", "md5", "sha256"] {
        row.remove(field);
    }
    Some(lock)
}

/// `None` if the object is as the row says. Its fields that have no column stay.
fn edit(path: String, row: Map<String, Value>, old: Option<&OfficeObject>) -> Option<ObjectEdit> {
    let mut fields = old.map(|object| object.fields.clone()).unwrap_or_default();
    for (column, value) in row {
        set(&mut fields, &column, value);
    }
    if old.is_some_and(|object| object.fields == fields) {
        return None;
    }
    Some(ObjectEdit {
        verb: ObjectVerb::Put,
        path,
        fields: Some(fields),
        if_match: old.and_then(|object| object.etag.clone()),
        if_absent: old.is_none(),
    })
}

fn set(fields: &mut Map<String, Value>, column: &str, value: Value) {
    match column.split_once('.') {
        None if value.is_null() => drop(fields.remove(column)),
        None => drop(fields.insert(column.into(), value)),
        Some((table, _)) if value.is_null() && !fields.contains_key(table) => {}
        Some((table, rest)) => {
            if let Value::Object(inner) = fields.entry(table).or_insert(Map::new().into()) {
                set(inner, rest, value);
            }
        }
    }
}

#[cfg(test)]
mod tests;
