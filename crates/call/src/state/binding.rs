//! A binding: a registered phone, and the address or connection at which it is reached.

use std::net::SocketAddr;

use bytes::Bytes;
use servlet::Phone;
use vocab::{Flow, Instant, Peer};

use crate::message::flow::{self, PeerFlow};

/// Earlier connections of a phone that are remembered.
const EARLIER_MAX: usize = 8;

/// A phone, with what the container knows of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Binding {
    pub(crate) phone: Phone,
    /// Where its last request came from: the phone, its NAT, or the first proxy of its path.
    pub(crate) source: Option<SocketAddr>,
    pub(crate) flow: Option<Flow>,
    /// `None` over UDP.
    pub(crate) connected: Option<Box<Connected>>,
    /// If `source` is a trusted peer: where that one has heard the phone from.
    pub(crate) behind_peer: Option<SocketAddr>,
    /// Requests go to `source`, not to the address that the Contact or the path names.
    pub(crate) is_at_source: bool,
    /// Since when it has this Contact and this source, by the wall clock.
    pub(crate) since_ms: u64,
    /// The next ping. Like `unanswered`, it is nothing that another site would miss.
    pub(crate) ping_at: Option<Instant>,
    /// Pings since the last answer.
    pub(crate) unanswered: u8,
    /// The hash of its REGISTER, if that has no transaction.
    pub(crate) made_by: u64,
    /// The fingerprint of the password of its REGISTER; 0 if none is known.
    pub(crate) fingerprint: u32,
    pub(crate) newer: Bytes,
}

/// The connection of a phone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Connected {
    pub(crate) peer: Peer,
    /// Those that it had before, the newest first. A call that began on one finds the phone by it.
    pub(crate) earlier: Vec<u64>,
}

impl Binding {
    /// Where its last request came from, and on which way.
    pub(crate) fn peer(&self) -> Option<Peer> {
        let on_udp = self.source.map(|source| Peer { flow: self.flow, ..source.into() });
        self.connected.as_ref().map(|it| it.peer).or(on_udp)
    }

    /// The same for a call. Behind a proxy the connection is not the phone's own.
    pub(crate) fn peer_flow(&self) -> Option<PeerFlow> {
        let mut peer_flow = PeerFlow::to(self.peer()?);
        if self.phone.path.is_empty() {
            peer_flow.user = String::from_utf8_lossy(&self.phone.user).into();
            peer_flow.instance = flow::instance(&self.phone.instance);
        }
        Some(peer_flow)
    }

    fn connections(&self) -> impl Iterator<Item = u64> {
        let all = self.connected.iter();
        all.flat_map(|it| flow::number(it.peer).into_iter().chain(it.earlier.iter().copied()))
    }

    /// Whether this is its connection, or was.
    pub(crate) fn had(&self, connection: u64) -> bool {
        self.connections().any(|it| it == connection)
    }

    /// Behind a proxy, the NAT is that proxy's matter.
    pub(crate) fn is_behind_nat(&self) -> bool {
        self.is_at_source && self.phone.path.is_empty()
    }
}

impl Connected {
    pub(crate) fn after(before: Option<&Binding>, peer: Peer) -> Option<Box<Self>> {
        let now_on = flow::number(peer)?;
        let earlier = before.into_iter().flat_map(Binding::connections).filter(|it| *it != now_on);
        Some(Box::new(Self { peer, earlier: earlier.take(EARLIER_MAX).collect() }))
    }
}
