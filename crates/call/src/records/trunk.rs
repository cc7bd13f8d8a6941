//! Trunks: accounts with carriers (decision 30).
//!
//! `registration` is the record that keeps a trunk registered. In a call, `outgoing::caller_id`
//! writes the number that the carrier is shown, and `ua::trunk_login` answers its challenges.

pub(crate) mod registration;

pub use crate::outgoing::fitting::may_edit_header;
pub use crate::setting::trunk::{
    CallerProfile, Capacity, Carrier, Outbound, Proof, Realms, Register, Trunk, Trunks,
};
pub use crate::state::trunk::APPLICATION;
pub use registration::{RegistrationStatus, inquiry};
