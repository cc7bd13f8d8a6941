//! TLS 1.2 and 1.3 towards phones and carriers (RFC 3261 §26.3.1): what a listener shows and asks
//! for, and whom Rehome trusts when it opens a connection.
//!
//! The files are looked at before each handshake, and read again when one has changed. Sessions are
//! not resumed, so each connection is judged by the files as they are now.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustls::pki_types::UnixTime;
use rustls::server::{
    ClientHello, NoServerSessionStorage, ResolvesServerCert, WebPkiClientVerifier,
};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use serde::Deserialize;

use crate::peers::{Client, Clients};
use crate::{Mark, Unusable, certificates, examine, mark, private_key, provider, roots, x509};

/// The remedy for each [`Identity::chain_fault`].
pub const CHAIN_REMEDY: &str = "name a file with the certificate and then those of its issuers, \
                                such as certbot's fullchain.pem";

/// A certificate and its key, both in PEM.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Identity {
    /// The certificate, followed by those between it and its CA.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
}

impl Identity {
    /// Reads the certificate and its key.
    pub fn read(&self) -> Result<Arc<CertifiedKey>, Unusable> {
        let chain = certificates("certificate", &self.certificate)?;
        let key = private_key("key", &self.key)?;
        let (certificate, key_file) = (self.certificate.display(), self.key.display());
        CertifiedKey::from_der(chain, key, &provider()).map(Arc::new).map_err(|error| match error {
            rustls::Error::InconsistentKeys(_) => Unusable {
                word: "key",
                what: format!(
                    "{key_file} is not the key of the first certificate in {certificate}"
                ),
            },
            rustls::Error::InvalidCertificate(why) => Unusable {
                word: "certificate",
                what: format!("{certificate} is no certificate of X.509 version 3: {why}"),
            },
            rustls::Error::General(_) => Unusable {
                word: "key",
                what: format!(
                    "{key_file} is no key of RSA from 2048 bits, ECDSA P-256 or P-384, or Ed25519"
                ),
            },
            other => Unusable { word: "key", what: format!("{key_file}: {other}") },
        })
    }

    /// Why a peer that knows only the root cannot verify this chain, as far as its file shows that.
    /// A file that cannot be read at all is reported by [`Self::read`].
    pub fn chain_fault(&self) -> Option<String> {
        let file = self.certificate.display();
        let chain = certificates("certificate", &self.certificate).ok()?;
        let pem = crate::read("certificate", &self.certificate).ok()?;
        // The parser skips a certificate whose BEGIN line is damaged, as if it were a comment.
        let lines = pem.split(|byte| *byte == b'\n');
        let ends = lines.filter(|line| line.starts_with(b"-----END CERTIFICATE-")).count();
        if ends > chain.len() {
            return Some(format!("a certificate in {file} lacks its BEGIN line, and is not sent"));
        }
        let issuer = x509::missing_issuer(&chain)?;
        Some(format!("the chain in {file} lacks the certificate of its issuer, {issuer:?}"))
    }
}

/// When a certificate ends, in seconds of the Unix clock.
pub fn ends_at(certified: &CertifiedKey) -> Option<u64> {
    certified.cert.first().and_then(examine::ends_at)
}

/// The files of one end.
#[derive(Clone, Debug, Default)]
pub struct Files {
    /// The certificates that this end can show.
    pub identities: Vec<Identity>,
    /// Who must have signed the certificate of the other end.
    pub ca: Option<PathBuf>,
    /// A client's certificate must have one of these names. `None` admits any name.
    pub client_names: Option<Vec<String>>,
}

impl Files {
    fn paths(&self) -> impl Iterator<Item = &Path> {
        let own = self.identities.iter().flat_map(|one| [&one.certificate, &one.key]);
        own.chain(&self.ca).map(PathBuf::as_path)
    }
}

/// What is made of the files of one end.
pub trait End: Sized {
    /// Makes the settings of this end from its certificates and the CA of its peers.
    fn make(own: Vec<Arc<CertifiedKey>>, files: &Files) -> Result<Self, Unusable>;
}

impl End for ServerConfig {
    fn make(own: Vec<Arc<CertifiedKey>>, files: &Files) -> Result<Self, Unusable> {
        server(own, files, Client::Sip)
    }
}

/// An admin server. Unlike a listener, it takes only certificates that were issued for clients.
pub(crate) struct Admin(pub(crate) Arc<ServerConfig>);

impl End for Admin {
    fn make(own: Vec<Arc<CertifiedKey>>, files: &Files) -> Result<Self, Unusable> {
        Ok(Self(Arc::new(server(own, files, Client::Admin)?)))
    }
}

