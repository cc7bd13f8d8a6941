//! The kept HTTP/1.1 connections to one address (RFC 9112 §9.3), with or without TLS.
//!
//! Each carries one request at a time. There are no proxies and no redirections.

use std::collections::VecDeque;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::Path;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use connector::http::{Connection, Request};
use hyper::Response;
use node_base::log::limiter::LogLimiter;
use node_config::sections::services::{self, HttpUrl};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::failure::with_causes;

/// Bytes that are read of a body. It is more than a reply may have, so that the
/// signature of one that is somewhat too large can be checked.
const READ_BYTES_MAX: usize = 4 * call::REPLY_BYTES_MAX;
/// A connection is not used after it was idle for this long: a firewall may have forgotten it.
const IDLE_MAX: Duration = Duration::from_secs(30);
/// For a connection to any IP address of the host.
const CONNECT_MAX: Duration = Duration::from_secs(3);
/// New connections use the same look-up for this long.
const FOUND_FOR: Duration = Duration::from_secs(1);
/// While look-ups fail, the addresses that were found are used for this long.
const STALE_FOR: Duration = Duration::from_secs(3_600);
/// With such addresses at hand, a look-up is waited for only so long.
const LOOK_UP_PATIENCE: Duration = Duration::from_millis(250);

/// When a host was looked up, and its addresses.
type Found = (Instant, Vec<SocketAddr>);

/// The connection pool of one address.
pub struct Connections {
    /// Where the connections lead.
    pub url: HttpUrl,
    body_bytes_max: usize,
    /// For HTTPS: the client, and the name that the certificate must have.
    pub tls: Option<(TlsConnector, ServerName<'static>)>,
    /// The oldest first. There are never more than there were questions in flight.
    idle: Mutex<VecDeque<(Instant, Connection)>>,
    found: Arc<Mutex<Option<Found>>>,
    /// Locked during a look-up.
    looking_up: Arc<tokio::sync::Mutex<()>>,
}

impl Connections {
    /// Reads the CA file, and connects to nothing yet.
    pub fn new(url: HttpUrl, ca_file: Option<&Path>) -> Result<Self, String> {
        let tls = url.is_https.then(|| tls(&url, ca_file)).transpose()?;
        let (idle, found, looking_up) = Default::default();
        Ok(Self { url, body_bytes_max: READ_BYTES_MAX, tls, idle, found, looking_up })
    }

    /// Reads bodies of up to this size, for answers that are files.
    pub fn reading(self, body_bytes_max: usize) -> Self {
        Self { body_bytes_max, ..self }
    }

    /// Sends a request and reads its answer, whose body is `None` if it is too large. The request
    /// may be sent twice.
    pub async fn exchange(&self, request: Request) -> Result<Response<Option<Bytes>>, String> {
        // A server may close a kept connection at any moment, which says nothing about its health.
        if let Some(mut kept) = self.kept()
            && kept.is_ready().await
            && let Ok(response) = self.exchange_on(kept, request.clone()).await
        {
            return Ok(response);
        }
        // Boxed, because the state of a TLS handshake is large and seldom needed.
        self.exchange_on(Box::pin(self.connect()).await?, request).await
    }

    /// After silence on one connection, the others are likely to be dead, too.
    pub fn close_idle(&self) {
        self.idle().clear();
    }

    fn idle(&self) -> MutexGuard<'_, VecDeque<(Instant, Connection)>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn kept(&self) -> Option<Connection> {
        let mut idle = self.idle();
        while idle.front().is_some_and(|(since, _)| since.elapsed() > IDLE_MAX) {
            idle.pop_front();
        }
        let mut newest_first = std::iter::from_fn(|| idle.pop_back()).map(|(_, kept)| kept);
        newest_first.find(|kept| !kept.is_closed())
    }

    async fn exchange_on(
        &self,
        mut connection: Connection,
        request: Request,
    ) -> Result<Response<Option<Bytes>>, String> {
        let response = connection.exchange(request, self.body_bytes_max).await;
        let response = response.map_err(|error| with_causes(&error))?;
        if response.body().is_some() {
            self.idle().push_back((Instant::now(), connection));
        }
        Ok(response)
    }

