//! Users in an LDAP directory: each reading is one search, page by page, on a new connection.
//!
//! Digest authentication never sees a password, so no bind can check one. An entry has to hold the
//! password itself or its digest hashes. A reading that does not come to its end counts for
//! nothing, since the users that it lacks would be taken for removed.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use node_clients::ldap::{Entry, SIZE_LIMIT_EXCEEDED, Server, Stop};
use node_config::sections::services::ldap::{LdapUrl, Query};
use node_config::sections::users::domains::Domains;
use node_config::sections::users::ldap::LdapUsers;
use serde_json::{Map, Value};
use tokio::runtime::Builder;
use tokio::time::timeout;

use super::rows::{self, Reading, Rows, WAIT_MAX};

/// For connecting and logging in.
const CONNECT_MAX: Duration = Duration::from_secs(3);
/// Entries of one page. Active Directory gives at most 1,000.
const PAGE: i32 = 500;
/// A directory that takes long is left alone for so many times as long, up to [`REST_MAX`].
const REST_FACTOR: u32 = 10;
/// With the time of a reading, this stays below the age at which the shipped alarm is raised.
const REST_MAX: Duration = Duration::from_secs(30);

pub(super) struct Ldap {
    /// The one that answered last is the first.
    servers: Vec<Server>,
    query: Query,
    attributes: BTreeMap<String, String>,
    every: Duration,
}

impl Ldap {
    pub(super) fn new(section: &LdapUsers) -> Result<Self, String> {
        let urls = LdapUrl::list(&section.url.0)?.into_iter();
        Ok(Self {
            servers: urls
                .map(|url| Server::new(url, &section.login()))
                .collect::<Result<_, _>>()?,
            query: section.query(),
            attributes: section.attributes.clone(),
            every: Duration::from_secs(section.every_s.into()),
        })
    }

    /// The pause after a reading that took so long.
    pub(super) fn rest(&self, took: Duration) -> Duration {
        (took * REST_FACTOR).min(REST_MAX).max(self.every)
    }

    /// Reads all users, and gives them unless their checksum is `last`.
    pub(super) fn read(&mut self, last: Option<u64>, domains: &Domains) -> Result<Reading, String> {
        let mut troubles = Vec::new();
        for _ in 0..self.servers.len() {
            let runtime = Builder::new_current_thread().enable_all().build();
            let runtime = runtime.map_err(|error| error.to_string())?;
            let read = runtime.block_on(self.read_at(&self.servers[0], domains));
            // A name that is still being looked up must not hold up the next server.
            runtime.shutdown_background();
            match read {
                Ok((sum, rows)) => return Ok((sum, (last != Some(sum)).then_some(rows))),
                Err(why) if self.servers.len() == 1 => return Err(why),
                Err(why) => troubles.push(format!("{}: {why}", self.servers[0].url)),
            }
            self.servers.rotate_left(1);
        }
        Err(troubles.join("; "))
    }

    async fn read_at(&self, server: &Server, domains: &Domains) -> Result<(u64, Rows), String> {
        let late = |limit: Duration| format!("no answer within {} s", limit.as_secs());
        let opened = timeout(CONNECT_MAX, server.open()).await;
        let mut session = opened.map_err(|_| late(CONNECT_MAX))??;
        let (mut rows, mut count, mut checksum) = (Rows::default(), 0, 0_u64);
        let search = session.search(&self.query, Some(PAGE), |entry| {
            // A sum, because entries have no order.
            let mut hasher = DefaultHasher::new();
            self.query.attributes.iter().for_each(|name| entry.values(name).hash(&mut hasher));
            checksum = checksum.wrapping_add(hasher.finish());
            match self.row(&entry) {
                Ok(row) => rows.push(row, domains),
                Err(why) => {
                    let names = self.attributes.get("name").map(|name| entry.values(name));
                    rows.unusable.extend(names.into_iter().flatten().cloned());
                    rows.leave_out(&entry.dn.as_str().into(), &why);
                }
            }
            count += 1;
            rows::check_count(count)
        });
        let ended = timeout(WAIT_MAX, search).await;
        match ended.map_err(|_| late(WAIT_MAX))? {
            Ok(()) => Ok((checksum, rows)),
            Err(Stop::Refused(SIZE_LIMIT_EXCEEDED, _)) => Err(format!(
                "the server gives only {count} of the users: raise its size limit for `bind_dn`"
            )),
            Err(Stop::Refused(_, why)) => Err(format!(
                "the search is refused ({why}): see to `base`, and the rights of `bind_dn`"
            )),
            Err(Stop::Broken(why) | Stop::Taker(why)) => Err(why),
        }
    }

    /// An entry in the form that a row of a database has.
    fn row(&self, entry: &Entry) -> Result<Map<String, Value>, String> {
        let mut row = Map::new();
        let has = |key| self.attributes.get(key).is_some_and(|it| !entry.values(it).is_empty());
        let has_hash = has("md5") || has("sha256");
        for (key, attribute) in &self.attributes {
            let value = match (key.as_str(), entry.values(attribute)) {
                (_, []) => continue,
                ("password", _) if has_hash => continue,
                // Whoever knew the hash could log in with it, and the user could not.
                ("password", [password]) if is_hashed(password) => {
                    return Err(format!(
                        "`{attribute}` is hashed, which digest authentication cannot use: give \
                         the entry an attribute for `md5` or `sha256`"
                    ));
                }
                (_, [only]) => only.as_str().into(),
                ("dial" | "forward" | "numbers", values) => values.into(),
                _ => return Err(format!("`{attribute}` has several values: keep one")),
            };
            row.insert(key.clone(), value);
        }
        Ok(row)
    }
}

/// Whether it begins with a scheme such as `{SSHA}` (RFC 2307 §5.3).
fn is_hashed(password: &str) -> bool {
    let scheme = password.strip_prefix('{').and_then(|rest| rest.split_once('}'));
    scheme.is_some_and(|(scheme, _)| {
        !scheme.is_empty() && scheme.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    })
}
