//! What an outgoing message is, as far as the engine has to know.

use sip_message::{HeaderName, Method, Response};

/// The kind of an outgoing message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageKind {
    /// `100 Trying`.
    Trying,
    /// A response from 180 to 189 that no PRACK acknowledges.
    Ringing,
    /// Any other response.
    Response,
    /// An ACK.
    Ack,
    /// A NOTIFY, an OPTIONS or a keep-alive: the next one replaces one that is lost.
    Recurring,
    /// Any other request.
    Request,
}

impl MessageKind {
    pub(crate) fn of_request(method: &Method) -> Self {
        if *method == Method::Ack {
            Self::Ack
        } else if matches!(method, Method::Notify | Method::Options) {
            Self::Recurring
        } else {
            Self::Request
        }
    }

    pub(crate) fn of_response(response: &Response) -> Self {
        match response.status.code() {
            100 => Self::Trying,
            180..=189 if !response.headers.contains(&HeaderName::RSeq) => Self::Ringing,
            _ => Self::Response,
        }
    }

    /// The kind of a message that Rehome has printed. Records keep only the printed bytes, so the
    /// kind is read from those.
    pub(crate) fn of_printed(message: &[u8]) -> Self {
        let is_reliable = || memchr::memmem::find(message, b"\nRSeq:").is_some();
        let recurring: [&[u8]; 3] = [b"NOTIFY ", b"OPTIONS ", b"\r\n"];
        match message.strip_prefix(b"SIP/2.0 ") {
            Some([b'1', b'0', b'0', ..]) => Self::Trying,
            Some([b'1', b'8', ..]) if !is_reliable() => Self::Ringing,
            Some(_) => Self::Response,
            None if message.starts_with(b"ACK ") => Self::Ack,
            None if recurring.iter().any(|start| message.starts_with(start)) => Self::Recurring,
            None => Self::Request,
        }
    }

    /// Whether the message is a request that awaits a response.
    #[must_use]
    pub fn awaits_response(self) -> bool {
        matches!(self, Self::Recurring | Self::Request)
    }
}
