//! Tests an application in the real container: engine, replica and gate of two sites, on one thread
//! and in virtual time, with phones and services that a scenario moves.
//!
//! A [`Kit`] names the applications and services. The scenario acts on a [`Scene`], once. The kit
//! then plays the same moves again for each moment at which the engine or the site can die, and its
//! [`Report`] says which [`Guarantee`] the application misses.
//!
//! Deliberately absent: sockets, RTP, the balancer, and messages that are lost on their way.

mod account;
mod judge;
mod kit;
mod ladder;
mod moves;
mod phones;
mod purity;
mod relay;
pub mod remote;
mod report;
mod scene;
mod services;
mod sites;
mod subject;
mod unstored;
pub mod usual;
mod wind_down;
mod world;

pub use account::Account;
pub use kit::Kit;
pub use phones::Message;
pub use report::{Guarantee, Miss, Report};
pub use scene::Scene;
pub use services::{Asked, Service};
