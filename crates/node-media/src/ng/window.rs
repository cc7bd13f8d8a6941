//! Bounds the commands that are open at one relay. The others wait here, checks and ends last.
//!
//! The relay's own queue is the buffer of its socket, which holds about a hundred offers, and loses
//! probes like any other datagram. A far relay gets more places, for the commands on the line.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::{Semaphore, SemaphorePermit};

/// The places at a relay on the same machine.
pub(super) const PLACES_MIN: usize = 64;
/// The tunnel to another host has 512 sockets, which probes and the orders for the tap need too.
const PLACES_MAX: usize = 256;
/// At most so many commands of low priority are ahead of an offer. The rest wait to join the queue.
const LOW_QUEUED_MAX: usize = 16;
/// Each millisecond of the round trip adds so many places, which is 8,000 commands a second.
const PLACES_PER_MS: usize = 8;
/// The round trip is that of the quickest reply in this time, which outlasts a burst of commands.
const MEASURED_FOR: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
pub(super) enum Priority {
    Normal,
    /// Checks and ends come in thousands during a takeover, and must not hold up a new call.
    Low,
}

#[derive(Debug)]
pub(super) struct Window {
    free: Semaphore,
    low_queue: Semaphore,
    size: Mutex<Size>,
}

#[derive(Debug)]
struct Size {
    places: usize,
    quickest: Duration,
    measured_since: Instant,
}

impl Window {
    pub(super) fn new() -> Self {
        let size =
            Size { places: PLACES_MIN, quickest: Duration::MAX, measured_since: Instant::now() };
        Self {
            free: Semaphore::new(PLACES_MIN),
            low_queue: Semaphore::new(LOW_QUEUED_MAX),
            size: Mutex::new(size),
        }
    }

    pub(super) async fn enter(&self, priority: Priority) -> SemaphorePermit<'_> {
        let _queued = match priority {
            Priority::Normal => None,
            Priority::Low => self.low_queue.acquire().await.ok(),
        };
        self.free.acquire().await.expect("nothing closes the semaphore")
    }

    pub(super) fn is_full(&self) -> bool {
        self.free.available_permits() == 0
    }

    pub(super) fn note_round_trip(&self, sent_at: Instant, took: Duration) {
        let mut size = self.size.lock().unwrap_or_else(PoisonError::into_inner);
        size.quickest = size.quickest.min(took);
        if sent_at.duration_since(size.measured_since) < MEASURED_FOR {
            return;
        }
        let on_the_line = size.quickest.as_millis() as usize * PLACES_PER_MS;
        let wanted = (PLACES_MIN + on_the_line).min(PLACES_MAX);
        let places = if wanted >= size.places {
            self.free.add_permits(wanted - size.places);
            wanted
        } else {
            size.places - self.free.forget_permits(size.places - wanted)
        };
        *size = Size { places, quickest: Duration::MAX, measured_since: sent_at };
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn an_offer_passes_a_burst_of_checks() {
        let window = Window::new();
        window.free.forget_permits(PLACES_MIN);
        let mut checks: Vec<_> =
            (0..1_000).map(|_| Box::pin(window.enter(Priority::Low))).collect();
        assert!(checks.iter_mut().all(|check| check.as_mut().now_or_never().is_none()));
        let mut offer = Box::pin(window.enter(Priority::Normal));
        assert!(offer.as_mut().now_or_never().is_none());

        window.free.add_permits(LOW_QUEUED_MAX + 1);
        assert!(offer.now_or_never().is_some());
        assert!(checks.into_iter().all(|check| check.now_or_never().is_some()));
    }

    #[test]
    fn the_places_follow_the_quickest_round_trip() {
        let window = Window::new();
        let mut now = Instant::now();
        for (quickest_ms, places) in [(20, 224), (200, 256), (0, 64)] {
            window.note_round_trip(now, Duration::from_millis(quickest_ms));
            now += MEASURED_FOR;
            window.note_round_trip(now, Duration::from_secs(1));
            assert_eq!(window.free.available_permits(), places);
        }
    }
}
