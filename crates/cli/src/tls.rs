//! TLS towards an admin address that begins with `https://`: which CAs the commands trust, and
//! which client certificate they present.
//!
//! The server's name is always verified. There is deliberately no option that turns this off.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use connector::text_file;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};

static GIVEN_CA: OnceLock<PathBuf> = OnceLock::new();

/// Makes all commands of this process trust the CA in `file`, in place of `REHOME_CA`.
pub fn trust(file: PathBuf) {
    GIVEN_CA.get_or_init(|| file);
}

/// The CA that the command line names. One from the environment needs no repeating in a hint.
pub(crate) fn given_ca() -> Option<&'static Path> {
    GIVEN_CA.get().map(PathBuf::as_path)
}

fn of_environment(name: &str) -> Option<PathBuf> {
    std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from)
}

/// Trusts the CA that is named, else those of the system. Shows what `REHOME_CERT` names.
pub(crate) fn config(by_default: Option<&Path>) -> Result<Arc<ClientConfig>, String> {
    let mut roots = RootCertStore::empty();
    let named = given_ca().map(Path::to_path_buf).or_else(|| of_environment("REHOME_CA"));
    match named.or(by_default.map(Into::into)) {
        Some(file) => roots.add_parsable_certificates(certificates("the CA", &file)?),
        None => roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs),
    };
    let builder =
        ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into())
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .with_root_certificates(roots);
    let Some(file) = of_environment("REHOME_CERT") else {
        return Ok(Arc::new(builder.with_no_client_auth()));
    };
    let unusable = |error: &dyn std::fmt::Display| {
        format!("REHOME_CERT ({}) must hold a certificate and its key: {error}", file.display())
    };
    let chain = certificates("REHOME_CERT", &file)?;
    let text = text_file::read_pem(&file).map_err(|error| unusable(&error))?;
    let key = PrivateKeyDer::from_pem_slice(&text).map_err(|error| unusable(&error))?;
    builder.with_client_auth_cert(chain, key).map(Arc::new).map_err(|error| unusable(&error))
}

fn certificates(what: &str, file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let text = text_file::read_pem(file).map_err(pem::Error::Io);
    let all: Result<Vec<_>, _> =
        text.and_then(|text| CertificateDer::pem_slice_iter(&text).collect());
    match all {
        Ok(all) if all.is_empty() => Err(format!("{what}: {} has no certificate", file.display())),
        Ok(all) => Ok(all),
        Err(error) => Err(format!("{what}: cannot read {}: {error}", file.display())),
    }
}

/// The error of TLS below one of HTTP, or else `error` itself. In TLS 1.3 a server refuses a client
/// certificate only after the handshake.
pub(crate) fn uncovered(error: std::io::Error) -> std::io::Error {
    let causes = std::iter::successors(std::error::Error::source(&error), |&it| it.source());
    let mut inner = causes.filter_map(|it| it.downcast_ref::<std::io::Error>()?.get_ref());
    let of_tls = inner.find_map(|it| it.downcast_ref::<rustls::Error>().cloned());
    of_tls.map_or(error, std::io::Error::other)
}

/// What to do about `error`, if it is one of TLS.
pub(crate) fn remedy(error: &std::io::Error) -> Option<&'static str> {
    use rustls::CertificateError::{NotValidForName, NotValidForNameContext};
    Some(match error.get_ref()?.downcast_ref::<rustls::Error>()? {
        rustls::Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. }) => {
            "write the address as its certificate names it"
        }
        rustls::Error::InvalidCertificate(_) => "name the node's CA with --ca or REHOME_CA",
        rustls::Error::InvalidMessage(_) => "the node has no [tls]: begin the address with http://",
        _ => "if the node has `tls.admin_mutual`, name a certificate of its CA with REHOME_CERT",
    })
}
