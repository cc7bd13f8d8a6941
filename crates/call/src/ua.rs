//! The user agent core that all roles share (RFC 3261 §8, §13 to §15): ACK, CANCEL, BYE, refreshes,
//! PRACK, and requests that are sent once more. Nothing here asks an application.

pub(crate) mod answer_recovery;
pub(crate) mod bye_retry;
pub(crate) mod cdr;
pub(crate) mod edge_loss;
pub(crate) mod ending;
pub(crate) mod flow_lookup;
pub(crate) mod flow_recovery;
pub(crate) mod invite;
pub(crate) mod next_hop;
pub(crate) mod next_trunk;
pub(crate) mod prack;
pub(crate) mod rebinding;
pub(crate) mod refresh;
mod refresh_recovery;
pub(crate) mod resend;
pub(crate) mod retry;
pub(crate) mod ring_recovery;
pub(crate) mod trunk_login;
