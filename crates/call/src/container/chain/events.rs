//! Events wait for their application in its record, and are heard one by one in their order: at
//! once in Rust, and by a question to its server over HTTP.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Duration;

use bytes::Bytes;
use interface::host::{Container, Hosted, Ran, Runs, WhenAway, said};
use interface::protocol::{Action, Happened, Outcome, Step};
use interface::{CALLER, EventKind, Refused, RefusedKind, Value, Why};
use sip_message::{Request, StatusCode};

use super::Chain;
use super::actions::Hearing;
use super::dial::Plan;
use super::legs::mirrored;
use super::scope::Did;
use crate::io::outbox::Outbox;
use crate::io::outside::NoticeKind;
use crate::io::valid;
use crate::message::answer::Answer;
use crate::message::fields::kept_request;
use crate::roles::third_party;
use crate::setting::{Env, Setting};
use crate::state::chain::{Applications, OpenKind, Waiting};

/// Events and their bytes that may wait for one application before requests and told events are
/// refused. What its own legs, timers and questions bring is never refused: they are limited.
const WAITING_MAX: usize = 16;
const WAITING_BYTES_MAX: usize = 64 * 1024;
/// Events in one step. Beyond it, applications answer each event with something that brings
/// another.
const HEARD_MAX: usize = 256;
/// An application that this engine cannot run is tried again after this, perhaps by another engine.
const STALLED_FOR: Duration = Duration::from_secs(5);
/// An HTTP request has had its 504 after this, and must hold up the events of the call no longer.
const WEB_PATIENCE: Duration = Duration::from_secs(10);
/// Events are kept for this long for an application that has no legs left: its last events may
/// make it charge the call.
pub(super) const KEPT_FOR: Duration = Duration::from_secs(3_600);

impl Applications {
    /// What an unknown application hears is not known, so all is kept but requests, which cannot
    /// wait.
    pub(super) fn wants(&self, at: usize, kind: EventKind, setting: &Setting) -> bool {
        let member = &self.members[at];
        match setting.deployed(&member.name) {
            Some(deployed) if member.stalled_until.is_none() => deployed.events.contains(&kind),
            Some(_) | None => kind != EventKind::Request,
        }
    }

    /// Events that have a usual consequence wait even if they are not heard, to keep their order.
    pub(super) fn queue(&mut self, at: usize, event: Happened, env: &Env<'_>) {
        let kind = event.kind();
        if self.wants(at, kind, env.setting)
            || self.members[at].reports(kind)
            || matches!(kind, EventKind::Begin | EventKind::Failed | EventKind::Ended)
        {
            let waiting = Waiting::new(event, env);
            self.member(at).waiting.push(waiting);
        }
    }

