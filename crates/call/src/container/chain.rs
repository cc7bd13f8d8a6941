//! The applications of a call, as a chain: each has legs with names, and the leg `next` of one is
//! the leg `caller` of the one behind it (decision 22).
//!
//! Only the outer legs of a chain speak SIP. The rest of this crate reports what happened to them
//! as [`News`]. At the end of a step, [`run`] turns the news into events, lets the applications
//! hear them, and then connects the phones as the links of the applications say.

mod actions;
mod answered_caller;
mod begin;
mod dial;
mod events;
mod exchange;
mod hairpin;
mod introduction;
mod legs;
mod liability;
mod media_verbs;
mod notes;
mod numbers;
mod parties;
mod prompts;
mod publishing;
mod questions;
mod scope;
mod speech;
mod splice;
mod status;
mod subscriptions;
#[cfg(test)]
mod tests;
mod told;
mod transfer;

use std::collections::BTreeMap;

use bytes::Bytes;
use interface::protocol::Happened;
use interface::{CALLER, LegState, Why};
use servlet::EndReason;
use sip_message::{Method, Request, StatusCode};

use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::io::outside::{CallId, Notice, NoticeKind};
use crate::message::answer::Answer;
use crate::roles::third_party;
use crate::setting::Env;
use crate::state::chain::{self, Applications, To};
use crate::state::client_transaction::Purpose;
use crate::state::crossing::Crossing;
use crate::state::news::News;
use crate::stepper::Stepper;
use crate::ua::cdr;

/// The work on the applications of a call. Members are named by their index, and none is removed
/// before the work is over.
struct Chain<'s, 'a> {
    step: &'s mut Stepper<'a>,
    /// Taken out of the call meanwhile.
    all: Applications,
    /// How many events each member has heard in this step.
    heard: BTreeMap<usize, usize>,
    /// What the legs that are cancelled at the moment are told as the reason.
    cause: Option<Request>,
    /// What the applications are told about the legs that end at the moment.
    reason: Option<String>,
}

/// Works off the news of a step, and whatever follows from it.
pub(crate) fn run(step: &mut Stepper<'_>) {
    step.tell_ended();
    if step.news.is_empty() && step.call.crossing.chain.members.is_empty() {
        return;
    }
    let all = std::mem::take(&mut step.call.crossing.chain);
    let mut chain = Chain { step, all, heard: BTreeMap::new(), cause: None, reason: None };
    loop {
        chain.step.tell_ended();
        if let Some(news) = chain.step.news.pop_front() {
            chain.on_news(news);
        } else if !chain.hear_one() && !chain.go_on_after_prompts() {
            chain.all.aim_verbs(&mut chain.step.call.crossing.sound);
            let wanted = chain.all.wanted_links(&mut chain.step.call.crossing, &chain.step.env);
            third_party::connect(chain.step, &wanted);
            chain.step.tell_ended();
            if chain.step.news.is_empty() && !chain.end_without_phones() {
                break;
            }
        }
    }
    chain.all.aim_verbs(&mut chain.step.call.crossing.sound);
    chain.all.stop_recordings_in_emergency(&mut chain.step.call.crossing);
    let Chain { step, mut all, .. } = chain;
    for member in &mut all.members {
        // An older engine ends a proxied call without a word to its application.
        let proxied = &step.call.crossing.proxied;
        member.proxies.take_if(|route| proxied.iter().all(|it| it.route != Some(*route)));
    }
    all.forget_idle(step.call.crossing.sound.as_ref().map_or(&[], |sound| &sound.doings));
    step.call.crossing.chain = all;
}

impl Chain<'_, '_> {
    fn on_news(&mut self, news: News) -> Option<()> {
        match news {
            News::Begins { server_tx, request } => self.begin(server_tx, &request),
            News::Ringing { leg } => {
                let (at, name) = self.all.find(To::Leg { leg })?;
                self.all.ringing(at, &name, &self.step.env);
                self.parties().on_ringing(leg);
            }
            News::Answered { leg } => {
                let (at, name) = self.all.find(To::Leg { leg })?;
                self.answered(at, &name);
                self.parties().meet_newcomer(leg);
            }
            // The transfer then fails, because its offer comes with this news.
            News::Replaced { leg } if self.all.is_personal(leg, self.step.env.setting) => {
                self.step.end_leg(leg, EndReason::Ended, None);
            }
            News::Replaced { leg } => {
                let is_hidden = self.step.call.crossing.hides_party();
                self.parties().introduce(leg, is_hidden);
                self.parties().meet_newcomer(leg);
            }
            News::Shown { leg, fork } => {
                self.step.ask_within(leg, fork, &Method::Update, Purpose::Ending, |_, _| {});
            }
            News::Failed { leg, answer } => {
                let (at, name) = self.all.find(To::Leg { leg })?;
                self.failed(at, &name, *answer);
            }
            News::Ended { leg, why } => {
                let (at, name) = self.all.find(To::Leg { leg })?;
                self.gone(at, &name, legs::why_of(why));
            }
            News::Request { leg, server_tx, request } => {
                if let Some(sound) = &mut self.step.call.crossing.sound
                    && sound.note_info(leg, &request, self.step.env.now).is_some()
                    && sound.verbs(leg).any(|doing| doing.hides)
                {
                    self.step.respond_to(server_tx, &request, Answer::new(StatusCode::OK));
                    return None;
                }
                let from = self.all.find(To::Leg { leg });
                self.carry_request(from, server_tx, &request);
            }
            News::Responded { leg, method, status } => {
                let members = &self.all.members;
                let (method, status) = (method.as_str().into_owned(), status.code());
                let is_it = |sent: &chain::Sent| sent.to == leg && sent.method == method;
                let at = members.iter().position(|member| member.sent.iter().any(is_it))?;
                let index = members[at].sent.iter().position(is_it)?;
                let leg = self.all.member(at).sent.remove(index).leg;
                self.all.queue(at, Happened::Responded { leg, method, status }, &self.step.env);
            }
            News::Decided { server_tx, decided } => self.on_decided(server_tx, decided),
            News::Replied(replied) => self.on_replied(replied),
            News::Told(told) => {
                let heard = match told.is_read() {
                    true => self.all.read(&told, &self.step.call.crossing, &self.step.env),
                    false => self.all.on_told(&told, &self.step.env, &mut self.step.effects),
                };
                self.step.effects.push(Effect::Heard { ticket: told.ticket, heard });
            }
            News::Sound { member, event, ends_bot } => self.all.on_sound(
                member,
                (*event, ends_bot),
                &self.step.env,
                &mut self.step.effects,
            ),
            News::Subscription { leg, what } => self.on_subscription(leg, what),
            News::Change { application, change } => {
                self.all.on_change(&application, *change, &self.step.env, &mut self.step.effects)
            }
            News::Due => self.on_due(),
            News::TakenOver { has_transactions } => self.on_taken_over(has_transactions),
        }
        Some(())
    }

