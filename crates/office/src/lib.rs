//! An office as data (decision 58): objects in the directory, and the one way to change them.
//!
//! ```text
//! API, commands ─► Edit ─► change ─► Ledger ◄─ merge ─► the ledgers of the other hosts
//!                            │         │
//!                          Judge    Office::read ─► what an engine is told of one tenant
//! ```
//!
//! The caller runs each function in one transaction of its [`Ledger`].
//!
//! Deliberately absent: the fields of each kind and what they mean. They are the keys of the
//! configuration file, so the [`Judge`] checks an object with the code that checks a file.

pub mod call_back;
mod change;
mod claims;
pub mod destination;
mod erasure;
pub mod history;
mod kind;
mod ledger;
pub mod life;
mod object;
mod refusal;
pub mod succession;
pub mod switch;
pub mod tombstones;

pub use change::{Base, EDITS_MAX, Edit, Judge, Order, Proposal, Step, Verb, change};
pub use claims::{Claim, Claims};
pub use erasure::{begin_life, erase, erase_earlier, forget_erased, merge};
pub use kind::{Address, Fields, Kind, OPERATOR};
pub use ledger::{Ledger, USER};
pub use object::{News, Object, Office};
pub use refusal::{Cause, Mistake, Refusal};
