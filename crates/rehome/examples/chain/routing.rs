//! Routing as a carrier does it: looks up whether the number is ported (RFC 4694), admits the call
//! within the limits of its customer, and tries the cheapest good trunks one after the other.
//!
//! The rules are rows and statements, in `routing/`. This file asks for them and dials.

use std::collections::VecDeque;
use std::time::{Duration, SystemTime};

use rehome::{
    Application, Begin, CALLER, Call, Event, Refused, Reply, Request, Target, Value, json,
};
use serde::{Deserialize, Serialize};

const SERVICE: &str = "routing";
/// Statuses that are about the callee, so that another trunk would say the same.
const OF_THE_CALLEE: [u16; 8] = [404, 410, 480, 484, 486, 600, 603, 604];
const RING: Duration = Duration::from_secs(120);
/// A call that is lost with its site before the answer holds its place for so long.
const SET_UP_S: u64 = 600;

#[derive(Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Routing {
    /// How long a caller waits for each of the two questions.
    within_ms: u64,
    /// A trunk that has neither rung nor answered by then is given up, if there is another.
    progress_ms: u64,
    /// A call is ended after this, so that a lost one cannot hold its place for ever.
    longest_s: u64,
}

impl Default for Routing {
    fn default() -> Self {
        Self { within_ms: 2_000, progress_ms: 8_000, longest_s: 4 * 3_600 }
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Routed {
    customer: String,
    number: String,
    /// What the look-up adds to the number: nothing if it failed, `;npdi`, or `;npdi;rn=+...`.
    portability: String,
    /// The database may count this call for its customer.
    holds_place: bool,
    /// The first is being tried, or has answered.
    routes: VecDeque<Route>,
    tried: u32,
    has_rung: bool,
    answered_at: Option<SystemTime>,
}

/// A row of the reply to `routes`, with the rules of all rows of its trunk.
#[derive(Clone, Serialize, Deserialize)]
struct Route {
    trunk: String,
    host: String,
    plus: String,
    takes_rn: u8,
    /// Of a minute.
    cost: u64,
    #[serde(default)]
    headers: Vec<(String, Option<String>)>,
}

impl Application for Routing {
    const NAME: &'static str = "routing";
    const VERSION: &'static str = env!("CARGO_PKG_VERSION");
    const SERVICES: &'static [&'static str] = &[SERVICE];
    type Settings = Self;
    type State = Routed;

    fn new(settings: Self) -> Result<Self, String> {
        if [settings.within_ms, settings.progress_ms, settings.longest_s].contains(&0) {
            return Err("`within_ms`, `progress_ms` and `longest_s` must be above 0".into());
        }
        Ok(settings)
    }

    fn on_begin(&self, call: &mut Call<Routed>, request: &Request) -> Result<Begin, Refused> {
        if request.emergency {
            return Ok(Begin::Pass);
        }
        // A name in From proves nothing. The `@` keeps users apart from peers.
        let caller = request.caller();
        let user = caller.proven.then(|| caller.uri.trim_start_matches("sip:").to_owned());
        let Some(customer) = user.or_else(|| caller.peer.clone()) else {
            return Ok(Begin::Answer(Reply::new(403)));
        };
        // A customer's own `rn` is dropped: it could choose a cheap rate for a dear number.
        let number = request.callee.split(';').next().unwrap_or_default();
        if !is_global(number, 10) {
            return Ok(Begin::Answer(Reply::new(484)));
        }
        (call.state().customer, call.state().number) = (customer, number.into());
        call.ask("ported", SERVICE, json!({ "number": number }), self.within())?;
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call<Routed>, event: Event) -> Result<(), Refused> {
        let current = format!("trunk-{}", call.state().tried);
        match event {
            Event::Ended(CALLER, _) => settle(call),
            Event::Answered(leg) if leg == current => {
                call.state().answered_at = Some(call.now());
                let until = seconds(call.now()) + self.longest_s;
                let body = about(call, json!({ "until": until }));
                call.tell("answered", SERVICE, body)?;
                call.cancel_timer("progress")?;
                call.timer("longest", Duration::from_secs(self.longest_s))
            }
            _ if call.leg(CALLER).is_none() => Ok(()),
            Event::Replied("ported", reply) => self.ask_for_routes(call, reply.ok()),
            Event::Replied("routes", reply) => self.admit(call, reply.ok()),
            Event::Ringing(leg) if leg == current => {
                call.state().has_rung = true;
                call.cancel_timer("progress")
            }
            Event::Failed(leg, status) if leg == current => {
                if OF_THE_CALLEE.contains(&status) || status == 408 && call.state().has_rung {
                    return call.answer(CALLER, Reply::new(status));
                }
                call.state().routes.pop_front();
                self.dial(call)
            }
            Event::Timer("progress") => {
                call.drop_leg(&current)?;
                call.state().routes.pop_front();
                self.dial(call)
            }
            Event::Timer("longest") => call.end(),
            _ => Ok(()),
        }
    }
}

impl Routing {
    fn within(&self) -> Duration {
        Duration::from_millis(self.within_ms)
    }

