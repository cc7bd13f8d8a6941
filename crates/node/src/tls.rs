//! TLS on links between and within sites: the files that it uses, and who may be at the other end.
//!
//! Both ends show a certificate, and only TLS 1.3 is spoken. A certificate must be signed by a CA
//! in `ca_file`, be valid at this moment, and **name its site** in its subject alternative names.
//! The end that connects accepts only the name of the site that it connects to. The other end
//! accepts the name of any configured peer, and the first message must then come from that very
//! site. Within a site, both ends must name that site. Sessions are not resumed, so each link shows
//! its certificates.
//!
//! The files are checked before each handshake, and read again when one of them has changed, so
//! that a renewed certificate needs no restart. While a new certificate lies beside the old key,
//! the previous pair is used, and the log says so. None of this ends an existing link.
//!
//! Deliberately absent: revocation lists. To shut somebody out, remove the CA from `ca_file`, or
//! the peer from the configuration.

mod examine;
mod failures;
mod named;
pub(crate) mod own;
pub(crate) mod sip;

use std::fmt;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use vocab::SiteId;

use crate::config::Config;
use crate::config::tls::TlsFiles;

pub(crate) use examine::{Examined, Fault, examine, names};
pub(crate) use failures::{LinkFailures, Way, Why};
use named::Named;

/// Bytes of a file of certificates or of a key; a larger one is not read.
const FILE_BYTES_MAX: u64 = 1024 * 1024;
/// A certificate that ends within so long is told in the log, and by `rehome check`.
pub(crate) const ENDS_SOON: Duration = Duration::from_secs(14 * 24 * 3600);

/// What a file was when it was read: another moment, size or inode means another content.
/// The last number counts the orders to read files again.
pub(crate) type Mark = Option<(i64, i64, u64, u64, u64)>;

/// Which file cannot be used, and why.
#[derive(Debug)]
pub(crate) struct Unusable {
    /// The key of the configuration that names it.
    pub(crate) word: &'static str,
    pub(crate) what: String,
}

