//! Passes ringing, answers, failures and ends of legs along the links of a chain.
//!
//! The linked legs change at once, even while an application's HTTP server is being asked. The
//! application gets the events later.

use bytes::Bytes;
use interface::identity::TRANSFER;
use interface::protocol::Happened;
use interface::{CALLER, LegState, NEXT, Why};
use servlet::EndReason;
use sip_message::{HeaderName, StatusCode};

use super::Chain;
use crate::io::outside::NoticeKind;
use crate::message::answer::{Answer, rank};
use crate::message::header_rules;
use crate::roles::third_party;
use crate::setting::Env;
use crate::state::chain::{Applications, Failure, OpenKind, To, Waiting};
use crate::ua::cdr;
use crate::ua::invite::answered_elsewhere;

pub(super) fn why_of(reason: EndReason) -> Why {
    match reason {
        EndReason::Bye => Why::HungUp,
        EndReason::Cancelled => Why::Cancelled,
        EndReason::Failed(_) => Why::Failed,
        EndReason::Expired => Why::Expired,
        EndReason::Lost => Why::Lost,
        EndReason::Ended => Why::Application,
    }
}

fn reason_of(why: Why) -> EndReason {
    match why {
        Why::HungUp | Why::OtherHungUp => EndReason::Bye,
        Why::Cancelled => EndReason::Cancelled,
        Why::Expired => EndReason::Expired,
        Why::Lost => EndReason::Lost,
        Why::Failed | Why::Application => EndReason::Ended,
        _ => EndReason::Ended,
    }
}

/// The reason as the other side of a link sees it.
pub(super) fn mirrored(why: Why) -> Why {
    match (why == Why::HungUp, why == Why::OtherHungUp) {
        (true, _) => Why::OtherHungUp,
        (_, true) => Why::HungUp,
        (false, false) => why,
    }
}

impl Applications {
    pub(super) fn ringing(&mut self, at: usize, name: &str, env: &Env<'_>) {
        let end = self.member(at).end_mut(name).filter(|end| end.state == LegState::Calling);
        let Some(end) = end else { return };
        end.state = LegState::Ringing;
        let to = end.to;
        if name != CALLER {
            self.queue(at, Happened::Ringing { leg: name.into() }, env);
            if self.member(at).partners(name) == [CALLER] {
                self.ringing(at, CALLER, env);
            }
        } else if let Some((before, name)) = self.across(at, to) {
            self.ringing(before, &name, env);
        }
    }
}

impl Chain<'_, '_> {
    pub(super) fn answered(&mut self, at: usize, name: &str) {
        let end = self.all.member(at).end_mut(name).filter(|end| end.state != LegState::Answered);
        let Some(end) = end else { return };
        (end.state, end.until) = (LegState::Answered, None);
        let to = end.to;
        self.all.member(at).failure = None;
        if name == CALLER {
            let (salt, leg) = (
                self.step.call.crossing.salt,
                self.all.cdr_leg(at, &self.step.call.crossing).unwrap_or_default(),
            );
            self.all.member(at).answered_as = u64::from(salt) << 16 | u64::from(leg);
            self.cancel_partners(at, CALLER);
            if let Some((before, name)) = self.all.across(at, to) {
                self.answered(before, &name);
            }
            return;
        }
        if self.all.members[at].name == TRANSFER {
            self.parties().on_transfer_answered(at, name);
        }
        self.all.queue(at, Happened::Answered { leg: name.into() }, &self.step.env);
        self.cause = Some(answered_elsewhere());
        for partner in self.all.member(at).partners(name) {
            self.cancel_partners(at, &partner);
            if partner == CALLER {
                self.answered(at, CALLER);
            }
        }
        self.cause = None;
    }

    /// Cancels the legs that ring for this one.
    pub(super) fn cancel_partners(&mut self, at: usize, name: &str) {
        for partner in self.all.member(at).partners(name) {
            if self.all.member(at).is_calling(&partner) {
                self.hang_up(at, &partner, Why::Cancelled, None);
            }
        }
    }

