//! Click to call: a program begins the call. Phone `a` rings first, then `b`, and they talk.
//!
//! `POST /v1/applications/click/KEY` with `{"a": "sip:...", "b": "sip:..."}` begins it under any
//! new key, and `{"hang_up": true}` to the same key ends it.

use std::time::Duration;

use rehome::{Application, Begin, Call, Event, Refused, RefusedKind, Request, Target};
use serde::{Deserialize, Serialize};

#[derive(Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Click {
    ring_ms: u64,
}

impl Default for Click {
    fn default() -> Self {
        Self { ring_ms: 30_000 }
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Order {
    a: String,
    b: String,
}

impl Application for Click {
    const NAME: &'static str = "click";
    const VERSION: &'static str = env!("CARGO_PKG_VERSION");
    const METHODS: &'static [&'static str] = &[];
    type Settings = Self;
    type State = Order;

    fn new(settings: Self) -> Result<Self, String> {
        Ok(settings)
    }

    fn on_begin(&self, _: &mut Call<Order>, _: &Request) -> Result<Begin, Refused> {
        Ok(Begin::Pass)
    }

    fn on_event(&self, call: &mut Call<Order>, event: Event) -> Result<(), Refused> {
        let ring = Duration::from_millis(self.ring_ms);
        match event {
            Event::Told(told) if told["hang_up"] == true => call.end(),
            // A second click while the call lasts changes nothing.
            Event::Told(told) if call.leg("a").is_none() => {
                let order = Order::deserialize(told)
                    .map_err(|error| Refused::new(RefusedKind::Invalid, error.to_string()))?;
                call.dial("a", Target::new(&order.a).caller_id(&order.b), ring)?;
                *call.state() = order;
                Ok(())
            }
            Event::Answered("a") => {
                let b = call.state().b.clone();
                call.dial("b", b, ring)?;
                call.link("a", "b")
            }
            _ => Ok(()),
        }
    }
}
