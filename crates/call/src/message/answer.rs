//! A response before it is made for its request (RFC 3261 §8.2.6), and which of several failures is
//! the best (§16.7).

use bytes::Bytes;
use servlet::Reply;
use sip_message::{HeaderName, Headers, Request, Response, StatusCode};

use super::contact::Described;

/// A response before it is made one to a certain request.
pub(crate) struct Answer {
    pub(crate) status: StatusCode,
    pub(crate) reason: Option<Bytes>,
    pub(crate) headers: Headers,
    pub(crate) body: Bytes,
    /// Ordinal of the To tag, if it is not the request's usual one.
    pub(crate) tag: Option<u16>,
    /// What our Contact says, if it is not what is known of the other leg's peer.
    pub(crate) described: Option<Described>,
}

impl Answer {
    pub(crate) fn new(status: StatusCode) -> Self {
        let (headers, body) = (Headers::default(), Bytes::new());
        Self { status, reason: None, headers, body, tag: None, described: None }
    }
}

impl From<Reply> for Answer {
    fn from(reply: Reply) -> Self {
        let Reply { status, reason, headers, body } = reply;
        Self { status, reason, headers, body, tag: None, described: None }
    }
}

/// Adds to a bare response what the answer says, and the To tag if the request had none.
pub(crate) fn complete(response: &mut Response, answer: Answer, tag: impl FnOnce() -> String) {
    if let Some(reason) = answer.reason {
        response.reason = reason;
    }
    // §8.2.6.2: "if the To header field in the request did not contain a tag … the UAS MUST add a
    // tag to the To header field in the response (with the exception of the 100 (Trying) response,
    // in which a tag MAY be present)".
    if response.status != StatusCode::TRYING {
        response.headers.add_to_tag(tag);
    }
    response.headers.append(answer.headers);
    response.body = answer.body;
}

/// What a response will be made of.
pub(crate) fn trimmed(request: &Request) -> Bytes {
    request.print_only(is_needed_in_response)
}

fn is_needed_in_response(name: &HeaderName) -> bool {
    matches!(
        name,
        HeaderName::Via
            | HeaderName::From
            | HeaderName::To
            | HeaderName::CallId
            | HeaderName::CSeq
            | HeaderName::RecordRoute
            | HeaderName::Contact
            | HeaderName::MaxForwards
            | HeaderName::Supported
            | HeaderName::SessionExpires
            | HeaderName::MinSe
    )
}

/// Of the failures of several callees, the caller gets the one of the lowest rank (§16.7 step 6):
/// a 6xx, else the lowest class, and in it what tells how to try again. Silence says the least.
pub(crate) fn rank(status: u16) -> (u16, u8) {
    let within_class = match status {
        401 | 407 | 415 | 420 | 484 => 0,
        408 => 2,
        _ => 1,
    };
    (status / 100 % 6, within_class)
}
