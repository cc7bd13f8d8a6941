//! Records that are no calls, but are stored and cross like them: registrations of phones and of
//! trunks, subscriptions and resources.

pub(crate) mod bindings;
pub(crate) mod minutes;
mod mwi;
mod outage;
pub mod registrations;
pub(crate) mod resource;
pub(crate) mod subscription;
pub mod trunk;
