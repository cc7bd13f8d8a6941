//! The order to read files again, which SIGHUP gives.
//!
//! Users and certificates are read again by themselves when their files look changed. The number of
//! orders is part of that look, so an order also finds a change that a file system has hidden.

use std::sync::atomic::{AtomicU64, Ordering};

static ORDERS: AtomicU64 = AtomicU64::new(0);

/// Lets every watched file look changed.
pub(crate) fn order() {
    ORDERS.fetch_add(1, Ordering::Relaxed);
}

/// How many orders were given so far.
pub(crate) fn orders() -> u64 {
    ORDERS.load(Ordering::Relaxed)
}
