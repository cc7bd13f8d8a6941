//! Users in a database: the statements, which are the same for SQLite and PostgreSQL. An LDAP
//! directory counts as a database that is only read.
//!
//! Every method blocks. Values are always bound, and never become part of a statement.

use std::path::PathBuf;
use std::time::Duration;

use node_config::sections::services::{self, Location};
use node_config::sections::users::Users;
use node_config::sections::users::domains::Domains;
use serde_json::Value;

use super::change::{Change, Verb};
use super::ldap::Ldap;
use super::postgres::Postgres;
use super::rows::{COLUMNS, Reading};
use super::sqlite;

const CREATE: &str = "CREATE TABLE IF NOT EXISTS rehome_users (
    name text NOT NULL, domain text NOT NULL, md5 text, sha256 text, dial text,
    calls_max bigint, calls_per_minute bigint, forward text, ring text, ring_s bigint, relay text,
    numbers text, login text, locked text, outside_minutes_per_day text, email text, record text,
    PRIMARY KEY (name, domain))";
/// The columns that a table of an older release lacks, until a change needs them.
const ADDED: [&str; 6] =
    ["numbers", "login", "locked", "outside_minutes_per_day", "email", "record"];
/// Gives those columns as NULL where the table does not have them.
const OR_NULL: &str = "NATURAL LEFT JOIN \
    (SELECT CAST(NULL AS text) AS numbers, CAST(NULL AS text) AS login, \
    CAST(NULL AS text) AS locked, CAST(NULL AS text) AS outside_minutes_per_day, \
    CAST(NULL AS text) AS email, CAST(NULL AS text) AS record) AS added";

/// What is done in one transaction.
pub(super) struct Batch {
    pub(super) create: &'static str,
    /// The columns that are added if they are missing.
    pub(super) columns: Vec<&'static str>,
    /// Each with its values, and with the error of the whole if it changes no row.
    pub(super) statements: Vec<(String, Vec<Option<String>>, String)>,
}

pub(super) struct Database {
    /// The URL, without its options.
    pub(super) name: String,
    /// The operator's own.
    query: Option<String>,
    server: Server,
}

enum Server {
    Sqlite(PathBuf),
    Postgres(Box<Postgres>),
    Ldap(Box<Ldap>),
}

impl Database {
    /// The database that the section names, if any. Nothing is opened yet.
    pub(super) fn of(section: &Users) -> Result<Option<Self>, String> {
        if let Some(ldap) = &section.ldap {
            let server = Server::Ldap(Box::new(Ldap::new(ldap)?));
            return Ok(Some(Self { name: ldap.url.0.join(" "), query: None, server }));
        }
        let Some(url) = &section.url else { return Ok(None) };
        let server = match services::database(url)? {
            Location::Sqlite(file) => Server::Sqlite(file),
            Location::Postgres(url) => {
                Server::Postgres(Box::new(Postgres::new(&url, section.password_file.clone())))
            }
            _ => return Err("`users.url` names no database".into()),
        };
        let name = url.split('?').next().unwrap_or_default().into();
        Ok(Some(Self { name, query: section.statement()?, server }))
    }

    /// Whether it is the built-in table in a file that the first user has yet to make.
    pub(super) fn is_absent(&self) -> bool {
        let is_missing = |file: &PathBuf| matches!(file.try_exists(), Ok(false));
        self.query.is_none() && matches!(&self.server, Server::Sqlite(file) if is_missing(file))
    }

    /// Whether the users come from an operator's query or directory, which other programs fill.
    pub(super) fn is_foreign(&self) -> bool {
        self.query.is_some() || matches!(self.server, Server::Ldap(_))
    }

    /// Reads all users, unless their checksum is `last`.
    pub(super) fn read(&mut self, last: Option<u64>, domains: &Domains) -> Result<Reading, String> {
        let built_in = format!("SELECT {COLUMNS} FROM rehome_users {OR_NULL}");
        let query = self.query.as_ref().unwrap_or(&built_in);
        match &mut self.server {
            Server::Sqlite(file) => sqlite::read(file, query, last, domains),
            Server::Postgres(postgres) => postgres.read(query, last, domains),
            Server::Ldap(ldap) => ldap.read(last, domains),
        }
    }

    /// The least pause after a reading that took so long. LDAP has no checksum to ask for.
    pub(super) fn rest(&self, took: Duration) -> Duration {
        match &self.server {
            Server::Sqlite(_) | Server::Postgres(_) => Duration::ZERO,
            Server::Ldap(ldap) => ldap.rest(took),
        }
    }

    /// Changes the built-in table, and makes it if it is not there.
    pub(super) fn change(&mut self, changes: &[Change]) -> Result<(), String> {
        if self.query.is_some() {
            return Err("the users come from `users.query`: change them in your own tables".into());
        }
        let is_needed = |column: &&str| changes.iter().any(|it| it.fields.contains_key(*column));
        let columns = ADDED.into_iter().filter(is_needed).collect();
        let batch =
            Batch { create: CREATE, columns, statements: changes.iter().map(statement).collect() };
        let changed = match &mut self.server {
            Server::Sqlite(file) => sqlite::execute(file, &batch),
            Server::Postgres(postgres) => postgres.execute(&batch),
            Server::Ldap(_) => Err("Rehome only reads LDAP: change the users there".into()),
        };
        changed.map_err(|why| format!("{}: {why}", self.name))
    }
}

/// The parameters appear in the order of their numbers, since SQLite counts them as they come.
fn statement(change: &Change) -> (String, Vec<Option<String>>, String) {
    let (mut columns, mut places, mut values) = (Vec::new(), Vec::new(), Vec::new());
    for column in COLUMNS.split(", ") {
        let value = match (column, change.fields.get(column)) {
            ("name", _) => Some(change.name.clone()),
            ("domain", _) => Some(change.domain.clone()),
            (_, None) => continue,
            (_, Some(Value::Null)) => None,
            (_, Some(Value::String(text))) => Some(text.clone()),
            (_, Some(other)) => Some(other.to_string()),
        };
        values.push(value);
        columns.push(column);
        let is_number = matches!(column, "calls_max" | "calls_per_minute" | "ring_s");
        let kind = if is_number { "bigint" } else { "text" };
        places.push(format!("CAST(${} AS {kind})", values.len()));
    }
    let (columns, places) = (columns.join(", "), places.join(", "));
    let which = "WHERE name = $1 AND lower(domain) = $2";
    let statement = match change.verb {
        Verb::Add => {
            format!("INSERT INTO rehome_users ({columns}) VALUES ({places}) ON CONFLICT DO NOTHING")
        }
        Verb::Update => format!("UPDATE rehome_users SET ({columns}) = ({places}) {which}"),
        Verb::Remove => format!("DELETE FROM rehome_users {which}"),
    };
    (statement, values, change.refusal())
}
