//! The service `registrations`: answers the question of a call from the record of a user. The
//! state of a resource is read in the same way, for a call or for a program.
//!
//! No lock is held meanwhile, neither the user's nor that of the call. The reply reaches the call
//! like that of any other service.
//!
//! Deliberately absent: a reply when the record cannot be read. The call asks again, and its
//! application hears of silence in the end, never that the user is not registered.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use call::{Heard, Question, QuestionId, Replied, Told, Whom};
use interface::{RESOURCES, json};
use vocab::{CallKey, Instant};

use crate::config::Config;
use crate::input_output::Output;
use crate::questions::{is_for_resource, resource_read};
use crate::reader::{Answer, Asking, Found, Reader, Scope};
use crate::step;

/// A replica that has not answered is asked again after this time: the view may be another.
const REPEAT_AFTER: Duration = Duration::from_millis(250);

/// Stands for the call in the question of a program, whose id is its ticket.
const PROGRAM: CallKey = CallKey([0xfe; 16]);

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

impl Lookups {
    /// Notes a question for the next [`Self::go_on`], when the turn that asked it is over.
    pub(crate) fn ask(&mut self, question: Question) {
        self.asked.push_back(question);
    }

    /// The same for a program that reads a resource.
    pub(crate) fn ask_for_program(&mut self, told: &Told) {
        self.ask(Question {
            key: PROGRAM,
            id: QuestionId(CallKey(u128::from(told.ticket).to_le_bytes())),
            call: String::new(),
            application: String::new(),
            whom: Whom::Service { service: RESOURCES.into(), name: String::new(), is_tell: false },
            body: json!({ "resource": told.key }).to_string().into(),
            within: Duration::ZERO,
            is_repeated: false,
            affinities: Vec::new(),
        });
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
                self.reply(now, to, config, &lookup.question, Found::Unknown);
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
        let setting = &config.setting;
        let record = match resource_read(&question) {
            Some(name) => {
                Ok(Some(call::resource_key(&setting.secret, &setting.resource_name(&name))))
            }
            None => call::registrations::record(&question, setting),
        };
        match record {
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
                let replied = Replied { id: question.id, result: Err(why), affinity: None };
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
        if is_for_resource(question) {
            let state = match &found {
                Found::Record(record) => step::unexpired_state(record, now, &config.setting),
                Found::Nothing | Found::Unknown => found.news(now),
            };
            return self.reply_state(to, question, state);
        }
        let replied = match found {
            Found::Record(record) => step::look_up(question, Some(&record), now, &config.setting),
            Found::Nothing => step::look_up(question, None, now, &config.setting),
            Found::Unknown => None,
        };
        to.stats.lookups_unread += u64::from(replied.is_none());
        self.replies.extend(replied.map(|replied| (question.key, replied)));
    }

    fn reply_state(&mut self, to: &mut Asking<'_>, question: &Question, news: Option<call::News>) {
        to.stats.lookups_unread += u64::from(news.is_none());
        let state = news.map(|news| {
            let body = (news.version > 0).then_some(news.body);
            json!({ "body": body, "version": news.version.to_string() }).to_string()
        });
        if question.key == PROGRAM {
            let ticket = u64::from_le_bytes(std::array::from_fn(|at| question.id.0.0[at]));
            let heard = state.map_or(Heard::NotNow, |call| Heard::Taken {
                call,
                is_repeated: false,
                is_unprotected: false,
            });
            return to.tier.push(Output::Heard { ticket, heard });
        }
        let replied = state.map(|state| Replied {
            id: question.id,
            result: Ok(state.into()),
            affinity: None,
        });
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
