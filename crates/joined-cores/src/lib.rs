//! Small sites for tests, joined by function calls, where nothing is lost, late or encoded.
//!
//! [`Hosts`] is a whole site with the wiring of production. [`Site`] is only engines and a replica,
//! for the engine's own tests and bench, which play the gate and forge replies.
//!
//! Deliberately absent: links that fail, and processes that stand still. They are the business of
//! the crate `sim`.

mod bare;
mod hosts;
mod setting;

pub use bare::{Output, Site};
pub use host::events;
pub use host::{EngineCore, TierConfig};
pub use hosts::{Hosts, Said};
pub use setting::{ALICE, BOB, PARTITION, b2bua, engine_config, replica_config, secret, setting};
