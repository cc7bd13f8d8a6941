//! Carries out the verbs of applications. A verb waits until its phone has a session at a relay,
//! and begins again whenever the phone moves to another session.

use std::time::Duration;

use interface::RecordingEnd;
use interface::protocol::Happened;

use super::order::{Done, Ends, Task, Verb};
use super::ordering::{printed, question};
use super::{Media, ms};
use crate::dialog::leg;
use crate::io::outside::NoticeKind;
use crate::state::media::{Aim, Doing, Kind, OWN, Ordered, Session};
use crate::state::news::News;

/// How often in a row a call finds no relay and still keeps its conference, recording and copies.
/// The pauses between these tries add up to 15 s, in which the only relay can start again.
const MISSES_MAX: u8 = 4;
/// A sound repeats no faster than this, because each round is a step of the call.
const ROUND_MIN: Duration = Duration::from_secs(1);
const PREFETCH_WITHIN: Duration = Duration::from_secs(15);

impl Media<'_> {
    pub(crate) fn work_verbs(&mut self) {
        // One verb that ends lets others begin, also those that stand before it.
        loop {
            self.match_sources();
            let before = self.sound.doings.clone();
            // A sound stops before the source that takes its place is told to send.
            let (stopped, others): (Vec<_>, Vec<_>) =
                before.iter().partition(|it| it.is_stopped && it.kind == Kind::Play);
            for doing in stopped.into_iter().chain(others) {
                if let Some(at) = self.sound.doings.iter().position(|it| it.id == doing.id) {
                    self.work(at);
                }
            }
            if self.sound.doings == before {
                return;
            }
        }
    }

    fn work(&mut self, at: usize) -> Option<()> {
        let now = self.env.now;
        let doing = self.sound.doings[at].clone();
        if doing.is_stopped {
            return self.stop(at);
        }
        let leg = doing.leg?;
        let place = doing.place.as_ref().filter(|it| self.sound.session(it.id).is_some());
        if let Some(place) = place.filter(|place| self.is_outdated(&doing, place)) {
            self.begin(at, place);
        } else if place.is_none() {
            self.sound.doings[at].until = None;
            let peer = self.crossing.leg(leg)?.peer;
            let lack = self.lack().filter(|_| self.sound.between(leg, peer).is_none());
            let waits = match doing.kind {
                Kind::Join | Kind::Record | Kind::Copy => doing.has_begun,
                Kind::Collect => doing.hides && doing.place.is_some(),
                Kind::Play => false,
            };
            match self.settled_session(leg) {
                // A leg that is linked with another one has left its conference.
                Some(session) if doing.kind == Kind::Join && session.b.is_some() => {
                    self.fail(at, "the leg is linked with another one");
                }
                Some(session) if doing.repeats && self.sound.has_room_or_bot(leg, &session) => {}
                Some(session) if self.awaits_resume(&doing, &session) => {}
                Some(session) if self.is_next(at) => self.begin(at, &session),
                Some(session) if self.is_spoken_next(&doing, leg) => {
                    self.prefetch(at, &session, leg)
                }
                None if doing.has_begun && doing.repeats => {}
                None if waits && (1..=MISSES_MAX).contains(&self.sound.misses) => {}
                None if doing.kind == Kind::Record && doing.has_begun && lack.is_some() => {
                    self.sound.doings[at].end = Some(RecordingEnd::Cut);
                    self.sound.doings[at].is_stopped = true;
                }
                Some(_) | None => self.fail(at, lack?),
            }
        } else if doing.kind == Kind::Collect {
            self.collect(at, leg);
        } else if doing.repeats && !self.is_next(at) {
            self.sound.doings[at].place = None;
            self.order(Aim::Verb, 0, (place?, leg), Task::Hush);
        } else if doing.until? > now {
            return None;
        } else if doing.repeats {
            self.sound.doings[at].place = None;
            if self.settled_session(leg).is_none() {
                // Music that is stopped while its next round waits has no session to unblock.
                self.end_interruption(&doing);
            }
        } else if doing.kind == Kind::Record {
            self.sound.doings[at].end.get_or_insert(RecordingEnd::Time);
            self.sound.doings[at].is_stopped = true;
        } else {
            self.sound.doings.remove(at);
            self.end_interruption(&doing);
            if !self.plays(leg).any(|it| it.member == doing.member) {
                self.tell(doing.member, Happened::Played { leg: doing.name });
            }
        }
        Some(())
    }

    /// Whether this is a sound of the office for a phone that is alone and holds the call. The
    /// relay would refuse to play it, which an author's application still hears as a failure.
    fn awaits_resume(&self, doing: &Doing, session: &Session) -> bool {
        let mut members = self.crossing.chain.members.iter();
        doing.kind == Kind::Play
            && session.b.is_none()
            && self.sound.known(session.a).is_some_and(|it| it.has_listened && !it.takes_audio())
            && members.any(|member| member.id == doing.member && member.is_built_in())
    }

    /// After a sound, a phone hears the phone again that it is linked with.
    fn end_interruption(&mut self, doing: &Doing) -> Option<()> {
        let place = doing.place.as_ref().filter(|it| doing.kind == Kind::Play && it.b.is_some())?;
        self.sound.session(place.id)?;
        self.order(Aim::Verb, 0, (place, doing.leg?), Task::Hush);
        Some(())
    }

    /// The sounds that a phone has yet to hear to their end.
    pub(super) fn plays(&self, leg: u16) -> impl Iterator<Item = &Doing> {
        self.sound.doings.iter().filter(move |it| it.is_prompt() && it.leg == Some(leg))
    }

    /// Sounds are played one after the other, and a recording begins after them.
    fn is_next(&self, at: usize) -> bool {
        let doing = &self.sound.doings[at];
        let first = doing.leg.and_then(|leg| self.plays(leg).next());
        let is_music = |it: &Doing| {
            it.repeats
                && it.leg == doing.leg
                && it
                    .place
                    .as_ref()
                    .is_some_and(|place| self.sound.sessions.iter().any(|it| it.id == place.id))
        };
        match doing.kind {
            Kind::Play if doing.repeats => first.is_none(),
            Kind::Play if self.sound.doings.iter().any(is_music) => false,
            Kind::Play | Kind::Record => first.is_none_or(|first| first.id >= doing.id),
            Kind::Collect | Kind::Copy | Kind::Join => true,
        }
    }

    /// Whether this is a text that follows the prompt which sounds now, and has yet to be fetched.
    fn is_spoken_next(&self, doing: &Doing, leg: u16) -> bool {
        let mut prompts = self.plays(leg);
        doing.text().is_some()
            && !doing.is_prefetched
            && prompts.next().is_some_and(|first| first.has_begun)
            && prompts.next().is_some_and(|second| second.id == doing.id)
    }

    /// This order is not kept, because its loss only costs a pause between two sentences.
    fn prefetch(&mut self, at: usize, session: &Session, leg: u16) {
        let mut order = self.make_order(Aim::Verb, 0, (session, leg), Task::Check, Ends::default());
        let doing = &mut self.sound.doings[at];
        doing.is_prefetched = true;
        let next_text = doing.text().map(str::to_owned);
        order.verb =
            Some(Box::new(Verb { next_text, voice: doing.voice.clone(), ..Verb::default() }));
        let number = doing.id.to_be_bytes();
        let id =
            self.env.setting.secret.call_key(&[b"prefetch", order.session.as_bytes(), &number]);
        let call = self.call_id();
        self.out.push(question(self.env.key, id, call, printed(&order), PREFETCH_WITHIN));
    }

    fn begin(&mut self, at: usize, session: &Session) {
        if self.sound.doings[at].place.as_ref().is_some_and(|it| it.relay != session.relay) {
            self.end_copy(at);
        }
        let flow = self.flow(&self.sound.doings[at], session);
        let doing = &mut self.sound.doings[at];
        let is_first = doing.place.replace(session.clone()).is_none();
        doing.ordered = flow;
        let (id, leg, what) = (doing.id, doing.leg.unwrap_or_default(), doing.what.clone());
        let task = match doing.kind {
            Kind::Collect => return self.begin_collect(at, (session, leg), is_first),
            Kind::Play => match doing.keys() {
                Some(keys) => Task::Keys { keys: keys.into() },
                None => Task::Play { sound: what, is_linked: session.b.is_some() },
            },
            Kind::Record => Task::Record { key: what, max_ms: ms(doing.time) },
            Kind::Copy => Task::Copy { to: what },
            Kind::Join if doing.member == OWN => Task::Overhear { session: what },
            Kind::Join => {
                let remote = self.crossing.leg(leg);
                let remote = remote.map(|it| {
                    if it.withholds_number() { leg::ANONYMOUS.into() } else { it.remote.clone() }
                });
                let who = remote.and_then(|it| sip_message::NameAddr::parse(&it).ok());
                Task::Join { room: what, who: who.map(|it| it.uri.to_string()).unwrap_or_default() }
            }
        };
        self.order(Aim::Verb, id, (session, leg), task);
    }

    /// The relay lives, but its tap or a mixer may have lost what they were doing.
    pub(super) fn repeat_lasting_verbs(&mut self, session: u32) {
        for (at, doing) in self.sound.doings.clone().into_iter().enumerate() {
            let lasts = matches!(doing.kind, Kind::Record | Kind::Copy | Kind::Join);
            let is_ordered = self.sound.orders.iter().any(|order| order.doing == doing.id);
            let place = doing.place.filter(|it| it.id == session && !doing.is_stopped);
            if let Some(place) = place.filter(|_| lasts && !is_ordered) {
                self.begin(at, &place);
            }
        }
    }

    fn stop(&mut self, at: usize) -> Option<()> {
        self.sound.doings[at].until = None;
        let Doing { id, kind, what, leg, place, has_begun, .. } = self.sound.doings[at].clone();
        if kind == Kind::Record && self.sound.orders.iter().any(|order| order.doing == id) {
            return None;
        } else if kind == Kind::Record && has_begun {
            self.order(Aim::Keep, id, (&place?, leg?), Task::Keep { key: what });
            return None;
        }
        let was_unsent = self.sound.orders.iter().any(|it| it.doing == id && it.since.is_none());
        self.forget(at);
        let session = self.sound.session(place?.id).filter(|_| has_begun || !was_unsent)?.clone();
        let task = match kind {
            Kind::Play => Task::Hush,
            Kind::Join => Task::Leave,
            Kind::Collect | Kind::Record | Kind::Copy => return None,
        };
        self.order(Aim::Verb, 0, (&session, leg?), task);
        Some(())
    }

    /// Forgets a verb. An order that may be beginning it stays, so that its stop comes after it.
    pub(super) fn forget(&mut self, at: usize) -> Doing {
        let (id, orders) = (self.sound.doings[at].id, &mut self.sound.orders);
        orders.retain(|it| it.doing != id || it.aim == Aim::Verb && it.since.is_some());
        self.end_copy(at);
        let doing = self.sound.doings.remove(at);
        if let Some((place, leg)) = doing.place.as_ref().zip(doing.leg).filter(|_| doing.hides)
            && self.sound.session(place.id).is_some()
            && !self.sound.verbs(leg).any(|it| it.hides)
        {
            self.order(Aim::Verb, 0, (place, leg), Task::Hide { is_hidden: false });
        }
        doing
    }

    /// A copy outlives its session, so the tap is told also when that is gone.
    fn end_copy(&mut self, at: usize) -> Option<()> {
        let doing = Some(&self.sound.doings[at]).filter(|doing| doing.kind == Kind::Copy)?;
        let (id, place, leg) = (doing.id, doing.place.clone()?, doing.leg?);
        let aim = if self.sound.session(place.id).is_some() { Aim::Verb } else { Aim::Delete };
        self.order(aim, id, (&place, leg), Task::Uncopy);
        Some(())
    }

    pub(super) fn on_verb_done(&mut self, order: &Ordered, result: Result<Done, String>) {
        let Some(at) = self.sound.doings.iter().position(|it| it.id == order.doing) else { return };
        let done = match result {
            Ok(done) => done,
            Err(why) if order.aim == Aim::Listen => {
                return self.notice(NoticeKind::Refused, format!("only keys by INFO count: {why}"));
            }
            Err(why) => return self.fail(at, &why),
        };
        let (now, doing) = (self.env.now, &mut self.sound.doings[at]);
        let is_new = !std::mem::replace(&mut doing.has_begun, true);
        doing.mixer.clone_from(&done.mixer);
        if is_new && (doing.kind == Kind::Join || doing.speaks()) {
            let phone = doing.leg;
            self.end_music(phone);
        }
        let doing = &mut self.sound.doings[at];
        match doing.kind {
            Kind::Play => {
                let least = if doing.repeats { ROUND_MIN } else { Duration::ZERO };
                doing.until = Some(now + Duration::from_millis(done.ms).max(least));
            }
            Kind::Collect => _ = self.on_dtmf(at, &done),
            Kind::Record => self.on_recording(at, order, &done),
            Kind::Copy => self.on_copy(at, is_new, done),
            Kind::Join => self.on_join(at, is_new),
        }
    }

    pub(super) fn fail(&mut self, at: usize, why: &str) {
        self.note_failed_music(at, why);
        let Doing { name, kind, .. } = &self.sound.doings[at];
        self.give_up(
            at,
            Happened::SoundFailed { leg: name.clone(), verb: kind.verb(), reason: why.into() },
        );
    }

    /// Ends a verb that the application has not stopped.
    pub(super) fn give_up(&mut self, at: usize, event: Happened) {
        let doing = self.forget(at);
        self.end_interruption(&doing);
        let (member, ends_bot) = (doing.member, doing.speaks());
        self.news.push_back(News::Sound { member, event: Box::new(event), ends_bot });
    }

    /// Gives up the verbs of a leg that wait for a session.
    pub(super) fn fail_unbegun(&mut self, leg: u16, why: &str) {
        for (at, doing) in self.sound.doings.clone().into_iter().enumerate().rev() {
            let is_placed = doing.place.is_some_and(|it| self.sound.session(it.id).is_some());
            if doing.leg == Some(leg) && !is_placed && !doing.is_stopped {
                self.fail(at, why);
            }
        }
    }

    pub(super) fn tell(&mut self, member: u64, event: Happened) {
        self.news.push_back(News::Sound { member, event: Box::new(event), ends_bot: false });
    }
}
