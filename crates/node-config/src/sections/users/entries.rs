//! Reads the `[[user]]` entries of a file. One mistake refuses the whole file.

use std::io::Read;
use std::path::PathBuf;

use serde::Deserialize;

use super::User;
use super::account::{Accounts, Unfit, conflicts};
use super::domains::Domains;
use crate::mistake::{Lines, Mistake};
use crate::source;

/// Bytes of a file of users, which is about 200,000 of them.
const FILE_BYTES_MAX: usize = 32 << 20;
/// Mistakes that are told of one file or database.
pub const MISTAKES_MAX: usize = 20;

/// A file with `[[user]]` entries.
#[derive(Clone)]
pub struct UsersFile {
    /// Where the file is.
    pub path: PathBuf,
    /// It is the configuration itself, which has other sections, too.
    pub is_configuration: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Alone {
    #[serde(default)]
    user: Vec<User>,
}

#[derive(Deserialize)]
struct AmongOthers {
    #[serde(default)]
    user: Vec<User>,
}

impl UsersFile {
    /// Whether it is certain that there is no such file.
    pub fn is_absent(&self) -> bool {
        matches!(self.path.try_exists(), Ok(false))
    }

    /// A mistake of the whole file, without a line.
    pub fn mistake(&self, what: String, remedy: &str) -> Vec<Mistake> {
        vec![Mistake::of_file(&self.path.display().to_string(), what, remedy)]
    }

    /// Reads the file, up to its limit.
    pub fn text(&self) -> Result<String, Vec<Mistake>> {
        let mut bytes = Vec::new();
        let read = std::fs::File::open(&self.path)
            .and_then(|file| file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes));
        read.map_err(|error| {
            let remedy = "make it readable for this user";
            self.mistake(format!("cannot read the file: {error}"), remedy)
        })?;
        source::decode(&self.path.display().to_string(), bytes).map_err(|mistake| vec![mistake])
    }

    /// Parses the `[[user]]` entries of `text`.
    pub fn entries(&self, text: &str) -> Result<Vec<User>, Vec<Mistake>> {
        if text.len() > FILE_BYTES_MAX {
            let remedy = "keep so many users in a database, with `users.url`";
            return Err(self.mistake("the file has more than 32 MiB".into(), remedy));
        }
        let entries = match self.is_configuration {
            true => toml::from_str(text).map(|AmongOthers { user }| user),
            false => toml::from_str(text).map(|Alone { user }| user),
        };
        let name = self.path.display().to_string();
        entries.map_err(|error| vec![Mistake::of_toml(&name, text, &error)])
    }

    /// Checks the entries that were read from `text`.
    pub fn accounts(
        &self,
        text: &str,
        entries: Vec<User>,
        domains: &Domains,
    ) -> Result<Accounts, Vec<Mistake>> {
        accounts(entries, domains).map_err(|unfit| {
            let file = self.path.display().to_string();
            let lines = Lines::new(&file, text);
            let mistakes = unfit.into_iter().map(|(index, Unfit { key, what, remedy })| {
                let line = lines.of(&["user", &index.to_string(), key]);
                Mistake { file: file.clone(), line, what, remedy }
            });
            mistakes.collect()
        })
    }

    /// Reads, parses and checks the file.
    pub fn read(&self, domains: &Domains) -> Result<Accounts, Vec<Mistake>> {
        let text = self.text()?;
        self.accounts(&text, self.entries(&text)?, domains)
    }
}

/// The users of these entries, or the first that are unfit, each with its index.
pub fn accounts(entries: Vec<User>, domains: &Domains) -> Result<Accounts, Vec<(usize, Unfit)>> {
    let (mut accounts, mut unfit) = (Accounts::with_capacity(entries.len()), Vec::new());
    let mut order = Vec::new();
    for (index, entry) in entries.into_iter().enumerate() {
        match entry.account(domains) {
            Ok((address, _)) if accounts.contains_key(&address) => {
                let what = format!("{address} has two entries");
                unfit.push((index, Unfit { key: "name", what, remedy: "keep one of them".into() }));
            }
            Ok((address, account)) => {
                order.push((index, address.clone()));
                accounts.insert(address, account);
            }
            Err(why) => unfit.push((index, why)),
        }
        unfit.truncate(MISTAKES_MAX);
    }
    let conflicts = conflicts(order.iter().map(|(_, it)| (it.as_str(), &accounts[it])));
    unfit.extend(conflicts.into_iter().take(MISTAKES_MAX).map(|(at, why)| (order[at].0, why)));
    if unfit.is_empty() { Ok(accounts) } else { Err(unfit) }
}
