//! All of `rehome-servlet`, for git dependencies that name `servlet`.

pub use published::*;
