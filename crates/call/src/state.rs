//! What a call stores: the types of all its parts, and the changes that send nothing.
//!
//! `crossing` is what another site needs to resume the call. `local` is what only this site needs:
//! transactions and the bytes they may send again.

pub(crate) mod binding;
pub(crate) mod call;
pub(crate) mod chain;
pub(crate) mod client_transaction;
pub(crate) mod crossing;
pub(crate) mod early;
mod emergency;
pub(crate) mod flow_recovery;
pub(crate) mod journal;
pub(crate) mod legs;
pub(crate) mod lingering;
pub(crate) mod local;
pub(crate) mod media;
pub(crate) mod meter;
pub(crate) mod news;
pub(crate) mod next_hop;
pub(crate) mod prack;
pub(crate) mod proxy;
pub(crate) mod resource;
pub(crate) mod server_transaction;
pub(crate) mod servlet;
pub(crate) mod session_timers;
pub(crate) mod subscription;
pub(crate) mod trunk;

/// Gives a list room for its usual number of items, before one is added. By itself it would take
/// room for four, and legs and transactions have hundreds of bytes each.
pub(crate) fn reserve_usual<T>(list: &mut Vec<T>, usual: usize) {
    list.reserve_exact(usual.saturating_sub(list.len()));
}
