//! The SIP extensions that an engine speaks, by their option tags (RFC 3261 §8.2.2.3).

use bytes::Bytes;
use sip_message::{HeaderName, Request, StatusCode};

use super::rel100;
use crate::message::answer::Answer;
use crate::message::header_rules::goes_through;

/// The extension that each leg speaks by itself (RFC 4028). Others may be required of the far end.
const SUPPORTED: &str = "timer";

pub(crate) fn unsupported(request: &Request) -> Option<Answer> {
    unsupported_beside(request, &[])
}

pub(crate) fn unsupported_beside(request: &Request, also: &[&str]) -> Option<Answer> {
    let tags = request.headers.option_tags(&HeaderName::Require);
    let is_understood = |tag: &Bytes| {
        let mut ours = also.iter().copied().chain([SUPPORTED, rel100::TAG]);
        ours.any(|ours| tag.eq_ignore_ascii_case(ours.as_bytes())) || goes_through(tag)
    };
    let unknown: Vec<Bytes> = tags.into_iter().filter(|tag| !is_understood(tag)).collect();
    if unknown.is_empty() {
        return None;
    }
    let mut answer = Answer::new(StatusCode::BAD_EXTENSION);
    answer.headers.push(HeaderName::Unsupported, unknown.join(&b", "[..]));
    Some(answer)
}
