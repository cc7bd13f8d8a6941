//! What all parts of a process take from the machine: clocks, files, the log, the secret of the
//! sites, and the formats XML, WAV, MP3 and M4A.
//!
//! This crate knows neither the configuration nor any core.

pub mod allowed;
pub mod audio_file;
pub mod beat;
pub mod clock;
pub mod espeak;
pub mod files;
pub mod keyring;
pub mod log;
pub mod manager;
pub mod moved;
pub mod mtu;
pub mod usage;
pub mod words;
pub mod xml;
