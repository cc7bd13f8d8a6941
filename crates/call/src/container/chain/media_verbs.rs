//! The rules for the verbs of sound, and which phone each of them is for. [`crate::media`] carries
//! them out.

use std::time::Duration;

use interface::protocol::Happened;
use interface::{CALLER, LegState, Refused, RefusedKind, Relay, Reply, Verb};

use super::actions::{Hearing, not_now};
use crate::io::outbox::Outbox;
use crate::io::outside::NoticeKind;
use crate::io::valid::{self, at_most};
use crate::media::dtmf::DTMF_DIGITS;
use crate::setting::{Env, SCHEMA_SOUND};
use crate::state::chain::Applications;
use crate::state::crossing::Crossing;
use crate::state::media::{Doing, Kind, MediaState};

/// Verbs that run or wait in one call.
const VERBS_MAX: usize = 32;
/// Bytes of a sound's name, a key, a URL or a room.
const WHAT_BYTES_MAX: usize = 1024;

fn invalid(reason: &str) -> Result<(), Refused> {
    Err(Refused::new(RefusedKind::Invalid, reason))
}

impl Hearing<'_, '_, '_> {
    pub(super) fn relay(&mut self, when: Relay) {
        let step = &mut *self.chain.step;
        if step.env.setting.media.is_some() {
            step.call.crossing.sound.get_or_insert_default().when = Some(when);
        }
    }

    /// `limits` are the keys that are wanted, and a time in milliseconds.
    pub(super) fn verb(
        &mut self,
        kind: Kind,
        name: String,
        what: String,
        limits: (u8, u64),
    ) -> Result<(), Refused> {
        let (digits, time) = (limits.0, valid::time(limits.1)?.max(Duration::from_millis(1)));
        if !self.end(&name)?.to.is_call() {
            return not_now("only the leg of an INVITE has sound");
        } else if self.chain.step.env.setting.media.is_none() {
            return not_now("there is no relay: add [[media.relays]] to the configuration");
        } else if self.chain.step.env.setting.schema_max < SCHEMA_SOUND
            && !self.chain.all.member(self.at).has_used_sound
        {
            return not_now("an engine of some site is too old for sound: upgrade all engines");
        } else if kind != Kind::Collect && what.is_empty() {
            return invalid("the sound, key, URL or room is empty");
        } else if kind == Kind::Collect
            && (digits == 0 || !what.chars().all(|it| DTMF_DIGITS.contains(it)))
        {
            return invalid("collect at least one digit, with end keys of 0-9, *, # and A-D");
        }
        at_most(what.len(), WHAT_BYTES_MAX, "bytes in a sound, key, URL or room")?;
        self.chain.all.member(self.at).has_used_sound = true;
        let member = self.chain.all.member(self.at).id;
        let sound = self.chain.step.call.crossing.sound.get_or_insert_default();
        at_most(sound.doings.len() + 1, VERBS_MAX, "verbs of sound in one call")?;
        // Sounds are played in turn; any other verb takes the place of its like.
        for doing in sound.doings.iter_mut().filter(|it| it.member == member && it.name == name) {
            doing.is_stopped |= doing.kind == kind && kind != Kind::Play;
        }
        let id = sound.fresh();
        self.has_verb_for_caller |= name == CALLER;
        sound.doings.push(Doing { id, member, name, kind, what, digits, time, ..Doing::default() });
        self.holds = true;
        Ok(())
    }

    pub(super) fn stop(&mut self, name: &str, verb: Verb) -> Result<(), Refused> {
        if let Err(refused) = self.end(name) {
            return if refused.kind == RefusedKind::TooLate { Ok(()) } else { Err(refused) };
        }
        let member = self.chain.all.member(self.at).id;
        let sound = self.chain.step.call.crossing.sound.iter_mut();
        let mut is_empty = false;
        for doing in sound.flat_map(|sound| &mut sound.doings) {
            if doing.member == member && doing.name == name && doing.kind.verb() == verb {
                is_empty |= doing.kind == Kind::Record && doing.place.is_none();
                doing.is_stopped = true;
            }
        }
        if is_empty {
            let reason = "the recording was stopped before it began".into();
            self.chain.all.queue(
                self.at,
                Happened::SoundFailed { leg: name.into(), verb, reason },
                &self.chain.step.env,
            );
        }
        Ok(())
    }

    /// Answers a caller who has been given a verb, unless somebody is being called for it.
    pub(super) fn answer_for_verbs(&mut self) -> Result<(), Refused> {
        let member = &self.chain.all.members[self.at];
        let is_alone = member.is_open(CALLER) && member.partners(CALLER).is_empty();

        match is_alone && self.has_verb_for_caller {
            true => self.answer(CALLER, &Reply::new(200)),
            false => Ok(()),
        }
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

    /// Whether a leg is alone with a verb that the application will hear the end of.
    pub(super) fn awaits_verb(&self, at: usize, crossing: &Crossing) -> bool {
        let member = &self.members[at];
        self.doings(at, crossing).any(|doing| {
            let is_answered =
                member.end(&doing.name).is_some_and(|it| it.state == LegState::Answered);
            is_answered && !doing.is_stopped && matches!(doing.kind, Kind::Collect | Kind::Join)
        })
    }

    /// Tells each verb its phone, and stops those whose leg has ended.
    pub(super) fn aim_verbs(&mut self, sound: &mut Option<Box<MediaState>>) {
        let sound = sound.iter_mut();
        for doing in sound.flat_map(|sound| &mut sound.doings).filter(|it| !it.is_stopped) {
            let at = self.position(doing.member);
            let at = at.filter(|at| self.members[*at].end(&doing.name).is_some());
            let leg = at.and_then(|at| self.phones(at, &doing.name).first().copied());
            if at.is_none() || doing.place.is_some() && doing.leg != leg {
                doing.is_stopped = true;
            } else {
                doing.leg = leg;
            }
        }
    }

    pub(super) fn on_sound(
        &mut self,
        member: u64,
        event: Happened,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) {
        let Some(at) = self.position(member) else { return };
        if let Happened::SoundFailed { leg, verb, reason } = &event {
            let text = format!("{verb:?} on the leg {leg:?} has failed: {reason}");
            self.notice(at, NoticeKind::Refused, text, env, effects);
        }
        self.queue(at, event, env);
    }
}
