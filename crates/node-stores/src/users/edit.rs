//! Changes users in a file, and leaves its other lines and comments as they are.
//!
//! The new text is checked, written beside the file and renamed, so a reader sees all of it or
//! nothing. Writers take turns by a lock on the folder, since the file itself is replaced.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;

use node_base::files::lock::FileLock;
use node_config::sections::users::account::address;
use node_config::sections::users::domains::Domains;
use node_config::sections::users::entries::UsersFile;
use serde_json::Value;
use toml_edit::{Document, DocumentMut, InlineTable, Item, Table, TableLike, TomlError};

use super::change::{Change, Verb, told};

/// Makes the changes, of which a removal is the only one.
/// Says whether others could read the file before, and now cannot.
pub(super) fn change(
    file: &UsersFile,
    changes: &[Change],
    domains: &Domains,
) -> Result<bool, String> {
    let failed = |error: io::Error| {
        let remedy = "see that its folder exists and has room, and run this as the file's owner";
        told(file.mistake(format!("cannot write the file: {error}"), remedy))
    };
    let path = file.path.canonicalize().or_else(|_| std::path::absolute(&file.path));
    let path = path.map_err(failed)?;
    let folder = File::open(path.parent().unwrap_or(&path)).map_err(failed)?;
    let _turn = FileLock::wait_for(folder).map_err(failed)?;

    let old = if file.is_absent() { String::new() } else { file.text().map_err(told)? };
    let entries = file.entries(&old).map_err(told)?.into_iter().enumerate().rev();
    let indices: BTreeMap<String, usize> = entries
        .filter_map(|(at, it)| {
            Some((address(&it.name, it.domain.as_ref().or(domains.first())?), at))
        })
        .collect();
    let placed: Vec<_> =
        changes.iter().map(|it| (it, indices.get(&it.address()).copied())).collect();
    if let Some((change, _)) = placed.iter().find(|(it, at)| at.is_some() == (it.verb == Verb::Add))
    {
        return Err(change.refusal());
    }
    let new = match placed[..] {
        [(Change { verb: Verb::Remove, .. }, Some(index))] => removed(&old, index),
        _ => edited(&old, &placed),
    };
    let mut new = new.map_err(|error| error.message().to_owned())?;
    // Without a user and without this section, the next start would let everybody register.
    let entries = file.entries(&new).map_err(told)?;
    if file.is_configuration
        && entries.is_empty()
        && Document::parse(&new).is_ok_and(|document| !document.contains_key("users"))
    {
        new.push_str("\n[users]\n");
    }
    file.accounts(&new, entries, domains).map_err(told)?;
    if old.contains("\r\n") {
        new = new.replace("\r\n", "\n").replace('\n', "\r\n");
    }
    node_base::files::atomic::write_keeping_owner(&path, &new).map_err(failed)
}

/// Each change comes with the index of its entry, unless it adds one.
fn edited(text: &str, changes: &[(&Change, Option<usize>)]) -> Result<String, TomlError> {
    let (mut document, mut appended): (DocumentMut, _) = (text.parse()?, Vec::new());
    for &(change, index) in changes {
        if let Some(index) = index {
            update(
                document["user"][index].as_table_like_mut().expect("it was read as a user"),
                change,
            );
            continue;
        }
        let mut entry =
            InlineTable::from_iter([("name", &change.name), ("domain", &change.domain)]);
        set(&mut entry, change);
        match document.get_mut("user").and_then(Item::as_array_mut) {
            Some(list) => list.push(entry),
            None => appended.push(format!("[[user]]\n{}", entry.into_table())),
        }
    }
    if appended.is_empty() {
        return Ok(document.to_string());
    }
    let before = if appended.len() == changes.len() { text.into() } else { document.to_string() };
    let gap = if before.trim_end().is_empty() { "" } else { "\n\n" };
    Ok([before.trim_end(), gap, &appended.join("\n")].concat())
}

fn update(entry: &mut dyn TableLike, change: &Change) {
    if change.fields.contains_key("md5") {
        entry.remove("password");
        entry.remove("password_file");
        // The hashes hold for this domain only, whichever comes first in the configuration later.
        entry.entry("domain").or_insert(toml_edit::value(&change.domain));
    }
    set(entry, change);
}

fn set(entry: &mut dyn TableLike, change: &Change) {
    for (key, value) in &change.fields {
        let mut value: toml_edit::Value = match value {
            Value::String(text) => text.into(),
            Value::Number(number) => number.as_i64().unwrap_or_default().into(),
            Value::Array(texts) => texts.iter().filter_map(Value::as_str).collect(),
            Value::Bool(truth) => (*truth).into(),
            Value::Null | Value::Object(_) => {
                entry.remove(key);
                continue;
            }
        };
        match entry.get_mut(key).and_then(Item::as_value_mut) {
            Some(old) => {
                *value.decor_mut() = old.decor().clone();
                *old = value;
            }
            None => drop(entry.insert(key, value.into())),
        }
    }
}

/// Cuts the lines of the entry out. The library would take all comments above it along, which may
/// be about the whole file.
fn removed(text: &str, index: usize) -> Result<String, TomlError> {
    let document = Document::parse(text)?;
    let entry = document["user"][index].as_table();
    let Some((entry, header)) = entry.zip(entry.and_then(Table::span)) else {
        let mut document = document.into_mut();
        document["user"].as_array_mut().expect("it was read as a list").remove(index);
        return Ok(document.to_string());
    };
    let ends = entry.iter().filter_map(|(_, value)| value.span()).map(|span| span.end);
    let rest = &text[ends.max().unwrap_or(header.end)..];
    let mut after = rest.split_once('\n').map_or("", |(_, after)| after);
    let before = text[..header.start].trim_end_matches([' ', '\t']);
    if before.lines().next_back().is_none_or(str::is_empty) {
        after = after.trim_start_matches(['\r', '\n']);
    }
    Ok([before, after].concat())
}
