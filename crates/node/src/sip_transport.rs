//! The SIP transport of an engine: it sends and receives on its own sockets, or in frames that it
//! exchanges with balancers.
//!
//! A balancer's ping is answered here, with what the gate has last reported about this site and
//! others. A datagram leaves through the balancer that its peer speaks with, because a NAT lets no
//! other one in. If that balancer is silent or not known, another one that was heard recently is
//! used.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use balancer::{EdgeFrame, StreamFrame};
use bytes::Bytes;
use call::Peer;
use edge::{Outgoing, Remote};
use vocab::{EngineId, Instant, Mark, SiteId, TokenSecret};

use crate::own_edge::OwnEdge;
use crate::udp::Udp;

/// A balancer that pinged within this time is used before others.
const HEARD_WITHIN: Duration = Duration::from_secs(1);

pub(crate) struct SipTransport {
    udp: Udp,
    mode: Mode,
    /// Frames that were not a balancer's.
    bad_frames: u64,
    /// Homes that pings have named since [`Self::take_routed`].
    routed: BTreeSet<SiteId>,
}

enum Mode {
    Direct(Box<OwnEdge>),
    Framed { secret: TokenSecret, engine: EngineId, balancers: Vec<BalancerSeen>, ours: Bytes },
}

struct BalancerSeen {
    address: SocketAddr,
    heard_at: Option<Instant>,
}

impl SipTransport {
    pub(crate) fn direct(udp: Udp, edge: OwnEdge) -> Self {
        Self { udp, mode: Mode::Direct(Box::new(edge)), bad_frames: 0, routed: BTreeSet::new() }
    }

    pub(crate) fn framed(
        udp: Udp,
        secret: TokenSecret,
        engine: EngineId,
        balancers: &[SocketAddr],
        ours: Bytes,
    ) -> Self {
        let seen = |address: &SocketAddr| BalancerSeen { address: *address, heard_at: None };
        let balancers = balancers.iter().map(seen).collect();
        Self {
            udp,
            mode: Mode::Framed { secret, engine, balancers, ours },
            bad_frames: 0,
            routed: BTreeSet::new(),
        }
    }

    /// Whether balancers are in front, who can be told where not to send.
    pub(crate) fn is_framed(&self) -> bool {
        match &self.mode {
            Mode::Direct(_) => false,
            Mode::Framed { .. } => true,
        }
    }

    pub(crate) async fn ready(&self) {
        let Mode::Direct(edge) = &self.mode else { return self.udp.ready().await };
        tokio::select! {
            biased;
            () = self.udp.ready() => {}
            () = edge.ready() => {}
        }
    }

    /// As [`Udp::watch`].
    pub(crate) fn watch(&mut self, is_watched: bool) {
        self.udp.watch(is_watched);
    }

    /// The edge in this process, if no balancers are in front.
    pub(crate) fn own_edge(&self) -> Option<&OwnEdge> {
        match &self.mode {
            Mode::Direct(edge) => Some(edge),
            Mode::Framed { .. } => None,
        }
    }

    /// This process is about to end.
    pub(crate) fn leave(&mut self, now: Instant) {
        if let Mode::Direct(edge) = &mut self.mode {
            edge.leave(now);
        }
    }

    pub(crate) fn flush(&mut self, now: Instant) {
        if let Mode::Direct(edge) = &mut self.mode {
            edge.flush(now);
        }
        self.udp.flush();
    }

    pub(crate) fn bad_frames(&self) -> u64 {
        self.bad_frames
    }

    pub(crate) fn dropped(&self) -> u64 {
        self.udp.dropped()
    }

    /// From here on [`Self::refusals`] says where nobody listens. Behind a balancer nobody does: it
    /// is the balancer's socket that hears of it.
    pub(crate) fn hear_refusals(&mut self) -> std::io::Result<()> {
        match self.mode {
            Mode::Direct(_) => self.udp.hear_refusals(),
            Mode::Framed { .. } => Ok(()),
        }
    }

    /// Takes what the network said of earlier datagrams: destinations where nobody listens.
    pub(crate) fn refusals(&mut self, take: impl FnMut(SocketAddr)) {
        self.udp.refusals(take);
    }