impl fmt::Display for Unusable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}`: {}", self.word, self.what)
    }
}

impl From<Unusable> for io::Error {
    fn from(unusable: Unusable) -> Self {
        Self::other(unusable.to_string())
    }
}

/// What the files hold.
pub(crate) struct Material {
    pub(crate) chain: Vec<CertificateDer<'static>>,
    pub(crate) key: PrivateKeyDer<'static>,
    pub(crate) roots: Arc<RootCertStore>,
}

struct Current {
    marks: [Mark; 3],
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    /// When this end's certificate ends, in seconds of the Unix clock.
    ends_at: Option<u64>,
}

/// The TLS of one sort of link.
pub(crate) struct Tls {
    files: TlsFiles,
    peers: Arc<[(SiteId, ServerName<'static>)]>,
    current: Mutex<Current>,
    /// The other end may have no TLS yet.
    pub(crate) allows_plain: bool,
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").field("files", &self.files).finish_non_exhaustive()
    }
}

impl Tls {
    /// Of the links to other sites; `None` where none is configured.
    pub(crate) fn of_sites(config: &Config) -> io::Result<Option<Arc<Self>>> {
        let Some(sites) = &config.sites else { return Ok(None) };
        let peers = sites.peer.iter().map(|peer| (SiteId(peer.id), peer.tls_name()));
        match &sites.tls {
            Some(files) => Self::load(files.clone(), peers).map(|tls| Some(Arc::new(tls))),
            None => Self::of_process(config, peers),
        }
    }

    /// Of the links between engines and state processes, whose one peer is their own site.
    pub(crate) fn of_tier(config: &Config) -> io::Result<Option<Arc<Self>>> {
        let site = config.site.id;
        Self::of_process(config, config.tls.iter().map(|tls| (SiteId(site), tls.name_of(site))))
    }

    fn of_process(
        config: &Config,
        peers: impl Iterator<Item = (SiteId, String)>,
    ) -> io::Result<Option<Arc<Self>>> {
        let Some(section) = &config.tls else { return Ok(None) };
        let tls = Self::load(section.files(), peers)?;
        Ok(Some(Arc::new(Self { allows_plain: section.allow_plain, ..tls })))
    }

    /// Reads the files. `peers`: what the certificate of each site must name.
    pub(crate) fn load(
        files: TlsFiles,
        peers: impl Iterator<Item = (SiteId, String)>,
    ) -> io::Result<Self> {
        let named = |(site, name): (SiteId, String)| match ServerName::try_from(name.clone()) {
            Ok(name) => Ok((site, name)),
            Err(error) => Err(io::Error::other(format!("the name `{name}`: {error}"))),
        };
        let peers: Arc<[_]> = peers.map(named).collect::<io::Result<Vec<_>>>()?.into();
        let marks = marks(&files);
        let current = Current::read(&files, marks, &peers)?;
        Ok(Self { files, peers, current: Mutex::new(current), allows_plain: false })
    }

    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        self.renewed(|current| TlsAcceptor::from(current.server.clone()))
    }

    pub(crate) fn connector(&self) -> TlsConnector {
        self.renewed(|current| TlsConnector::from(current.client.clone()))
    }

    /// What the certificate of a site must name.
    pub(crate) fn name_of(&self, site: SiteId) -> Option<ServerName<'static>> {
        self.peers.iter().find(|(peer, _)| *peer == site).map(|(_, name)| name.clone())
    }

    /// The one peer of the links within a site.
    pub(crate) fn first_peer(&self) -> Option<SiteId> {
        self.peers.first().map(|(site, _)| *site)
    }

    /// The sites that a certificate names.
    pub(crate) fn named_by(&self, certificate: &CertificateDer<'_>) -> Vec<SiteId> {
        named::named_by(&self.peers, certificate)
    }

    /// How long this end's certificate is valid still.
    pub(crate) fn ends_in(&self) -> Option<Duration> {
        let left =
            self.renewed(|current| current.ends_at)?.saturating_sub(UnixTime::now().as_secs());
        Some(Duration::from_secs(left))
    }

    /// With what the files hold now, or held when they last fitted together.
    fn renewed<T>(&self, with: impl FnOnce(&Current) -> T) -> T {
        let mut held = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        let marks = marks(&self.files);
        if marks != held.marks {
            match Current::read(&self.files, marks, &self.peers) {
                Ok(current) => {
                    tracing::info!(files = ?self.files, "certificates are read again");
                    *held = current;
                }
                Err(error) => {
                    tracing::warn!(%error, "changed certificates are not used: those before stay");
                    // Not tried again until a file changes again.
                    held.marks = marks;
                }
            }
        }
        with(&held)
    }
}

impl Current {
    fn read(
        files: &TlsFiles,
        marks: [Mark; 3],
        peers: &Arc<[(SiteId, ServerName<'static>)]>,
    ) -> Result<Self, Unusable> {
        let Material { chain, key, roots } = Material::read(files)?;
        let own = |error: rustls::Error| Unusable { word: "key_file", what: error.to_string() };
        let provider = provider();
        let verifier = Named::new(roots.clone(), peers.clone(), &provider)?;
        let mut server = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(own)?
            .with_client_cert_verifier(Arc::new(verifier))
            .with_single_cert(chain.clone(), key.clone_key())
            .map_err(own)?;
        server.send_tls13_tickets = 0;
        let mut client = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(own)?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain.clone(), key)
            .map_err(own)?;
        client.resumption = rustls::client::Resumption::disabled();
        let ends_at = chain.first().and_then(examine::ends_at);
        let (server, client) = (Arc::new(server), Arc::new(client));
        Ok(Self { marks, server, client, ends_at })
    }
}

impl Material {
    pub(crate) fn read(files: &TlsFiles) -> Result<Self, Unusable> {
        let chain = certificates("cert_file", &files.cert_file)?;
        let key = private_key("key_file", &files.key_file)?;
        Ok(Self { chain, key, roots: roots("ca_file", &files.ca_file)? })
    }
}

pub(crate) fn private_key(
    word: &'static str,
    path: &Path,
) -> Result<PrivateKeyDer<'static>, Unusable> {
    PrivateKeyDer::from_pem_slice(&read(word, path)?).map_err(|error| Unusable {
        word,
        what: match error {
            pem::Error::NoItemsFound => format!("no private key is in {}", path.display()),
            other => damaged(path, &other),
        },
    })
}

pub(crate) fn roots(word: &'static str, path: &Path) -> Result<Arc<RootCertStore>, Unusable> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(word, path)? {
        let told = |error| Unusable { word, what: format!("{}: {error}", path.display()) };
        roots.add(certificate).map_err(told)?;
    }
    Ok(Arc::new(roots))
}

pub(crate) fn certificates(
    word: &'static str,
    path: &Path,
) -> Result<Vec<CertificateDer<'static>>, Unusable> {
    let text = read(word, path)?;
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&text).collect();
    let all = all.map_err(|error| Unusable { word, what: damaged(path, &error) })?;
    if all.is_empty() {
        let what = format!("no certificate is in {} (PEM is wanted)", path.display());
        return Err(Unusable { word, what });
    }
    Ok(all)
}

/// The library prints the lines that it misses or cannot read as lists of numbers.
fn damaged(path: &Path, error: &pem::Error) -> String {
    let path = path.display();
    match error {
        pem::Error::MissingSectionEnd { .. } => {
            format!("{path} is cut off: an END line is missing")
        }
        pem::Error::IllegalSectionStart { .. } => format!("{path} has a damaged BEGIN line"),
        other => format!("{path}: {other}"),
    }
}

fn read(word: &'static str, path: &Path) -> Result<Vec<u8>, Unusable> {
    let read = std::fs::metadata(path).and_then(|meta| {
        if meta.len() > FILE_BYTES_MAX {
            return Err(io::Error::other(format!("it has {} bytes", meta.len())));
        }
        crate::text_file::read_pem(path)
    });
    let told = |error| format!("cannot read {}: {error}", path.display());
    read.map_err(|error| Unusable { word, what: told(error) })
}

/// It takes the moment of the last change of any kind, so that mended permissions count too.
pub(crate) fn mark(path: &Path) -> Mark {
    let meta = std::fs::metadata(path).ok()?;
    Some((meta.ctime(), meta.ctime_nsec(), meta.size(), meta.ino(), crate::reread::orders()))
}

fn marks(files: &TlsFiles) -> [Mark; 3] {
    [mark(&files.cert_file), mark(&files.key_file), mark(&files.ca_file)]
}

/// The one provider of the tree.
fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

#[cfg(test)]
pub(crate) mod tests;
