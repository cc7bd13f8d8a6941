//! What a scenario does and expects, as values that can be played again.

use std::panic::Location;
use std::time::Duration;

use call::{Heard, Told};
use engine::Input;
use interface::Body;
use serde_json::Value;
use sip_message::{Method, StatusCode};

use crate::phones::Line;
use crate::phones::Standing::{self, Calling, Over, Ringing, Up};
use crate::services::Service;
use crate::world::{Arrival, World};

/// A program tells an event again after this time without an answer.
const TELL_AGAIN: Duration = Duration::from_millis(500);

/// The first field of most moves is a phone.
pub(crate) enum Move {
    Begin { from: String, method: String, to: String, body: Body },
    PickUp(String, StatusCode),
    HangUp(String),
    Send(String, Method, Body),
    Tell { application: String, key: String, body: Value },
    Set(String, Service),
    Press(String, String),
    LoseRelay,
    Unsubscribe(String),
    Notify(String, Body),
    ExpectRecorded(String),
    Expect(String, Expected),
}

pub(crate) enum Expected {
    Ringing,
    TalkingWith(String),
    Status(u16),
    Ended,
    Hearing(String),
    InRoom(String),
    Seated(interface::Seat),
    CopiedTo(String),
    Notified(String),
    Unsubscribed,
}

/// A move, when it was made, and where the scenario says so.
pub(crate) struct Played {
    pub(crate) what: Move,
    pub(crate) at: Duration,
    pub(crate) source: &'static Location<'static>,
}

impl Played {
    /// Makes the move at its time, or within `patience` after it. The error says why it could not.
    pub(crate) fn play(&self, world: &mut World, patience: Duration) -> Result<(), String> {
        world.pass_until(self.at);
        let made = self.what.make(world, patience);
        world.settle();
        // The lines of the usual scenarios mean nothing to an author.
        let is_ours =
            self.source.file().strip_suffix("usual.rs") == file!().strip_suffix("moves.rs");
        made.map_err(|why| if is_ours { why } else { format!("{why} ({})", self.source) })
    }
}

impl Move {
    fn make(&self, world: &mut World, patience: Duration) -> Result<(), String> {
        match self {
            Self::Begin { from, method, to, body } => {
                world.phones.begin(world.now, from, method, to, body);
            }
            Self::PickUp(phone, status) => {
                let (now, line) = line(world, patience, phone, &[Ringing], "answer")?;
                line.pick_up(now, *status);
            }
            Self::HangUp(phone) => {
                let (now, line) = line(world, patience, phone, &[Calling, Up], "hang up")?;
                line.hang_up(now);
            }
            Self::Send(phone, method, body) => {
                let (now, line) = line(world, patience, phone, &[Up], "send a request")?;
                line.send(now, method.clone(), body);
            }
            Self::Tell { application, key, body } => tell(world, patience, application, key, body)?,
            Self::Set(service, _) if !world.services.handlers.contains_key(service) => {
                return Err(format!("the kit has no service `{service}`"));
            }
            Self::Set(service, behaviour) => {
                world.ladder.note(world.now, service, format!("   is now {behaviour:?}"));
                world.services.behaviour.insert(service.clone(), *behaviour);
            }
            Self::Unsubscribe(phone) => {
                let (now, line) = subscription(world, patience, phone, true)?;
                line.unsubscribe(now);
            }
            Self::Notify(phone, state) => {
                let (now, line) = subscription(world, patience, phone, false)?;
                line.notify(now, state.clone());
            }
            Self::Press(phone, keys) => press(world, patience, phone, keys)?,
            Self::LoseRelay => {
                world.ladder.note(world.now, "***", "the relay was killed".into());
                let input = Input::Nudge(world.relay.die(world.now));
                world.plan(world.now, Arrival { from: "relay".into(), what: None, input });
            }
            Self::ExpectRecorded(key) => {
                if !world.wait(patience, |world| world.relay.stored.contains_key(key)) {
                    let stored = world.relay.stored.keys();
                    return Err(format!("{key:?} should be recorded, but there is {stored:?}"));
                }
            }
            Self::Expect(phone, expected) => {
                if !world.wait(patience, |world| expected.holds(phone, world)) {
                    return Err(disappointed(world, phone, &expected.verb()));
                }
            }
        }
        Ok(())
    }
}