    /// A dialled leg was not answered. The application decides what follows.
    pub(super) fn failed(&mut self, at: usize, name: &str, answer: Answer) {
        let (status, by) = (answer.status.code(), cdr::refused_by(self.step));
        let until = self.step.env.now + self.step.env.setting.timers.ring_max;
        // Two legs that were dialled for each other fail together.
        if self.all.member(at).is_calling(name) {
            self.cancel_partners(at, name);
        }
        let member = self.all.member(at);
        member.remove(name);
        let is_best = member.failure.as_ref().is_none_or(|best| rank(status) <= rank(best.status));
        if is_best {
            member.failure = Some(Failure::of(answer, by));
        }
        if let Some(waits) = member.end_mut(CALLER).and_then(|end| end.until.as_mut()) {
            *waits = until;
        }
        self.all.queue(at, Happened::Failed { leg: name.into(), status }, &self.step.env);
    }

    /// A leg has ended from its far side, and takes the legs with it that have no other link.
    pub(super) fn gone(&mut self, at: usize, name: &str, why: Why) {
        let partners = self.all.member(at).partners(name);
        self.all.member(at).remove(name);
        let ended = self.all.members[at].ended(name, why, self.reason.as_deref());
        self.all.queue(at, ended, &self.step.env);
        for partner in partners {
            let member = self.all.member(at);
            if member.partners(&partner).is_empty() && !member.keeps(&partner) {
                let reason = "its linked leg has ended, and `link` did not `keep` it".into();
                self.because(reason, |chain| chain.hang_up(at, &partner, mirrored(why), None));
            }
        }
    }

    /// Ends a leg from this side. A caller that waits gets `answer`.
    pub(super) fn hang_up(&mut self, at: usize, name: &str, why: Why, answer: Option<Answer>) {
        let is_refusal = name == CALLER && self.all.member(at).is_open(CALLER);
        if is_refusal {
            self.cancel_partners(at, CALLER);
        }
        let Some(end) = self.all.member(at).remove(name) else { return };
        let ended = self.all.members[at].ended(name, why, self.reason.as_deref());
        let ended = Waiting::new(ended, &self.step.env);
        // A caller that has waited too long takes the other legs with it.
        let is_own = !is_refusal || end.to == To::Request || why == Why::Application;
        self.all.member(at).waiting.push(Waiting { is_own, ..ended });
        if !is_refusal {
            return self.release(at, end.to, why, answer.as_ref());
        }
        let mut answer = answer.unwrap_or(Answer::new(StatusCode::TEMPORARILY_UNAVAILABLE));
        header_rules::apply(&self.all.member(at).edits_of(CALLER), &mut answer.headers);
        if let Some((before, name)) = self.all.across(at, end.to) {
            self.failed(before, &name, answer);
        } else if let Some(first) = &self.all.members[at].first {
            self.step.respond(first.server_tx, answer);
            // The caller's leg ends now, while it is known who ended it.
            self.step.tell_ended();
        }
    }

    fn release(&mut self, at: usize, to: To, why: Why, answer: Option<&Answer>) {
        match to {
            To::Leg { leg } => {
                third_party::refuse_relayed(self.step, leg);
                self.step.end_leg(leg, reason_of(why), self.cause.as_ref());
            }
            To::Member { .. } => {
                if let Some((other, name)) = self.all.across(at, to) {
                    // The links of one application mean nothing to the author of another one.
                    let own = self.reason.take_if(|_| why != Why::Application);
                    self.gone(other, &name, mirrored(why));
                    self.reason = self.reason.take().or(own);
                }
            }
            To::Servlet { server_tx } => {
                if let Some(server_tx) = self.step.call.local.server_tx_mut(server_tx) {
                    (server_tx.is_deferred, server_tx.deferred_until) = (false, None);
                }
            }
            To::Subscription { leg } => self.release_subscription(leg, answer),
            To::Planned | To::Request => {}
        }
    }

