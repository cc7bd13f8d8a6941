//! The order to read files again, which SIGHUP gives.
//!
//! Users and certificates are read again without an order when their files appear to have changed.
//! The check for a change also compares the number of orders so far, so an order causes a reading
//! even if the file system shows no change.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Notify;

static ORDERS: AtomicU64 = AtomicU64::new(0);
static ORDERED: Notify = Notify::const_new();

/// Has the configuration read again, and every watched file.
pub fn order() {
    look_again();
    ORDERED.notify_one();
}

/// Completes after an order, also one that was given before this call. One task waits here.
pub async fn ordered() {
    ORDERED.notified().await;
}

/// Lets every watched file look changed.
pub fn look_again() {
    ORDERS.fetch_add(1, Ordering::Relaxed);
}

/// How many orders were given so far.
pub fn orders() -> u64 {
    ORDERS.load(Ordering::Relaxed)
}
