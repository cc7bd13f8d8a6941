//! Questions to services and to the servers of applications. Like a client transaction, a question
//! is state of the call: whoever has the call sends it again under the same id, until it is
//! answered or its time is over. No lock is held meanwhile.

use std::time::Duration;

use bytes::Bytes;
use interface::host::{Runs, WhenAway};
use interface::protocol::{Action, Happened, Outcome};
use interface::{EventKind, Refused, RefusedKind, Unanswered, Value};
use sip_message::StatusCode;

use super::Chain;
use super::events::KEPT_FOR;
use crate::container::identity;
use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::io::outside::{
    Affinity, CallId, Notice, NoticeKind, Question, QuestionId, Replied, Whom,
};
use crate::io::valid::{self, at_most};
use crate::setting::{Env, Setting};
use crate::state::chain::{Applications, Member, Open, OpenKind};

/// How long a service is told something before it is given up.
pub(super) const TELL_FOR: Duration = Duration::from_secs(86_400);
/// Open questions of one application in one record; as many things may wait to be told.
const OPEN_MAX: usize = 16;
/// The same for its other calls, so that one step reaches a whole meeting or queue.
const OPEN_FOR_CALLS_MAX: usize = 256;
/// Both together hold no more than [`OPEN_MAX`] of the largest questions.
const OPEN_BYTES_MAX: usize = 128 * 1024;
/// The last names that an application has told are remembered, to refuse a second use.
const NAMES_KEPT: usize = 32;
/// A repetition that is so late shows that no engine has served the call meanwhile.
const UNSERVED_MIN: Duration = Duration::from_millis(500);

/// The pause before a question of this age is sent again: short while a server may be restarting,
/// and longer than a call takes to settle, so that an open question keeps no call from crossing.
fn pause(age: Duration) -> Duration {
    let soon = (age / 2).clamp(Duration::from_millis(250), Duration::from_secs(1));
    soon.max(age / 20).min(Duration::from_secs(30))
}

impl Member {
    pub(super) fn check_service(&self, service: &str, setting: &Setting) -> Result<(), Refused> {
        if [interface::RESOURCES, interface::CALLS].contains(&service)
            || setting.deployed(&self.name).is_some_and(|it| it.services.contains(service))
        {
            return Ok(());
        }
        let needed = match service {
            interface::BACKUP => "`may_order_backup = true`",
            _ => "[service.NAME]",
        };
        let reason = format!(
            "the application has no service {service:?}: it needs {needed} in the configuration, \
             and in Rust its name in SERVICES"
        );
        Err(Refused::new(RefusedKind::Unknown, reason))
    }
}

