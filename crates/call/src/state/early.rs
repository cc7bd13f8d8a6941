//! Calls that cross while they ring: what of their transactions goes with them (decision 11).
//!
//! An INVITE that rings has one server transaction in Proceeding and one client transaction in
//! Proceeding (RFC 3261 §17.2.1, §17.1.1.2). Neither repeats anything by itself, so a copy serves
//! as well as the original. The caller's CANCEL finds the server transaction by its branch (§9.2),
//! and the callee's 2xx the client transaction (§17.1.3), whichever site they reach. A call that is
//! cancelled or answered waits for its boundary like any other.

use bytes::Bytes;
use vocab::Instant;

use super::call::Call;
use super::client_transaction::{Cancel, ClientTransaction};
use super::local::Local;
use super::server_transaction::ServerTransaction;
use crate::dialog::leg::{Leg, LegState};

impl Call {
    /// Whether the leg rings and another site could go on with it.
    pub(crate) fn is_early(&self, leg: &Leg) -> bool {
        let is_of = |id: Option<u16>| id == Some(leg.id);
        leg.state == LegState::Opening
            && leg.is_early
            && (self.local.server_txs.iter().any(|one| is_of(one.leg) && rings_at_us(one))
                || self
                    .local
                    .client_txs
                    .iter()
                    .any(|one| is_of(Some(one.leg)) && rings_at_peer(one)))
    }

    pub(crate) fn is_early_server_tx(&self, server_tx: &ServerTransaction) -> bool {
        let leg = server_tx.leg.and_then(|leg| self.crossing.leg(leg));
        rings_at_us(server_tx) && leg.is_some_and(|leg| self.is_early(leg))
    }

    pub(crate) fn is_early_client_tx(&self, client_tx: &ClientTransaction) -> bool {
        let leg = self.crossing.leg(client_tx.leg);
        rings_at_peer(client_tx) && leg.is_some_and(|leg| self.is_early(leg))
    }

    /// The transactions that cross; `None` when there are none, as of every answered call.
    pub(crate) fn early_transactions(&self) -> Option<Local> {
        let server_txs = self.local.server_txs.iter().filter(|one| self.is_early_server_tx(one));
        let client_txs = self.local.client_txs.iter().filter(|one| self.is_early_client_tx(one));
        let local = Local {
            next_server_tx: self.local.next_server_tx,
            server_txs: server_txs.cloned().collect(),
            client_txs: client_txs.cloned().collect(),
            recent: None,
            is_unheard: false,
            newer: Bytes::new(),
        };
        (local.transactions() > 0).then_some(local)
    }

    /// Whether it rings as another site could go on with it: its next boundary makes another call
    /// of it.
    #[must_use]
    pub fn rings(&self) -> bool {
        self.early_transactions().is_some()
    }

    /// The next deadline that another site would have to keep.
    pub(crate) fn crossing_deadline(&self) -> Option<Instant> {
        let client_txs = self.local.client_txs.iter().filter(|one| self.is_early_client_tx(one));
        let rings_until = client_txs.filter_map(|client_tx| client_tx.give_up_at).min();
        self.crossing.next_deadline().into_iter().chain(rings_until).min()
    }
}

fn rings_at_us(server_tx: &ServerTransaction) -> bool {
    server_tx.is_initial
        && server_tx.is_invite()
        && server_tx.is_pending()
        && !server_tx.is_deferred
}

fn rings_at_peer(client_tx: &ClientTransaction) -> bool {
    client_tx.is_invite()
        && !client_tx.is_in_dialog
        && client_tx.is_pending()
        && client_tx.cancel == Cancel::No
}
