//! Engines with a replica behind them, joined by function calls, and scripted user agents.
//!
//! One file per subject; `world` moves messages and time, `ua` speaks SIP.

mod accounting;
mod admission;
mod away;
mod basic;
mod bounds;
mod cached;
mod doubt;
mod early;
mod flows;
mod forked;
mod inbox;
mod leases;
mod limits;
mod missing;
mod next_hops;
mod numbers;
mod order;
mod outside;
mod overload;
mod poison;
mod policy;
mod protection;
mod quarantine;
mod refused;
mod registrations;
mod replaced;
mod resources;
mod resume;
mod shared;
mod storm;
mod terminations;
mod torture;
mod transfer;
mod trunks;
mod ua;
mod unlocks;
mod waking;
mod world;
