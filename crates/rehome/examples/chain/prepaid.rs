//! Prepaid: reserves credit, lets the next application connect, and ends the call when the credit
//! is used up.
//!
//! The service `billing` is asked `reserve`, and replies `{"seconds": 60}`. Unless it replied 0, it
//! is later told either `charge` or `release`. A `release` may overtake a slow `reserve`. A call
//! that dies with its site before it has crossed tells nothing, so reservations have to expire.
//!
//! If a reply has `valid_s`, the service is asked `renew` after that time, and replies in the same
//! form. Nothing is charged before the end, so each grant is for the whole call.
//!
//! The service may be an HTTP server, a database, or a charging system that speaks Diameter
//! (`docs/operating/diameter.md`). Only the configuration differs.

use std::time::{Duration, SystemTime};

use rehome::{Application, Begin, CALLER, Call, Event, NEXT, Refused, Reply, Request, Value, json};
use serde::{Deserialize, Serialize};

/// Nobody waits for a renewal, so it outlasts a failover between servers.
const RENEW_WITHIN: Duration = Duration::from_secs(10);

#[derive(Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Prepaid {
    /// How long a caller waits for the billing service.
    within_ms: u64,
}

impl Default for Prepaid {
    fn default() -> Self {
        Self { within_ms: 2_000 }
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Credit {
    account: String,
    /// What the billing service has reserved, once it has said so.
    seconds: Option<u64>,
    answered_at: Option<SystemTime>,
}

impl Application for Prepaid {
    const NAME: &'static str = "prepaid";
    const VERSION: &'static str = env!("CARGO_PKG_VERSION");
    const SERVICES: &'static [&'static str] = &["billing"];
    type Settings = Self;
    type State = Credit;

    fn new(settings: Self) -> Result<Self, String> {
        if settings.within_ms == 0 {
            return Err("`within_ms` is 0, so that no reply could come in time".into());
        }
        Ok(settings)
    }

    fn on_begin(&self, call: &mut Call<Credit>, request: &Request) -> Result<Begin, Refused> {
        let account = &request.caller().user;
        call.state().account.clone_from(account);
        let question = json!({ "call": call.id(), "account": account });
        call.ask("reserve", "billing", question, Duration::from_millis(self.within_ms))?;
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call<Credit>, event: Event) -> Result<(), Refused> {
        match event {
            Event::Replied("reserve", reply) if call.leg(CALLER).is_some() => {
                let seconds = reply.ok().map(seconds_of);
                call.state().seconds = seconds;
                reply.map_or(Ok(()), |reply| renew_in_time(call, reply))?;
                call.decide(match seconds {
                    None => Begin::Answer(Reply::new(503)),
                    Some(0) => Begin::Answer(Reply::new(402)),
                    Some(_) => Begin::Next,
                })
            }
            Event::Answered(NEXT) => {
                call.state().answered_at = Some(call.now());
                let seconds = call.state().seconds.unwrap_or(0);
                call.timer("credit", Duration::from_secs(seconds))
            }
            Event::Timer("renew") => {
                let question = json!({ "call": call.id(), "account": call.state().account });
                call.ask("renew", "billing", question, RENEW_WITHIN)
            }
            Event::Replied("renew", reply) if call.leg(CALLER).is_some() => match reply {
                Ok(reply) => renewed(call, reply),
                Err(_) => call.end(),
            },
            Event::Timer("credit") => call.end(),
            Event::Ended(CALLER, _) => settle(call),
            _ => Ok(()),
        }
    }
}

/// A service over HTTP replies with an object, a database with a list of rows.
fn seconds_of(reply: &Value) -> u64 {
    reply.get(0).unwrap_or(reply)["seconds"].as_u64().unwrap_or(0)
}

fn renew_in_time(call: &mut Call<Credit>, reply: &Value) -> Result<(), Refused> {
    match reply.get(0).unwrap_or(reply)["valid_s"].as_u64() {
        Some(valid @ 1..) => call.timer("renew", Duration::from_secs(valid.min(86_400))),
        _ => Ok(()),
    }
}

fn renewed(call: &mut Call<Credit>, reply: &Value) -> Result<(), Refused> {
    let (now, seconds) = (call.now(), seconds_of(reply));
    let talked = call.state().answered_at.map(|at| now.duration_since(at).unwrap_or_default());
    let left = Duration::from_secs(seconds).saturating_sub(talked.unwrap_or_default());
    if left.is_zero() {
        return call.end();
    }
    call.state().seconds = Some(seconds);
    if talked.is_some() {
        call.timer("credit", left)?;
    }
    renew_in_time(call, reply)
}

fn settle(call: &mut Call<Credit>) -> Result<(), Refused> {
    let mut body = json!({ "call": call.id(), "account": call.state().account });
    match (call.state().seconds, call.state().answered_at) {
        (Some(0), _) => Ok(()),
        (Some(reserved), Some(answered_at)) => {
            let talked = call.now().duration_since(answered_at).unwrap_or_default();
            body["seconds"] = json!(talked.as_millis().div_ceil(1_000).min(reserved.into()));
            call.tell("charge", "billing", body)
        }
        // A service that was silent may have reserved the credit all the same.
        _ => call.tell("release", "billing", body),
    }
}
