//! A client of one LDAP server (RFC 4511): it connects, with TLS from the start or by StartTLS,
//! logs in by a simple bind, and searches. The port of services and the source of users share it.
//!
//! Deliberately absent: writing, SASL, and following referrals, which would take the password to a
//! server that the configuration does not name. Whoever calls sets the time limit.

mod wire;

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures_util::FutureExt as _;
use ldap3::controls::{Control, ControlType, PagedResults};
use ldap3::{LdapError, LdapResult, SearchEntry};
use node_config::sections::services::ldap::{LdapUrl, Login, Query, Scope};
use rustls::pki_types::ServerName;
use tokio_rustls::TlsConnector;

use crate::failure::shortened;
use crate::http::Connections;
use crate::lockout::{Account, Stamp};
use wire::Wire;

/// Result codes (RFC 4511 §4.1.9).
pub const SIZE_LIMIT_EXCEEDED: u32 = 4;
/// Result code `noSuchObject` (RFC 4511 §4.1.9).
pub const NO_SUCH_OBJECT: u32 = 32;
/// Result code `invalidDNSyntax` (RFC 4511 §4.1.9).
pub const INVALID_DN_SYNTAX: u32 = 34;
const INVALID_CREDENTIALS: u32 = 49;

/// One LDAP server, and how to log in there.
pub struct Server {
    /// Only for finding the host and connecting to it.
    dialler: Connections,
    tls: Option<(TlsConnector, ServerName<'static>)>,
    /// Its address.
    pub url: LdapUrl,
    login: Login,
    account: Arc<Account>,
}

/// A connection that is logged in. Dropping it closes it.
pub struct Session(Wire);

/// An entry, with the names of its attributes in lower case.
pub struct Entry {
    /// The distinguished name.
    pub dn: String,
    attributes: BTreeMap<String, Vec<String>>,
}

/// Why a search did not come to its end.
pub enum Stop<E> {
    /// The connection cannot be used any more.
    Broken(String),
    /// The server ended it with this code and these words.
    Refused(u32, String),
    /// Whoever takes the entries wants no more. The connection must be dropped.
    Taker(E),
}

impl Server {
    /// Connects to nothing yet.
    pub fn new(url: LdapUrl, login: &Login) -> Result<Self, String> {
        let has_tls = url.is_ldaps || login.starttls;
        let tls = has_tls.then(|| crate::http::tls(&url.server, login.ca_file.as_deref()));
        let dialler = Connections::new(url.server.clone(), None)?;
        let account = Account::at(url.to_string(), login.bind_dn.clone().unwrap_or_default());
        Ok(Self { dialler, tls: tls.transpose()?, url, login: login.clone(), account })
    }

    /// Connects and logs in. No password is sent if TLS is wanted and fails.
    pub async fn open(&self) -> Result<Session, String> {
        let reached = self.dialler.reach().await;
        let mut stream = reached
            .map_err(|error| format!("no connection ({error}): start the server, or mend `url`"))?;
        let wire = match &self.tls {
            None => Wire::over(stream).await?,
            Some((connector, name)) => {
                if !self.url.is_ldaps {
                    wire::start_tls(&mut stream).await?;
                }
                let stream = connector.connect(name.clone(), stream).await.map_err(|error| {
                    format!(
                        "TLS failed ({error}): the server needs a certificate for this host that \
                         `ca_file` or the system trusts"
                    )
                })?;
                Wire::over(stream).await?
            }
        };
        self.bind(wire).await
    }

