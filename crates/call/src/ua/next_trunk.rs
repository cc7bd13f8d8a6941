//! Tries the next trunk when one has failed (decision 59).
//!
//! Each attempt is a leg of its own, with its own Call-ID, early dialogs and media. It takes the
//! place of the leg before it, so applications see one callee. Whatever an abandoned carrier says
//! later finds no leg: its ringing is cancelled, and its answer gets ACK and BYE.

use std::collections::BTreeSet;

use servlet::{EndReason, Side};
use sip_message::{HeaderName, Response, StatusCode};

use crate::dialog::leg::Leg;
use crate::dialog::{Dialog, FORKS_APART};
use crate::io::outside::NoticeKind;
use crate::message::fields::{is_unreached, kept_request, tagged, untagged};
use crate::message::routing::Outgoing;
use crate::outgoing::{Launch, trunk, walk};
use crate::setting::{Env, Setting};
use crate::state::chain::To;
use crate::state::client_transaction::{ClientMachine, ClientTransaction, Purpose};
use crate::state::crossing::Crossing;
use crate::stepper::Stepper;

/// How an attempt has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// The carrier has refused the call with this status.
    Refused(StatusCode),
    /// The carrier has said nothing, or nothing but 100.
    Silent,
    /// The callee has rung for too long.
    Unanswered,
    /// The INVITE has not reached the carrier: the trunk is full, or has no address or no relay.
    Unsent,
}

impl Failure {
    /// `is_heard` is false for a response that the call has given to itself.
    pub(crate) fn of(response: &Response, is_heard: bool) -> Self {
        if is_heard && !is_unreached(response) {
            Self::Refused(response.status)
        } else {
            Self::Unsent
        }
    }

    /// Whether another carrier could do better. It could not if the callee is busy or away.
    fn is_of_carrier(self, leg: &Leg, setting: &Setting) -> bool {
        let status = match self {
            Self::Silent | Self::Unsent => return true,
            Self::Unanswered => return false,
            Self::Refused(status) => status.code(),
        };
        // Carriers also say 403 and 408 for a callee who has rejected the call, or let it ring.
        if leg.has_rung() && matches!(status, 403 | 408) {
            return false;
        }
        let trunk = trunk::named(setting, leg.trunk.as_bytes());
        trunk.is_some_and(|trunk| trunk.outbound.move_on.contains(&status))
    }

    /// The status that the end of the attempt is told with, and who has decided it.
    fn end(self) -> (StatusCode, &'static str) {
        match self {
            Self::Refused(status) => (status, "callee"),
            Self::Silent | Self::Unanswered => (StatusCode::REQUEST_TIMEOUT, "rehome"),
            Self::Unsent => (StatusCode::SERVICE_UNAVAILABLE, "rehome"),
        }
    }

    /// The word for the log.
    fn word(self) -> String {
        match self {
            Self::Refused(status) => status.code().to_string(),
            Self::Silent => "silent".into(),
            Self::Unanswered => "unanswered".into(),
            Self::Unsent => "unavailable".into(),
        }
    }
}

