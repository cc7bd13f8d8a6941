//! An office as data (decision 58): its entries, wherever they are kept, and how they are changed.
//!
//! ```text
//!                   ┌─► file::Edit ─► the file ─┐
//! Edit ─► placing ──┤                           ├─► Model ─► lists, and what an engine is told
//!                   └─► change ─────► Ledger ───┘
//!                         │             ▲
//!                       Judge           └─ merge ─► the ledgers of the other hosts
//! ```
//!
//! The caller runs each function in one transaction of its [`Ledger`].
//!
//! Deliberately absent: the fields of each kind and what they mean. They are the keys of the
//! configuration file, so the [`Judge`] checks an object with the code that checks a file.

pub mod adoption;
mod ancestry;
pub mod call_back;
mod change;
mod claims;
pub mod destination;
pub mod dial_plan;
mod erasure;
pub mod file;
pub mod history;
mod kind;
mod ledger;
pub mod life;
mod model;
pub mod notes;
mod object;
pub mod placing;
mod refusal;
mod safeguards;
pub mod succession;
pub mod switch;
pub mod token;
pub mod tombstones;
pub mod typing;
pub mod undo;

pub use change::{
    Base, Comeback, EDITS_MAX, Edit, Judge, Order, Prepared, Proposal, Step, Verb, change, prepare,
};
pub use claims::{Claim, Claims};
pub use erasure::{begin_life, erase, erase_earlier, forget_erased, merge};
pub use kind::{Address, Fields, Kind, OPERATOR};
pub use ledger::{Ledger, USER};
pub use model::{Entry, Model, Source};
pub use object::{News, Object, Office};
pub use refusal::{Cause, Mistake, Refusal};
