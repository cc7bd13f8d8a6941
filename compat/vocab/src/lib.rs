//! All of `rehome-vocab`, for git dependencies that name `vocab`.

pub use published::*;
