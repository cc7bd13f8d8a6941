//! Waiting, which is done here and nowhere else: [`wait_for`] asks again until something is so.

use std::thread;
use std::time::{Duration, Instant};

/// Time between two looks at something that is waited for.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Asks `look` until it answers; fails with what was waited for after `patience`.
pub(crate) fn wait_for<T>(what: &str, patience: Duration, look: impl FnMut() -> Option<T>) -> T {
    let found = try_wait_for(patience, look);
    found.unwrap_or_else(|| panic!("waited {patience:?} in vain for {what}"))
}

/// Asks `look` until it answers or `patience` is over.
pub(crate) fn try_wait_for<T>(
    patience: Duration,
    mut look: impl FnMut() -> Option<T>,
) -> Option<T> {
    let began = Instant::now();
    loop {
        let found = look();
        if found.is_some() || began.elapsed() > patience {
            return found;
        }
        thread::sleep(LOOK_EVERY);
    }
}

/// Lets time pass that is part of the scenario.
pub(crate) fn let_pass(time: Duration) {
    thread::sleep(time);
}

/// Asks `is_so` until it says yes; fails with what was waited for after `patience`.
pub(crate) fn wait_until(what: &str, patience: Duration, mut is_so: impl FnMut() -> bool) {
    wait_for(what, patience, || is_so().then_some(()));
}
