//! The certificate of this process (`[tls]`) on everything but its links: at its admin API, and
//! towards other admin APIs, etcd and PostgreSQL.
//!
//! A process has one identity for its whole life, so it is kept here once, and whoever connects
//! asks for it. The files are looked at before each handshake. Deliberately absent: TLS that does
//! not verify the server's name.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, LazyLock, OnceLock};

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ServerConfig};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::sip::{Files, Identity, Renewed};
use crate::config::Config;
use crate::config::closed::Section;

/// A connection, with or without TLS.
pub(crate) trait Io: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Io for T {}

/// What `[tls]` says, and what is made of its files.
pub(crate) struct Own {
    pub(crate) section: Section,
    admin: Arc<Renewed<ServerConfig>>,
    to_ours: Arc<Renewed<ClientConfig>>,
    to_servers: Arc<Renewed<ClientConfig>>,
}

static OWN: OnceLock<Own> = OnceLock::new();
/// Without `[tls]`, a server must have a certificate that the system trusts.
static ANONYMOUS: LazyLock<Arc<Renewed<ClientConfig>>> =
    LazyLock::new(|| Renewed::new(Files { identities: Vec::new(), ca: None }));

/// Makes `[tls]` the identity of this process, unless it has one, and reads the files.
pub(crate) fn adopt(config: &Config) -> io::Result<()> {
    let Some(section) = &config.tls else { return Ok(()) };
    let own = OWN.get_or_init(|| {
        let (certificate, key) = (section.cert_file.clone(), section.key_file.clone());
        let identity = Identity { certificate, key };
        let files = |ca: Option<&Path>| Files {
            identities: vec![identity.clone()],
            ca: ca.map(Path::to_path_buf),
        };
        let ours = Some(section.ca_file.as_path());
        Own {
            section: section.clone(),
            admin: Renewed::new(files(ours.filter(|_| section.admin_mutual))),
            to_ours: Renewed::new(files(ours)),
            to_servers: Renewed::new(files(section.servers_ca_file.as_deref().or(ours))),
        }
    });
    // Each needs a pair that fits now, to go on with while a renewal is half done.
    own.admin.current()?;
    own.to_ours.current()?;
    own.to_servers.current()?;
    Ok(())
}

/// `None` without `[tls]`.
pub(crate) fn get() -> Option<&'static Own> {
    OWN.get()
}

impl Own {
    /// For a connection to the admin API.
    pub(crate) fn acceptor(&self) -> io::Result<TlsAcceptor> {
        Ok(self.admin.current()?.into())
    }

    /// Seconds until the certificate ends.
    pub(crate) fn ends_in_s(&self) -> Option<u64> {
        self.admin.ends_in_s()
    }
}

/// Connects to the admin API of another process, whose certificate must name that IP address.
pub(crate) async fn connect_admin(address: SocketAddr) -> io::Result<Box<dyn Io>> {
    let stream = TcpStream::connect(address).await?;
    let Some(own) = get() else { return Ok(Box::new(stream)) };
    stream.set_nodelay(true)?;
    let connector = TlsConnector::from(own.to_ours.current()?);
    match connector.connect(ServerName::from(address.ip()), stream).await {
        Ok(stream) => Ok(Box::new(stream)),
        Err(error) if !is_plain(&error) => Err(failed(&error)),
        Err(_) if own.section.allow_plain => Ok(Box::new(TcpStream::connect(address).await?)),
        Err(_) => Err(io::Error::other("it speaks no TLS: add [tls] to its file")),
    }
}

/// Begins TLS with etcd or PostgreSQL, whose certificate must name `host`.
pub(crate) async fn secure<S: Io>(host: &str, stream: S) -> io::Result<TlsStream<S>> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let config = get().map_or_else(|| ANONYMOUS.current(), |own| own.to_servers.current())?;
    TlsConnector::from(config).connect(name, stream).await.map_err(|error| failed(&error))
}

fn failed(error: &io::Error) -> io::Error {
    io::Error::other(format!("TLS fails: {error}"))
}

/// The answer to the handshake was no TLS record.
fn is_plain(error: &io::Error) -> bool {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    matches!(inner, Some(rustls::Error::InvalidMessage(_)))
}
