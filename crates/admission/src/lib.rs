//! Decides who may begin what, before any call is locked or stored (RFC 3261 §22, RFC 8760,
//! RFC 3325).
//!
//! The sender of a request is a trusted peer, a user who proves a password, or a stranger.
//! [`Admission::judge`] finds out which, and lets the request pass with its identity, or gives the
//! one answer that it gets. What the stage has to know of users it asks by [`Question`]s.
//!
//! Deliberately absent: state that engines share, and sockets, clocks and randomness.

mod challenge;
mod claims;
mod config;
mod destination;
mod digest;
mod emergency;
#[cfg(test)]
mod fuzzed;
mod guesses;
mod ims;
mod known;
mod location;
mod login;
mod nonce;
mod numbers;
mod ownership;
mod parties;
mod pbx;
mod peers;
mod quota;
mod recent;
mod sender;
mod stage;
mod stats;
mod tenants;
mod trunk;
mod user;
mod verdict;

pub use challenge::Challenge;
pub use config::{ByTenant, Config, WrongFrom};
pub use destination::read_destination;
pub use digest::{Algorithm, answer, hex};
pub use guesses::Guesser;
pub use location::Location;
pub use ownership::{Blocks, Pbx, Serves};
pub use parties::{dial_alike, is_name};
pub use peers::{Network, PeerIndex, PeerSource, Peers, TrustedPeer};
pub use quota::Reached;
pub use stage::Admission;
pub use stats::Stats;
pub use trunk::TrunkPeer;
pub use user::{Bounds, Hashes, Name, User};
pub use verdict::{Admitted, Arrived, Question, Quota, Refusal, Stop};

#[cfg(test)]
mod tests;
