//! What the process and the commands need to reach other servers: TCP to any address of a name, the
//! HTTP client, and the files of credentials. Both also read spreadsheets here.
//!
//! Whom to trust over TLS, how long to wait and when to repeat a request are left to the callers,
//! because each of them has other rules.

pub mod encoding;
pub mod http;
pub mod local_token;
pub mod sheet;
pub mod staggered;
pub mod tcp;
pub mod text_file;
