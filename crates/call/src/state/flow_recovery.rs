//! What a client transaction keeps while its connection may be lost (RFC 5626 §7).

use std::net::SocketAddr;

use vocab::{Instant, Peer};

use crate::message::flow::{PeerFlow, number};
use crate::setting::Setting;

/// The longest pause between two questions to the registrar, in T1. It is also asked after this
/// much silence, because a phone that changes its network closes nothing.
pub(crate) const PAUSE_MAX: u32 = 4;

/// What a request on a connection remembers until its final response. Its dialog may end earlier.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FlowRecovery {
    /// The line that it was last sent on.
    pub(crate) peer_flow: PeerFlow,
    /// The peer's Contact, or its first route, may be followed wherever that leads.
    pub(crate) is_believed: bool,
    pub(crate) has_tried_contact: bool,
    /// The connections that it has left, or that an edge has called gone.
    pub(crate) gone: Vec<u64>,
    pub(crate) sent_at: Instant,
    /// When the registrar is asked next, or the request is given up.
    pub(crate) due_at: Option<Instant>,
}

impl FlowRecovery {
    pub(crate) fn on(peer_flow: PeerFlow, now: Instant, setting: &Setting) -> Box<Self> {
        Box::new(Self {
            due_at: (!peer_flow.user.is_empty()).then(|| now + setting.timers.t1 * PAUSE_MAX),
            peer_flow,
            is_believed: false,
            has_tried_contact: false,
            gone: Vec::new(),
            sent_at: now,
        })
    }

    pub(crate) fn has_left(&self, peer: Peer) -> bool {
        number(peer).is_some_and(|connection| self.gone.contains(&connection))
    }

    pub(crate) fn leave(&mut self) {
        self.gone.extend(number(self.peer_flow.peer).filter(|it| !self.gone.contains(it)));
    }

    pub(crate) fn is_of(&self, peer_flow: &PeerFlow) -> bool {
        peer_flow.began_on == self.peer_flow.began_on && peer_flow.user == self.peer_flow.user
    }
}

/// What a first INVITE or a refresh keeps whose final response would go to a lost edge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LostRing {
    pub(crate) edge: SocketAddr,
    pub(crate) stage: RingStage,
    /// When the next stage begins. An unanswered CANCEL has no end, since the edge may return.
    pub(crate) until: Option<Instant>,
    /// The INVITE that rings the callee again, once a re-INVITE has taken its place.
    pub(crate) first_invite: bytes::Bytes,
    /// How often the callee has refused the re-INVITE because it was busy with another one.
    pub(crate) postponed: u8,
}

/// The stages of `ua::ring_recovery`, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RingStage {
    /// An INVITE without a response may never have arrived, and is tried through the other edge.
    Repeating,
    Cancelling,
    Cancelled,
    /// The transaction is a re-INVITE, which a phone accepts if it had been picked up.
    Asking,
    /// A BYE ends whatever is left at the callee.
    Clearing,
}
