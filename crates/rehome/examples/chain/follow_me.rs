//! Follow me: the phones of a user ring one after the other, until one is answered.
//!
//! ```toml
//! [application.follow-me.users]
//! bob = ["sip:desk@192.0.2.7", "sip:mobile@192.0.2.8"]
//! ```

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rehome::{Application, Begin, CALLER, Call, Event, Refused, Request};
use serde::{Deserialize, Serialize};

#[derive(Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct FollowMe {
    /// How long each phone rings.
    ring_ms: u64,
    users: BTreeMap<String, VecDeque<String>>,
}

impl Default for FollowMe {
    fn default() -> Self {
        Self { ring_ms: 10_000, users: BTreeMap::new() }
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Hunt {
    tried: u32,
    untried: VecDeque<String>,
}

impl FollowMe {
    /// When no phone is left, nothing is done, and Rehome gives the caller the best failure.
    fn ring_next(&self, call: &mut Call<Hunt>) -> Result<(), Refused> {
        let Some(phone) = call.state().untried.pop_front() else { return Ok(()) };
        call.state().tried += 1;
        let leg = format!("phone-{}", call.state().tried);
        call.dial(&leg, phone, Duration::from_millis(self.ring_ms))?;
        call.link(CALLER, &leg)
    }
}

impl Application for FollowMe {
    const NAME: &'static str = "follow-me";
    const VERSION: &'static str = env!("CARGO_PKG_VERSION");
    type Settings = Self;
    type State = Hunt;

    fn new(settings: Self) -> Result<Self, String> {
        match settings.users.iter().find(|(_, phones)| phones.is_empty()) {
            Some((user, _)) => Err(format!("`{user}` has no phone: name one, or remove the user")),
            None => Ok(settings),
        }
    }

    fn on_begin(&self, call: &mut Call<Hunt>, request: &Request) -> Result<Begin, Refused> {
        let Some(phones) = self.users.get(&request.callee) else { return Ok(Begin::Pass) };
        call.state().untried.clone_from(phones);
        self.ring_next(call)?;
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call<Hunt>, event: Event) -> Result<(), Refused> {
        match event {
            Event::Failed(..) if call.leg(CALLER).is_some() => self.ring_next(call),
            _ => Ok(()),
        }
    }
}
