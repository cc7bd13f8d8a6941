//! Gives the client of NATS the authorities of `queue.ca_file`, in whichever encoding that is.

use std::path::{Path, PathBuf};

use async_nats::ConnectOptions;
use node_config::sections::services;
use rustls::ClientConfig;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

/// A file that the client can read is left to it. With a configuration of ours it also loads the
/// system's certificates, and fails if one of those is unreadable.
pub(super) async fn only(options: ConnectOptions, file: PathBuf) -> ConnectOptions {
    let path = file.clone();
    match tokio::task::spawn_blocking(move || converted(&path)).await {
        Ok(Some(config)) => options.tls_client_config(config),
        Ok(None) | Err(_) => options.add_root_certificates(file),
    }
}

/// `None` unless the file has certificates that a plain reader of PEM misses.
fn converted(file: &Path) -> Option<ClientConfig> {
    let roots = services::roots(file).ok()?;
    let plain = CertificateDer::pem_file_iter(file).ok()?.map_while(Result::ok).count();
    if plain < roots.len() { node_clients::http::trusting(roots).ok() } else { None }
}
