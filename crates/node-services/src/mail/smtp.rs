//! Hands one message to the operator's server (RFC 5321), on a thread that may block.
//!
//! A failure is judged by its stage and its class. Before `RCPT` the server knows nothing of the
//! mail, so every mail would fail. From then on the reply's first digit says whether to try again
//! (§4.2.1). But Postfix and others delay their refusal of the client or the sender until `RCPT`,
//! so the text of a reply is read too. Deliberately absent: OAuth, which is left to a relay.

use std::fmt;

use lettre::address::Envelope;
use lettre::transport::smtp::client::SmtpConnection;
use lettre::transport::smtp::extension::{Extension, MailBodyParameter, MailParameter};
use lettre::transport::smtp::{self, commands};
use lettre::{Address, Message};
use node_clients::failure::shortened;
use node_config::sections::mail::Mail;

use super::session;

/// The reply of a server that shuts down, which may answer any command (§3.8).
const CLOSING: u16 = 421;
/// The reply of a server that wants a login, which may too (RFC 4954 §6).
const LOGIN_NEEDED: u16 = 530;

/// The enhanced status codes for a bad sender address, without their class (RFC 3463 §3.2).
const BAD_SENDER: [&str; 2] = [".1.7", ".1.8"];
/// The words with which Postfix and Exim refuse the sender or the client, in lower case.
const NOT_ABOUT_RECIPIENT: [&str; 6] = [
    "sender address rejected",
    "sender verify failed",
    "client host rejected",
    "helo command rejected",
    "relay access denied",
    "relay not permitted",
];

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

    /// A failure after the server has been told the recipient.
    fn of_mail(error: &smtp::Error, stage: Stage, envelope: &Envelope) -> Self {
        let reply = error.to_string();
        let why = shortened(reply.as_bytes());
        match error.status().map(u16::from) {
            None | Some(CLOSING | LOGIN_NEEDED) => Self::Server(why),
            Some(_) if refuses_every_mail(&reply, stage, envelope) => Self::Server(why),
            Some(500..) => Self::Refused(why),
            Some(_) => Self::Deferred(why),
        }
    }
}

/// What the server has been sent when it refuses a mail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Recipient,
    Content,
}

/// Whether a reply refuses the sender or this client, and not the recipient or the content.
pub(super) fn refuses_every_mail(reply: &str, stage: Stage, envelope: &Envelope) -> bool {
    let reply = reply.to_lowercase();
    let words: Vec<&str> = reply.split([' ', '<', '>', ',', ';', ':']).collect();
    let names = |address: &Address| words.contains(&address.to_string().to_lowercase().as_str());
    let has_code =
        |code: &str| words.iter().any(|word| word.strip_prefix(['4', '5']) == Some(code));
    // Greylisting delays each pair of sender and recipient, in whichever words it says so.
    if reply.contains("greylist") {
        return false;
    }
    if NOT_ABOUT_RECIPIENT.iter().any(|phrase| reply.contains(phrase))
        || BAD_SENDER.into_iter().any(has_code)
    {
        return true;
    }
    if reply.contains("recipient") || envelope.to().iter().any(names) {
        return false;
    }
    // The codes 5.7.x stand for a policy. After the content, that may be a filter for spam.
    let is_policy = words.iter().any(|word| word.starts_with("5.7."));
    envelope.from().is_some_and(names) || is_policy && stage == Stage::Recipient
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
    let refusal_of = |stage| move |error| MailError::of_mail(&error, stage, envelope);
    for to in envelope.to() {
        let recipient = commands::Rcpt::new(to.clone(), Vec::new());
        connection.command(recipient).map_err(refusal_of(Stage::Recipient))?;
    }
    let ready = connection.command(commands::Data).map_err(refusal_of(Stage::Recipient))?;
    if !ready.has_code(354) {
        return Err(MailError::Server(format!("it answers DATA with {}", ready.code())));
    }
    let answer = connection.message(&content).map_err(refusal_of(Stage::Content))?;
    let line = shortened(answer.first_line().unwrap_or_default().as_bytes());
    Ok(format!("{} {line}", answer.code()))
}
