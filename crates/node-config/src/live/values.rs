//! The values that a process runs with, key by key, and how a file differs from them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError};

use admin_api::ConfigDifference;
use toml::Value;

use super::agreement::{self, Agreement};
use crate::Config;
use crate::source::Shared;

/// A value is not shown if its key has one of these in its name, unless it names a file.
const SECRETS: [&str; 6] = ["password", "secret", "token", "credentials", "md5", "sha256"];

/// Differences whose line is looked up, each of which costs a pass over the file.
const PLACED_MAX: usize = 1_000;

/// An entry of a list stands in a key by its name, so that a new entry moves no other one.
type Key = Vec<String>;

/// Each key of a file with its value.
#[derive(Clone, Default)]
pub struct Values(BTreeMap<Key, Leaf>);

#[derive(Clone)]
struct Leaf {
    /// As TOML.
    value: String,
    /// The key with indexes in place of names, by which its line is found.
    path: Vec<String>,
}

fn words(key: &[String]) -> Vec<&str> {
    key.iter().map(String::as_str).collect()
}

fn and(key: &[String], word: &str) -> Vec<String> {
    key.iter().cloned().chain([word.to_owned()]).collect()
}

impl Values {
    /// Those of the file that `config` was read from.
    pub fn of(config: &Config) -> Self {
        let mut values = Self::default();
        for (name, value) in &config.source.values().unwrap_or_default() {
            values.add(and(&[], name), and(&[], name), value);
        }
        // A level that is written and the same one by default must not count as a difference.
        if config.sites.is_some() {
            let key = ["sites", "protection"].map(String::from);
            values.add(key.to_vec(), key.to_vec(), &config.protection().as_str().into());
        }
        for (index, table) in config.route_table.iter().enumerate() {
            let key = ["route_table", &table.name, "rows"].map(String::from);
            let path = ["route_table", &index.to_string(), "prefixes_file"].map(String::from);
            values.add(key.into(), path.into(), &format!("{:.16}", table.digest).into());
        }
        values
    }

    fn add(&mut self, key: Key, path: Vec<String>, value: &Value) {
        match value {
            Value::Table(table) if !table.is_empty() => {
                for (name, value) in table {
                    self.add(and(&key, name), and(&path, name), value);
                }
            }
            Value::Array(list) if list.iter().any(Value::is_table) => {
                let mut taken = BTreeSet::new();
                for (index, entry) in list.iter().enumerate() {
                    let name = entry
                        .get(if key == ["tenant"] { "domain" } else { "name" })
                        .or(entry.get("listen"))
                        .and_then(Value::as_str);
                    let name = name.filter(|name| taken.insert(*name));
                    let name = name.map_or_else(|| format!("#{}", index + 1), Into::into);
                    self.add(and(&key, &name), and(&path, &index.to_string()), entry);
                }
            }
            _ => drop(self.0.insert(key, Leaf { value: value.to_string(), path })),
        }
    }

    /// Those that all engines of a deployment must agree on.
    pub fn shared(&self) -> Shared {
        let shared = self.0.iter().filter_map(|(key, Leaf { value, .. })| {
            match agreement::of(&words(key), value) {
                Agreement::Value => Some((key.join("."), value.clone())),
                Agreement::Presence(words) => Some((key[..words].join("."), String::new())),
                Agreement::Members => {
                    let members: BTreeSet<_> = value.trim_matches(['[', ']']).split(", ").collect();
                    Some((key.join("."), members.into_iter().collect()))
                }
                Agreement::Free => None,
            }
        });
        shared.collect()
    }

    /// How the file of `new` differs, and the values of a process that has taken what it can.
    pub fn compare(&self, running: &Config, new: &Config) -> (Vec<ConfigDifference>, Self) {
        let (theirs, file) = (Self::of(new), new.source.name());
        let lines = new.source.lines(&file);
        let (mut differences, mut next) = (Vec::new(), self.clone());
        for key in self.0.keys().chain(theirs.0.keys()).collect::<BTreeSet<_>>() {
            let (before, after, name) = (self.0.get(key), theirs.0.get(key), words(key));
            let is_same = before.map(|it| &it.value) == after.map(|it| &it.value);
            if is_same || !crate::live::concerns(running, new, &name) {
                continue;
            }
            let needs_restart = !crate::live::is_live(running, new, &name);
            if !needs_restart {
                next.0.remove(key);
                next.0.extend(after.map(|leaf| (key.clone(), leaf.clone())));
            }
            let shown = |leaf: &Leaf| match is_secret(&name) {
                true => "(not shown)".into(),
                false => leaf.value.clone(),
            };
            // What is gone is told at its section.
            let path = after.map_or_else(|| name.clone(), |it| words(&it.path));
            let is_placed = needs_restart || differences.len() < PLACED_MAX;
            let line = if is_placed { lines.of(&path) } else { 0 };
            differences.push(ConfigDifference {
                key: name.join("."),
                line: line as u64,
                before: before.map(shown),
                after: after.map(shown),
                needs_restart,
            });
        }
        (differences, next)
    }
}

/// The shared values that a process runs with now, if it was started with `config`.
pub fn shared_now(config: &Config) -> Arc<Shared> {
    let mut running = config.source.current.lock().unwrap_or_else(PoisonError::into_inner);
    running.shared.get_or_insert_with(|| Arc::new(Values::of(config).shared())).clone()
}

fn is_secret(key: &[&str]) -> bool {
    let last = key.last().copied().unwrap_or_default();
    // Authors name the keys of applications, and a service may have a secret in its URL.
    matches!(key, ["application" | "service", ..] | [.., "pin"])
        || !last.ends_with("_file") && SECRETS.iter().any(|word| last.contains(word))
}
