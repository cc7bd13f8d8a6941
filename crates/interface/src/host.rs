//! What a container needs to run applications, whether they are in its process or behind HTTP.

use std::any::Any;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::protocol::{Action, Happened, Step};
use crate::{Application, Call, Event, EventKind, Key, Refused, RefusedKind, Request};

/// The prefix of the resource parts in which a call publishes the busy lamp of its caller.
#[doc(hidden)]
pub const CALLER_LAMP: &str = "lamp-out";
/// The prefix of the resource parts in which a call publishes the busy lamp of its callee.
#[doc(hidden)]
pub const CALLEE_LAMP: &str = "lamp-in";

/// An application as it is configured.
#[derive(Clone)]
pub struct Deployed {
    /// Its name.
    pub name: String,
    /// The version of an application in this process.
    pub version: String,
    /// The methods of the requests that begin something with it.
    pub methods: Vec<String>,
    /// The events that it hears.
    pub events: BTreeSet<EventKind>,
    /// The services that it may ask and tell.
    pub services: BTreeSet<String>,
    /// Where it runs.
    pub runs: Runs,
    /// What the container has to know of its place in an office.
    pub part: Part,
}

/// The part that an application plays in an office. The container goes by this, and not by names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Part {
    /// The application sees a call once, however often the office hands that call on.
    #[default]
    Ordinary,
    /// The application takes the calls for some destinations, also from other destinations.
    Destination,
    /// A destination that rings phones, and follows their redirects itself.
    Phones,
    /// The application follows what a user's phone dials, which a transfer by that user is not.
    CallingPhone,
    /// The application serves all event packages of the process.
    Subscriptions,
}

/// Where an application runs.
#[derive(Clone)]
pub enum Runs {
    /// In the engine.
    Here(Arc<dyn Hosted>),
    /// On a server of its own.
    Remote(Remote),
}

/// How long the server of an application is waited for, and what happens then.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Remote {
    /// For `begin` and `request`, where a phone waits for an answer.
    pub within: Duration,
    /// For all other events. Once the application has no leg left, it is an hour at least.
    pub patience: Duration,
    /// What happens when the time is over.
    pub when_away: WhenAway,
    /// Which requests share a state, as [`Application::key`] says in Rust.
    pub key: Option<KeyHeader>,
}

/// The header whose address, as `user@host`, names the state that a request meets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyHeader {
    /// The address of record of a REGISTER.
    To,
    /// The sender.
    From,
}

/// What becomes of a call whose application does not answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WhenAway {
    /// A new call goes on without the application; a later event passes as if it were not heard.
    GoOn,
    /// A request gets 503; after any other event the call is ended.
    #[default]
    Refuse,
}

impl Default for Remote {
    fn default() -> Self {
        let (within, patience) = (Duration::from_secs(2), Duration::from_secs(60));
        Self { within, patience, when_away: WhenAway::default(), key: None }
    }
}

impl Deployed {
    /// Whether the application hears a request for this Request-URI.
    #[must_use]
    pub fn wants(&self, uri: &sip_message::Uri) -> bool {
        let Runs::Here(hosted) = &self.runs else { return true };
        let callee = uri.decoded_user().unwrap_or_default();
        hosted.wants_callee(str::from_utf8(&callee).unwrap_or_default())
    }

    /// Whether the call that has this state may be given another caller.
    #[must_use]
    pub fn takes_new_caller(&self, state: &[u8]) -> bool {
        if !self.events.contains(&EventKind::Replaced) {
            return false;
        }
        let Runs::Here(hosted) = &self.runs else { return true };
        !hosted.is_personal_call(&serde_json::from_slice(state).unwrap_or_default())
    }

    /// An application in Rust.
    pub fn of<A: Application>(application: A) -> Self {
        let events = A::EVENTS.iter().copied().filter(|kind| *kind != EventKind::Refused);
        Self {
            name: A::NAME.into(),
            version: A::VERSION.into(),
            methods: A::METHODS.iter().map(|method| method.to_ascii_uppercase()).collect(),
            events: events.chain([EventKind::Begin]).collect(),
            services: A::SERVICES.iter().map(|&service| service.into()).collect(),
            runs: Runs::Here(Arc::new(application)),
            part: A::PART,
        }
    }
}

/// Carries out the actions of a callback.
pub trait Container {
    /// Carries out one action.
    ///
    /// # Errors
    /// When it cannot be done; nothing has changed then.
    fn act(&mut self, action: Action) -> Result<(), Refused>;

    /// See [`Call::replacing`].
    fn replacing(&self, _leg: &str) -> Option<crate::Target> {
        None
    }

    /// See [`Call::has_emergency_party`].
    fn has_emergency_party(&self) -> bool {
        false
    }

    /// See [`Call::redirection`].
    fn redirection(&self) -> Option<String> {
        None
    }
}

/// What came of a callback.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ran {
    /// It ran, and left this state and result.
    Through(Value, Result<(), Refused>),
    /// It did not run, because this version cannot read the state.
    Unreadable(String),
}

