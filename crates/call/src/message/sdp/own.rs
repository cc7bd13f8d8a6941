//! Session descriptions for a phone that talks with nobody, or with somebody else than before
//! (RFC 3725 §4.3, §7; RFC 3264 §8).

use bytes::Bytes;
use sip_message::sdp::add_to_version;

use super::is_same_session;
use super::reader::{Line, MediaLine, Sdp};

const HEAD: &str = "v=0\r\no=rehome 1 1 IN IP4 0.0.0.0\r\ns=-\r\nc=IN IP4 0.0.0.0\r\nt=0 0\r\n";
const INACTIVE: &[u8] = b"a=inactive";

fn lines(sdp: &[u8]) -> impl Iterator<Item = &[u8]> {
    Sdp(sdp).lines().map(|line| line.0)
}

fn joined<'a>(lines: impl IntoIterator<Item = &'a [u8]>) -> Bytes {
    lines.into_iter().flat_map(|line| [line, b"\r\n"]).flatten().copied().collect()
}

/// `next` as it follows `last` in one session: "the "o=" line of the new SDP MUST be identical to
/// that in the previous SDP, except that the version in the origin field MUST increment by one".
/// `offered` is the number of streams that the phone has offered.
pub(crate) fn continued(last: &Bytes, next: &[u8], offered: u8) -> Bytes {
    let next = &fitted(last, next, offered.into());
    if is_same_session(last, next) {
        return last.clone();
    }
    let raised = add_to_version(last, 1).unwrap_or_default();
    // It is written once, or a peer with many such lines would multiply a long one.
    let mut origin = lines(&raised).find(|line| Line(line).is(b'o'));
    joined(lines(next).map(|line| origin.take_if(|_| Line(line).is(b'o')).unwrap_or(line)))
}

pub(crate) fn streams(sdp: &[u8]) -> usize {
    Sdp(sdp).streams().count()
}

/// A session never loses a stream (§8), and an answer has as many as its offer (§6). So streams
/// that the other phone lacks are added as rejected, and rejected ones that this one lacks go.
fn fitted(last: &[u8], next: &[u8], offered: usize) -> Bytes {
    let is_stream = |line: &&[u8]| Line(line).is(b'm');
    let mut kept: Vec<&[u8]> = lines(next).collect();
    for _ in streams(last).max(offered).max(1)..streams(next) {
        let at = kept.iter().rposition(is_stream);
        let Some(at) = at.filter(|at| rejected(kept[*at]) == kept[*at]) else { break };
        kept.truncate(at);
    }
    let lacking: Vec<_> = lines(last).filter(is_stream).skip(streams(next)).map(rejected).collect();
    joined(kept.into_iter().chain(lacking.iter().map(Vec::as_slice)))
}

/// An `m=` line with port 0.
fn rejected(line: &[u8]) -> Vec<u8> {
    let fields = line.splitn(3, |byte| *byte == b' ').enumerate();
    fields.map(|(at, field)| if at == 1 { b"0" } else { field }).collect::<Vec<&[u8]>>().join(&b' ')
}

/// The same session, with every stream inactive.
pub(crate) fn on_hold(sdp: &[u8]) -> Bytes {
    let (mut held, mut is_in_stream) = (Vec::new(), false);
    for line in lines(sdp).filter(|line| Line(line).direction().is_none()) {
        if Line(line).is(b'm') && std::mem::replace(&mut is_in_stream, true) {
            held.push(INACTIVE);
        }
        held.push(line);
    }
    joined(held.into_iter().chain([INACTIVE]))
}

/// The description with all streams in both directions.
pub(crate) fn resumed(sdp: &[u8]) -> Bytes {
    joined(lines(sdp).filter(|line| Line(line).direction().is_none()))
}

pub(crate) fn is_on_hold(sdp: &[u8]) -> bool {
    Sdp(sdp).has("inactive")
}

/// An answer that accepts the streams of `offer` as inactive. A stream that needs keys is rejected,
/// because Rehome has none to give.
pub(crate) fn without_sound(offer: &[u8]) -> Bytes {
    if offer.is_empty() {
        return Bytes::new();
    }
    let mut answer = HEAD.to_owned();
    for line in Sdp(offer).lines() {
        if let Some(MediaLine { kind, port, protocol, formats }) = line.media() {
            let port = if port != 0 && protocol.starts_with("RTP/AVP") { 9 } else { 0 };
            answer += &format!("m={kind} {port} {protocol} {formats}\r\n");
        } else if ["rtpmap", "fmtp", "mid"].iter().any(|kept| line.attribute(kept).is_some()) {
            answer += &format!("{}\r\n", String::from_utf8_lossy(line.0));
        }
    }
    on_hold(answer.as_bytes())
}

/// An offer for a phone that has made none.
pub(crate) fn offer_without_sound() -> Bytes {
    without_sound(b"m=audio 9 RTP/AVP 0 8")
}
