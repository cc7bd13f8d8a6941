//! Feature codes: a user dials a code or presses a BLF key, and a switch is set (decision 65).
//!
//! The call is answered when the change is stored, and ended after a tone.

pub mod lamps;

use std::collections::BTreeMap;
use std::time::Duration;

use interface::host::Part;
use interface::{
    Application, Begin, CALLER, Event, EventKind, NoSettings, Refused, Reply, Request, SWITCHES,
    USERS, Unanswered, Value, json,
};
use office::switch::{FORWARD, Personal, Wish};
use serde::{Deserialize, Serialize};

use crate::ring::{Address, Ring, VOICEMAIL};
use crate::waiting::now_ms;

/// A question outlasts the failover of its site.
pub(crate) const ASK_WITHIN: Duration = Duration::from_secs(20);
/// A high tone says that a switch is on, and a low one that it is off.
const ON: &str = "tone:1400/700";
const OFF: &str = "tone:400/700";
const TARGET_BYTES_MAX: usize = 64;

type Call<'a> = interface::Call<'a, Dialled>;

/// The application.
#[derive(Clone, Default)]
pub struct Codes {
    /// What each code does.
    pub codes: BTreeMap<String, Code>,
    /// The number of voicemail, which stands for a user's own box in a forward.
    pub mailbox: Option<String>,
    /// The users of the office, with their switches and their rights.
    pub ring: Ring,
}

/// What a code does.
#[derive(Clone, Debug)]
pub enum Code {
    /// It toggles a switch of the caller. A BLF key adds `*` and the name of its user.
    Toggle(Personal),
    /// It turns a switch of the caller off.
    Off(Personal),
    /// It toggles a switch of the office.
    Office {
        /// The name of the switch.
        switch: String,
        /// The users who may dial it; all if there is none.
        users: Vec<Address>,
    },
}

/// What is remembered while the target of a forward is checked.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Dialled {
    wish: Wish,
    /// The URI of that target.
    target: String,
}

impl Application for Codes {
    const NAME: &'static str = "rehome.switch";
    const PART: Part = Part::CallingPhone;
    const SERVICES: &'static [&'static str] = &[SWITCHES, USERS];
    const EVENTS: &'static [EventKind] =
        &[EventKind::Replied, EventKind::Played, EventKind::SoundFailed];
    type Settings = NoSettings;
    type State = Dialled;

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self::default())
    }

    fn wants(&self, callee: &str) -> bool {
        callee.starts_with(['*', '#']) && self.read(callee).is_some()
    }

    fn on_begin(&self, call: &mut Call, request: &Request) -> Result<Begin, Refused> {
        let Some((code, rest)) = self.read(&request.callee) else { return Ok(Begin::Pass) };
        let Some(user) = dialling_user(request, &self.ring.domains) else { return Ok(Begin::Pass) };
        // One extension of a PBX must not forward the calls of all others.
        if self.ring.pbxs.iter().any(|pbx| pbx.user.as_ref() == Some(&user.name)) {
            return Ok(Begin::Pass);
        }
        let Some(mut wish) = self.wish(code, rest, &user) else {
            return Ok(Begin::Answer(Reply::new(403).reason("Not Your Switch")));
        };
        wish.tenant.clone_from(&request.tenant);
        wish.by = Some(author(call, &user));
        wish.at_ms = Some(now_ms(call));
        let Some(to) = &wish.to else {
            return call.ask("set", SWITCHES, json!(wish), ASK_WITHIN).map(|()| Begin::Hold);
        };
        let Some(target) = self.ring.forwarded_to(to, &user).filter(|it| *it != user.uri()) else {
            return Ok(Begin::Answer(forward_refused()));
        };
        *call.state() = Dialled { wish, target };
        call.ask("rights", USERS, json!({ "user": user.uri() }), ASK_WITHIN)?;
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call, event: Event) -> Result<(), Refused> {
        match event {
            _ if call.leg(CALLER).is_none() => Ok(()),
            Event::Played(_) | Event::SoundFailed(..) => call.end(),
            Event::Replied("rights", Ok(user)) => self.on_rights(call, user),
            Event::Replied("target", Ok(target)) if target["known"] == true => set(call),
            Event::Replied("target", Ok(_)) => call.answer(CALLER, forward_refused()),
            Event::Replied(_, Ok(position)) => self.confirm(call, position["on"] == true),
            Event::Replied(_, Err(Unanswered::Rejected { .. })) => {
                call.answer(CALLER, Reply::new(403).reason("Switch Cannot Be Set So"))
            }
            _ => call.answer(CALLER, Reply::new(500).reason("Switch Cannot Be Set Now")),
        }
    }
}

