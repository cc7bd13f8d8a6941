//! Shows the calls that users make, and lets a user pick up a call that rings for a colleague. The
//! calls that users get are shown by [`ring`](crate::ring), which knows whose phones ring.
//!
//! A pick-up is a new call to the waiting caller, which replaces the ringing one (RFC 3891).
//! Deliberately absent: groups, of which any ringing call could be picked up.

use std::time::Duration;

use interface::host::Part;
use interface::identity::CONNECTED;
use interface::{
    Application, Begin, CALLER, Event, EventKind, LegState, RESOURCES, Refused, Reply, Request,
    Value, json,
};
use serde::{Deserialize, Serialize};

use crate::lamp::{Lamp, Light, Shown};
use crate::packages::dialog;
use crate::recording::Recordings;
use crate::ring::Address;

/// Longer than an engine looks for a record at other sites.
const ASK_WITHIN: Duration = Duration::from_secs(4);
/// A phone answers a call that replaces another one by itself.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
const PICKED: &str = "picked";
/// Bytes of a name that is dialled, and of the id of a call.
const NAME_BYTES_MAX: usize = 200;

type Call<'a> = interface::Call<'a, Line>;

/// The application, and its settings.
#[derive(Clone, Debug, Deserialize)]
pub struct Lines {
    /// What calls show.
    pub shown: Shown,
    /// What is dialled in front of a name to pick up that user's call.
    pub pickup: Option<String>,
    /// The domains of the users, in lower case.
    pub domains: Vec<String>,
    /// How a call that is picked up is recorded.
    #[serde(skip)]
    pub recordings: Recordings,
}

/// What is remembered of a call.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Line {
    /// The user who calls.
    near: Option<String>,
    near_lamp: Lamp,
    /// The user whose call is replaced by this one. That phone does not ring.
    far: Option<String>,
    far_lamp: Lamp,
    /// The ringing call that `Replaces` has named.
    wanted: Option<String>,
}

impl Application for Lines {
    const NAME: &'static str = "rehome.lines";
    const PART: Part = Part::CallingPhone;
    const SERVICES: &'static [&'static str] = &[RESOURCES, interface::USERS];
    const EVENTS: &'static [EventKind] = &[
        EventKind::Replied,
        EventKind::Answered,
        EventKind::Ended,
        EventKind::Timer,
        EventKind::TakenOver,
        EventKind::Replaced,
    ];
    type Settings = Self;
    type State = Line;

    fn new(settings: Self) -> Result<Self, String> {
        Ok(settings)
    }

    fn on_begin(&self, call: &mut Call, request: &Request) -> Result<Begin, Refused> {
        let local = |uri: &str| Address::of(uri).filter(|it| self.domains.contains(&it.domain));
        let user = local(&request.caller.uri).filter(|_| request.caller.proven);
        let far = request.replaces_at.as_deref().and_then(local);
        if request.emergency || user.is_none() && far.is_none() {
            return Ok(Begin::Pass);
        }
        let line = call.state();
        (line.near, line.far) = (user.as_ref().map(Address::resource), far.map(|it| it.resource()));
        let wanted = user.as_ref().and_then(|user| self.wanted(request, user));
        if wanted.is_some() || line.far.is_some() {
            line.far_lamp = Lamp::of_callee(request, None);
        }
        let Some((colleague, id)) = wanted else {
            self.show(call, None);
            return Ok(Begin::Next);
        };
        let name = colleague.resource();
        if user.is_none_or(|user| user.domain != colleague.domain) {
            return Ok(Begin::Answer(Reply::new(403).reason("Only For Its Own Domain")));
        } else if name.len().max(id.map_or(0, str::len)) > NAME_BYTES_MAX {
            return Ok(Begin::Answer(Reply::new(414)));
        }
        line.wanted = id.map(str::to_owned);
        let resource = format!("{}:{name}", dialog::NAME);
        call.ask("calls", RESOURCES, json!({ "resource": resource }), ASK_WITHIN)?;
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call, event: Event) -> Result<(), Refused> {
        if event == Event::Answered(PICKED)
            && let Some(user) = call.state().near.clone()
        {
            self.recordings.start_for_user(call, &format!("sip:{user}"));
        }
        if self.recordings.take(call, event) {
            return Ok(());
        }
        match event {
            Event::Replied(..) if call.leg(CALLER).is_none() => {}
            Event::Replied(_, Ok(state)) => pick_up(call, state)?,
            Event::Replied(_, Err(_)) => {
                call.answer(CALLER, Reply::new(500).reason("Calls Cannot Be Looked Up Now"))?;
            }
            // The party beyond a hairpin has its lamp in its own record.
            Event::Replaced(..) => {
                call.state().far = None;
                self.show(call, Some(event));
            }
            _ => self.show(call, Some(event)),
        }
        Ok(())
    }
}

impl Lines {
    /// Whose call a request wants to pick up, and which one if it says so.
    fn wanted<'r>(&self, request: &'r Request, by: &Address) -> Option<(Address, Option<&'r str>)> {
        let code = self.pickup.as_ref()?;
        if let Some(replaces) = request.header("Replaces") {
            let (id, user) = dialog::named_by(replaces)?;
            return Some((Address::of(&format!("sip:{user}"))?, Some(id)));
        }
        let name = request.callee.strip_prefix(code).filter(|name| !name.is_empty())?;
        Some((Address { name: name.into(), domain: by.domain.clone() }, None))
    }

    fn show(&self, call: &mut Call, event: Option<Event>) {
        let mut line = std::mem::take(call.state());
        let is_answered = call.leg(CALLER).map(|leg| leg == LegState::Answered);
        let light =
            |user: &Option<String>| Some(Light { user: user.clone()?, is_answered: is_answered? });
        line.near_lamp.show(call, self.shown, light(&line.near), event);
        line.far_lamp.show(call, self.shown, light(&line.far).filter(|it| it.is_answered), event);
        *call.state() = line;
    }
}

fn pick_up(call: &mut Call, state: &Value) -> Result<(), Refused> {
    let (state, id) = (state["body"]["text"].as_str().unwrap_or(""), call.state().wanted.take());
    let Some(waiting) = dialog::waiting_in(state, id.as_deref()) else {
        let status = if id.is_some() { 481 } else { 404 };
        return call.answer(CALLER, Reply::new(status).reason("No Call Rings There"));
    };
    call.state().far = waiting.user;
    if let Some(shown) = &waiting.shown {
        // A name that fits no header must not keep the call from being picked up.
        let _unfit = call.header(CALLER, CONNECTED, Some(shown));
    }
    call.dial(PICKED, waiting.target, ANSWER_WITHIN)?;
    call.link(CALLER, PICKED)
}