    /// Takes what waits; says how many datagrams it took.
    pub(crate) fn receive(
        &mut self,
        now: Instant,
        serving: bool,
        peers: &[(SiteId, bool)],
        mut take: impl FnMut(engine::Input),
    ) -> usize {
        let (secret, engine, balancers) = match &mut self.mode {
            Mode::Framed { secret, engine, balancers, .. } => (secret, engine, balancers),
            Mode::Direct(edge) => {
                let datagrams = self.udp.receive(|source, bytes| {
                    take(engine::Input::Datagram {
                        source: source.into(),
                        bytes,
                        offered_by: None,
                    });
                });
                return datagrams + edge.receive(now, &mut self.udp, take);
            }
        };
        let mut pongs = Vec::new();
        let mut bad = 0;
        let mut inbound = |frame: &[u8], source, offered_by, bytes| {
            if EdgeFrame::is_repeated(frame) {
                take(engine::Input::Repeats);
            }
            take(engine::Input::Datagram { source, bytes, offered_by });
        };
        let count = self.udp.receive(|from, bytes| match EdgeFrame::decode(&bytes, secret) {
            Ok(EdgeFrame::Inbound { source, offered_by, bytes: message }) => {
                inbound(&bytes, Remote::from(source).by(from), offered_by, message);
            }
            Ok(EdgeFrame::Stream(StreamFrame::Inbound(source, offered_by, message))) => {
                inbound(&bytes, source.by(from), offered_by, message);
            }
            Ok(EdgeFrame::Ping { nonce, routed }) => {
                if let Some(seen) = balancers.iter_mut().find(|seen| seen.address == from) {
                    seen.heard_at = Some(now);
                    self.routed.extend(routed);
                    let (engine, peers) = (*engine, peers.to_vec());
                    let pong = EdgeFrame::Pong { nonce, engine, serving, knows_flows: true, peers };
                    pongs.push((from, pong.encode(secret)));
                } else {
                    bad += 1;
                }
            }
            Ok(
                EdgeFrame::Outbound { .. }
                | EdgeFrame::Pong { .. }
                | EdgeFrame::Bounce { .. }
                | EdgeFrame::Stream(_)
                | EdgeFrame::Report(_),
            )
            | Err(_) => bad += 1,
        });
        self.bad_frames += bad;
        for (to, pong) in pongs {
            self.udp.send(to, pong);
        }
        count
    }

    /// The other sites whose calls a balancer has routed here since this was last asked, if any.
    pub(crate) fn take_routed(&mut self) -> Option<Vec<SiteId>> {
        (!self.routed.is_empty()).then(|| std::mem::take(&mut self.routed).into_iter().collect())
    }

    /// Sends a SIP message outside. `name` is the host name that its address was found by.
    pub(crate) fn transmit(&mut self, now: Instant, to: Peer, name: Option<Bytes>, bytes: Bytes) {
        match &mut self.mode {
            Mode::Direct(edge) => edge.transmit(now, &mut self.udp, to, name, bytes),
            Mode::Framed { ours, .. } if to.transport.is_stream() => {
                let outgoing = Outgoing { to: to.into(), name, ours: ours.clone(), bytes };
                self.frame(now, to, EdgeFrame::Stream(StreamFrame::Outbound(outgoing)));
            }
            Mode::Framed { .. } => {
                self.frame(now, to, EdgeFrame::Outbound { to: to.addr, bytes });
            }
        }
    }

    /// Gives an offered message back to a balancer. Nothing is offered in direct mode.
    pub(crate) fn bounce(&mut self, now: Instant, source: Peer, to: SiteId, bytes: Bytes) {
        let frame = match source.transport.is_stream() {
            true => EdgeFrame::Stream(StreamFrame::Bounce(source.into(), to, bytes)),
            false => EdgeFrame::Bounce { source: source.addr, to, bytes },
        };
        self.frame(now, source, frame);
    }

    /// Tells the edge of a connection that a message need not be repeated.
    pub(crate) fn taken(&mut self, now: Instant, source: Peer, mark: Mark) {
        if let (Mode::Direct(edge), Some(id)) = (&mut self.mode, source.connection()) {
            return edge.hear(now, &mut self.udp, edge::Input::Taken(id, mark));
        }
        self.frame(now, source, EdgeFrame::Stream(StreamFrame::Taken(source.into(), mark)));
    }

    fn frame(&mut self, now: Instant, peer: Peer, frame: EdgeFrame) {
        let Mode::Framed { secret, balancers, .. } = &self.mode else { return };
        let heard = |seen: &&BalancerSeen| {
            seen.heard_at.is_some_and(|heard_at| now.since(heard_at) <= HEARD_WITHIN)
        };
        let is_its = |seen: &&BalancerSeen| peer.flow.is_some_and(|way| way.edge == seen.address);
        let its = balancers.iter().filter(heard).find(is_its);
        let alive = balancers.iter().filter(heard).count();
        // One peer keeps one balancer while the set stays the same.
        let spread = usize::from(peer.addr.port());
        let chosen = its.or_else(|| match alive {
            0 => balancers.get(spread % balancers.len().max(1)),
            _ => balancers.iter().filter(heard).nth(spread % alive),
        });
        if let Some(seen) = chosen {
            self.udp.send(seen.address, frame.encode(secret));
        }
    }
}
