//! A peer's BYE is answered at once, unless the other leg may demand credentials for it.
//!
//! §15.1.2 of RFC 3261 has a BYE answered with a 2xx, whatever the other leg says. But a carrier
//! that challenges requests challenges the BYE, too, and only the peer that hangs up has the
//! password. After a 2xx that peer would be gone, and the carrier would keep the call. So where the
//! other leg was seen to ask for credentials, in this call or for an earlier BYE, its answer is
//! awaited for a moment, and a challenge is passed on.

use std::time::Duration;

use servlet::EndReason;
use sip_message::{Method, Request, Response, StatusCode};

use crate::dialog::Dialog;
use crate::dialog::leg::{Leg, LegState};
use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind};
use crate::message::answer::Answer;
use crate::message::fields::{has_credentials, is_challenge};
use crate::query::Known;
use crate::setting::Env;
use crate::state::client_transaction::{ClientTransaction, Purpose};
use crate::state::local::Local;
use crate::stepper::Stepper;

/// In units of T1: after this the peer that hung up is answered all the same.
const PATIENCE: u32 = 4;

impl Known<'_> {
    /// Whether the answer to this BYE is the other leg's to give.
    pub(crate) fn is_passed_first(&self, peer: Option<u16>, bye: &Request) -> bool {
        let peer = peer.and_then(|peer| self.call.crossing.leg(peer));
        peer.is_some_and(|peer| {
            peer.state == LegState::Confirmed
                && self.call.local.open_invite_from(peer.id).is_none()
                && (peer.is_challenging
                    || has_credentials(&bye.headers)
                    || self.challenges_byes(peer))
        })
    }

    fn challenges_byes(&self, leg: &Leg) -> bool {
        let hosts = &self.setting.bye_challengers;
        let to =
            |dialog: &Dialog| dialog.reach(&self.along_dialog(leg, dialog, Method::Bye, 0, 0)?.1);
        !hosts.is_empty()
            && leg.dialogs.first().and_then(to).is_some_and(|to| hosts.contains(&to.to_string()))
    }
}

impl ClientTransaction {
    /// Reports the challenge of a BYE that nobody can answer, so that the next BYEs wait for
    /// theirs.
    pub(crate) fn report_challenged_bye(
        &self,
        status: StatusCode,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) {
        if is_challenge(status) && *self.method() == Method::Bye && self.purpose == Purpose::Ending
        {
            let host = self.request().to.to_string();
            effects.push(Notice::effect("", env.key, NoticeKind::ByeChallenged, host));
        }
    }
}

impl Local {
    /// For how long a BYE that was passed first goes without an answer.
    pub(crate) fn bound_bye(&mut self, server_tx: u16, env: &Env<'_>) {
        let patience: Duration = env.setting.timers.t1 * PATIENCE;
        let answer_at = env.now + patience;
        if let Some(server_tx) = self.server_tx_mut(server_tx) {
            server_tx.deferred_until = Some(answer_at);
        }
    }
}

impl Stepper<'_> {
    /// The other leg's answer to a BYE that was passed first. A challenge is for the one who hung
    /// up: the call goes on until he comes with the password.
    pub(crate) fn on_answer_to_bye(&mut self, index: usize, server_tx: u16, response: &Response) {
        if response.status.is_provisional() {
            return;
        }
        let leg = self.call.local.client_txs[index].leg;
        if is_challenge(response.status) && self.call.crossing.leg(leg).is_some() {
            self.call.crossing.note_challenging(leg);
            let answer = self.call.crossing.relayed_answer(None, response, &self.env);
            return self.respond(server_tx, answer);
        }
        self.hang_up(server_tx);
    }

    /// Answers a BYE, and forgets both legs: the other one has had its BYE.
    pub(crate) fn hang_up(&mut self, server_tx: u16) {
        let leg = self.call.local.server_tx(server_tx).and_then(|server_tx| server_tx.leg);
        self.respond(server_tx, Answer::new(StatusCode::OK));
        let Some(leg) = leg else { return };
        let peer = self.call.crossing.leg(leg).and_then(|leg| leg.peer);
        for id in [Some(leg), peer].into_iter().flatten() {
            self.detach(id, StatusCode::REQUEST_TERMINATED);
            self.forget_leg(id, EndReason::Bye);
        }
    }
}