    /// Whether one more event from outside may wait; a notice says so if not.
    pub(super) fn has_room(
        &mut self,
        at: usize,
        event: &Happened,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> bool {
        let waiting = &self.members[at].waiting;
        let all = waiting.iter().map(|waiting| &waiting.event).chain([event]);
        let bytes: usize = all.map(|it| serde_json::to_vec(it).map_or(0, |json| json.len())).sum();
        let has_room = waiting.len() < WAITING_MAX && bytes <= WAITING_BYTES_MAX;
        if !has_room {
            let text = "an event was refused, because too many wait for the application";
            self.notice(at, NoticeKind::Full, text.into(), env, effects);
        }
        has_room
    }

    /// The neighbour that the link of this leg leads to.
    fn beyond(&self, at: usize, leg: &str) -> Option<(usize, String)> {
        let member = &self.members[at];
        member.partners(leg).iter().find_map(|name| self.across(at, member.end(name)?.to))
    }

    /// The step for the oldest event.
    pub(super) fn step_of(&self, at: usize, env: &Env<'_>) -> Step {
        let member = &self.members[at];
        Step {
            application: member.name.clone(),
            version: member.version.clone(),
            call: self.call_id(at, env).to_string(),
            now_ms: member.waiting[0].wall_ms,
            state: serde_json::from_slice(&member.state).unwrap_or_default(),
            legs: member.ends.iter().map(|end| (end.name.clone(), end.state)).collect(),
            event: member.waiting[0].event.clone(),
        }
    }

    fn keep(&mut self, at: usize, version: &str, state: Option<&Value>) -> Result<(), Refused> {
        valid::at_most(version.len(), 64, "bytes in a version")?;
        let member = self.member(at);
        match state {
            Some(Value::Null) => member.state = Bytes::new(),
            Some(state) if member.is_named => member.state = valid::shared_state(state)?,
            Some(state) => member.state = valid::printed(state, "bytes of state")?,
            None => {}
        }
        if !version.is_empty() {
            version.clone_into(&mut member.version);
        }
        Ok(())
    }

    /// Says so when a caller waits and nothing is under way that could lead to its answer.
    fn note_stranded(&mut self, at: usize, after: EventKind, env: &Env<'_>, effects: &mut Outbox) {
        let member = &self.members[at];
        let is_stranded = member.is_open(CALLER)
            && member.timers.is_empty()
            && member.waiting.is_empty()
            && !member.ends.iter().any(|end| member.is_calling(&end.name))
            && !self.has_open(at, OpenKind::Ask);
        if is_stranded {
            let text = format!(
                "after {after:?}: the caller is left waiting; link it, answer it or pass it on, \
                 or say `hold` if it is meant to wait"
            );
            self.notice(at, NoticeKind::Refused, text, env, effects);
        }
    }

    /// Forgets the events of a request that the application never took.
    fn forget_begin(&mut self, at: usize) {
        self.member(at)
            .waiting
            .retain(|it| !matches!(it.event.kind(), EventKind::Begin | EventKind::Ended));
    }
}

impl<'s, 'a> Chain<'s, 'a> {
    /// Takes a request within a dialog to the next application that hears it, or to the far phone.
    pub(super) fn carry_request(
        &mut self,
        to: Option<(usize, String)>,
        server_tx: u16,
        request: &Request,
    ) {
        let Some((at, leg)) = to else {
            let taken = self.take_refer(server_tx, request);
            return taken.unwrap_or_else(|| third_party::relay(self.step, server_tx, request));
        };
        if !self.all.wants(at, EventKind::Request, self.step.env.setting) {
            return self.carry_request(self.all.beyond(at, &leg), server_tx, request);
        }
        let event = Happened::Request { leg, request: request.into() };
        if !self.all.has_room(at, &event, &self.step.env, &mut self.step.effects) {
            return self.step.respond(server_tx, Answer::new(StatusCode::SERVICE_UNAVAILABLE));
        }
        if let Some(served) =
            self.step.call.local.server_tx_mut(server_tx).filter(|it| it.is_pending())
        {
            served.request = Some(request.print());
            let waiting =
                Waiting { server_tx: Some(server_tx), ..Waiting::new(event, &self.step.env) };
            self.all.member(at).waiting.push(waiting);
        }
    }

