//! The `[database]` section: reads its URL, and finds what cannot work.
//!
//! It connects to nothing; `resolve` reads the file of the password.

use std::path::PathBuf;

use serde::Deserialize;

use crate::Resolved;
use crate::check::Findings;
use crate::secrets::Secret;

const POOL_MAX: usize = 64;
const TIMEOUT_MS_MIN: u64 = 100;
const TIMEOUT_MS_MAX: u64 = 60_000;

/// `[database]`.
///
/// Each site has its own database; nothing is replicated to another site through it. On a server,
/// the tables are in a schema that is named after the site, such as `rehome_site1`. They are
/// created at the start, so the user needs the right to create the schema
/// (`CREATE DATABASE rehome OWNER rehome`), or to create tables in an existing one. Tables of a
/// newer version of Rehome are refused.
///
/// With `?sslmode=require` after the URL, the connection has TLS. Connect directly, or through a
/// pooler that gives each connection a whole session. When a server that hung is back, the user
/// first ends its own earlier connections (`pg_terminate_backend`), so that none of their
/// statements is carried out late. Rehome switches `synchronous_commit` on for its connections, and
/// the server's limits for idle connections off.
///
/// Of several servers, or several addresses of one name, **the one that accepts writes** is the
/// database. All are asked at once, so a dead one delays nothing. A standby is never read: if a row
/// had not reached it yet, the call would be taken for lost. Only PostgreSQL 15 was tested, with a
/// standby and its promotion.
///
/// If the server cannot be reached, or accepts no writes, the process starts and serves the calls
/// in memory all the same. A wrong password, a missing database or missing rights keep it from
/// starting. A row with a wrong checksum is moved to the table `set_aside` and logged.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
pub struct Database {
    /// `sqlite`: the file `calls.sqlite` in `data_dir`. `postgres://user@host:port/database`: a
    /// PostgreSQL server, 14 or newer, the same for all replicas of the site. With standbys:
    /// `postgres://user@host1:port,host2:port/database`. User, host and database are needed; no
    /// password.
    pub url: String,
    /// A file that holds the password of the user in `url` and nothing else. Not with `sqlite`.
    pub password_file: Option<PathBuf>,
    /// What is in it.
    #[serde(skip)]
    pub password: Option<Secret>,
    /// Connections of this process to the server: one writes, the others read. 2 to 64.
    pub pool: usize,
    /// A statement without an answer is given up after this, and the connections with it. 100 to
    /// 60000.
    pub timeout_ms: u64,
}

impl Default for Database {
    fn default() -> Self {
        Self {
            url: "sqlite".into(),
            password_file: None,
            password: None,
            pool: 4,
            timeout_ms: 2_000,
        }
    }
}

/// What a URL names.
#[derive(Clone, Debug)]
pub enum DatabaseUrl {
    /// A file in `site.data_dir`.
    Sqlite,
    /// A server.
    Postgres(Box<tokio_postgres::Config>),
}

impl Database {
    /// Reads the URL; the error says what is wrong with it.
    pub fn url(&self) -> Result<DatabaseUrl, String> {
        let url = self.url.as_str();
        if url == "sqlite" {
            return Ok(DatabaseUrl::Sqlite);
        }
        if !url.starts_with("postgres://") && !url.starts_with("postgresql://") {
            return Err("it is neither `sqlite` nor a `postgres://` URL".into());
        }
        // The driver does not know libpq's word for what `require` does here.
        let url = url.replace("sslmode=verify-full", "sslmode=require");
        let server: tokio_postgres::Config = url.parse().map_err(|error| {
            let cause = std::error::Error::source(&error).map(|cause| format!(": {cause}"));
            format!("{error}{}", cause.unwrap_or_default())
        })?;
        if server.get_password().is_some() {
            return Err("it holds a password, which would be printed with it".into());
        }
        if server.get_user().is_none() || server.get_dbname().is_none() {
            return Err("it names no user or no database".into());
        }
        if server.get_hosts().is_empty() {
            return Err("it names no host".into());
        }
        Ok(DatabaseUrl::Postgres(Box::new(server)))
    }
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(database) = config.database.as_ref().filter(|_| config.role.has_tier()) else {
        return;
    };
    match database.url() {
        Err(what) => findings.mistake(
            &["database", "url"],
            format!("the URL of the database cannot be used: {what}"),
            "write \"sqlite\" or \"postgres://user@host:port/database\", and the password into \
             the file that `password_file` names",
        ),
        Ok(DatabaseUrl::Sqlite) if database.password_file.is_some() => findings.mistake(
            &["database", "password_file"],
            "SQLite has no password".into(),
            "remove `password_file`, or give a `postgres://` URL",
        ),
        Ok(DatabaseUrl::Sqlite) if config.coordination.is_some() => findings.mistake(
            &["database", "url"],
            "the state processes of a site share one database, and SQLite is a file of one".into(),
            "give the URL of a PostgreSQL server, or remove [database]",
        ),
        Ok(DatabaseUrl::Sqlite | DatabaseUrl::Postgres(_)) => {}
    }
    if !(2..=POOL_MAX).contains(&database.pool) {
        findings.mistake(
            &["database", "pool"],
            format!("pool = {} is no number of connections that works", database.pool),
            "write 2 to 64: one connection writes, the others read; 4 is the default",
        );
    }
    if !(TIMEOUT_MS_MIN..=TIMEOUT_MS_MAX).contains(&database.timeout_ms) {
        findings.mistake(
            &["database", "timeout_ms"],
            format!("timeout_ms = {} is too short or too long", database.timeout_ms),
            "write 100 to 60000; 2000 is the default",
        );
    }
}
