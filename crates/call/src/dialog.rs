//! Dialogs and the legs that hold them (RFC 3261 §12): how a peer is reached, session timers, and
//! the data of the CDR. Nothing here knows another leg, or sends a message.

pub(crate) mod admitted;
pub(crate) mod cdr;
pub(crate) mod duration;
pub(crate) mod leg;
pub(crate) mod paid;
pub(crate) mod reach;
pub(crate) mod refer;
pub(crate) mod session_timer;
pub(crate) mod walk;

use std::net::SocketAddr;

use bytes::Bytes;
use vocab::Flow;

use crate::message::flow::PeerFlow;

/// Between the numbers of the first dialogs of two callees; more than `CallLimits::forks_max`.
pub(crate) const FORKS_APART: u16 = 16;

/// A dialog of RFC 3261 §12, early or confirmed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Dialog {
    /// Which fork of the INVITE it is; the same number on both legs.
    pub(crate) fork: u16,
    /// Ordinal of our tag.
    pub(crate) local_tag: u16,
    /// The peer's tag: empty if it sent none, `None` before it sent anything.
    pub(crate) remote_tag: Option<Bytes>,
    /// CSeq of our last request, ACK and CANCEL excepted.
    pub(crate) local_cseq: u32,
    /// CSeq of the peer's last request.
    pub(crate) remote_cseq: Option<u32>,
    /// The peer's Contact: a URI.
    pub(crate) target: Bytes,
    /// The route set: addresses in the order in which requests of ours visit them. At most
    /// `CallLimits::routes_max`.
    pub(crate) routes: Vec<Bytes>,
    /// Where requests go in place of the target, when that cannot be reached: where the peer was
    /// last heard from, or the next hop of its INVITE.
    pub(crate) at: Option<SocketAddr>,
    /// The edge through which the peer was last heard.
    pub(crate) flow: Option<Flow>,
    /// The connection on which it was, if on any.
    pub(crate) peer_flow: Option<Box<PeerFlow>>,
    /// What the peer's Contact says of itself in parameters: [`crate::message::contact`].
    pub(crate) features: Bytes,
    /// The peer may not name the place of its first route, so requests go to `at` in spite of it.
    pub(crate) ignores_routes: bool,
    /// CSeq of the peer's last REFER that got a 2xx.
    pub(crate) accepted_refer: Option<u32>,
    pub(crate) stale_target: Option<Box<StaleTarget>>,
    /// The site that this call was taken from may have sent the peer a 2xx with another SDP.
    pub(crate) may_have_other_answer: bool,
    pub(crate) newer: Bytes,
}

/// The peer can be reached through another edge, but still sends to one that was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StaleTarget {
    pub(crate) edge: SocketAddr,
    /// How many target refreshes the peer has been sent since that loss.
    pub(crate) tries: u8,
}

impl Dialog {
    /// The first dialog of a leg, of which nothing is known but our tag and where it leads.
    pub(crate) fn begin(local_tag: u16, target: Bytes) -> Self {
        Self {
            fork: 0,
            local_tag,
            remote_tag: None,
            local_cseq: 0,
            remote_cseq: None,
            target,
            routes: Vec::new(),
            at: None,
            flow: None,
            peer_flow: None,
            features: Bytes::new(),
            ignores_routes: false,
            accepted_refer: None,
            stale_target: None,
            may_have_other_answer: false,
            newer: Bytes::new(),
        }
    }
}
