//! One step of a call: dispatches the input, and collects the effects.
//!
//! The SIP work runs within two stages: `prack` is the outer one, and `media` the inner one.

mod activate;
mod doubt;
mod edges;
mod ghost;
mod lost;
mod media;
mod prack;
mod resumed;
mod tear_down;
mod tenant;
pub mod termination;

use servlet::EndReason;
use vocab::Instant;

use crate::container::chain;
use crate::io::input_output::{Changed, Effect, Input, Step};
use crate::records::bindings::{keep_alive, reg_event, rest, second_flow};
use crate::records::resource;
use crate::records::subscription::{self, notifying};
use crate::records::trunk::registration;
use crate::roles::proxy;
use crate::setting::Setting;
use crate::setting::meter::Meter;
use crate::state::call::Call;
use crate::state::news::News;
use crate::state::trunk;
use crate::stepper::{Stepper, stepper};
use activate::Waking;

/// Rounds of due deadlines in one step: an application may set a timer that is due at once.
const DUE_ROUNDS_MAX: usize = 64;

impl Call {
    /// One step: pure and total, no input panics.
    pub fn step(&mut self, now: Instant, input: Input<'_>, setting: &Setting) -> Step {
        let before = self.clone();
        self.step_since(Some(&before), now, input, setting, None)
    }

    /// As [`Call::step`], where the caller has the call as it was: at this step, or at the first of
    /// several. [`Step::changed`] counts from there.
    ///
    /// `before` may be left out if [`Call::is_moved_on_by`] or [`Call::is_moved_on_by_reply`] holds
    /// for the first of the steps. Each step is then taken to have changed the crossing section.
    /// Without a `meter`, outside legs are not judged.
    pub fn step_since(
        &mut self,
        before: Option<&Call>,
        now: Instant,
        input: Input<'_>,
        setting: &Setting,
        meter: Option<&dyn Meter>,
    ) -> Step {
        if let Some(refusal) = self.take_tenant(&input) {
            return self
                .stepped(before, now, setting, None, |stepper| stepper.effects.push(refusal));
        }
        let sip = |stepper: &mut Stepper<'_>, input: Input<'_>| match input {
            Input::Request { request, source } => stepper.on_request(request, source),
            Input::Aimed { request, source, to } => {
                stepper.is_aimed = true;
                stepper.aimed_at = to.cloned();
                stepper.on_request(request, source);
            }
            Input::Response { response, source } => stepper.on_response(response, source),
            Input::Replied(replied) => {
                let Stepper { call, env, effects, .. } = stepper;
                if call.crossing.on_minutes_reply(replied, env, effects).is_some() {
                    termination::fire(stepper);
                } else if call.local.on_flow_reply(replied, env, effects).is_none()
                    && call.local.on_binding_reply(replied, env, effects).is_none()
                    && call.local.on_inviter_reply(replied, env, effects).is_none()
                    && call.on_route_reply(replied, env, effects).is_none()
                    && call.on_other_edge_reply(replied, env, effects).is_none()
                {
                    stepper.news.push_back(News::Replied(replied.clone()));
                }
            }
            Input::Told(told) if told.application == trunk::APPLICATION => {
                registration::on_told(stepper, told);
            }
            Input::Told(told) if told.application == interface::RESOURCES => {
                resource::on_told(
                    &mut stepper.call.crossing.resource,
                    told,
                    &stepper.env,
                    &mut stepper.effects,
                );
            }
            Input::Told(told) if told.application == termination::APPLICATION => {
                termination::on_told(stepper, told);
            }
            Input::News(news) => notifying::on_news(stepper, news),
            Input::Told(told) => stepper.news.push_back(News::Told(Box::new(told.clone()))),
            Input::Due => stepper.on_due(),
            Input::Activate => stepper.on_activate(Waking::Trimmed),
            Input::Resume { is_overdue } => stepper.on_activate(Waking::Whole { is_overdue }),
            Input::Nudged => {}
        };
        self.stepped(before, now, setting, meter, |stepper| prack::around(stepper, input, sip))
    }

    /// Runs one step. Whether it changed something is found by comparing: no path can forget to say
    /// so.
    pub(crate) fn stepped(
        &mut self,
        before: Option<&Call>,
        now: Instant,
        setting: &Setting,
        meter: Option<&dyn Meter>,
        run: impl FnOnce(&mut Stepper<'_>),
    ) -> Step {
        self.forget_spent(now);
        self.follow_secret(&setting.secret);
        let mut stepper = stepper(self, now, setting);
        stepper.meter = meter;
        run(&mut stepper);
        stepper.call.local.follow_dialogs(
            &stepper.call.crossing,
            &stepper.env,
            &mut stepper.effects,
        );
        reg_event::after(stepper.call, before, &stepper.env, &mut stepper.news);
        chain::run(&mut stepper);
        let mut effects = stepper.effects.into_effects();
        let accounts = stepper.accounts.into_iter();
        effects.extend(accounts.map(|account| Effect::Cdr(Box::new(account))));
        let tell = |events| effects.push(Effect::Events(events));
        stepper.call.take_events(&stepper.env, stepper.is_of_former_customer, tell);
        if let Some(ended_at) = stepper.ended_at {
            backdate(&mut effects, ended_at, stepper.env.now);
        }
        self.local.prune();
        let changed = before.map_or(Changed::Crossing, |it| self.changed_since(it, setting));
        Step { effects, changed }
    }

    fn changed_since(&self, before: &Self, setting: &Setting) -> Changed {
        if self.has_new_rseq(before) {
            Changed::Crossing
        } else if self.crossing == before.crossing {
            match self.local == before.local {
                true => Changed::Nothing,
                false => Changed::Local,
            }
        } else if self.crossing.is_told_by(&before.crossing, setting.cseq_gap) {
            Changed::Local
        } else {
            Changed::Crossing
        }
    }
}

/// Moves the ends of calls among the effects back to `ended_at`.
fn backdate(effects: &mut [Effect], ended_at: Instant, now: Instant) {
    for effect in effects {
        if let Effect::Cdr(cdr) = effect {
            cdr.backdate(ended_at);
        } else if let Effect::Events(events) = effect {
            events.backdate(now.since(ended_at));
        }
    }
}

impl Stepper<'_> {
    /// Lets every deadline that has passed do its work.
    fn on_due(&mut self) {
        for _ in 0..DUE_ROUNDS_MAX {
            let next = [self.call.crossing.next_deadline_of_sip(), self.call.local.next_deadline()];
            let ping = self.call.crossing.next_ping();
            let resting = self.call.crossing.next_deadline_of_rest();
            if next.into_iter().flatten().chain(ping).chain(resting).all(|at| at > self.env.now) {
                return;
            }
            registration::drive(self, |it| it.fire());
            termination::fire(self);
            self.fire_server_txs();
            self.fire_client_txs();
            self.fire_sessions();
            rest::fire(&mut self.call.crossing.applications, &self.env);
            self.fire_application_timers();
            edges::follow(self, Input::Due);
            second_flow::fire(&mut self.call.crossing.applications, &self.env, &mut self.effects);
            keep_alive::fire(&mut self.call.crossing.applications, &self.env, &mut self.effects);
            subscription::fire(self);
            let now = self.env.now;
            proxy::end_all(
                &mut self.call.crossing,
                &mut self.accounts,
                EndReason::Expired,
                |proxied| proxied.until <= now,
                &self.env,
            );
            if !self.call.crossing.chain.is_empty() {
                self.news.push_back(News::Due);
                chain::run(self);
            }
        }
    }
}