    /// Lets one application hear one event. `false`: none can, at the moment.
    pub(super) fn hear_one(&mut self) -> bool {
        let (now, setting) = (self.step.env.now, self.step.env.setting);
        let ready = (0..self.all.members.len()).find(|&at| {
            let member = &self.all.members[at];
            !member.waiting.is_empty()
                && member.stalled_until.is_none_or(|until| until <= now)
                && !self.all.has_open(at, OpenKind::Step)
        });
        let Some(at) = ready else { return false };
        self.all.member(at).stalled_until = None;
        let heard = self.heard.entry(at).or_default();
        *heard += 1;
        if *heard > HEARD_MAX {
            let text =
                format!("the call is ended: its events brought over {HEARD_MAX} more at once");
            self.notice(at, NoticeKind::Refused, &text);
            self.abort(at, StatusCode::SERVER_INTERNAL_ERROR, text);
            self.all.member(at).waiting.clear();
            return true;
        }
        let kind = self.all.member(at).waiting[0].event.kind();
        match setting.deployed(&self.all.member(at).name).map(|it| (&it.runs, &it.version)) {
            None => self.stall(at, NoticeKind::Missing, "this engine has no such application"),
            Some(_) if !self.all.wants(at, kind, self.step.env.setting) => {
                self.hearing(at).finish(Ok(()))
            }
            Some((Runs::Here(hosted), version)) => self.run_here(at, &**hosted, version),
            Some((Runs::Remote(remote), _)) => {
                let is_awaited = matches!(kind, EventKind::Begin | EventKind::Request);
                let patience = if kind == EventKind::Web { WEB_PATIENCE } else { remote.patience };
                self.all.ask_server(
                    at,
                    if is_awaited { remote.within } else { patience },
                    &self.step.env,
                    &mut self.step.effects,
                );
            }
        }
        true
    }

    fn hearing(&mut self, at: usize) -> Hearing<'_, 's, 'a> {
        let event = self.all.member(at).waiting.remove(0);
        let had_leg = !self.all.member(at).ends.is_empty();
        let (plans, did) = Default::default();
        Hearing { chain: self, at, event, had_leg, plans, did, is_acting: false }
    }

    fn run_here(&mut self, at: usize, hosted: &dyn Hosted, version: &str) {
        let (step, setting) = (self.all.step_of(at, &self.step.env), self.step.env.setting);
        let mut hearing = self.hearing(at);
        let run =
            || setting.watched(&step.application, &step.call, || hosted.run(&step, &mut hearing));
        // A panic of the author's code is an error like any other, so that the phones get their BYE
        // and the other applications hear of the end. One of our own may have left half a change.
        let ran = catch_unwind(AssertUnwindSafe(run)).unwrap_or_else(|panic| {
            if hearing.is_acting {
                resume_unwind(panic);
            }
            let reason = format!("it panicked: {:.200}", said(&*panic));
            Ran::Through(step.state.clone(), Err(Refused::new(RefusedKind::Invalid, reason)))
        });
        match ran {
            Ran::Through(state, result) => {
                let kept = hearing.chain.all.keep(at, version, Some(&state));
                // `on_begin` decides by itself, and a provisional answer lets the caller wait.
                hearing.did.holds |= step.event.kind() == EventKind::Begin;
                hearing.finish(kept.and(result));
            }
            Ran::Unreadable(why) => {
                let event = hearing.event;
                self.all.member(at).waiting.insert(0, event);
                let why = format!("the state of version {:?} cannot be read: {why}", step.version);
                self.stall(at, NoticeKind::Unreadable, &why);
            }
        }
    }

    /// What the application's server has answered about the oldest event.
    pub(super) fn on_outcome(&mut self, at: usize, outcome: Result<Outcome, Refused>) {
        let mut hearing = self.hearing(at);
        let result = outcome.and_then(|Outcome { version, state, actions }| {
            hearing.chain.all.keep(at, &version, Some(&state).filter(|state| !state.is_null()))?;
            hearing.act_all(actions)
        });
        hearing.finish(result);
    }

