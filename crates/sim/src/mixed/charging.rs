//! The workload of an application with a timer, which charges for a call while it lasts, and of the
//! service that keeps its books.

use std::collections::BTreeMap;
use std::time::{Duration, UNIX_EPOCH};

use call::{Question, QuestionId};
use interface::host::Deployed;
use interface::{
    Application, Begin, CALLER, Call, Event, NEXT, NoSettings, Refused, Request, Value, json,
};
use sip_message::Bytes;

use super::actor::{Actor, Cast, Stage};
use super::calls::between_peers;
use super::judge::{Activity, Cover, Excuse, Rule};
use super::sites::EPOCH_MS;
use super::talk::{Phase, Talk};
use super::truth::PINGED_WITHIN;

const SERVICE: &str = "books";
/// What the numbers of charged calls begin with.
pub(super) const PREFIX: &str = "paid";
/// The application charges a unit after each such time.
const UNIT: Duration = Duration::from_secs(13);
/// A unit, or the end, is charged at most this late.
const LATE_MAX: Duration = Duration::from_secs(25);

pub(super) fn cast(cast: &mut Cast<'_>) {
    deploy(cast);
    for _ in 0..2 {
        cast.add(|cast, seat| {
            let mut talk = between_peers(cast, seat, PREFIX);
            talk.kind = "calls connected: through a charging application";
            charged(talk)
        });
    }
}

pub(super) fn deploy(cast: &mut Cast<'_>) {
    cast.setup.chain.push(Deployed::of(Meter));
}

/// Joins a call to the service that keeps its books.
pub(super) fn charged(talk: Talk) -> impl Actor {
    Charged { talk, books: BTreeMap::new(), due_at: None, is_settled: false }
}

/// Reserves credit, charges each unit, and settles at the end.
struct Meter;

impl Application for Meter {
    const NAME: &'static str = "meter";
    const SERVICES: &'static [&'static str] = &[SERVICE];
    type Settings = NoSettings;
    /// The actor, and the units that have been charged.
    type State = (u64, u64);

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, call: &mut Call<(u64, u64)>, request: &Request) -> Result<Begin, Refused> {
        let number = request.uri.split_once(PREFIX).and_then(|(_, rest)| rest.split('-').nth(1));
        let Some(actor) = number.and_then(|it| it.parse().ok()) else { return Ok(Begin::Pass) };
        *call.state() = (actor, 0);
        let body = entry(call, "reserve");
        call.ask("reserve", SERVICE, body, Duration::from_secs(10))?;
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call<(u64, u64)>, event: Event) -> Result<(), Refused> {
        match event {
            Event::Replied("reserve", _) if call.leg(CALLER).is_some() => call.decide(Begin::Next),
            Event::Answered(NEXT) => call.timer("unit", UNIT),
            Event::Timer("unit") => {
                call.state().1 += 1;
                let unit = format!("unit{}", call.state().1);
                let body = entry(call, &unit);
                call.tell(&unit, SERVICE, body)?;
                call.timer("unit", UNIT)
            }
            Event::Ended(CALLER, _) => {
                let body = entry(call, "end");
                call.tell("end", SERVICE, body)
            }
            _ => Ok(()),
        }
    }
}

/// The time in an entry tells a repetition from a second run of the callback.
fn entry(call: &mut Call<(u64, u64)>, what: &str) -> Value {
    let at = call.now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
    json!({ "actor": call.state().0, "what": what, "at": at })
}

fn time_of(at: &Value) -> Duration {
    Duration::from_millis(at.as_u64().unwrap_or(EPOCH_MS) - EPOCH_MS)
}

/// A call, and what the service has heard of it.
struct Charged {
    talk: Talk,
    /// The id and the time of each entry, and whether its site was cut off.
    books: BTreeMap<String, (QuestionId, Value, bool)>,
    /// When the next entry is too late.
    due_at: Option<Duration>,
    is_settled: bool,
}

impl Actor for Charged {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        self.talk.hear(stage, phone, bytes);
    }

    fn serve(&mut self, stage: &mut Stage<'_>, question: &Question, body: &Value) -> Value {
        let what = body["what"].as_str().unwrap_or_default();
        let is_unit = what.starts_with("unit");
        // A site that was cut off may have run the call beside the one that its phones heard.
        let was_cut_off =
            stage.speaker.is_some_and(|site| stage.truth.was_cut_off_lately(stage.now, site));
        // A question that was decided then may get through only now.
        let decided_at = time_of(&body["at"]);
        let is_from_cut =
            stage.speaker.is_some_and(|site| stage.truth.was_cut_off_at(decided_at, site));
        // Its backup has fired the timer a moment before, and the fence was still on its way.
        let is_unaware = |first_at: Duration| {
            let is_given_up = |site| self.talk.cover.may_be_given_up(stage.now, stage.truth, site);
            is_unit
                && decided_at < first_at + PINGED_WITHIN
                && stage.speaker.is_some_and(is_given_up)
        };
        match self.books.get(what) {
            None => {
                self.books.insert(
                    what.into(),
                    (question.id, body["at"].clone(), was_cut_off || is_from_cut),
                );
                self.is_settled |= what == "end";
                self.due_at = is_unit.then_some(stage.now + UNIT + LATE_MAX);
                stage.report.count(if is_unit {
                    "timers that charged once"
                } else {
                    "other charges"
                });
            }
            Some((id, at, first_was))
                if (*first_was || is_from_cut)
                    && (*id != question.id || is_unit && *at != body["at"]) =>
            {
                *stage.report.excused.entry(Excuse::Alone).or_default() += 1;
                self.due_at = None;
            }
            Some((id, ..)) if *id != question.id => {
                self.talk.complain(stage, Rule::WrongCharge, &format!("`{what}` has two ids"));
            }
            Some((_, at, _)) if *at != body["at"] && is_unaware(time_of(at)) => {
                *stage.report.excused.entry(Excuse::Unaware).or_default() += 1;
            }
            Some((_, at, _)) if is_unit && *at != body["at"] => {
                self.talk.complain(stage, Rule::TimerTwice, &format!("`{what}` fired twice"));
            }
            Some(_) => stage.report.count("charges that came again with their id"),
        }
        stage.touch(&mut self.talk.cover);
        json!({})
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        self.talk.act(stage);
        let phase = self.talk.phase;
        if phase <= Phase::SetUp || phase == Phase::Broken || self.is_settled {
            self.due_at = None;
        } else if *self.due_at.get_or_insert(stage.now + UNIT + LATE_MAX) <= stage.now {
            self.due_at = None;
            match phase {
                Phase::Talking => self.talk.complain(stage, Rule::TimerLost, "no unit is charged"),
                _ => self.talk.complain(stage, Rule::WrongCharge, "its end is not charged"),
            }
        }
    }

    fn wake_at(&self) -> Option<Duration> {
        self.due_at.into_iter().chain(self.talk.wake_at()).min()
    }

    fn covers(&mut self, each: &mut dyn FnMut(&mut Cover, Activity)) {
        self.talk.cover.needs_services = true;
        self.talk.covers(each);
    }
}
