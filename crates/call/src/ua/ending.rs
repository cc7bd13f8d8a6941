//! How a leg is ended: by BYE, CANCEL or a failure response, depending on its state (RFC 3261 §15).

use std::time::Duration;

use servlet::{EndReason, Side};
use sip_message::{Method, Request, StatusCode};

use super::invite::acknowledge_offer;
use crate::dialog::leg::LegState;
use crate::message::answer::Answer;
use crate::message::{header_rules, sdp};
use crate::state::client_transaction::Purpose;
use crate::stepper::Stepper;

/// A suspended timer is looked at again after this time, or after a quarter of a short session.
const SUSPENDED_FOR: Duration = Duration::from_secs(10);

impl Stepper<'_> {
    /// Ends a leg and the one that is linked with it.
    pub(crate) fn end_pair(&mut self, id: u16, why: EndReason) {
        let leg = self.call.crossing.leg(id);
        let peer =
            leg.filter(|it| !it.spares_peer || why == EndReason::Ended).and_then(|it| it.peer);
        self.end_leg(id, why, None);
        if let Some(peer) = peer {
            self.end_leg(peer, why, None);
        }
    }

    /// Ends a leg from our side. `cause` is what the other leg sent: what is
    /// end to end in it is passed on.
    pub(crate) fn end_leg(&mut self, id: u16, why: EndReason, cause: Option<&Request>) {
        let Some(leg) = self.call.crossing.leg(id) else { return };
        match leg.state {
            LegState::Leaving => {}
            LegState::Opening => match leg.side {
                Side::Uac => {
                    let client_txs = self.call.local.client_txs.iter().enumerate();
                    let invites = client_txs.filter(|(_, client_tx)| {
                        client_tx.leg == id && !client_tx.is_in_dialog && client_tx.is_pending()
                    });
                    let invites: Vec<usize> = invites.map(|(index, _)| index).collect();
                    self.detach(id, StatusCode::REQUEST_TERMINATED);
                    for invite in invites {
                        self.cancel(invite, cause);
                    }
                    self.forget_leg(id, why);
                }
                Side::Uas => {
                    self.detach(id, failure_of(why));
                    self.forget_leg(id, why);
                }
            },
            LegState::Confirmed => {
                self.detach(id, StatusCode::REQUEST_TERMINATED);
                if self.call.local.open_invite_from(id).is_some() {
                    self.leave(id, why);
                } else {
                    self.note_end(id, why);
                    self.say_bye(id, cause);
                }
            }
        }
    }

    /// The leg has a 2xx of ours without an ACK: its BYE waits.
    fn leave(&mut self, id: u16, why: EndReason) {
        let Some(leg) = self.call.crossing.leg_mut(id) else { return };
        leg.state = LegState::Leaving;
        leg.timer = None;
        self.note_end(id, why);
    }

    /// Sends a BYE and forgets the leg: "The UAC MUST consider the session terminated … once the
    /// BYE request is passed to the client transaction" (§15.1.1). Its end was told before.
    pub(crate) fn say_bye(&mut self, id: u16, cause: Option<&Request>) {
        let Some(leg) = self.call.crossing.leg(id) else { return };
        if let Some(fork) = leg.dialogs.first().map(|dialog| dialog.fork) {
            self.ask_within(id, fork, &Method::Bye, Purpose::Ending, |_, made| {
                if let Some(bye) = cause.filter(|cause| cause.method == Method::Bye) {
                    header_rules::pass_request(&bye.headers, &mut made.headers);
                    made.body = bye.body.clone();
                }
            });
        }
        self.call.crossing.remove_leg(id);
    }

    /// Cuts a leg's transactions off from the rest of the call: requests of its peer that are
    /// pending get `status`, a 2xx of its peer gets its ACK, and nobody hears of further answers.
    pub(crate) fn detach(&mut self, id: u16, status: StatusCode) {
        let server_txs = self.call.local.server_txs.iter();
        let pending: Vec<(u16, StatusCode)> = server_txs
            .filter(|server_tx| server_tx.leg == Some(id) && server_tx.is_pending())
            .map(|server_tx| (server_tx.id, answer_at_the_end(&server_tx.key().method, status)))
            .collect();
        for (server_tx, status) in pending {
            self.respond(server_tx, Answer::new(status));
        }
        for index in 0..self.call.local.client_txs.len() {
            let client_tx = &self.call.local.client_txs[index];
            if client_tx.leg == id && client_tx.purpose != Purpose::Ending {
                // §13.2.2.4: an offer in a 2xx gets its answer, even if a BYE follows at once.
                match client_tx.sdp_before.as_ref().filter(|_| client_tx.purpose == Purpose::Own) {
                    Some(offer) => acknowledge_offer(self, index, sdp::without_sound(offer)),
                    None => self.acknowledge(index, None),
                }
                self.call.local.client_txs[index].purpose = Purpose::Ending;
            }
        }
    }

    /// Forgets a leg and tells its application.
    pub(crate) fn forget_leg(&mut self, id: u16, why: EndReason) {
        let Some(leg) = self.call.crossing.leg(id) else { return };
        // A leg that was leaving has ended for its application already.
        if leg.state != LegState::Leaving {
            self.note_end(id, why);
        }
        self.call.crossing.remove_leg(id);
    }

    /// Forgets the leg of a served request, and the one that is linked with it.
    pub(crate) fn forget_pair_of(&mut self, server_tx: u16, why: EndReason) {
        if let Some(caller) =
            self.call.local.server_tx(server_tx).and_then(|server_tx| server_tx.leg)
        {
            self.forget_pair(caller, why);
        }
    }

    /// Forgets a leg, and the one that is linked with it; the caller's first.
    pub(crate) fn forget_pair(&mut self, id: u16, why: EndReason) {
        let Some(leg) = self.call.crossing.leg(id) else { return };
        let (first, second) = match (leg.side, leg.peer) {
            (Side::Uac, Some(peer)) => (peer, Some(id)),
            (Side::Uac | Side::Uas, peer) => (id, peer),
        };
        self.forget_leg(first, why);
        if let Some(second) = second {
            self.forget_leg(second, why);
        }
    }
}

/// What a caller hears whose INVITE is not going to be answered.
fn failure_of(why: EndReason) -> StatusCode {
    match why {
        EndReason::Bye | EndReason::Cancelled => StatusCode::REQUEST_TERMINATED,
        EndReason::Failed(status) => status,
        EndReason::Expired => StatusCode::REQUEST_TIMEOUT,
        EndReason::Lost => StatusCode::SERVER_INTERNAL_ERROR,
        EndReason::Ended => StatusCode::TEMPORARILY_UNAVAILABLE,
    }
}

/// What a request that still waits is told when its leg ends.
pub(crate) fn answer_at_the_end(method: &Method, status: StatusCode) -> StatusCode {
    match matches!(method, Method::Bye | Method::Prack) {
        true => StatusCode::OK,
        false => status,
    }
}

/// Ends a leg whose peer is silent, and the leg that it is linked with. If the call may go on
/// elsewhere, the leg's timer is suspended instead.
pub(crate) fn end_for_silence(step: &mut Stepper<'_>, id: u16, why: EndReason) {
    let leg = step.call.crossing.leg_mut(id).filter(|leg| leg.state == LegState::Confirmed);
    let timer = leg.and_then(|leg| leg.timer.as_mut()).filter(|_| step.may_be_replaced);
    let Some(timer) = timer else { return step.end_pair(id, why) };
    timer.suspend_until(step.env.now + SUSPENDED_FOR.min(timer.interval / 4));
}
