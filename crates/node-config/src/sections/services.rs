//! The `[service.NAME]` sections: whom applications may ask and tell.
//!
//! It reads the files of secrets and certificates, and connects to nothing.

pub mod diameter;
pub mod ldap;
mod statement;
mod template;
mod url;
pub mod xml;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::database::{Database, DatabaseUrl};
use crate::Resolved;
use crate::check::Findings;
use crate::file::Role;
use crate::secrets::Secret;
pub use statement::Statement;
pub use template::Template;
pub use url::{HttpUrl, roots};

/// Addresses of one service.
const URLS_MAX: usize = 16;

/// `[service.NAME]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Service {
    /// Up to 16 addresses (`http`, `https`, `ldap`, `ldaps`, `aaa` or `aaas`), which are tried in
    /// order; or `sqlite:FILE`; or `postgres://user@host:port/database`.
    pub url: Texts,
    /// HTTP: requests are signed with this.
    pub secret: Option<Secret>,
    /// HTTP: a file that holds the secret. It is read again when an address answers 401 or 403.
    pub secret_file: Option<PathBuf>,
    /// TLS: the certificates that are trusted instead of those of the system.
    pub ca_file: Option<PathBuf>,
    /// A file that holds the password of the URL's user, of `bind_dn` or of `user`.
    pub password_file: Option<PathBuf>,
    /// PostgreSQL and LDAP: connections of one engine, 1 to 64. Default: `4`.
    pub pool: Option<usize>,
    /// LDAP: who Rehome logs in as.
    pub bind_dn: Option<String>,
    /// LDAP: a connection to an `ldap://` address must go on in TLS.
    pub starttls: Option<bool>,
    /// LDAP: the search for each name of a question.
    #[serde(default)]
    pub searches: BTreeMap<String, ldap::Search>,
    /// XML over HTTP: who Rehome logs in as.
    pub user: Option<String>,
    /// XML over HTTP: the request for each name of a question.
    #[serde(default)]
    pub requests: BTreeMap<String, xml::XmlRequest>,
    /// SQL: for how long a reply is kept for a question that is asked again. At
    /// least 25. Default: `72`.
    pub keep_hours: Option<usize>,
    /// SQL: the statements for each name of a question.
    #[serde(default)]
    pub statements: BTreeMap<String, Texts>,
    /// Questions of one engine that wait for their replies, 2 to 16384. Tells get half of the
    /// places at most. Over HTTP each needs a connection, so mind `ulimit -n`. Default: `256`.
    pub in_flight_max: Option<usize>,
    /// Diameter: names, timers, AVPs and requests.
    pub diameter: Option<Box<diameter::Diameter>>,
}

/// One text, or a list of texts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(from = "OneOrMany")]
pub struct Texts(pub Vec<String>);

#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged, expecting = "invalid type: expected a text, or a list of texts")]
enum OneOrMany {
    One(String),
    Many(Vec<String>),
}

impl From<OneOrMany> for Texts {
    fn from(texts: OneOrMany) -> Self {
        match texts {
            OneOrMany::One(text) => Self(vec![text]),
            OneOrMany::Many(texts) => Self(texts),
        }
    }
}

/// What the `url` of a service names.
pub enum Location {
    /// HTTP servers.
    Http(Vec<HttpUrl>),
    /// LDAP servers.
    Ldap(Vec<ldap::LdapUrl>),
    /// An SQLite file.
    Sqlite(PathBuf),
    /// A PostgreSQL database.
    Postgres(Box<tokio_postgres::Config>),
}

impl Service {
    /// Reads `url`; the error says what is wrong with it.
    pub fn place(&self) -> Result<Location, String> {
        let is_database = |url: &String| url.starts_with("sqlite") || url.starts_with("postgres");
        match self.url.0.as_slice() {
            [] => Err("the list is empty".into()),
            [url] if is_database(url) => database(url),
            urls if urls.iter().any(is_database) => Err("a database cannot be in a list".into()),
            urls if urls.len() > URLS_MAX => Err(format!("there are more than {URLS_MAX}")),
            urls if (1..urls.len()).any(|at| urls[..at].contains(&urls[at])) => {
                Err("an address is in the list twice".into())
            }
            urls if urls[0].starts_with("ldap") => ldap::LdapUrl::list(urls).map(Location::Ldap),
            urls => {
                let urls: Result<_, _> = urls.iter().map(|url| HttpUrl::parse(url)).collect();
                urls.map(Location::Http)
            }
        }
    }
}

