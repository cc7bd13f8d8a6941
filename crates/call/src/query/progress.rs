//! Predicts, before a step, whether a message advances the set-up or the end of a call.
//!
//! An engine clones a call before a step, to find out afterwards whether the call has to be stored
//! and sent to other sites. A call that is being set up or ended has to be stored anyway, so for
//! these messages the engine skips the clone. A wrong prediction is harmless: it costs a put that
//! was not needed.

use sip_message::{Message, Method, Request};

use crate::dialog::leg::LegState;
use crate::io::outside::Replied;
use crate::state::call::{Call, of_registrar};
use crate::state::client_transaction::ClientTransaction;
use crate::state::media::Aim;
use crate::state::server_transaction::ServerTransaction;

impl Call {
    /// Whether the step of this message needs no copy of the call: see [`Call::step_since`].
    #[must_use]
    pub fn is_moved_on_by(&self, message: &Message) -> bool {
        let legs = &self.crossing.legs;
        // A call that crosses while it rings would cross again for each repeated response. The
        // registrar tells what has changed, for which it needs the copy.
        if legs.iter().any(|leg| leg.is_early) || of_registrar(self).is_some() {
            return false;
        }
        match message {
            Message::Request(request) if request.method == Method::Ack => {
                self.local.server_txs.iter().any(|server_tx| is_first_ack(server_tx, request))
            }
            Message::Request(request) if request.method == Method::Bye => {
                let is_bye = |server_tx: &ServerTransaction| server_tx.key().method == Method::Bye;
                !legs.is_empty() && !self.local.server_txs.iter().any(is_bye)
            }
            Message::Request(_) => false,
            Message::Response(_) => {
                let is_set_up = legs.iter().all(|leg| leg.state == LegState::Opening);
                let is_passing = !legs.is_empty() && is_set_up || self.crossing.is_empty();
                is_passing && self.local.client_txs.iter().any(ClientTransaction::is_pending)
            }
        }
    }

    /// Whether this reply is sure to change the call. A relay's reply to an offer, an answer or a
    /// deletion is, because it takes its order out of the crossing section.
    #[must_use]
    pub fn is_moved_on_by_reply(&self, replied: &Replied) -> bool {
        let Some(sound) = &self.crossing.sound else { return false };
        let order = sound.orders.iter().find(|order| order.id == replied.id.0);
        order.is_some_and(|order| matches!(order.aim, Aim::Held | Aim::Delete))
            && of_registrar(self).is_none()
    }
}

fn is_first_ack(server_tx: &ServerTransaction, ack: &Request) -> bool {
    server_tx.is_initial
        && server_tx.unacknowledged.is_some()
        && ack.headers.cseq().is_ok_and(|cseq| cseq.number == server_tx.cseq)
}
