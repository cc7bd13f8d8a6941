//! Finds out which of the servers in the URL is the database: the one that accepts writes.
//!
//! A standby accepts connections too, and answers with the rows that it has received so far. A call
//! whose row is not among them would be taken for lost. So a standby is never used for
//! calls, and all their connections go to the same server. Users may be read with less `Access`.
//!
//! All addresses are asked at once, also the several addresses of one name. So a server that is
//! dead, or that accepts connections and never answers, does not delay the others.

use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use node_clients::lockout::{Account, Pauses, Priority, Stamp};
use node_config::secrets::Secret;
use tokio::net::lookup_host;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, timeout_at};
use tokio_postgres::config::{Host, TargetSessionAttrs};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Config, Error, SimpleQueryMessage};

use super::secure::{self, Verified};
use crate::database::OpenError;

/// What a connection may do, the best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Access {
    Write,
    /// The server is a primary, but it or the role is set to read only.
    Read,
    /// The rows may be older than those of the primary.
    Standby,
}

impl Access {
    async fn of(client: &Client) -> Result<Self, Error> {
        let query = "SELECT pg_is_in_recovery(), current_setting('transaction_read_only')";
        let said = client.simple_query(query).await?;
        let row = said.iter().find_map(|message| match message {
            SimpleQueryMessage::Row(row) => row.try_get(0).ok()?.zip(row.try_get(1).ok()?),
            _ => None,
        });
        Ok(match row {
            Some(("f", "off")) => Self::Write,
            Some(("f", _)) => Self::Read,
            _ => Self::Standby,
        })
    }

    /// How long a better server is waited for.
    fn handicap(self) -> Duration {
        Duration::from_millis(500) * self as u32
    }
}

/// Why there are no connections.
#[derive(Debug)]
pub enum Trouble {
    /// It is to be tried again.
    Away(String),
    /// Somebody has to mend it.
    Refused(OpenError),
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Away(why) => f.write_str(why),
            Self::Refused(error) => error.fmt(f),
        }
    }
}

impl From<Error> for Trouble {
    fn from(error: Error) -> Self {
        let is_refused = error.code().is_some_and(|code| {
            // Authorization, rights, and a database that does not exist.
            code.code().starts_with("28")
                || *code == SqlState::INSUFFICIENT_PRIVILEGE
                || *code == SqlState::INVALID_CATALOG_NAME
        });
        let told = told(&error);
        if is_refused { Self::Refused(OpenError::Refused(told)) } else { Self::Away(told) }
    }
}

/// An error and its causes: the driver's own words are only "db error".
pub(super) fn told(error: &Error) -> String {
    let mut told = error.to_string();
    let mut cause = std::error::Error::source(error);
    while let Some(error) = cause {
        told.push_str(": ");
        told.push_str(&error.to_string());
        cause = error.source();
    }
    told
}

/// The pauses after an error that refuses the password. A mistake in `pg_hba.conf`, or a role that
/// may not log in, counts against no account.
fn pauses_after(code: &SqlState, message: &str) -> Option<Pauses> {
    // The names of these methods stay the same in translated messages.
    let is_delegated = ["LDAP", "PAM", "RADIUS"].iter().any(|method| message.contains(method));
    match code.code() {
        "28000" if is_delegated && !message.contains("pg_hba") => {
            Some(node_clients::lockout::GROWING)
        }
        "28P01" => Some(node_clients::lockout::SHORT),
        _ => None,
    }
}

/// All that the URL names.
pub struct Servers {
    /// What it says beside its hosts.
    common: Config,
    /// Each with its port, and the name that its certificate must have.
    hosts: Vec<(Host, u16, Option<String>)>,
    password_file: Option<PathBuf>,
}

impl Servers {
    /// The hosts of `url`. `name` is the client's name at the server.
    pub fn new(url: &Config, password_file: Option<PathBuf>, name: &str) -> Self {
        let (addresses, ports) = (url.get_hostaddrs(), url.get_ports());
        let host = |(index, host): (usize, &Host)| {
            // An address that is given beside a name spares the look-up.
            let address = addresses.get(index).map(|address| Host::Tcp(address.to_string()));
            let port = ports.get(index).or(ports.first()).copied().unwrap_or(5432);
            let name = if let Host::Tcp(name) = host { Some(name.clone()) } else { None };
            (address.unwrap_or_else(|| host.clone()), port, name)
        };
        let hosts = url.get_hosts().iter().enumerate().map(host).collect();
        let mut common = without_hosts(url);
        common.application_name(name).ssl_mode(secure::mode(url));
        Self { common, hosts, password_file }
    }

