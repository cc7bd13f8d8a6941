//! A program that posts numbered events until each is taken, and an application that collects them.

use std::time::Duration;

use call::{Heard, Question, Told};
use interface::host::Deployed;
use interface::{Application, Begin, Call, Event, NoSettings, Refused, Request, Value, json};
use sip_message::Bytes;

use crate::mixed::actor::{Actor, Cast, Deed, Stage};
use crate::mixed::faults::OPENING;
use crate::mixed::judge::{Activity, Cover, Rule};

const SERVICE: &str = "collector";
const EVENTS: u64 = 3;
/// An event without a 202 is posted again after this time, at the next site.
const AGAIN_AFTER: Duration = Duration::from_secs(1);
const ENDS_AT: Duration = Duration::from_secs(25);

pub(super) fn cast(cast: &mut Cast<'_>) {
    cast.setup.chain.push(Deployed::of(Collect));
    cast.add(|_, _| Program { taken: 0, tries: 0, due_at: Some(OPENING), reports: Vec::new() });
}

/// Reports all events when it has the last one.
struct Collect;

impl Application for Collect {
    const NAME: &'static str = "collect";
    const SERVICES: &'static [&'static str] = &[SERVICE];
    type Settings = NoSettings;
    type State = Vec<Value>;

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, _: &mut Call<Vec<Value>>, _: &Request) -> Result<Begin, Refused> {
        Ok(Begin::Pass)
    }

    fn on_event(&self, call: &mut Call<Vec<Value>>, event: Event) -> Result<(), Refused> {
        let Event::Told(number) = event else { return Ok(()) };
        call.state().push(number.clone());
        if *number == EVENTS {
            let report = json!({ "actor": 0, "events": call.state() });
            call.tell("report", SERVICE, report)?;
        }
        call.timer("kept", Duration::from_secs(3_600))
    }
}

struct Program {
    taken: u64,
    tries: usize,
    due_at: Option<Duration>,
    reports: Vec<Value>,
}

impl Actor for Program {
    fn hear(&mut self, _: &mut Stage<'_>, _: usize, _: &Bytes) {}

    fn answered(&mut self, stage: &mut Stage<'_>, ticket: u64, heard: &Heard) {
        if matches!(heard, Heard::Taken { .. }) && ticket == self.taken + 1 {
            (self.taken, self.tries) = (ticket, 0);
            self.due_at = Some(if ticket == EVENTS { ENDS_AT } else { stage.now });
        }
    }

    fn serve(&mut self, _: &mut Stage<'_>, _: &Question, body: &Value) -> Value {
        self.reports.push(body["events"].clone());
        self.reports.dedup();
        json!({})
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        if self.due_at.take_if(|at| *at <= stage.now).is_none() {
            return;
        }
        if stage.now < ENDS_AT {
            let ticket = self.taken + 1;
            let (application, key) = (Collect::NAME.into(), "list".into());
            let (idempotency_key, body) = (ticket.to_string(), ticket.to_string().into());
            let told = Told { ticket, application, key, idempotency_key, body };
            stage.deeds.push(Deed::Tell(self.tries % 2, Box::new(told)));
            (self.tries, self.due_at) = (self.tries + 1, Some(stage.now + AGAIN_AFTER));
        } else if self.reports != [Value::from_iter(1..=EVENTS)] {
            let what = format!("{} events were taken, and {:?} reported", self.taken, self.reports);
            stage.complain(&Cover::new(0), Rule::NotTold, what);
        }
    }

    fn wake_at(&self) -> Option<Duration> {
        self.due_at
    }

    fn covers(&mut self, _: &mut dyn FnMut(&mut Cover, Activity)) {}
}
