//! Fetches the certificates of other carriers from the URLs in their signatures (RFC 8224 §7.2).
//!
//! Such a URL is a stranger's choice, so it must not lead into the operator's own network. The
//! address that was checked is the one that is connected to, and no redirection is followed.

use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use admission::Network;
use connector::staggered::first_success;
use futures_util::TryFutureExt;
use http_body_util::Full;
use hyper::header::HOST;
use ipnet::IpNet;
use node_clients::http::Connections;
use node_config::sections::services::HttpUrl;
use node_config::sections::stir_shaken::Verify;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_rustls::TlsConnector;

/// Fetches at once. A look-up that hangs keeps its place, so these also bound the threads.
const FETCHES_MAX: usize = 32;
/// Bytes of what is fetched.
const BYTES_MAX: usize = 16 * 1_024;
/// Certificates in it.
const CHAIN_MAX: usize = 5;
/// Addresses of one host that are tried.
const ADDRESSES_MAX: usize = 4;
/// The ports of public repositories.
const PORTS: [u16; 2] = [443, 8_443];

/// What is not reachable from everywhere (RFC 6890), or stands for another address.
static SPECIAL: LazyLock<Vec<IpNet>> = LazyLock::new(|| {
    let all = "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 \
               192.0.0.0/24 192.0.2.0/24 192.88.99.0/24 192.168.0.0/16 198.18.0.0/15 \
               198.51.100.0/24 203.0.113.0/24 224.0.0.0/3 \
               ::/3 4000::/2 8000::/1 2001::/23 2001:db8::/32 2002::/16 3fff::/20";
    all.split(' ').map(|it| it.parse().expect("each is a network")).collect()
});

/// Why there is no certificate.
#[derive(Debug)]
pub(super) enum Unfetched {
    /// Too many are being fetched.
    Full,
    /// The URL leads where none is fetched from.
    Forbidden,
    Failed(String),
}

pub(super) struct Repositories {
    connector: TlsConnector,
    networks: Vec<Network>,
    within: Duration,
    places: Arc<Semaphore>,
}

/// Whether a certificate may be fetched from this address.
pub(super) fn is_allowed(address: SocketAddr, networks: &[Network]) -> bool {
    let ip: IpAddr = address.ip().to_canonical();
    let is_public = !SPECIAL.iter().any(|network| network.contains(&ip));
    is_public && PORTS.contains(&address.port()) || networks.iter().any(|it| it.has(address))
}

impl Repositories {
    pub(super) fn new(verify: &Verify) -> Result<Self, String> {
        // The connector is the same for every host.
        let any = HttpUrl::parse("https://any.invalid/")?;
        Ok(Self {
            connector: node_clients::http::tls(&any, verify.https_ca_file.as_deref())?.0,
            networks: verify.networks.iter().filter_map(|it| it.parse().ok()).collect(),
            within: Duration::from_millis(verify.fetch_ms),
            places: Arc::new(Semaphore::new(FETCHES_MAX)),
        })
    }

    /// The certificate at a URL, followed by those that lead to its authority.
    pub(super) async fn fetch(&self, url: &str) -> Result<Vec<CertificateDer<'static>>, Unfetched> {
        let url =
            HttpUrl::parse(url).ok().filter(|url| url.is_https).ok_or(Unfetched::Forbidden)?;
        let place = self.places.clone().try_acquire_owned().map_err(|_| Unfetched::Full)?;
        let late = Unfetched::Failed(format!("no answer within {} ms", self.within.as_millis()));
        tokio::time::timeout(self.within, self.at_host(&url, place)).await.unwrap_or(Err(late))
    }

    async fn at_host(
        &self,
        url: &HttpUrl,
        place: OwnedSemaphorePermit,
    ) -> Result<Vec<CertificateDer<'static>>, Unfetched> {
        let failed = |error: &dyn std::fmt::Display| Unfetched::Failed(error.to_string());
        let host = (url.host.clone(), url.port);
        let looked_up = tokio::task::spawn_blocking(move || (host.to_socket_addrs(), place)).await;
        let (found, _place) = looked_up.map_err(|error| failed(&error))?;
        let found = found.map_err(|error| failed(&error))?;
        let allowed = found.filter(|address| is_allowed(*address, &self.networks));
        let fetch = |address| self.at_address(url, address).map_err(Unfetched::Failed);
        let attempts = allowed.take(ADDRESSES_MAX).map(fetch).collect();
        first_success(attempts, Unfetched::Forbidden).await
    }

    async fn at_address(
        &self,
        url: &HttpUrl,
        address: SocketAddr,
    ) -> Result<Vec<CertificateDer<'static>>, String> {
        let name = ServerName::try_from(url.host.clone()).map_err(|error| error.to_string())?;
        let pinned = HttpUrl::parse(&format!("http://{address}/"))?;
        let mut connections = Connections::new(pinned, None)?.reading(BYTES_MAX);
        connections.tls = Some((self.connector.clone(), name));
        let request = hyper::Request::get(url.target.clone()).header(HOST, &url.host_header);
        let request = request.body(Full::default()).map_err(|error| error.to_string())?;
        let response = connections.exchange(request).await?;
        if response.status() != hyper::StatusCode::OK {
            return Err(format!("it answers {}", response.status()));
        }
        let body = response.into_body().ok_or(format!("it has more than {BYTES_MAX} bytes"))?;
        let chain: Vec<CertificateDer<'static>> = match body.first() {
            // One certificate in DER (RFC 2585 §4.1).
            Some(0x30) => vec![body.to_vec().into()],
            _ => CertificateDer::pem_slice_iter(&body).map_while(Result::ok).collect(),
        };
        match chain.len() {
            1..=CHAIN_MAX => Ok(chain),
            count => Err(format!("it holds {count} certificates, and not 1 to {CHAIN_MAX}")),
        }
    }
}
