//! The sections of the file, one module each: its keys, their defaults, and the checks of its own.
//!
//! A new key is a field of its section. [`crate::cores`] hands it to the core that needs it, and
//! [`crate::live`] says whether it changes without a restart.

pub mod accounting;
pub mod admin;
pub mod admission;
pub mod applications;
pub mod b2bua;
pub mod balancer;
mod bars;
pub(crate) mod call_queue;
pub mod capture;
pub mod coordination;
pub(crate) mod country;
pub mod crossing;
pub mod database;
pub mod destinations;
pub mod edition;
pub mod emergency;
pub(crate) mod hearing;
pub mod limits;
pub mod listeners;
pub mod media;
pub mod member;
pub mod menu;
pub mod next_hops;
pub mod notifier;
pub(crate) mod office;
pub(crate) mod parking;
pub mod queue;
pub(crate) mod recording;
pub mod regions;
pub mod registrar;
pub mod ring;
pub mod ring_group;
pub mod route_table;
pub mod services;
pub mod sip;
pub mod site;
pub mod sites;
pub mod snmp;
pub mod speech;
pub(crate) mod spending;
pub mod spill;
pub mod stir_shaken;
pub mod storage;
pub mod tap;
pub mod tenant;
pub mod test;
pub mod tier;
pub mod timers;
pub mod tls;
pub mod trunk;
pub mod trunk_lists;
pub mod users;
pub mod voicemail;
pub mod witness;
