//! Events that outside programs send to an application. An event may begin a call. A repeated event
//! is recognised by its idempotency key, and is delivered only once.

use std::time::Duration;

use interface::EventKind;
use interface::protocol::Happened;

use super::begin::origin_of;
use super::state::{Member, Remembered};
use super::{CallId, Chain, valid};
use crate::{Heard, Notice, NoticeKind, Told, number_of};

/// How long an idempotency key is remembered, also after its call has ended.
const REMEMBERED_FOR: Duration = Duration::from_secs(3_600);
/// Idempotency keys in one record.
const REMEMBERED_MAX: usize = 1_024;

impl Chain<'_, '_> {
    pub(super) fn on_told(&mut self, told: &Told) -> Heard {
        let (now, key, setting) = (self.step.now, self.step.call.key, self.step.setting);
        let name = &told.application;
        let parts = [&b"told"[..], name.as_bytes(), told.idempotency_key.as_bytes()];
        let hash = setting.secret.authenticate(&parts);
        self.all.remembered.retain(|remembered| remembered.until > now);
        if let Some(known) = self.all.remembered.iter().find(|it| it.hash == hash) {
            return Heard::Taken { call: CallId(key, known.origin).to_string(), is_repeated: true };
        }
        let Ok(body) = valid::json(&told.body) else { return Heard::Invalid };
        let found = self.all.members.iter().position(|member| {
            let is_meant = match told.may_begin() {
                true => member.is_named,
                false => CallId(key, member.origin).to_string().eq_ignore_ascii_case(&told.key),
            };
            member.name == *name && is_meant
        });
        let hears = setting.deployed(name).is_some_and(|it| it.events.contains(&EventKind::Told));
        let may_begin = told.may_begin() && setting.chain.iter().any(|it| it.name == *name);
        if !hears || found.is_none() && !may_begin {
            return Heard::Nobody;
        }
        if self.all.remembered.len() >= REMEMBERED_MAX {
            let text = format!("an event was refused: its key has had {REMEMBERED_MAX} in an hour");
            self.step.effects.push(Notice::effect(name, key, NoticeKind::Full, text));
            return Heard::Full;
        }
        let at = found.unwrap_or(self.all.members.len());
        if found.is_none() {
            if let Some(notice) = setting.older_engines(name, key) {
                self.step.effects.push(notice);
                return Heard::NotNow;
            }
            let (name, origin) = (name.clone(), origin_of(hash));
            self.all.members.push(Member {
                id: hash,
                origin,
                name,
                is_named: true,
                ..Member::default()
            });
            self.notice(at, NoticeKind::Began, String::new());
        }
        if told.may_begin() {
            self.member(at).key = valid::key(told.key.as_bytes());
        }
        let event = Happened::Told { body };
        if !self.has_room(at, &event) {
            return Heard::Full;
        }
        self.queue(at, event);
        let (origin, until) = (self.member(at).origin, now + REMEMBERED_FOR);
        self.all.remembered.push(Remembered { hash, origin, application: number_of(name), until });
        Heard::Taken { call: self.call_id(at).to_string(), is_repeated: false }
    }
}
