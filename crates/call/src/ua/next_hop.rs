//! Tries the next address when a next hop does not answer, or answers 503 (RFC 3263 §4.3).
//!
//! A next hop that is a name may stand for several addresses. "If a failure occurs …, the client
//! SHOULD create a new request, which is identical to the previous, but has a different value of
//! the Via branch ID …. That request is sent to the next element in the list". Only the
//! engine knows that list (`outgoing::address`). When no address is left, the engine answers the
//! request itself with a 503, which has no To tag because nobody was reached (RFC 3261 §8.1.3.1).

use sip_message::{HeaderName, Response, StatusCode};
use vocab::Instant;

use crate::message::fields::{is_unreached, kept_request, to_tag};
use crate::message::routing::Outgoing;
use crate::outgoing::{Launch, trunk, walk};
use crate::query::Known;
use crate::state::client_transaction::{Cancel, ClientMachine, Purpose};
use crate::state::next_hop::Fallback;
use crate::stepper::Stepper;

impl Known<'_> {
    /// The trunk's next server, if one of them has failed a call that has not rung.
    fn next_server_of_trunk(
        &self,
        index: usize,
        status: StatusCode,
        now: Instant,
    ) -> Option<Fallback> {
        if !matches!(status.code(), 408 | 500..600) {
            return None;
        }
        let invite = &self.call.local.client_txs[index];
        let tried = invite.tried.as_ref().filter(|tried| tried.has_more)?;
        let leg = self.call.crossing.leg(invite.leg).filter(|leg| !leg.has_rung())?;
        let trunk = trunk::named(self.setting, leg.trunk.as_bytes())?;
        let is_emergency =
            self.call.is_emergency() || leg.paid.as_ref().is_some_and(|it| it.is_emergency);
        if !is_emergency && !trunk.outbound.move_on.contains(&status.code()) {
            return None;
        }
        let attempt = u8::try_from(tried.addresses.len()).ok()?;
        Some(Fallback { attempt, ..Fallback::behind(&walk::servers_of(&trunk), now)? })
    }

    fn is_at_last_server_of_trunk(&self, index: usize) -> bool {
        let invite = &self.call.local.client_txs[index];
        invite.tried.as_ref().is_some_and(|tried| !tried.has_more)
            && self.call.crossing.leg(invite.leg).is_some_and(|leg| !leg.trunk.is_empty())
    }

    /// Other requests for the same leg that have no final response.
    pub(crate) fn others(&self, index: usize, purpose: Purpose) -> Vec<usize> {
        let own = &self.call.local.client_txs[index];
        let client_txs = self.call.local.client_txs.iter().enumerate();
        let others = client_txs.filter(|(at, client_tx)| {
            *at != index
                && (client_tx.purpose, client_tx.leg, client_tx.fork)
                    == (purpose, own.leg, own.fork)
                && client_tx.is_invite()
                && !client_tx.is_in_dialog
                && client_tx.is_pending()
        });
        others.map(|(at, _)| at).collect()
    }
}

impl Stepper<'_> {
    /// A response to the INVITE that began a leg. Whoever answers is the next hop from here on;
    /// `true`: another one is asked, and nobody hears of this answer.
    pub(crate) fn settles_next_hop(&mut self, index: usize, response: &Response) -> bool {
        let client_tx = &mut self.call.local.client_txs[index];
        let fallback = client_tx.fallback.take();
        let purpose = client_tx.purpose;
        if purpose == Purpose::Ending {
            return false;
        }
        let of_trunk = self.known().next_server_of_trunk(index, response.status, self.env.now);
        if response.status != StatusCode::SERVICE_UNAVAILABLE && of_trunk.is_none() {
            self.give_up_others(index, purpose);
            return false;
        }
        let was_reached = to_tag(&response.headers).is_some_and(|tag| !tag.is_empty());
        // A further attempt would replace the carrier's refusal with the engine's own 503.
        let is_final = !is_unreached(response) && self.known().is_at_last_server_of_trunk(index);
        if was_reached
            && !is_final
            && let Some(fallback) = of_trunk.or(fallback)
            && self.call_next_hop(index, fallback)
        {
            self.call.local.client_txs[index].purpose = Purpose::Ending;
            return true;
        }
        // One that was asked before may still answer.
        let is_last = self.known().others(index, purpose).is_empty();
        if !is_last {
            self.call.local.client_txs[index].purpose = Purpose::Ending;
        }
        !is_last
    }

    /// The INVITE was not answered for long: the next address is tried beside it.
    pub(crate) fn fire_fallback(&mut self, index: usize) {
        let Some(client_tx) = self.call.local.client_txs.get_mut(index) else { return };
        if client_tx.fallback.as_ref().is_none_or(|fallback| fallback.at > self.env.now) {
            return;
        }
        let mut held = self.call.crossing.sound.iter().flat_map(|sound| &sound.held);
        let has_left = held.all(|message| message.bytes != client_tx.request().bytes);
        if !has_left && let Some(fallback) = &mut client_tx.fallback {
            // The INVITE still waits for its relay. The wait for an answer begins when it leaves.
            fallback.at = self.env.now + self.env.setting.timers.patience();
        } else if let Some(fallback) = client_tx.fallback.take() {
            self.call_next_hop(index, fallback);
        }
    }

    fn give_up_others(&mut self, index: usize, purpose: Purpose) {
        for other in self.known().others(index, purpose) {
            let client_tx = &mut self.call.local.client_txs[other];
            client_tx.purpose = Purpose::Ending;
            if let ClientMachine::Invite(machine) = &mut client_tx.machine {
                machine.rest();
            }
            self.cancel(other, None);
        }
    }

    fn call_next_hop(&mut self, index: usize, fallback: Fallback) -> bool {
        let client_tx = &self.call.local.client_txs[index];
        let (leg, fork, purpose, cseq) =
            (client_tx.leg, client_tx.fork, client_tx.purpose, client_tx.cseq);
        let (request, tried) = (kept_request(&client_tx.request().bytes), client_tx.tried.clone());
        let Some(mut request) = request.filter(|_| client_tx.cancel == Cancel::No) else {
            return false;
        };
        let branch = self.call.fresh_branch();
        request.headers.pop_via();
        request.headers.push_front(HeaderName::Via, self.known().via(branch));
        let outgoing = Outgoing { request, to: fallback.to() };
        self.launch(Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog: false });
        if let Some(client_tx) = self.call.local.client_txs.last_mut() {
            client_tx.tried = tried;
        }
        true
    }
}
