//! Whole sites on one thread, in virtual time, from a seed.
//!
//! There is one `world` of several sizes: two sites with one replica each, one site with several
//! replicas and a coordination store, or two such sites. The cores of production (engines,
//! replicas, gates, the balancer) run in a simulated network with callers and callees; processes,
//! sites and links die and come back at any step. The invariants say what must be true of every
//! run. Two runs of one seed are the same, event by event.
//!
//! Each process is a `host::Host`, as in production. Deliberately absent: `node`, whose sockets and
//! stores the world plays.

mod agenda;
mod agent;
mod clock;
mod coordination;
mod database;
pub mod deliveries;
pub mod directories;
mod drive;
mod event;
mod faults;
mod holders;
mod homes;
mod invariants;
mod life;
mod lines;
mod links;
pub mod mixed;
mod network;
mod operator;
mod outside;
mod ownership;
mod planted;
mod process;
mod queue;
mod rng;
mod roles;
mod run;
mod scenario;
mod site;
mod survey;
mod trace;
mod two_sites;
mod views;
mod wan;
mod watch;
mod wire;
mod world;

pub use invariants::Violation;
pub use planted::{Planted, Size};
pub use run::{Outcome, run};
pub use trace::Trace;
pub use two_sites::{SCENES, Scene};

#[cfg(test)]
mod tests;
