//! Who may work on the offices when: each office has one job at a time, a change of the file waits
//! for all of them, and a tenant's token gets a share of the time.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike as _;
use tokio::sync::{Mutex, OwnedMutexGuard, OwnedRwLockReadGuard, OwnedRwLockWriteGuard, RwLock};

use crate::admin::Refusal;

/// The requests that were refused because their tenant's earlier ones took too long.
pub(crate) static REFUSED_BUSY: AtomicU64 = AtomicU64::new(0);

/// So much of each job is not charged, which is about what an ordinary one takes.
const FREE: Duration = Duration::from_millis(20);
/// A tenant gets one part in so many of the time.
const PARTS: u32 = 10;
/// A tenant that has rested for so long may use all of that time's share at once.
const SAVED_MAX: Duration = Duration::from_secs(20);
/// The longest pause after a job, so that a client with one request at a time is never refused.
const PAUSE_MAX: Duration = Duration::from_secs(3);
/// The longest wait for a turn. A process that passes a request on gives up after 7 s.
const WAIT_MAX: Duration = Duration::from_secs(4);

#[derive(Default)]
pub(crate) struct Turns {
    file: Arc<RwLock<()>>,
    offices: std::sync::Mutex<HashMap<String, Arc<Mutex<()>>>>,
    shares: std::sync::Mutex<HashMap<String, Arc<Mutex<Share>>>>,
}

/// The turn of one office, which lasts until this is dropped.
pub(crate) struct Turn {
    _office: OwnedMutexGuard<()>,
    _file: OwnedRwLockReadGuard<()>,
}

/// What a tenant has used of the time.
#[derive(Default)]
pub(crate) struct Share {
    /// When the tenant will have saved up [`SAVED_MAX`] again.
    rested_at: Option<Instant>,
}

impl Turns {
    /// Waits for the jobs that have begun, and holds later ones up until the guard is dropped.
    pub(crate) async fn of_file(&self) -> OwnedRwLockWriteGuard<()> {
        self.file.clone().write_owned().await
    }

    pub(crate) async fn of_office(&self, tenant: &str) -> Turn {
        let _office = self.queue_of(tenant).lock_owned().await;
        Turn { _office, _file: self.file.clone().read_owned().await }
    }

    /// Holds the jobs of an office up until the guard is dropped; `None` if one is under way.
    pub(crate) fn of_idle_office(&self, tenant: &str) -> Option<OwnedMutexGuard<()>> {
        self.queue_of(tenant).try_lock_owned().ok()
    }

    fn queue_of(&self, tenant: &str) -> Arc<Mutex<()>> {
        let mut offices = self.offices.lock().unwrap_or_else(PoisonError::into_inner);
        offices.retain(|_, queue| Arc::strong_count(queue) > 1);
        offices.entry(tenant.into()).or_default().clone()
    }

    /// Waits until a tenant may have its next job done. The operator's jobs for that tenant, and
    /// its feature codes, do not wait here.
    pub(crate) async fn share_of(&self, tenant: &str) -> Result<OwnedMutexGuard<Share>, Refusal> {
        let queue = {
            let mut shares = self.shares.lock().unwrap_or_else(PoisonError::into_inner);
            shares.entry(tenant.into()).or_default().clone()
        };
        let waiting = async {
            let share = queue.lock_owned().await;
            let pause = share.pause(Instant::now());
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
            }
            share
        };
        tokio::time::timeout(WAIT_MAX, waiting).await.map_err(|_| {
            REFUSED_BUSY.fetch_add(1, Ordering::Relaxed);
            let error = "this tenant's earlier requests take too long, so nothing was done: send \
                         one at a time";
            Refusal { status: 429, error: error.into() }
        })
    }
}

/// The processor time that this thread has used.
fn time_of_thread() -> Duration {
    let Ok(usage) = getrusage(UsageWho::RUSAGE_THREAD) else { return Duration::ZERO };
    let micros = (usage.user_time() + usage.system_time()).num_microseconds();
    Duration::from_micros(micros.unsigned_abs())
}

impl Share {
    /// Does a job on this thread, and charges its processor time. Its waits are not charged,
    /// because another tenant may have caused them.
    pub(crate) fn pay_for<T>(&mut self, job: impl FnOnce() -> T) -> T {
        let before = time_of_thread();
        let result = job();
        let used = time_of_thread().saturating_sub(before);
        let now = Instant::now();
        self.charge(now.checked_sub(used).unwrap_or(now), used);
        result
    }

    pub(crate) fn charge(&mut self, began: Instant, took: Duration) {
        let from = self.rested_at.map_or(began, |rested_at| rested_at.max(began));
        let latest = began + took + SAVED_MAX + PAUSE_MAX;
        self.rested_at = Some(latest.min(from + took.saturating_sub(FREE) * PARTS));
    }

    fn pause(&self, now: Instant) -> Duration {
        self.rested_at.unwrap_or(now).saturating_duration_since(now + SAVED_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The time that so many jobs take with their pauses, in milliseconds.
    fn time_of(jobs: u32, each_ms: u64) -> u128 {
        let start = Instant::now();
        let mut now = start;
        let mut share = Share::default();
        for _ in 0..jobs {
            now += share.pause(now);
            share.charge(now, Duration::from_millis(each_ms));
            now += Duration::from_millis(each_ms);
        }
        (now - start).as_millis()
    }

    #[tokio::test]
    async fn an_office_is_idle_only_between_its_jobs() {
        let turns = Turns::default();
        let job = turns.of_office("a.test").await;
        assert!(turns.of_idle_office("a.test").is_none());
        assert!(turns.of_idle_office("b.test").is_some());
        drop(job);
        let build = turns.of_idle_office("a.test");
        assert!(build.is_some());
        assert!(turns.of_idle_office("a.test").is_none());
    }

    #[test]
    fn only_costly_work_that_goes_on_is_slowed_down() {
        assert_eq!(time_of(10_000, 15), 150_000);
        assert_eq!(time_of(10, 200), 2_000);
        assert!((1_700_000..1_800_000).contains(&time_of(1_000, 200)));
        assert_eq!(time_of(3, 10_000), 36_000);
    }
}
