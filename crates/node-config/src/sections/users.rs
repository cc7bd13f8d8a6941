//! The sections `[users]` and `[[user]]`: where the users are kept, and what each of them may do.
//!
//! A file of users holds the same `[[user]]` entries, and a row of a database the same fields.

pub mod account;
pub(crate) mod check;
pub mod domains;
pub mod entries;
pub mod ldap;
pub mod password;
pub mod servers;

use std::path::{Path, PathBuf};

use interface::Relay;
use serde::{Deserialize, Serialize};

use super::services::Statement;
use crate::secrets::Secret;
use entries::UsersFile;

/// `[users]`. With it, phones log in and are rung. A `[[user]]` implies it.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
pub struct Users {
    /// A file of `[[user]]` entries.
    pub file: Option<PathBuf>,
    /// The database, instead of `file`: `sqlite:FILE` or `postgres://user@host:port/database`. A
    /// PostgreSQL URL may name several hosts; the one that takes writes is used. `?sslmode=require`
    /// adds TLS.
    pub url: Option<String>,
    /// A file with the password for PostgreSQL.
    pub password_file: Option<PathBuf>,
    /// One SELECT that gives all users. Default: the table `rehome_users`.
    pub query: Option<String>,
    /// The directory that holds the users, instead of a file or a database.
    pub ldap: Option<ldap::LdapUsers>,
    /// Take passwords that are easy to guess. Default: `false`.
    pub allow_weak_passwords: Option<bool>,
    /// Beginnings of the numbers that every user may dial.
    pub home_prefixes: Vec<String>,
    /// Calls at once of a user whose entry does not say.
    pub calls_max: u32,
    /// Calls a minute of a user whose entry does not say.
    pub calls_per_minute: u32,
    /// Minutes a day through trunks of a user whose entry does not say. Default: `1000` for your
    /// own users. A tenant's users share the limit of their tenant.
    pub outside_minutes_per_day: Option<u32>,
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
            allow_weak_passwords: None,
            home_prefixes: Vec::new(),
            calls_max: 4,
            calls_per_minute: 20,
            outside_minutes_per_day: None,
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

    pub(super) fn own_file(&self) -> Option<UsersFile> {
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
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct User {
    /// What stands before the `@`: up to 64 bytes of letters, digits and `+-_.!~*'()`. Case
    /// matters.
    pub name: String,
    /// One of `registrar.domains`; in lower case it is the realm. Default: the first of them.
    pub domain: Option<String>,
    /// What the phone logs in with. Without it, a user with a plain password may also log in as
    /// `name@domain`. Default: `name`.
    pub login: Option<String>,
    /// Up to 1,000 numbers of this user: public ones with `+`, and extensions of up to 6 digits.
    /// Calls show the first public one.
    #[serde(default)]
    pub numbers: Vec<String>,
    /// Instead of the hashes: the password in plain text.
    pub password: Option<Secret>,
    /// Instead of the hashes: a file with the password; not in a database.
    pub password_file: Option<PathBuf>,
    /// MD5 of `login:domain:password`, in hexadecimal digits.
    pub md5: Option<Secret>,
    /// SHA-256 of `login:domain:password`. One hash is enough if the phone uses that algorithm.
    pub sha256: Option<Secret>,
    /// Destinations beside `home_prefixes`: a prefix such as `"+44"`, a host such as
    /// `"@example.org"`, or `"*"` for all. `"!0900"` bars a prefix.
    #[serde(default)]
    pub dial: Vec<String>,
    /// Calls at once. Default: that of `[users]`.
    pub calls_max: Option<u32>,
    /// Calls a minute. Default: that of `[users]`.
    pub calls_per_minute: Option<u32>,
    /// Minutes a day of the calls through trunks that this user pays for. Default: that of
    /// `[users]`.
    pub outside_minutes_per_day: Option<u32>,
    /// A locked user can only make emergency calls. Its registrations end, and so do the calls that
    /// it pays for.
    #[serde(default)]
    pub locked: bool,
    /// The address that gets the user's voicemail, if the operator has `[mail]`.
    pub email: Option<String>,
    /// The calls that the user makes or takes are recorded.
    #[serde(default)]
    pub record: bool,
    /// Users, numbers or URIs that are tried in turn when no phone takes a call.
    #[serde(default)]
    pub forward: Vec<String>,
    /// `"all"` phones at once, or `"in_order"` of their `q`. Default: `"all"`.
    pub ring: Option<Ringing>,
    /// Seconds for which the phones ring. Default: that of `[ring]`.
    pub ring_s: Option<u32>,
    /// When the media of this user's calls is relayed. Default: `media.relay`.
    #[cfg_attr(test, schemars(with = "Option<crate::foreign::Relay>"))]
    pub relay: Option<Relay>,
}

/// How the phones of one user ring.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Ringing {
    /// At the same time.
    #[default]
    All,
    /// In the order of their `q`.
    InOrder,
}
