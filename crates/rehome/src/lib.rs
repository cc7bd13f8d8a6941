//! A SIP application server whose calls survive the loss of a data centre, as a library.
//!
//! Write an [`Application`], and [`program()`] makes a whole server of it, with `serve`, `check`,
//! `status` and all other commands of `rehome`:
//!
//! ```no_run
//! use rehome::{Application, Begin, Call, NoSettings, Refused, Reply, Request};
//!
//! struct Screening;
//!
//! impl Application for Screening {
//!     const NAME: &'static str = "screening";
//!     type Settings = NoSettings;
//!     type State = ();
//!
//!     fn new(_: NoSettings) -> Result<Self, String> {
//!         Ok(Self)
//!     }
//!
//!     fn on_begin(&self, _: &mut Call<()>, request: &Request) -> Result<Begin, Refused> {
//!         Ok(match request.header("Privacy") {
//!             Some("id") => Begin::Answer(Reply::new(433)),
//!             _ => Begin::Pass,
//!         })
//!     }
//! }
//!
//! fn main() -> std::process::ExitCode {
//!     rehome::program().with::<Screening>().run()
//! }
//! ```
//!
//! Every type in these signatures is exported here, so that no other dependency is needed. To
//! derive `Serialize` and `Deserialize`, either depend on `serde`, or take them from
//! [`rehome::serde`](serde) and add `#[serde(crate = "rehome::serde")]`.

mod apply;
mod check;
mod command_line;
mod dev;
mod explain;
mod process_group;
mod program;
mod test_application;
mod users;

pub use bytes::{self, Bytes};
pub use interface::{
    Application, Begin, Body, CALLER, Call, Caller, Event, EventKind, Ims, Key, LegState, NEXT,
    NoSettings, REGISTRATIONS, RESOURCES, Refused, RefusedKind, Relay, Reply, Request, STORAGE,
    Target, USERS, Unanswered, Value, Verb, Why, json,
};
pub use interface::{BACKUP, CALLS, CopyOptions, PROMPTS, RecordingEnd, SWITCHES, StreamFormat};
pub use interface::{Connection, Seat, Voice};
pub use interface::{Intervals, MessageLeft, Package, Waypoint, user_resource};
pub use interface::{WebRequest, WebResponse};
/// The allocator of the program `rehome`, with which a call costs less CPU time than with the
/// system's. A program chooses it with
/// `#[global_allocator] static ALLOCATOR: rehome::Allocator = rehome::Allocator;`.
pub use mimalloc::MiMalloc as Allocator;
pub use program::{Program, program};
#[doc(inline)]
pub use testkit;
pub use {serde, serde_json, servlet, sip_message, tracing, vocab};
