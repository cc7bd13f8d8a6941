//! The registrar's redirect for calls that have passed a chain of applications (RFC 3261 §8.3).
//!
//! Such a call has a record of its own, in which the registrar would find no bindings. So this
//! application stands last in the chain, and asks for them as any other application would.

use std::time::Duration;

use interface::{
    Application, Begin, CALLER, Call, Event, EventKind, REGISTRATIONS, Refused, Reply, Request,
    Value, json,
};
use sip_message::Uri;

/// Longer than an engine looks for a record at other sites.
const WITHIN: Duration = Duration::from_secs(4);

/// The application.
#[derive(Clone, Debug)]
pub struct Redirect {
    /// The domains of the registrar.
    pub domains: Vec<String>,
}

impl Application for Redirect {
    const NAME: &'static str = "redirect";
    const SERVICES: &'static [&'static str] = &[REGISTRATIONS];
    const EVENTS: &'static [EventKind] = &[EventKind::Replied];
    type Settings = Vec<String>;
    type State = ();

    fn new(domains: Vec<String>) -> Result<Self, String> {
        Ok(Self { domains })
    }

    fn on_begin(&self, call: &mut Call<()>, request: &Request) -> Result<Begin, Refused> {
        let host = request.uri.parse::<Uri>().ok().and_then(|uri| Some(uri.host()?.to_string()));
        if !host.is_some_and(|host| self.domains.iter().any(|it| it.eq_ignore_ascii_case(&host))) {
            return Ok(Begin::Pass);
        }
        call.ask("contacts", REGISTRATIONS, json!({ "user": request.uri }), WITHIN)?;
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call<()>, event: Event) -> Result<(), Refused> {
        // A registration that cannot be read now is not the same as none.
        let Event::Replied(_, Ok(found)) = event else {
            return call.answer(CALLER, Reply::new(500));
        };
        let contacts = found["contacts"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let mut reply = Reply::new(404);
        for contact in contacts {
            reply = reply.header("Contact", &format!("<{contact}>"));
            reply.status = 302;
        }
        call.answer(CALLER, reply)
    }
}
