//! Opens a session with the mail server: connection, TLS and login (RFC 3207, RFC 4954).

use std::path::Path;
use std::time::Duration;

use lettre::transport::smtp;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{
    Certificate, SmtpConnection, TlsParameters, TlsParametersBuilder,
};
use lettre::transport::smtp::extension::ClientId;
use node_config::sections::mail::{Mail, Security, Server};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use super::{MailError, letter};

/// The server has so long for each of its answers.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);

pub(super) fn open(mail: &Mail) -> Result<SmtpConnection, MailError> {
    let server = mail.server().expect("the configuration was checked");
    let hello = ClientId::Domain(letter::sender(mail)?.domain().into());
    let connected = match &mail.ca_file {
        Some(file) => connect_trusting(&server, &hello, read(file)?.as_bytes()),
        None => connect(&server, &hello, TlsParameters::builder(server.host.into())),
    };
    let mut connection = connected.map_err(MailError::of_session)?;
    if let Some((user, file)) = mail.user.clone().zip(mail.password_file.as_ref()) {
        let password = read(file)?.trim_end_matches(['\r', '\n']).to_owned();
        let login = Credentials::new(user, password);
        connection.auth(DEFAULT_MECHANISMS, &login).map_err(MailError::of_session)?;
    }
    Ok(connection)
}

/// Accepts a server whose certificate is signed by one in `pem`, or is itself in there.
fn connect_trusting(
    server: &Server<'_>,
    hello: &ClientId,
    pem: &[u8],
) -> Result<SmtpConnection, smtp::Error> {
    let tls = TlsParameters::builder(server.host.into());
    let with_roots = tls.clone().add_root_certificate(Certificate::from_pem(pem)?);
    // A certificate of `openssl req -x509` calls itself an authority, and so passes no usual check.
    let refusal = match connect(server, hello, with_roots) {
        Err(error) if error.to_string().contains("CaUsedAsEndEntity") => error,
        other => return other,
    };
    // The handshake still proves that the server has the key of the certificate that it shows.
    let unchecked =
        tls.dangerous_accept_invalid_certs(true).dangerous_accept_invalid_hostnames(true);
    let connection = connect(server, hello, unchecked)?;
    let shown = CertificateDer::from(connection.peer_certificate()?);
    if CertificateDer::pem_slice_iter(pem).flatten().any(|trusted| trusted == shown) {
        return Ok(connection);
    }
    Err(refusal)
}

fn connect(
    server: &Server<'_>,
    hello: &ClientId,
    tls: TlsParametersBuilder,
) -> Result<SmtpConnection, smtp::Error> {
    let address = (server.host, server.port);
    let within = Some(ANSWER_WITHIN);
    if server.security == Security::Tls {
        return SmtpConnection::connect(address, within, hello, Some(&tls.build()?), None);
    }
    let mut connection = SmtpConnection::connect(address, within, hello, None, None)?;
    if server.security == Security::StartTls {
        connection.starttls(&tls.build()?, hello)?;
    }
    Ok(connection)
}

fn read(file: &Path) -> Result<String, MailError> {
    connector::text_file::read(file)
        .map_err(|error| MailError::Server(format!("cannot read {}: {error}", file.display())))
}
