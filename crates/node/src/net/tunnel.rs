//! Encrypts the frames between a balancer and its engines.
//!
//! ```text
//! balancer                          engine
//!    │ ── hello   id, Noise 1 ──────► │   repeated with its frames, until it is answered
//!    │ ◄─ welcome id, Noise 2 ─────── │   the engine sends in the session once data has come in it
//!    │ ◄─ data    id, number, frame ► │
//!    │ ◄─ lost ────────────────────── │   "I have no such session": the balancer says hello again
//! ```
//!
//! Nothing is retransmitted or put in order, so a lost datagram costs one frame and delays no ping.
//! There are no timers: the balancer's pings drive everything. `noise` has the cryptography, and
//! `peer` keeps the sessions with one other process. A long frame travels in `pieces`. SIP
//! between the edge and the engine of one host takes the `lane` instead.

mod lane;
mod noise;
mod peer;
mod pieces;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;

use admin_api::{SecretStatus, StatusReply};
use balancer::{EdgeFrame, FrameClass};
use bytes::Bytes;
use vocab::{Instant, TokenSecret};

use crate::net::udp::Udp;
use lane::Lane;
pub(crate) use peer::End;
use peer::{Counts, Peer, Shared};

/// The tunnels of one process, one for each peer of its configuration.
pub(crate) struct Tunnels {
    peers: BTreeMap<SocketAddr, Peer>,
    shared: Shared,
    lane: Option<Lane>,
    /// A peer on this host behind NAT: the address that all know it by, and the one that it has.
    pub(crate) alias: Option<(SocketAddr, SocketAddr)>,
}

impl Tunnels {
    pub(crate) fn new(
        end: End,
        secret: TokenSecret,
        peers: impl IntoIterator<Item = SocketAddr>,
    ) -> Self {
        let peers = peers.into_iter().map(|at| (at, Peer::new(at))).collect();
        let (out, counts) = Default::default();
        Self { peers, shared: Shared { end, secret, out, counts }, lane: None, alias: None }
    }

    /// Offers a lane to `peer`, which runs on this host and has the same private folder.
    pub(crate) fn offer_lane(&mut self, folder: &Path, peer: SocketAddr) {
        match Lane::new(self.shared.end, folder, peer) {
            Ok(lane) => self.lane = Some(lane),
            Err(error) => tracing::warn!(
                %error, folder = %folder.display(),
                "no Unix socket can be made here, so SIP reaches the edge by UDP, at more cost"
            ),
        }
    }

    /// Completes when frames wait in the lane.
    pub(crate) async fn ready(&self) {
        match &self.lane {
            Some(lane) => lane.ready().await,
            None => std::future::pending().await,
        }
    }

    /// Sets whether frames in the lane wake the process, as [`Udp::watch`] does for datagrams.
    pub(crate) fn watch(&mut self, is_watched: bool) {
        if let Some(lane) = &mut self.lane {
            lane.watch(is_watched);
        }
    }

    /// When [`Self::flush`] has frames to write.
    pub(crate) fn wake_at(&self) -> Instant {
        self.lane.as_ref().map_or(Instant::NEVER, |lane| lane.outbox.wake_at())
    }

    /// The peers that stay keep their sessions.
    pub(crate) fn set_peers(&mut self, peers: &[SocketAddr]) {
        self.peers.retain(|at, _| peers.contains(at));
        for at in peers {
            self.peers.entry(*at).or_insert_with(|| Peer::new(*at));
        }
    }

    pub(crate) fn set_secret(&mut self, secret: TokenSecret) {
        self.peers.values_mut().for_each(|peer| peer.keep_only(&secret));
        self.shared.secret = secret;
    }

    /// As [`Udp::send`], for a frame.
    pub(crate) fn send(&mut self, now: Instant, udp: &mut Udp, to: SocketAddr, frame: Bytes) {
        if let Some(lane) = &mut self.lane
            && lane.peer == to
        {
            if EdgeFrame::class(&frame) != FrameClass::Other {
                lane.connect();
            } else if lane.is_open() {
                return lane.outbox.push(now, frame);
            }
        }
        self.seal(now, to, frame);
        self.queue_sealed(udp);
    }

