//! A Diameter client (RFC 6733) without sockets or clocks, for credit control (Ro, RFC 8506),
//! accounting (Rf, 3GPP TS 32.299) and subscriber data (Sh, 3GPP TS 29.329).
//!
//! ```text
//! question in JSON ─► Translator ─► Message ─► Client ─► bytes for one of the peers
//!    reply in JSON ◄─ Translator ◄─ Message ◄─ Client ◄─ bytes from a peer
//! ```
//!
//! It keeps no sessions, because the state of a session belongs to its call, which may move to
//! another site. It accepts no connections, and refuses the requests that a server begins.

mod affinity;
mod client;
mod dictionary;
#[cfg(test)]
mod fuzzed;
mod input_output;
mod message;
mod peer;
mod template;
mod translator;
mod value;

pub use affinity::SessionServer;
pub use client::Client;
pub use dictionary::{Definition, Dictionary};
pub use input_output::{Counters, Input, Link, Output, Settings};
pub use message::{Avp, Framer, Interface, MESSAGE_BYTES_MAX, Malformed, Message};
pub use template::{Command, Template};
pub use translator::{Asked, Names, Translator, Verdict};
pub use value::Kind;
