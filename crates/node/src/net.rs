//! The sockets of a process: SIP over UDP and connections, links between processes, the DNS, HEP.

pub(crate) mod capture;
mod dscp;
pub(crate) mod flood_filter;
mod invite_filter;
pub(crate) mod link;
pub(crate) mod local_edge;
pub(crate) mod resolver;
pub(crate) mod sip_transport;
pub(crate) mod streams;
pub(crate) mod tunnel;
pub(crate) mod udp;
