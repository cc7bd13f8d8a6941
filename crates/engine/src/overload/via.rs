//! The top Via of a response, written without parsing it: where the request was seen to come from
//! (RFC 3261 §18.2.1, RFC 3581 §4), and how much its sender is to hold back (RFC 7339 §4, §5.2).

use std::io::Write;
use std::net::SocketAddr;

use bytes::Bytes;
use vocab::Peer;

use super::glance::{self, parameter};
use super::pressure::Advice;

/// Port of SIP over UDP where none is named (RFC 3261 §19.1.2).
const DEFAULT_PORT: u16 = 5060;
/// Milliseconds for which a client holds back after the last advice; the default of RFC 7339.
const VALID_MS: u32 = 500;

/// The first value of a Via line.
pub(super) struct Top<'a> {
    value: &'a [u8],
    /// The other values of the line, with the comma before them.
    rest: &'a [u8],
    has_rport: bool,
    has_received: bool,
    /// Its sender knows RFC 7339, and has not left `loss` out of its algorithms.
    pub(super) has_oc: bool,
}

impl<'a> Top<'a> {
    pub(super) fn of(line: &'a [u8]) -> Self {
        let (value, rest) = line.split_at(outside_quotes(line, b',').next().unwrap_or(line.len()));
        let mut top = Self { value, rest, has_rport: false, has_received: false, has_oc: false };
        let mut lacks_loss = false;
        for (name, content) in pieces(value).skip(1).map(parameter) {
            top.has_rport |= name.eq_ignore_ascii_case(b"rport");
            top.has_received |= name.eq_ignore_ascii_case(b"received");
            top.has_oc |= name.eq_ignore_ascii_case(b"oc");
            lacks_loss |= name.eq_ignore_ascii_case(b"oc-algo") && !lists_loss(content);
        }
        // The server has to choose one of the client's algorithms (RFC 7339 §5.1).
        top.has_oc &= !lacks_loss;
        top
    }

    /// Where the response goes (RFC 3261 §18.2.2).
    pub(super) fn way_back(&self, source: Peer) -> Peer {
        if self.has_rport || source.transport.is_stream() {
            return source;
        }
        let sent_by = pieces(self.value).next().unwrap_or_default();
        let last = sent_by.rsplit(|byte| *byte == b':').next().unwrap_or_default();
        let port = str::from_utf8(last.trim_ascii()).ok().and_then(|port| port.parse().ok());
        source.at(SocketAddr::new(source.addr.ip(), port.unwrap_or(DEFAULT_PORT)))
    }

    /// Appends the line, with the address that was seen in place of any that the sender claims.
    pub(super) fn print_seen(&self, source: SocketAddr, out: &mut Vec<u8>) {
        if self.has_rport || self.has_received {
            self.print_without(&["rport", "received"], out);
        } else {
            out.extend_from_slice(self.value);
        }
        let ip = source.ip().to_canonical();
        match self.has_rport {
            true => write!(out, ";rport={};received={ip}", source.port()),
            false => write!(out, ";received={ip}"),
        }
        .expect("a vector takes all");
        out.extend_from_slice(self.rest);
    }

    fn print_without(&self, names: &[&str], out: &mut Vec<u8>) {
        let mut pieces = pieces(self.value);
        out.extend_from_slice(pieces.next().unwrap_or_default());
        for piece in pieces {
            let (name, _) = parameter(piece);
            if !names.iter().any(|known| name.eq_ignore_ascii_case(known.as_bytes())) {
                out.push(b';');
                out.extend_from_slice(piece);
            }
        }
    }
}

/// Whether the value of an `oc-algo` has the only algorithm that is known here.
fn lists_loss(list: &[u8]) -> bool {
    let mut names = list.split(|byte| matches!(byte, b'"' | b','));
    names.any(|name| name.trim_ascii().eq_ignore_ascii_case(b"loss"))
}

/// The places of a separator that are not within a quoted string (RFC 3261 §25.1).
fn outside_quotes(text: &[u8], separator: u8) -> impl Iterator<Item = usize> {
    let (mut is_quoted, mut escaped) = (false, None);
    memchr::memchr3_iter(separator, b'"', b'\\', text).filter(move |&at| {
        if escaped != Some(at) {
            is_quoted ^= text[at] == b'"';
            escaped = (is_quoted && text[at] == b'\\').then_some(at + 1);
        }
        text[at] == separator && !is_quoted
    })
}

/// What stands between the semicolons.
fn pieces(value: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut start = 0;
    let ends = outside_quotes(value, b';').chain([value.len()]);
    ends.map(move |end| &value[std::mem::replace(&mut start, end + 1)..end])
}

/// The response with the advice in its top Via; `None` for a request, or a Via without `oc`.
pub(super) fn advised(message: &[u8], advice: Advice) -> Option<Bytes> {
    message.strip_prefix(b"SIP/")?;
    let line = glance::values(message, "via", "v").next()?;
    let top = Some(Top::of(line)).filter(|top| top.has_oc)?;
    let start = line.as_ptr().addr() - message.as_ptr().addr();
    let mut out = Vec::with_capacity(message.len() + 80);
    out.extend_from_slice(&message[..start]);
    top.print_without(&["oc", "oc-algo", "oc-validity", "oc-seq"], &mut out);
    let Advice { percent, wall_ms } = advice;
    // A validity of 0 ends the control at once (RFC 7339 §5.7).
    let valid_ms = if percent == 0 { 0 } else { VALID_MS };
    let (s, ms) = (wall_ms / 1000, wall_ms % 1000);
    write!(out, ";oc={percent};oc-algo=\"loss\";oc-validity={valid_ms};oc-seq={s}.{ms:03}")
        .expect("a vector takes all");
    out.extend_from_slice(&message[start + top.value.len()..]);
    Some(out.into())
}
