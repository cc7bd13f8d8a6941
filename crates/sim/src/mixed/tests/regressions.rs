//! Rare sequences of faults that once did harm, each written out as a scenario with its story.
//!
//! `scenario`, `parties` and `story` are the vocabulary. The other modules hold the scenarios.
//! A scenario named `known_fault_…` expects its complaint, so it fails once the fault is mended.

mod bills;
mod disks;
mod false_starts;
mod parties;
mod pauses;
mod restarts;
mod scenario;
mod splits;
mod story;