impl Expected {
    fn holds(&self, phone: &str, world: &World) -> bool {
        let (phones, seat) = (&world.phones, world.seat(phone).map(|(_, seat)| seat));
        let mut lines = phones.of(phone);
        match self {
            Self::Ringing => lines.any(|line| line.standing == Ringing),
            Self::TalkingWith(other) => {
                lines.any(|one| phones.of(other).any(|it| one.sends_to(it) && it.sends_to(one)))
            }
            Self::Status(status) => lines.next_back().is_some_and(|it| it.status == Some(*status)),
            Self::Ended => lines.rfind(|it| it.is_call()).is_some_and(|it| it.standing == Over),
            Self::Notified(text) => lines.filter_map(Line::notified).any(|it| it.contains(text)),
            Self::Unsubscribed => {
                lines.rfind(|it| it.is_subscription()).is_some_and(|it| it.subscription.has_ended)
            }
            Self::Hearing(sound) => seat.and_then(|it| it.playing(world.now)) == Some(sound),
            Self::InRoom(room) => seat.and_then(|it| it.room.as_ref()) == Some(room),
            Self::Seated(wanted) => {
                seat.is_some_and(|it| it.room.is_some() && it.in_room == *wanted)
            }
            Self::CopiedTo(to) => seat.is_some_and(|it| it.copies_to.values().any(|its| its == to)),
        }
    }

    fn verb(&self) -> String {
        match self {
            Self::Ringing => "ring".into(),
            Self::TalkingWith(other) => format!("talk with {other}"),
            Self::Status(status) => format!("get {status}"),
            Self::Ended => "be at the end of a call".into(),
            Self::Notified(text) => format!("be notified of {text:?}"),
            Self::Unsubscribed => "be at the end of a subscription".into(),
            Self::Hearing(sound) => format!("hear {sound}"),
            Self::InRoom(room) => format!("be in the room {room}"),
            Self::Seated(seat) => format!("have the {seat:?}"),
            Self::CopiedTo(to) => format!("be copied to {to}"),
        }
    }
}

fn disappointed(world: &World, phone: &str, verb: &str) -> String {
    format!("{phone} should {verb}, but {}", world.describe(phone))
}

/// Waits until the phone has a line that stands in one of these ways.
fn line<'a>(
    world: &'a mut World,
    patience: Duration,
    phone: &str,
    standings: &[Standing],
    verb: &str,
) -> Result<(Duration, &'a mut Line), String> {
    world.wait(patience, |world| world.phones.find(phone, standings).is_some());
    let found = world.phones.find(phone, standings);
    let number = found.ok_or_else(|| disappointed(world, phone, verb))?;
    Ok((world.now, &mut world.phones.lines[number]))
}

/// Waits until the phone has a subscription, as the watcher or as the notifier.
fn subscription<'a>(
    world: &'a mut World,
    patience: Duration,
    phone: &str,
    is_watcher: bool,
) -> Result<(Duration, &'a mut Line), String> {
    world.wait(patience, |world| world.phones.subscription(phone, is_watcher).is_some());
    let found = world.phones.subscription(phone, is_watcher);
    let number = found.ok_or_else(|| disappointed(world, phone, "have a subscription"))?;
    Ok((world.now, &mut world.phones.lines[number]))
}

fn press(world: &mut World, patience: Duration, phone: &str, keys: &str) -> Result<(), String> {
    check_keys(keys)?;
    world.wait(patience, |world| world.seat(phone).is_some());
    let seat = world.seat(phone);
    let (at, _) = seat.ok_or_else(|| disappointed(world, phone, "press keys at a relay"))?;
    world.ladder.note(world.now, phone, format!("   presses {keys}"));
    if let Some(question) = world.relay.seats[at].press(world.now, keys) {
        world.ask_relay(&question);
    }
    Ok(())
}

/// Checks that a phone has these keys.
///
/// # Errors
/// When it lacks one, or none is named.
pub fn check_keys(keys: &str) -> Result<(), String> {
    match !keys.is_empty() && keys.chars().all(|key| "0123456789*#ABCD".contains(key)) {
        true => Ok(()),
        false => Err(format!("{keys:?} cannot be pressed: a phone has 0 to 9, *, # and A to D")),
    }
}

fn tell(
    world: &mut World,
    patience: Duration,
    application: &str,
    key: &str,
    body: &Value,
) -> Result<(), String> {
    let ticket = world.heard.len();
    world.heard.push(None);
    let input = Input::Told(Box::new(Told {
        ticket: ticket as u64,
        application: application.into(),
        key: key.into(),
        idempotency_key: format!("told-{ticket}"),
        body: body.to_string().into(),
    }));
    let arrival = Arrival { from: "program".into(), what: Some(body.to_string()), input };
    for _ in 0..=patience.as_millis() / TELL_AGAIN.as_millis() {
        world.plan(world.now, arrival.clone());
        if world.wait(TELL_AGAIN, |world| world.heard[ticket].is_some()) {
            break;
        }
    }
    let why = match &world.heard[ticket] {
        Some(Heard::Taken { .. }) => return Ok(()),
        Some(Heard::Nobody) => "it does not exist, does not hear `told`, or is not in that call",
        Some(Heard::Invalid) => "the event is too large",
        Some(Heard::Full) => "too many events wait",
        Some(Heard::NotNow) | None => "the event was not taken in time",
    };
    Err(format!("`{application}` should be told something, but {why}"))
}
