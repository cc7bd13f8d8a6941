//! The trait that an application in Rust implements, and what it decides about a new request.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::{Call, Event, EventKind, Refused, Reply, Request, Target};

/// An application: one value for each process, shared by all calls.
///
/// What it remembers of a call is [`Self::State`], which is stored with the call and copied to the
/// backup site. A callback may run twice for one event, when an engine dies before the result is
/// stored; nothing of the lost run was sent. So a callback must not reach the outside by itself:
/// it uses [`Call::ask`] and [`Call::tell`].
///
/// A callback that returns an error or panics ends the call, and the error is logged and counted.
/// Only [`RefusedKind::TooLate`](crate::RefusedKind::TooLate) ends nothing but the callback.
pub trait Application: Send + Sync + Sized + 'static {
    /// Its name in records, logs, metrics and `[application.NAME]`: letters, digits, `-` and `_`.
    const NAME: &'static str;
    /// Shown by `rehome applications`; usually `env!("CARGO_PKG_VERSION")`.
    const VERSION: &'static str = "";
    /// The services that it asks and tells. Each needs a `[service.NAME]`, except
    /// [`REGISTRATIONS`](crate::REGISTRATIONS) and [`RESOURCES`](crate::RESOURCES).
    const SERVICES: &'static [&'static str] = &[];
    /// The methods of the requests that [`Self::on_begin`] hears. Others pass it by.
    const METHODS: &'static [&'static str] = &["INVITE"];
    /// The events that it hears.
    const EVENTS: &'static [EventKind] = EventKind::ALL;
    /// Only Rehome's own applications have another part than the ordinary one.
    #[doc(hidden)]
    const PART: crate::host::Part = crate::host::Part::Ordinary;

    /// Its section of the configuration, or [`NoSettings`].
    type Settings: DeserializeOwned;
    /// What it remembers of a call, as JSON of at most 8 KiB. A top-level field that the stored
    /// state lacks has its default, and one that this version does not know is kept. The state
    /// lives as long as the application has a leg, a timer or an open question.
    type State: Serialize + DeserializeOwned + Default;

    /// Makes the application.
    ///
    /// # Errors
    /// With a sentence that `rehome check` shows, when the settings make no sense.
    fn new(settings: Self::Settings) -> Result<Self, String>;

    /// Whether it hears a request for this user part of a Request-URI, as the sender wrote it but
    /// without escapes. Other requests pass it by at no cost, even if they are retargeted later.
    fn wants(&self, _callee: &str) -> bool {
        true
    }

    /// Whether this call is for its caller alone, though the application takes new callers.
    #[doc(hidden)]
    fn is_personal(&self, _state: &Self::State) -> bool {
        false
    }

    /// Which state a request meets. Never asked for an INVITE: each call has a state of its own.
    fn key(&self, _request: &Request) -> Key {
        Key::Own
    }

    /// A request that begins something. Its sender is the leg [`CALLER`](crate::CALLER).
    ///
    /// # Errors
    /// When the call cannot go on.
    fn on_begin(&self, call: &mut Call<Self::State>, request: &Request) -> Result<Begin, Refused>;

    /// Everything else. Each [`Event`] says what happens when the application does nothing.
    ///
    /// # Errors
    /// When the call cannot go on.
    fn on_event(&self, _call: &mut Call<Self::State>, _event: Event) -> Result<(), Refused> {
        Ok(())
    }
}

/// The settings of an application that has none.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct NoSettings {}

/// What becomes of a request that begins something.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
#[non_exhaustive]
pub enum Begin {
    /// It is answered here.
    Answer(Reply),
    /// It waits: for a leg that is linked with it, for [`Call::answer`] or for [`Call::decide`].
    /// A caller that waits without a linked leg for `timers.ring_max_s` gets 408.
    Hold,
    /// It goes to the next application, and after the last one to the routes of `[b2bua]`.
    /// Whomever they connect is the leg [`NEXT`](crate::NEXT) here.
    Next,
    /// The same, but this application leaves the call and hears nothing more of it. It stays if
    /// it has a timer, an open question or another leg, or has said `steady(false)`.
    Pass,
    /// It is forwarded to all targets at once, as a proxy does (RFC 3261 §16), and the application
    /// leaves the call, unless it is to `stay`. If it has a timer, an open question or another
    /// leg, or an application before it stays in the call, an INVITE is connected back to back
    /// instead, with the legs `proxy-1`, `proxy-2` and so on.
    Proxy {
        /// Where it goes.
        to: Vec<Target>,
        /// Later requests of the dialog pass through Rehome, too (Record-Route). The application
        /// hears the callee as the leg `next`, and can end the call.
        stay: bool,
    },
    /// A SUBSCRIBE is accepted, and its sender is told each state of the resource of this name, in
    /// the package that its Event header names. What that package cannot serve is refused. The
    /// subscription is the leg [`CALLER`](crate::CALLER), unless the application hears no later
    /// events and so leaves.
    Watch(String),
    /// A PUBLISH is accepted as a part of the resource of this name, and answered once stored.
    Publish(String),
}

/// Which state a request meets.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Key {
    /// A new one.
    Own,
    /// The one of this name, such as a user or a room. `POST /v1/applications/NAME/KEY` reaches it,
    /// too. While one request waits there for its answer, another one gets 503.
    Shared(String),
}
