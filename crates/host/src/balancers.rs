//! The balancers in front of an engine, and the choice among them.
//!
//! A datagram leaves through the balancer that its peer speaks with, because a NAT lets no other one
//! in. If that balancer is silent or not known, another one that was heard recently is used.

use std::net::SocketAddr;
use std::time::Duration;

use balancer::{EdgeFrame, StreamFrame};
use bytes::Bytes;
use edge::Outgoing;
use vocab::{Instant, Mark, Peer, SiteId, TokenSecret};

use crate::config::EdgeConfig;

/// A balancer that pinged within this time is used before others.
const HEARD_WITHIN: Duration = Duration::from_secs(1);

/// What an engine knows of its balancers.
pub struct Balancers {
    pub(crate) secret: TokenSecret,
    pub(crate) all: Vec<BalancerSeen>,
    ours: Bytes,
    pub(crate) bad_frames: u64,
}

pub(crate) struct BalancerSeen {
    pub(crate) address: SocketAddr,
    pub(crate) heard_at: Option<Instant>,
}

impl Balancers {
    pub(crate) fn new(EdgeConfig { secret, balancers, ours }: EdgeConfig) -> Self {
        let all = balancers.into_iter().map(|address| BalancerSeen { address, heard_at: None });
        Self { secret, all: all.collect(), ours, bad_frames: 0 }
    }

    /// Datagrams that were not a balancer's frames.
    #[must_use]
    pub fn bad_frames(&self) -> u64 {
        self.bad_frames
    }

    /// The balancer through which a SIP message leaves, and the datagram for it. `name` is the host
    /// name that the address of `to` was found by.
    #[must_use]
    pub fn frame(
        &self,
        now: Instant,
        to: Peer,
        name: Option<Bytes>,
        bytes: Bytes,
    ) -> Option<(SocketAddr, Bytes)> {
        let frame = if to.transport.is_stream() {
            let outgoing = Outgoing { to: to.into(), name, ours: self.ours.clone(), bytes };
            EdgeFrame::Stream(StreamFrame::Outbound(outgoing))
        } else {
            EdgeFrame::Outbound { to: to.addr, bytes }
        };
        self.address(now, to, &frame)
    }

    /// Gives an offered message back.
    pub(crate) fn bounce(
        &self,
        now: Instant,
        source: Peer,
        to: SiteId,
        bytes: Bytes,
    ) -> Option<(SocketAddr, Bytes)> {
        let frame = match source.transport.is_stream() {
            true => EdgeFrame::Stream(StreamFrame::Bounce(source.into(), to, bytes)),
            false => EdgeFrame::Bounce { source: source.addr, to, bytes },
        };
        self.address(now, source, &frame)
    }

    /// Tells the edge of a connection that a message need not be repeated.
    #[must_use]
    pub fn taken(&self, now: Instant, source: Peer, mark: Mark) -> Option<(SocketAddr, Bytes)> {
        self.address(now, source, &EdgeFrame::Stream(StreamFrame::Taken(source.into(), mark)))
    }

    fn address(&self, now: Instant, peer: Peer, frame: &EdgeFrame) -> Option<(SocketAddr, Bytes)> {
        let heard = |seen: &&BalancerSeen| {
            seen.heard_at.is_some_and(|heard_at| now.since(heard_at) <= HEARD_WITHIN)
        };
        let is_its = |seen: &&BalancerSeen| peer.flow.is_some_and(|way| way.edge == seen.address);
        let its = self.all.iter().filter(heard).find(is_its);
        let alive = self.all.iter().filter(heard).count();
        // One peer keeps one balancer while the set stays the same.
        let spread = usize::from(peer.addr.port());
        let chosen = its.or_else(|| match alive {
            0 => self.all.get(spread % self.all.len().max(1)),
            _ => self.all.iter().filter(heard).nth(spread % alive),
        })?;
        Some((chosen.address, frame.encode(&self.secret)))
    }
}
