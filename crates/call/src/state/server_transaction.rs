//! A server transaction: its machine (RFC 3261 §17.2), and what ties it to a leg.

use bytes::Bytes;
use sip_message::{Method, Request};
use vocab::{Instant, Peer, SiteId};

use super::prack::ReliableSender;
use crate::message::destination::Destination;
use crate::transaction::{InviteServer, Server, ServerKey, Unacknowledged};

/// A request of a peer: its server transaction and what the call knows of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ServerTransaction {
    /// Its name in this section.
    pub(crate) id: u16,
    pub(crate) machine: ServerMachine,
    /// The leg that it came on or began, while that leg exists.
    pub(crate) leg: Option<u16>,
    /// Which dialog of the leg.
    pub(crate) fork: u16,
    pub(crate) application: u16,
    pub(crate) cseq: u32,
    pub(crate) call_id: Bytes,
    pub(crate) from_tag: Bytes,
    /// It came outside any dialog.
    pub(crate) is_initial: bool,
    /// Whom it asks for: [`crate::asked_for`].
    pub(crate) asked: u32,
    /// Ordinal and site of the To tag of an initial request.
    pub(crate) tag: u16,
    pub(crate) site: SiteId,
    /// What a response is made of, until the final one is given: the request without its body and
    /// without headers that no response needs. The whole request while its decision is deferred.
    pub(crate) request: Option<Bytes>,
    /// The 2xx to an INVITE, repeated until its ACK comes.
    pub(crate) unacknowledged: Option<Unacknowledged>,
    /// The reliable provisional responses to an INVITE.
    pub(crate) reliable: Option<ReliableSender>,
    /// The application has yet to decide what becomes of it.
    pub(crate) is_deferred: bool,
    /// When a deferred INVITE is refused.
    pub(crate) deferred_until: Option<Instant>,
    /// When a caller who has heard nothing gets a 180 from Rehome itself.
    pub(crate) ringback_at: Option<Instant>,
    /// Where it came from, if its Via names another port and the policy stage has to know.
    pub(crate) source: Option<std::net::SocketAddr>,
    pub(crate) newer: Bytes,
}

/// A server transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ServerMachine {
    Invite(InviteServer),
    Other(Server),
}

impl ServerTransaction {
    pub(crate) fn key(&self) -> &ServerKey {
        match &self.machine {
            ServerMachine::Invite(machine) => &machine.key,
            ServerMachine::Other(machine) => &machine.key,
        }
    }

    /// Whoever sent it, as it is answered.
    pub(crate) fn peer(&self) -> Option<Peer> {
        let to = match &self.machine {
            ServerMachine::Invite(machine) => &machine.to,
            ServerMachine::Other(machine) => &machine.to,
        };
        match to {
            Destination::Peer(peer) => Some(*peer),
            Destination::Host { .. } => None,
        }
    }

    /// The sender has repeated it. If that came on a new connection, the responses go there.
    pub(crate) fn repeated_by(&mut self, source: Peer) {
        let is_same =
            |it: Peer| (it.transport, it.addr.ip()) == (source.transport, source.addr.ip());
        if source.connection().is_some() && self.peer().is_some_and(is_same) {
            self.respond_at(source);
        }
    }

    /// Sends all further responses another way.
    pub(crate) fn respond_at(&mut self, peer: Peer) {
        let (ServerMachine::Invite(InviteServer { to, .. })
        | ServerMachine::Other(Server { to, .. })) = &mut self.machine;
        *to = Destination::Peer(peer);
        self.unacknowledged.iter_mut().for_each(|it| it.response.to = to.clone());
    }

    pub(crate) fn is_invite(&self) -> bool {
        matches!(self.machine, ServerMachine::Invite(_))
    }

    /// Whether it still repeats a 2xx, although the call has gone on as if the ACK had come.
    pub(crate) fn is_ack_presumed(&self) -> bool {
        self.leg.is_none() && self.unacknowledged.is_some()
    }

    /// Whether a final response is still owed.
    pub(crate) fn is_pending(&self) -> bool {
        match &self.machine {
            ServerMachine::Invite(machine) => machine.is_pending(),
            ServerMachine::Other(machine) => machine.is_pending(),
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let machine = match &self.machine {
            ServerMachine::Invite(machine) => machine.next_deadline(),
            ServerMachine::Other(machine) => machine.next_deadline(),
        };
        let repeats = self.unacknowledged.as_ref().and_then(Unacknowledged::next_deadline);
        let reliable = self.reliable.as_ref().and_then(ReliableSender::next_deadline);
        let deadlines = [machine, repeats, reliable, self.deferred_until, self.ringback_at];
        deadlines.into_iter().flatten().min()
    }
}

impl ServerMachine {
    pub(crate) fn is_terminated(&self) -> bool {
        match self {
            Self::Invite(machine) => machine.is_terminated(),
            Self::Other(machine) => machine.is_terminated(),
        }
    }
}

/// Whether `request` asks for the same as `server_tx` does by another way: "the same From tag,
/// Call-ID, and CSeq" (§8.2.2.2) as an ongoing transaction. One that has its final answer only
/// lingers, and whoever asks again after a failure may be served.
pub(crate) fn is_merged(server_tx: &ServerTransaction, request: &Request) -> bool {
    (server_tx.is_pending() || server_tx.unacknowledged.is_some())
        && is_same_origin(server_tx, request)
}

/// Whether both come from one request of one peer; a CANCEL from the INVITE that it cancels.
pub(crate) fn is_same_origin(server_tx: &ServerTransaction, request: &Request) -> bool {
    let headers = &request.headers;
    let method = match request.method == Method::Cancel {
        true => &Method::Invite,
        false => &request.method,
    };
    server_tx.is_initial
        && server_tx.key().method == *method
        && headers.cseq().is_ok_and(|cseq| cseq.number == server_tx.cseq)
        && headers.call_id().is_ok_and(|call_id| *call_id == server_tx.call_id)
        && headers.from_tag().is_ok_and(|tag| tag.unwrap_or_default() == server_tx.from_tag)
}
