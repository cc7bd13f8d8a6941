//! Makes our own Via, Contact and Record-Route name what the peer of a connection can reach.
//!
//! Engines write them as for UDP, because only the edge knows which listener and transport a
//! message takes in the end. Nothing else of the message changes.

use std::ops::Range;

use bytes::Bytes;
use memchr::memmem;
use vocab::{Flow, Transport};

use crate::config::Listener;
use crate::scan::{Kind, Scan, first_value, headers, lines_called};

/// The headers in whose URIs an engine names itself.
const RENAMED: [&[u8]; 3] = [b"contact", b"m", b"record-route"];
const VIA_UDP: &[u8] = b"SIP/2.0/UDP ";

/// The name of one edge among several, for its datagrams.
#[derive(Clone, Debug)]
pub struct OwnName {
    ours: Bytes,
    listener: Listener,
    /// Engines write the name of this very edge, as they do for the first one of a deployment.
    is_ours: bool,
}

impl OwnName {
    /// `ours` is the `host:port` that engines write. With the `port` 0, none is named.
    #[must_use]
    pub fn new(ours: Bytes, host: String, port: u16) -> Self {
        let is_ours = ours == format!("{host}:{port}");
        let listener = Listener { transport: Transport::Udp, host: Some(host), port };
        Self { ours, listener, is_ours }
    }

    /// The message as it leaves through this edge.
    #[must_use]
    pub fn apply(&self, message: &[u8]) -> Bytes {
        if self.is_named_in(message) {
            return Bytes::copy_from_slice(message);
        }
        let (transport, listener) = (Transport::Udp, Some(&self.listener));
        Naming { transport, listener, offers_alias: false }.apply(
            message,
            &Scan::of(message),
            &self.ours,
        )
    }

    /// Whether renaming would change nothing. That shows without reading beyond the top Via.
    fn is_named_in(&self, message: &[u8]) -> bool {
        if !self.is_ours {
            return false;
        }
        if message.starts_with(b"SIP/") {
            return true;
        }
        let Some(via) = lines_called(message, b"via", b"v").next() else { return false };
        let params = via.strip_prefix(VIA_UDP).and_then(|rest| rest.strip_prefix(&self.ours[..]));
        params.is_some_and(|params| params.starts_with(b";"))
            && !first_value(via).ends_with(Flow::VIA_AS_WRITTEN.as_bytes())
    }
}

/// How the edge is called on one connection.
#[derive(Clone, Copy)]
pub(crate) struct Naming<'a> {
    pub(crate) transport: Transport,
    /// `None` on an outward connection of a transport that the edge does not accept.
    pub(crate) listener: Option<&'a Listener>,
    /// The peer is asked to send its own requests on this connection (RFC 5923).
    pub(crate) offers_alias: bool,
}

