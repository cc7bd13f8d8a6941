//! `end`, `next` and a linked `dial` wait for the prompts that the same step has named before them,
//! as in "goodbye" and "this call is recorded".

use interface::{CALLER, NEXT, Refused, Reply, Target, Why};
use sip_message::StatusCode;
use vocab::Instant;

use super::Chain;
use super::actions::Hearing;
use super::dial::Plan;
use super::scope::Scope;
use crate::message::answer::Answer;
use crate::roles::proxy::hang_up;
use crate::state::chain::{End, To};
use crate::state::media::{Doing, Kind, RINGBACK};

impl Scope<'_> {
    pub(super) fn has_prompted(&self, leg: &str) -> bool {
        let member = &self.all.members[self.at];
        self.did.prompted.iter().any(|it| it == leg)
            && !member.is_built_in()
            && !member.is_calling(leg)
    }

    /// Lets the leg `dialled` wait, if it was dialled after prompts to its new partner.
    pub(super) fn defer_dial(&mut self, dialled: &str, partner: &str) -> bool {
        let Some(late) = self.did.late_dials.iter().find(|late| late.leg == dialled) else {
            return false;
        };
        if late.prompted.iter().all(|leg| leg != partner) || !self.has_prompted(partner) {
            return false;
        }
        let member = self.all.member(self.at);
        // An answer would cancel the phones that ring for this caller already.
        if member.is_open(partner) && !member.partners(partner).is_empty() {
            return false;
        }
        if let Some(end) = member.end_mut(dialled)
            && let Some(until) = end.until.take()
        {
            end.deferred = serde_json::to_vec(&late.to).expect("a target is plain data").into();
            end.deferred_ring = until.since(self.env.now);
        }
        true
    }

    /// A caller who was answered only for a prompt hears ringing after it, unless it has music.
    pub(super) fn add_ringback(&mut self) -> Result<(), Refused> {
        if self.all.doings(self.at, self.crossing).any(|it| it.repeats && it.name == CALLER) {
            return Ok(());
        }
        let ringing = Doing::of(Kind::Play, CALLER.into(), RINGBACK.into());
        self.verb(Doing { repeats: true, is_ringback: true, ..ringing })
    }
}

impl End {
    /// Gives the target that has waited for prompts. Its time to ring begins now.
    fn take_deferred(&mut self, now: Instant) -> Option<Target> {
        self.until = Some(now + std::mem::take(&mut self.deferred_ring));
        serde_json::from_slice(&std::mem::take(&mut self.deferred)).ok()
    }
}

impl Hearing<'_, '_, '_> {
    pub(super) fn next(&mut self, leaves: bool) -> Result<(), Refused> {
        let member = &self.chain.all.members[self.at];
        let waits = member.is_open(CALLER) && member.partners(CALLER).is_empty();
        if !(waits && self.scope().has_prompted(CALLER)) || self.chain.step.call.is_emergency() {
            return self.give_away(Plan::Next { leaves });
        }
        self.answer(CALLER, &Reply::new(200))?;
        self.give_away(Plan::AfterPrompts)?;
        self.scope().add_ringback()
    }

    pub(super) fn end_all(&mut self) {
        let at = self.at;
        self.chain.blame(at);
        self.chain.all.member(at).stop_timers(&[]);
        for leg in self.chain.all.member(at).leg_names() {
            if self.scope().has_prompted(&leg) {
                self.chain.all.member(at).is_ending = true;
            } else {
                self.chain.end_by_order(at, &leg, "end");
            }
        }
        if let Some(route) = self.chain.all.member(at).proxies {
            // The proxy reports to the applications in the record.
            let Chain { step, all, .. } = &mut *self.chain;
            std::mem::swap(all, &mut step.call.crossing.chain);
            hang_up::all(step, servlet::EndReason::Ended, |it| it.route == Some(route));
            std::mem::swap(all, &mut step.call.crossing.chain);
        }
    }
}

impl Chain<'_, '_> {
    pub(super) fn end_by_order(&mut self, at: usize, leg: &str, action: &str) {
        self.blame(at);
        let reason = format!("the application {} has said `{action}`", self.all.members[at].name);
        self.because(reason, |chain| chain.hang_up(at, leg, Why::Application, None));
    }

    /// Does one thing that has waited for prompts; `false` if there is none.
    pub(super) fn go_on_after_prompts(&mut self) -> bool {
        for at in 0..self.all.members.len() {
            let member = &self.all.members[at];
            let is_quiet = |leg: &str| {
                let mut doings = self.all.doings(at, &self.step.call.crossing);
                !doings.any(|it| it.is_prompt() && !it.is_stopped && it.name == leg)
            };
            if let Some(end) = member.ends.iter().find(|it| member.is_ending && is_quiet(&it.name))
            {
                self.end_by_order(at, &end.name.clone(), "end");
                return true;
            } else if member.end(NEXT).is_some_and(|it| it.to == To::Planned) && is_quiet(CALLER) {
                self.carry_out(at, NEXT, Plan::Next { leaves: false });
                return true;
            }
            let is_due = |end: &End| {
                !end.deferred.is_empty() && member.partners(&end.name).iter().all(|it| is_quiet(it))
            };
            if let Some(index) = member.ends.iter().position(is_due) {
                let name = member.ends[index].name.clone();
                let target = self.all.members[at].ends[index].take_deferred(self.step.env.now);
                let crossing = &self.step.call.crossing;
                let setting = self.step.env.setting;
                match target.and_then(|to| self.all.plan_dial(at, &to, crossing, setting).ok()) {
                    Some(plan) => self.carry_out(at, &name, plan),
                    None => self.failed(at, &name, Answer::new(StatusCode::SERVER_INTERNAL_ERROR)),
                }
                return true;
            }
            self.all.member(at).is_ending &= !member.ends.is_empty();
        }
        false
    }
}