    /// The application's server has not answered about the oldest event.
    pub(super) fn on_away(&mut self, at: usize, when_away: WhenAway, waited: Duration) {
        let mut hearing = self.hearing(at);
        let (kind, status) = (hearing.event.event.kind(), StatusCode::SERVICE_UNAVAILABLE);
        hearing.scope().note_error(crate::SERVER_IS_SILENT);
        let mut result = Ok(());
        let then = match when_away {
            WhenAway::GoOn if kind == EventKind::Begin => {
                result = hearing.act(Action::Pass {});
                "the call goes on without it"
            }
            WhenAway::GoOn => "the event is dropped",
            WhenAway::Refuse if kind == EventKind::Request => {
                if let Some(server_tx) = hearing.event.server_tx {
                    hearing.chain.step.respond(server_tx, Answer::new(status));
                }
                "the request is refused"
            }
            WhenAway::Refuse => {
                hearing.chain.abort(at, status, "the application's server did not answer".into());
                "the event is dropped, and the call is ended"
            }
        };
        hearing.finish(result);
        // A server is not told the end of a call that it never took, nor waited for once more.
        if kind == EventKind::Begin {
            self.all.forget_begin(at);
        } else if waited >= KEPT_FOR && self.all.member(at).ends.is_empty() {
            self.all.member(at).waiting.clear();
        }
        let text = format!("its server did not answer about {kind:?} within {waited:?}: {then}");
        self.all.notice(at, NoticeKind::Away, text, &self.step.env, &mut self.step.effects);
    }

    /// This engine cannot run the application. SIP goes on; state and events wait for one that can.
    fn stall(&mut self, at: usize, kind: NoticeKind, why: &str) {
        let now = self.step.env.now;
        let member = self.all.member(at);
        let oldest = &member.waiting[0];
        let then = if oldest.event.kind() == EventKind::Begin {
            let answer = Answer::new(StatusCode::SERVICE_UNAVAILABLE);
            self.hang_up(at, CALLER, Why::Failed, Some(answer));
            self.all.forget_begin(at);
            "the request is refused"
        } else if oldest.event.kind() == EventKind::Request {
            self.hearing(at).finish(Ok(()));
            "a request is passed on without it"
        } else if member.ends.is_empty() && member.waiting.iter().all(|it| it.at + KEPT_FOR <= now)
        {
            member.waiting.clear();
            member.timers.clear();
            "its state and events are given up, an hour after the last one"
        } else {
            member.stalled_until = Some(now + STALLED_FOR);
            "its state is kept, and its events and timers wait"
        };
        self.all.notice(at, kind, format!("{why}; {then}"), &self.step.env, &mut self.step.effects);
    }

    pub(super) fn notice(&mut self, at: usize, kind: NoticeKind, text: &str) {
        self.all.notice(at, kind, text.into(), &self.step.env, &mut self.step.effects);
    }

    pub(super) fn abort(&mut self, at: usize, status: StatusCode, reason: String) {
        self.blame(at);
        self.all.member(at).timers.clear();
        let answer = Some(Answer::new(status));
        self.because(format!("{reason:.300}"), |chain| {
            chain.hang_up_all(at, Why::Application, answer)
        });
    }
}

