//! What a call exchanges with its engine and with applications: inputs, effects, questions and
//! CDRs.

pub(crate) mod cdr;
pub mod events;
pub(crate) mod input_output;
pub(crate) mod outbox;
pub(crate) mod outside;
pub(crate) mod quality;
pub(crate) mod valid;
