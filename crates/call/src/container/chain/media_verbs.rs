//! The rules for the verbs of sound, and which phone each of them is for. [`crate::media`] carries
//! them out.

use std::time::Duration;

use interface::protocol::Happened;
use interface::{
    CALLER, CopyOptions, LegState, RecordingEnd, Refused, RefusedKind, Relay, StreamFormat, Verb,
};

use super::actions::not_now;
use super::scope::Scope;
use crate::io::outbox::Outbox;
use crate::io::outside::NoticeKind;
use crate::io::valid::at_most;
use crate::media::dtmf::DTMF_DIGITS;
use crate::setting::{Env, SCHEMA_SOUND, SCHEMA_STREAMS};
use crate::state::chain::{Applications, Waiting};
use crate::state::crossing::Crossing;
use crate::state::media::{Doing, Kind, MediaState, OWN};

/// Verbs that run or wait in one call.
const VERBS_MAX: usize = 32;
/// Bytes of a sound's name, a key, a URL or a room.
const WHAT_BYTES_MAX: usize = 1024;
/// With these, an order still fits a datagram of the tap.
const OPTIONS_BYTES_MAX: usize = 4096;
const COPIES_MAX: usize = 4;
const FALLBACKS_MAX: usize = 3;
const KEYS_MAX: usize = 64;

impl Doing {
    pub(super) fn of(kind: Kind, name: String, what: String) -> Self {
        Self { name, kind, what, ..Self::default() }
    }
}

fn invalid(reason: &str) -> Result<(), Refused> {
    Err(Refused::new(RefusedKind::Invalid, reason))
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
        } else if self.env.setting.schema_max < SCHEMA_SOUND
            && !self.all.member(self.at).has_used_sound
        {
            return not_now("an engine of some site is too old for sound: upgrade all engines");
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
        (member.has_used_sound, new.member) = (true, member.id);
        let sound = self.crossing.sound.get_or_insert_default();
        let full = at_most(sound.doings.len() + 1, VERBS_MAX, "verbs of sound in one call");
        let unplayed = match full {
            Err(full) if kind != Kind::Play => return Err(full),
            Err(full) => Some(full.reason),
            Ok(()) => (new.repeats && member.is_talking(&name))
                .then(|| "a sound repeats only for a leg that is alone: `unlink` it first".into()),
        };
        if let Some(reason) = unplayed {
            let event = Happened::SoundFailed { leg: name, verb: Verb::Play, reason };
            if member.waiting.iter().all(|waiting| waiting.event != event) {
                self.all.on_sound(new.member, (event, false), self.env, self.effects);
            }
            return Ok(());
        }
        let has_many_copies = self.env.setting.schema_max >= SCHEMA_STREAMS;
        let is_like = |it: &Doing| (it.member, &it.name, it.kind) == (new.member, &name, kind);
        let is_replaced = |it: &Doing| match kind {
            Kind::Play => it.repeats && new.repeats,
            Kind::Copy => !has_many_copies || it.what == what || it.speaks() && new.speaks(),
            Kind::Collect | Kind::Record | Kind::Join => true,
        };
        if kind == Kind::Copy {
            let stays = |it: &&Doing| is_like(it) && !it.is_stopped && !is_replaced(it);
            let others = sound.doings.iter().filter(stays).count();
            at_most(others + 1, COPIES_MAX, "copies of one leg")?;
            member.needs_schema_5 |= others > 0;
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

    pub(super) fn copy(
        &mut self,
        leg: String,
        to: String,
        options: CopyOptions,
    ) -> Result<(), Refused> {
        let options = Some(options).filter(|it| *it != CopyOptions::default());
        if let Some(options) = &options {
            let mut urls = options.fallback.iter().chain([&to]);
            if !urls.all(|url| url.starts_with("ws://") || url.starts_with("wss://")) {
                return invalid("the options of a copy need URLs that begin with ws:// or wss://");
            } else if !options.parameters.is_empty() && options.format != Some(StreamFormat::Twilio)
            {
                return invalid("`parameters` need the format `twilio`: put them into the URL");
            }
            at_most(options.fallback.len(), FALLBACKS_MAX, "URLs in `fallback`")?;
            let bytes = serde_json::to_vec(options).map_or(0, |json| json.len());
            at_most(bytes, OPTIONS_BYTES_MAX, "bytes in the options of a copy")?;
        }
        self.verb(Doing { options, ..Doing::of(Kind::Copy, leg, to) })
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
            if at.is_none() || doing.place.is_some() && doing.leg != leg {
                doing.is_stopped = true;
                doing.end.get_or_insert(RecordingEnd::LegEnded);
            } else if doing.repeats && at.is_some_and(|at| self.members[at].is_talking(&doing.name))
            {
                doing.is_stopped = true;
            } else {
                doing.leg = leg;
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
