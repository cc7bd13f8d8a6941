//! What applications are written against. The crate `rehome` exports it to authors.
//!
//! An application is a function from its state and an event to a new state and actions. In Rust
//! that function is an [`Application`]; over HTTP it takes a [`protocol::Step`] and gives a
//! [`protocol::Outcome`]. The same container carries out the actions of both, and refuses the same.
//!
//! Deliberately absent: the rules for what can be done when. They are in the crate `call` alone.

mod application;
mod call;
#[doc(hidden)]
pub mod call_back;
mod event;
pub mod host;
pub mod identity;
mod ims;
mod message;
mod note;
mod package;
pub mod privacy;
pub mod protocol;
mod refused;
mod sound;
mod sound_options;
mod subscription;
mod web;

pub use application::{Application, Begin, Key, NoSettings};
pub use call::{
    BACKUP, CALLER, CALLS, Call, NEXT, PROMPTS, REGISTRATIONS, STORAGE, SWITCHES, USERS,
};
pub use event::{Event, EventKind, LegState, Unanswered, Why};
pub use ims::Ims;
pub use message::{Body, Caller, Reply, Request, Target};
pub use note::{MessageLeft, Waypoint};
pub use package::{Intervals, Package, user_resource};
pub use refused::{Refused, RefusedKind};
pub use serde_json::{Value, json};
pub use sound::{CopyOptions, RecordingEnd, Relay, StreamFormat, Verb};
pub use sound_options::{Connection, Seat, Voice};
pub use subscription::RESOURCES;
pub use web::{WEB_FIELD, WebRequest, WebResponse};
