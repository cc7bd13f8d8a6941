//! The keys that a phone presses: reported by its relay (RFC 4733), or sent in INFO requests.

use std::time::Duration;

use interface::protocol::Happened;
use sip_message::{HeaderName, Method, Request};
use vocab::Instant;

use super::order::{Done, Task};
use super::{Media, ms};
use crate::state::media::{Aim, Doing, MediaState, Phone, Session};

/// In the order of their event codes (RFC 4733 §3.2).
pub(crate) const DTMF_DIGITS: &str = "0123456789*#ABCD";
/// Keys that are pressed up to this long before they are collected count.
const TYPE_AHEAD: Duration = Duration::from_secs(5);
/// Keys of one phone that wait to be collected; further ones are dropped.
const WAITING_MAX: usize = 256;

impl Phone {
    fn forget_old_dtmf(&mut self, now: Instant) {
        if self.keys_at.take_if(|at| now.since(*at) > TYPE_AHEAD).is_some() {
            self.keys.clear();
        }
    }

    fn press(&mut self, keys: &str, now: Instant) {
        self.forget_old_dtmf(now);
        self.keys.extend(keys.chars().filter(|key| DTMF_DIGITS.contains(*key)));
        self.keys.truncate(WAITING_MAX);
        self.keys_at = Some(now);
    }
}

impl MediaState {
    /// Notes the key of an INFO, if the phone is at a relay or keys are collected from it.
    pub(crate) fn note_info(&mut self, leg: u16, request: &Request, now: Instant) -> Option<()> {
        if request.method != Method::Info {
            return None;
        }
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
        let key = signal
            .parse::<u8>()
            .map_or(Some(signal), |code| DTMF_DIGITS.get(code.into()..=code.into()))?;
        let is_heard = self.has_verb(leg) || self.between(leg, None).is_some();
        (is_heard && key.len() == 1).then(|| self.phone(leg).press(key, now))
    }
}

impl Media<'_> {
    /// A hidden `collect` has no type-ahead: an earlier key could end it before the secret.
    pub(super) fn begin_collect(&mut self, at: usize, about: (&Session, u16), is_first: bool) {
        let Doing { id, hides, .. } = self.sound.doings[at];
        if hides {
            self.order(Aim::Verb, 0, about, Task::Hide { is_hidden: true });
        }
        if hides && is_first {
            self.sound.phone(about.1).keys.clear();
        }
        self.ask_for_dtmf(id, about, if hides && is_first { Duration::ZERO } else { TYPE_AHEAD });
    }

    fn ask_for_dtmf(&mut self, doing: u32, about: (&Session, u16), back: Duration) {
        let task = Task::Digits { after: self.sound.phone(about.1).cursor, back_ms: ms(back) };
        self.order(Aim::Listen, doing, about, task);
    }

    pub(super) fn on_dtmf(&mut self, at: usize, done: &Done) -> Option<()> {
        let doing = self.sound.doings[at].clone();
        let phone = self.sound.phone(doing.leg?);
        if done.cursor != phone.cursor {
            phone.cursor = done.cursor;
            phone.press(&done.digits, self.env.now);
        }
        self.ask_for_dtmf(doing.id, (&doing.place?, doing.leg?), TYPE_AHEAD);
        Some(())
    }

    /// Gives the keys that wait to a `collect`, and ends it if it has enough or its time is over.
    pub(crate) fn collect(&mut self, at: usize, leg: u16) {
        let now = self.env.now;
        self.sound.phone(leg).forget_old_dtmf(now);
        let mut is_complete = false;
        while !is_complete && !self.sound.phone(leg).keys.is_empty() {
            let key = self.sound.phone(leg).keys.remove(0);
            for doing in &mut self.sound.doings {
                doing.is_stopped |= doing.is_prompt() && doing.leg == Some(leg);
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