impl Codes {
    /// The code that is dialled, and what follows it.
    fn read<'a>(&self, callee: &'a str) -> Option<(&Code, &'a str)> {
        self.codes.iter().find_map(|(keys, code)| {
            let rest = callee.strip_prefix(keys.as_str())?;
            let fits = match code {
                Code::Toggle(feature) if *feature == FORWARD => true,
                Code::Toggle(_) => rest.is_empty() || rest.starts_with('*'),
                Code::Off(_) | Code::Office { .. } => rest.is_empty(),
            };
            fits.then_some((code, rest))
        })
    }

    /// `None` if the user may not dial this.
    fn wish(&self, code: &Code, rest: &str, user: &Address) -> Option<Wish> {
        let own = |feature: &Personal| self.ring.switches.name_of(*feature, &user.uri());
        let toggle = |switch| Wish { switch, toggle: true, ..Wish::default() };
        let is_own_key = rest.is_empty() || rest.strip_prefix('*') == Some(user.name.as_str());
        match code {
            Code::Office { switch, users } => {
                (users.is_empty() || users.contains(user)).then(|| toggle(switch.clone()))
            }
            Code::Off(feature) => {
                Some(Wish { switch: own(feature)?, on: Some(false), ..Wish::default() })
            }
            Code::Toggle(feature) if is_own_key => own(feature).map(toggle),
            Code::Toggle(feature) if *feature == FORWARD => {
                let to = Some(self.target(rest)?.into());
                Some(Wish { switch: own(feature)?, on: Some(true), to, ..Wish::default() })
            }
            Code::Toggle(_) => None,
        }
    }

    /// A phone names only numbers and users, and so no trunk or application.
    fn target<'a>(&self, dialled: &'a str) -> Option<&'a str> {
        if self.mailbox.as_deref() == Some(dialled) {
            return Some(VOICEMAIL);
        }
        let dialled = dialled.trim_end_matches('#');
        let is_plain = dialled.chars().all(|it| it.is_alphanumeric() || "+-_.".contains(it));
        (is_plain && dialled.len() <= TARGET_BYTES_MAX).then_some(dialled)
    }

    fn on_rights(&self, call: &mut Call, user: &Value) -> Result<(), Refused> {
        let dial = Vec::<String>::deserialize(&user["dial"]).unwrap_or_default();
        let target = call.state().target.clone();
        if self.ring.check_forward(&dial, &target).is_ok() {
            return set(call);
        }
        call.ask("target", USERS, json!({ "user": target }), ASK_WITHIN)
    }

    fn confirm(&self, call: &mut Call, is_on: bool) -> Result<(), Refused> {
        if self.ring.has_relays {
            return call.play(CALLER, if is_on { ON } else { OFF });
        }
        let reason = if is_on { "Switched On" } else { "Switched Off" };
        call.answer(CALLER, Reply::new(200).reason(reason))?;
        call.end()
    }
}

fn set(call: &mut Call) -> Result<(), Refused> {
    let wish = json!(call.state().wish);
    call.ask("set", SWITCHES, wish, ASK_WITHIN)
}

fn forward_refused() -> Reply {
    Reply::new(403).reason("Forwarding Not Allowed")
}

/// The user who has dialled a request. A phone that was transferred or redirected calls what
/// somebody else has chosen.
pub(crate) fn dialling_user(request: &Request, domains: &[String]) -> Option<Address> {
    let is_sent = request.header("Referred-By").or(request.header("Diversion")).is_some();
    if !request.caller.proven || request.emergency || is_sent {
        return None;
    }
    Address::of(&request.caller.uri).filter(|user| domains.contains(&user.domain))
}

/// Whom the history names. It has the key of the call, which stays when the phone repeats its
/// INVITE at another site.
pub(crate) fn author<S>(call: &interface::Call<S>, user: &Address) -> String {
    let key = call.id().split('-').next().unwrap_or_default();
    format!("the phone of {}, in call {key}", user.resource())
}
