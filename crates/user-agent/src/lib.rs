//! A SIP user agent without a socket: what a telephone sends, and how long it repeats it
//! (RFC 3261). Tests, the simulator and the demo speak SIP with it.
//!
//! Datagrams come in and go out as values, and the time is an argument: a duration since any moment
//! that the user of this crate chose. The same inputs always give the same outputs. There are three
//! types, and each can do without the next one:
//!
//! - [`Dialog`] is what one end knows of a call. It writes the next request.
//! - [`UserAgent`] sends requests and answers, repeats them while nobody replies, and tells new
//!   messages from repetitions. What to answer is left to its user.
//! - [`Phone`] decides that, too: it holds one call, rings, answers and hangs up, and notes what
//!   happened as [`Fact`]s.
//!
//! Deliberately absent: media, authentication, transports other than UDP.
//!
//! ```
//! use std::time::Duration;
//! use sip_message::{Method, StatusCode};
//! use user_agent::{Dialog, Received, UserAgent};
//!
//! let [here, there] = [1, 2].map(|host| ([192, 0, 2, host], 5060).into());
//! let mut alice = UserAgent::new("alice", here, there);
//! let mut bob = UserAgent::new("bob", there, here);
//!
//! let mut call = Dialog::outgoing(&mut alice, "sip:alice@example.com", "sip:bob@example.com");
//! let invite = call.request(&mut alice, Method::Invite);
//! alice.ask(Duration::ZERO, &invite);
//! for (_, datagram) in alice.take_outputs() {
//!     let Received::Request(heard) = bob.receive(Duration::ZERO, &datagram) else { panic!() };
//!     let answer = bob.answer(&heard, StatusCode::OK);
//!     bob.respond(Duration::ZERO, &heard, &answer);
//! }
//! for (_, datagram) in bob.take_outputs() {
//!     let heard = alice.receive(Duration::ZERO, &datagram);
//!     let Received::Response { response, .. } = heard else { panic!() };
//!     let ack = call.acknowledge(&mut alice, &response);
//!     alice.ask(Duration::ZERO, &ack);
//! }
//! ```

mod agent;
mod dialog;
mod phone;

pub use agent::{Received, UserAgent};
pub use dialog::{Dialog, ack_of_refusal, cancel_of};
pub use phone::{Answer, Fact, Phone, Standing};
