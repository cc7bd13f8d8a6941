//! Drives the servers that carry RTP: rtpengine as the relay, and the media agent (the *tap*) with
//! its mixers.
//!
//! What a call wants of them is decided in `call`, and which relay lives in `host::relays`.

mod ng;
mod pieces;
mod player;
mod prompts;
mod reception;
pub mod relays;
pub mod tap;
mod tap_protocol;
