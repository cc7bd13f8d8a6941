//! Events that outside programs send to an application. An event may begin a call. A repeated event
//! is recognised by its idempotency key, and is delivered only once.

use std::collections::BTreeMap;
use std::time::Duration;

use interface::protocol::Happened;
use interface::{EventKind, Refused, Value, json};

use super::actions::not_now;
use super::begin::origin_of;
use super::scope::Scope;
use crate::io::outbox::Outbox;
use crate::io::outside::{CallId, Heard, Notice, NoticeKind, Told};
use crate::io::valid;
use crate::setting::{Env, number_of};
use crate::state::chain::{Applications, Member, Remembered, Waiting};
use crate::state::crossing::Crossing;

/// How long an idempotency key is remembered, also after its call has ended.
const REMEMBERED_FOR: Duration = Duration::from_secs(3_600);
/// Idempotency keys in one record.
const REMEMBERED_MAX: usize = 1_024;
/// The same for events from other calls. These repeat an event within seconds, and a queue gets
/// many, so the oldest key makes room.
const OF_CALL_FOR: Duration = Duration::from_secs(120);
const OF_CALLS_MAX: usize = 256;
/// Bytes of the answers that one record keeps for programs. The oldest make room.
const ANSWERS_BYTES_MAX: usize = 32 * 1024;
/// Nobody repeats an HTTP request under its key, so the key only has to outlast the wait for it.
const OF_WEB_FOR: Duration = Duration::from_secs(15);
/// Strangers send such requests, so they get only a share of the keys and of the waiting events.
const OF_WEB_MAX: usize = 256;
const WEB_WAITING_MAX: usize = 8;
const WEB_WAITING_BYTES_MAX: usize = 32 * 1024;

fn hash_of(told: &Told, env: &Env<'_>) -> u64 {
    let parts = [&b"told"[..], told.application.as_bytes(), told.idempotency_key.as_bytes()];
    env.setting.secret.authenticate(&parts)
}

fn remembered_for(told: &Told, kind: EventKind) -> Duration {
    if told.is_of_call() {
        OF_CALL_FOR
    } else if kind == EventKind::Web {
        OF_WEB_FOR
    } else {
        REMEMBERED_FOR
    }
}

impl Scope<'_> {
    pub(super) fn respond(&mut self, body: &Value) -> Result<(), Refused> {
        let kind = self.event.event.kind();
        let answer = if kind == EventKind::Web {
            valid::printed_large(body, "bytes in an HTTP response")?
        } else if kind == EventKind::Told {
            valid::printed(body, "bytes in an answer")?
        } else {
            return not_now("`respond` answers the event `told` or `web`, in its own step");
        };
        let mut bytes = answer.len();
        for known in self.all.remembered.iter_mut().rev() {
            bytes += known.answer.len();
            if known.hash == self.event.told {
                known.answer = answer.clone();
            } else if bytes > ANSWERS_BYTES_MAX && !std::mem::take(&mut known.answer).is_empty() {
                known.error = "its answer is forgotten".into();
            }
        }
        Ok(())
    }

    /// A program that waits for this step is to learn that it has failed.
    pub(super) fn note_error(&mut self, error: &str) {
        let all = self.all.remembered.iter_mut();
        all.filter(|it| it.hash == self.event.told)
            .for_each(|it| it.error = format!("{error:.200}"));
    }
}

impl Applications {
    /// An id that ends in 0 stands for any call of its record.
    fn meant_by(&self, told: &Told, env: &Env<'_>) -> Option<usize> {
        let is_id = |origin| CallId(env.key, origin).to_string().eq_ignore_ascii_case(&told.key);
        self.members.iter().position(|member| {
            let is_meant =
                if told.may_begin() { member.is_named } else { is_id(member.origin) || is_id(0) };
            member.name == told.application && is_meant
        })
    }

