//! The OPTIONS requests that an edge writes itself, and what it reads of their responses.
//!
//! A *probe* asks for any response (RFC 3261 §11). An *introduction* makes a phone answer at
//! the peer edge: its top Via leads the response there (§18.2.2), and the Vias below hold a beacon,
//! because a response repeats them all (§8.2.6.2).
//!
//! **Deviation** from §18.2.1: an introduction has `received`, as linphone ignores `maddr`.

use std::net::SocketAddr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use edge::scan::{lines_called, parameter};
use sip_message::Host;
use vocab::{CallKey, SiteId, Token, TokenKind, TokenSecret};

/// This key tells the branch of an edge's request from that of an engine's ping.
const KEY: CallKey = CallKey([0xff; 16]);
/// Each part of a beacon follows this in the branch of a Via.
const PART: &str = "z9hG4bK.";
/// Each Via holds so many bytes of a beacon, which makes a branch no longer than those of proxies.
const PART_BYTES: usize = 72;

/// How an edge names itself in one request.
pub(super) struct Sender<'a> {
    /// The public address from which the request leaves.
    pub(super) address: SocketAddr,
    pub(super) site: SiteId,
    /// The count of the edge's requests.
    pub(super) number: u64,
    pub(super) secret: &'a TokenSecret,
}

impl Sender<'_> {
    pub(super) fn probe(&self, to: SocketAddr) -> Bytes {
        let id = self.id();
        self.request(to, &format!("Via: SIP/2.0/UDP {};rport;branch=z9hG4bK{id}\r\n", self.address))
    }

    /// A request to `to`, whose response takes a beacon to `peer`.
    pub(super) fn introduction(&self, to: SocketAddr, peer: SocketAddr, beacon: &[u8]) -> Bytes {
        let sent_by = SocketAddr::new(self.address.ip(), peer.port());
        let mut vias = format!(
            "Via: SIP/2.0/UDP {sent_by};branch=z9hG4bK{};maddr={};received={}\r\n",
            self.id(),
            Host::Ip(peer.ip()),
            peer.ip()
        );
        for part in beacon.chunks(PART_BYTES) {
            let text = URL_SAFE_NO_PAD.encode(part);
            vias += &format!("Via: SIP/2.0/UDP {sent_by};branch={PART}{text}\r\n");
        }
        self.request(to, &vias)
    }

    fn id(&self) -> impl std::fmt::Display {
        let [.., a, b, c, high, low] = self.number.to_be_bytes();
        let salt = u32::from_be_bytes([0, a, b, c]);
        let ordinal = u16::from_be_bytes([high, low]);
        self.secret.mint(&Token {
            key: KEY,
            site: self.site,
            kind: TokenKind::Probe,
            salt,
            ordinal,
        })
    }

    fn request(&self, to: SocketAddr, vias: &str) -> Bytes {
        let Self { address, site, number, .. } = self;
        let text = format!(
            "OPTIONS sip:{to} SIP/2.0\r\n\
             {vias}\
             Max-Forwards: 70\r\n\
             From: <sip:rehome@{address}>;tag={number:x}\r\n\
             To: <sip:{to}>\r\n\
             Call-ID: rehome-edge-{}-{number:x}\r\n\
             CSeq: 1 OPTIONS\r\n\
             Content-Length: 0\r\n\r\n",
            site.0
        );
        text.into()
    }
}

/// Whether a token is that of an edge's request, for whose response no engine waits.
pub(crate) fn is_of_edge(token: &Token) -> bool {
    token.kind == TokenKind::Probe && token.key == KEY
}

/// The beacon in a response; `None` in the response to a probe.
pub(super) fn beacon_in(response: &[u8]) -> Option<Bytes> {
    let lines = lines_called(response, b"via", b"v");
    let mut beacon = Vec::new();
    for via in lines.flat_map(|line| line.split(|byte| *byte == b',')).skip(1) {
        let part = parameter(via, b"branch")?.strip_prefix(PART.as_bytes())?;
        URL_SAFE_NO_PAD.decode_vec(part, &mut beacon).ok()?;
    }
    if beacon.is_empty() { None } else { Some(beacon.into()) }
}

/// Whether a response treats the sender of its request as a stranger.
pub(crate) fn is_refusal(response: &[u8]) -> bool {
    matches!(response.get("SIP/2.0 ".len().."SIP/2.0 401".len()), Some(b"401" | b"403" | b"407"))
}
