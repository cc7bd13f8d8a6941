//! The rules for the verbs of sound, and which phone each of them is for. [`crate::media`] carries
//! them out.

use std::time::Duration;

use interface::protocol::Happened;
use interface::{
    CALLER, Connection, CopyOptions, LegState, RecordingEnd, Refused, RefusedKind, Relay, Seat,
    StreamFormat, Verb,
};

use super::actions::not_now;
use super::scope::Scope;
use crate::io::outbox::Outbox;
use crate::io::outside::NoticeKind;
use crate::io::valid::{self, at_most};
use crate::media::dtmf::DTMF_DIGITS;
use crate::setting::Env;
use crate::state::chain::{Applications, Member, Waiting};
use crate::state::crossing::Crossing;
use crate::state::media::{Doing, Kind, MediaState, OWN};

/// Verbs that run or wait in one call. Prompts take no room from the other verbs, whose refusal
/// would end the call.
const VERBS_MAX: usize = 32;
/// Bytes of a sound's name, a key, a URL or a room.
pub(super) const WHAT_BYTES_MAX: usize = 1024;
/// With these, an order still fits a datagram of the tap.
const OPTIONS_BYTES_MAX: usize = 4096;
const COPIES_MAX: usize = 4;
const FALLBACKS_MAX: usize = 3;
const KEYS_MAX: usize = 64;
const PATIENCE_MS: std::ops::RangeInclusive<u64> = 2_000..=600_000;
/// The headers of a handshake that the tap writes itself, beside those of `Sec-WebSocket-`.
const OWN_HEADERS: [&str; 5] =
    ["connection", "content-length", "host", "transfer-encoding", "upgrade"];

impl Doing {
    pub(super) fn of(kind: Kind, name: String, what: String) -> Self {
        Self { name, kind, what, ..Self::default() }
    }
}

pub(super) fn invalid(reason: &str) -> Result<(), Refused> {
    Err(Refused::new(RefusedKind::Invalid, reason))
}

/// No reason quotes the value of a header, which may be a password.
fn check_connection(connection: &Connection) -> Result<(), Refused> {
    for (name, value) in &connection.headers {
        let name = name.to_ascii_lowercase();
        if name.is_empty()
            || !name.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it))
        {
            return invalid(&format!("{name:?} is no name of a header"));
        } else if OWN_HEADERS.contains(&name.as_str()) || name.starts_with("sec-websocket-") {
            return invalid(&format!("Rehome writes the header {name} itself"));
        } else if !value.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
            return invalid(&format!("the value of the header {name} is not one line of ASCII"));
        }
    }
    if connection.patience_ms.is_some_and(|ms| !PATIENCE_MS.contains(&ms)) {
        return invalid("the patience of a copy is from 2 s to 10 minutes");
    }
    Ok(())
}

impl Member {
    /// Whether a sound that repeats has nothing left to wait for. Ringing goes on while the
    /// application may still answer a failure with the next phone.
    fn outlasts(&self, music: &Doing) -> bool {
        self.is_talking(&music.name)
            || music.is_ringback && self.waiting.is_empty() && self.partners(&music.name).is_empty()
    }
}

