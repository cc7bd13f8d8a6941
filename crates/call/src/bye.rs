//! A peer's BYE is answered at once, unless the other leg may demand credentials for it.
//!
//! §15.1.2 of RFC 3261 has a BYE answered with a 2xx, whatever the other leg says. But a carrier
//! that challenges requests challenges the BYE, too, and only the peer that hangs up has the
//! password. After a 2xx that peer would be gone, and the carrier would keep the call. So where the
//! other leg was seen to ask for credentials, in this call or for an earlier BYE, its answer is
//! awaited for a moment, and a challenge is passed on.

use std::time::Duration;

use servlet::EndReason;
use sip_message::{HeaderName, Headers, Method, Request, Response, StatusCode};

use crate::compose::Answer;
use crate::crossing::{Dialog, Leg, LegState};
use crate::local::Purpose;
use crate::step::{Known, Stepper};
use crate::{Destination, Notice, NoticeKind};

/// In units of T1: after this the peer that hung up is answered all the same.
const PATIENCE: u32 = 4;

/// Whether a message carries credentials for somebody beyond us.
pub(crate) fn has_credentials(headers: &Headers) -> bool {
    headers.contains(&HeaderName::Authorization)
        || headers.contains(&HeaderName::ProxyAuthorization)
}

/// Whether a response asks for credentials.
pub(crate) fn is_challenge(status: StatusCode) -> bool {
    status == StatusCode::UNAUTHORIZED || status == StatusCode::PROXY_AUTHENTICATION_REQUIRED
}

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
            && leg.dialogs.first().and_then(to).is_some_and(|to| hosts.contains(&host_of(&to)))
    }
}

/// Reports the challenge of a BYE that nobody can answer, so that the next BYEs wait for theirs.
pub(crate) fn on_refusal(step: &mut Stepper<'_>, index: usize, status: StatusCode) {
    let Some(asking) = step.call.local.askings.get(index) else { return };
    if is_challenge(status) && *asking.method() == Method::Bye && asking.purpose == Purpose::Ending
    {
        let host = host_of(&asking.request().to);
        step.effects.push(Notice::effect("", step.call.key, NoticeKind::ByeChallenged, host));
    }
}

fn host_of(to: &Destination) -> String {
    match to {
        Destination::Peer(peer) => peer.addr.to_string(),
        Destination::Host { name, .. } => String::from_utf8_lossy(name).into_owned(),
    }
}

impl Stepper<'_> {
    /// Notes that the peer of a leg asks for credentials: requests of ours cannot satisfy it.
    pub(crate) fn note_challenging(&mut self, leg: u16) {
        if let Some(leg) = self.call.crossing.leg_mut(leg) {
            leg.is_challenging = true;
        }
    }

    /// For how long a BYE that was passed first goes without an answer.
    pub(crate) fn bound_bye(&mut self, serving: u16) {
        let patience: Duration = self.setting.timers.t1 * PATIENCE;
        let answer_at = self.now + patience;
        if let Some(serving) = self.call.local.serving_mut(serving) {
            serving.deferred_until = Some(answer_at);
        }
    }

    /// The other leg's answer to a BYE that was passed first. A challenge is for the one who hung
    /// up: the call goes on until he comes with the password.
    pub(crate) fn on_answer_to_bye(&mut self, index: usize, serving: u16, response: &Response) {
        if response.status.is_provisional() {
            return;
        }
        let leg = self.call.local.askings[index].leg;
        if is_challenge(response.status) && self.call.crossing.leg(leg).is_some() {
            self.note_challenging(leg);
            let answer = self.relayed_answer(None, response);
            return self.respond(serving, answer);
        }
        self.hang_up(serving);
    }

    /// Answers a BYE, and forgets both legs: the other one has had its BYE.
    pub(crate) fn hang_up(&mut self, serving: u16) {
        let leg = self.call.local.serving(serving).and_then(|serving| serving.leg);
        self.respond(serving, Answer::new(StatusCode::OK));
        let Some(leg) = leg else { return };
        let peer = self.call.crossing.leg(leg).and_then(|leg| leg.peer);
        for id in [Some(leg), peer].into_iter().flatten() {
            self.detach(id, StatusCode::REQUEST_TERMINATED);
            self.forget_leg(id, EndReason::Bye);
        }
    }
}

/// What a request that still waits is told when its leg ends.
pub(crate) fn answer_at_the_end(method: &Method, status: StatusCode) -> StatusCode {
    match matches!(method, Method::Bye | Method::Prack) {
        true => StatusCode::OK,
        false => status,
    }
}
