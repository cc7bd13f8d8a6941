//! Running the callbacks of applications and carrying out what they ask for.

use std::time::Duration;

use servlet::container::{Action, PhoneChanges, Scene};
use servlet::{Application, Cx, Decision, EndReason, Reply};
use sip_message::{Method, Request, StatusCode};

use super::{identity, ims};
use crate::io::outside::{Notice, NoticeKind};
use crate::message::answer::Answer;
use crate::message::destination::Destination;
use crate::message::fields::kept_request;
use crate::outgoing::new_leg::{Cause, NewLeg, Routed};
use crate::query::named_dialog::is_for_a_dialog;
use crate::records::bindings;
use crate::setting::{self, Env, FIRST_NAMED, Setting};
use crate::state::local::Local;
use crate::state::news::{Decided, News};
use crate::state::servlet::ApplicationState;
use crate::stepper::{Ended, Stepper};
use crate::ua::cdr;

/// A timer of a servlet that this engine lacks is put off by this, for an engine that has it.
const MISSING_FOR: Duration = Duration::from_secs(5);

/// What a callback asked for, beyond what was carried out at once.
#[derive(Debug, Default)]
pub(crate) struct Asked {
    pub(crate) reply: Option<Reply>,
    pub(crate) is_absorbed: bool,
    pub(crate) phones: PhoneChanges,
    pub(crate) routed: Routed,
    end: bool,
    decision: Option<Decision>,
}

fn is_missing(state: &ApplicationState, setting: &Setting) -> bool {
    !state.name.is_empty() && setting.servlet(state.index).is_none_or(|it| it.name() != state.name)
}

