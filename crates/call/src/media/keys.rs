//! The keys that a phone presses: reported by its relay (RFC 4733), or sent in INFO requests.

use std::time::Duration;

use interface::protocol::Happened;
use sip_message::{HeaderName, Method, Request};
use vocab::Instant;

use super::order::{Done, Task};
use super::state::{Aim, Kind, Phone, Session};
use super::{Media, ms};
use crate::step::Stepper;

/// In the order of their event codes (RFC 4733 §3.2).
pub(crate) const KEYS: &str = "0123456789*#ABCD";
/// Keys that are pressed up to this long before they are collected count.
const TYPE_AHEAD: Duration = Duration::from_secs(5);
/// Keys of one phone that wait to be collected; further ones are dropped.
const WAITING_MAX: usize = 256;

impl Phone {
    fn forget_old_keys(&mut self, now: Instant) {
        if self.keys_at.take_if(|at| now.since(*at) > TYPE_AHEAD).is_some() {
            self.keys.clear();
        }
    }

    fn press(&mut self, keys: &str, now: Instant) {
        self.forget_old_keys(now);
        self.keys.extend(keys.chars().filter(|key| KEYS.contains(*key)));
        self.keys.truncate(WAITING_MAX);
        self.keys_at = Some(now);
    }
}

/// Notes the key of an INFO, if the phone is at a relay or keys are collected from it.
pub(crate) fn note_info(step: &mut Stepper<'_>, leg: u16, request: &Request) -> Option<()> {
    let sound = step.call.crossing.sound.as_mut().filter(|_| request.method == Method::Info)?;
    let kind = request.headers.get(&HeaderName::ContentType)?.to_ascii_lowercase();
    let body = String::from_utf8_lossy(&request.body).to_ascii_uppercase();
    let signal = match kind.split(|byte| *byte == b';').next()?.trim_ascii() {
        b"application/dtmf" => body.trim(),
        b"application/dtmf-relay" => {
            let mut fields = body.lines().filter_map(|line| line.split_once('='));
            fields.find(|(name, _)| name.trim() == "SIGNAL")?.1.trim()
        }
        _ => return None,
    };
    // Some phones send the event code, which is 10 for `*`.
    let key =
        signal.parse::<u8>().map_or(Some(signal), |code| KEYS.get(code.into()..=code.into()))?;
    let is_heard = sound.has_verb(leg) || sound.between(leg, None).is_some();
    (is_heard && key.len() == 1).then(|| sound.phone(leg).press(key, step.now))
}

impl Media<'_, '_> {
    pub(super) fn ask_for_keys(&mut self, doing: u32, session: &Session, leg: u16) {
        let task = Task::Digits { after: self.sound.phone(leg).cursor, back_ms: ms(TYPE_AHEAD) };
        self.order(Aim::Digits, doing, (session, leg), task);
    }

    pub(super) fn on_keys(&mut self, at: usize, done: &Done) -> Option<()> {
        let doing = self.sound.doings[at].clone();
        let phone = self.sound.phone(doing.leg?);
        if done.cursor != phone.cursor {
            phone.cursor = done.cursor;
            phone.press(&done.digits, self.step.now);
        }
        self.ask_for_keys(doing.id, &doing.place?, doing.leg?);
        Some(())
    }

    /// Gives the keys that wait to a `collect`, and ends it if it has enough or its time is over.
    pub(super) fn collect(&mut self, at: usize, leg: u16) {
        let now = self.step.now;
        self.sound.phone(leg).forget_old_keys(now);
        let mut is_complete = false;
        while !is_complete && !self.sound.phone(leg).keys.is_empty() {
            let key = self.sound.phone(leg).keys.remove(0);
            for doing in &mut self.sound.doings {
                doing.is_stopped |= doing.kind == Kind::Play && doing.leg == Some(leg);
            }
            let doing = &mut self.sound.doings[at];
            let is_end = doing.what.contains(key);
            doing.got.extend((!is_end).then_some(key));
            doing.until = None;
            is_complete = is_end || doing.got.len() >= doing.digits.into();
        }
        let is_quiet = self.plays(leg).next().is_none();
        let doing = &mut self.sound.doings[at];
        doing.until = is_quiet.then(|| doing.until.unwrap_or(now + doing.time));
        if is_complete || doing.until.is_some_and(|until| until <= now) {
            let doing = self.forget(at);
            self.tell(doing.member, Happened::Collected { leg: doing.name, digits: doing.got });
        }
    }
}