    fn on_due(&mut self) {
        let now = self.step.env.now;
        self.all.remembered.retain(|remembered| remembered.until > now);
        self.fire_questions();
        for at in 0..self.all.members.len() {
            self.all.member(at).kept_until.take_if(|until| *until <= now);
            let timers = self.all.member(at).timers.extract_if(.., |_, due| *due <= now);
            let mut due: Vec<_> = timers.map(|(name, due)| (due, name)).collect();
            due.sort();
            for (_, name) in due {
                self.all.queue(at, Happened::Timer { name }, &self.step.env);
            }
            for name in self.all.member(at).leg_names() {
                let until = self.all.member(at).end(&name).and_then(|end| end.until);
                if until.is_some_and(|until| until <= now) {
                    self.waited_too_long(at, &name);
                }
            }
        }
    }

    /// If the transactions did not cross, whatever names one is forgotten.
    fn on_taken_over(&mut self, has_transactions: bool) {
        let now = self.step.env.now;
        // Nobody asked while the call slept, so that time does not count against a service.
        for open in &mut self.all.questions {
            (open.again_at, open.until) = (now, now + open.within);
        }
        self.fire_questions();
        for at in 0..self.all.members.len() {
            let member = self.all.member(at);
            member.stalled_until = None;
            if !has_transactions {
                member.sent.clear();
                member.waiting.iter_mut().for_each(|waiting| waiting.server_tx = None);
                if member.end(CALLER).is_some_and(|end| end.to == To::Request) {
                    self.gone(at, CALLER, Why::Lost);
                }
            }
            let mut waiting = self.all.member(at).waiting.iter();
            if !waiting.any(|waiting| matches!(waiting.event, Happened::TakenOver { .. })) {
                let (site, former_site) = (self.step.env.setting.here.0, self.step.stored_by.0);
                self.all.queue(at, Happened::TakenOver { site, former_site }, &self.step.env);
            }
        }
    }

    /// The legs that `end` ends get this reason, unless an earlier cause is known.
    fn because(&mut self, reason: String, end: impl FnOnce(&mut Self)) {
        let before = self.reason.clone();
        self.reason.get_or_insert(reason);
        end(self);
        self.reason = before;
    }

    /// Accounting names this application for the legs that end from here on.
    fn blame(&mut self, at: usize) {
        self.step.ended_by = Bytes::from(format!("application:{}", self.all.members[at].name));
    }
}

impl Applications {
    /// Each answered phone, and the phone that it is to talk with.
    fn wanted_links(&mut self, crossing: &mut Crossing, env: &Env<'_>) -> Vec<(u16, Option<u16>)> {
        let mut wanted = Vec::new();
        let keeps_any = self.members.iter().any(|member| !member.kept.is_empty());
        for at in 0..self.members.len() {
            for index in 0..self.members[at].ends.len() {
                let end = &self.members[at].ends[index];
                let (To::Leg { leg }, LegState::Answered) = (end.to, end.state) else { continue };
                let (far, uri) = (self.talks_with(at, &end.name), end.uri.clone());
                let is_apart = |far: &u16| {
                    crossing.sound.as_ref().is_some_and(|sound| sound.keeps_apart(leg, *far))
                        && [leg, *far].iter().all(|leg| crossing.confirmed_fork(*leg).is_some())
                };
                wanted.push((leg, far.filter(|far| !is_apart(far))));
                if let Some(leg) = crossing.leg_mut(leg) {
                    leg.spares_peer = keeps_any && self.spares(at, &end.name);
                }
                if let Some(far) = far {
                    self.ensure_cdr(at, leg, crossing, env);
                    cdr::note_reached(crossing, far, uri);
                }
            }
        }
        wanted
    }

    fn call_id(&self, at: usize, env: &Env<'_>) -> CallId {
        CallId(env.key, self.members[at].origin)
    }

    fn notice(
        &mut self,
        at: usize,
        kind: NoticeKind,
        text: String,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) {
        let notice = Notice::effect(&self.members[at].name, self.call_id(at, env), kind, text);
        effects.push(notice);
    }
}
