//! What hosts tell each other about their fitness, and its bytes.
//!
//! ```text
//! "RHB1"|MAC (8)|protocol buffer
//! ```
//! A beacon is signed and not encrypted: it holds nothing of any call. Moments travel as ages, so
//! the clocks of the hosts need not agree.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use edge::Aim;
use vocab::{Instant, SiteId, TokenSecret, Transport};
use wire::{Clock, Frame, List, Message, Reader, Writer, message};

use super::Path;
use super::mover::Stance;
use super::party_path::PathReport;
use crate::policy::{Failover, Fence, Policy, Routes};

/// One datagram from a member to another.
#[derive(Debug)]
pub(super) struct Beacon {
    pub(super) stamp: Stamp,
    /// The newest stamp of the receiver that the sender has seen.
    pub(super) echo: Option<Stamp>,
    pub(super) report: Report,
    /// The reports of members that the receiver does not hear itself.
    pub(super) relayed: Vec<Report>,
    /// What one edge tells the other of the further hosts.
    pub(super) sightings: Vec<Sighting>,
    /// What one edge tells the other of its paths to trunks and phones.
    pub(super) paths: Vec<PathReport>,
    /// The trunks of those paths that take connections.
    pub(super) stream_trunks: Vec<StreamTrunk>,
    /// The messages of the lease that the receiver is to answer or to pass on.
    pub(super) lease: Vec<lease::Message>,
}

message! {
    impl struct Beacon {
        stamp: Stamp = 1,
        echo: Option<Stamp> = 2,
        report: Report = 3,
        relayed: Vec<Report> = 4,
        sightings: Vec<Sighting> = 9,
        paths: Vec<PathReport> = 10,
        stream_trunks: Vec<StreamTrunk> = 11,
        lease: Vec<lease::Message> = 12,
    }
}

/// How to open a connection to a trunk. No site pings a trunk through an edge that is cut from it,
/// so after a restart that edge can learn this only from its peer.
#[derive(Clone, Debug)]
pub(super) struct StreamTrunk {
    transport: Transport,
    addr: SocketAddr,
    name: Option<Bytes>,
}

message! {
    impl struct StreamTrunk {
        transport: Transport = 1,
        addr: SocketAddr = 2,
        name: Option<Bytes> = 3,
    }
}

impl From<Aim> for StreamTrunk {
    fn from(Aim { transport, addr, name }: Aim) -> Self {
        Self { transport, addr, name }
    }
}

impl From<StreamTrunk> for Aim {
    fn from(StreamTrunk { transport, addr, name }: StreamTrunk) -> Self {
        Self { transport, addr, name }
    }
}

/// When an edge has last proven the line of the further host at this address.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sighting {
    pub(super) public: SocketAddr,
    pub(super) at: Instant,
}

message! {
    impl struct Sighting {
        public: SocketAddr = 1,
        at: Instant = 2,
    }
}

/// A moment on the sender's own clock, which only the sender can read.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stamp {
    pub(super) incarnation: u64,
    pub(super) nanos: u64,
}

message! {
    impl struct Stamp {
        incarnation: u64 = 1,
        nanos: u64 = 2,
    }
}

/// What one member observes.
#[derive(Clone, Debug)]
pub(super) struct Report {
    /// The author's place among the members.
    pub(super) member: u64,
    pub(super) incarnation: u64,
    /// The count of reports in this incarnation.
    pub(super) number: u64,
    pub(super) at: Instant,
    /// How the beacons of each member arrive at the author.
    pub(super) hearing: Vec<Hearing>,
    pub(super) parts: Parts,
    pub(super) traffic: Traffic,
    pub(super) stance: Stance,
}

message! {
    impl struct Report {
        member: u64 = 1,
        incarnation: u64 = 2,
        number: u64 = 3,
        at: Instant = 4,
        hearing: Vec<Hearing> = 5,
        parts: Parts = 6,
        traffic: Traffic = 7,
        stance: Stance = 8,
    }
}

/// How the beacons of one member arrive.
#[derive(Clone, Copy, Debug)]
pub(super) struct Hearing {
    pub(super) public: Reception,
    pub(super) private: Reception,
}

message! {
    impl struct Hearing {
        public: Reception = 1,
        private: Reception = 2,
    }
}

/// How beacons arrive on one path.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reception {
    /// When the last beacon came.
    pub(super) at: Option<Instant>,
    pub(super) loss_percent: u8,
}

message! {
    impl struct Reception {
        at: Option<Instant> = 1,
        loss_percent: u8 = 2,
    }
}

/// The state of the parts beside an edge, and the edge's own decisions.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Parts {
    pub(super) relay: Option<bool>,
    pub(super) tap: Option<bool>,
    pub(super) bgp: Option<bool>,
    /// Both lines have worked at some time. An edge that starts learns this from the other one.
    pub(super) knows_lines: bool,
    /// The edge claims the moving address.
    pub(super) leads: bool,
    /// The edge has had no reason to yield for the time of probation.
    pub(super) is_steady: bool,
    /// No SIP has arrived since the edge last claimed the address in vain, or it is cut from its
    /// parties.
    pub(super) misses_sip: bool,
    /// The edge yields for a drill, or because it is about to stop.
    pub(super) stands_back: bool,
    /// The relay is about to stop, and the other one can take its calls.
    pub(super) drains: bool,
    /// The edge is about to stop, and the other one can take its parties.
    pub(super) edge_stops: bool,
    /// The site's process is about to stop, and the other site can take its calls.
    pub(super) site_stops: bool,
    /// When a phone or a carrier last answered this host.
    pub(super) answered_at: Option<Instant>,
    /// No request to a party since that answer is overdue.
    pub(super) is_answered: bool,
    /// The phones answer only the peer edge.
    pub(super) is_cut_from_parties: bool,
    /// A carrier of the operator answers only the peer edge, and knows only the moving address.
    pub(super) misses_carrier: bool,
    /// The process has stood still several times within a few seconds.
    pub(super) starves: bool,
    /// The author's release is newer than 0.5.
    pub(super) knows_lease: bool,
}

