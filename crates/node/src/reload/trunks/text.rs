//! Changes one `[[trunk]]` in the text of a configuration, and leaves all other lines as they are.

use std::ops::Range;

use serde_json::{Map, Value};
use toml_edit::{Document, DocumentMut, InlineTable, Item, Table, TableLike, TomlError};

/// The keys of a trunk. In a change, a null removes its key.
pub(super) type Keys = Map<String, Value>;

/// The trunks of a file; `None` if they are no list of tables.
pub(super) fn trunks(mut file: toml::Table) -> Option<Vec<Keys>> {
    file.remove("trunk").map_or(Some(Vec::new()), |trunks| trunks.try_into().ok())
}

/// A value as TOML has it; a null has none.
pub(crate) fn written(value: &Value) -> Option<toml_edit::Value> {
    Some(match value {
        Value::Null => return None,
        Value::Bool(truth) => (*truth).into(),
        Value::Number(number) => match number.as_i64() {
            Some(whole) => whole.into(),
            None => number.as_f64()?.into(),
        },
        Value::String(text) => text.into(),
        Value::Array(all) => all.iter().filter_map(written).collect(),
        Value::Object(all) => {
            all.iter().filter_map(|(key, value)| Some((key, written(value)?))).collect()
        }
    })
}

pub(crate) fn with_line_ends_of(old: &str, new: String) -> String {
    if old.contains("\r\n") { new.replace("\r\n", "\n").replace('\n', "\r\n") } else { new }
}

pub(super) fn added(text: &str, name: &str, keys: &Keys) -> Result<String, TomlError> {
    let mut document: DocumentMut = text.parse()?;
    let mut entry = InlineTable::from_iter([("name", name)]);
    set(&mut entry, &Keys::new(), keys);
    if let Some(list) = document.get_mut("trunk").and_then(Item::as_array_mut) {
        list.push(entry);
        return Ok(document.to_string());
    }
    Ok(format!("{}\n\n[[trunk]]\n{}", text.trim_end(), entry.into_table()))
}

/// `index` and `old` are the trunk's, as [`trunks`] gives them.
pub(super) fn changed(
    text: &str,
    index: usize,
    old: &Keys,
    keys: &Keys,
) -> Result<String, TomlError> {
    let mut document: DocumentMut = text.parse()?;
    set(document["trunk"][index].as_table_like_mut().expect("it was read as a table"), old, keys);
    Ok(document.to_string())
}

fn set(table: &mut dyn TableLike, old: &Keys, keys: &Keys) {
    for (key, new) in keys.iter().filter(|(key, new)| old.get(*key) != Some(*new)) {
        match (table.get_mut(key), old.get(key), new, written(new)) {
            (_, _, _, None) => drop(table.remove(key)),
            // A section such as [trunk.numbers] stays one, with the comments of its other lines.
            (Some(Item::Table(inner)), Some(Value::Object(old)), Value::Object(new), _) => {
                inner.retain(|key, _| new.contains_key(key));
                set(inner, old, new);
            }
            (Some(Item::Value(before)), _, _, Some(mut value)) => {
                *value.decor_mut() = before.decor().clone();
                *before = value;
            }
            (_, _, _, Some(value)) => {
                table.remove(key);
                table.insert(key, value.into());
            }
        }
    }
}

/// Cuts the lines of the trunk out. The library would take all comments above it along, which may
/// be about the whole file.
pub(super) fn removed(text: &str, index: usize) -> Result<String, TomlError> {
    let document = Document::parse(text)?;
    let Some(entry) = document["trunk"][index].as_table() else {
        let mut document = document.into_mut();
        document["trunk"].as_array_mut().expect("it was read as a list").remove(index);
        return Ok(document.to_string());
    };
    let mut sections = Vec::new();
    gather(entry, &mut sections);
    sections.sort_by_key(|section| std::cmp::Reverse(section.start));
    Ok(sections.into_iter().fold(text.to_owned(), |text, section| {
        let before = text[..section.start].trim_end_matches([' ', '\t']);
        let mut after = text[section.end..].split_once('\n').map_or("", |(_, after)| after);
        if before.lines().next_back().is_none_or(str::is_empty) {
            after = after.trim_start_matches(['\r', '\n']);
        }
        [before, after].concat()
    }))
}

/// The places of a section, from its header to its last value, and of the sections within it.
fn gather(table: &Table, sections: &mut Vec<Range<usize>>) {
    if let Some(header) = table.span().filter(|_| !table.is_dotted() && !table.is_implicit()) {
        let values = table.get_values();
        let ends = values.iter().filter_map(|(_, value)| Some(value.span()?.end));
        sections.push(header.start..ends.max().unwrap_or(header.end));
    }
    for (_, item) in table {
        let listed = item.as_array_of_tables().into_iter().flatten();
        item.as_table().into_iter().chain(listed).for_each(|inner| gather(inner, sections));
    }
}
