//! The certificate of this process (`[tls]`) on everything but its links: at its admin API, and
//! towards other admin APIs, etcd and PostgreSQL.
//!
//! A process has one identity for its whole life, so it is kept here once, and whoever connects
//! asks for it. The files are looked at before each handshake. Deliberately absent: TLS that does
//! not verify the server's name.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, OnceLock};

use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde::Deserialize;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::TlsFiles;
use crate::sip::{Files, Identity, Renewed};

/// `[tls]`. All files are in PEM.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Section {
    /// The certificate of the process, with those up to its CA. It names the site and the address
    /// of `admin.listen`.
    pub cert_file: PathBuf,
    /// The private key of `cert_file`.
    pub key_file: PathBuf,
    /// The CAs of the other processes.
    pub ca_file: PathBuf,
    /// The CAs of etcd and PostgreSQL. Default: `ca_file`.
    pub servers_ca_file: Option<PathBuf>,
    /// What the certificates of this site's engines and state processes name.
    /// Default: `site<ID>.rehome`.
    pub name: Option<String>,
    /// Processes and clients without TLS are still spoken with, while a deployment changes over.
    #[serde(default)]
    pub allow_plain: bool,
    /// A client of the admin API must show a certificate of `ca_file`.
    #[serde(default)]
    pub admin_mutual: bool,
}

impl Section {
    /// The certificate, its key and the CA.
    pub fn files(&self) -> TlsFiles {
        let Self { cert_file, key_file, ca_file, .. } = self.clone();
        TlsFiles { cert_file, key_file, ca_file }
    }

    /// What the certificates of the processes of `site` must name.
    pub fn name_of(&self, site: u16) -> String {
        self.name.clone().unwrap_or_else(|| default_name(site))
    }
}

/// What the certificate of a site names, unless configured.
pub fn default_name(site: u16) -> String {
    format!("site{site}.rehome")
}

/// A connection, with or without TLS.
pub trait Io: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Io for T {}

/// What `[tls]` says, and what is made of its files.
pub struct Own {
    /// The keys of `[tls]`.
    pub section: Section,
    admin: Arc<Renewed<crate::sip::Admin>>,
    to_ours: Arc<Renewed<ClientConfig>>,
    to_servers: Arc<Renewed<ClientConfig>>,
}

static OWN: OnceLock<Own> = OnceLock::new();
/// Without `[tls]`, a server must have a certificate that the system trusts.
static ANONYMOUS: LazyLock<Arc<Renewed<ClientConfig>>> =
    LazyLock::new(|| Renewed::new(Files::default()));

/// Makes `[tls]` the identity of this process, unless it has one, and reads the files.
pub fn adopt(section: Option<&Section>) -> io::Result<()> {
    let Some(section) = section else { return Ok(()) };
    let own = OWN.get_or_init(|| {
        let (certificate, key) = (section.cert_file.clone(), section.key_file.clone());
        let identity = Identity { certificate, key };
        let files = |ca: Option<&Path>| Files {
            identities: vec![identity.clone()],
            ca: ca.map(Path::to_path_buf),
            client_names: None,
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
pub fn get() -> Option<&'static Own> {
    OWN.get()
}

impl Own {
    /// For a connection to the admin API.
    pub fn acceptor(&self) -> io::Result<TlsAcceptor> {
        Ok(self.admin.current()?.0.clone().into())
    }

    /// Has the admin API show another certificate to clients that ask for one of its names.
    pub fn show_to_browsers(&self, identity: Identity) {
        let mut files = self.admin.files().clone();
        files.identities.push(identity);
        self.admin.replace(files);
    }

    /// Seconds until the certificate of `[tls]` ends.
    pub fn ends_in_s(&self) -> Option<u64> {
        self.to_ours.ends_in_s()
    }
}

/// Connects to the admin API of another process, whose certificate must name that IP address.
pub async fn connect_admin(address: SocketAddr) -> io::Result<Box<dyn Io>> {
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
pub async fn secure<S: Io>(host: &str, stream: S) -> io::Result<TlsStream<S>> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let config = get().map_or_else(|| ANONYMOUS.current(), |own| own.to_servers.current())?;
    TlsConnector::from(config).connect(name, stream).await.map_err(|error| failed(&error))
}

/// Is in the text of a failure if the server's certificate has expired, or is not valid yet.
pub const OUT_OF_TIME: &str = "the dates of a certificate do not fit a clock";

fn failed(error: &io::Error) -> io::Error {
    use rustls::CertificateError::{Expired, ExpiredContext, NotValidYet, NotValidYetContext};
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(rustls::Error::InvalidCertificate(
            Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. },
        )) => io::Error::other(format!("TLS fails, as {OUT_OF_TIME}: {error}")),
        Some(_) | None => io::Error::other(format!("TLS fails: {error}")),
    }
}

/// The answer to the handshake was no TLS record.
fn is_plain(error: &io::Error) -> bool {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    matches!(inner, Some(rustls::Error::InvalidMessage(_)))
}
