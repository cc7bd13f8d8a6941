//! Call queues: a queue is a [group](crate::group) whose callers hear music until an agent is free.
//!
//! Each caller is a call of its own, and knows since when it waits. The *line* is the state under
//! the queue's name, and has only what the callers report to it. They repeat their reports, so a
//! line that was lost or was there twice comes right by itself.

mod caller;
mod line;

use std::time::Duration;

use interface::host::Part;
use interface::{Application, Begin, CALLS, Event, EventKind, Refused, Request};
use office::Kind;
use office::destination::is_open_to;
use office::switch::Switches;
use serde::{Deserialize, Serialize};
use telephone::{Number, Plan};

use crate::recording::Recordings;
use crate::team::Strategy;

/// With these, the names of the agents fit the line's state and its offer.
pub const AGENTS_MAX: usize = 50;
const ASK_WITHIN: Duration = Duration::from_secs(5);

type Call<'a> = interface::Call<'a, State>;

/// One `[[call_queue]]`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Queue {
    /// What callers dial; a menu can lead there.
    pub number: String,
    /// Up to 50 users of the first domain, or numbers.
    pub agents: Vec<String>,
    /// Who rings for a caller: up to 12 free agents at once, or one at a time, from the top of the
    /// list or by who has been idle longest. Default: `"all"`.
    #[serde(default)]
    pub strategy: Strategy,
    /// Only agents who have logged in ring.
    #[serde(default)]
    pub login: bool,
    /// The conversations of its callers with its agents are recorded.
    #[serde(default)]
    pub record: bool,
    /// A prompt that is played first. Default: words, or without a language none.
    pub welcome: Option<String>,
    /// The music on hold, which repeats. Default: that of `media.music`, or else three tones.
    pub music: Option<String>,
    /// How long an agent rings. One who has refused or missed the call rings again after 10 s.
    /// Default: `20`.
    #[serde(default = "seconds::<20>")]
    pub ring_s: u16,
    /// How long an agent is left alone after a call. Default: `2`.
    #[serde(default = "seconds::<2>")]
    pub wrap_up_s: u16,
    /// How long a caller waits. Default: `3600`.
    #[serde(default = "seconds::<3_600>")]
    pub wait_s: u16,
    /// The destination of a caller after `wait_s`, when 150 wait already, or when no agent is
    /// logged in. Default: the call ends, but waits for a login.
    pub otherwise: Option<String>,
}

fn seconds<const COUNT: u16>() -> u16 {
    COUNT
}

/// The application.
#[derive(Clone, Debug, Default)]
pub struct Queues {
    /// Its queues.
    pub queues: Vec<Queue>,
    /// How numbers are dialled.
    pub plan: Plan,
    /// The domain of the agents.
    pub domain: String,
    /// The music of a queue that names none.
    pub music: Option<String>,
    /// The language in which callers are asked to wait; `None` for not at all.
    pub language: Option<String>,
    /// They say which agents are logged in, and which pause.
    pub switches: Switches,
    /// How the queues with `record` do that.
    pub recordings: Recordings,
}

/// A caller, or else a line.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct State {
    caller: Option<caller::Caller>,
    line: Option<line::Line>,
}

/// What a caller tells its line.
#[derive(Debug, Serialize, Deserialize)]
struct Report {
    call: String,
    since_ms: u64,
    /// Reports may overtake each other.
    sequence: u32,
    agent: Option<String>,
    has_left: bool,
    wrap_up_s: u16,
    /// `None` when the caller leaves, or its queue has been removed.
    roster: Option<Roster>,
}

/// What a caller knows of the agents. The line belongs to no tenant, and so has no settings.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Roster {
    strategy: Strategy,
    /// The agents who may be rung, in the order of the queue.
    available: Vec<String>,
    /// The agents whose phones ring for this caller.
    ringing: Vec<String>,
    /// The last offer that this caller has acted on.
    offer_ms: Option<u64>,
}

/// What a line tells a caller.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Offer {
    /// The caller may ring agents.
    Turn {
        /// Always empty, but a caller at a site of release 0.5 ignores an offer without this field.
        busy: Vec<String>,
        /// The agents to ring.
        ring: Vec<String>,
        at_ms: Option<u64>,
    },
    Full,
}

impl Application for Queues {
    const NAME: &'static str = interface::identity::QUEUE;
    const PART: Part = Part::Destination;
    const EVENTS: &'static [EventKind] = EventKind::WITH_REPLACED;
    const SERVICES: &'static [&'static str] = &[CALLS];
    /// The domain of the agents, and the queues.
    type Settings = (String, Vec<Queue>);
    type State = State;

    fn new((domain, queues): Self::Settings) -> Result<Self, String> {
        Ok(Self { queues, domain, ..Self::default() })
    }

    fn on_begin(&self, call: &mut Call, request: &Request) -> Result<Begin, Refused> {
        if request.emergency || !is_open_to(Kind::Queue, &request.uri) {
            return Ok(Begin::Pass);
        }
        let is_dialled = |it: &&Queue| Number::is_same(&request.callee, &it.number, self.plan);
        match self.queues.iter().find(is_dialled) {
            Some(queue) => caller::begin(call, self, queue).map(|()| Begin::Hold),
            None => Ok(Begin::Pass),
        }
    }

    fn on_event(&self, call: &mut Call, event: Event) -> Result<(), Refused> {
        if self.recordings.take(call, event) {
            return Ok(());
        }
        if let Some(mut caller) = call.state().caller.take() {
            let result = caller.on_event(call, self, event);
            call.state().caller = Some(caller);
            return result;
        }
        let mut line = call.state().line.take().unwrap_or_default();
        let result = line.on_event(call, event);
        call.state().line = Some(line);
        result
    }
}
