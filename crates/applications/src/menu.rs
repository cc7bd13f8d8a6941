//! Voice menus: a caller hears a prompt, presses keys, and is sent on to whom they stand for.
//!
//! A caller reaches only the targets that are configured, never a number that it has typed.

pub mod hours;
pub mod recording;

use std::collections::BTreeMap;
use std::time::Duration;

use interface::host::Part;
use interface::{
    Application, Begin, CALLER, Event, EventKind, LegState, NEXT, NoSettings, Refused, Reply,
    Request, Verb, Waypoint,
};
use office::Kind;
use office::destination::Asked;
use serde::{Deserialize, Serialize};
use telephone::{Number, Plan};

use crate::ring::Address;
use hours::Hours;

/// Menus that one call may enter. Menus that lead to each other would else keep a line for ever.
const ENTRIES_MAX: u32 = 20;
/// The leg to a URI in another domain, and how long it rings.
const OUTSIDE: &str = "outside";
const OUTSIDE_RINGS: Duration = Duration::from_secs(60);
/// The leg to an application.
const INSIDE: &str = "inside";
/// The timer after which an answered caller hears ringing, although its target is still silent.
const RINGBACK: &str = "ringback";
const RINGBACK_AFTER: Duration = Duration::from_millis(1_500);

type Call<'a> = interface::Call<'a, Walk>;

/// The application.
#[derive(Clone, Debug, Default)]
pub struct Menus {
    /// All menus, by their [`key`].
    pub menus: BTreeMap<String, Menu>,
    /// The domains of the users, in lower case.
    pub domains: Vec<String>,
    /// Rehome's own host.
    pub host: String,
    /// How numbers are dialled.
    pub plan: Plan,
}

/// The name among all menus of an object. A schedule and a number are menus that say nothing.
#[must_use]
pub fn key(kind: Kind, name: &str) -> String {
    if kind == Kind::Menu { name.into() } else { format!("{}:{name}", kind.word()) }
}

/// One menu.
#[derive(Clone, Debug)]
pub struct Menu {
    /// What is dialled to reach it.
    pub numbers: Vec<String>,
    /// The domain of those numbers.
    pub domain: String,
    /// The sounds that explain the keys.
    pub prompt: Vec<String>,
    /// Where each key, or each row of keys, leads.
    pub keys: BTreeMap<String, Goal>,
    /// The sounds after a wrong key.
    pub invalid: Vec<String>,
    /// The sounds that are repeated while a phone rings for the caller.
    pub ringing: Vec<String>,
    /// The sounds before the call ends, when nobody has taken it.
    pub busy: Vec<String>,
    /// How long a key is waited for.
    pub wait: Duration,
    /// How often the prompt is played.
    pub tries: u32,
    /// Where a caller goes who has chosen nothing.
    pub otherwise: Goal,
    /// When it is open.
    pub hours: Hours,
    /// The switch that keeps it closed now, whatever the hour.
    pub closed_by: Option<String>,
    /// The prompts while it is closed.
    pub closed_prompt: Vec<String>,
    /// Where a caller goes after them.
    pub closed: Goal,
}

/// Where a caller is sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Goal {
    /// The call ends.
    #[default]
    HangUp,
    /// The menu of this name.
    Menu(String),
    /// The applications behind this one, and the routes, with this URI.
    Onward(String),
    /// This URI, at its own host.
    Outside(String),
}

/// What is remembered of a caller.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Walk {
    menu: String,
    typed: String,
    tries: u32,
    entries: u32,
    /// Where the caller goes after an announcement.
    then: Option<Goal>,
    /// The caller hears that a phone rings.
    is_ringing: bool,
}

