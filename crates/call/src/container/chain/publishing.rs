//! Changes that a record asks of a resource. Each is a question to the service [`RESOURCES`], so it
//! is stored first, and repeated until the resource has it.

use std::time::Duration;

use bytes::Bytes;
use interface::{Body, CALLER, RESOURCES, Refused, RefusedKind, Unanswered, Value, Why};
use sip_message::{Method, StatusCode};

use super::Chain;
use super::actions::{Hearing, not_now};
use super::questions::TELL_FOR;
use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind, REPLY_BYTES_MAX};
use crate::io::valid::at_most;
use crate::message::answer::Answer;
use crate::records::resource::publication;
use crate::setting::Env;
use crate::state::chain::{Applications, Open, OpenKind};
use crate::state::news::Change;

/// Parts that one record may be changing at a time.
const CHANGES_MAX: usize = 64;

impl Hearing<'_, '_, '_> {
    pub(super) fn publish(&mut self, body: Body) -> Result<(), Refused> {
        let resource = self.chain.all.member(self.at).key.clone();
        if resource.is_empty() {
            return not_now(format!("this state has no key to publish under: tell {RESOURCES:?}"));
        }
        self.change(Change { resource, body: Some(body), ..Change::default() })
    }

    pub(super) fn tell_resources(&mut self, change: Value) -> Result<(), Refused> {
        let wrong = |error| Refused::new(RefusedKind::Invalid, format!("{RESOURCES}: {error}"));
        self.change(serde_json::from_value(change).map_err(wrong)?)
    }

    fn change(&mut self, mut change: Change) -> Result<(), Refused> {
        let setting = self.chain.step.env.setting;
        change.resource = setting.resource_name(&change.resource);
        change.check(setting).map_err(|why| Refused::new(RefusedKind::Invalid, why))?;
        let member = self.chain.all.member(self.at);
        let (application, origin) = (member.name.clone(), member.origin);
        self.chain.all.tell_change(
            &application,
            origin,
            change,
            &self.chain.step.env,
            &mut self.chain.step.effects,
        )
    }

    /// Accepts the PUBLISH of the waiting caller for the resource `name`.
    pub(super) fn take_publication(&mut self, name: &str) -> Result<(), Refused> {
        let ((_, request), at) = (self.waiting_for(&Method::Publish)?, self.at);
        let (setting, id) = (self.chain.step.env.setting, self.chain.all.member(at).id);
        if self.chain.all.questions.iter().any(|it| it.member == id && it.is_of_publication()) {
            return not_now("the PUBLISH was accepted already");
        }
        let body = self.objection(&request).and_then(|()| {
            let change = publication::change(&request, name, setting)?;
            printed(&change).map_err(|_| Answer::new(StatusCode::REQUEST_ENTITY_TOO_LARGE).into())
        });
        let (question, within) =
            ((OpenKind::Ask, String::new(), RESOURCES.into()), setting.timers.patience() / 2);
        match body {
            Ok(body) => self.chain.all.open(
                at,
                question,
                body,
                within,
                &self.chain.step.env,
                &mut self.chain.step.effects,
            ),
            Err(refusal) => self.chain.hang_up(at, CALLER, Why::Failed, Some(*refusal)),
        }
        self.did.holds = true;
        Ok(())
    }
}

fn printed(change: &Change) -> Result<Bytes, Refused> {
    let body = serde_json::to_vec(change).expect("a change has only text as keys");
    at_most(body.len(), REPLY_BYTES_MAX, "bytes of JSON")?;
    Ok(body.into())
}

impl Open {
    /// Whether a PUBLISH waits for its reply. The questions of applications have names.
    pub(super) fn is_of_publication(&self) -> bool {
        self.kind == OpenKind::Ask && self.name.is_empty()
    }
}

impl Chain<'_, '_> {
    pub(super) fn on_published(&mut self, at: usize, open: &Open, error: Option<&Unanswered>) {
        let change = serde_json::from_slice(&open.body).unwrap_or_default();
        if let Some(why) = error.filter(|why| !publication::is_unknown(why)) {
            self.all.notice(
                at,
                NoticeKind::Undelivered,
                format!("a PUBLISH got 500: {why}"),
                &self.step.env,
                &mut self.step.effects,
            );
        }
        if self.all.member(at).origin == open.origin {
            let why = if error.is_none() { Why::Application } else { Why::Failed };
            self.hang_up(at, CALLER, why, Some(publication::answer(&change, error)));
        }
    }
}

impl Applications {
    pub(super) fn on_change(
        &mut self,
        application: &str,
        change: Change,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) {
        if let Err(refused) = self.tell_change(application, 0, change, env, effects) {
            let (key, kind) = (env.key, NoticeKind::Undelivered);
            effects.push(Notice::effect(application, key, kind, refused.reason));
        }
    }

    /// Tells a change, in place of any earlier one of that part which has no reply yet.
    fn tell_change(
        &mut self,
        by: &str,
        origin: u32,
        change: Change,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Result<(), Refused> {
        let (now, setting) = (env.now, env.setting);
        let order = (setting.wall_ms(now).saturating_mul(1000)).max(self.order + 1);
        let name = format!("{} of {}", change.part, change.resource);
        let lasts = change.expires_s.filter(|it| *it > 0).map(|it| Duration::from_secs(it.into()));
        let within = lasts.map_or(TELL_FOR, |lasts| lasts.min(TELL_FOR));
        let body = printed(&Change { order, ..change })?;
        let questions = &mut self.questions;
        questions.retain(|open| open.service != RESOURCES || open.name != name);
        let others = questions.iter().filter(|open| open.service == RESOURCES).count();
        at_most(others + 1, CHANGES_MAX, "changes of resources on their way")?;
        questions.push(Open {
            id: setting.secret.call_key(&[b"change", &env.key.0, &body]),
            kind: OpenKind::Tell,
            member: 0,
            origin,
            application: by.into(),
            service: RESOURCES.into(),
            name,
            body,
            within,
            until: now + within,
            again_at: now,
            affinities: Vec::new(),
            newer: Bytes::new(),
        });
        self.order = order;
        self.send(self.questions.len() - 1, env, effects);
        Ok(())
    }
}