impl Applications {
    pub(super) fn ask_service(
        &mut self,
        at: usize,
        (kind, name, service): (OpenKind, String, String),
        body: &Value,
        within: Duration,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Result<(), Refused> {
        valid::name(&name)?;
        let member = &mut self.members[at];
        member.check_service(&service, env.setting)?;
        let body = valid::printed(body, "bytes in a question")?;
        let is_for_calls = service == interface::CALLS;
        let questions = self.questions.iter();
        let mut open = questions
            .filter(|it| it.kind == kind && it.application == member.name && !it.is_status());
        let alike = open.clone().filter(|it| (it.service == interface::CALLS) == is_for_calls);
        let max = if is_for_calls { OPEN_FOR_CALLS_MAX } else { OPEN_MAX };
        at_most(alike.count() + 1, max, "open questions in one call")?;
        let bytes: usize = open.clone().map(|it| it.body.len()).sum();
        at_most(bytes + body.len(), OPEN_BYTES_MAX, "bytes in the open questions of one call")?;
        let is_taken = match kind {
            OpenKind::Tell => {
                // More names may be open than are remembered.
                member.told.iter().any(|told| *told == name)
                    || member.told.len() >= NAMES_KEPT
                        && open.any(|it| it.member == member.id && it.name == name)
            }
            OpenKind::Ask | OpenKind::Step => {
                open.any(|it| it.member == member.id && it.name == name)
            }
        };
        if is_taken {
            let reason = format!("{name:?} is being asked, or was told: give each its own name");
            return Err(Refused::new(RefusedKind::NotNow, reason));
        }
        if kind == OpenKind::Tell {
            member.told.insert(0, name.clone().into());
            member.told.truncate(NAMES_KEPT);
        }
        self.open(at, (kind, name, service), body, within, env, effects);
        Ok(())
    }

    pub(super) fn ask_server(
        &mut self,
        at: usize,
        within: Duration,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) {
        let body =
            serde_json::to_vec(&self.step_of(at, env)).expect("a step has only text as keys");
        self.open(
            at,
            (OpenKind::Step, String::new(), String::new()),
            body.into(),
            within,
            env,
            effects,
        );
    }

    pub(super) fn open(
        &mut self,
        at: usize,
        (kind, name, service): (OpenKind, String, String),
        body: Bytes,
        within: Duration,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) {
        let now = env.now;
        let member = &mut self.members[at];
        // A site that wakes an older copy sees the same end at another time. What it tells of it
        // must have the same id all the same, so neither counter nor bytes are part of that id.
        let (counter, bytes) = match kind {
            OpenKind::Tell => (0, &[][..]),
            OpenKind::Step => {
                member.steps = member.steps.wrapping_add(1);
                (member.steps, &body[..])
            }
            OpenKind::Ask => {
                member.counter = member.counter.wrapping_add(1);
                (member.counter, &body[..])
            }
        };
        let id = env.setting.secret.call_key(&[
            b"question",
            &env.key.0,
            &member.id.to_be_bytes(),
            &member.origin.to_be_bytes(),
            &member.answered_as.to_be_bytes(),
            &counter.to_be_bytes(),
            name.as_bytes(),
            bytes,
        ]);
        self.questions.push(Open {
            id,
            kind,
            member: member.id,
            origin: member.origin,
            application: member.name.clone(),
            service,
            name,
            body,
            within,
            until: now + within,
            again_at: now,
            affinities: member.affinities.clone(),
            newer: Bytes::new(),
        });
        self.send(self.questions.len() - 1, env, effects);
    }

    pub(super) fn send(&mut self, index: usize, env: &Env<'_>, effects: &mut Outbox) {
        let (now, key) = (env.now, env.key);
        let open = &mut self.questions[index];
        let within = open.until.since(now);
        open.again_at = now + pause(open.within.saturating_sub(within));
        let is_repeated = within < open.within;
        let Open { id, kind, member, origin, application, service, name, body, affinities, .. } =
            open.clone();
        let whom = match kind {
            OpenKind::Step => {
                let version = self.position(member).map(|at| self.member(at).version.clone());
                Whom::Server { version: version.unwrap_or_default() }
            }
            OpenKind::Ask | OpenKind::Tell => {
                Whom::Service { service, name, is_tell: kind == OpenKind::Tell }
            }
        };
        let (id, call) = (QuestionId(id), CallId(key, origin).to_string());
        let question =
            Question { key, id, call, application, whom, body, within, is_repeated, affinities };
        effects.push(Effect::Ask(Box::new(question)));
    }

    /// Open questions get the affinity too: a session may be ended before its start is answered.
    fn keep_affinity(&mut self, member: u64, affinity: &Affinity) {
        let members = self.members.iter_mut().filter(|it| it.id == member);
        let questions = self.questions.iter_mut().filter(|it| it.member == member);
        for kept in
            members.map(|it| &mut it.affinities).chain(questions.map(|it| &mut it.affinities))
        {
            kept.retain(|it| it.session != affinity.session);
            kept.insert(0, affinity.clone());
            kept.truncate(Affinity::KEPT);
        }
    }
}

impl Chain<'_, '_> {
    pub(super) fn fire_questions(&mut self) {
        let now = self.step.env.now;
        // A call that has waited for a lost engine could not ask, which is no fault of the service.
        for open in &mut self.all.questions {
            if open.until <= now && now.since(open.again_at) >= UNSERVED_MIN {
                open.until = now + open.until.since(open.again_at);
            }
        }
        let over: Vec<Open> = self.all.questions.extract_if(.., |open| open.until <= now).collect();
        for open in over {
            self.close(open, Err(Unanswered::Silent));
        }
        for index in 0..self.all.questions.len() {
            if self.all.questions[index].again_at <= now {
                self.all.send(index, &self.step.env, &mut self.step.effects);
            }
        }
    }

