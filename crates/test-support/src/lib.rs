//! What the tests of several crates share: real servers, certificates, faulty disks and RTP.
//!
//! This crate knows nothing of Rehome, so any crate's tests may use it. Authors of applications use
//! `testkit` instead.

#![allow(missing_docs, reason = "it is not published, and most names say all")]

pub mod certificates;
pub mod child;
pub mod disk;
pub mod rtp;
pub mod scratch;
pub mod servers;