    /// If the look-up failed, the call goes on without `npdi`, so that the next carrier looks up.
    fn ask_for_routes(&self, call: &mut Call<Routed>, rows: Option<&Value>) -> Result<(), Refused> {
        let state = call.state();
        let (route_by, portability) = match rows.map(|rows| rows[0]["rn"].as_str()) {
            Some(Some(rn)) if is_global(rn, 16) => (rn.to_owned(), format!(";npdi;rn={rn}")),
            Some(None) => (state.number.clone(), ";npdi".into()),
            Some(Some(_)) | None => (state.number.clone(), String::new()),
        };
        (state.portability, state.holds_place) = (portability, true);
        let now = seconds(call.now());
        let body =
            about(call, json!({ "route_by": route_by, "now": now, "until": now + SET_UP_S }));
        call.ask("routes", SERVICE, body, self.within())
    }

    fn admit(&self, call: &mut Call<Routed>, rows: Option<&Value>) -> Result<(), Refused> {
        let Some((rows, routes)) = rows.and_then(|rows| Some((rows, routes(rows)?))) else {
            return call.answer(CALLER, Reply::new(503).reason("Routing Not Available"));
        };
        let verdict = rows[0]["verdict"].as_str();
        call.state().holds_place = verdict == Some("admitted");
        let refusal = match verdict {
            Some("admitted") if routes.is_empty() => Reply::new(404).reason("No Route"),
            Some("admitted") => {
                call.state().routes = routes;
                return self.dial(call);
            }
            Some("no credit") => Reply::new(402),
            Some(_) => Reply::new(503).reason("Too Many Calls At Once"),
            None => Reply::new(403),
        };
        call.answer(CALLER, refusal)
    }

    fn dial(&self, call: &mut Call<Routed>) -> Result<(), Refused> {
        call.cancel_timer("progress")?;
        let state = call.state();
        let Some(Route { trunk, host, plus, takes_rn, headers, .. }) =
            state.routes.front().cloned()
        else {
            return call.answer(CALLER, Reply::new(503).reason("No Trunk Takes The Call"));
        };
        (state.tried, state.has_rung) = (state.tried + 1, false);
        let (leg, customer) = (format!("trunk-{}", state.tried), state.customer.clone());
        let number = state.number.replacen('+', &plus.replace('#', "%23"), 1);
        let parameters = if takes_rn == 0 { "" } else { &state.portability };
        // `user=phone` is for numbers that mean the same everywhere (RFC 3261 §19.1.6).
        let phone = if plus == "+" { ";user=phone" } else { "" };
        let target = Target::new(format!("sip:{number}{parameters}@{host}{phone}"));
        if state.routes.len() > 1 {
            call.timer("progress", Duration::from_millis(self.progress_ms))?;
        }
        for (name, value) in headers {
            let value = value.map(|value| value.replace("{customer}", &customer));
            call.header(&leg, &name, value.as_deref())?;
        }
        call.dial(&leg, target.to(&format!("sip:{number}@{host}{phone}")).via(&trunk), RING)?;
        call.link(CALLER, &leg)
    }
}

/// A trunk has a row for each of its header rules. `None` if a row does not fit [`Route`].
fn routes(rows: &Value) -> Option<VecDeque<Route>> {
    let mut routes = VecDeque::<Route>::new();
    for row in rows.as_array()?.iter().filter(|row| !row["trunk"].is_null()) {
        if routes.back().is_none_or(|last| row["trunk"] != last.trunk) {
            routes.push_back(Route::deserialize(row).ok()?);
        }
        if let Some(header) = row["header"].as_str() {
            let value = row["value"].as_str().map(str::to_owned);
            routes.back_mut()?.headers.push((header.into(), value));
        }
    }
    Some(routes)
}

/// Frees the place and charges the call. A database that was silent may have given a place, too.
fn settle(call: &mut Call<Routed>) -> Result<(), Refused> {
    let (now, state) = (call.now(), call.state());
    if !state.holds_place {
        return Ok(());
    }
    let mut more = json!({ "trunk": null, "seconds": 0, "cost": 0 });
    if let Some((at, route)) = state.answered_at.zip(state.routes.front()) {
        let seconds = now.duration_since(at).unwrap_or_default().as_secs() + 1;
        let cost = (seconds * route.cost).div_ceil(60);
        more = json!({ "trunk": route.trunk, "seconds": seconds, "cost": cost });
    }
    let body = about(call, more);
    call.tell("ended", SERVICE, body)
}

/// Adds the fields that make a row of `calls`. Questions have no order, so any of them may make it.
fn about(call: &mut Call<Routed>, mut body: Value) -> Value {
    body["call"] = call.id().into();
    body["customer"] = call.state().customer.as_str().into();
    body["number"] = call.state().number.as_str().into();
    body
}

/// A `+` and up to 15 digits. Those of a routing number may be hexadecimal (RFC 4694 §4).
fn is_global(number: &str, radix: u32) -> bool {
    let digits = number.strip_prefix('+').unwrap_or_default();
    (1..=15).contains(&digits.len()) && digits.chars().all(|digit| digit.is_digit(radix))
}

fn seconds(time: SystemTime) -> u64 {
    time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs()
}