fn server(
    own: Vec<Arc<CertifiedKey>>,
    files: &Files,
    kind: Client,
) -> Result<ServerConfig, Unusable> {
    let verifier = match &files.ca {
        Some(ca) => {
            Arc::new(Clients::new(kind, roots("client_ca", ca)?, files.client_names.clone())?)
        }
        None => WebPkiClientVerifier::no_client_auth(),
    };
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .expect("the provider has both versions")
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(Arc::new(ByName(own)));
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}

impl End for ClientConfig {
    fn make(mut own: Vec<Arc<CertifiedKey>>, files: &Files) -> Result<Self, Unusable> {
        let ca = files.ca.as_deref();
        let builder = Self::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("the provider has both versions")
            .with_root_certificates(ca.map_or_else(|| Ok(system_roots()), |ca| roots("ca", ca))?);
        let mut config = match own.pop() {
            Some(own) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own))),
            None => builder.with_no_client_auth(),
        };
        config.resumption = rustls::client::Resumption::disabled();
        Ok(config)
    }
}

fn system_roots() -> Arc<RootCertStore> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    Arc::new(roots)
}

/// Shows the first certificate that has the name which the client asks for (RFC 6066 §3). Many
/// phones ask for none; they get the first of all.
#[derive(Debug)]
struct ByName(Vec<Arc<CertifiedKey>>);

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let is_asked_for = |one: &&Arc<CertifiedKey>| {
            let both = one.cert.first().zip(hello.server_name());
            both.is_some_and(|(leaf, name)| examine::names(leaf, name))
        };
        self.0.iter().find(is_asked_for).or(self.0.first()).cloned()
    }
}

/// One end as its files are now, or were when they last fitted together.
pub struct Renewed<T> {
    files: Mutex<Files>,
    held: Mutex<Option<Held<T>>>,
}

impl<T> std::fmt::Debug for Renewed<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Renewed").field("files", &self.files).finish_non_exhaustive()
    }
}

struct Held<T> {
    marks: Vec<Mark>,
    config: Arc<T>,
    ends_at: Option<u64>,
    life_s: Option<u64>,
}

impl<T: End> Renewed<T> {
    /// Reads nothing yet.
    pub fn new(files: Files) -> Arc<Self> {
        Arc::new(Self { files: Mutex::new(files), held: Mutex::new(None) })
    }

    /// Takes other files, which are read before the next handshake.
    pub fn replace(&self, files: Files) {
        *self.files() = files;
        // The names of clients can change while all files stay as they are.
        if let Some(held) = &mut *self.held.lock().unwrap_or_else(PoisonError::into_inner) {
            held.marks.clear();
        }
    }

    pub(crate) fn files(&self) -> MutexGuard<'_, Files> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The settings, made anew if a file has changed.
    pub fn current(&self) -> Result<Arc<T>, Unusable> {
        self.with(|held| held.config.clone())
    }

    /// Seconds until the first of its certificates ends.
    pub fn ends_in_s(&self) -> Option<u64> {
        Some(self.with(|held| held.ends_at).ok()??.saturating_sub(UnixTime::now().as_secs()))
    }

    /// For how many seconds that certificate was issued.
    pub fn life_s(&self) -> Option<u64> {
        self.with(|held| held.life_s).ok()?
    }

    fn with<R>(&self, take: impl FnOnce(&Held<T>) -> R) -> Result<R, Unusable> {
        let marks: Vec<Mark> = self.files().paths().map(mark).collect();
        let mut guard = self.held.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(held) = &mut *guard else { return Ok(take(guard.insert(self.read(marks)?))) };
        if held.marks != marks {
            // Files that do not fit are not tried again until one of them changes again.
            held.marks.clone_from(&marks);
            match self.read(marks) {
                Ok(new) => {
                    let files: Vec<_> = self.files().paths().map(Path::to_owned).collect();
                    tracing::info!(?files, "certificates are read again");
                    *held = new;
                }
                Err(error) => {
                    tracing::warn!(%error, "changed certificates are not used: those before stay");
                }
            }
        }
        Ok(take(held))
    }

    fn read(&self, marks: Vec<Mark>) -> Result<Held<T>, Unusable> {
        let files = self.files().clone();
        let own = files.identities.iter().map(Identity::read);
        let own = own.collect::<Result<Vec<_>, _>>()?;
        let ends_at = own.iter().filter_map(|one| ends_at(one)).min();
        let first_to_end = own.iter().find(|one| self::ends_at(one) == ends_at);
        let life_s = first_to_end.and_then(|one| crate::x509::life_s(one.cert.first()?));
        Ok(Held { marks, config: Arc::new(T::make(own, &files)?), ends_at, life_s })
    }
}
