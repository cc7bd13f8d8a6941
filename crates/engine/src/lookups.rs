//! The service `registrations`: answers the question of a call from the record of a user.
//!
//! No lock is held meanwhile, neither the user's nor that of the call. The reply reaches the call
//! like that of any other service.
//!
//! Deliberately absent: a reply when the record cannot be read. The call asks again, and its
//! application hears of silence in the end, never that the user is not registered.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use call::{Question, QuestionId, Replied, Whom};
use vocab::{CallKey, Instant};

use crate::config::Config;
use crate::reader::{Answer, Asking, Found, Reader, Scope};
use crate::step;

/// A replica that has not answered is asked again after this time: the view may be another.
const REPEAT_AFTER: Duration = Duration::from_millis(250);

/// The record that is read, and the engine's number for the reading.
type Place = (CallKey, u64);

/// The questions that are being answered.
#[derive(Default)]
pub(crate) struct Lookups {
    /// Released while the present input is handled.
    asked: VecDeque<Question>,
    open: BTreeMap<Place, Lookup>,
    ids: BTreeSet<QuestionId>,
    wakes: BTreeSet<(Instant, Place)>,
    replies: VecDeque<(CallKey, Replied)>,
}

struct Lookup {
    question: Question,
    reader: Reader,
    wake_at: Instant,
    until: Instant,
}

/// Whether the engine answers this question itself.
pub(crate) fn is_lookup(question: &Question) -> bool {
    matches!(&question.whom, Whom::Service { service, .. } if service == interface::REGISTRATIONS)
}

impl Lookups {
    /// Notes a question for the next [`Self::go_on`], when the turn that asked it is over.
    pub(crate) fn ask(&mut self, question: Question) {
        self.asked.push_back(question);
    }

    pub(crate) fn reads(&self, of: CallKey, number: u64) -> bool {
        self.open.contains_key(&(of, number))
    }

    pub(crate) fn wake_at(&self) -> Instant {
        self.wakes.first().map_or(Instant::NEVER, |(at, _)| *at)
    }

    /// The next reply, with the call that it is for.
    pub(crate) fn take_reply(&mut self) -> Option<(CallKey, Replied)> {
        self.replies.pop_front()
    }

    /// Repeats or gives up the readings whose time has come, and begins the new ones.
    pub(crate) fn go_on(&mut self, now: Instant, to: &mut Asking<'_>, config: &Config) {
        while self.wake_at() <= now
            && let Some((_, place)) = self.wakes.pop_first()
            && let Some(mut lookup) = self.take(place)
        {
            if now >= lookup.until {
                to.stats.lookups_unread += 1;
            } else {
                lookup.reader.ask_again(to);
                self.keep(now + REPEAT_AFTER, lookup);
            }
        }
        while let Some(question) = self.asked.pop_front() {
            if !self.ids.contains(&question.id) {
                self.begin(now, to, config, question);
            }
        }
    }

    fn begin(&mut self, now: Instant, to: &mut Asking<'_>, config: &Config, question: Question) {
        to.stats.lookups += 1;
        match call::registrations::record(&question, &config.setting) {
            Ok(Some(_)) if self.open.len() >= config.limits.turns_max => {
                to.stats.lookups_unread += 1;
            }
            Ok(Some(of)) => {
                let reader = Reader::start(to, of, Scope::Anywhere);
                let until = now + config.limits.seek_wait;
                self.keep(now + REPEAT_AFTER, Lookup { question, reader, wake_at: until, until });
            }
            Ok(None) => self.reply(now, to, config, &question, Found::Nothing),
            Err(why) => {
                let replied = Replied { id: question.id, result: Err(why) };
                self.replies.push_back((question.key, replied));
            }
        }
    }

    /// An answer of a replica, or of the other sites.
    pub(crate) fn hear(
        &mut self,
        now: Instant,
        to: &mut Asking<'_>,
        config: &Config,
        place: Place,
        answer: Answer,
    ) {
        let Some(mut lookup) = self.take(place) else { return };
        match lookup.reader.hear(to, answer) {
            Some(found) => self.reply(now, to, config, &lookup.question, found),
            None if lookup.reader.is_paused() => self.keep(now + config.limits.seek_every, lookup),
            None => self.keep(now + REPEAT_AFTER, lookup),
        }
    }

    fn reply(
        &mut self,
        now: Instant,
        to: &mut Asking<'_>,
        config: &Config,
        question: &Question,
        found: Found,
    ) {
        let replied = match found {
            Found::Record(record) => step::look_up(question, Some(&record), now, &config.setting),
            Found::Nothing => step::look_up(question, None, now, &config.setting),
            Found::Unknown => None,
        };
        to.stats.lookups_unread += u64::from(replied.is_none());
        self.replies.extend(replied.map(|replied| (question.key, replied)));
    }

    fn take(&mut self, place: Place) -> Option<Lookup> {
        let lookup = self.open.remove(&place)?;
        self.wakes.remove(&(lookup.wake_at, place));
        self.ids.remove(&lookup.question.id);
        Some(lookup)
    }

    fn keep(&mut self, wake_at: Instant, mut lookup: Lookup) {
        let place = (lookup.reader.of, lookup.reader.number);
        lookup.wake_at = wake_at.min(lookup.until);
        self.wakes.insert((lookup.wake_at, place));
        self.ids.insert(lookup.question.id);
        self.open.insert(place, lookup);
    }
}
