//! Sends the state of a voicemail box to the phones of its user, outside any subscription. RFC 3842
//! does not provide for that, but many desk phones wait for it.
//!
//! The container calls it with a NOTIFY for the user, when the box changes or a phone registers.

use std::time::Duration;

use interface::identity::MWI;
use interface::{
    Application, Begin, Body, Event, EventKind, REGISTRATIONS, RESOURCES, Refused, Reply, Request,
    Target, json,
};
use serde::{Deserialize, Serialize};

use crate::packages::message_summary::{NAME, TYPE};
use crate::ring::Address;

/// Longer than an engine looks for a record at other sites.
const WITHIN: Duration = Duration::from_secs(4);

type Call<'a> = interface::Call<'a, Summary>;

/// The application.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Mwi;

/// Whose box it is, and what the phones are told.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Summary {
    user: String,
    text: String,
}

impl Application for Mwi {
    const NAME: &'static str = MWI;
    const SERVICES: &'static [&'static str] = &[RESOURCES, REGISTRATIONS];
    const METHODS: &'static [&'static str] = &[];
    const EVENTS: &'static [EventKind] = &[EventKind::Replied];
    type Settings = Self;
    type State = Summary;

    fn new(settings: Self) -> Result<Self, String> {
        Ok(settings)
    }

    fn on_begin(&self, call: &mut Call, request: &Request) -> Result<Begin, Refused> {
        if let Some(user) = Address::of(&request.uri) {
            call.state().user = user.uri();
            let resource = format!("{NAME}:{}", user.resource());
            call.ask("box", RESOURCES, json!({ "resource": resource }), WITHIN)?;
        }
        Ok(Begin::Answer(Reply::new(200)))
    }

    fn on_event(&self, call: &mut Call, event: Event) -> Result<(), Refused> {
        let user = call.state().user.clone();
        match event {
            Event::Replied("box", Ok(state)) => {
                let text = state["body"]["text"].as_str().filter(|text| !text.is_empty());
                call.state().text = text.unwrap_or("Messages-Waiting: no\r\n").into();
                call.ask("phones", REGISTRATIONS, json!({ "user": user }), WITHIN)?;
            }
            Event::Replied("phones", Ok(found)) => {
                let body = Body::new(TYPE, &call.state().text)
                    .header("Event", NAME)
                    .header("Subscription-State", "terminated");
                let phones = found["phones"].as_array().into_iter().flatten();
                for (index, phone) in
                    phones.flat_map(|it| Target::deserialize(&it["target"])).enumerate()
                {
                    let to = phone.to(&user).caller_id(&format!("<{user}>"));
                    let _told_after_its_next_register =
                        call.request(&format!("phone-{index}"), "NOTIFY", to, body.clone());
                }
            }
            _ => {}
        }
        Ok(())
    }
}
