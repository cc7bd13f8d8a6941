//! Set-top boxes: each subscribes to its own name, with `Event: update`.
//!
//! The body of `POST /v1/applications/boxes/NAME` is the newest state, and all who watch are told.

use rehome::{Application, Begin, Body, Call, Event, NoSettings, Refused, Request};

pub(crate) struct Boxes;

impl Application for Boxes {
    const NAME: &'static str = "boxes";
    const METHODS: &'static [&'static str] = &["SUBSCRIBE"];
    type Settings = NoSettings;
    type State = ();

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, _: &mut Call<()>, request: &Request) -> Result<Begin, Refused> {
        Ok(Begin::Watch(request.callee.clone()))
    }

    fn on_event(&self, call: &mut Call<()>, event: Event) -> Result<(), Refused> {
        match event {
            Event::Told(news) => call.publish(Body::json(news)),
            _ => Ok(()),
        }
    }
}
