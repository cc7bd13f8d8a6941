//! The section that only this site needs: transactions, the bytes they may send again, and what
//! ties a request of one leg to the request that it became on the other.

use std::time::Duration;

use bytes::Bytes;
use sip_message::Method;
use vocab::Instant;

use super::client_transaction::{Cancel, ClientMachine, ClientTransaction, Purpose};
use super::server_transaction::{ServerMachine, ServerTransaction};
use crate::transaction::invite_client::{self, State};
use crate::transaction::{invite_server, server};

/// Everything about a call that does not cross.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Local {
    /// The next name of a [`ServerTransaction`].
    pub(crate) next_server_tx: u16,
    /// Requests of peers. With `askings`, at most `CallLimits::transactions_max`.
    pub(crate) server_txs: Vec<ServerTransaction>,
    /// Requests of ours.
    pub(crate) client_txs: Vec<ClientTransaction>,
    /// How the peers' requests within their dialogs came, from the first on.
    pub(crate) recent: Option<Recent>,
    /// The call has woken at this site, and no request has come since: see `doubt`.
    pub(crate) is_unheard: bool,
    /// Fields of a newer version, here and in the transactions: written again as they came.
    pub(crate) newer: Bytes,
}

/// The pace of the peers' requests, ACKs excepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Recent {
    pub(crate) last_at: Instant,
    /// How many of the last gaps in a row were short; it grows no further than `u8` does.
    pub(crate) close: u8,
}

impl Local {
    pub(crate) fn server_tx(&self, id: u16) -> Option<&ServerTransaction> {
        self.server_txs.iter().find(|server_tx| server_tx.id == id)
    }

    pub(crate) fn server_tx_mut(&mut self, id: u16) -> Option<&mut ServerTransaction> {
        self.server_txs.iter_mut().find(|server_tx| server_tx.id == id)
    }

    /// A name that no serving has.
    pub(crate) fn fresh_server_tx(&mut self) -> u16 {
        loop {
            let id = self.next_server_tx;
            self.next_server_tx = self.next_server_tx.wrapping_add(1);
            if self.server_tx(id).is_none() {
                return id;
            }
        }
    }

    /// Notes a request of a peer within a dialog. A gap of at most `close_for` is short.
    pub(crate) fn note_request(&mut self, now: Instant, close_for: Duration) {
        let close = self.recent.map_or(0, |recent| match recent.last_at + close_for >= now {
            true => recent.close.saturating_add(1),
            false => 0,
        });
        self.recent = Some(Recent { last_at: now, close });
    }

    /// Makes room for one more transaction: of those that merely linger, the oldest answer goes
    /// that is not an INVITE's, and then the oldest finished re-INVITE. A repetition of its request
    /// would be refused as one that is out of order. `false` when all still wait for something.
    pub(crate) fn make_room(&mut self, max: usize) -> bool {
        while self.transactions() >= max {
            let lingers =
                |server_tx: &ServerTransaction| !server_tx.is_invite() && !server_tx.is_pending();
            let answered =
                |client_tx: &ClientTransaction| !client_tx.is_invite() && !client_tx.is_pending();
            // A hunt leaves many of these behind. Each could only repeat the ACK of its refusal.
            let is_refused_call = |client_tx: &ClientTransaction| {
                !client_tx.is_in_dialog
                    && matches!(&client_tx.machine, ClientMachine::Invite(machine)
                        if matches!(machine.state, State::Completed { .. }))
            };
            let is_served_reinvite = |server_tx: &ServerTransaction| {
                !server_tx.is_initial
                    && !server_tx.is_pending()
                    && server_tx.unacknowledged.is_none()
            };
            let is_finished_reinvite = |client_tx: &ClientTransaction| {
                client_tx.is_in_dialog && client_tx.is_invite() && !client_tx.is_open_invite()
            };
            if let Some(at) = self.server_txs.iter().position(lingers) {
                self.server_txs.remove(at);
            } else if let Some(at) = self.client_txs.iter().position(answered) {
                self.client_txs.remove(at);
            } else if let Some(at) = self.client_txs.iter().position(is_refused_call) {
                self.client_txs.remove(at);
            } else if let Some(at) = self.server_txs.iter().position(is_served_reinvite) {
                self.server_txs.remove(at);
            } else if let Some(at) = self.client_txs.iter().position(is_finished_reinvite) {
                self.client_txs.remove(at);
            } else {
                return false;
            }
        }
        true
    }

    pub(crate) fn transactions(&self) -> usize {
        self.server_txs.len() + self.client_txs.len()
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let server_txs = self.server_txs.iter().filter_map(ServerTransaction::next_deadline);
        let client_txs = self.client_txs.iter().filter_map(ClientTransaction::next_deadline);
        server_txs.chain(client_txs).min()
    }

