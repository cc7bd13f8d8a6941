//! The shell of each role, which drives its core with real sockets, disks and clocks.

pub(crate) mod balancer;
pub(crate) mod fitness;
pub(crate) mod site;
pub(crate) mod status;
pub(crate) mod tap;
pub(crate) mod witness;
