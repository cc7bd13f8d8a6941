//! Events that outside programs send to an application. An event may begin a call. A repeated event
//! is recognised by its idempotency key, and is delivered only once.

use std::time::Duration;

use interface::EventKind;
use interface::protocol::Happened;

use super::begin::origin_of;
use crate::io::outbox::Outbox;
use crate::io::outside::{CallId, Heard, Notice, NoticeKind, Told};
use crate::io::valid;
use crate::setting::{Env, number_of};
use crate::state::chain::{Applications, Member, Remembered};

/// How long an idempotency key is remembered, also after its call has ended.
const REMEMBERED_FOR: Duration = Duration::from_secs(3_600);
/// Idempotency keys in one record.
const REMEMBERED_MAX: usize = 1_024;

impl Applications {
    pub(super) fn on_told(&mut self, told: &Told, env: &Env<'_>, effects: &mut Outbox) -> Heard {
        let (now, key, setting) = (env.now, env.key, env.setting);
        let name = &told.application;
        let parts = [&b"told"[..], name.as_bytes(), told.idempotency_key.as_bytes()];
        let hash = setting.secret.authenticate(&parts);
        self.remembered.retain(|remembered| remembered.until > now);
        if let Some(known) = self.remembered.iter().find(|it| it.hash == hash) {
            return Heard::Taken {
                call: CallId(key, known.origin).to_string(),
                is_repeated: true,
                is_unprotected: false,
            };
        }
        let Ok(body) = valid::json(&told.body) else { return Heard::Invalid };
        let found = self.members.iter().position(|member| {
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
        if self.remembered.len() >= REMEMBERED_MAX {
            let text = format!("an event was refused: its key has had {REMEMBERED_MAX} in an hour");
            effects.push(Notice::effect(name, key, NoticeKind::Full, text));
            return Heard::Full;
        }
        let at = found.unwrap_or(self.members.len());
        if found.is_none() {
            if let Some(notice) = setting.older_engines(name, key) {
                effects.push(notice);
                return Heard::NotNow;
            }
            let (name, origin) = (name.clone(), origin_of(hash));
            self.members.push(Member {
                id: hash,
                origin,
                name,
                is_named: true,
                ..Member::default()
            });
            self.notice(at, NoticeKind::Began, String::new(), env, effects);
        }
        if told.may_begin() {
            self.member(at).key = valid::key(told.key.as_bytes());
        }
        let event = Happened::Told { body };
        if !self.has_room(at, &event, env, effects) {
            return Heard::Full;
        }
        self.queue(at, event, env);
        let (origin, until) = (self.member(at).origin, now + REMEMBERED_FOR);
        self.remembered.push(Remembered { hash, origin, application: number_of(name), until });
        Heard::Taken {
            call: self.call_id(at, env).to_string(),
            is_repeated: false,
            is_unprotected: false,
        }
    }
}