    /// Forgets the transactions that ended, and the requests that are not sent again: once there is
    /// a final response, neither a repetition nor a CANCEL is made of them.
    pub(crate) fn prune(&mut self) {
        self.server_txs.retain(|server_tx| {
            server_tx.unacknowledged.is_some() || !server_tx.machine.is_terminated()
        });
        self.client_txs.retain(|client_tx| !client_tx.machine.is_terminated());
        for client_tx in self.client_txs.iter_mut().filter(|client_tx| !client_tx.is_pending()) {
            client_tx.give_up_at = None;
            client_tx.flow_recovery = None;
            client_tx.lost_ring = None;
            client_tx.tried = None;
            match &mut client_tx.machine {
                ClientMachine::Invite(machine) => machine.request.bytes = Bytes::new(),
                ClientMachine::Other(machine) => machine.request.bytes = Bytes::new(),
            }
        }
    }

    /// The INVITE of ours on `leg` that has no final response, or whose 2xx has no ACK yet. One
    /// to a next hop that the call has gone past is in no dialog of the leg, and does not count.
    pub(crate) fn open_invite_to(&self, leg: u16) -> Option<usize> {
        let is_passed = |it: &ClientTransaction| {
            it.purpose == Purpose::Ending && !it.is_in_dialog && it.cancel != Cancel::No
        };
        self.client_txs.iter().position(|it| it.leg == leg && it.is_open_invite() && !is_passed(it))
    }

    /// Whether an UPDATE that refreshes `leg` still has no final response.
    pub(crate) fn has_open_refresh_to(&self, leg: u16) -> bool {
        let mut refreshes = self.client_txs.iter().filter(|it| it.purpose == Purpose::Refresh);
        refreshes.any(|it| it.leg == leg && *it.method() == Method::Update && it.is_pending())
    }

    /// The first INVITE of `leg`, while it has no final response.
    pub(crate) fn first_invite_to(&self, leg: u16) -> Option<usize> {
        let index = self.open_invite_to(leg)?;
        let invite = &self.client_txs[index];
        (!invite.is_in_dialog && invite.is_pending()).then_some(index)
    }

    /// The INVITE of the peer on `leg` that has no final response, or whose 2xx has no ACK yet.
    pub(crate) fn open_invite_from(&self, leg: u16) -> Option<&ServerTransaction> {
        self.server_txs.iter().find(|server_tx| {
            server_tx.leg == Some(leg)
                && server_tx.is_invite()
                && (server_tx.is_pending() || server_tx.unacknowledged.is_some())
        })
    }

    /// Whether everything is answered and acknowledged; what merely lingers does not count.
    pub(crate) fn is_quiet(&self) -> bool {
        let is_served = |server_tx: &ServerTransaction| {
            !server_tx.is_pending() && server_tx.unacknowledged.is_none()
        };
        self.server_txs.iter().all(is_served)
            && self
                .client_txs
                .iter()
                .all(|client_tx| !client_tx.is_pending() && !client_tx.is_open_invite())
    }
}

/// Every message that the local section holds, in the order in which it is written.
pub(crate) fn stored(local: &Local) -> Vec<&Bytes> {
    let mut all = Vec::with_capacity(2 * local.transactions());
    for server_tx in &local.server_txs {
        match &server_tx.machine {
            ServerMachine::Invite(machine) => match &machine.state {
                invite_server::State::Proceeding { last } => all.extend(last),
                invite_server::State::Completed { last, .. } => all.push(last),
                invite_server::State::Accepted { .. }
                | invite_server::State::Confirmed { .. }
                | invite_server::State::Terminated => {}
            },
            ServerMachine::Other(machine) => match &machine.state {
                server::State::Proceeding { last, .. } | server::State::Completed { last, .. } => {
                    all.push(last);
                }
                server::State::Trying { .. } | server::State::Terminated => {}
            },
        }
        all.extend(server_tx.unacknowledged.as_ref().map(|waiting| &waiting.response.bytes));
    }
    for client_tx in &local.client_txs {
        all.push(&client_tx.request().bytes);
        match &client_tx.machine {
            ClientMachine::Invite(machine) => match &machine.state {
                invite_client::State::Completed { ack, .. } => all.extend(ack),
                invite_client::State::Calling { .. }
                | invite_client::State::Proceeding
                | invite_client::State::Accepted { .. }
                | invite_client::State::Terminated => {}
            },
            ClientMachine::Other(_) => {}
        }
        all.extend(client_tx.acks.iter().map(|acked| &acked.packet.bytes));
    }
    all
}
