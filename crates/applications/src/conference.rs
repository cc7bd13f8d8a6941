//! Conferences that callers dial into (RFC 4579 §5.1): a room has a number, and perhaps a pin.
//!
//! Each caller is a call of its own, and the callers meet only at the mixer. Deliberately absent:
//! making rooms by a call, calling others in by REFER, and the event package of RFC 4575.

use std::fmt;
use std::time::Duration;

use interface::host::Part;
use interface::{
    Application, Begin, CALLER, Call, Event, EventKind, LegState, Refused, Reply, Request, Verb,
};
use office::Kind;
use office::destination::is_open_to;
use serde::{Deserialize, Serialize};
use telephone::{Number, Plan};

/// Pins that one call may try.
const TRIES_MAX: u8 = 3;
/// The input ends with `#` or a pause, so that it does not tell how long the pin is.
const PIN_DIGITS_MAX: u8 = 16;
const KEY_WITHIN: Duration = Duration::from_secs(8);

const ASK: &str = "tone:660/300";
const WRONG: &str = "tone:220/600";
const WELCOME: &str = "tone:880/200";

/// One `[[conference]]`.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Room {
    /// What callers dial, in any domain; also the room that an application names in `join`.
    pub number: String,
    /// What callers must enter: 1 to 16 digits.
    pub pin: Option<String>,
    /// The prompt that asks for the pin. Default: a tone.
    pub ask_pin: Option<String>,
    /// The prompt after a wrong pin. Default: a tone.
    pub wrong_pin: Option<String>,
    /// The prompt before a caller enters. Default: a tone.
    pub welcome: Option<String>,
}

impl fmt::Debug for Room {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Room").field("number", &self.number).finish_non_exhaustive()
    }
}

impl Room {
    /// The key that is wrong beside the rooms `before` it, what is wrong, and the remedy.
    #[must_use]
    pub fn mistake(&self, before: &[Self]) -> Option<(&'static str, String, &'static str)> {
        let number = &self.number;
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"+*-_.".contains(&byte);
        let is_pin = |pin: &String| {
            (1..=PIN_DIGITS_MAX.into()).contains(&pin.len())
                && pin.bytes().all(|byte| byte.is_ascii_digit())
        };
        if !(1..=64).contains(&number.len()) || !number.bytes().all(is_plain) {
            let remedy = "use 1 to 64 ASCII letters, digits and `+*-_.`";
            Some(("number", format!("`{number}` cannot be the number of a conference"), remedy))
        } else if before.iter().any(|other| other.number == *number) {
            Some(("number", format!("two conferences have the number {number}"), "change one"))
        } else if !self.pin.iter().all(is_pin) {
            let what = format!("the pin of the conference {number} cannot be entered");
            Some(("pin", what, "use 1 to 16 digits, or leave `pin` out"))
        } else {
            None
        }
    }

    fn receive(&self, call: &mut Call<Visit>) -> Result<(), Refused> {
        *call.state() = Visit { number: self.number.clone(), ..Visit::default() };
        if self.pin.is_some() { self.ask(call) } else { self.admit(call) }
    }

    fn ask(&self, call: &mut Call<Visit>) -> Result<(), Refused> {
        call.play(CALLER, self.ask_pin.as_deref().unwrap_or(ASK))?;
        call.collect(CALLER, PIN_DIGITS_MAX + 1, "#", KEY_WITHIN)
    }

    fn admit(&self, call: &mut Call<Visit>) -> Result<(), Refused> {
        call.state().is_admitted = true;
        call.play(CALLER, self.welcome.as_deref().unwrap_or(WELCOME))
    }
}

/// What is remembered of a caller. The pin is not.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Visit {
    number: String,
    tries: u8,
    is_admitted: bool,
}

/// The application.
#[derive(Clone, Debug)]
pub struct Conference {
    /// Its rooms.
    pub rooms: Vec<Room>,
    /// How numbers are dialled.
    pub plan: Plan,
    /// What follows the number in the name of a room, since all tenants share the mixers.
    pub suffix: String,
}

impl Conference {
    fn room(&self, number: &str) -> Option<&Room> {
        let is_same = |room: &&Room| Number::is_same(number, &room.number, self.plan);
        self.rooms
            .iter()
            .find(|room| room.number == number)
            .or_else(|| self.rooms.iter().find(is_same))
    }
}

impl Application for Conference {
    const NAME: &'static str = "rehome.conference";
    const PART: Part = Part::Destination;
    const EVENTS: &'static [EventKind] =
        &[EventKind::Collected, EventKind::Played, EventKind::SoundFailed, EventKind::Replaced];
    type Settings = Vec<Room>;
    type State = Visit;

    fn new(rooms: Vec<Room>) -> Result<Self, String> {
        match rooms.iter().enumerate().find_map(|(index, room)| room.mistake(&rooms[..index])) {
            Some((_, what, remedy)) => Err(format!("{what}: {remedy}")),
            None => Ok(Self { rooms, plan: Plan::default(), suffix: String::new() }),
        }
    }

    fn on_begin(&self, call: &mut Call<Visit>, request: &Request) -> Result<Begin, Refused> {
        if request.emergency || !is_open_to(Kind::Room, &request.uri) {
            return Ok(Begin::Pass);
        }
        let Some(room) = self.room(&request.callee) else {
            return Ok(Begin::Pass);
        };
        // The Contact of a focus is the URI of the conference (RFC 4579 §3.1).
        call.header(CALLER, "Contact", Some(&format!("{};isfocus", room.number)))?;
        room.receive(call)?;
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call<Visit>, event: Event) -> Result<(), Refused> {
        // The room may have been taken out of the configuration meanwhile.
        let Some(room) = self.room(&call.state().number) else { return call.end() };
        let waits = call.leg(CALLER).is_some_and(|leg| leg != LegState::Answered);
        match event {
            Event::SoundFailed(..) if waits => call.answer(CALLER, Reply::new(503)),
            // The pin that the transferor has entered lets nobody else in.
            Event::Replaced(..) => {
                call.stop(CALLER, Verb::Join)?;
                call.stop(CALLER, Verb::Play)?;
                room.receive(call)
            }
            Event::Collected(_, keys) if room.pin.as_deref().is_none_or(|pin| pin == keys) => {
                room.admit(call)
            }
            Event::Collected(..) => {
                call.state().tries += 1;
                call.play(CALLER, room.wrong_pin.as_deref().unwrap_or(WRONG))?;
                if call.state().tries < TRIES_MAX { room.ask(call) } else { Ok(()) }
            }
            // A sound that is missing keeps nobody out.
            Event::Played(_) | Event::SoundFailed(_, Verb::Play, _) => match *call.state() {
                Visit { is_admitted: true, .. } => {
                    call.join(CALLER, &format!("{}{}", room.number, self.suffix))
                }
                Visit { tries: TRIES_MAX.., .. } => call.end(),
                Visit { .. } => Ok(()),
            },
            Event::SoundFailed(..) => call.end(),
            _ => Ok(()),
        }
    }
}
