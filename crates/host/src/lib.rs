//! One process of a site, without I/O: an engine, a replica with its gate, or all three.
//!
//! A [`Host`] carries the messages between its cores, greets and watches its links, answers the
//! pings of balancers, and checks the orders of operators. Its *driver* has the sockets, the disks
//! and the clock: `node` in production, `sim` and `testkit` in tests.
//!
//! [`Host::handle_input`] only takes note of an input. The cores work in [`Host::poll_output`], so
//! that a driver can give many inputs first and have them worked as one batch. A driver may give
//! inputs between two outputs, too:
//!
//! ```text
//!   host.handle_input(now, input);
//!   let wake_at = loop {
//!       match host.poll_output() {
//!           Output::WakeAt(at) => break at,
//!           Output::Engine(engine::Output::Transmit { .. }) => /* `Edges::frame` */,
//!           output => /* carry it out */,
//!       }
//!   };
//! ```

mod commit;
mod config;
mod detour;
mod doubt;
mod edges;
mod engine_side;
pub mod events;
mod expiry;
mod handover;
mod host;
mod input_output;
mod leasing;
mod loads;
mod lost_edges;
mod orders;
mod partitions;
mod pause;
mod peers;
mod pending;
pub mod pieces;
mod pings;
mod planted;
mod pool;
mod progress;
pub mod relays;
mod site_links;
mod tier;
mod transit;
mod trunks;
mod uplinks;

pub use config::{Config, EdgeConfig, EngineConfig, PARTITION, SiteConfig, TierConfig};
pub use edges::Edges;
pub use engine_side::EngineCore;
pub use host::Host;
pub use input_output::{Input, LinkEvent, LinkId, Output, QueueNews, QueueOrder};
pub use loads::{CORE, Loads};
pub use orders::{Ordered, Refusal};
pub use pending::CoreInput;
pub use planted::Planted;
pub use pool::Pool;
pub use progress::{Whole, by_number, census, of_site, state_of};
pub use tier::Tier;
pub use trunks::Trunk;

/// The target of every log line. Operators' filters, such as `node=debug`, name the program's
/// crate.
const LOG: &str = "node::site";