impl Naming<'_> {
    /// The message with its top Via renamed if it is a request, and with each Contact and
    /// Record-Route renamed that names `ours`.
    pub(crate) fn apply(self, message: &[u8], scan: &Scan<'_>, ours: &[u8]) -> Bytes {
        let mut edits = Vec::new();
        let via = scan.via.filter(|_| scan.kind != Kind::Response).map(first_value);
        if let Some(via) = via.filter(|via| via.starts_with(VIA_UDP)) {
            let before_params = &via[..memchr::memchr(b';', via).unwrap_or(via.len())];
            let transport = self.transport.name().to_ascii_uppercase();
            let written = &before_params[VIA_UDP.len()..];
            let sent_by = match via.strip_suffix(Flow::VIA_AS_WRITTEN.as_bytes()) {
                Some(unmarked) => {
                    edits.push((range(message, &via[unmarked.len()..]), String::new()));
                    self.place_of_other_edge(written)
                }
                None => self.place(written),
            };
            edits.push((range(message, before_params), format!("SIP/2.0/{transport} {sent_by}")));
            if self.offers_alias {
                edits.push((range(message, &via[via.len()..]), ";alias".to_owned()));
            }
        }
        for (name, line) in headers(message) {
            if ours.is_empty() || !RENAMED.iter().any(|known| name.eq_ignore_ascii_case(known)) {
                continue;
            }
            for at in memmem::find_iter(line, ours) {
                let (before, rest) = line.split_at(at);
                let (place, after) = rest.split_at(ours.len());
                if let Some(parameter) = self.parameter(before, after) {
                    edits.push((range(message, place), self.place(ours) + parameter));
                }
            }
        }
        edits.sort_by_key(|(range, _)| range.start);
        let mut named = Vec::with_capacity(message.len() + 64);
        let mut copied = 0;
        for (range, text) in edits {
            named.extend_from_slice(&message[copied..range.start]);
            named.extend_from_slice(text.as_bytes());
            copied = range.end;
        }
        named.extend_from_slice(&message[copied..]);
        named.into()
    }

    /// The transport parameter for the `host:port` between two texts. `None` if it is not the host
    /// of a URI, or if that URI has a transport already.
    fn parameter(self, before: &[u8], after: &[u8]) -> Option<&'static str> {
        let start = &before[memchr::memrchr2(b'<', b'>', before)?..];
        let params = &after[..memchr::memchr(b'>', after)?];
        let is_host = start.starts_with(b"<sip")
            && matches!(start.last(), Some(b':' | b'@'))
            && matches!(params.first(), None | Some(b';'));
        let is_open = memmem::find(params, b";transport=").is_none();
        (is_host && is_open).then_some(match self.transport {
            Transport::Udp => "",
            Transport::Tcp => ";transport=tcp",
            Transport::Sctp => ";transport=sctp",
            Transport::Tls if start.starts_with(b"<sips:") => "",
            Transport::Tls => ";transport=tls",
            // RFC 7118 §5.2 has one value for both.
            Transport::Ws | Transport::Wss => ";transport=ws",
        })
    }

    /// What another edge has written on this transport, given what it writes into datagrams. All
    /// edges have their listeners at the same ports.
    fn place_of_other_edge(self, written: &[u8]) -> String {
        let written = String::from_utf8_lossy(written);
        match (written.rsplit_once(':'), self.listener) {
            (Some((host, _)), Some(listener))
                if self.transport.is_stream() && listener.port != 0 =>
            {
                format!("{host}:{}", listener.port)
            }
            _ => written.into_owned(),
        }
    }

    /// `host:port` in the place of that of an engine.
    fn place(self, of_engine: &[u8]) -> String {
        let of_engine = String::from_utf8_lossy(of_engine);
        let Some(listener) = self.listener else { return of_engine.into_owned() };
        let host = of_engine.rsplit_once(':').map_or(&*of_engine, |(host, _)| host);
        let host = listener.host.as_deref().unwrap_or(host);
        match listener.port {
            0 => host.to_owned(),
            port => format!("{host}:{port}"),
        }
    }
}

/// Where a slice of `whole` stands in it.
fn range(whole: &[u8], part: &[u8]) -> Range<usize> {
    let start = part.as_ptr().addr() - whole.as_ptr().addr();
    start..start + part.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_marked_via_keeps_the_name_of_another_edge_and_loses_its_mark() {
        let cancel = |mark: &str| {
            format!("CANCEL sip:c SIP/2.0\r\nVia: SIP/2.0/UDP all:5060;branch=z{mark}\r\n\r\n")
        };
        for (host, port) in [("edge2", 0), ("all", 5060)] {
            let own = OwnName::new("all:5060".into(), host.into(), port);
            assert_eq!(own.apply(cancel(Flow::VIA_AS_WRITTEN).as_bytes()), cancel(""));
        }
    }

    #[test]
    fn the_first_edge_renames_a_via_that_names_the_second() {
        let bye = |at: &str| format!("BYE sip:c SIP/2.0\r\nVia: SIP/2.0/UDP {at};branch=z\r\n\r\n");
        let own = OwnName::new("all:5060".into(), "all".into(), 5060);
        for written in ["all:5060", "all:50600", "edge2:5060"] {
            assert_eq!(own.apply(bye(written).as_bytes()), bye("all:5060"));
        }
    }

    #[test]
    fn a_datagram_names_its_own_edge_and_leaves_the_addresses_of_users() {
        let register = |at: &str| {
            format!(
                "REGISTER sip:c SIP/2.0\r\nVia: SIP/2.0/UDP {at};branch=z9hG4bK1\r\n\
                 From: <sip:a@all:5060>\r\nContact: <sip:a@{at};line=c>\r\n\r\n"
            )
        };
        for (port, named) in [(0, "edge2"), (5070, "edge2:5070")] {
            let own = OwnName::new("all:5060".into(), "edge2".into(), port);
            assert_eq!(own.apply(register("all:5060").as_bytes()), register(named));
        }
    }
}
