//! Times the callbacks of applications, and gives their log lines the application and the call.
//!
//! Deliberately absent: a way to end a callback. A thread cannot be stopped safely from outside, so
//! one that hangs is left behind (`engine_core`).

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A callback that takes this long is named in the log.
const SLOW: Duration = Duration::from_millis(500);
/// Threads that may hang in callbacks of one application. At this number its callbacks fail at
/// once, and the other applications go on.
const ABANDONED_MAX: u64 = 16;
/// Of the time between two looks at a callback no more than this counts against it: in a longer gap
/// the whole process stood still.
const GAP_MAX: Duration = Duration::from_millis(500);

/// What is known of the callbacks of one application.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Figures {
    /// Callbacks that have returned.
    pub(crate) count: u64,
    /// The time that they took.
    pub(crate) total: Duration,
    /// The longest time of one, even if it still runs.
    pub(crate) slowest: Duration,
    /// Slow ones, counted while they run.
    pub(crate) slow: u64,
    /// Those over which an engine was given up.
    pub(crate) stuck: u64,
    /// Of them, those that have not returned yet.
    pub(crate) abandoned: u64,
}

/// The figures of all applications of the process.
#[derive(Clone, Default)]
pub(crate) struct Callbacks(Arc<Mutex<BTreeMap<String, Figures>>>);

/// Watches the callbacks of one engine.
pub(crate) struct Stopwatch {
    callbacks: Callbacks,
    running: Mutex<Running>,
}

/// The callback that runs, or that ran last.
#[derive(Default)]
struct Running {
    application: String,
    call: String,
    /// `None` when it has returned.
    since: Option<Instant>,
    /// For how long it had run at the last look.
    seen: Duration,
    /// How much of that counts against it.
    counted: Duration,
    /// Its engine was given up.
    is_abandoned: bool,
}

/// No callback runs under a lock, and no panic leaves half a change behind one.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Callbacks {
    /// The figures by the names of the applications.
    pub(crate) fn figures(&self) -> BTreeMap<String, Figures> {
        lock(&self.0).clone()
    }

    /// A watch for one more engine.
    pub(crate) fn stopwatch(&self) -> Arc<Stopwatch> {
        Arc::new(Stopwatch { callbacks: self.clone(), running: Mutex::default() })
    }

    fn with<T>(&self, application: &str, change: impl FnOnce(&mut Figures) -> T) -> T {
        let mut all = lock(&self.0);
        match all.get_mut(application) {
            Some(figures) => change(figures),
            None => change(all.entry(application.to_owned()).or_default()),
        }
    }
}

impl Stopwatch {
    /// Looks at the callback that runs, from another thread. If it has run for `limit`, its engine
    /// is to be given up, and the result says why.
    pub(crate) fn look(&self, limit: Duration) -> Option<String> {
        let mut running = lock(&self.running);
        let took = running.since.filter(|_| !running.is_abandoned)?.elapsed();
        self.note_time(&mut running, took);
        if running.counted < limit {
            return None;
        }
        running.is_abandoned = true;
        let Running { application, call, .. } = &*running;
        let abandoned = self.callbacks.with(application, |figures| {
            figures.stuck += 1;
            figures.abandoned += 1;
            figures.abandoned
        });
        tracing::error!(%application, %call, ?took, "a callback hangs: another engine is started");
        if abandoned >= ABANDONED_MAX {
            tracing::error!(
                %application,
                abandoned,
                "too many callbacks hang: the calls of this application fail until one returns; \
                 mend it and start the process again"
            );
        }
        Some(format!("a callback of `{application}` did not return within {limit:?}"))
    }

    fn note_time(&self, running: &mut Running, took: Duration) {
        let turns_slow = running.seen < SLOW && took >= SLOW;
        running.counted += took.saturating_sub(running.seen).min(GAP_MAX);
        running.seen = took;
        let Running { application, call, .. } = &*running;
        self.callbacks.with(application, |figures| {
            figures.slowest = figures.slowest.max(took);
            figures.slow += u64::from(turns_slow);
        });
        if turns_slow {
            tracing::warn!(
                %application,
                %call,
                ?took,
                "a callback is slow, and other calls wait: ask a service for what takes time"
            );
        }
    }

    /// Notes that a callback begins, or says why it must not.
    fn begin(&self, application: &str, call: &dyn fmt::Display) -> Result<(), String> {
        let mut running = lock(&self.running);
        if running.is_abandoned {
            return Err("the engine was given up".into());
        }
        if self.callbacks.with(application, |figures| figures.abandoned) >= ABANDONED_MAX {
            return Err(format!("{ABANDONED_MAX} callbacks of `{application}` hang"));
        }
        application.clone_into(&mut running.application);
        running.call.clear();
        write!(running.call, "{call}").map_err(|error| error.to_string())?;
        running.since = Some(Instant::now());
        (running.seen, running.counted) = (Duration::ZERO, Duration::ZERO);
        Ok(())
    }

    fn end(&self) {
        let mut running = lock(&self.running);
        let Some(took) = running.since.take().map(|since| since.elapsed()) else { return };
        self.note_time(&mut running, took);
        self.callbacks.with(&running.application, |figures| {
            figures.count += 1;
            figures.total += took;
            figures.abandoned -= u64::from(running.is_abandoned);
        });
    }
}

impl call::Watch for Stopwatch {
    fn around(&self, application: &str, call: &dyn fmt::Display, callback: &mut dyn FnMut()) {
        if let Err(why) = self.begin(application, call) {
            // To the engine it is a callback that panicked.
            resume_unwind(Box::new(why));
        }
        // At this level the span is there for whichever lines the filter lets through.
        let span = tracing::error_span!("callback", %application, %call);
        let ran = catch_unwind(AssertUnwindSafe(|| span.in_scope(callback)));
        self.end();
        if let Err(panic) = ran {
            resume_unwind(panic);
        }
    }
}

#[cfg(test)]
mod tests;