impl Scope<'_> {
    pub(super) fn relay(&mut self, when: Relay) {
        if self.env.setting.media.is_some() {
            self.crossing.sound.get_or_insert_default().when = Some(when);
        }
    }

    pub(super) fn verb(&mut self, mut new: Doing) -> Result<(), Refused> {
        let Doing { kind, name, what, digits, .. } = new.clone();
        if !self.end(&name)?.to.is_call() {
            return not_now("only the leg of an INVITE has sound");
        } else if self.env.setting.media.is_none() {
            return not_now("there is no relay: add [[media.relays]] to the configuration");
        } else if kind != Kind::Collect && what.is_empty() {
            return invalid("the sound, key, URL or room is empty");
        } else if kind == Kind::Collect
            && (digits == 0 || !what.chars().all(|it| DTMF_DIGITS.contains(it)))
        {
            return invalid("collect at least one digit, with end keys of 0-9, *, # and A-D");
        }
        let is_dtmf = |keys: &str| {
            (1..=KEYS_MAX).contains(&keys.len())
                && keys.chars().all(|it| it == 'w' || DTMF_DIGITS.contains(it))
        };
        if new.keys().is_some_and(|keys| new.repeats || !is_dtmf(keys)) {
            return invalid("send 1 to 64 keys once, of 0-9, *, #, A-D, and w for half a second");
        }
        at_most(what.len(), WHAT_BYTES_MAX, "bytes in a sound, key, URL or room")?;
        let member = self.all.member(self.at);
        new.member = member.id;
        let sound = self.crossing.sound.get_or_insert_default();
        let rivals = sound.doings.iter().filter(|it| kind == Kind::Play || it.kind != Kind::Play);
        let full = at_most(rivals.count() + 1, VERBS_MAX, "verbs of sound in one call");
        let unplayed = match full {
            Err(full) if kind != Kind::Play => return Err(full),
            Err(full) => Some(full.reason),
            Ok(()) => (new.repeats && member.is_talking(&name))
                .then(|| "a sound repeats only for a leg that is alone: `unlink` it first".into()),
        };
        if let Some(reason) = unplayed {
            self.leave_unplayed(name, reason);
            return Ok(());
        }
        let is_like = |it: &Doing| (it.member, &it.name, it.kind) == (new.member, &name, kind);
        let is_replaced = |it: &Doing| match kind {
            Kind::Play => it.repeats && new.repeats,
            Kind::Copy => it.what == what || it.speaks() && new.speaks(),
            Kind::Collect | Kind::Record | Kind::Join => true,
        };
        if kind == Kind::Copy {
            let stays = |it: &&Doing| is_like(it) && !it.is_stopped && !is_replaced(it);
            let others = sound.doings.iter().filter(stays).count();
            at_most(others + 1, COPIES_MAX, "copies of one leg")?;
        }
        for doing in &mut sound.doings {
            doing.is_stopped |= is_like(doing) && is_replaced(doing);
        }
        (new.id, new.time) = (sound.fresh(), new.time.max(Duration::from_millis(1)));
        self.did.has_verb_for_caller |= name == CALLER;
        self.did.prompted.extend(new.is_prompt().then_some(name));
        sound.doings.push(new);
        self.hold();
        Ok(())
    }

    pub(super) fn leave_unplayed(&mut self, leg: String, reason: String) {
        let member = self.all.member(self.at);
        let id = member.id;
        let event = Happened::SoundFailed { leg, verb: Verb::Play, reason };
        if member.waiting.iter().all(|waiting| waiting.event != event) {
            self.all.on_sound(id, (event, false), self.env, self.effects);
        }
    }

    pub(super) fn copy(
        &mut self,
        leg: String,
        to: String,
        options: CopyOptions,
        connection: Connection,
    ) -> Result<(), Refused> {
        let has_options = options != CopyOptions::default();
        let has_connection = connection != Connection::default();
        let mut urls = options.fallback.iter().chain(std::iter::once(&to));
        let is_websocket = urls.all(|url| url.starts_with("ws://") || url.starts_with("wss://"));
        if (has_options || has_connection) && !is_websocket {
            return invalid("the options of a copy need URLs that begin with ws:// or wss://");
        } else if !options.parameters.is_empty() && options.format != Some(StreamFormat::Twilio) {
            return invalid("`parameters` need the format `twilio`: put them into the URL");
        }
        at_most(options.fallback.len(), FALLBACKS_MAX, "URLs in `fallback`")?;
        let mut bytes = serde_json::to_vec(&options).map_or(0, |json| json.len());
        if has_connection {
            check_connection(&connection)?;
            bytes += serde_json::to_vec(&connection).map_or(0, |json| json.len());
        }
        at_most(bytes, OPTIONS_BYTES_MAX, "bytes in the options of a copy")?;
        let options = has_options.then_some(options);
        let connection = has_connection.then_some(connection);
        self.verb(Doing { options, connection, ..Doing::of(Kind::Copy, leg, to) })
    }

    /// A leg that is in this room already stays there, so that muting it makes no gap.
    pub(super) fn join(&mut self, leg: String, room: String, seat: Seat) -> Result<(), Refused> {
        self.end(&leg)?;
        if let Some(name) = &seat.whisper {
            valid::name(name)?;
        }
        let seat = (seat != Seat::default()).then_some(seat);
        let member = self.all.member(self.at).id;
        let is_there = |it: &&mut Doing| {
            it.member == member
                && it.name == leg
                && it.kind == Kind::Join
                && it.what == room
                && !it.is_stopped
        };
        let sound = self.crossing.sound.as_mut();
        match sound.and_then(|sound| sound.doings.iter_mut().find(is_there)) {
            Some(doing) if seat.is_some() || doing.seat.is_some() => {
                doing.seat = seat;
                doing.is_reseated = true;
                doing.ordered = None;
                self.hold();
                Ok(())
            }
            Some(_) | None => self.verb(Doing { seat, ..Doing::of(Kind::Join, leg, room) }),
        }
    }

    /// A leg without a recording is as a pause wants it. One that has ended may still have one.
    pub(super) fn pause(&mut self, name: &str, is_paused: bool) -> Result<(), Refused> {
        let member = self.all.member(self.at).id;
        let sound = self.crossing.sound.iter_mut();
        for doing in sound.flat_map(|sound| &mut sound.doings) {
            if doing.member == member && doing.name == name && doing.kind == Kind::Record {
                doing.is_paused = is_paused;
                doing.erase_from = doing.erase_from.or(is_paused.then_some(self.event.at));
            }
        }
        self.end(name).map(drop)
    }

    pub(super) fn stop(&mut self, name: &str, verb: Verb, to: Option<&str>) -> Result<(), Refused> {
        if let Err(refused) = self.end(name) {
            return if refused.kind == RefusedKind::TooLate { Ok(()) } else { Err(refused) };
        }
        let member = self.all.member(self.at).id;
        let sound = self.crossing.sound.iter_mut();
        let mut is_empty = false;
        for doing in sound.flat_map(|sound| &mut sound.doings) {
            if doing.member == member
                && doing.name == name
                && doing.kind.verb() == verb
                && to.is_none_or(|to| to == doing.what)
            {
                is_empty |= doing.kind == Kind::Record && doing.place.is_none();
                doing.is_stopped = true;
            }
        }
        if is_empty {
            let reason = "the recording was stopped before it began".into();
            self.all.queue(
                self.at,
                Happened::SoundFailed { leg: name.into(), verb, reason },
                self.env,
            );
        }
        Ok(())
    }
}

