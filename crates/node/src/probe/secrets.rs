//! Finds the secrets of a configuration that every user of the machine can read.
//!
//! Read access for a group counts as intended, because that is how root shares a file with the
//! server's user.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use node_config::Config;
use node_config::sections::services::{self, Location};
use toml::Value;

use super::Notes;

/// Keys whose value is a secret. With `_file` behind them, they name a file that holds one.
const SECRETS: [&str; 11] = [
    "secret",
    "token",
    "admin_token",
    "look_token",
    "operate_token",
    "peer_token",
    "password",
    "md5",
    "sha256",
    "credentials",
    "secret_key",
];
const OTHERS_READ: u32 = 0o004;
const OTHERS_ENTER: u32 = 0o001;

/// Each file with the first key that names it, and what it holds.
type Found = BTreeMap<PathBuf, (String, &'static str)>;

pub(super) fn look_at(config: &Config, notes: &mut Notes<'_>) {
    let mut found = Found::new();
    if let Some(table) = config.source.values() {
        gather(&Value::Table(table), "", &config.source.path, &mut found);
    }
    let mut add = |file: Option<PathBuf>, key: &str, what| {
        found.extend(file.map(|file| (file, (key.into(), what))));
    };
    let users = config.users.as_ref();
    add(users.and_then(|users| users.file.clone()), "users.file", "passwords");
    if let Some(Ok(Location::Sqlite(file))) =
        users.and_then(|users| users.url.as_deref()).map(services::database)
    {
        add(Some(file), "users.url", "passwords");
    }
    // Earlier versions made these by the umask.
    let numbers = "phone numbers";
    add(config.accounting.as_ref().map(|it| it.file.clone()), "accounting.file", numbers);
    let data_dir = config.site.data_dir.as_ref();
    let kept = data_dir.into_iter().flat_map(std::fs::read_dir).flatten().flatten();
    for file in kept.map(|entry| entry.path()) {
        let is_database = file.extension().is_some_and(|end| end == "sqlite");
        add(is_database.then_some(file), "site.data_dir", numbers);
    }
    for (file, (key, what)) in found.into_iter().filter(|(file, _)| is_public(file)) {
        let file = file.display();
        let what = format!(
            "{file} holds {what}, and every user of this machine can read it: `chmod o= {file}`"
        );
        notes.warning(&key, what);
    }
}

/// Goes by the names of keys, so that the sections of applications are looked at, too.
fn gather(value: &Value, above: &str, own: &Path, found: &mut Found) {
    match value {
        Value::Table(table) => {
            for (name, value) in table {
                let key = format!("{above}{name}");
                let is_key =
                    name == "key_file" || name == "key" && table.contains_key("certificate");
                let of_file = name.strip_suffix("_file").is_some_and(|it| SECRETS.contains(&it));
                let (file, what) = match value.as_str() {
                    Some(file) if is_key => (Path::new(file), "a private key"),
                    Some(file) if of_file => (Path::new(file), "a secret"),
                    Some(_) if SECRETS.contains(&name.as_str()) => (own, "a secret"),
                    _ => {
                        gather(value, &format!("{key}."), own, found);
                        continue;
                    }
                };
                found.entry(file.into()).or_insert((key, what));
            }
        }
        Value::Array(list) => {
            for (index, value) in list.iter().enumerate() {
                gather(value, &format!("{above}{index}."), own, found);
            }
        }
        _ => {}
    }
}

/// A folder that others may not enter protects what is in it.
fn is_public(file: &Path) -> bool {
    let Ok(file) = file.canonicalize() else { return false };
    let allows = |path: &Path, bit| path.metadata().is_ok_and(|meta| meta.mode() & bit != 0);
    file.is_file()
        && allows(&file, OTHERS_READ)
        && file.ancestors().skip(1).all(|folder| allows(folder, OTHERS_ENTER))
}