/// Reads the URL of a database; the error says what is wrong with it.
pub fn database(url: &str) -> Result<Location, String> {
    let no_file = || Err("it names no file".into());
    if let Some(path) = url.strip_prefix("sqlite://").or_else(|| url.strip_prefix("sqlite:")) {
        return if matches!(path, "" | ":memory:") {
            no_file()
        } else {
            Ok(Location::Sqlite(path.into()))
        };
    }
    match (Database { url: url.into(), ..Database::default() }).url()? {
        DatabaseUrl::Postgres(server) => Ok(Location::Postgres(server)),
        DatabaseUrl::Sqlite => no_file(),
    }
}

/// What a `password_file` holds, without the end of its line; the error says why it is of no use.
pub fn password(file: &Path) -> Result<String, String> {
    let text = connector::text_file::read(file);
    let text = text.map_err(|error| format!("cannot read {}: {error}", file.display()))?;
    match text.trim_end_matches(['\r', '\n']) {
        "" => Err(format!("{} is empty", file.display())),
        password => Ok(password.into()),
    }
}

/// Checks all services, and leaves what a `secret_file` holds in `secret`.
pub(crate) fn check(config: &mut Resolved, findings: &mut Findings<'_>) {
    if !config.role.has_engine() {
        return;
    }
    diameter::check(config, findings);
    let is_only_engine = config.role == Role::All && config.sites.is_none();
    for (name, service) in &mut config.service {
        let mut section = Section { name, findings };
        section.name();
        section.number("in_flight_max", service.in_flight_max, 2..=16_384);
        section.number("pool", service.pool, 1..=64);
        section.number("keep_hours", service.keep_hours, 25..=87_600);
        if diameter::is_meant(service) {
            continue;
        }
        let place = match service.place() {
            Ok(place) => place,
            Err(why) => {
                section.mistake(
                    "url",
                    format!("the URL of the service `{name}` cannot be used: {why}"),
                    "write \"http://host:port/path\", \"ldaps://host\" or a list of such, \
                     \"sqlite:FILE\", or \"postgres://user@host:port/database\" with a \
                     `password_file`",
                );
                continue;
            }
        };
        section.keys_without_effect(service, &place);
        section.files(service);
        section.warnings(service, &place, is_only_engine);
        match &place {
            Location::Http(_) if service.requests.is_empty() => {}
            Location::Http(_) => section.requests(service),
            Location::Ldap(urls) => section.searches(service, urls),
            Location::Sqlite(_) | Location::Postgres(_) => section.statements(service),
        }
    }
}

/// The checks of one section.
struct Section<'a, 'b> {
    name: &'a str,
    findings: &'a mut Findings<'b>,
}

impl Section<'_, '_> {
    fn mistake(&mut self, key: &str, what: String, remedy: &str) {
        self.findings.mistake(&["service", self.name, key], what, remedy);
    }

    fn name(&mut self) {
        let name = self.name;
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
        let (what, remedy) = if name == interface::REGISTRATIONS {
            (format!("the service `{name}` is built in"), "give yours another name")
        } else if !(1..=32).contains(&name.len()) || !name.bytes().all(is_plain) {
            (format!("{name:?} is no name for a service"), "use 1 to 32 letters, digits, - and _")
        } else {
            return;
        };
        self.findings.mistake(&["service", name], what, remedy);
    }

    fn number(&mut self, key: &str, value: Option<usize>, range: RangeInclusive<usize>) {
        if let Some(value) = value.filter(|value| !range.contains(value)) {
            let remedy = format!("write {} to {}, or remove the key", range.start(), range.end());
            self.mistake(key, format!("{key} = {value} is too small or too large"), &remedy);
        }
    }

