//! Files of the server: who may read them, how they are replaced, and when they are read again.

pub mod atomic;
pub mod looks;
pub mod private;
pub mod reread;
