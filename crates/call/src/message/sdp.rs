//! The session description in a body: the whole body, or one part of a multipart one (RFC 5621).
//!
//! Little is asked of it: that the last one sent on a leg is known when the leg is refreshed, and
//! that its version can be raised after a take-over (RFC 3264 §8). Descriptions that Rehome
//! writes itself are in `own`.

pub(crate) mod formats;
mod own;
pub mod reader;

use std::ops::Range;

use bytes::{Bytes, BytesMut};
use sip_message::{HeaderName, Headers, sdp};

pub(crate) use own::{
    continued, is_on_hold, offer_without_sound, on_hold, resumed, streams, without_sound,
};

/// Parts of a multipart body that are looked at.
const PARTS_MAX: usize = 16;

/// Where the session description stands in a body with these headers.
pub(crate) fn find(headers: &Headers, body: &Bytes) -> Option<Range<usize>> {
    if body.is_empty() {
        return None;
    }
    let kind = headers.get(&HeaderName::ContentType)?;
    // Compressed, or encoded in another way: passed on unread.
    if headers.get(&HeaderName::ContentEncoding).is_some_and(|how| !is(how, b"identity")) {
        return None;
    }
    if is_sdp(kind) {
        return Some(0..body.len());
    }
    in_parts(&boundary(kind)?, body)
}

/// The session description of a message; empty if it has none.
pub(crate) fn of(headers: &Headers, body: &Bytes) -> Bytes {
    find(headers, body).map(|at| body.slice(at)).unwrap_or_default()
}

/// The body with the version of its session description raised; as it is, when that cannot be done.
pub(crate) fn raised(body: &Bytes, at: Range<usize>, offset: u64) -> Bytes {
    let Some(later) = (offset > 0).then(|| sdp::add_to_version(&body.slice(at.clone()), offset))
    else {
        return body.clone();
    };
    let Some(later) = later else { return body.clone() };
    let mut out = BytesMut::with_capacity(body.len() + 20);
    out.extend_from_slice(&body[..at.start]);
    out.extend_from_slice(&later);
    out.extend_from_slice(&body[at.end..]);
    out.freeze()
}

/// Whether two descriptions say the same of the media. Their `o=` lines may differ: whoever answers
/// a refresh may count its version up without a change.
pub(crate) fn is_same_session(one: &[u8], other: &[u8]) -> bool {
    fn lines(sdp: &[u8]) -> impl Iterator<Item = &[u8]> {
        let lines = reader::Sdp(sdp).lines().filter(|line| !line.is(b'o'));
        lines.map(|line| line.0.trim_ascii_end()).filter(|line| !line.is_empty())
    }
    lines(one).eq(lines(other))
}

fn is(value: &[u8], word: &[u8]) -> bool {
    value.trim_ascii().eq_ignore_ascii_case(word)
}

fn is_sdp(kind: &[u8]) -> bool {
    is(kind.split(|byte| *byte == b';').next().unwrap_or_default(), b"application/sdp")
}

/// What stands between the parts of a multipart body of this type.
fn boundary(kind: &[u8]) -> Option<Vec<u8>> {
    let is_multipart =
        kind.trim_ascii_start().get(..10).is_some_and(|start| is(start, b"multipart/"));
    let mut params = kind.split(|byte| *byte == b';').skip(1);
    let value = params.find_map(|param| {
        let at = param.iter().position(|byte| *byte == b'=')?;
        is(&param[..at], b"boundary").then(|| param[at + 1..].trim_ascii())
    })?;
    let value = value.strip_prefix(b"\"").and_then(|v| v.strip_suffix(b"\"")).unwrap_or(value);
    (is_multipart && !value.is_empty()).then(|| [b"--", value].concat())
}

