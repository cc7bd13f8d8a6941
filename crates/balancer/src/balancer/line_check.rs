//! Asks a few phones and carriers for a sign of life when no beacon proves this edge's line.
//!
//! Without a witness, only SIP from outside shows that an edge is not the one that is cut off.
//! Phones send none to their second edge unasked, so a failover would wait for the next call.
//!
//! Deliberately absent: transactions, because any response to any OPTIONS (RFC 3261 §11) will do.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use edge::OwnName;
use vocab::{CallKey, Instant, SiteId, Token, TokenKind, TokenSecret};

const PEERS_MAX: usize = 4;
/// A failover needs its proofs within this time after the last beacon.
const URGENT_FOR: Duration = Duration::from_secs(3);
const URGENT_PAUSE: Duration = Duration::from_millis(200);
/// This pause keeps a NAT open, so that the edge learns when its own line is back.
const PAUSE: Duration = Duration::from_secs(10);
/// This key tells the branch of a check from that of an engine's probe.
const KEY: CallKey = CallKey([0xff; 16]);

#[derive(Debug, Default)]
pub(super) struct LineCheck {
    /// The peers that have last answered through this edge, the newest first. Each has another IP
    /// address, so that the outage of one office does not silence them all.
    peers: VecDeque<SocketAddr>,
    asked_at: Option<Instant>,
    requests: u16,
}

impl LineCheck {
    /// Notes the source of a response whose branch is ours.
    pub(super) fn note_response(&mut self, source: SocketAddr) {
        self.peers.retain(|peer| peer.ip() != source.ip());
        self.peers.truncate(PEERS_MAX - 1);
        self.peers.push_front(source);
    }

    /// The peers that are to be asked now, when no beacon has passed for `unproven_for`.
    pub(super) fn take_due(&mut self, now: Instant, unproven_for: Duration) -> Vec<SocketAddr> {
        let pause = if unproven_for < URGENT_FOR { URGENT_PAUSE } else { PAUSE };
        if self.asked_at.is_some_and(|at| now.since(at) < pause) {
            return Vec::new();
        }
        self.asked_at = Some(now);
        self.peers.iter().copied().collect()
    }

    pub(super) fn request(
        &mut self,
        to: SocketAddr,
        site: SiteId,
        own_name: &OwnName,
        secret: &TokenSecret,
    ) -> Bytes {
        self.requests = self.requests.wrapping_add(1);
        let token =
            Token { key: KEY, site, kind: TokenKind::Probe, salt: 0, ordinal: self.requests };
        let id = secret.mint(&token);
        let text = format!(
            "OPTIONS sip:{to} SIP/2.0\r\n\
             Via: SIP/2.0/UDP edge.invalid;rport;branch=z9hG4bK{id}\r\n\
             Max-Forwards: 70\r\n\
             From: <sip:rehome@edge.invalid>;tag={id}\r\n\
             To: <sip:{to}>\r\n\
             Call-ID: {id}\r\n\
             CSeq: 1 OPTIONS\r\n\
             Content-Length: 0\r\n\r\n"
        );
        own_name.apply(text.as_bytes())
    }
}

/// Whether a token is that of a check, for whose answer no engine waits.
pub(super) fn is_its(token: &Token) -> bool {
    token.kind == TokenKind::Probe && token.key == KEY
}

#[cfg(test)]
mod tests;