message! {
    impl struct Parts {
        relay: Option<bool> = 1,
        tap: Option<bool> = 2,
        bgp: Option<bool> = 3,
        leads: bool = 4,
        is_steady: bool = 5,
        misses_sip: bool = 6,
        stands_back: bool = 7,
        answered_at: Option<Instant> = 8,
        is_answered: bool = 9,
        is_cut_from_parties: bool = 10,
        misses_carrier: bool = 11,
        starves: bool = 12,
        drains: bool = 14,
        knows_lines: bool = 15,
        edge_stops: bool = 16,
        site_stops: bool = 17,
        knows_lease: bool = 18,
    }
}

/// What the balancer of an edge observes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Traffic {
    /// The sites that answer the edge and can commit, fenced or not.
    pub(crate) reached: Vec<SiteId>,
    /// When such a site was last unfenced as well.
    pub(crate) served_at: Option<Instant>,
    /// When any engine last said that it serves.
    pub(crate) engine_at: Option<Instant>,
    /// When SIP last came by UDP from another machine.
    pub(crate) sip_at: Option<Instant>,
    /// When that was last a response to a request of ours.
    pub(crate) response_at: Option<Instant>,
    /// When SIP last came on a connection from another machine. A connection does not show where
    /// a moving address is now.
    pub(crate) stream_at: Option<Instant>,
    /// Phones have connections, which a move of the address would break.
    pub(crate) has_connections: bool,
    /// The routing policy, so that a fence also passes a link that is cut.
    pub(crate) policy: Option<Policy>,
    /// The SIP probes of a witness have reached this edge at some time.
    pub(crate) was_probed: bool,
    /// When a site last said that it goes on without the other two voters.
    pub(crate) needs_no_vote_at: Option<Instant>,
    /// When the site of the other host last answered a ping.
    pub(crate) far_pong_at: Option<Instant>,
}

message! {
    impl struct Traffic {
        reached: Vec<SiteId> = 1 as List,
        served_at: Option<Instant> = 2,
        engine_at: Option<Instant> = 3,
        sip_at: Option<Instant> = 4,
        response_at: Option<Instant> = 5,
        has_connections: bool = 6,
        policy: Option<Policy> = 7,
        was_probed: bool = 8,
        stream_at: Option<Instant> = 9,
        needs_no_vote_at: Option<Instant> = 10,
        far_pong_at: Option<Instant> = 11,
    }
}

message! {
    impl struct Policy {
        version: u64 = 1,
        serves: BTreeMap<SiteId, SiteId> = 2 as List,
        weights: BTreeMap<SiteId, u32> = 3 as List,
        failover: Failover = 4,
    }
}

message! {
    impl struct Failover {
        revision: u64 = 1,
        takeovers: BTreeMap<SiteId, SiteId> = 2 as List,
        manual: Option<Routes> = 3,
        fences: BTreeMap<SiteId, Fence> = 4 as List,
        overruled: BTreeSet<SiteId> = 5 as List,
        returned: BTreeSet<SiteId> = 6 as List,
    }
}

message! {
    impl struct Routes {
        serves: BTreeMap<SiteId, SiteId> = 1 as List,
        weights: BTreeMap<SiteId, u32> = 2 as List,
    }
}

wire::element! { impl Fence { by: SiteId, id: u64 } }

impl Signed for Beacon {
    const MAGIC: &'static [u8; 4] = b"RHB1";
}

/// A datagram between the sockets for beacons.
pub(super) trait Signed: Message + Sized {
    const MAGIC: &'static [u8; 4];

    fn seal(&self, now: Instant, secret: &TokenSecret) -> Bytes {
        let mut body = BytesMut::with_capacity(256);
        let mut writer = Writer::new(&mut body);
        writer.clock.now = now;
        self.write(&mut writer);
        let mac = secret.sign(&[Self::MAGIC, &body]);
        [&Self::MAGIC[..], &mac.to_be_bytes(), &body].concat().into()
    }

    /// `None` for anything that a host of this deployment has not written.
    fn open(now: Instant, bytes: &Bytes, secret: &TokenSecret) -> Option<Self> {
        let (mac, body) = bytes.strip_prefix(Self::MAGIC)?.split_first_chunk()?;
        if !secret.verifies(&[Self::MAGIC, body], u64::from_be_bytes(*mac)) {
            return None;
        }
        let frame =
            Frame { bytes: bytes.slice_ref(body), clock: Clock { now, age: Duration::ZERO } };
        Self::read_fields(&Reader::new(&frame)).ok()
    }
}

impl Hearing {
    pub(super) fn on(self, path: Path) -> Reception {
        match path {
            Path::Public => self.public,
            Path::Private => self.private,
        }
    }
}

impl Traffic {
    /// When SIP last came from another machine on any transport.
    pub(crate) fn any_sip_at(&self) -> Option<Instant> {
        self.sip_at.max(self.stream_at)
    }

    /// The sites to which the edge can give calls.
    pub(crate) fn serving(&self) -> Vec<SiteId> {
        let is_fenced = |site| self.policy.as_ref().is_some_and(|policy| policy.is_fenced(site));
        self.reached.iter().copied().filter(|site| !is_fenced(*site)).collect()
    }
}
