//! What is kept of a mail until it is sent, and the message that it becomes (RFC 5322).

use std::time::{Duration, UNIX_EPOCH};

use admin_api::call_event::{CallEvent, Happened, MessageLeft};
use lettre::Message;
use lettre::address::{Address, AddressError};
use lettre::message::header::{ContentType, HeaderName, HeaderValue};
use lettre::message::{Attachment, Mailbox, MessageBuilder, MultiPart, SinglePart};
use node_base::clock::wall_time;
use node_config::sections::mail::Mail;
use serde::{Deserialize, Serialize};
use sip_message::Uri;

use super::MailError;

/// A mail that the server refuses is tried for so long.
pub(super) const TRIED_FOR_MS: u64 = 7 * 86_400_000;

/// The address is looked up at each try, so a mail follows its correction.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Letter {
    pub(super) message: MessageLeft,
    pub(super) left_ms: u64,
}

impl Letter {
    pub(super) fn of(event: &CallEvent) -> Option<Self> {
        let mut event = event.clone();
        event.honour_privacy();
        let Happened::MessageLeft(message) = event.what else { return None };
        Some(Self { message, left_ms: event.at_ms })
    }

    /// The id is the same at all hosts, also if each has an event of its own for the message.
    pub(super) fn id(&self) -> String {
        let MessageLeft { mailbox, recording, .. } = &self.message;
        node_config::source::applied::digest(&format!("{mailbox} {recording}"))
    }

    pub(super) fn is_overdue(&self) -> bool {
        self.left_ms + TRIED_FOR_MS < wall_time().0
    }

    /// The name and the domain of the user whose mailbox has the message.
    pub(super) fn owner(&self) -> Option<(String, String)> {
        let address = self.message.mailbox.trim_start_matches("sip:");
        let uri: Uri = format!("sip:{address}").parse().ok()?;
        let name = String::from_utf8_lossy(&uri.decoded_user()?).into_owned();
        Some((name, uri.host()?.to_string().to_ascii_lowercase()))
    }

    pub(super) fn compose(
        &self,
        mail: &Mail,
        to: &str,
        sound: Vec<u8>,
    ) -> Result<Message, MailError> {
        let from = self.message.from.replace(char::is_control, " ");
        let seconds = self.message.duration_ms.div_ceil(1_000);
        let length = format!("{}:{:02}", seconds / 60, seconds % 60);
        let (name, domain) = self.owner().unwrap_or_default();
        let text = format!(
            "{from} has left a message for {name} at {domain}.\n\
             It is attached, and also stays in the mailbox.\n"
        );
        let wav = ContentType::parse("audio/wav").expect("this is a media type");
        let parts = MultiPart::mixed()
            .singlepart(SinglePart::plain(text))
            .singlepart(Attachment::new("voicemail.wav".into()).body(sound, wav));
        let head = head(mail, to, &self.id()[..32], self.left_ms)?;
        let message = head.subject(format!("Voicemail from {from} ({length})")).multipart(parts);
        message.map_err(|error| MailError::Refused(error.to_string()))
    }
}

pub(super) fn test(mail: &Mail, to: &str, now_ms: u64) -> Result<Message, MailError> {
    let head = head(mail, to, &format!("test-{now_ms}"), now_ms)?;
    let text = SinglePart::plain("Voicemail can be sent to this address.\n".to_owned());
    let message = head.subject("A test of voicemail by e-mail").singlepart(text);
    message.map_err(|error| MailError::Refused(error.to_string()))
}

fn head(mail: &Mail, to: &str, id: &str, at_ms: u64) -> Result<MessageBuilder, MailError> {
    let (name, _) = mail.sender();
    let from = sender(mail)?;
    let to = address(to).map_err(|error| MailError::Refused(error.to_string()))?;
    // RFC 3834 §5: no notice of absence answers such a mail.
    let automatic = HeaderName::new_from_ascii_str("Auto-Submitted");
    Ok(Message::builder()
        .message_id(Some(format!("<{id}@{}>", from.domain())))
        .date(UNIX_EPOCH + Duration::from_millis(at_ms))
        .raw_header(HeaderValue::new(automatic, "auto-generated".into()))
        .from(Mailbox::new((!name.is_empty()).then(|| name.to_owned()), from))
        .to(Mailbox::new(None, to)))
}

pub(super) fn sender(mail: &Mail) -> Result<Address, MailError> {
    let (_, from) = mail.sender();
    address(from).map_err(|error| MailError::Server(format!("`mail.from`: {error}")))
}

/// An address with its domain in Punycode, which a server without SMTPUTF8 takes too (RFC 5890).
fn address(text: &str) -> Result<Address, AddressError> {
    let written: Address = text.parse()?;
    let domain = idna::domain_to_ascii(written.domain()).or(Err(AddressError::InvalidDomain))?;
    Address::new(written.user(), domain)
}
