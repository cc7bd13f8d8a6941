//! `[users.ldap]`: the search that finds all users, and which attribute holds which of their keys.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::Deserialize;

use crate::check::Findings;
use crate::sections::services::Texts;
use crate::sections::services::ldap::{self, LdapUrl, Login, Query, Scope};

/// The keys of a user that an attribute can give.
const KEYS: &str = "name, domain, password, md5, sha256, dial, calls_max, calls_per_minute, \
                    forward, ring, ring_s, relay, numbers, login, locked, \
                    outside_minutes_per_day, email, record";

/// `[users.ldap]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct LdapUsers {
    /// `ldap://host:port` or `ldaps://host:port`, or a list of up to 16 servers with the same data,
    /// which are tried in order. The ports are 389 and 636 unless named.
    pub url: Texts,
    /// Who Rehome logs in as. Default: anonymous.
    pub bind_dn: Option<String>,
    /// A file that holds the password of `bind_dn`.
    pub password_file: Option<PathBuf>,
    /// An `ldap://` connection must go on in TLS, or it is not used.
    #[serde(default)]
    pub starttls: bool,
    /// PEM certificates that are trusted instead of those of the system. The server's certificate
    /// needs the host of `url` as a subject alternative name. Default: those of the system.
    pub ca_file: Option<PathBuf>,
    /// The entry below which the users are.
    pub base: String,
    /// `"sub"`: the base and all below it; `"one"`: the entries right below it; `"base"`: the base
    /// alone. Default: `"sub"`.
    #[serde(default)]
    pub scope: Scope,
    /// Which entries are users. Default: those that have the attribute of `name`.
    pub filter: Option<String>,
    /// The attribute for each key of a user, except `password_file`. `name` is required. Only
    /// `dial` and `forward` may have several values. A hash counts before a `password`.
    pub attributes: BTreeMap<String, String>,
    /// Seconds between two readings, 1 to 3600.
    #[serde(default = "every_s")]
    pub every_s: u32,
}

fn every_s() -> u32 {
    10
}

impl LdapUsers {
    /// How to bind to the directory.
    pub fn login(&self) -> Login {
        let Self { bind_dn, password_file, starttls, ca_file, .. } = self.clone();
        Login { bind_dn, password_file, starttls, ca_file }
    }

    /// The search for all users.
    pub fn query(&self) -> Query {
        let name = self.attributes.get("name").map_or("uid", String::as_str);
        let mut attributes: Vec<String> = self.attributes.values().cloned().collect();
        attributes.sort();
        attributes.dedup();
        let filter = self.filter.clone().unwrap_or_else(|| format!("({name}=*)"));
        Query { base: self.base.clone(), scope: self.scope, filter, attributes }
    }

    pub(super) fn check(&self, findings: &mut Findings<'_>) {
        let urls = LdapUrl::list(&self.url.0);
        if let Ok(urls) = &urls {
            self.login().check(urls, ["users", "ldap"], findings);
        }
        let mut mistake = |key: &str, wrong: Option<String>, remedy: &str| {
            if let Some(why) = wrong {
                let what = format!("`{key}` of [users.ldap] cannot be used: {why}");
                findings.mistake(&["users", "ldap", key], what, remedy);
            }
        };
        mistake("url", urls.err(), "write \"ldaps://host\", \"ldap://host\", or a list of such");
        let password = self
            .password_file
            .as_deref()
            .and_then(|it| crate::sections::services::password(it).err());
        mistake("password_file", password, "name a readable file that holds the password");
        let roots =
            self.ca_file.as_deref().and_then(|file| crate::sections::services::roots(file).err());
        mistake("ca_file", roots, "name a readable file of certificates in PEM form");
        let filter = self.filter.as_deref().and_then(|filter| ldap::check_filter(filter).err());
        mistake("filter", filter, "write for example \"(objectClass=inetOrgPerson)\"");
        let remedy = "write for example { name = \"uid\", md5 = \"sipHash\" }";
        mistake("attributes", self.check_attributes().err(), remedy);
        let every = (!(1..=3_600).contains(&self.every_s)).then(|| "it is out of range".into());
        mistake("every_s", every, "write 1 to 3600");
    }

    fn check_attributes(&self) -> Result<(), String> {
        for (key, attribute) in &self.attributes {
            if !KEYS.split(", ").any(|known| known == key) {
                return Err(format!("`{key}` is none of {KEYS}"));
            }
            ldap::check_attribute(attribute)?;
        }
        if self.attributes.contains_key("name") { Ok(()) } else { Err("it lacks `name`".into()) }
    }
}
