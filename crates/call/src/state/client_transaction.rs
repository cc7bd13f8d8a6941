//! A client transaction: its machine (RFC 3261 §17.1), its purpose, and what ties it to a leg.

use bytes::Bytes;
use sip_message::Method;
use vocab::{Instant, Peer};

use super::flow_recovery::{FlowRecovery, LostRing};
use super::next_hop::{Fallback, Tried};
use super::prack::ReliableReceiver;
use super::trunk::Login;
use crate::message::destination::Destination;
use crate::message::flow::connected;
use crate::transaction::invite_client::State;
use crate::transaction::{Client, ClientKey, InviteClient, Packet};

/// A request of ours: its client transaction and what the call knows of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClientTransaction {
    pub(crate) machine: ClientMachine,
    /// The leg that it was sent on. It may be gone already.
    pub(crate) leg: u16,
    /// Which dialog of the leg; meaningless for an INVITE that began the leg.
    pub(crate) fork: u16,
    pub(crate) purpose: Purpose,
    pub(crate) cseq: u32,
    /// It was sent within a dialog.
    pub(crate) is_in_dialog: bool,
    pub(crate) cancel: Cancel,
    /// When an INVITE without a final response is cancelled; after its CANCEL, when it is
    /// forgotten.
    pub(crate) give_up_at: Option<Instant>,
    /// The 2xx that counts has its ACK.
    pub(crate) is_acknowledged: bool,
    /// The ACKs of its 2xx, one for each fork that answered. At most `CallLimits::forks_max`.
    pub(crate) acks: Vec<Acked>,
    /// What its offer took the place of as the leg's session description: that counts again when
    /// the offer is refused. Of [`Purpose::Own`]: the offer in its 2xx, until that is answered.
    pub(crate) sdp_before: Option<Bytes>,
    /// Of a request to a trunk, whose challenges are answered.
    pub(crate) login: Option<Box<Login>>,
    /// Its reliable provisional responses, by dialog.
    pub(crate) reliable: Vec<ReliableReceiver>,
    /// Who is tried next, until anybody is heard. Of an INVITE that begins a leg.
    pub(crate) fallback: Option<Fallback>,
    /// Of a request for a name, until it has a final response.
    pub(crate) tried: Option<Box<Tried>>,
    /// The CANCEL of the other leg that is to be passed on, while ours has to wait.
    pub(crate) cancelled_by: Option<Bytes>,
    /// Of a request on a connection: how its peer is found if that is gone.
    pub(crate) flow_recovery: Option<Box<FlowRecovery>>,
    /// It has not left, and fails at this moment: [`crate::outgoing`].
    pub(crate) withheld_at: Option<Instant>,
    /// The policy stage has withheld it, and not the want of TLS.
    pub(crate) is_barred: bool,
    pub(crate) lost_ring: Option<LostRing>,
    pub(crate) newer: Bytes,
}

/// A client transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ClientMachine {
    Invite(InviteClient),
    Other(Client),
}

/// Why a request of ours was sent: who hears its response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The peer whose request it was.
    Relay { server_tx: u16 },
    /// The leg's session timer.
    Refresh,
    /// Applications: they sent it, or it is an INVITE that asks a phone for its offer.
    Own,
    /// The leg whose offer it carries.
    Offer { of: u16 },
    /// The peer for whom it is proxied.
    Proxy { server_tx: u16 },
    /// A subscription of either side, or a publication.
    Subscription,
    /// Nobody: it ends something.
    Ending,
}

/// How far cancelling an INVITE of ours has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cancel {
    No,
    /// It is sent with the first provisional response.
    Wanted,
    Sent,
}

/// An ACK of a 2xx as it was sent: "the UAC core … MUST generate an ACK request for each 2xx".
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Acked {
    /// To tag of the 2xx.
    pub(crate) tag: Bytes,
    pub(crate) packet: Packet,
}

impl ClientTransaction {
    pub(crate) fn is_invite(&self) -> bool {
        matches!(self.machine, ClientMachine::Invite(_))
    }

    /// The request as it was sent; without bytes once it has a final response.
    pub(crate) fn request(&self) -> &Packet {
        match &self.machine {
            ClientMachine::Invite(machine) => &machine.request,
            ClientMachine::Other(machine) => &machine.request,
        }
    }

    pub(crate) fn request_mut(&mut self) -> &mut Packet {
        match &mut self.machine {
            ClientMachine::Invite(machine) => &mut machine.request,
            ClientMachine::Other(machine) => &mut machine.request,
        }
    }

    pub(crate) fn method(&self) -> &Method {
        &self.key().method
    }

    /// Whether this is a first INVITE that waits, and no response has shown its edge.
    pub(crate) fn has_unknown_edge(&self) -> bool {
        let is_first_invite = self.is_invite() && !self.is_in_dialog && self.leg != 0;
        is_first_invite
            && self.is_pending()
            && self.sent_to().is_some_and(|to| to.flow.is_none() && !to.is_hairpin())
    }