    pub(super) fn on_replied(&mut self, replied: Replied) {
        let found = self.all.questions.iter().position(|open| open.id == replied.id.0);
        let Some(open) = found.map(|index| self.all.questions.remove(index)) else { return };
        if let Some(affinity) = &replied.affinity {
            self.all.keep_affinity(open.member, affinity);
        }
        let result = replied.result.and_then(|bytes| match open.kind {
            OpenKind::Tell => Ok(Value::Null),
            OpenKind::Ask | OpenKind::Step => valid::json(&bytes).map_err(|it| it.reason),
        });
        self.close(open, result.map_err(|reason| Unanswered::Rejected { reason }));
    }

    fn close(&mut self, open: Open, result: Result<Value, Unanswered>) {
        match (open.kind, self.all.position(open.member)) {
            (OpenKind::Tell, _) => {
                let Err(why) = result else { return };
                let Open { application, origin, name, service, body, .. } = open;
                let body = String::from_utf8_lossy(&body);
                let text = format!("{name:?} to {service:?} is given up ({why}); it was {body}");
                let call = CallId(self.step.call.key, origin);
                let notice = Notice::effect(&application, call, NoticeKind::Undelivered, text);
                self.step.effects.push(notice);
            }
            (OpenKind::Ask, Some(at)) if open.is_of_publication() => {
                self.on_published(at, &open, result.as_ref().err());
            }
            (OpenKind::Ask, Some(at)) => {
                let error = result.as_ref().err().cloned();
                let (name, body) = (open.name, result.unwrap_or_default());
                self.all.queue(at, Happened::Replied { name, body, error }, &self.step.env);
            }
            (OpenKind::Step, Some(at)) if !self.all.members[at].waiting.is_empty() => {
                match result {
                    Err(Unanswered::Silent) => self.on_silent_server(at, open),
                    result => self.on_outcome(at, outcome(result)),
                }
            }
            (OpenKind::Ask | OpenKind::Step, _) => {}
        }
    }

    fn on_silent_server(&mut self, at: usize, mut open: Open) {
        let member = &self.all.members[at];
        let runs = self.step.env.setting.deployed(&member.name).map(|deployed| &deployed.runs);
        // Where the application is missing or has moved into the engine, the event is heard anew.
        let Some(Runs::Remote(remote)) = runs else { return };
        if member.waiting[0].event.kind() == EventKind::Web {
            return self.on_away(at, WhenAway::GoOn, open.within);
        }
        // Nobody waits for the last events of a call. But a call must not begin an hour late.
        let kind = member.waiting[0].event.kind();
        let begins = kind == EventKind::Begin || kind == EventKind::Told && !member.had_legs;
        let is_emergency = identity::is_emergency(self.step.call, member.waiting[0].server_tx);
        let when_away = if is_emergency { WhenAway::GoOn } else { remote.when_away };
        if when_away == WhenAway::Refuse
            && !member.ends.is_empty()
            && !begins
            && kind != EventKind::Request
        {
            let text =
                format!("its server did not answer within {:?}: the call is ended", open.within);
            self.notice(at, NoticeKind::Away, &text);
            self.abort(at, StatusCode::SERVICE_UNAVAILABLE, text);
        }
        if self.all.member(at).ends.is_empty() && !begins && open.within < KEPT_FOR {
            open.until = self.step.env.now + (KEPT_FOR - open.within);
            open.within = KEPT_FOR;
            return self.all.questions.push(open);
        }
        self.on_away(at, when_away, open.within);
    }
}

fn outcome(result: Result<Value, Unanswered>) -> Result<Outcome, Refused> {
    let outcome = result.map_err(|why| why.to_string()).and_then(|value| {
        serde_json::from_value::<Option<Outcome>>(value.clone()).map_err(|error| {
            let mut actions = value["actions"].as_array().into_iter().flatten();
            let wrong = actions.find(|it| serde_json::from_value::<Action>((*it).clone()).is_err());
            wrong.map_or(error.to_string(), |it| format!("{error}, in {:.200}", it.to_string()))
        })
    });
    let refused = |why| Refused::new(RefusedKind::Invalid, format!("its server's answer: {why}"));
    outcome.map(Option::unwrap_or_default).map_err(refused)
}
