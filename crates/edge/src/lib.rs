//! The edge: where the connections of phones and carriers end. A balancer hosts one, and so does a
//! node that has no balancer.
//!
//! [`Edge`] makes every connection look like UDP to the engines. It parts a stream into messages,
//! repeats them inwards in the peer's place, and drops what engines repeat outwards. It keeps
//! nothing of a call, so a connection outlives the engine and the site behind it.
//!
//! Deliberately absent: sockets, TLS and the frames of WebSocket, which are in `node`, and the
//! choice of an engine, which is the balancer's.

mod config;
mod edge;
mod framing;
mod input_output;
mod links;
mod naming;
mod outline;
mod recent;
pub mod refusal;
mod repeats;
pub mod scan;
mod stats;
mod written;

pub use config::{Bounds, Config, Listener, MESSAGE_BYTES_MAX};
pub use edge::Edge;
pub use input_output::{Input, Outgoing, Output, Remote, SocketEvent, SocketOrder};
pub use links::Aim;
pub use naming::OwnName;
pub use stats::{Closing, Stats};

#[cfg(test)]
mod tests;