impl Applications {
    pub(super) fn doings<'c>(
        &self,
        at: usize,
        crossing: &'c Crossing,
    ) -> impl Iterator<Item = &'c Doing> {
        let (sound, id) = (crossing.sound.iter(), self.members[at].id);
        sound.flat_map(|sound| &sound.doings).filter(move |doing| doing.member == id)
    }

    /// Whether a leg is alone with a verb that the application will hear the end of, or has music
    /// until a timer.
    pub(super) fn awaits_verb(&self, at: usize, crossing: &Crossing) -> bool {
        let member = &self.members[at];
        self.doings(at, crossing).any(|doing| {
            let is_answered =
                member.end(&doing.name).is_some_and(|it| it.state == LegState::Answered);
            let is_awaited = matches!(doing.kind, Kind::Collect | Kind::Join)
                || doing.speaks()
                || doing.repeats && member.has_timer();
            is_answered && !doing.is_stopped && is_awaited
        })
    }

    /// Tells each verb its phone, and stops those whose leg has ended, or talks instead of waiting.
    pub(super) fn aim_verbs(&mut self, sound: &mut Option<Box<MediaState>>) {
        let sound = sound.iter_mut();
        for doing in sound.flat_map(|sound| &mut sound.doings).filter(|it| !it.is_stopped) {
            if doing.member == OWN {
                continue;
            }
            let at = self.position(doing.member);
            let at = at.filter(|at| self.members[*at].end(&doing.name).is_some());
            let leg = at.and_then(|at| self.phones(at, &doing.name).first().copied());
            // A transfer that fails brings the caller back to the office's recording.
            let is_office = at.is_some_and(|at| self.members[at].is_built_in());
            if doing.kind == Kind::Record && is_office && leg.is_none() {
                continue;
            }
            if at.is_none() || doing.place.is_some() && doing.leg != leg {
                doing.is_stopped = true;
                doing.end.get_or_insert(RecordingEnd::LegEnded);
            } else if doing.repeats && at.is_some_and(|at| self.members[at].outlasts(doing)) {
                doing.is_stopped = true;
            } else {
                doing.leg = leg;
            }
        }
    }

    /// Ends the office's recordings of a conversation that the emergency service has joined.
    pub(super) fn stop_recordings_in_emergency(&self, crossing: &mut Crossing) {
        let has_verbs = crossing.sound.as_ref().is_some_and(|sound| !sound.doings.is_empty());
        if !has_verbs || !crossing.has_emergency_party() {
            return;
        }
        for doing in crossing.sound.iter_mut().flat_map(|sound| &mut sound.doings) {
            if doing.kind == Kind::Record
                && doing.is_stereo
                && self.position(doing.member).is_some_and(|at| self.members[at].is_built_in())
            {
                doing.is_stopped = true;
            }
        }
    }

    pub(super) fn on_sound(
        &mut self,
        member: u64,
        (event, ends_bot): (Happened, bool),
        env: &Env<'_>,
        effects: &mut Outbox,
    ) {
        let Some(at) = self.position(member) else { return };
        if let Happened::SoundFailed { leg, verb, reason } = &event {
            let text = format!("{verb:?} on the leg {leg:?} has failed: {reason}");
            self.notice(at, NoticeKind::Refused, text, env, effects);
        }
        let member = self.member(at);
        if ends_bot {
            member.waiting.push(Waiting { ends_bot, ..Waiting::new(event, env) });
        } else if !(member.is_ending && matches!(event, Happened::Played { .. })) {
            self.queue(at, event, env);
        }
    }
}