    fn keys_without_effect(&mut self, service: &Service, place: &Location) {
        let http = ("HTTP", matches!(place, Location::Http(_)));
        let https = matches!(place, Location::Http(urls) if urls.iter().any(|url| url.is_https));
        let sql = ("a database", matches!(place, Location::Sqlite(_) | Location::Postgres(_)));
        let ldap = ("LDAP", matches!(place, Location::Ldap(_)));
        let pooled = ("PostgreSQL and LDAP", ldap.1 || matches!(place, Location::Postgres(_)));
        let xml = ("HTTP with `requests`", http.1 && !service.requests.is_empty());
        let logs_in = ("PostgreSQL, LDAP and HTTP with `requests`", pooled.1 || xml.1);
        for (key, is_given, (kind, fits)) in [
            ("secret", service.secret.is_some(), http),
            ("secret_file", service.secret_file.is_some(), http),
            ("ca_file", service.ca_file.is_some(), ("HTTPS and LDAP", https || ldap.1)),
            ("password_file", service.password_file.is_some(), logs_in),
            ("pool", service.pool.is_some(), pooled),
            ("bind_dn", service.bind_dn.is_some(), ldap),
            ("starttls", service.starttls.is_some(), ldap),
            ("searches", !service.searches.is_empty(), ldap),
            ("user", service.user.is_some(), xml),
            ("requests", !service.requests.is_empty(), http),
            ("keep_hours", service.keep_hours.is_some(), sql),
            ("statements", !service.statements.is_empty(), sql),
        ] {
            if is_given && !fits {
                let what = format!("`{key}` is only for {kind}");
                self.mistake(key, what, "remove it, or change `url`");
            }
        }
    }

    fn files(&mut self, service: &mut Service) {
        if service.secret.is_some() && service.secret_file.is_some() {
            let what = "both `secret` and `secret_file` are given".into();
            self.mistake("secret_file", what, "keep one of the two");
        }
        let from_file = self.read("secret_file", service.secret_file.as_ref());
        let key = if from_file.is_some() { "secret_file" } else { "secret" };
        let secret = from_file.or(service.secret.take());
        service.secret = secret.map(|secret| Secret(secret.0.trim().into()));
        if service.secret.as_ref().is_some_and(|secret| secret.0.is_empty()) {
            self.mistake(key, "the secret is empty".into(), "make one with `openssl rand -hex 32`");
        }
        // The password is read again for each connection.
        let is_read = self.read("password_file", service.password_file.as_ref()).is_some();
        if is_read
            && (service.bind_dn.is_some() || !service.requests.is_empty())
            && let Some(Err(what)) = service.password_file.as_deref().map(password)
        {
            self.mistake("password_file", what, "write the password into it");
        }
        if let Some(Err(what)) = service.ca_file.as_deref().map(roots) {
            self.mistake("ca_file", what, "name a readable file of certificates in PEM form");
        }
    }

    fn read(&mut self, key: &str, file: Option<&PathBuf>) -> Option<Secret> {
        let read = connector::text_file::read(file?);
        if let Err(error) = &read {
            let what = format!("cannot read {}: {error}", file?.display());
            self.mistake(key, what, "make the file readable for this user");
        }
        read.ok().map(Secret)
    }

    fn warnings(&mut self, service: &Service, place: &Location, is_only_engine: bool) {
        let name = self.name;
        let what = match place {
            Location::Http(urls)
                if service.secret.is_none() && !urls.iter().all(HttpUrl::is_protected) =>
            {
                format!(
                    "requests to the service `{name}` are neither signed nor encrypted: add \
                     `secret_file`, or use https"
                )
            }
            Location::Sqlite(file) if !file.exists() => format!(
                "the service `{name}` is silent until {} exists: create it with your tables",
                file.display()
            ),
            Location::Sqlite(_) if !is_only_engine => format!(
                "the service `{name}` is a file of this machine, and a call may go on at another \
                 one: use PostgreSQL if its statements change anything"
            ),
            Location::Http(_) | Location::Ldap(_) | Location::Sqlite(_) | Location::Postgres(_) => {
                return;
            }
        };
        self.findings.warning(&["service", name, "url"], &what);
    }

    fn statements(&mut self, service: &Service) {
        let name = self.name;
        if service.statements.is_empty() {
            let remedy =
                format!("add [service.{name}.statements] with `QUESTION = \"SELECT ...\"`");
            self.mistake("statements", format!("the service `{name}` has no statements"), &remedy);
        }
        for (question, Texts(texts)) in &service.statements {
            let wrong = texts
                .iter()
                .enumerate()
                .filter_map(|(index, text)| Statement::parse(text).err().map(|why| (index, why)));
            for (index, why) in wrong.chain(texts.is_empty().then_some((0, "the list is empty"))) {
                self.findings.mistake(
                    &["service", name, "statements", question, &index.to_string()],
                    format!("the statement for `{question}` cannot be used: {why}"),
                    "write one statement with `:field` for each value, or a list of such, which \
                     is one transaction",
                );
            }
        }
    }
}

#[cfg(test)]
mod tests;