    /// Enters the first server that takes writes, by `deadline`.
    pub async fn find(&self, deadline: Instant) -> Result<(Endpoint, Entered), Trouble> {
        self.find_with(Access::Write, deadline).await
    }

    /// Enters the best server that gives at least the access `least`.
    pub(crate) async fn find_with(
        &self,
        least: Access,
        deadline: Instant,
    ) -> Result<(Endpoint, Entered), Trouble> {
        let mut common = self.common.clone();
        if least == Access::Write {
            common.target_session_attrs(TargetSessionAttrs::ReadWrite);
        }
        if self.password_file.is_some() {
            let at_start = common.get_password().unwrap_or_default();
            let at_start = Secret(String::from_utf8_lossy(at_start).into_owned());
            let reading = node_clients::secret_file::read(self.password_file.as_deref(), &at_start);
            if let Ok(password) = timeout_at(deadline, reading).await {
                common.password(password.0);
            }
        }
        let password = common.get_password().unwrap_or_default();
        let stamp = Stamp::of(password, self.password_file.as_deref());
        let mut asked = JoinSet::new();
        for host in self.hosts.clone() {
            asked.spawn(ask_host(common.clone(), stamp, host, least, deadline));
        }
        first_of(asked).await.map_err(|troubles| {
            let mut words: Vec<String> = troubles.iter().map(Trouble::to_string).collect();
            // They come in any order, and the log tells what has changed.
            words.sort();
            let words = words.join("; ");
            // Users, passwords and databases are those of all servers.
            if troubles.iter().any(|trouble| matches!(trouble, Trouble::Refused(_))) {
                Trouble::Refused(OpenError::Refused(words))
            } else {
                Trouble::Away(words)
            }
        })
    }
}

/// The configuration has no way to take a host out.
fn without_hosts(url: &Config) -> Config {
    let mut common = Config::new();
    if let Some(user) = url.get_user() {
        common.user(user);
    }
    if let Some(password) = url.get_password() {
        common.password(password);
    }
    if let Some(name) = url.get_dbname() {
        common.dbname(name);
    }
    if let Some(options) = url.get_options() {
        common.options(options);
    }
    if let Some(timeout) = url.get_tcp_user_timeout() {
        common.tcp_user_timeout(*timeout);
    }
    if let Some(interval) = url.get_keepalives_interval() {
        common.keepalives_interval(interval);
    }
    if let Some(retries) = url.get_keepalives_retries() {
        common.keepalives_retries(retries);
    }
    common.keepalives(url.get_keepalives()).keepalives_idle(url.get_keepalives_idle());
    common.channel_binding(url.get_channel_binding());
    common
}

type Answer = Result<(Endpoint, Entered), Vec<Trouble>>;

/// The first that lets us in, or why none does. The others are not waited for.
async fn first_of(mut asked: JoinSet<Answer>) -> Answer {
    let mut troubles = Vec::new();
    while let Some(answer) = asked.join_next().await {
        match answer {
            Ok(Ok(entered)) => return Ok(entered),
            Ok(Err(more)) => troubles.extend(more),
            Err(panicked) => troubles.push(Trouble::Away(panicked.to_string())),
        }
    }
    Err(troubles)
}

