//! The URL of a service or of an application's server (RFC 9110 §4.2), and the certificates that
//! are trusted there. No name is looked up.

use std::fmt;
use std::net::IpAddr;
use std::path::Path;

use hyper::Uri;
use hyper::header::HeaderValue;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

/// An `http` or `https` URL. It is displayed without its query, which may hold a key.
#[derive(Clone, Debug)]
pub struct HttpUrl {
    /// The scheme is `https`.
    pub is_https: bool,
    /// An IPv6 address has no brackets here.
    pub host: String,
    /// The URL's port, or that of its scheme.
    pub port: u16,
    /// The value of `Host`.
    pub host_header: HeaderValue,
    /// Path and query.
    pub target: Uri,
    shown: String,
}

impl HttpUrl {
    /// Reads a URL; the error says what is wrong with it.
    pub fn parse(text: &str) -> Result<Self, String> {
        let no_url = |error: &dyn fmt::Display| format!("it is no URL ({error})");
        let uri: Uri = text.parse().map_err(|error| no_url(&error))?;
        let (Some(scheme @ ("http" | "https")), Some(authority)) =
            (uri.scheme_str(), uri.authority())
        else {
            return Err("it begins with neither `http://` nor `https://`".into());
        };
        if authority.as_str().contains('@') {
            return Err("it holds a user or a password, which would not be sent".into());
        }
        if authority.host().is_empty() {
            return Err("it names no host".into());
        }
        let is_https = scheme == "https";
        let port = match authority.port_u16() {
            Some(port @ 1..) => port,
            None if authority.as_str() == authority.host() => {
                if is_https {
                    443
                } else {
                    80
                }
            }
            Some(0) | None => return Err("its port is no number from 1 to 65535".into()),
        };
        let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        Ok(Self {
            is_https,
            host: authority.host().trim_matches(['[', ']']).into(),
            port,
            host_header: authority.as_str().parse().map_err(|error| no_url(&error))?,
            target: format!("{}{query}", uri.path()).parse().map_err(|error| no_url(&error))?,
            shown: format!("{scheme}://{authority}{}", uri.path()),
        })
    }

    /// Where its server listens.
    #[must_use]
    pub fn host_and_port(&self) -> (&str, u16) {
        (&self.host, self.port)
    }

    /// Whether what is sent there is encrypted, or stays on this machine.
    #[must_use]
    pub fn is_protected(&self) -> bool {
        let is_loopback = self.host.parse().is_ok_and(|address: IpAddr| address.is_loopback());
        self.is_https || is_loopback || self.host == "localhost"
    }
}

impl fmt::Display for HttpUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.shown)
    }
}

/// The certificates in a `ca_file`; the error says what is wrong with the file.
pub fn roots(ca_file: &Path) -> Result<RootCertStore, String> {
    let unread = |error: &dyn fmt::Display| format!("cannot read {}: {error}", ca_file.display());
    let mut roots = RootCertStore::empty();
    let text = connector::text_file::read_pem(ca_file).map_err(|error| unread(&error))?;
    for certificate in CertificateDer::pem_slice_iter(&text) {
        roots.add(certificate.map_err(|error| unread(&error))?).map_err(|error| unread(&error))?;
    }
    if roots.is_empty() {
        return Err(format!("{} holds no certificate", ca_file.display()));
    }
    Ok(roots)
}