    /// Ends all legs of an application.
    pub(super) fn hang_up_all(&mut self, at: usize, why: Why, mut answer: Option<Answer>) {
        for name in self.all.member(at).leg_names() {
            let answer = answer.take_if(|_| name == CALLER);
            self.hang_up(at, &name, why, answer);
        }
    }

    /// After a leg has failed or ended, the others end unless they have something to wait for.
    pub(super) fn end_leftovers(&mut self, at: usize, why: Why, may_ring: bool, after: &str) {
        let member = &self.all.members[at];
        let rings = member.ends.iter().any(|end| member.is_calling(&end.name));
        let hears_more = member.waiting.iter().any(|waiting| {
            matches!(
                waiting.event,
                Happened::Failed { .. } | Happened::Answered { .. } | Happened::Replied { .. }
            )
        });
        let waits = may_ring
            && (rings
                || hears_more
                || self.all.awaits_verb(at, &self.step.call.crossing)
                || self.all.has_open(at, OpenKind::Ask));
        if waits || member.is_ending || !member.links.is_empty() {
            return;
        }
        let reason = format!("{after}, and the step after that did not hold, dial, link or play");
        if !member.is_built_in() && member.ends.iter().any(|it| it.state == LegState::Answered) {
            self.notice(at, NoticeKind::LeftOver, &format!("an answered leg is ended: {reason}"));
        }
        let failure = self.all.member(at).failure.take();
        if let Some(failure) = failure.as_ref().filter(|_| why == Why::Failed) {
            self.step.ended_by = failure.by.clone();
        }
        let answer = failure.and_then(Failure::into_answer);
        self.because(reason, |chain| chain.hang_up_all(at, why, answer));
    }

    /// Parts two applications that are left with each other, without a phone and with nothing to
    /// wait for: no event would ever end their record.
    pub(super) fn end_without_phones(&mut self) -> bool {
        let members = &self.all.members;
        let is_dead = self.step.call.crossing.legs.is_empty()
            && members.iter().all(|member| member.timers.is_empty() && member.waiting.is_empty())
            && self.all.questions.iter().all(|open| open.kind == OpenKind::Tell);
        let left =
            members.iter().position(|it| is_dead && it.end(NEXT).is_some() && !it.is_open(NEXT));
        left.map(|at| self.hang_up(at, NEXT, Why::Lost, None)).is_some()
    }

    pub(super) fn waited_too_long(&mut self, at: usize, name: &str) {
        let again = self.step.env.now + self.step.env.setting.timers.ring_max;
        let is_linked = !self.all.member(at).partners(name).is_empty();
        let Some(end) = self.all.member(at).end_mut(name) else { return };
        let timeout = Answer::new(StatusCode::REQUEST_TIMEOUT);
        match end.to {
            To::Leg { leg } if name != CALLER => {
                self.step.end_leg(leg, EndReason::Failed(timeout.status), None);
                self.failed(at, name, timeout);
            }
            // Its transaction has given up by itself, and a 408 would come too late (RFC 4320).
            To::Request => self.gone(at, name, Why::Lost),
            // The legs that ring for it have limits of their own.
            To::Leg { .. } | To::Member { .. } if is_linked => end.until = Some(again),
            To::Leg { .. }
            | To::Member { .. }
            | To::Subscription { .. }
            | To::Servlet { .. }
            | To::Planned => {
                self.hang_up(at, name, Why::Failed, Some(timeout));
            }
        }
    }
}

impl Failure {
    fn of(answer: Answer, by: Bytes) -> Self {
        let Answer { status, reason, headers, body, .. } = answer;
        let lines = headers.iter();
        let lines = lines.map(|(name, value)| (name.as_bytes().to_vec().into(), value.clone()));
        Self { status: status.code(), reason, headers: lines.collect(), body, by }
    }

    fn into_answer(self) -> Option<Answer> {
        let mut answer = Answer::new(StatusCode::new(self.status)?);
        for (name, value) in self.headers {
            answer.headers.push(HeaderName::parse(&name), value);
        }
        Some(Answer { reason: self.reason, body: self.body, ..answer })
    }
}
