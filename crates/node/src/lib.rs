//! The shell around the cores: sockets (`net`), the main loop (`serve`, `roles`) and the admin
//! server (`admin`). Configuration, stores, services and media are the crates `node-*`.
//!
//! The *cores* (engine, replica, gate, balancer) decide everything about calls, and have none of
//! these. One task owns the cores of a process, and is called the *owner* here ([`serve()`]). It
//! hands inputs to them and carries out their outputs.
//!
//! ```text
//! udp ─┐                 ┌─ engine ─┐
//! links├─► one turn of ──┼─ replica ┼──► messages between them, until there are no more
//! queue│   the owner     └─ gate ───┘        └─► udp, links, queue: once, at the end of the turn
//! admin┘
//! ```

mod admin;
mod event;
mod file_age;
mod net;
mod offices;
pub mod probe;
mod refusals;
mod roles;
pub mod serve;

pub use serve::serve;
