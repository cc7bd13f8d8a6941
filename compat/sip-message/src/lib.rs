//! All of `rehome-sip-message`, for git dependencies that name `sip-message`.

pub use published::*;