impl Application for Menus {
    const NAME: &'static str = "rehome.menu";
    const PART: Part = Part::Destination;
    const EVENTS: &'static [EventKind] = &[
        EventKind::Collected,
        EventKind::SoundFailed,
        EventKind::Played,
        EventKind::Ringing,
        EventKind::Answered,
        EventKind::Failed,
        EventKind::Timer,
        EventKind::Replaced,
    ];
    type Settings = NoSettings;
    type State = Walk;

    /// It has no menus yet. Their time zones are files, which this crate does not read.
    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self::default())
    }

    fn on_begin(&self, call: &mut Call, request: &Request) -> Result<Begin, Refused> {
        let called = match Asked::by_text(&request.uri) {
            Some(Asked::Object(kind)) => self.menus.get_key_value(&key(kind, &request.callee)),
            Some(Asked::Trunk(_) | Asked::Application(_)) => None,
            None => self.menus.iter().find(|(_, menu)| self.is_called(menu, request)),
        };
        match called {
            Some((name, _)) => self.enter(call, name),
            None => Ok(Begin::Pass),
        }
    }

    fn on_event(&self, call: &mut Call, event: Event) -> Result<(), Refused> {
        // A caller who was not answered here learns of ringing and failures by SIP.
        if call.leg(CALLER) != Some(LegState::Answered) {
            return Ok(());
        }
        if matches!(event, Event::Ringing(_) | Event::Answered(_) | Event::Failed(..)) {
            call.cancel_timer(RINGBACK)?;
        }
        let is_ringing = call.state().is_ringing;
        if is_ringing && matches!(event, Event::Answered(_) | Event::Failed(..)) {
            call.state().is_ringing = false;
            call.stop(CALLER, Verb::Play)?;
        }
        let decision = match (self.menus.get(&call.state().menu), event) {
            (Some(menu), Event::Collected(_, key)) => match call.state().then.take() {
                Some(goal) => self.go(call, &goal)?,
                None => self.on_key(call, menu, key)?,
            },
            (Some(_), Event::Replaced(CALLER, _))
                if [NEXT, INSIDE, OUTSIDE].iter().all(|leg| call.leg(leg).is_none()) =>
            {
                call.stop(CALLER, Verb::Play)?;
                let name = call.state().menu.clone();
                self.enter(call, &name)?
            }
            // Without a relay nobody can choose, but somebody can still answer.
            (Some(menu), Event::SoundFailed(_, Verb::Collect, _)) => {
                let goal = call.state().then.take();
                self.go(call, goal.as_ref().unwrap_or(&menu.otherwise))?
            }
            (Some(menu), Event::Ringing(_) | Event::Timer(RINGBACK)) if !is_ringing => {
                ring(call, menu)?
            }
            (Some(menu), Event::Played(_)) if is_ringing => ring(call, menu)?,
            (Some(menu), Event::Failed(..)) => self.announce(call, &menu.busy, &Goal::HangUp)?,
            // The menu has been taken out of the configuration.
            (None, Event::Collected(..) | Event::SoundFailed(_, Verb::Collect, _)) => {
                return call.end();
            }
            _ => Begin::Hold,
        };
        match decision {
            Begin::Hold => Ok(()),
            Begin::Answer(_) => call.end(),
            Begin::Pass => call.decide(Begin::Next),
            decision => call.decide(decision),
        }
    }
}

impl Menus {
    fn is_called(&self, menu: &Menu, request: &Request) -> bool {
        if !menu.numbers.iter().any(|number| Number::is_same(&request.callee, number, self.plan))
            || request.emergency
        {
            return false;
        }
        match Address::of(&request.uri).map(|address| address.domain) {
            Some(domain) if self.domains.contains(&domain) => domain == menu.domain,
            // A trunk may name any host, but a user who names another one means it.
            Some(host) if request.caller.proven && host != self.host => false,
            _ if request.caller.proven => {
                Address::of(&request.caller.uri).is_some_and(|user| user.domain == menu.domain)
            }
            _ => true,
        }
    }

    fn enter(&self, call: &mut Call, name: &str) -> Result<Begin, Refused> {
        let entries = call.state().entries + 1;
        let Some(menu) = self.menus.get(name).filter(|_| entries <= ENTRIES_MAX) else {
            return Ok(Begin::Answer(Reply::new(482)));
        };
        *call.state() = Walk { menu: name.into(), entries, ..Walk::default() };
        if let Some(switch) = &menu.closed_by {
            call.note_route(Waypoint::new("switch", switch).outcome("on"))?;
        }
        let is_closed = menu.closed_by.is_some() || !menu.hours.is_open(call.now());
        note(call, is_closed.then(|| "closed".into()))?;
        if is_closed {
            self.announce(call, &menu.closed_prompt, &menu.closed)
        } else if menu.keys.is_empty() {
            self.announce(call, &menu.prompt, &menu.otherwise)
        } else {
            await_key(call, &menu.prompt, menu.wait)
        }
    }

