//! What stores, services and media share when they ask another server: HTTP and LDAP clients,
//! passwords, the bound on requests in flight, and the way back to the main loop.

pub mod failure;
pub mod http;
pub mod in_flight;
pub mod ldap;
pub mod lockout;
pub mod reports;
pub mod secret_file;
