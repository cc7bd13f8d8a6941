//! Files of the server: who may read them, how they are locked and replaced, and when they are read
//! again.

pub mod atomic;
pub mod lock;
pub mod looks;
pub mod private;
pub mod reread;
