//! Hands one message to the operator's server (RFC 5321), on a thread that may block.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use lettre::transport::smtp;
use lettre::transport::smtp::authentication::Credentials;
use lettre::transport::smtp::client::{Certificate, Tls, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::{Message, SmtpTransport, Transport as _};
use node_clients::failure::shortened;
use node_config::sections::mail::{Mail, Security, Server};

/// The server has so long for each of its answers.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);
/// These replies are about the session or the login, whatever the mail (RFC 4954 §6).
const OF_SESSION: [u16; 6] = [421, 454, 530, 534, 535, 538];

/// Why a mail was not sent.
#[derive(Debug)]
pub enum MailError {
    /// No other mail could be sent either.
    Server(String),
    /// This mail was refused, and others may pass.
    Refused(String),
}

impl fmt::Display for MailError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Server(why) | Self::Refused(why)) = self;
        f.write_str(why)
    }
}

impl From<smtp::Error> for MailError {
    fn from(error: smtp::Error) -> Self {
        let why = shortened(error.to_string().as_bytes());
        match error.status().map(u16::from) {
            Some(code) if !OF_SESSION.contains(&code) => Self::Refused(why),
            // The library refuses an address beyond ASCII itself, if the server takes none.
            None if error.is_client() && why.contains("SMTPUTF8") => Self::Refused(why),
            Some(_) | None => Self::Server(why),
        }
    }
}

/// Returns the server's last answer, which usually has its id for the mail.
pub(super) async fn send(
    mail: Mail,
    compose: impl FnOnce(&Mail) -> Result<Message, MailError> + Send + 'static,
) -> Result<String, MailError> {
    let sent = tokio::task::spawn_blocking(move || -> Result<String, MailError> {
        let answer = transport(&mail)?.send(&compose(&mail)?)?;
        let line = shortened(answer.first_line().unwrap_or_default().as_bytes());
        Ok(format!("{} {line}", answer.code()))
    });
    sent.await.map_err(|error| MailError::Server(error.to_string()))?
}

fn transport(mail: &Mail) -> Result<SmtpTransport, MailError> {
    let Server { host, port, security } = mail.server().expect("the configuration was checked");
    let tls = match security {
        Security::Plain => Tls::None,
        Security::StartTls => Tls::Required(tls_parameters(mail, host)?),
        Security::Tls => Tls::Wrapper(tls_parameters(mail, host)?),
    };
    let (_, sender) = mail.sender();
    let domain = sender.rsplit('@').next().unwrap_or_default();
    let mut builder = SmtpTransport::builder_dangerous(host)
        .port(port)
        .tls(tls)
        .hello_name(ClientId::Domain(domain.into()))
        .timeout(Some(ANSWER_WITHIN));
    if let Some((user, file)) = mail.user.clone().zip(mail.password_file.as_ref()) {
        let password = read(file)?.trim_end_matches(['\r', '\n']).to_owned();
        builder = builder.credentials(Credentials::new(user, password));
    }
    Ok(builder.build())
}

fn tls_parameters(mail: &Mail, host: &str) -> Result<TlsParameters, MailError> {
    let mut builder = TlsParameters::builder(host.into());
    if let Some(file) = &mail.ca_file {
        builder = builder.add_root_certificate(Certificate::from_pem(read(file)?.as_bytes())?);
    }
    Ok(builder.build()?)
}

fn read(file: &Path) -> Result<String, MailError> {
    connector::text_file::read(file)
        .map_err(|error| MailError::Server(format!("cannot read {}: {error}", file.display())))
}
