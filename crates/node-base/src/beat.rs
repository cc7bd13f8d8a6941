//! Lets the tasks of a process that poll share their wake-ups, which cost more than their work.
//!
//! Deliberately absent: a beat for the whole host. A process that polls another one would then
//! always just miss its news.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

static FIRST: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Waits for at most `every`: until a multiple of it has passed since the first beat.
pub async fn next(every: Duration) {
    let first = *FIRST;
    tokio::time::sleep_until((first + multiple_after(first.elapsed(), every)).into()).await;
}

fn multiple_after(passed: Duration, every: Duration) -> Duration {
    let beyond = u64::try_from(passed.as_nanos() % every.as_nanos()).unwrap_or_default();
    passed + every.saturating_sub(Duration::from_nanos(beyond))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tasks_meet_at_one_moment_and_none_waits_longer_than_its_interval() {
        let ms = Duration::from_millis;
        for (passed, every) in [(400, 100), (499, 100), (251, 250), (3, 500)] {
            assert_eq!(multiple_after(ms(passed), ms(every)), ms(500));
        }
    }
}
