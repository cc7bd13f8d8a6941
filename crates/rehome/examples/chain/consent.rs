//! Consent: a call begins with a question, such as "press 1 to accept the charges". Many calls end
//! there, so a call is not worth a copy at the backup site until somebody has agreed.
//!
//! A phone agrees by the key 1, sent as INFO. A program tells `{"consent": true}` to the id of the
//! call, or `false` to end it. The hint saves work and is no barrier: after
//! `crossing.disregarded_max_ms` the call crosses all the same.

use rehome::{Application, Begin, Call, Event, NoSettings, Refused, Request};

pub(crate) struct Consent;

impl Application for Consent {
    const NAME: &'static str = "consent";
    const VERSION: &'static str = env!("CARGO_PKG_VERSION");
    type Settings = NoSettings;
    type State = ();

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, call: &mut Call<()>, _: &Request) -> Result<Begin, Refused> {
        call.steady(false)?;
        Ok(Begin::Next)
    }

    fn on_event(&self, call: &mut Call<()>, event: Event) -> Result<(), Refused> {
        match event {
            Event::Request(_, request) if is_key_one(request) => call.steady(true),
            Event::Told(told) if told["consent"] == true => call.steady(true),
            Event::Told(told) if told["consent"] == false => call.end(),
            _ => Ok(()),
        }
    }
}

fn is_key_one(request: &Request) -> bool {
    request.method == "INFO" && request.body.lines().any(|line| line.trim() == "Signal=1")
}
