//! The keys that a phone presses: reported by its relay (RFC 4733), or sent in INFO requests.
//! The relay presses the latter for a partner that would miss them.

use std::time::Duration;

use interface::Relay;
use interface::protocol::Happened;
use sip_message::{HeaderName, Headers, Method, Request};
use vocab::Instant;

use super::order::{Done, Task};
use super::sessions::DISAGREED;
use super::{Media, ms};
use crate::dialog::leg::LegState;
use crate::message::sdp::formats::{self, NARROW};
use crate::setting::Setting;
use crate::state::crossing::Crossing;
use crate::state::media::{Aim, Doing, MediaState, Phone, Session};

/// In the order of their event codes (RFC 4733 §3.2).
pub(crate) const DTMF_DIGITS: &str = "0123456789*#ABCD";
/// Keys that are pressed up to this long before they are collected count.
const TYPE_AHEAD: Duration = Duration::from_secs(5);
/// Keys of one phone that wait to be collected; further ones are dropped.
const WAITING_MAX: usize = 256;
/// Keys of one phone that wait to be pressed; the INFO of a further one is passed on.
const PRESSES_MAX: usize = 32;
/// So many keys fit into the time of one order, even if the relay stretches them.
const PRESSES_AT_ONCE: usize = 8;

impl Phone {
    pub(super) fn note_allow(&mut self, headers: &Headers) {
        if headers.contains(&HeaderName::Allow) {
            self.lacks_info = !headers.has_option_tag(&HeaderName::Allow, "INFO");
        }
    }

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

/// The key that an INFO carries.
fn key_in(request: &Request) -> Option<char> {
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
    match signal.parse::<u8>() {
        Ok(code) => DTMF_DIGITS.chars().nth(code.into()),
        Err(_) => signal.parse().ok().filter(|key| DTMF_DIGITS.contains(*key)),
    }
}

/// Takes the key of an INFO that is on its way to the leg `to`, if the relay is to press it.
pub(crate) fn take_info(
    crossing: &mut Crossing,
    to: u16,
    request: &Request,
    setting: &Setting,
) -> Option<()> {
    let key = key_in(request)?;
    let media = setting.media.as_ref()?;
    // The call behind a hairpin knows its own party.
    let hearer =
        crossing.leg(to).filter(|it| it.state == LegState::Confirmed && !it.is_hairpin())?;
    let from = hearer.peer?;
    let has_events = !formats::events(&crossing.leg(from)?.sdp).is_empty();
    let sound = crossing.sound.as_mut()?;
    let lacks_info = sound.phone(to).lacks_info;
    let is_pressed = if sound.between(from, Some(to)).is_some() {
        lacks_info || media.transcodes && has_events
    } else {
        let has_relay =
            sound.without_until.is_none() && sound.relaying([from, to], media) != Relay::Never;
        lacks_info && media.transcodes && has_relay
    };
    let phone = sound.phone(from);
    if !is_pressed || phone.keys_to_press.len() >= PRESSES_MAX {
        return None;
    }
    phone.sends_info = true;
    phone.keys_to_press.push(key);
    Some(())
}

impl MediaState {
    /// Forgets the keys of a party that has left a leg, such as the first digits of its PIN.
    pub(crate) fn forget_dtmf(&mut self, leg: u16) {
        for doing in self.doings.iter_mut().filter(|doing| doing.leg == Some(leg)) {
            doing.got.clear();
        }
        for phone in self.phones.iter_mut().filter(|phone| phone.leg == leg) {
            phone.keys.clear();
        }
    }

    /// Notes the key of an INFO, if the phone is at a relay or keys are collected from it.
    pub(crate) fn note_info(&mut self, leg: u16, request: &Request, now: Instant) -> Option<()> {
        let key = key_in(request)?;
        let is_heard = self.has_verb(leg) || self.between(leg, None).is_some();
        is_heard.then(|| self.phone(leg).press(&key.to_string(), now))
    }
}

impl Media<'_> {
    /// Has the relay press the keys that phones have sent by INFO. rtpengine can do that only after
    /// an offer with a flag that makes it decode all audio, so the first key costs a re-INVITE.
    pub(crate) fn press_keys(&mut self) {
        let waiting = self.sound.phones.iter().filter(|phone| !phone.keys_to_press.is_empty());
        for leg in waiting.map(|phone| phone.leg).collect::<Vec<_>>() {
            let partner = self.crossing.leg(leg).and_then(|leg| leg.peer);
            if partner.is_none() || self.lack().is_some() {
                self.sound.phone(leg).keys_to_press.clear();
                continue;
            }
            let Some((session, partner)) = self.settled_session(leg).zip(partner) else { continue };
            let is_busy = self.sound.orders.iter().any(|order| order.aim == Aim::Verb);
            // An offer or an answer can make the relay drop the keys that it has yet to press.
            let is_offered = !self.sound.held.is_empty()
                || [leg, partner].iter().any(|it| self.local.open_invite_to(*it).is_some());
            if is_busy || is_offered || !self.sound.is_settled(leg, partner) {
                continue;
            }
            if session.presses_keys {
                let task = self.next_presses(leg);
                self.order(Aim::Verb, 0, (&session, leg), task);
            } else if self.shares_keys(&session) {
                // The phones move to a new session, which has SRTP keys of its own.
                self.end_session(session.id);
            } else {
                self.sound.phone(partner).agreed = DISAGREED;
            }
        }
    }

    /// Takes the first keys that wait at a phone.
    fn next_presses(&mut self, leg: u16) -> Task {
        let is_wide = |sdp: &[u8]| formats::of(sdp).first().is_some_and(|it| it.rate > NARROW);
        let of_partner = self.crossing.leg(leg).map_or(&[][..], |leg| &leg.sdp);
        let phone = self.sound.phone(leg);
        let is_stretched =
            is_wide(of_partner) && formats::events(of_partner).is_empty() && !is_wide(&phone.sent);
        let count = phone.keys_to_press.len().min(PRESSES_AT_ONCE);
        Task::Press { keys: phone.keys_to_press.drain(..count).collect(), is_stretched }
    }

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
            // The relay also reports the keys that it has pressed itself, which INFO has brought.
            if !(phone.sends_info && doing.place.as_ref()?.b.is_some()) {
                phone.press(&done.digits, self.env.now);
            }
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
