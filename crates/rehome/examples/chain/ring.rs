//! Ring: all phones that a user has registered ring at once, and the first one to answer wins.

use std::time::Duration;

use rehome::{
    Application, Begin, CALLER, Call, Event, REGISTRATIONS, Refused, Reply, Request, Value, json,
};
use serde::Deserialize;

#[derive(Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Ring {
    ring_ms: u64,
}

impl Default for Ring {
    fn default() -> Self {
        Self { ring_ms: 30_000 }
    }
}

impl Ring {
    fn ring_all(&self, call: &mut Call<()>, found: &Value) -> Result<(), Refused> {
        let contacts = found["contacts"].as_array().into_iter().flatten();
        let phones: Vec<&str> = contacts.filter_map(Value::as_str).collect();
        if phones.is_empty() {
            return call.decide(Begin::Pass);
        }
        for (number, phone) in (1..).zip(phones) {
            let leg = format!("phone-{number}");
            call.dial(&leg, phone, Duration::from_millis(self.ring_ms))?;
            call.link(CALLER, &leg)?;
        }
        Ok(())
    }
}

impl Application for Ring {
    const NAME: &'static str = "ring";
    const VERSION: &'static str = env!("CARGO_PKG_VERSION");
    const SERVICES: &'static [&'static str] = &[REGISTRATIONS];
    type Settings = Self;
    type State = ();

    fn new(settings: Self) -> Result<Self, String> {
        Ok(settings)
    }

    fn on_begin(&self, call: &mut Call<()>, request: &Request) -> Result<Begin, Refused> {
        call.ask("phones", REGISTRATIONS, json!({ "user": request.uri }), Duration::from_secs(5))?;
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call<()>, event: Event) -> Result<(), Refused> {
        match event {
            Event::Replied(..) if call.leg(CALLER).is_none() => Ok(()),
            Event::Replied("phones", Ok(found)) => self.ring_all(call, found),
            // A registration that cannot be read now may exist all the same.
            Event::Replied("phones", Err(_)) => call.answer(CALLER, Reply::new(500)),
            _ => Ok(()),
        }
    }
}
