//! The balancer: spreads SIP messages over engines, and sends those of a call to its home. It keeps
//! no call.
//!
//! [`Balancer`] is a value that takes inputs and gives outputs; the crate `node` has the sockets
//! and the clock. It hosts an [`edge::Edge`] for connections. A balancer can be restarted at any
//! moment, which costs phones their connections and no call, and several can work side by side. The
//! crate also has the judgement whether a site is dead ([`health`]), and the witness that probes
//! sites from outside ([`Witness`]).
//!
//! Deliberately absent: transactions, dialogs, and any judgement of a message beyond
//! where it goes. A balancer adds no Via, because the engines write the balancer's address into
//! what they send.

mod balancer;
mod byes;
mod choice;
mod copies;
pub mod edge_frame;
mod engines;
pub mod fitness;
pub mod health;
mod pins;
mod planted;
mod policy;
mod probe;
mod regions;
mod resends;
mod shedding;
mod stats;
mod stream_frame;
mod timers;
mod verdict;
mod waiting;
pub mod witness;

pub use balancer::{Balancer, Config, Input, Output, Reason, RouteRefusal};
pub use edge_frame::{EdgeFrame, FrameClass, FrameError, Report};
pub use health::SiteHealth;
#[doc(hidden)]
pub use planted::Planted;
pub use policy::{Failover, Fence, Policy, RouteOrder, Routes};
pub use probe::asker;
pub use regions::{Pattern, Region};
pub use resends::is_urgent;
pub use shedding::Shedding;
pub use stats::{Detour, Drops, EngineStats, Health, RegionStats, SiteStats, Stats};
pub use stream_frame::StreamFrame;
pub use timers::{FAILOVER_AFTER, Timers};
pub use verdict::{LeaseMail, LeaseReport, SiteReport, SitesSeen, Verdict};
pub use waiting::races_timer;
pub use witness::Witness;