/// An [`Application`] without its types.
pub trait Hosted: Send + Sync {
    /// See [`Application::wants`].
    fn wants_callee(&self, _callee: &str) -> bool {
        true
    }
    /// See [`Application::is_personal`].
    fn is_personal_call(&self, _state: &Value) -> bool {
        false
    }
    /// The name of the shared state that a request meets, if any.
    fn shared_key(&self, request: &Request) -> Option<String>;
    /// Runs the callback for one step.
    fn run(&self, step: &Step, container: &mut dyn Container) -> Ran;
}

impl<A: Application> Hosted for A {
    fn wants_callee(&self, callee: &str) -> bool {
        self.wants(callee)
    }

    fn is_personal_call(&self, state: &Value) -> bool {
        read_state(state).map_or(true, |state| self.is_personal(&state))
    }

    fn shared_key(&self, request: &Request) -> Option<String> {
        match self.key(request) {
            Key::Own => None,
            Key::Shared(name) => Some(name),
        }
    }

    fn run(&self, step: &Step, container: &mut dyn Container) -> Ran {
        let state = match read_state(&step.state) {
            Ok(state) => state,
            Err(error) => return Ran::Unreadable(error.to_string()),
        };
        let mut call = Call { step, state, container };
        let result = call_back(self, &mut call, &step.event);
        match write_state(&call.state, &step.state) {
            Ok(state) => Ran::Through(state, result),
            Err(error) => {
                let reason = format!("the state cannot be written as JSON: {error}");
                Ran::Through(step.state.clone(), Err(Refused::new(RefusedKind::Invalid, reason)))
            }
        }
    }
}

fn call_back<A: Application>(
    application: &A,
    call: &mut Call<A::State>,
    happened: &Happened,
) -> Result<(), Refused> {
    let event = match happened {
        Happened::Begin { request } => {
            let begin = application.on_begin(call, request)?;
            return call.decide(begin);
        }
        Happened::Ringing { leg } => Event::Ringing(leg),
        Happened::Answered { leg } => Event::Answered(leg),
        Happened::Failed { leg, status } => Event::Failed(leg, *status),
        Happened::Request { leg, request } => Event::Request(leg, request),
        Happened::Responded { leg, method, status } => Event::Responded(leg, method, *status),
        Happened::Ended { leg, why, .. } => Event::Ended(leg, *why),
        Happened::Timer { name } => Event::Timer(name),
        Happened::Replied { name, body, error } => {
            Event::Replied(name, error.as_ref().map_or(Ok(body), Err))
        }
        Happened::Told { body } => Event::Told(body),
        Happened::Web { request } => Event::Web(request),
        Happened::Replaced { leg, party } => Event::Replaced(leg, party),
        Happened::TakenOver { .. } => Event::TakenOver,
        Happened::Played { leg } => Event::Played(leg),
        Happened::Collected { leg, digits } => Event::Collected(leg, digits),
        Happened::Recorded { leg, key, length_ms, .. } => Event::Recorded(leg, key, *length_ms),
        Happened::Copying { leg } => Event::Copying(leg),
        Happened::Paused { leg } => Event::Paused(leg),
        Happened::CopyResumed { leg, to } => Event::CopyResumed(leg, to),
        Happened::CopyEnded { leg, to } => Event::CopyEnded(leg, to),
        Happened::Joined { leg } => Event::Joined(leg),
        Happened::SoundFailed { leg, verb, reason } => Event::SoundFailed(leg, *verb, reason),
        Happened::Refused { refused, .. } => return Err(refused.clone()),
    };
    application.on_event(call, event)
}

/// What a panic said.
#[must_use]
pub fn said(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("a panic without words")
}

/// Reads a stored state. Top-level fields that it lacks get their defaults.
fn read_state<S>(stored: &Value) -> serde_json::Result<S>
where
    S: Serialize + DeserializeOwned + Default,
{
    let fields = match stored {
        Value::Null => return Ok(S::default()),
        Value::Object(fields) => fields,
        _ => return S::deserialize(stored),
    };
    S::deserialize(stored).or_else(|error| {
        // An earlier version of the application may have written it, without the fields that were
        // added since.
        let Value::Object(mut filled) = serde_json::to_value(S::default())? else {
            return Err(error);
        };
        filled.extend(fields.clone());
        S::deserialize(Value::Object(filled))
    })
}

/// Writes a state, with those top-level fields of the stored one that this version does not know.
fn write_state<S>(state: &S, stored: &Value) -> serde_json::Result<Value>
where
    S: Serialize + DeserializeOwned + Default,
{
    let mut written = serde_json::to_value(state)?;
    if let Value::Object(fields) = &mut written
        && let Value::Object(before) = stored
        && before.keys().any(|name| !fields.contains_key(name))
    {
        // A field is also missing if the callback has removed it. Such a one is known, and so
        // survives a round trip without the callback.
        let known = serde_json::to_value(read_state::<S>(stored)?)?;
        for (name, value) in before {
            if known.get(name).is_none() {
                fields.entry(name).or_insert_with(|| value.clone());
            }
        }
    }
    Ok(written)
}

#[cfg(test)]
mod tests;
