//! Transactions that have done their work, and only absorb retransmissions.
//!
//! Nothing is sent or reported when such a transaction ends, so the call does not get a step for
//! each of them. It gets one step when the last transaction ends, and every step first removes
//! those whose time is over. Seen from a peer, each transaction ends at the moment that RFC 3261
//! names.

use vocab::Instant;

use super::call::Call;
use super::client_transaction::{ClientMachine, ClientTransaction};
use super::local::Local;
use super::server_transaction::{ServerMachine, ServerTransaction};
use crate::transaction::{client, invite_client, invite_server, server};

impl Call {
    /// Forgets the transactions that lingered until `now` or earlier. A step does this by itself;
    /// whoever asks the call about a message before its step does it first.
    pub fn forget_spent(&mut self, now: Instant) {
        let is_spent = |end: Option<Instant>| end.is_some_and(|end| end <= now);
        self.local.server_txs.retain(|server_tx| !is_spent(server_tx.lingers_until()));
        self.local.client_txs.retain(|client_tx| !is_spent(client_tx.lingers_until()));
    }

    /// Whether the call is over at its next deadline, with nothing to send or to tell, unless a
    /// message comes first.
    #[must_use]
    pub fn only_lingers(&self) -> bool {
        let Self { crossing, local, .. } = self;
        crossing.is_empty()
            && crossing.next_deadline().or(crossing.next_ping()).is_none()
            && local.server_txs.iter().all(|server_tx| server_tx.lingers_until().is_some())
            && local.client_txs.iter().all(|client_tx| client_tx.lingers_until().is_some())
    }
}

impl Local {
    /// When a transaction has something to do, or else when the last one has lingered enough.
    pub(crate) fn next_wake(&self) -> Option<Instant> {
        let (mut first_work, mut last_end) = (None, None);
        let mut note = |end: Option<Instant>, deadline: &dyn Fn() -> Option<Instant>| match end {
            Some(_) => last_end = last_end.max(end),
            None => first_work = first_work.into_iter().chain(deadline()).min(),
        };
        self.server_txs.iter().for_each(|it| note(it.lingers_until(), &|| it.next_deadline()));
        self.client_txs.iter().for_each(|it| note(it.lingers_until(), &|| it.next_deadline()));
        first_work.into_iter().chain(last_end).min()
    }
}

impl ServerTransaction {
    fn lingers_until(&self) -> Option<Instant> {
        use invite_server::State::{Accepted, Completed, Confirmed, Proceeding, Terminated};
        let end_at = match &self.machine {
            ServerMachine::Invite(machine) => match machine.state {
                Accepted { end_at } | Confirmed { end_at } => end_at,
                Proceeding { .. } | Completed { .. } | Terminated => return None,
            },
            ServerMachine::Other(machine) => match machine.state {
                server::State::Completed { end_at, .. } => end_at,
                server::State::Trying { .. }
                | server::State::Proceeding { .. }
                | server::State::Terminated => return None,
            },
        };
        let is_done = self.unacknowledged.is_none() && self.deferred_until.is_none();
        (is_done && self.reliable.is_none()).then_some(end_at)
    }
}

impl ClientTransaction {
    fn lingers_until(&self) -> Option<Instant> {
        use invite_client::State::{Accepted, Calling, Completed, Proceeding, Terminated};
        let end_at = match &self.machine {
            ClientMachine::Invite(machine) => match machine.state {
                Accepted { end_at } if self.is_acknowledged => end_at,
                Completed { end_at, .. } => end_at,
                Calling { .. } | Proceeding | Accepted { .. } | Terminated => return None,
            },
            ClientMachine::Other(machine) => match machine.state {
                client::State::Completed { end_at } => end_at,
                client::State::Trying { .. }
                | client::State::Proceeding { .. }
                | client::State::Terminated => return None,
            },
        };
        let is_done = self.fallback.is_none() && self.withheld_at.is_none();
        (is_done && self.reliable.is_empty()).then_some(end_at)
    }
}