impl Hearing<'_, '_, '_> {
    /// Carries out the actions of a server, which learns of a refusal only by a later event.
    fn act_all(&mut self, actions: Vec<Action>) -> Result<(), Refused> {
        let at = self.at;
        // A refusal of the answer to a refusal is not told, or the two could go on for ever.
        let hears = self.chain.all.wants(at, EventKind::Refused, self.chain.step.env.setting)
            && self.event.event.kind() != EventKind::Refused;
        for (index, action) in actions.into_iter().enumerate() {
            let Err(refused) = self.act(action.clone()) else { continue };
            let (kind, reason) = (refused.kind, format!("action {}: {refused}", index + 1));
            let event = Happened::Refused { action: action.without_secrets(), refused };
            let is_told = hears
                && self.chain.all.has_room(
                    at,
                    &event,
                    &self.chain.step.env,
                    &mut self.chain.step.effects,
                );
            if is_told {
                self.chain.all.queue(at, event, &self.chain.step.env);
            }
            if kind == RefusedKind::TooLate {
                continue;
            } else if !is_told {
                return Err(Refused::new(kind, reason));
            }
            self.chain.notice(at, NoticeKind::Refused, &reason);
            self.scope().note_error(&reason);
            self.did.holds = true;
            break;
        }
        Ok(())
    }

    /// A stranger whose HTTP request makes a handler fail gets an error, and the call goes on.
    /// A leg that the step has dialled and not linked is given up, because it would hear nobody.
    fn spare_call(&mut self, refused: Refused) -> Result<(), Refused> {
        if self.event.event.kind() != EventKind::Web {
            return Err(refused);
        }
        for (name, plan) in &self.plans {
            let is_dialled = matches!(plan, Plan::Dial(_) | Plan::Route(_));
            if is_dialled && self.chain.all.member(self.at).partners(name).is_empty() {
                self.chain.hang_up(self.at, name, Why::Cancelled, None);
            }
        }
        self.scope().note_error(&refused.reason);
        self.chain.notice(self.at, NoticeKind::Refused, &format!("after Web: {refused}"));
        Ok(())
    }

    /// Does what the application has left undone, and begins the legs that it has planned.
    fn finish(mut self, result: Result<(), Refused>) {
        let mut result = result
            .and_then(|()| self.scope().check_edited())
            .or_else(|refused| self.spare_call(refused))
            .and_then(|()| self.answer_for_verbs());
        let (at, kind) = (self.at, self.event.event.kind());
        let member = self.chain.all.member(at);
        let is_undecided = member.is_open(CALLER) && self.plans.is_empty() && !self.did.holds;
        if kind == EventKind::Begin && is_undecided && result.is_ok() {
            result = self.act(Action::Next {});
        }
        if let Err(refused) = &result {
            self.scope().note_error(&refused.reason);
        }
        let Self { chain, event, plans, had_leg, did: Did { holds, timers, .. }, .. } = self;
        chain.all.report(at, &event, &chain.step.env, &mut chain.step.effects);
        match result {
            Ok(()) => {}
            // A caller that gives up while it waits is nothing to tell an operator. But an
            // application that hears of an end knows of it, and what it has skipped may have been
            // its charge.
            Err(refused) if refused.kind == RefusedKind::TooLate => {
                if kind == EventKind::Ended {
                    chain.notice(at, NoticeKind::Refused, &format!("after Ended: {refused}"));
                }
            }
            Err(refused) => {
                let text = format!("after {kind:?}: {refused}; the call is ended");
                chain.notice(at, NoticeKind::Refused, &text);
                chain.abort(at, StatusCode::SERVER_INTERNAL_ERROR, text);
            }
        }
        for (name, plan) in plans {
            chain.carry_out(at, &name, plan);
        }
        if let Happened::Request { leg, .. } = &event.event
            && let Some(server_tx) =
                event.server_tx.and_then(|id| chain.step.call.local.server_tx(id))
            && let Some(request) = server_tx.request.as_ref().and_then(kept_request)
        {
            chain.carry_request(chain.all.beyond(at, leg), server_tx.id, &request);
        }
        let has_failed = kind == EventKind::Failed
            || kind == EventKind::Replied && chain.all.member(at).failure.is_some();
        if has_failed && !holds {
            chain.end_leftovers(at, Why::Failed, true, "a dialled leg has failed");
        } else if event.ends_bot && !holds {
            let why = if kind == EventKind::CopyEnded { Why::OtherHungUp } else { Why::Failed };
            chain.end_leftovers(at, why, true, "the bot has gone");
        } else if let Happened::Ended { leg, why, .. } = &event.event
            && !holds
            && !event.is_own
        {
            chain.end_leftovers(at, mirrored(*why), leg != CALLER, "another leg has ended");
        }
        if !holds && matches!(kind, EventKind::Replied | EventKind::Timer | EventKind::Answered) {
            chain.all.note_stranded(at, kind, &chain.step.env, &mut chain.step.effects);
        }
        let member = chain.all.member(at);
        if (had_leg || matches!(kind, EventKind::Failed | EventKind::Ended))
            && member.had_legs
            && member.ends.is_empty()
        {
            member.stop_timers(&timers);
            (member.had_legs, member.is_busy) = (false, false);
        }
    }
}
