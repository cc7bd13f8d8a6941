//! Tells what has become of calls and logins.
//!
//! A conversation is folded from its typed events (`conversation`). The SIP messages that engines
//! keep in their [`Log`] serve the trace, and tell of requests that have no events, such as those
//! that were refused before they had a record (`requests`). All reading is done when somebody asks.

mod conversation;
mod legs;
mod line;
mod log;
mod mask;
mod peek;
mod requests;
mod selection;
mod sound;
mod steps;
mod trunks;

pub use conversation::{Invites, add_spellings, call_id_of, conversation};
pub use line::line;
pub use log::{Log, Logged};
pub use mask::{masked, without_credentials};
pub use requests::{is_of_call, refused_logins, untold_calls};
pub use selection::concerning;
pub use trunks::trunk_series;

#[cfg(test)]
mod tests;