    async fn connect(&self) -> Result<Connection, String> {
        let stream = self
            .reach()
            .await
            .map_err(|error| format!("no connection ({error}): start the server, or mend `url`"))?;
        let Some((connector, name)) = &self.tls else {
            return Connection::over(stream).await.map_err(|error| with_causes(&error));
        };
        let stream = connector.connect(name.clone(), stream).await.map_err(|error| {
            format!(
                "TLS failed ({error}): the server needs TLS 1.2 or 1.3, and a certificate for this \
                 host that `ca_file` or the system trusts"
            )
        })?;
        Connection::over(stream).await.map_err(|error| with_causes(&error))
    }

    /// Tries the addresses of the host, each a moment after the one before (RFC 8305 §5).
    pub async fn reach(&self) -> io::Result<TcpStream> {
        let addresses = self.addresses().await?;
        timeout(CONNECT_MAX, connector::tcp::connect(&addresses[..])).await?
    }

    /// The addresses of the host. An outage of the DNS must not become one of the server.
    async fn addresses(&self) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = self.url.host.parse() {
            return Ok(vec![SocketAddr::new(address, self.url.port)]);
        }
        let Some(known) = self.found_within(STALE_FOR) else { return self.look_up().await };
        Ok(timeout(LOOK_UP_PATIENCE, self.look_up())
            .await
            .ok()
            .and_then(Result::ok)
            .unwrap_or(known))
    }

    /// Gives the host these addresses, so that no name server is asked.
    pub fn resolve_to(&self, addresses: Vec<SocketAddr>) {
        *self.found.lock().unwrap_or_else(PoisonError::into_inner) =
            Some((Instant::now() + STALE_FOR, addresses));
    }

    fn found_within(&self, age: Duration) -> Option<Vec<SocketAddr>> {
        let found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        found.as_ref().filter(|(at, _)| at.elapsed() < age).map(|(_, all)| all.clone())
    }

    /// A look-up takes a thread, and cannot be cancelled. So it holds the lock until it ends, and
    /// a silent DNS costs one thread however many questions wait.
    async fn look_up(&self) -> io::Result<Vec<SocketAddr>> {
        static LOG: LazyLock<LogLimiter> = LazyLock::new(LogLimiter::default);
        let turn = self.looking_up.clone().lock_owned().await;
        if let Some(addresses) = self.found_within(FOUND_FOR) {
            return Ok(addresses);
        }
        let (name, found) = ((self.url.host.clone(), self.url.port), self.found.clone());
        let look_up = move || {
            let _turn = turn;
            let addresses = name.to_socket_addrs().map(Vec::from_iter);
            if let Ok(all) = &addresses {
                *found.lock().unwrap_or_else(PoisonError::into_inner) =
                    Some((Instant::now(), all.clone()));
            } else if LOG.admit().is_some() {
                tracing::warn!(host = name.0, "the name of a server is not found");
            }
            addresses
        };
        tokio::task::spawn_blocking(look_up).await?
    }
}

/// The TLS client for a URL, and the name that the server's certificate must have.
pub fn tls(
    url: &HttpUrl,
    ca_file: Option<&Path>,
) -> Result<(TlsConnector, ServerName<'static>), String> {
    let name = ServerName::try_from(url.host.clone()).map_err(|error| format!("{url}: {error}"))?;
    let config = trusting(ca_file.map_or_else(system_roots, services::roots)?)?;
    Ok((Arc::new(config).into(), name))
}

/// TLS for a client without a certificate of its own.
pub fn trusting(roots: RootCertStore) -> Result<ClientConfig, String> {
    Ok(ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into())
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .with_root_certificates(roots)
        .with_no_client_auth())
}

fn system_roots() -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if roots.is_empty() {
        return Err("the system trusts no certificate: install some, or add `ca_file`".into());
    }
    Ok(roots)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn known_addresses_are_used_while_a_look_up_fails_or_hangs() {
        let mut connections = Connections::new(HttpUrl::parse("http://a/").unwrap(), None).unwrap();
        // The look-up of this name fails before any name server is asked.
        connections.url.host = "\0".into();
        assert!(connections.addresses().await.is_err());
        let known = vec![SocketAddr::from(([127, 0, 0, 1], 80))];
        *connections.found.lock().unwrap() = Some((Instant::now() - FOUND_FOR, known.clone()));
        assert_eq!(connections.addresses().await.unwrap(), known);
        let _hanging = connections.looking_up.lock().await;
        let found = timeout(Duration::from_secs(60), connections.addresses()).await;
        assert_eq!(found.unwrap().unwrap(), known);
    }
}