    /// Where the request was last sent, also if that is one of the addresses of a name.
    pub(crate) fn sent_to(&self) -> Option<Peer> {
        match &self.request().to {
            Destination::Peer(peer) => Some(*peer),
            Destination::Host { at, .. } => {
                at.map(|at| Peer { transport: at.transport, addr: at.addr, flow: None })
            }
        }
    }

    pub(crate) fn branch(&self) -> u16 {
        self.key().branch
    }

    pub(crate) fn key(&self) -> &ClientKey {
        match &self.machine {
            ClientMachine::Invite(machine) => &machine.key,
            ClientMachine::Other(machine) => &machine.key,
        }
    }

    /// Whether a final response is still to come.
    pub(crate) fn is_pending(&self) -> bool {
        match &self.machine {
            ClientMachine::Invite(machine) => machine.is_pending(),
            ClientMachine::Other(machine) => machine.is_pending(),
        }
    }

    /// Whether the request has nowhere to go at the moment, because its connection is gone.
    pub(crate) fn is_lost(&self) -> bool {
        self.flow_recovery.as_ref().is_some_and(|recovery| {
            self.is_pending()
                && connected(&self.request().to).is_some_and(|to| recovery.has_left(to))
        })
    }

    /// Whether it is an INVITE without a final response, or without an ACK of its 2xx.
    pub(crate) fn is_open_invite(&self) -> bool {
        match &self.machine {
            ClientMachine::Invite(machine) => {
                machine.is_pending() || (self.is_accepted() && !self.is_acknowledged)
            }
            ClientMachine::Other(_) => false,
        }
    }

    /// Whether it is a first INVITE that has had only provisional responses.
    pub(crate) fn is_ringing(&self) -> bool {
        !self.is_in_dialog
            && matches!(&self.machine, ClientMachine::Invite(it) if it.may_be_cancelled())
    }

    /// Whether it is an INVITE that was answered with a 2xx.
    pub(crate) fn is_accepted(&self) -> bool {
        match &self.machine {
            ClientMachine::Invite(machine) => matches!(machine.state, State::Accepted { .. }),
            ClientMachine::Other(_) => false,
        }
    }

    /// Whether it is an INVITE that was refused, or that was failed here without a response.
    pub(crate) fn is_refused(&self) -> bool {
        match &self.machine {
            ClientMachine::Invite(machine) => matches!(machine.state, State::Completed { .. }),
            ClientMachine::Other(_) => false,
        }
    }

    /// Where it was sent, if that is an address: of a name, the one that answered.
    pub(crate) fn next_hop(&self) -> Option<Peer> {
        match &self.request().to {
            Destination::Peer(peer) => Some(*peer),
            Destination::Host { .. } => None,
        }
    }

    /// What belongs to the transaction goes where the request went, by the way of its answer:
    /// "the ACK MUST be sent to the same address, port, and transport to which the original
    /// request was sent" (§17.1.1.2).
    pub(crate) fn answered_by(&mut self, source: Peer) {
        let to = &mut self.request_mut().to;
        match to {
            // An edge has opened a connection for it.
            Destination::Peer(peer)
                if peer.connection().is_none() && source.connection().is_some() =>
            {
                *peer = source
            }
            Destination::Peer(_) => {}
            // A server may answer from another port than the one that it listens on.
            Destination::Host { at: Some(at), .. }
                if !source.transport.is_stream()
                    && !source.addr.ip().is_unspecified()
                    && *at != source.into() =>
            {
                *to = Destination::Peer(Peer { transport: at.transport, addr: at.addr, ..source });
            }
            Destination::Host { .. } => *to = Destination::Peer(source),
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let machine = match &self.machine {
            ClientMachine::Invite(machine) => machine.next_deadline(),
            ClientMachine::Other(machine) => machine.next_deadline(),
        };
        let fallback = self.fallback.as_ref().map(|fallback| fallback.at);
        let flow_recovery =
            self.flow_recovery.as_ref().and_then(|way| way.due_at).or(self.withheld_at);
        let lost_ring = self.lost_ring.as_ref().and_then(|it| it.until);
        machine
            .into_iter()
            .chain(self.give_up_at)
            .chain(fallback)
            .chain(flow_recovery)
            .chain(lost_ring)
            .min()
    }

    /// Whether it is an INVITE that nobody was heard of, and that is to be cancelled if anybody is.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.purpose == Purpose::Ending && self.cancel == Cancel::Wanted
    }
}

impl ClientMachine {
    pub(crate) fn is_terminated(&self) -> bool {
        match self {
            Self::Invite(machine) => machine.is_terminated(),
            Self::Other(machine) => machine.is_terminated(),
        }
    }
}
