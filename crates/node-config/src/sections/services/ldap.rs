//! The keys that lead to an LDAP directory, and the searches that are made there (RFC 4511 §4.5).
//!
//! A value of a question is escaped as RFC 4515 §3 says in a filter, and as RFC 4514 §2.4 says in a
//! base. So it is compared as it is, and never adds a wildcard, a condition or a part of a name.

use std::fmt;
use std::path::PathBuf;

use serde::Deserialize;
use serde_json::Value;

use super::{HttpUrl, Section, Service, Template, URLS_MAX};
use crate::check::Findings;

/// An `ldap` or `ldaps` URL with a host and perhaps a port, and nothing else.
#[derive(Clone, Debug)]
pub struct LdapUrl {
    /// Host and port, in the form that connections are made to.
    pub server: HttpUrl,
    /// TLS begins with the connection.
    pub is_ldaps: bool,
    shown: String,
}

impl LdapUrl {
    /// Reads a list of URLs; the error says what is wrong with it.
    pub fn list(urls: &[String]) -> Result<Vec<Self>, String> {
        match urls.len() {
            0 => Err("the list is empty".into()),
            1..=URLS_MAX => urls.iter().map(|url| Self::parse(url)).collect(),
            _ => Err(format!("there are more than {URLS_MAX}")),
        }
    }

    fn parse(text: &str) -> Result<Self, String> {
        let shown = text.trim_end_matches('/');
        let Some((scheme @ ("ldap" | "ldaps"), authority)) = shown.split_once("://") else {
            return Err("an address begins with neither `ldap://` nor `ldaps://`".into());
        };
        if authority.contains(['/', '?', '#']) {
            return Err("it has more than a host and a port; the base has a key of its own".into());
        }
        let is_ldaps = scheme == "ldaps";
        let mut server = HttpUrl::parse(&format!("http://{authority}/"))?;
        if !authority.contains(':') || authority.ends_with(']') {
            server.port = if is_ldaps { 636 } else { 389 };
        }
        Ok(Self { server, is_ldaps, shown: shown.into() })
    }
}

impl fmt::Display for LdapUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.shown)
    }
}

/// How to log in to a directory. A service and `[users.ldap]` have the same keys for it.
#[derive(Clone, Debug)]
pub struct Login {
    /// The DN of the simple bind; without one, the client is anonymous.
    pub bind_dn: Option<String>,
    /// The file with the password of that DN.
    pub password_file: Option<PathBuf>,
    /// TLS begins by StartTLS (RFC 4511 §4.14).
    pub starttls: bool,
    /// The CA that has signed the server's certificate.
    pub ca_file: Option<PathBuf>,
}

impl Login {
    /// The password, which is read anew for each connection.
    pub fn password(&self) -> Result<String, String> {
        // With an empty password a server lets anybody in as nobody (RFC 4513 §5.1.2).
        super::password(self.password_file.as_deref().ok_or("`password_file` is missing")?)
    }

    /// Checks these keys of the section at `path`, except for what their files hold.
    pub(crate) fn check(&self, urls: &[LdapUrl], path: [&str; 2], findings: &mut Findings<'_>) {
        let mut mistake = |key: &str, what: &str, remedy: &str| {
            findings.mistake(&[path[0], path[1], key], what.into(), remedy);
        };
        if self.bind_dn.is_some() != self.password_file.is_some() {
            let key = if self.bind_dn.is_some() { "bind_dn" } else { "password_file" };
            let remedy = "give both, or neither to search anonymously";
            mistake(key, "`bind_dn` and `password_file` belong together", remedy);
        }
        if self.starttls && urls.iter().all(|url| url.is_ldaps) {
            mistake("starttls", "`ldaps://` has TLS from the start", "remove `starttls`");
        }
        let has_tls = |url: &LdapUrl| url.is_ldaps || self.starttls;
        if self.ca_file.is_some() && !urls.iter().any(has_tls) {
            let remedy = "add `starttls = true`, or write `ldaps://`";
            mistake("ca_file", "`ca_file` is only for TLS", remedy);
        }
        if let Some(url) = urls.iter().find(|url| !has_tls(url) && !url.server.is_protected()) {
            let what = format!(
                "what goes to and comes from {url} is not encrypted, passwords included: add \
                 `starttls = true`, or write `ldaps://`"
            );
            findings.warning(&[path[0], path[1], "url"], &what);
        }
    }
}

