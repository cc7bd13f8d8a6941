//! A resource: a record without legs, whose state is watched (RFC 6665) and published (RFC 3903).
//!
//! The state is merged from parts, one for each phone, call or program that says something about
//! it. Every change comes as a [`Told`], so that it finds the record at whichever site has it.
//! Deliberately absent: a list of the watchers. Each watcher names its resource.

mod change;
pub(crate) mod publication;

use std::time::Duration;

use bytes::Bytes;
use interface::Body;
use interface::host::{CALLEE_LAMP, CALLER_LAMP};
use vocab::{CallKey, Instant, TokenSecret};

use super::minutes::ledger;
use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::io::outside::{Heard, News, Notice, NoticeKind, Told};
use crate::setting::{Env, Setting};
use crate::state::call::Call;
use crate::state::news::Change;
use crate::state::resource::{Content, Part, Resource};

pub use change::check_part;

/// Parts of one resource, and as many again that were removed a moment ago.
const PARTS_MAX: usize = 64;
/// Bytes of all parts together, and of the state that is merged from them: it must fit a datagram.
const BYTES_MAX: usize = 48 * 1024;
/// A part that was removed is remembered for this long, so that a late change cannot bring it back.
const REMOVED_FOR: Duration = Duration::from_secs(64);
/// A resource without parts is kept for this long, so that all watchers hear of it.
const EMPTY_FOR: Duration = Duration::from_secs(86_400);
/// The low bits of a version name the site, and the others are the time in milliseconds.
const SITE_BITS: u32 = 16;

/// The key of the record of the resource `PACKAGE:NAME`.
#[must_use]
pub fn resource_key(secret: &TokenSecret, name: &str) -> CallKey {
    secret.call_key(&[b"session", interface::RESOURCES.as_bytes(), name.as_bytes()])
}

fn bytes_of(body: &Body) -> usize {
    let headers = body.headers.iter().map(|(name, value)| name.len() + value.len());
    headers.sum::<usize>() + body.text.len()
}

impl Resource {
    pub(super) fn expire(&mut self, now: Instant) {
        self.parts.retain(|part| part.until.is_none_or(|until| until > now));
    }

    /// Lets the busy lamps of calls expire now, because the resource has been restored from a disk
    /// and those calls were probably lost. Groups and queues would otherwise skip an idle user. A
    /// call that has survived publishes its lamp again.
    pub(super) fn expire_lamps_of_calls(&mut self, now: Instant) {
        for part in &mut self.parts {
            let is_lamp = part.name.starts_with(CALLER_LAMP) || part.name.starts_with(CALLEE_LAMP);
            if is_lamp && part.content.is_some() {
                part.until = Some(now);
            }
        }
    }

    /// `None`: the part that the change replaces is not there.
    fn apply(&mut self, change: Change, now: Instant) -> Option<()> {
        let Change { part: name, body, expires_s, order, replaces, .. } = change;
        let same = self.parts.iter().position(|part| part.name == name);
        let known = same.map_or(0, |at| self.parts[at].order);
        if order != 0 && order <= known {
            return Some(());
        }
        let (mut content, mut place) = (body.map(Content), self.parts.len());
        let replaced = match &replaces {
            Some(old) => {
                Some(self.parts.iter().position(|it| it.name == *old && it.content.is_some())?)
            }
            None => same,
        };
        if let Some(at) = replaced {
            let before = self.parts[at].content.take();
            self.parts[at].until = Some(now + REMOVED_FOR);
            // A refresh changes nothing, so it does not make its part the last one.
            if replaces.is_some() && content.is_none() {
                (content, place) = (before, at);
            }
        }
        let content = content.filter(|_| expires_s != Some(0));
        let lasts = expires_s.map(|seconds| Duration::from_secs(seconds.into()));
        let until = if content.is_some() { lasts } else { Some(REMOVED_FOR) }.map(|it| now + it);
        let order = order.max(known);
        self.parts.insert(place, Part { name, content, until, order, newer: Bytes::new() });
        if let Some(at) = same {
            self.parts.remove(at + usize::from(place <= at));
        }
        Some(())
    }

    /// A phone that restarts leaves its publication behind, so the oldest publications give way to
    /// a new part. Returns how many did; `None` if that does not bring it within its bounds.
    fn make_room(&mut self, new: &str) -> Option<usize> {
        let mut surplus = (self.parts.len() - self.bodies().count()).saturating_sub(PARTS_MAX);
        self.parts.retain(|part| {
            let goes = part.content.is_none() && surplus > 0;
            surplus -= usize::from(goes);
            !goes
        });
        let before = self.parts.len();
        while self.bodies().count() > PARTS_MAX
            || self.bodies().map(bytes_of).sum::<usize>() > BYTES_MAX
        {
            let gives_way = |part: &Part| {
                part.content.is_some() && part.name != new && publication::is_one(&part.name)
            };
            self.parts.remove(self.parts.iter().position(gives_way)?);
        }
        Some(before - self.parts.len())
    }