/// Asks all addresses of a name, or the one that it is.
async fn ask_host(
    common: Config,
    stamp: Stamp,
    (host, port, tls_name): (Host, u16, Option<String>),
    least: Access,
    deadline: Instant,
) -> Answer {
    let mut endpoints = Vec::new();
    match host {
        Host::Unix(path) => {
            let mut config = common;
            config.host_path(&path).port(port);
            endpoints.push(Endpoint {
                config,
                named: path.display().to_string(),
                tls_name,
                access: Access::Write,
            });
        }
        Host::Tcp(name) => {
            let away = |why: &dyn fmt::Display| vec![Trouble::Away(format!("{name}: {why}"))];
            let found = timeout_at(deadline, lookup_host((name.as_str(), port))).await;
            let found = found.map_err(|_| away(&"the name is not resolved in time"))?;
            for address in found.map_err(|error| away(&error))? {
                endpoints.push(Endpoint::at(common.clone(), address, tls_name.clone()));
            }
        }
    }
    let mut asked = JoinSet::new();
    for mut endpoint in endpoints {
        asked.spawn(async move {
            match timeout_at(deadline, endpoint.examine(least, stamp)).await {
                Ok(Ok(_)) if endpoint.access > least => {
                    Err(vec![endpoint.name(Trouble::Away("it is a standby".into()))])
                }
                Ok(Ok(entered)) => {
                    tokio::time::sleep(endpoint.access.handicap()).await;
                    Ok((endpoint, entered))
                }
                Ok(Err(trouble)) => Err(vec![endpoint.name(trouble)]),
                Err(_) => Err(vec![endpoint.name(Trouble::Away("no answer in time".into()))]),
            }
        });
    }
    first_of(asked).await
}

/// The address of one server, and how to connect to it.
pub struct Endpoint {
    config: Config,
    named: String,
    tls_name: Option<String>,
    pub(crate) access: Access,
}

/// A connection that is logged in.
pub(crate) type Entered = (Client, Driver);

impl Endpoint {
    fn at(mut config: Config, address: SocketAddr, tls_name: Option<String>) -> Self {
        config.host(address.ip().to_string()).port(address.port());
        Self { config, named: address.to_string(), tls_name, access: Access::Write }
    }

    pub(super) async fn enter(&self) -> Result<Entered, Error> {
        let (client, connection) = self.config.connect(Verified(self.tls_name.clone())).await?;
        let driver = Driver(tokio::spawn(async move {
            if let Err(error) = connection.await {
                tracing::debug!(error = told(&error), "a connection to the database ended");
            }
        }));
        Ok((client, driver))
    }

    /// Each server has its own pause: a standby may not have the new password yet.
    async fn enter_unless_paused(&self, stamp: Stamp) -> Result<Entered, Trouble> {
        let server = format!("postgres://{} {:?}", self.named, self.config.get_ports());
        let account = Account::at(server, self.config.get_user().unwrap_or_default().into());
        let attempt = account.attempt(stamp, || Priority::Usual).await;
        let attempt = attempt.map_err(|why| Trouble::Refused(OpenError::Refused(why)))?;
        let entered = self.enter().await;
        match &entered {
            Ok(_) => attempt.note_success(),
            Err(error) => {
                let said = error.as_db_error();
                if let Some(pauses) = said.and_then(|it| pauses_after(it.code(), it.message())) {
                    attempt.note_refusal(pauses, told(error));
                }
            }
        }
        Ok(entered?)
    }

    /// Enters, and notes the access. Where writes are needed, the driver checks that by itself.
    async fn examine(&mut self, least: Access, stamp: Stamp) -> Result<Entered, Trouble> {
        let entered = self.enter_unless_paused(stamp).await?;
        if least != Access::Write {
            self.access = Access::of(&entered.0).await?;
        }
        Ok(entered)
    }

    fn name(&self, trouble: Trouble) -> Trouble {
        let named = format!("{}: {trouble}", self.named);
        match trouble {
            Trouble::Away(_) => Trouble::Away(named),
            Trouble::Refused(_) => Trouble::Refused(OpenError::Refused(named)),
        }
    }
}

/// The task that moves the bytes of a connection; it ends when this is dropped.
pub struct Driver(JoinHandle<()>);

impl Driver {
    pub(super) async fn ended(&mut self) {
        // Its outcome was logged by the task itself.
        drop((&mut self.0).await);
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_refused_password_rests_and_long_only_if_a_directory_has_counted_it() {
        for (code, message, pauses) in [
            (
                "28P01",
                "password authentication failed for user",
                Some(node_clients::lockout::SHORT),
            ),
            ("28000", "LDAP authentication failed for user", Some(node_clients::lockout::GROWING)),
            ("28000", "no pg_hba.conf entry for user \"PAM\"", None),
            ("28000", "role is not permitted to log in", None),
            ("57P03", "the database system is starting up", None),
        ] {
            assert_eq!(pauses_after(&SqlState::from_code(code), message), pauses, "{message}");
        }
    }
}