fn in_parts(boundary: &[u8], body: &Bytes) -> Option<Range<usize>> {
    let next = |from: usize| {
        let at = memchr::memmem::find(&body[from..], boundary)?;
        Some(from + at)
    };
    let mut from = next(0)? + boundary.len();
    for _ in 0..PARTS_MAX {
        let end = next(from)?;
        // The line break before the boundary belongs to the boundary (RFC 2046 §5.1.1).
        let content_end = end - line_end_before(&body[..end]);
        let (head, content) = split_head(&body[..content_end], from)?;
        if is_plain_sdp(head) {
            return (content < content_end).then_some(content..content_end);
        }
        from = end + boundary.len();
    }
    None
}

fn line_end_before(bytes: &[u8]) -> usize {
    match bytes {
        [.., b'\r', b'\n'] => 2,
        [.., b'\n'] => 1,
        _ => 0,
    }
}

/// The header lines of the part that begins behind a boundary, and where its content begins.
fn split_head(body: &[u8], from: usize) -> Option<(&[u8], usize)> {
    let part = body.get(from..)?;
    let ends = [&b"\r\n\r\n"[..], b"\n\n"].into_iter();
    let found = ends.filter_map(|end| Some((memchr::memmem::find(part, end)?, end.len())));
    let (at, length) = found.min()?;
    Some((&part[..at], from + at + length))
}

fn is_plain_sdp(head: &[u8]) -> bool {
    let value_of = |name: &[u8]| {
        head.split(|byte| *byte == b'\n').find_map(|line| {
            let at = line.iter().position(|byte| *byte == b':')?;
            is(&line[..at], name).then(|| &line[at + 1..])
        })
    };
    let is_plain = |how: &[u8]| [&b"7bit"[..], b"8bit", b"binary"].iter().any(|one| is(how, one));
    value_of(b"Content-Type").is_some_and(is_sdp)
        && value_of(b"Content-Transfer-Encoding").is_none_or(is_plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SDP: &str = "v=0\r\no=a 1 7 IN IP4 192.0.2.1\r\ns=-\r\n";

    fn headers(kind: &'static str) -> Headers {
        let mut headers = Headers::default();
        headers.push(HeaderName::ContentType, kind);
        headers
    }

    fn multipart(kind_of_second: &str) -> Bytes {
        format!(
            "preamble\r\n--x1\r\nContent-Type: application/isup;version=itu\r\n\r\n\x01\x10\r\n--x1\
             \r\nContent-Type: {kind_of_second}\r\n\r\n{SDP}\r\n--x1--\r\n"
        )
        .into()
    }

    #[test]
    fn a_session_description_is_found_among_parts_and_raised_in_its_place() {
        for kind in ["multipart/mixed;boundary=x1", "Multipart/Mixed; charset=a; boundary=\"x1\""] {
            let (headers, body) = (headers(kind), multipart("application/sdp"));
            let at = find(&headers, &body).expect("it is there");
            assert_eq!(&body[at.clone()], SDP.as_bytes());
            let later = raised(&body, at, 64);
            let expected = String::from_utf8_lossy(&body).replace("a 1 7 IN", "a 1 71 IN");
            assert_eq!(String::from_utf8_lossy(&later), expected);
        }
    }

    #[test]
    fn what_is_no_plain_session_description_is_left_alone() {
        let mixed = headers("multipart/mixed;boundary=x1");
        assert_eq!(find(&mixed, &multipart("application/pidf+xml")), None);
        let encoded = "application/sdp\r\nContent-Transfer-Encoding: base64";
        assert_eq!(find(&mixed, &multipart(encoded)), None);
        let body = Bytes::from_static(SDP.as_bytes());
        assert_eq!(find(&headers("application/sdp;charset=utf-8"), &body), Some(0..body.len()));
        assert_eq!(find(&headers("application/sdpx"), &body), None);
        assert_eq!(find(&mixed, &Bytes::from_static(b"--x1 cut")), None);
    }

    #[test]
    fn a_version_that_is_counted_up_is_no_change() {
        let later = SDP.replace(" 7 IN", " 8 IN").replace("\r\n", "\n");
        assert!(is_same_session(SDP.as_bytes(), later.as_bytes()));
        let held = format!("{SDP}a=sendonly\r\n");
        assert!(!is_same_session(SDP.as_bytes(), held.as_bytes()));
    }
}
