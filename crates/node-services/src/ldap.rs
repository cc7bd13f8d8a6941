//! The LDAP port: a question names a search of the configuration, and the entries are its reply.
//!
//! A search changes nothing, so no reply is kept for a question that is repeated. Servers are asked
//! in their order, each for its share of the question's time. Load is not spread.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use admin_api::PortAddress;
use bytes::Bytes;
use call::{Question, REPLY_BYTES_MAX, Whom};
use node_clients::failure::{Failure, Verdict};
use node_clients::ldap::{
    INVALID_DN_SYNTAX, NO_SUCH_OBJECT, SIZE_LIMIT_EXCEEDED, Server, Session, Stop,
};
use node_config::sections::services::Service;
use node_config::sections::services::ldap::{LdapUrl, Prepared, Query};
use serde_json::{Map, Value};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use crate::lock;
use crate::outage::Outage;

/// All servers together get so long for a question, or its own time if that is shorter.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// Connections to each server, unless configured.
const POOL: usize = 4;
/// A server that was silent comes last for this long.
const AVOID_FOR: Duration = Duration::from_secs(3);
/// A connection is not used after it was idle for this long: a firewall may have forgotten it.
const IDLE_MAX: Duration = Duration::from_secs(30);

pub(super) struct Ldap {
    addresses: Vec<Address>,
    searches: BTreeMap<String, Prepared>,
}

struct Address {
    server: Server,
    places: Semaphore,
    /// Each with the end of its last search, the oldest first.
    idle: Mutex<Vec<(Instant, Session)>>,
    /// Set from a failure until the next answer.
    avoided_until: Mutex<Option<Instant>>,
    trouble: Outage,
}

impl Ldap {
    pub(super) fn new(urls: Vec<LdapUrl>, service: &Service) -> Result<Self, String> {
        let mut searches = BTreeMap::new();
        for (name, search) in &service.searches {
            searches.insert(name.clone(), search.prepare().map_err(|(_, why)| why)?);
        }
        let mut addresses = Vec::new();
        for url in urls {
            addresses.push(Address {
                trouble: Outage::at(url.to_string()),
                server: Server::new(url, &service.login())?,
                places: Semaphore::new(service.pool.unwrap_or(POOL)),
                idle: Mutex::default(),
                avoided_until: Mutex::default(),
            });
        }
        Ok(Self { addresses, searches })
    }

    /// `None` if all servers are silent.
    pub(super) async fn ask(&self, question: &Question) -> Option<Verdict> {
        let (query, has_own_base) = match self.query(question) {
            Ok(query) => query,
            Err(why) => return Some(Err(why)),
        };
        let deadline = Instant::now() + question.within.min(WAIT_MAX);
        let mut order: Vec<&Address> = self.addresses.iter().collect();
        order.sort_by_cached_key(|address| address.is_avoided());
        for (place, address) in order.iter().enumerate() {
            let left = deadline.saturating_duration_since(Instant::now());
            let share = left / u32::try_from(order.len() - place).ok()?;
            let result = timeout(share, address.ask(&query, has_own_base)).await;
            let result = result.unwrap_or_else(|_| {
                // After silence on one connection, the others are likely to be dead, too.
                lock(&address.idle).clear();
                Err(Failure::late(share))
            });
            let verdict = address.trouble.note(question, result);
            *lock(&address.avoided_until) = verdict.is_none().then(|| Instant::now() + AVOID_FOR);
            if verdict.is_some() {
                return verdict;
            }
        }
        None
    }

    /// The search, and whether its base is made of the question.
    fn query(&self, question: &Question) -> Result<(Query, bool), String> {
        let Whom::Service { name, is_tell: false, .. } = &question.whom else {
            return Err("a directory is only searched: ask it, and tell it nothing".into());
        };
        let search = self.searches.get(name);
        let search =
            search.ok_or_else(|| format!("there is no search `{name}`: add one to `searches`"))?;
        let body = serde_json::from_slice(&question.body).unwrap_or_default();
        let query = search.query(&body).map_err(|why| format!("`{name}`: {why}"))?;
        let has_own_base = search.base.fields().next().is_some();
        Ok((query, has_own_base))
    }

    pub(super) fn addresses(&self) -> Vec<PortAddress> {
        self.addresses.iter().map(|address| address.trouble.status(String::new())).collect()
    }
}

impl Address {
    /// When its time is over, one question finds out whether it is back, and the others avoid it.
    fn is_avoided(&self) -> bool {
        let (mut until, now) = (lock(&self.avoided_until), Instant::now());
        let Some(until) = until.as_mut() else { return false };
        let is_avoided = now < *until;
        if !is_avoided {
            *until = now + AVOID_FOR;
        }
        is_avoided
    }

    fn kept(&self) -> Option<Session> {
        let mut idle = lock(&self.idle);
        idle.retain(|(since, _)| since.elapsed() < IDLE_MAX);
        idle.pop().map(|(_, session)| session)
    }

    async fn ask(&self, query: &Query, has_own_base: bool) -> Result<Bytes, Failure> {
        let _place = self.places.acquire().await.expect("the semaphore is never closed");
        let found = match self.kept() {
            Some(session) => Some(self.search(session, query).await),
            None => None,
        };
        let found = match found {
            // A server may close a kept connection at any moment, which says nothing of its health.
            None | Some(Err(Stop::Broken(_))) => {
                let session = self.server.open().await.map_err(Failure::Silent)?;
                self.search(session, query).await
            }
            Some(found) => found,
        };
        match found {
            Ok(reply) => Ok(reply),
            Err(Stop::Refused(NO_SUCH_OBJECT | INVALID_DN_SYNTAX, _)) if has_own_base => {
                Ok(Bytes::from_static(b"[]"))
            }
            Err(Stop::Refused(SIZE_LIMIT_EXCEEDED, why)) => {
                Err(Failure::Rejected(format!("the search finds too many entries: {why}")))
            }
            Err(Stop::Refused(_, why)) => Err(Failure::Silent(format!(
                "the search is refused ({why}): see to its `base`, and the rights of `bind_dn`"
            ))),
            Err(Stop::Broken(why)) => Err(Failure::Silent(why)),
            Err(Stop::Taker(failure)) => Err(failure),
        }
    }

    async fn search(&self, mut session: Session, query: &Query) -> Result<Bytes, Stop<Failure>> {
        let mut entries = String::new();
        let found = session.search(query, None, |entry| {
            let values = |name: &String| (name.clone(), Value::from(entry.values(name)));
            let mut object: Map<String, Value> = query.attributes.iter().map(values).collect();
            object.insert("dn".into(), entry.dn.as_str().into());
            let comma = if entries.is_empty() { "" } else { "," };
            entries.extend([comma, &Value::from(object).to_string()]);
            let fits = entries.len() + "[]".len() <= REPLY_BYTES_MAX;
            if fits { Ok(()) } else { Err(Failure::too_large()) }
        });
        let found = found.await;
        if matches!(found, Ok(()) | Err(Stop::Refused(..))) {
            lock(&self.idle).push((Instant::now(), session));
        }
        found.map(|()| format!("[{entries}]").into())
    }
}