    /// Without sounds the caller is not answered here, and no relay is needed.
    fn announce(&self, call: &mut Call, sounds: &[String], goal: &Goal) -> Result<Begin, Refused> {
        if sounds.is_empty() {
            return self.go(call, goal);
        }
        call.state().then = Some(goal.clone());
        await_key(call, sounds, Duration::from_millis(200))
    }

    /// `key` is empty if none was pressed in time.
    fn on_key(&self, call: &mut Call, menu: &Menu, key: &str) -> Result<Begin, Refused> {
        let walk = call.state();
        let mut typed = std::mem::take(&mut walk.typed);
        if !key.is_empty() && (key != "#" || typed.is_empty()) {
            typed.push_str(key);
            if menu.keys.keys().any(|keys| keys.starts_with(&typed) && *keys != typed) {
                walk.typed = typed;
                return await_key(call, &[], menu.wait);
            }
        }
        walk.tries += 1;
        let goal = menu.keys.get(&typed);
        // Keys that lead nowhere are left out, because they may be a PIN.
        let outcome = match goal {
            Some(_) => format!("key {typed}"),
            None if typed.is_empty() => "no key".into(),
            None => "wrong key".into(),
        };
        note(call, Some(outcome))?;
        match goal {
            Some(goal) => self.go(call, goal),
            None if call.state().tries >= menu.tries => self.go(call, &menu.otherwise),
            None if typed.is_empty() => await_key(call, &menu.prompt, menu.wait),
            None => await_key(call, &[&menu.invalid[..], &menu.prompt].concat(), menu.wait),
        }
    }

    fn go(&self, call: &mut Call, goal: &Goal) -> Result<Begin, Refused> {
        let is_answered = call.leg(CALLER) == Some(LegState::Answered);
        if is_answered && matches!(goal, Goal::Onward(_) | Goal::Outside(_)) {
            call.timer(RINGBACK, RINGBACK_AFTER)?;
        }
        match goal {
            Goal::HangUp => Ok(Begin::Answer(Reply::new(480))),
            Goal::Menu(name) => self.enter(call, name),
            // The operator's applications stand before this one.
            Goal::Onward(uri) if matches!(Asked::by_text(uri), Some(Asked::Application(_))) => {
                call.dial(INSIDE, crate::in_office(uri), crate::HANDED_OVER_RINGS)?;
                call.link(CALLER, INSIDE).map(|()| Begin::Hold)
            }
            Goal::Onward(uri) => call.retarget(uri).map(|()| Begin::Pass),
            Goal::Outside(uri) => {
                call.dial(OUTSIDE, uri, OUTSIDE_RINGS)?;
                call.link(CALLER, OUTSIDE).map(|()| Begin::Hold)
            }
        }
    }
}

/// Adds the menu that the caller is in to the story of the call.
fn note(call: &mut Call, outcome: Option<String>) -> Result<(), Refused> {
    let key = call.state().menu.clone();
    let (kind, name) = key.split_once(':').unwrap_or((Kind::Menu.word(), &key));
    call.note_route(Waypoint { outcome, ..Waypoint::new(kind, name) })
}

fn await_key(call: &mut Call, sounds: &[String], within: Duration) -> Result<Begin, Refused> {
    sounds.iter().try_for_each(|sound| call.play(CALLER, sound))?;
    call.collect(CALLER, 1, "", within).map(|()| Begin::Hold)
}

fn ring(call: &mut Call, menu: &Menu) -> Result<Begin, Refused> {
    call.state().is_ringing = true;
    menu.ringing.iter().try_for_each(|sound| call.play(CALLER, sound)).map(|()| Begin::Hold)
}
