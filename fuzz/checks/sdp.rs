//! Checks what finds and rewrites session descriptions (RFC 3264, RFC 5621). The input has three
//! parts with `|` between them: a content type, a body, and the description that follows it.

use bytes::Bytes;
use sip_message::{HeaderName, Headers};

use crate::message::sdp;

pub(crate) fn check(data: &[u8]) {
    let mut parts = data.splitn(3, |byte| *byte == b'|').map(Bytes::copy_from_slice);
    let [kind, body, next] = [(); 3].map(|()| parts.next().unwrap_or_default());
    let mut headers = Headers::default();
    headers.push(HeaderName::ContentType, kind);
    let Some(at) = sdp::find(&headers, &body) else { return };
    let found = body.slice(at.clone());
    assert!(!found.is_empty());

    // A higher version changes neither the session nor the other parts of the body.
    let raised = sdp::raised(&body, at.clone(), 64);
    let inner = raised.strip_prefix(&body[..at.start]);
    let inner = inner.and_then(|rest| rest.strip_suffix(&body[at.end..]));
    assert!(sdp::is_same_session(inner.expect("the other parts stay"), &found));

    let streams = sdp::streams(&found);
    let held = sdp::on_hold(&found);
    assert!(sdp::is_on_hold(&held));
    assert_eq!(sdp::streams(&held), streams);
    assert_eq!(sdp::on_hold(&held), held);

    // A line that is no whole `m=` line gets no answer.
    let answer = sdp::without_sound(&found);
    assert!(sdp::is_on_hold(&answer) && sdp::streams(&answer) <= streams);

    // A session never loses a stream, and what is said twice gets no new version.
    let continued = sdp::continued(&found, &next, 1);
    assert!(sdp::streams(&continued) >= streams);
    assert_eq!(sdp::continued(&continued, &continued, 1), continued);
    assert!(continued.len() <= 3 * data.len() + 32, "it does not grow beyond its sources");
}
