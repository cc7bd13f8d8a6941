//! A binding: a registered phone, and the address or connection at which it is reached.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use servlet::Phone;
use sip_message::Uri;
use vocab::{Flow, Instant, Peer};

use crate::message::flow::{self, PeerFlow};
use crate::setting::edges::Edges;

/// Earlier connections of a phone that are remembered.
const EARLIER_MAX: usize = 8;
/// A phone that has lately changed its edge so often uses both edges in turn.
const EDGE_CHANGES_MIN: u8 = 3;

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
    /// `None` unless each edge has an address of its own.
    pub(crate) second: Option<Box<SecondFlow>>,
    /// Its refreshes in a row before it came to rest.
    pub(crate) refreshes: u8,
    /// `None` while each of its refreshes crosses.
    pub(crate) rest: Option<Rest>,
    pub(crate) newer: Bytes,
}

/// The times of a binding whose refreshes do not cross. Its timer is the expiry of its copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rest {
    /// Each refresh makes the binding last for so long.
    pub(crate) lasts: Duration,
    /// The copies outlast each refresh by at least this time.
    pub(crate) covered: Duration,
    /// When the copies are prolonged.
    pub(crate) renew_at: Instant,
    /// The hash of the Contact headers, which shows a change that only the registrar can read.
    pub(crate) contacts: u64,
    /// The true expiry. Like the two fields below, it is nothing that another site misses.
    pub(crate) ends_at: Instant,
    /// The hash of the Call-ID of the last REGISTER at this site.
    pub(crate) call_id: Option<u64>,
    /// How often a refresh came through another edge than the last; each renewal halves it.
    pub(crate) edge_changes: u8,
}

impl Rest {
    pub(crate) fn due_at(&self) -> Instant {
        self.ends_at.min(self.renew_at)
    }

    /// The expiry that a copy has to assume, as it knows nothing of the last refreshes.
    pub(crate) fn latest_end(&self, stored_until: Instant, now: Instant) -> Instant {
        stored_until.min(now + self.lasts).max(self.ends_at)
    }
}

/// The way to a phone through the edge that its calls do not take.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SecondFlow {
    /// `None` while no such way is known.
    pub(crate) peer: Option<Peer>,
    /// The phone has registered on this way, or has answered a ping on it.
    pub(crate) is_proven: bool,
    /// The phone has accepted the probe of its first edge, so a refusal is meant for the other.
    pub(crate) accepts_pings: bool,
    /// The edge of the last REGISTER, where the phone will send the next one, too.
    pub(crate) registered_through: SocketAddr,
    /// While that edge is lost, answers to pings prolong the binding until this wall time.
    pub(crate) kept_until_ms: u64,
    /// The next ping or probe. Like the two fields below, it is nothing that another site misses.
    pub(crate) due_at: Option<Instant>,
    /// The ordinal in the branch of the last one, until that is answered.
    pub(crate) awaited: Option<u16>,
    /// Pings and probes since the way was last proven.
    pub(crate) misses: u8,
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

    /// The way through the other edge, if that is known to work.
    pub(crate) fn second_peer(&self) -> Option<Peer> {
        self.second.as_ref().filter(|second| second.is_proven)?.peer
    }

    /// All ways on which the phone is known to be reached.
    pub(crate) fn peers(&self) -> impl Iterator<Item = Peer> + use<> {
        self.peer().into_iter().chain(self.second_peer())
    }

    /// Takes from a newer state of this binding all that another site would not miss.
    pub(crate) fn take_local_changes(&mut self, newer: &Self) {
        self.ping_at = newer.ping_at;
        self.unanswered = newer.unanswered;
        if self.alternates_to(newer) {
            self.source = newer.source;
            self.flow = newer.flow;
            self.since_ms = newer.since_ms;
            self.connected.clone_from(&newer.connected);
            self.second.clone_from(&newer.second);
        }
        if let Some(rest) = &mut self.rest
            && let Some(newer_rest) = &newer.rest
        {
            rest.ends_at = newer_rest.ends_at;
            rest.call_id = newer_rest.call_id;
            rest.edge_changes = newer_rest.edge_changes;
            self.made_by = newer.made_by;
        }
        if let Some(second) = &mut self.second
            && let Some(newer) = &newer.second
        {
            second.due_at = newer.due_at;
            second.awaited = newer.awaited;
            second.misses = newer.misses;
            second.kept_until_ms = newer.kept_until_ms;
            // Behind some NATs each probe finds a way that never proves itself.
            if !second.is_proven {
                second.peer = newer.peer;
            }
        }
    }

    /// Whether a phone that uses both edges in turn has only exchanged its two flows.
    fn alternates_to(&self, newer: &Self) -> bool {
        newer.rest.is_some_and(|rest| rest.edge_changes >= EDGE_CHANGES_MIN)
            && self.peer() == newer.second_peer()
            && self.second_peer() == newer.peer()
    }

    /// Exchanges the two flows if only the second one is of use. Returns `Some` if it has.
    pub(crate) fn take_living_flow(&mut self, edges: &Edges) -> Option<()> {
        let living = self.second_peer().filter(|peer| edges.lost_of(peer.flow).is_none())?;
        if edges.lost_of(self.flow).is_none() && !self.phone.is_silent {
            return None;
        }
        self.exchange_flows(living)
    }

    /// The binding with its flows exchanged, if the second one is a connection at a living edge.
    pub(crate) fn on_second_connection(&self, edges: &Edges) -> Option<Self> {
        let second = self.second_peer()?;
        let has_answered = self.second.as_ref()?.misses == 0;
        if !second.transport.is_stream() || !has_answered || edges.lost_of(second.flow).is_some() {
            return None;
        }
        let mut exchanged = self.clone();
        exchanged.exchange_flows(second)?;
        Some(exchanged)
    }

    fn exchange_flows(&mut self, living: Peer) -> Option<()> {
        let first = self.peer();
        let second = self.second.as_mut()?;
        if self.phone.is_silent && second.misses > 0 {
            return None;
        }
        second.peer = first;
        second.is_proven = !self.phone.is_silent;
        second.awaited = None;
        self.connected = Connected::after(Some(self), living);
        self.is_at_source |= self.source != Some(living.addr);
        self.source = Some(living.addr);
        self.flow = flow::edge_of(living);
        self.phone.is_silent = false;
        self.unanswered = 0;
        Some(())
    }

    /// Whether two bindings of a user are one device that has registered at both edges.
    pub(crate) fn is_twin_of(&self, other: &Self) -> bool {
        if self.second.is_none() || other.second.is_none() {
            return false;
        }
        let registered_through = |it: &Self| it.second.as_ref().map(|it| it.registered_through);
        if registered_through(self) == registered_through(other) {
            return false;
        }
        let shares_flow = self.peers().any(|own| other.peers().any(|peer| peer == own));
        shares_flow
            || self.place_behind_nat().is_some_and(|own| {
                other.place_behind_nat() == Some(own) && self.phone.agent == other.phone.agent
            })
    }

    /// The public and the private address of a phone whose Contact names the private one.
    fn place_behind_nat(&self) -> Option<[IpAddr; 2]> {
        let public = self.source?.ip();
        let named = Uri::parse(&self.phone.contact).ok()?.host()?.ip()?;
        (named != public).then_some([public, named])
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