    /// Answers [`Told::is_read`] with JSON. A step is done when a pause that it ordered holds.
    pub(super) fn read(&self, told: &Told, crossing: &Crossing, env: &Env<'_>) -> Heard {
        let (at, hash) = (self.meant_by(told, env), hash_of(told, env));
        let (member, known) =
            (at.map(|at| &self.members[at]), self.remembered.iter().find(|it| it.hash == hash));
        let Some(origin) = member.map(|it| it.origin).or(known.map(|it| it.origin)) else {
            return Heard::Nobody;
        };
        let value = |json: &[u8]| valid::json(json).unwrap_or_default();
        let legs: BTreeMap<_, _> =
            member.iter().flat_map(|it| &it.ends).map(|it| (&it.name, it.state)).collect();
        let (call, state) =
            (CallId(env.key, origin).to_string(), member.map(|it| value(&it.state)));
        let mut read = json!({ "call": call, "state": state, "legs": legs });
        let is_pending = at.is_some_and(|at| {
            self.members[at].waiting.iter().any(|it| it.told == hash)
                || self.doings(at, crossing).any(|it| it.erase_from.is_some() && it.place.is_some())
        });
        match known.filter(|_| !is_pending) {
            Some(known) if known.error.is_empty() => read["answer"] = value(&known.answer),
            Some(known) => read["error"] = known.error.as_str().into(),
            None => {}
        }
        Heard::Taken { call: read.to_string(), is_repeated: true, is_unprotected: false }
    }

    fn has_room_for_web(&self, at: Option<usize>, event: &Happened, env: &Env<'_>) -> bool {
        let waiting = at.map(|at| &self.members[at].waiting[..]).unwrap_or_default();
        let events = waiting.iter().map(|it| &it.event).chain([event]);
        let bytes: usize = events.map(|it| serde_json::to_vec(it).map_or(0, |it| it.len())).sum();
        let recent = self.remembered.iter().filter(|it| it.until <= env.now + OF_WEB_FOR).count();
        waiting.len() < WEB_WAITING_MAX && bytes <= WEB_WAITING_BYTES_MAX && recent < OF_WEB_MAX
    }

    /// Says whether one more idempotency key can be remembered.
    fn make_room_for_key(&mut self, is_of_call: bool) -> bool {
        let like = self.remembered.iter().filter(|it| it.is_of_call == is_of_call).count();
        if is_of_call && like >= OF_CALLS_MAX {
            self.remembered.extract_if(.., |it| it.is_of_call).next();
        }
        is_of_call || like < REMEMBERED_MAX
    }

    pub(super) fn on_told(&mut self, told: &Told, env: &Env<'_>, effects: &mut Outbox) -> Heard {
        let (now, key, setting) = (env.now, env.key, env.setting);
        let name = &told.application;
        let hash = hash_of(told, env);
        self.remembered.retain(|remembered| remembered.until > now);
        if let Some(known) = self.remembered.iter().find(|it| it.hash == hash) {
            return Heard::Taken {
                call: CallId(key, known.origin).to_string(),
                is_repeated: true,
                is_unprotected: false,
            };
        }
        let Ok(body) = valid::json(&told.body) else { return Heard::Invalid };
        let event = Happened::of_told(body);
        let kind = event.kind();
        let found = self.meant_by(told, env);
        let hears = setting.deployed(name).is_some_and(|it| it.events.contains(&kind));
        // A record without a tenant, such as the line of a queue, serves the tenants' calls too.
        let is_active =
            name.starts_with("rehome.") || setting.chain.iter().any(|it| it.name == *name);
        let may_begin = told.may_begin() && is_active;
        if !hears || found.is_none() && !may_begin {
            return Heard::Nobody;
        }
        if kind == EventKind::Web && !self.has_room_for_web(found, &event, env) {
            return Heard::Full;
        }
        if !self.make_room_for_key(told.is_of_call()) {
            let text = format!("an event was refused: its key has had {REMEMBERED_MAX} in an hour");
            effects.push(Notice::effect(name, key, NoticeKind::Full, text));
            return Heard::Full;
        }
        let at = found.unwrap_or(self.members.len());
        if found.is_none() {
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
        if !self.has_room(at, &event, env, effects) {
            return Heard::Full;
        }
        self.member(at).waiting.push(Waiting { told: hash, ..Waiting::new(event, env) });
        self.remembered.push(Remembered {
            hash,
            origin: self.members[at].origin,
            application: number_of(name),
            until: now + remembered_for(told, kind),
            is_of_call: told.is_of_call(),
            ..Remembered::default()
        });
        Heard::Taken {
            call: self.call_id(at, env).to_string(),
            is_repeated: false,
            is_unprotected: false,
        }
    }
}
