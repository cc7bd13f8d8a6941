//! Hands one message to the operator's server (RFC 5321), on a thread that may block.
//!
//! A failure is judged by its stage and its class. Before `RCPT` the server knows nothing of the
//! mail, so every mail would fail. From then on the reply's first digit says whether to try again
//! (§4.2.1). Deliberately absent: OAuth, which is left to a relay.

use std::fmt;

use lettre::Message;
use lettre::transport::smtp::client::SmtpConnection;
use lettre::transport::smtp::extension::{Extension, MailBodyParameter, MailParameter};
use lettre::transport::smtp::{self, commands};
use node_clients::failure::shortened;
use node_config::sections::mail::Mail;

use super::session;

/// The reply of a server that shuts down, which may answer any command (§3.8).
const CLOSING: u16 = 421;
/// The reply of a server that wants a login, which may too (RFC 4954 §6).
const LOGIN_NEEDED: u16 = 530;

/// Why a mail was not sent.
#[derive(Debug)]
pub enum MailError {
    /// No other mail could be sent either.
    Server(String),
    /// This mail was refused for now, as by greylisting, and others may pass.
    Deferred(String),
    /// This mail would be refused again, and others may pass.
    Refused(String),
}

impl fmt::Display for MailError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Server(why) | Self::Deferred(why) | Self::Refused(why)) = self;
        f.write_str(why)
    }
}

impl MailError {
    /// A failure before the server has been told the recipient.
    pub(super) fn of_session(error: smtp::Error) -> Self {
        Self::Server(shortened(error.to_string().as_bytes()))
    }

    /// A failure of the recipient or the content.
    fn of_mail(error: smtp::Error) -> Self {
        let why = shortened(error.to_string().as_bytes());
        match error.status().map(u16::from) {
            None | Some(CLOSING | LOGIN_NEEDED) => Self::Server(why),
            Some(500..) => Self::Refused(why),
            Some(_) => Self::Deferred(why),
        }
    }
}

/// Returns the server's last answer, which usually has its id for the mail.
pub(super) async fn send(
    mail: Mail,
    compose: impl FnOnce(&Mail) -> Result<Message, MailError> + Send + 'static,
) -> Result<String, MailError> {
    let sent = tokio::task::spawn_blocking(move || {
        let message = compose(&mail)?;
        let mut connection = session::open(&mail)?;
        let answer = transfer(&mut connection, &message);
        connection.abort();
        answer
    });
    sent.await.map_err(|error| MailError::Server(error.to_string()))?
}

/// The library's own `send` does not tell which command has failed.
fn transfer(connection: &mut SmtpConnection, message: &Message) -> Result<String, MailError> {
    let envelope = message.envelope();
    let content = message.formatted();
    let mut parameters = Vec::new();
    // All but the names in the addresses has been encoded as ASCII.
    if !content.is_ascii() {
        if !connection.server_info().supports_feature(Extension::SmtpUtfEight) {
            let why = "an address has letters beyond ASCII, and the server lacks SMTPUTF8".into();
            if envelope.from().is_some_and(|from| !from.user().is_ascii()) {
                return Err(MailError::Server(why));
            }
            return Err(MailError::Refused(why));
        }
        parameters.push(MailParameter::SmtpUtfEight);
        parameters.push(MailParameter::Body(MailBodyParameter::EightBitMime));
    }
    let sender = commands::Mail::new(envelope.from().cloned(), parameters);
    connection.command(sender).map_err(MailError::of_session)?;
    for to in envelope.to() {
        let recipient = commands::Rcpt::new(to.clone(), Vec::new());
        connection.command(recipient).map_err(MailError::of_mail)?;
    }
    let ready = connection.command(commands::Data).map_err(MailError::of_mail)?;
    if !ready.has_code(354) {
        return Err(MailError::Server(format!("it answers DATA with {}", ready.code())));
    }
    let answer = connection.message(&content).map_err(MailError::of_mail)?;
    let line = shortened(answer.first_line().unwrap_or_default().as_bytes());
    Ok(format!("{} {line}", answer.code()))
}