    async fn bind(&self, mut wire: Wire) -> Result<Session, String> {
        let (name, password) = match &self.login.bind_dn {
            Some(name) => (name.as_str(), self.login.password()?),
            None => ("", String::new()),
        };
        let stamp = Stamp::of(password.as_bytes(), self.login.password_file.as_deref());
        let attempt = self.account.attempt_alone(stamp).await?;
        let result = guarded(wire.ldap.simple_bind(name, &password)).await;
        let result = result.map_err(|why| wire.why_broken(why))?;
        if result.rc == 0 {
            attempt.note_success();
            return Ok(Session(wire));
        }
        let said = words(&result);
        let why = format!("the login is refused ({said}): mend `bind_dn` or `password_file`");
        if result.rc == INVALID_CREDENTIALS {
            attempt.note_refusal(crate::lockout::LONG, why.clone());
        }
        Err(why)
    }
}

impl Session {
    /// Hands each entry to `take`. With `page`, they are fetched so many at a time (RFC 2696).
    pub async fn search<E>(
        &mut self,
        query: &Query,
        page: Option<i32>,
        mut take: impl FnMut(Entry) -> Result<(), E>,
    ) -> Result<(), Stop<E>> {
        let mut cookie = Vec::new();
        loop {
            if let Some(size) = page {
                self.0.ldap.with_controls(PagedResults { size, cookie });
            }
            let ended = guarded(one_search(&mut self.0.ldap, query, &mut take)).await;
            let ended = ended.map_err(|why| Stop::Broken(self.0.why_broken(why)))?;
            cookie = ended?;
            if page.is_none() || cookie.is_empty() {
                return Ok(());
            }
        }
    }
}

/// Gives the cookie of the next page, which is empty after the last one.
async fn one_search<E>(
    ldap: &mut ldap3::Ldap,
    query: &Query,
    take: &mut impl FnMut(Entry) -> Result<(), E>,
) -> Result<Result<Vec<u8>, Stop<E>>, LdapError> {
    let scope = match query.scope {
        Scope::Base => ldap3::Scope::Base,
        Scope::One => ldap3::Scope::OneLevel,
        Scope::Sub => ldap3::Scope::Subtree,
    };
    // An empty list would ask for all attributes, and `1.1` asks for none (RFC 4511 §4.5.1.8).
    let mut attributes = query.attributes.clone();
    attributes.extend(query.attributes.is_empty().then(|| "1.1".into()));
    let mut found = ldap.streaming_search(&query.base, scope, &query.filter, attributes).await?;
    while let Some(entry) = found.next().await? {
        if !entry.is_ref()
            && !entry.is_intermediate()
            && let Err(why) = take(SearchEntry::construct(entry).into())
        {
            return Ok(Err(Stop::Taker(why)));
        }
    }
    let result = found.finish().await;
    if result.rc != 0 {
        return Ok(Err(Stop::Refused(result.rc, words(&result))));
    }
    let cookie = result.ctrls.iter().find_map(|Control(kind, raw)| {
        matches!(kind, Some(ControlType::PagedResults)).then(|| raw.parse::<PagedResults>().cookie)
    });
    Ok(Ok(cookie.unwrap_or_default()))
}

/// `ldap3` panics over a message of an unexpected form. That must cost the connection alone.
async fn guarded<T>(work: impl Future<Output = Result<T, LdapError>>) -> Result<T, String> {
    match AssertUnwindSafe(work).catch_unwind().await {
        Ok(done) => done.map_err(|error| format!("the connection broke ({error})")),
        Err(_) => Err(wire::NO_LDAP.into()),
    }
}

/// Such as `rc=49 (invalidCredentials)`, with the server's own words if it has any.
fn words(result: &LdapResult) -> String {
    let all = result.to_string();
    let code = all.split(',').next().unwrap_or_default();
    let colon = if result.text.is_empty() { "" } else { ": " };
    shortened(format!("{code}{colon}{}", result.text).as_bytes())
}

impl Entry {
    /// The values of an attribute; none if the entry lacks it.
    pub fn values(&self, attribute: &str) -> &[String] {
        self.attributes.get(&attribute.to_ascii_lowercase()).map_or(&[], Vec::as_slice)
    }
}

/// Values that are no UTF-8 become `\x` and hexadecimal digits, as the bytes of a database do.
impl From<SearchEntry> for Entry {
    fn from(entry: SearchEntry) -> Self {
        let digits = |bytes: Vec<u8>| {
            bytes.iter().fold(String::from("\\x"), |text, byte| text + &format!("{byte:02x}"))
        };
        let binary = entry.bin_attrs.into_iter();
        let binary = binary.map(|(name, values)| (name, values.into_iter().map(digits).collect()));
        let all = entry.attrs.into_iter().chain(binary);
        let attributes = all.map(|(name, values)| (name.to_ascii_lowercase(), values)).collect();
        Self { dn: entry.dn, attributes }
    }
}