/// Where a search looks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    /// At the base alone.
    Base,
    /// At the entries right below the base.
    One,
    /// At the base and all that is below it.
    #[default]
    Sub,
}

/// `[service.NAME.searches.QUESTION]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Search {
    /// The entry at which the search begins.
    pub base: String,
    /// Where it looks: at the base alone, `one` level below it, or in the whole subtree.
    /// Default: `sub`.
    #[serde(default)]
    pub scope: Scope,
    /// Which entries it finds; all when absent.
    pub filter: Option<String>,
    /// What the reply tells of each.
    pub attributes: Vec<String>,
}

/// A search as a server gets it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    /// The DN at which the search begins.
    pub base: String,
    /// How deep the search goes.
    pub scope: Scope,
    /// The search filter (RFC 4515).
    pub filter: String,
    /// The attributes to return.
    pub attributes: Vec<String>,
}

/// A search that waits for its values.
pub struct Prepared {
    /// The DN at which the search begins.
    pub base: Template,
    filter: Template,
    search: Search,
}

impl Search {
    /// The error names the key that is wrong, and says why.
    pub fn prepare(&self) -> Result<Prepared, (&'static str, String)> {
        let base = Template::parse(&self.base).map_err(|why| ("base", why))?;
        let filter = self.filter.as_deref().unwrap_or("(objectClass=*)");
        let filter = Template::parse(filter).map_err(|why| ("filter", why))?;
        // An escape is allowed in a value alone, so this also finds a field in any other place.
        check_filter(&filter.sample("\\2a")).map_err(|why| ("filter", why))?;
        let sample = base.sample("\0");
        if sample.split([',', '+']).any(|part| part.split('=').take(1).any(|it| it.contains('\0')))
        {
            return Err(("base", "a field stands elsewhere than behind a `=`".into()));
        }
        let named = self.attributes.iter().try_for_each(|name| check_attribute(name));
        named.map_err(|why| ("attributes", why))?;
        Ok(Prepared { base, filter, search: self.clone() })
    }
}

impl Prepared {
    /// The search for the body of a question; the error says what the body lacks.
    pub fn query(&self, body: &Value) -> Result<Query, String> {
        // Nothing in the place of `{name}` would turn `(cn={name}*)` into a search for everybody.
        let value = |field: &str| match Template::value(body, field)? {
            text if text.trim().is_empty() => Err(format!("the field `{field}` is empty")),
            text => Ok(text),
        };
        Ok(Query {
            base: self.base.fill(|it| value(it).map(|it| ldap3::dn_escape(it).into_owned()))?,
            scope: self.search.scope,
            filter: self
                .filter
                .fill(|it| value(it).map(|it| ldap3::ldap_escape(it).into_owned()))?,
            attributes: self.search.attributes.clone(),
        })
    }
}

pub(crate) fn check_filter(filter: &str) -> Result<(), String> {
    let why = "it is no filter of RFC 4515, or a field stands outside a value";
    ldap3::parse_filter(filter).map(drop).map_err(|()| why.into())
}

/// `*` is refused, so that no password reaches the state of a call by oversight.
pub(crate) fn check_attribute(name: &str) -> Result<(), String> {
    let is_name = name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "-;".contains(c))
        && !name.eq_ignore_ascii_case("dn");
    if is_name { Ok(()) } else { Err(format!("{name:?} is no name of an attribute")) }
}

impl Service {
    /// How to bind to the service's LDAP server.
    pub fn login(&self) -> Login {
        let Self { bind_dn, password_file, starttls, ca_file, .. } = self.clone();
        Login { bind_dn, password_file, starttls: starttls.unwrap_or_default(), ca_file }
    }
}

impl Section<'_, '_> {
    pub(super) fn searches(&mut self, service: &Service, urls: &[LdapUrl]) {
        let name = self.name;
        service.login().check(urls, ["service", name], self.findings);
        if service.searches.is_empty() {
            let remedy =
                format!("add [service.{name}.searches.QUESTION] with `base` and `attributes`");
            self.mistake("searches", format!("the service `{name}` has no searches"), &remedy);
        }
        for (question, search) in &service.searches {
            let Err((key, why)) = search.prepare() else { continue };
            self.findings.mistake(
                &["service", name, "searches", question, key],
                format!("`{key}` of the search `{question}` cannot be used: {why}"),
                "write for example base = \"ou=people,dc=example,dc=com\", filter = \
                 \"(uid={user})\" and attributes = [\"cn\"]",
            );
        }
    }
}
