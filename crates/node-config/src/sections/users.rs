//! The sections `[users]` and `[[user]]`: where the users are kept, and what each of them may do.
//!
//! A file of users holds the same `[[user]]` entries, and a row of a database the same fields.

pub mod account;
pub(crate) mod check;
pub mod domains;
pub mod entries;
pub mod ldap;

use std::path::{Path, PathBuf};

use interface::Relay;
use serde::{Deserialize, Serialize};

use super::services::Statement;
use crate::secrets::Secret;
use entries::UsersFile;

/// `[users]`. With it, phones log in and are rung. A `[[user]]` implies it.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Users {
    /// A file of `[[user]]` entries.
    pub file: Option<PathBuf>,
    /// `sqlite:FILE`, or `postgres://user@host:port/database`.
    pub url: Option<String>,
    /// PostgreSQL: a file that holds the password of the URL's user.
    pub password_file: Option<PathBuf>,
    /// Gives one row for each user; without it, the table `rehome_users` is read.
    pub query: Option<String>,
    /// The directory that holds the users, instead of a file or a database.
    pub ldap: Option<ldap::LdapUsers>,
    /// The beginnings of the numbers that every user may dial.
    pub home_prefixes: Vec<String>,
    /// Calls at once of a user whose entry does not say.
    pub calls_max: u32,
    /// Calls a minute of a user whose entry does not say.
    pub calls_per_minute: u32,
    /// The file that this section stands in, whose `[[user]]` entries are watched, too.
    #[serde(skip)]
    pub configuration: Option<PathBuf>,
}

impl Default for Users {
    fn default() -> Self {
        Self {
            file: None,
            url: None,
            password_file: None,
            query: None,
            ldap: None,
            home_prefixes: Vec::new(),
            calls_max: 4,
            calls_per_minute: 20,
            configuration: None,
        }
    }
}

impl crate::Resolved {
    /// The folder in which a site with users of its own notes their changes for other sites.
    #[must_use]
    pub fn journal_of_users(&self) -> Option<&Path> {
        let is_site =
            self.role == crate::Role::All && self.sites.is_some() && self.member.is_none();
        let is_own = self.users.as_ref().is_some_and(Users::is_own);
        self.site.data_dir.as_deref().filter(|_| is_site && is_own)
    }
}

impl Users {
    /// Whether Rehome keeps the users on this machine, and no server or other program does.
    #[must_use]
    pub fn is_own(&self) -> bool {
        let is_local = self.url.as_ref().is_none_or(|url| url.starts_with("sqlite:"));
        is_local && self.ldap.is_none() && self.query.is_none()
    }

    fn own_file(&self) -> Option<UsersFile> {
        self.file.clone().map(|path| UsersFile { path, is_configuration: false })
    }

    /// The configuration, and then the file of users.
    pub fn files(&self) -> impl Iterator<Item = UsersFile> {
        let inline = self.configuration.clone();
        let inline = inline.map(|path| UsersFile { path, is_configuration: true });
        inline.into_iter().chain(self.own_file())
    }

    /// `query` as a database gets it; the error says what is wrong with it.
    pub fn statement(&self) -> Result<Option<String>, &'static str> {
        match self.query.as_deref().map(Statement::parse).transpose()? {
            Some(statement) if !statement.fields.is_empty() => Err("it has a parameter"),
            statement => Ok(statement.map(|statement| statement.text)),
        }
    }
}

/// `[[user]]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct User {
    /// What stands before the `@` of the address.
    pub name: String,
    /// One of `registrar.domains`; the first when absent.
    pub domain: Option<String>,
    /// What phones log in with; `name` when absent.
    pub login: Option<String>,
    /// The user's extensions, and public numbers with `+`. Calls show the first public one.
    #[serde(default)]
    pub numbers: Vec<String>,
    /// The password in plain text.
    pub password: Option<Secret>,
    /// A file that holds the password and nothing else.
    pub password_file: Option<PathBuf>,
    /// MD5 of `name:domain:password`, in hexadecimal digits.
    pub md5: Option<Secret>,
    /// SHA-256 of the same.
    pub sha256: Option<Secret>,
    /// The beginnings of the numbers that this user may dial beside `home_prefixes`.
    #[serde(default)]
    pub dial: Vec<String>,
    /// Calls at once.
    pub calls_max: Option<u32>,
    /// Calls a minute.
    pub calls_per_minute: Option<u32>,
    /// Users, numbers or URIs that are tried in turn when no phone takes a call.
    #[serde(default)]
    pub forward: Vec<String>,
    /// How several phones ring.
    pub ring: Option<Ringing>,
    /// For how long the phones ring.
    pub ring_s: Option<u32>,
    /// When the sound of this user's calls goes through a relay.
    pub relay: Option<Relay>,
}

/// How the phones of one user ring.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Ringing {
    /// At the same time.
    #[default]
    All,
    /// In the order of their `q`.
    InOrder,
}