impl Stepper<'_> {
    /// The request of this index has failed. Returns the leg that tries another trunk in its place,
    /// in which case nobody hears of the failure.
    pub(crate) fn try_next_trunk(&mut self, index: usize, failure: Failure) -> Option<u16> {
        let failed = &self.call.local.client_txs[index];
        let ClientTransaction { leg: old, purpose, .. } = *failed;
        let is_wanted = matches!(purpose, Purpose::Relay { .. } | Purpose::Own);
        if !is_wanted || !failed.is_invite() || failed.is_in_dialog || failed.is_barred {
            return None;
        }
        let leg = self.call.crossing.leg(old).filter(|leg| leg.is_opening_callee())?;
        if failure.is_of_carrier(leg, self.env.setting) {
            let why = failure.word();
            leg.count_attempt(NoticeKind::TrunkFailed, &why, &self.env, &mut self.effects);
        } else if !leg.walk.as_ref()?.is_emergency {
            return None;
        }
        let (next, mut outgoing) =
            self.call.crossing.next_attempt(old, failure, self.dead_trunks, &self.env)?;

        let (status, by) = failure.end();
        self.call.crossing.journal.note_end(old, EndReason::Failed(status), by.as_bytes());
        let abandoned = self.call.attempts_of(old);
        self.detach(old, StatusCode::REQUEST_TERMINATED);
        for index in abandoned {
            if let ClientMachine::Invite(machine) = &mut self.call.local.client_txs[index].machine {
                machine.rest();
            }
            self.cancel(index, None);
        }

        let leg = next.id;
        let Dialog { fork, local_tag, local_cseq: cseq, .. } = next.dialogs[0];
        let branch = self.call.fresh_branch();
        let tag = self.known().tag(next.site, local_tag);
        let invite = &mut outgoing.request;
        invite.headers.set(HeaderName::Via, self.known().via(branch));
        invite.headers.set(HeaderName::From, tagged(&next.local, tag.as_bytes()));
        invite.headers.set(HeaderName::CallId, self.known().call_id(&next));
        self.call.crossing.replace_callee(old, next);
        invite.body = self.call.crossing.pass_body(leg, &invite.headers, &invite.body, &self.env);
        self.launch(Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog: false });
        Some(leg)
    }
}

impl Crossing {
    /// The leg and the INVITE for the trunk that follows that of the leg `old`, if there is one.
    fn next_attempt(
        &mut self,
        old: u16,
        failure: Failure,
        dead: &BTreeSet<String>,
        env: &Env<'_>,
    ) -> Option<(Leg, Outgoing)> {
        let mut walk = self.leg_mut(old)?.walk.take()?;
        let trunk = walk.take_next(dead, env.setting)?;
        let id = self.fresh_ordinal();
        let tag = self.fresh_ordinal();
        let old = self.leg(old)?;
        walk.awaits_service = false;
        walk.silent_at = None;
        // A short outage of our own must not cost an emergency call its best carrier.
        let may_requeue = walk.is_emergency && !walk.has_requeued && !old.trunk.is_empty();
        if failure == Failure::Silent && may_requeue {
            walk.spare.push(old.trunk.clone().into());
            walk.has_requeued = true;
        }
        let outgoing = walk::through(&trunk, kept_request(&walk.invite)?);
        let headers = &outgoing.request.headers;
        let addresses = (untagged(headers.parsed_from()?), untagged(headers.parsed_to()?));
        let dialog = Dialog {
            // A caller takes a second SDP answer only in another early dialog (RFC 3261 §13.2.1).
            fork: if old.peer.is_some() { id.wrapping_mul(FORKS_APART) } else { 0 },
            local_cseq: headers.cseq().ok()?.number,
            ..Dialog::begin(tag, outgoing.request.uri.as_bytes().clone())
        };
        let next = Leg {
            dialogs: vec![dialog],
            walk: Some(walk),
            peer: old.peer,
            cdr: old.cdr.clone(),
            paid: old.paid.clone(),
            edits: old.edits.clone(),
            is_steered: old.is_steered,
            hides_caller: old.hides_caller,
            is_routed: old.is_routed,
            keeps_origin: old.keeps_origin,
            ..Leg::open(id, env.setting.here, Side::Uac, old.application, addresses)
        };
        Some((next, outgoing))
    }

    /// Gives the caller and the applications of the leg `old` another callee.
    fn replace_callee(&mut self, old: u16, next: Leg) {
        for caller in self.legs.iter_mut().filter(|leg| leg.peer == Some(old)) {
            caller.peer = Some(next.id);
        }
        let ends = self.chain.members.iter_mut().flat_map(|member| &mut member.ends);
        for end in ends.filter(|end| end.to == To::Leg { leg: old }) {
            end.to = To::Leg { leg: next.id };
        }
        self.remove_leg(old);
        self.legs.push(next);
    }
}
