//! Replaces exchanges one party of a call, and the rest stays (RFC 3891 §3, decision 75).
//!
//! An attended transfer exchanges the caller, also while its callees ring. A pick-up and a fetch
//! exchange what a caller waits for. The new party always comes through the hairpin.

use interface::identity::{Identity, LEAVES};
use interface::{CALLER, LegState, Why};
use servlet::EndReason;
use sip_message::{HeaderName, StatusCode, Uri};

use super::Chain;
use super::parties::Parties;
use super::splice::{Cut, NEW, OLD};
use super::transfer::order_of;
use crate::dialog::leg;
use crate::message::answer::{Answer, trimmed};
use crate::message::fields::kept_request;
use crate::query::named_dialog::EARLY_ONLY;
use crate::roles::third_party;
use crate::state::call::Call;
use crate::state::chain::{End, To};
use crate::state::client_transaction::Purpose;
use crate::state::media::OWN;
use crate::ua::cdr;
use crate::ua::invite::answered_elsewhere;

impl Chain<'_, '_> {
    /// Puts the caller `new` into the call of the leg that `uri` names.
    pub(super) fn take_replaces(&mut self, server_tx: u16, new: u16, uri: &Uri) {
        let Some(cut) = self.parties().cut_for(uri) else {
            return self.step.respond(server_tx, Answer::new(StatusCode::CALL_DOES_NOT_EXIST));
        };
        let is_hidden = self.step.call.crossing.hides_party();
        let is_taken = matches!(cut, Cut::Stays(stays) if self.parties().is_taken(stays, uri));
        if is_taken || self.exchange(cut, new).is_none() {
            return self.step.respond(server_tx, Answer::new(StatusCode::BUSY_HERE));
        }
        self.parties().introduce(new, is_hidden);
        let partner = self.all.find(To::Leg { leg: new });
        let partner = partner.and_then(|(at, name)| self.all.talks_with(at, &name));
        if let Some(partner) = partner {
            self.parties().meet(new, partner, is_hidden);
        }
        // The offer of the new party can go only to a partner that has a session already.
        if partner.is_none_or(|leg| self.step.call.crossing.confirmed_fork(leg).is_none())
            && let Some(served) = self.step.call.local.server_tx(server_tx)
            && let Some(invite) = served.request.as_ref().and_then(kept_request)
        {
            third_party::answer_here(self.step, server_tx, &invite, Answer::new(StatusCode::OK));
        }
        // The bill of a call that still rings begins with its answer.
        if self
            .all
            .find(To::Leg { leg: new })
            .is_some_and(|(at, _)| self.all.members[at].is_open(NEW))
            && let Some(leg) = self.step.call.crossing.leg_mut(new)
        {
            leg.answered_at = None;
        }
    }

    fn exchange(&mut self, cut: Cut, new: u16) -> Option<()> {
        let at = self.parties().splice(cut)?;
        let name = match cut {
            Cut::Stays(_) => NEW,
            Cut::Leaves(old) => {
                let rings = self.all.member(at).is_open(NEW);
                if rings {
                    self.parties().ring_on(at, old);
                }
                self.step.call.pass_place(old, new);
                self.step.end_leg(
                    old,
                    if rings { EndReason::Cancelled } else { EndReason::Ended },
                    None,
                );
                self.step.call.crossing.journal.explain_end(old, "transferred");
                CALLER
            }
        };
        let why = if self.all.member(at).is_open(OLD) { Why::Cancelled } else { Why::Application };
        self.cause = Some(answered_elsewhere());
        self.hang_up(at, OLD, why, None);
        self.cause = None;
        let end = End::calling(name, To::Leg { leg: new }, None);
        self.all.member(at).ends.push(End { state: LegState::Answered, ..end });
        self.all.member(at).links.push((CALLER.into(), NEW.into()));
        if name == NEW {
            self.answered(at, CALLER);
        }
        Some(())
    }
}

impl Parties<'_, '_> {
    fn cut_for(&self, uri: &Uri) -> Option<Cut> {
        let call = &*self.call;
        let mut named = call.leg_named_by(uri, &self.env.setting.secret)?;
        if uri.has_param(LEAVES) {
            if call.exchanges_caller(named, self.all, self.env.setting) {
                return Some(Cut::Leaves(named.id));
            }
            // A phone has answered since this call was read.
            named = call.crossing.leg(named.peer?)?;
        }
        let is_there = named.state != leg::LegState::Leaving && !named.is_opening_callee();
        is_there.then_some(Cut::Stays(named.id))
    }

    /// Whether somebody else was faster in taking a caller who has waited.
    fn is_taken(&self, caller: u16, uri: &Uri) -> bool {
        let is_waiting = self.call.crossing.confirmed_fork(caller).is_none();
        // A caller that is being picked up has no answer yet, but its application has.
        let member = self.all.find(To::Leg { leg: caller });
        let is_open = member.map_or(is_waiting, |(at, name)| self.all.members[at].is_open(&name));
        !is_open && (is_waiting || uri.has_param(EARLY_ONLY))
    }

    /// Lets callees and applications go on without the INVITE of `old`, as they do for a caller
    /// whom a menu has answered. The member `at` brings the call back if nobody takes it.
    fn ring_on(&mut self, at: usize, old: u16) -> Option<()> {
        let call = &mut *self.call;
        let served = call.local.open_invite_from(old)?;
        let server_tx = served.id;
        let invite = kept_request(served.request.as_ref()?)?;
        for client_tx in &mut call.local.client_txs {
            if client_tx.purpose == (Purpose::Relay { server_tx }) {
                client_tx.purpose = Purpose::Own;
            }
        }
        for first in self.all.members.iter_mut().filter_map(|member| member.first.as_mut()) {
            if first.server_tx == server_tx && first.answered.is_empty() {
                first.keep_answered(invite.clone());
            }
        }
        let mut refer = kept_request(&trimmed(&invite))?;
        Identity { is_barred: true, ..Identity::default() }.write(&mut refer.headers);
        refer.headers.set(HeaderName::ReferTo, format!("<{}>", invite.uri));
        let order = order_of(call.crossing.leg(old)?, &refer, self.env.setting)?;
        self.begin_transfer(at, &order);
        Some(())
    }
}

impl Call {
    /// Gives the verbs and the bill of the caller `old` to `new`, and parts `old` from its callees.
    fn pass_place(&mut self, old: u16, new: u16) -> Option<()> {
        let crossing = &mut self.crossing;
        if let Some(peer) = crossing.leg(old)?.peer {
            crossing.keep_remote_sdp(peer);
        }
        for leg in crossing.legs.iter_mut().filter(|leg| leg.id == old || leg.peer == Some(old)) {
            leg.peer = None;
            leg.keeps_origin = true;
        }
        for verb in crossing.sound.iter_mut().flat_map(|sound| &mut sound.doings) {
            if verb.leg == Some(old) && verb.member != OWN && !verb.is_stopped {
                verb.leg = Some(new);
            }
        }
        cdr::continue_with(crossing, old, new);
        crossing.journal.dials_for = crossing.leg(new)?.identity()?.conversation;
        crossing.journal.newcomer = Some(new);
        Some(())
    }
}
