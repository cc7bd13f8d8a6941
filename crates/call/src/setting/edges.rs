//! The edges of a deployment in which each has an address of its own (decision 56).
//!
//! The list is empty where edges share an address, because no peer can tell those apart.

use std::net::SocketAddr;

use vocab::{Flow, Label, LabelKind};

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

/// All such edges, and those that this engine cannot use now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Edges {
    /// The edges of the configuration.
    pub all: Vec<FixedEdge>,
    /// The [`FixedEdge::inner`] of each edge that is given up.
    pub lost: Vec<SocketAddr>,
}

impl Edges {
    /// The label of the records that are nudged while an edge is lost.
    #[must_use]
    pub fn label(edge: SocketAddr) -> Label {
        Label::new(LabelKind::Edge, &edge.to_string())
    }

    pub(crate) fn are_fixed(&self) -> bool {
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
