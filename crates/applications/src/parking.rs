//! Call parking: a call waits with music in a slot, until a colleague dials it (decision 67).
//!
//! Three kinds of state work together. A *visitor* is the call of whoever has dialled a number of
//! the lot. It fetches a call, or dials the lot once more through the hairpin. That second call is
//! the *parked* one, and has a partner that can be replaced whatever its phone or carrier can do.
//! The *slots* are the state under the lot's name, which gives each slot to one parked call.

mod parked;
mod slots;
mod visitor;

use std::time::Duration;

use interface::host::Part;
use interface::{
    Application, Begin, CALLS, Event, EventKind, NoSettings, RESOURCES, Refused, Request, Target,
    USERS, json,
};
use office::Kind;
use office::destination::Asked;
use serde::{Deserialize, Serialize};

use crate::lamp::Shown;
use crate::recording::Recordings;

/// The slots of one lot. Their calls fit its state.
pub const SLOTS_MAX: usize = 50;
/// Another call replies within this time, also if its site has to be replaced first.
const ASK_WITHIN: Duration = Duration::from_secs(20);
/// The timer of a call that has been promised a message.
const PATIENCE: &str = "patience";

type Call<'a> = interface::Call<'a, State>;

/// One `[[parking]]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Lot {
    /// A call that is transferred to this number is parked in the first free slot.
    pub number: String,
    /// 1 to 50 extensions. A call can be transferred to one, is fetched by dialling it, and lights
    /// the BLF keys that watch it.
    pub slots: Vec<String>,
    /// After this time, the user who has parked a call is rung for it. Default: `120`.
    #[serde(default = "recall_s")]
    pub recall_s: u16,
    /// The music on hold, which repeats. Default: that of `media.music`, or else three tones.
    pub music: Option<String>,
    /// The destination of a call whose recall is not answered. Default: it stays parked, and is
    /// recalled again.
    pub otherwise: Option<String>,
}

fn recall_s() -> u16 {
    120
}

impl Lot {
    /// Its own number, and those of its slots.
    pub fn numbers(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.number).chain(&self.slots)
    }
}

/// The application.
#[derive(Clone, Debug, Default)]
pub struct Parking {
    /// The lots of the office.
    pub lots: Vec<Lot>,
    /// The domains of the users, in lower case. Each has the slots for itself.
    pub domains: Vec<String>,
    /// The music of a lot that names none.
    pub music: Option<String>,
    /// The language in which a slot is announced, if that is not English.
    pub language: Option<String>,
    /// What lamps show; `None` without a notifier.
    pub shown: Option<Shown>,
    /// How a call that is fetched is recorded.
    pub recordings: Recordings,
}

/// See the module.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct State {
    visitor: Option<visitor::Visitor>,
    parked: Option<parked::Parked>,
    slots: slots::Slots,
}

/// What the three kinds of state tell each other.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Message {
    /// A parked call wants the first free one of these slots, or to keep its own.
    Claim { call: String, slots: Vec<String> },
    /// The answer to a claim; `None` if other calls have all those slots.
    Granted(Option<String>),
    /// A parked call gives its slot back.
    Release { call: String },
    /// A visitor wants the parked call.
    Fetch { call: String },
    /// What that visitor is to dial; `None` if somebody else was faster.
    Fetched(Option<Box<Target>>),
}

impl Message {
    fn addressed_to(&self, key: &str) -> interface::Value {
        json!({ "key": key, "body": self })
    }

    /// A message that cannot be sent is as one that is lost: its receiver has a timer for that.
    fn send(&self, call: &mut Call, key: &str) {
        let _lost = call.ask(key, CALLS, self.addressed_to(key), ASK_WITHIN);
    }
}

impl Application for Parking {
    const NAME: &'static str = "rehome.parking";
    const PART: Part = Part::Destination;
    const EVENTS: &'static [EventKind] = EventKind::WITH_REPLACED;
    const SERVICES: &'static [&'static str] = &[CALLS, RESOURCES, USERS];
    type Settings = NoSettings;
    type State = State;

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self::default())
    }

    fn wants(&self, callee: &str) -> bool {
        self.lots.iter().flat_map(Lot::numbers).any(|number| number == callee)
    }

    fn on_begin(&self, call: &mut Call, request: &Request) -> Result<Begin, Refused> {
        let lot = self.lots.iter().find(|lot| lot.numbers().any(|it| *it == request.callee));
        let Some(lot) = lot else { return Ok(Begin::Pass) };
        // An INVITE with Replaces completes an attended transfer, and is for the named call.
        if request.emergency || request.header("Replaces").is_some() {
            return Ok(Begin::Pass);
        }
        match Asked::by_text(&request.uri) {
            None => visitor::begin(call, self, lot, request),
            Some(Asked::Object(Kind::Parking)) => parked::begin(call, self, lot, request),
            Some(_) => Ok(Begin::Pass),
        }
    }

    fn on_event(&self, call: &mut Call, event: Event) -> Result<(), Refused> {
        if self.recordings.take(call, event) {
            return Ok(());
        }
        let mut state = std::mem::take(call.state());
        let result = match (&state.visitor, &mut state.parked) {
            (Some(visitor), _) => visitor.on_event(call, self, event),
            (None, Some(parked)) => parked.on_event(call, self, event),
            (None, None) => state.slots.on_event(call, event),
        };
        *call.state() = state;
        result
    }
}
