//! The edges of a deployment in which each has an address of its own (decision 56).
//!
//! The list is empty where edges share an address, because no peer can tell those apart.

use std::net::{IpAddr, SocketAddr};

use vocab::{Flow, Label, LabelKind, Peer};

/// An edge that peers know by its own address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FixedEdge {
    /// The address by which flows name the edge.
    pub inner: SocketAddr,
    /// What the edge writes into the Via of a datagram.
    pub sent_by: String,
    /// Where the edge takes SIP over UDP, in each of its address families.
    pub public: Vec<SocketAddr>,
}

/// A trunk that one host does not reach, while the other host does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CutPath {
    /// The address of the trunk.
    pub trunk: SocketAddr,
    /// The [`FixedEdge::inner`] of the host's edge.
    pub edge: SocketAddr,
    /// The name of the host's relay.
    pub relay: Option<String>,
}

/// All such edges, and those that this engine cannot use now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Edges {
    /// The edges of the configuration.
    pub all: Vec<FixedEdge>,
    /// The [`FixedEdge::inner`] of the edge in this data centre.
    pub near: Option<SocketAddr>,
    /// The [`FixedEdge::inner`] of each edge that is given up. Where the edges share an address,
    /// this concerns only their connections with servers.
    pub lost: Vec<SocketAddr>,
    /// The lost edge that still passes all messages, and is left only because it is about to stop.
    /// Requests that have left through it get their responses there, and need no recovery.
    pub stopping: Option<SocketAddr>,
    /// The paths that are given up. Where the edges share an address, they concern only relays.
    pub cuts: Vec<CutPath>,
}

impl Edges {
    /// The label of the records that are nudged while an edge is lost.
    #[must_use]
    pub fn label(edge: SocketAddr) -> Label {
        Label::new(LabelKind::Edge, &edge.to_string())
    }

    /// Whether each edge has an address of its own, so that a leg must be moved when one is lost.
    #[must_use]
    pub fn are_fixed(&self) -> bool {
        !self.all.is_empty()
    }

    pub(crate) fn get(&self, edge: SocketAddr) -> Option<&FixedEdge> {
        self.all.iter().find(|it| it.inner == edge)
    }

    /// An edge that has left the configuration is lost for good.
    pub(crate) fn is_lost(&self, edge: SocketAddr) -> bool {
        self.are_fixed() && (self.lost.contains(&edge) || self.get(edge).is_none())
    }

    /// The edge of a flow, if that edge is lost.
    pub(crate) fn lost_of(&self, flow: Option<Flow>) -> Option<SocketAddr> {
        flow.map(|flow| flow.edge).filter(|edge| self.is_lost(*edge))
    }

    /// Whether an edge is lost to all peers, or to the one at this address.
    pub(crate) fn is_lost_to(&self, edge: SocketAddr, peer: Option<IpAddr>) -> bool {
        self.is_lost(edge) || peer.is_some_and(|peer| self.is_cut(edge, peer))
    }

    fn is_cut(&self, edge: SocketAddr, peer: IpAddr) -> bool {
        self.are_fixed() && self.cuts.iter().any(|cut| cut.edge == edge && cut.trunk.ip() == peer)
    }

    /// Whether a message to this peer leaves through another edge than that of its flow.
    pub(crate) fn has_lost(&self, peer: Peer) -> bool {
        // A phone's connection stays, even if the phone shares its IP address with a cut trunk.
        let follows_cut =
            !peer.transport.is_stream() || self.cuts.iter().any(|cut| cut.trunk == peer.addr);
        let address = follows_cut.then_some(peer.addr.ip());
        peer.flow.is_some_and(|flow| self.is_lost_to(flow.edge, address))
    }

    /// An edge other than this one that is not lost.
    pub(crate) fn other_than(&self, edge: SocketAddr) -> Option<&FixedEdge> {
        self.all.iter().find(|it| it.inner != edge && !self.is_lost(it.inner))
    }
}

impl FixedEdge {
    /// A way through this edge, on no particular connection.
    pub(crate) fn flow(&self) -> Flow {
        Flow { edge: self.inner, connection: None }
    }

    /// The address to which a peer can send.
    pub(crate) fn public_for(&self, peer: SocketAddr) -> Option<SocketAddr> {
        self.public.iter().copied().find(|it| it.is_ipv4() == peer.is_ipv4())
    }
}

impl super::Setting {
    /// Gives a message for a trunk or a trusted peer the other edge, if its own is lost. Such an
    /// edge may still pass some SIP, and a phone's NAT would admit no other one.
    ///
    /// A message for a connection leaves an edge that is cut from the peer. The other edge does
    /// not know that connection, so the message goes on as after the loss of any connection.
    ///
    /// A CANCEL or an ACK stays with an edge that is merely about to stop, because its receiver
    /// finds the INVITE by the Via of that edge (RFC 3261 §17.2.3).
    pub fn leave_lost_edge(&self, to: &mut Peer, message: &[u8]) {
        let Some(flow) = to.flow else { return };
        if self.edges.stopping == Some(flow.edge)
            && (message.starts_with(b"CANCEL ") || message.starts_with(b"ACK "))
        {
            return;
        }
        let must_leave = if to.transport.is_stream() {
            self.edges.is_cut(flow.edge, to.addr.ip())
        } else {
            self.edges.is_lost(flow.edge)
        };
        if must_leave
            && (self.is_trusted(to.addr) || self.trunks.at(to.addr).is_some())
            && let Some(other) = self.edges.other_than(flow.edge)
        {
            to.flow = Some(Flow { edge: other.inner, ..flow });
        }
    }
}