    /// Sends the frames that wait for the UDP socket and for the lane.
    ///
    /// A balancer sends its datagrams first, and an engine writes its SIP to the lane first,
    /// because the other process needs them in that order (see [`Self::receive`]).
    pub(crate) fn flush(&mut self, now: Instant, udp: &mut Udp) {
        if self.shared.end == End::Balancer {
            udp.flush();
        }
        if let Some(lane) = &mut self.lane {
            let peer = lane.peer;
            // If the peer has died, its closed port says so at once.
            for unwritten in lane.flush(now) {
                self.seal(now, peer, unwritten);
            }
            self.queue_sealed(udp);
        }
        udp.flush();
    }

    /// As [`Udp::receive`]; `take` gets frames.
    ///
    /// An engine must know a verdict before the SIP that follows from it. A balancer must see the
    /// SIP of a fenced site before the pong that lifts the fence.
    pub(crate) fn receive(
        &mut self,
        now: Instant,
        udp: &mut Udp,
        mut take: impl FnMut(SocketAddr, Bytes),
    ) -> usize {
        match self.shared.end {
            End::Engine => self.receive_sealed(now, udp, &mut take) + self.receive_local(take),
            End::Balancer => self.receive_local(&mut take) + self.receive_sealed(now, udp, take),
        }
    }

    fn receive_local(&mut self, mut take: impl FnMut(SocketAddr, Bytes)) -> usize {
        let Some(lane) = &mut self.lane else { return 0 };
        let peer = lane.peer;
        lane.receive(|frame| take(peer, frame))
    }

    fn receive_sealed(
        &mut self,
        now: Instant,
        udp: &mut Udp,
        mut take: impl FnMut(SocketAddr, Bytes),
    ) -> usize {
        let count = udp.receive(|from, bytes| {
            let from = match self.alias {
                Some((known, here)) if from == here => known,
                Some(_) | None => from,
            };
            if let Some(frame) = self.open(now, from, bytes) {
                take(from, frame);
            }
        });
        self.queue_sealed(udp);
        count
    }

    fn queue_sealed(&mut self, udp: &mut Udp) {
        for (to, bytes) in self.shared.out.drain(..) {
            match self.alias {
                Some((known, here)) if to == known => udp.send(here, bytes),
                Some(_) | None => udp.send(to, bytes),
            }
        }
    }

    fn seal(&mut self, now: Instant, to: SocketAddr, frame: Bytes) {
        match self.peers.get_mut(&to) {
            Some(peer) => peer.send(now, frame, &mut self.shared),
            None => self.shared.counts.unsent += 1,
        }
    }

    fn open(&mut self, now: Instant, from: SocketAddr, bytes: Bytes) -> Option<Bytes> {
        if let Some(peer) = self.peers.get_mut(&from) {
            return peer.take(now, bytes, &mut self.shared);
        }
        // A witness stands anywhere. Its reports are signed whole, and hold nothing private.
        let passes = EdgeFrame::class(&bytes) == FrameClass::Report;
        self.shared.counts.plain_refused += u64::from(!passes);
        passes.then_some(bytes)
    }

    pub(crate) fn report(&self, status: &mut StatusReply) {
        let frames =
            self.peers.iter().map(|(at, it)| (at.to_string(), it.state().into())).collect();
        status.secret =
            Some(SecretStatus { frames, ..node_base::keyring::status(&self.shared.secret) });
        let Counts { handshakes, unreadable, replayed, plain_refused, unsent, incomplete } =
            self.shared.counts;
        let outbox = self.lane.as_ref().map(|lane| &lane.outbox);
        let counters = [
            ("frames_local", outbox.map_or(0, |outbox| outbox.taken)),
            ("frames_handshakes", handshakes),
            ("frames_unreadable", unreadable),
            ("frames_replayed", replayed),
            ("frames_plain_refused", plain_refused),
            ("frames_unsent", unsent + outbox.map_or(0, |outbox| outbox.dropped)),
            ("frames_incomplete", incomplete),
        ];
        status.counters.extend(counters.map(|(name, count)| (name.to_owned(), count)));
    }
}

#[cfg(test)]
mod tests;
