//! The kept HTTP/1.1 connections to one address (RFC 9112 §9.3), with or without TLS.
//!
//! Each carries one request at a time. There are no proxies and no redirections.

use std::collections::VecDeque;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::stream::{FuturesUnordered, StreamExt};
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::AbortHandle;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

use crate::config::services::{self, HttpUrl};
use crate::failure::with_causes;

/// Bytes that are read of a head, and of a body. It is more than a reply may have, so that the
/// signature of one that is somewhat too large can be checked.
const READ_BYTES_MAX: usize = 4 * call::REPLY_BYTES_MAX;
/// A connection is not used after it was idle for this long: a firewall may have forgotten it.
const IDLE_MAX: Duration = Duration::from_secs(30);
/// For a connection to one IP address.
const CONNECT_MAX: Duration = Duration::from_secs(3);
/// The next IP address of a host is tried after this.
const CONNECT_NEXT_AFTER: Duration = Duration::from_millis(250);
/// New connections use the same look-up for this long.
const FOUND_FOR: Duration = Duration::from_secs(1);

/// When a host was looked up, and its addresses.
type Found = (Instant, Vec<SocketAddr>);

pub(crate) struct Connections {
    pub(crate) url: HttpUrl,
    body_bytes_max: usize,
    pub(crate) tls: Option<(TlsConnector, ServerName<'static>)>,
    /// The oldest first. There are never more than there were questions in flight.
    idle: Mutex<VecDeque<(Instant, Connection)>>,
    /// Locked during a look-up.
    found: Arc<tokio::sync::Mutex<Option<Found>>>,
}

/// It is closed when this is dropped.
struct Connection {
    sender: SendRequest<Full<Bytes>>,
    task: AbortHandle,
}

impl Connections {
    pub(crate) fn new(url: HttpUrl, ca_file: Option<&Path>) -> Result<Self, String> {
        let tls = url.is_https.then(|| tls(&url, ca_file)).transpose()?;
        let (idle, found) = Default::default();
        Ok(Self { url, body_bytes_max: READ_BYTES_MAX, tls, idle, found })
    }

    /// Reads bodies of up to this size, for answers that are files.
    pub(crate) fn reading(self, body_bytes_max: usize) -> Self {
        Self { body_bytes_max, ..self }
    }

    /// Sends a request and reads its answer, whose body is `None` if it is too large. The request
    /// may be sent twice.
    pub(crate) async fn exchange(
        &self,
        request: Request<Full<Bytes>>,
    ) -> Result<Response<Option<Bytes>>, String> {
        // A server may close a kept connection at any moment, which says nothing about its health.
        if let Some(kept) = self.kept()
            && let Ok(response) = self.exchange_on(kept, request.clone()).await
        {
            return Ok(response);
        }
        // Boxed, because the state of a TLS handshake is large and seldom needed.
        self.exchange_on(Box::pin(self.connect()).await?, request).await
    }

    /// After silence on one connection, the others are likely to be dead, too.
    pub(crate) fn close_idle(&self) {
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
        newest_first.find(|kept| !kept.sender.is_closed())
    }

    async fn exchange_on(
        &self,
        mut connection: Connection,
        request: Request<Full<Bytes>>,
    ) -> Result<Response<Option<Bytes>>, String> {
        let broken = |error: hyper::Error| with_causes(&error);
        connection.sender.ready().await.map_err(broken)?;
        let (head, body) =
            connection.sender.send_request(request).await.map_err(broken)?.into_parts();
        match Limited::new(body, self.body_bytes_max).collect().await {
            Ok(body) => {
                self.idle().push_back((Instant::now(), connection));
                Ok(Response::from_parts(head, Some(body.to_bytes())))
            }
            Err(error) if error.is::<LengthLimitError>() => Ok(Response::from_parts(head, None)),
            Err(error) => Err(with_causes(&*error)),
        }
    }

    async fn connect(&self) -> Result<Connection, String> {
        let stream = self
            .reach()
            .await
            .map_err(|error| format!("no connection ({error}): start the server, or mend `url`"))?;
        let Some((connector, name)) = &self.tls else { return Connection::over(stream).await };
        let stream = connector.connect(name.clone(), stream).await.map_err(|error| {
            format!(
                "TLS failed ({error}): the server needs TLS 1.3, and a certificate for this host \
                 that `ca_file` or the system trusts"
            )
        })?;
        Connection::over(stream).await
    }

    /// Tries the addresses of the host, each a moment after the one before (RFC 8305 §5).
    pub(crate) async fn reach(&self) -> io::Result<TcpStream> {
        let mut untried = self.look_up().await?.into_iter();
        let mut attempts = FuturesUnordered::new();
        let mut last = io::Error::other("the name has no address");
        loop {
            attempts.extend(untried.next().map(|to| timeout(CONNECT_MAX, TcpStream::connect(to))));
            let Ok(ended) = timeout(CONNECT_NEXT_AFTER, attempts.next()).await else { continue };
            match ended.map(|attempt| attempt?) {
                Some(Ok(stream)) => return stream.set_nodelay(true).map(|()| stream),
                Some(Err(error)) => last = error,
                None => return Err(last),
            }
        }
    }

    /// A look-up takes a thread, and cannot be cancelled. So it holds the lock until it ends, and
    /// a silent DNS costs one thread however many questions wait.
    async fn look_up(&self) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = self.url.host.parse() {
            return Ok(vec![SocketAddr::new(address, self.url.port)]);
        }
        let mut found = self.found.clone().lock_owned().await;
        if let Some((_, addresses)) = found.as_ref().filter(|(at, _)| at.elapsed() < FOUND_FOR) {
            return Ok(addresses.clone());
        }
        let name = (self.url.host.clone(), self.url.port);
        let look_up = move || {
            let addresses: Vec<_> = name.to_socket_addrs()?.collect();
            *found = Some((Instant::now(), addresses.clone()));
            Ok(addresses)
        };
        tokio::task::spawn_blocking(look_up).await?
    }
}

impl Connection {
    async fn over(
        stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    ) -> Result<Self, String> {
        let mut builder = http1::Builder::new();
        builder.title_case_headers(true).max_buf_size(READ_BYTES_MAX);
        let made = builder.handshake(TokioIo::new(stream)).await;
        let (sender, driver) = made.map_err(|error| with_causes(&error))?;
        // The driver's errors come out at the request, too.
        Ok(Self { sender, task: tokio::spawn(driver).abort_handle() })
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.task.abort();
    }
}

pub(crate) fn tls(
    url: &HttpUrl,
    ca_file: Option<&Path>,
) -> Result<(TlsConnector, ServerName<'static>), String> {
    let name = ServerName::try_from(url.host.clone()).map_err(|error| format!("{url}: {error}"))?;
    let config =
        ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into())
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .with_root_certificates(ca_file.map_or_else(system_roots, services::roots)?)
            .with_no_client_auth();
    Ok((Arc::new(config).into(), name))
}

fn system_roots() -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    if roots.is_empty() {
        return Err("the system trusts no certificate: install some, or add `ca_file`".into());
    }
    Ok(roots)
}
