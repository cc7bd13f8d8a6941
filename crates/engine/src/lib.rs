//! An engine: finds the call of a message, locks the call, computes its next state, stores that
//! state, and then sends what follows from it.
//!
//! An [`Engine`] works on calls that the replicas keep. It is a value without socket, clock or
//! thread, and knows no connections: the crate `node` carries datagrams and messages, and looks
//! host names up. After each [`Engine::handle_input`], the caller drains [`Engine::poll_output`]
//! until [`Output::WakeAt`].
//!
//! ```text
//! datagram ─ ingress ─ find_call ─ turn ───────────────────────────────► effects
//!         │    │                    │  lock, homing, step, put, release
//!         │    └ stateless answer   └ seek (other sites), forward
//!         └ overload: a 503 before anything is parsed
//! replies, events ─ outside ─────── turn
//! gate ────── site_inbox ─────────────────────────────────► dormant records
//! ```

#![deny(clippy::wildcard_enum_match_arm)]

mod arrival;
mod batching;
mod bounds;
mod cache;
mod cdrs;
mod config;
mod confirm;
mod counting;
mod engine;
mod entering;
mod entrance;
mod find_call;
mod forward;
mod held;
mod homing;
mod ingress;
mod input_output;
mod leases;
mod lookups;
mod metering;
mod news;
pub mod next_hops;
mod order;
mod outside;
mod overload;
mod partition_map;
mod planted;
mod protection;
mod quarantine;
mod questions;
mod reader;
mod reading;
mod receipt;
mod registrations;
mod restored;
mod seek;
mod sending;
mod site_inbox;
mod sites;
mod standby;
mod stateless;
mod stats;
mod step;
mod store;
mod takeover;
mod tellers;
mod terminations;
mod tier;
mod turn;
mod turns;
mod unlocks;
mod unreachable;
mod work;

pub use admission::Name as UserName;
pub use config::{Backlog, Config, Limits, Tenant};
pub use engine::{Engine, OnStep};
pub use input_output::{Input, Login, Output, Reason};
pub use leases::Leases;
pub use overload::Flood;
#[doc(hidden)]
pub use planted::Planted;
pub use standby::Standby;
pub use stats::{Answers, Refusal, Refusals, Stats};
