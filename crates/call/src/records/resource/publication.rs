//! A publication (RFC 3903 §6): a part of a resource that is named by its entity tag.
//!
//! A PUBLISH has a record of its own, because only its application knows the resource. It asks the
//! resource for the change, and is answered when that is stored.

use interface::{Body, Unanswered};
use sip_message::{HeaderName, Request, StatusCode};

use super::change::{UNKNOWN, has_type};
use crate::message::answer::Answer;
use crate::records::subscription::terms::{self, Refusal, bad, refusal};
use crate::setting::Setting;
use crate::state::news::Change;

/// What stands before the entity tag in the name of a part.
const PREFIX: &str = "etag:";
const TAG_BYTES_MAX: usize = 16;

pub(super) fn is_one(part: &str) -> bool {
    part.starts_with(PREFIX)
}

/// The change that a PUBLISH asks for. A repetition asks for the same one, at any site.
pub(crate) fn change(request: &Request, name: &str, setting: &Setting) -> Result<Change, Refusal> {
    let (package, resource) = terms::resource(request, name, setting)?;
    let mut tags = request.headers.values(&HeaderName::SipIfMatch);
    let (tag, more) = (tags.next(), tags.next());
    if more.is_some() {
        return Err(bad("More Than One Entity Tag"));
    } else if tag.is_none() && request.body.is_empty() {
        return Err(bad("Neither Body Nor Entity Tag"));
    } else if tag.as_ref().is_some_and(|tag| tag.len() > TAG_BYTES_MAX) {
        return Err(Answer::new(StatusCode::CONDITIONAL_REQUEST_FAILED).into());
    }
    let hash = terms::hash(request, setting);
    let change = Change {
        resource,
        part: format!("{PREFIX}{hash:x}"),
        expires_s: Some(terms::grant(request, package.intervals(), hash)?),
        body: (!request.body.is_empty())
            .then(|| body(request, package.body_types()))
            .transpose()?,
        order: 1,
        replaces: tag.map(|tag| format!("{PREFIX}{}", String::from_utf8_lossy(&tag))),
    };
    change.check(setting).map_err(|why| {
        let why = why.replace(|c: char| c.is_control() || c == '"' || c == '\\', "'");
        refusal(StatusCode::BAD_REQUEST, HeaderName::Warning, format!("399 rehome \"{why:.200}\""))
    })?;
    Ok(change)
}

fn body(request: &Request, types: &[&str]) -> Result<Body, Refusal> {
    let (headers, status) = (&request.headers, StatusCode::UNSUPPORTED_MEDIA_TYPE);
    let mut encodings = headers.values(&HeaderName::ContentEncoding);
    if encodings.any(|encoding| !encoding.eq_ignore_ascii_case(b"identity")) {
        return Err(refusal(status, HeaderName::AcceptEncoding, "identity".into()));
    }
    let kind = headers.get(&HeaderName::ContentType).ok_or_else(|| bad("Missing Content-Type"))?;
    let text = str::from_utf8(&request.body).map_err(|_| bad("Body Is Not UTF-8"))?;
    let body = Body::new(&String::from_utf8_lossy(kind), text);
    match has_type(&body, types) {
        true => Ok(body),
        false => Err(refusal(status, HeaderName::Accept, types.join(", "))),
    }
}

/// Whether the resource does not know the entity tag.
pub(crate) fn is_unknown(error: &Unanswered) -> bool {
    matches!(error, Unanswered::Rejected { reason } if reason == UNKNOWN)
}

/// The response to a PUBLISH, by what the resource has made of its change.
pub(crate) fn answer(change: &Change, error: Option<&Unanswered>) -> Answer {
    if error.is_some_and(is_unknown) {
        return Answer::new(StatusCode::CONDITIONAL_REQUEST_FAILED);
    } else if error.is_some() {
        return *refusal(StatusCode::SERVER_INTERNAL_ERROR, HeaderName::RetryAfter, "30".into());
    }
    let mut answer = Answer::new(StatusCode::OK);
    answer.headers.push(HeaderName::SipETag, change.part.trim_start_matches(PREFIX).to_owned());
    answer.headers.push(HeaderName::Expires, change.expires_s.unwrap_or_default().to_string());
    answer
}