    pub(super) fn raise_version(&mut self, now: Instant, setting: &Setting) {
        let ms = setting.wall_ms(now).max((self.version >> SITE_BITS) + 1);
        self.version = ms << SITE_BITS | u64::from(setting.here.0);
    }

    fn remove_expired_parts(&mut self, now: Instant, setting: &Setting) {
        let before = self.state().cloned();
        self.expire(now);
        self.merge(before.as_ref(), now, setting);
    }

    /// Merges the parts. A state that is not the one `before` gets a new version.
    fn merge(&mut self, before: Option<&Body>, now: Instant, setting: &Setting) {
        let bodies: Vec<&Body> = self.bodies().collect();
        let state = match setting.package_of(&self.name) {
            Some((package, name)) => package.merge(name, &bodies),
            None => before.cloned().unwrap_or_default(),
        };
        let (is_empty, is_last) = (bodies.is_empty(), bodies.last() == Some(&&state));
        if before != Some(&state) {
            self.raise_version(now, setting);
        }
        self.merged = (!is_last).then_some(Content(state));
        self.empty_until = is_empty.then(|| self.empty_until.unwrap_or(now + EMPTY_FOR));
    }
}

impl Call {
    /// The state of this resource without the parts that have expired by `now`. It differs from
    /// [`Self::published`] while the record is dormant, because a dormant record fires no timers.
    #[must_use]
    pub fn unexpired_state(mut self, now: Instant, setting: &Setting) -> Option<News> {
        let resource = self.crossing.resource.as_mut()?;
        if resource.next_deadline().is_some_and(|due| due <= now) {
            // Only a stored change gets a new version.
            let version = resource.version;
            resource.remove_expired_parts(now, setting);
            resource.version = version;
        }
        self.published()
    }
}

pub(crate) fn on_told(
    stored: &mut Option<Box<Resource>>,
    told: &Told,
    env: &Env<'_>,
    effects: &mut Outbox,
) {
    let heard = if ledger::is_one(&told.key) {
        ledger::sell(stored, told, env)
    } else {
        take(stored, told, env, effects)
    };
    effects.push(Effect::Heard { ticket: told.ticket, heard });
}

fn take(
    stored: &mut Option<Box<Resource>>,
    told: &Told,
    env: &Env<'_>,
    effects: &mut Outbox,
) -> Heard {
    let (now, setting) = (env.now, env.setting);
    if setting.package_of(&told.key).is_none() {
        return Heard::Nobody;
    }
    let change = serde_json::from_slice::<Change>(&told.body).ok();
    let change = change.map(|change| Change { resource: told.key.clone(), ..change });
    let Some(change) = change.filter(|change| change.check(setting).is_ok()) else {
        return Heard::Invalid;
    };
    let new = || Box::new(Resource { name: told.key.clone(), ..Resource::default() });
    let (mut resource, part) = (stored.clone().unwrap_or_else(new), change.part.clone());
    let version = resource.version;
    resource.expire(now);
    if resource.apply(change, now).is_none() {
        return Heard::Nobody;
    }
    let Some(evicted) = resource.make_room(&part) else { return Heard::Full };
    resource.merge(stored.as_ref().and_then(|before| before.state()), now, setting);
    if resource.state().map_or(0, bytes_of) > BYTES_MAX {
        return Heard::Full;
    }
    // A removal is stored also where there was nothing, because a change may still be on its way.
    let is_void = stored.is_none() && resource.bodies().next().is_none();
    let (call, is_repeated) =
        (resource.version.to_string(), resource.version == version || is_void);
    if !is_repeated {
        super::mwi::on_change(&resource.name, resource.version, env, effects);
    }
    *stored = Some(resource);
    for _ in 0..evicted {
        let text = format!("{:?} is full, so its oldest publication is removed", told.key);
        effects.push(Notice::effect("", env.key, NoticeKind::PublicationEvicted, text));
    }
    Heard::Taken { call, is_repeated, is_unprotected: false }
}

/// Removes the parts whose time is over, and in the end the resource.
pub(crate) fn fire(stored: &mut Option<Box<Resource>>, env: &Env<'_>) -> Option<()> {
    let now = env.now;
    stored.take_if(|resource| resource.empty_until.is_some_and(|until| until <= now));
    let resource = stored.as_mut()?;
    resource.next_deadline().filter(|due| *due <= now)?;
    resource.remove_expired_parts(now, env.setting);
    Some(())
}
