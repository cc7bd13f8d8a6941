//! The process around the cores: sockets, links, disks, configuration, clocks and the admin server.
//!
//! The *cores* (engine, replica, gate, balancer) decide everything about calls, and have none of
//! these. One task owns the cores of a process, and is called the *owner* here ([`serve()`]). It
//! hands inputs to them and carries out their outputs. This is the only async crate.
//!
//! ```text
//! udp ─┐                 ┌─ engine ─┐
//! links├─► one turn of ──┼─ replica ┼──► messages between them, until there are no more
//! queue│   the owner     └─ gate ───┘        └─► udp, links, queue: once, at the end of the turn
//! admin┘
//! ```

mod accounting;
mod admin;
mod balancer_shell;
mod blocking;
mod built_in;
mod callbacks;
mod capture;
mod carrier;
mod change;
mod clock;
pub mod config;
mod connections;
mod coordination;
mod database;
pub mod directory;
mod discreet;
mod disk_room;
mod engine_core;
mod event;
mod failure;
mod flights;
mod keep_file;
mod keyring;
mod ldap;
mod link;
mod lockout;
mod log_budget;
mod media;
mod names;
mod ng;
mod notices;
mod order;
mod other_balancers;
mod own_edge;
mod own_secret;
pub mod ports;
mod private;
pub mod probe;
mod process;
mod queue;
mod refusals;
mod reread;
mod route_file;
mod runbook;
mod schema_file;
mod secret_file;
mod seldom;
pub mod serve;
mod setting;
mod sip_transport;
mod site;
mod snmp;
mod sound_file;
mod start_count;
mod status;
mod stir_certificate;
mod stir_shaken;
mod storage;
mod streams;
mod tap;
mod tap_link;
mod tap_shell;
mod tls;
mod trunks;
mod tunnel;
mod udp;
mod witness_shell;
mod xml;

pub use connector::text_file;
pub use serve::serve;