impl Stepper<'_> {
    /// Runs a callback. Attributes, timers and the hint are kept at once; the rest is returned.
    /// `None` in place of the callback's own answer when the setting has no such application.
    pub(crate) fn consult<T>(
        &mut self,
        index: u16,
        current: Option<u16>,
        run: impl FnOnce(&dyn Application, &mut Cx<'_>) -> T,
    ) -> (Option<T>, Asked) {
        let (setting, key) = (self.env.setting, self.call.key);
        let mut states = self.call.crossing.applications.iter();
        if let Some(state) = states.find(|state| state.index == index && is_missing(state, setting))
        {
            let text =
                "this engine has no such application; its state is kept, and its timers wait";
            self.effects.push(Notice::effect(&state.name, key, NoticeKind::Missing, text.into()));
            return (None, Asked::default());
        }
        let Some(application) = setting.servlet(index) else {
            return (None, Asked::default());
        };
        let sessions = self.call.crossing.session_views();
        let state = self.call.crossing.application_mut(index);
        if index >= FIRST_NAMED && state.name.is_empty() {
            state.name = application.name().into();
        }
        let scene = Scene {
            now: self.env.now,
            sessions: &sessions,
            current: current.map(servlet::SessionId),
            attributes: &state.attributes,
            timers: &state.timers,
            limits: self.env.setting.limits.application,
        };
        let mut cx = Cx::new(&scene).with_phones(state.phones.iter().map(|kept| &kept.phone));
        let answer = match index < FIRST_NAMED {
            true => run(application, &mut cx),
            false => setting.watched(application.name(), &key, || run(application, &mut cx)),
        };
        let routed = Routed { route: *cx.route_mut(), trunks: cx.trunks_mut().take() };
        let (phones, actions) = (cx.take_phone_changes(), cx.into_actions());
        (Some(answer), Asked { phones, routed, ..state.keep(actions, &self.env) })
    }

    /// Runs a callback that is about no message, and carries out all it asks for.
    pub(crate) fn consult_and_follow(
        &mut self,
        index: u16,
        current: Option<u16>,
        run: impl FnOnce(&dyn Application, &mut Cx<'_>),
    ) {
        let (_, asked) = self.consult(index, current, run);
        self.follow(index, asked);
    }

    /// Carries out what ends or begins something.
    pub(crate) fn follow(&mut self, index: u16, asked: Asked) {
        if let Some(decision) = asked.decision {
            self.decide_deferred(index, decision);
        }
        if asked.end {
            self.end_application(index);
        }
    }

    fn decide_deferred(&mut self, index: u16, decision: Decision) {
        let deferred = self.call.local.server_txs.iter_mut().find(|server_tx| {
            server_tx.application == index && server_tx.is_deferred && server_tx.is_pending()
        });
        let Some(server_tx) = deferred else { return };
        server_tx.is_deferred = false;
        server_tx.deferred_until = None;
        let (id, request) = (server_tx.id, server_tx.request.as_ref().and_then(kept_request));
        if let Some(request) = request {
            self.decide(id, &request, decision, NewLeg::default());
        }
    }

    /// Ends every session of an application, and every request that waits for its decision.
    fn end_application(&mut self, index: u16) {
        if let Some(servlet) = self.env.setting.servlet(index) {
            self.ended_by = format!("application:{}", servlet.name()).into();
        }
        let of_it = |application: u16| application == index;
        let legs: Vec<u16> = self
            .call
            .crossing
            .legs
            .iter()
            .filter(|leg| of_it(leg.application))
            .map(|leg| leg.id)
            .collect();
        for leg in legs {
            self.end_leg(leg, EndReason::Ended, None);
        }
        let waiting = self.call.local.server_txs.iter();
        let waiting: Vec<u16> = waiting
            .filter(|server_tx| of_it(server_tx.application) && server_tx.is_deferred)
            .map(|server_tx| server_tx.id)
            .collect();
        for server_tx in waiting {
            self.respond(server_tx, Answer::new(StatusCode::TEMPORARILY_UNAVAILABLE));
        }
    }

    /// Calls `on_timer` for every timer that has passed.
    pub(crate) fn fire_application_timers(&mut self) {
        let now = self.env.now;
        let mut due = Vec::new();
        for state in &mut self.call.crossing.applications {
            let passed = state.timers.iter().filter(|(_, at)| **at <= now);
            let mut passed: Vec<_> = passed.map(|(name, at)| (*at, name.clone())).collect();
            passed.sort();
            for (_, name) in passed {
                match is_missing(state, self.env.setting) {
                    true => state.timers.insert(name.clone(), now + MISSING_FOR),
                    false => state.timers.remove(&name),
                };
                due.push((state.index, name));
            }
        }
        for (index, name) in due {
            self.consult_and_follow(index, None, |application, cx| application.on_timer(cx, &name));
        }
    }

    /// Lets a servlet decide about a first request.
    pub(crate) fn ask_servlet(
        &mut self,
        application: u16,
        server_tx: u16,
        request: &Request,
        aimed_at: Option<Destination>,
    ) {
        if ims::serves(self, application, server_tx, request) {
            return;
        }
        if let Some(reply) = identity::barred(application, request, self.env.setting) {
            return self.decide(server_tx, request, Decision::Respond(reply), NewLeg::default());
        }
        if let Some(named) =
            self.env.setting.servlet(application).filter(|_| application >= FIRST_NAMED)
        {
            self.effects.push(Notice::effect(
                named.name(),
                self.call.key,
                NoticeKind::Began,
                String::new(),
            ));
        }
        let (decision, mut asked) = self.consult(application, None, |application, cx| {
            application.on_initial_request(cx, request)
        });
        if let Some(sender) = self.call.local.server_tx(server_tx).and_then(|it| it.peer()) {
            bindings::change(
                &mut self.call.crossing,
                application,
                (sender, 0),
                request,
                std::mem::take(&mut asked.phones),
                &self.env,
                &mut self.effects,
            );
        }
        // A container without applications serves nobody.
        let nobody = || Decision::Respond(servlet::Reply::new(StatusCode::NOT_FOUND));
        let mut decision = decision.unwrap_or_else(nobody);
        // The phone that has a dialog needs no route: an office may have none.
        if application == setting::number_of("b2bua")
            && matches!(&decision, Decision::Respond(it) if it.status == StatusCode::NOT_FOUND)
            && request.method == Method::Invite
            && is_for_a_dialog(&request.headers, &self.env.setting.secret)
        {
            decision = Decision::BackToBack(servlet::OutboundLeg::new(request.uri.clone()));
        }
        let routed = Some(std::mem::take(&mut asked.routed));
        self.decide(server_tx, request, decision, NewLeg { routed, aimed_at, ..NewLeg::default() });
        self.follow(application, asked);
    }

    /// Carries out what the application decided for an initial request.
    pub(crate) fn decide(
        &mut self,
        server_tx: u16,
        request: &Request,
        decision: Decision,
        mut new: NewLeg,
    ) {
        let caller =
            self.call.local.server_tx(server_tx).and_then(|it| self.call.crossing.leg(it.leg?));
        let is_steered = caller.is_some_and(|caller| caller.is_steered);
        let routed = new.routed.take().unwrap_or_default();
        let mut decided = None;
        match decision {
            Decision::Respond(reply) if is_steered && reply.status.code() >= 300 => {
                decided = Some(Decided::Refused(Box::new(reply.into())));
            }
            Decision::Respond(reply) if reply.status.is_provisional() => {
                self.respond(server_tx, Answer::from(reply));
                self.call.local.defer(server_tx, request, &self.env);
            }
            Decision::Respond(reply) => {
                let is_answered = reply.status.is_success() && request.method == Method::Invite;
                let mut answer = Answer::from(reply);
                if request.method == Method::Options {
                    self.env.setting.offer_events(&mut answer.headers);
                }
                if is_answered && let Some(leg) = self.open_caller(server_tx, request) {
                    decided = Some(Decided::Answered);
                    self.call.crossing.confirm_caller(leg, 0, &self.env);
                    self.call.crossing.grant_session(leg, request, &mut answer.headers, &self.env);
                    answer.body =
                        self.call.crossing.pass_body(leg, &answer.headers, &answer.body, &self.env);
                }
                if !is_answered {
                    cdr::note_refusal(self, server_tx, request);
                    if let Some(served) = self.call.local.server_tx(server_tx)
                        && served.leg.is_none()
                    {
                        self.effects.note_refusal(request, served.peer(), &answer, &self.env);
                    }
                }
                match request.method == Method::Register {
                    // They come by the thousand, and this saves parsing the request again.
                    true => self.respond_to(server_tx, request, answer),
                    false => self.respond(server_tx, answer),
                }
            }
            Decision::BackToBack(outbound) => {
                new.routed = outbound.next_hop.is_some().then_some(routed);
                new.cause = Cause::of(request);
                decided = self
                    .open_callee(server_tx, request, outbound, None, new)
                    .map(|leg| Decided::Dialled { leg });
            }
            Decision::Defer => self.call.local.defer(server_tx, request, &self.env),
        }
        self.news.extend(
            decided.filter(|_| is_steered).map(|decided| News::Decided { server_tx, decided }),
        );
    }

    /// Tells applications of the sessions that ended, and of those that end in telling.
    pub(crate) fn tell_ended(&mut self) {
        while !self.ended.is_empty() || !self.refused.is_empty() {
            for (leg, status) in std::mem::take(&mut self.refused) {
                self.detach(leg, StatusCode::REQUEST_TERMINATED);
                self.forget_leg(leg, EndReason::Failed(status));
            }
            for ended in std::mem::take(&mut self.ended) {
                let Ended { leg, application, why } = ended;
                self.consult_and_follow(application, Some(leg), |application, cx| {
                    application.on_session_ended(cx, servlet::SessionId(leg), why);
                });
            }
        }
    }
}

impl ApplicationState {
    fn keep(&mut self, actions: Vec<Action>, env: &Env<'_>) -> Asked {
        let (now, timers_max) = (env.now, env.setting.limits.application.timers_max);
        let mut asked = Asked::default();
        for action in actions {
            match action {
                Action::SetTimer { name, after } => {
                    if self.timers.contains_key(&name) || self.timers.len() < timers_max {
                        self.timers.insert(name, now + after);
                    }
                }
                Action::CancelTimer { name } => {
                    self.timers.remove(&name);
                }
                Action::SetAttribute { name, value: Some(value) } => {
                    self.attributes.insert(name, value);
                }
                Action::SetAttribute { name, value: None } => {
                    self.attributes.remove(&name);
                }
                Action::Hint(hint) => self.hint = Some(hint),
                // What is neither answered nor absorbed is relayed.
                Action::Relay => {}
                Action::Respond(reply) => asked.reply = Some(reply),
                Action::Absorb => asked.is_absorbed = true,
                Action::End => asked.end = true,
                Action::Decide(decision) => asked.decision = Some(decision),
            }
        }
        self.forget_phones_without_timer();
        asked
    }
}

impl Local {
    /// The final answer comes later, by a timer of the application or for want of one. A request
    /// that is no INVITE is given up by its own transaction.
    fn defer(&mut self, server_tx: u16, request: &Request, env: &Env<'_>) {
        let give_up_at = env.now + env.setting.timers.ring_max;
        let Some(server_tx) = self.server_tx_mut(server_tx) else { return };
        server_tx.is_deferred = true;
        server_tx.request = Some(request.print());
        server_tx.deferred_until = server_tx.is_invite().then_some(give_up_at);
    }
}
