//! The life of a process from its start to its end, and the reason for that end.
//!
//! ```text
//! starts ─► serves ─SIGTERM─► waits for calls ─► leaves (closes connections, 300 ms) ─► ended
//!                             (a lone node only)
//! ```
//!
//! A second signal ends it at once.

use std::io;
use std::time::Duration;

use node_base::clock::Clock;
use node_base::manager::Manager;
use node_config::Config;
use tokio::sync::mpsc;
use vocab::Instant;

use super::signals::{self, Ending};
use super::{DRAIN_FOR, Owner};
use crate::roles::site::Census;

/// How long a lone node waits for its calls, unless configured. It is below the 90 s after which
/// systemd kills a process by default.
const DRAIN_S: u32 = 60;
/// A process that does not serve within this waits for others, which may take any time. The service
/// manager is told that it has started, because it would kill it otherwise.
const STARTED_AFTER: Duration = Duration::from_secs(45);
/// What the service manager is asked for beyond the wait for calls, to close connections and files.
const LEAVE_MAX: Duration = Duration::from_secs(10);

enum Stage {
    /// It does not serve yet; when the service manager is told all the same.
    Starts(Option<Instant>),
    Serves,
    Waits {
        until: Instant,
        census: Census,
        told: Option<usize>,
    },
    Leaves {
        until: Instant,
        reason: String,
    },
}

pub(super) struct Life {
    endings: mpsc::Receiver<Ending>,
    /// One that was received while the owner waited.
    heard: Option<Ending>,
    manager: Manager,
    /// How long calls are waited for; `None` where other processes go on with them.
    patience: Option<Duration>,
    stage: Stage,
}

impl Life {
    /// Begins to listen for signals.
    pub(super) fn begin(config: &Config) -> io::Result<Self> {
        let seconds = config.limits.drain_s.unwrap_or(DRAIN_S);
        let patience = config.stands_alone().then(|| Duration::from_secs(seconds.into()));
        Ok(Self::new(signals::listen()?, Manager::of_environment(), patience))
    }

    pub(super) fn new(
        endings: mpsc::Receiver<Ending>,
        manager: Manager,
        patience: Option<Duration>,
    ) -> Self {
        // All clocks begin at the same instant, and the owner's is started right after this one.
        let stage = Stage::Starts(Some(Clock::start().now() + STARTED_AFTER));
        Self { endings, heard: None, manager, patience, stage }
    }

    /// Completes when a signal has come, which the next [`Self::step`] obeys.
    pub(super) async fn signalled(&mut self) {
        match self.endings.recv().await {
            Some(ending) => self.heard = Some(ending),
            None => std::future::pending().await,
        }
    }

    /// When [`Self::step`] has something to do by itself.
    pub(super) fn wake_at(&self) -> Instant {
        match &self.stage {
            Stage::Starts(at) => at.unwrap_or(Instant::NEVER),
            Stage::Serves => Instant::NEVER,
            Stage::Waits { until, census, .. } => census.wake_at().min(*until),
            Stage::Leaves { until, .. } => *until,
        }
    }

    /// Follows each turn of the owner. Gives the reason when the process is to end now.
    pub(super) fn step(&mut self, now: Instant, owner: &mut impl Owner) -> Option<String> {
        if let Some(ending) = self.heard.take().or_else(|| self.endings.try_recv().ok()) {
            return self.obey(now, ending, owner);
        }
        match &mut self.stage {
            Stage::Starts(_) if owner.is_serving() => {
                self.manager.tell("READY=1\nSTATUS=serving");
                self.stage = Stage::Serves;
            }
            Stage::Starts(at) => {
                if at.take_if(|at| *at <= now).is_some() {
                    self.manager.tell("READY=1\nSTATUS=not serving: it waits for other processes");
                }
            }
            Stage::Serves => {}
            Stage::Waits { until, census, told } => {
                let counted = owner.count_calls(now, census);
                if let Some(calls) = counted.filter(|calls| *calls > 0 && Some(*calls) != *told) {
                    if told.replace(calls).is_none() {
                        tracing::info!(
                            calls,
                            seconds_max = self.patience.unwrap_or_default().as_secs(),
                            "draining: new calls get 503 until these have ended; a second signal \
                             ends the process at once"
                        );
                    }
                    self.manager.tell(&format!("STATUS=draining, calls left: {calls}"));
                }
                if counted == Some(0) {
                    self.leave(now, "SIGTERM, and no call is left".into(), owner);
                } else if *until <= now {
                    let calls = told.map_or("some".into(), |calls| calls.to_string());
                    let reason =
                        format!("SIGTERM, and `limits.drain_s` is over; calls lost: {calls}");
                    self.leave(now, reason, owner);
                }
            }
            Stage::Leaves { until, .. } if !owner.has_left() => *until = now + DRAIN_FOR,
            Stage::Leaves { until, reason } => return (*until <= now).then(|| reason.clone()),
        }
        None
    }

    fn obey(&mut self, now: Instant, ending: Ending, owner: &mut impl Owner) -> Option<String> {
        if matches!(self.stage, Stage::Waits { .. } | Stage::Leaves { .. }) {
            return Some(format!("a second signal, {}", ending.name()));
        }
        self.manager.tell("STOPPING=1");
        match self.patience.filter(|patience| ending == Ending::Terminate && !patience.is_zero()) {
            Some(patience) => {
                let extension = (patience + LEAVE_MAX).as_micros();
                self.manager.tell(&format!("EXTEND_TIMEOUT_USEC={extension}"));
                owner.refuse_new_calls();
                let census = Census::new(now);
                self.stage = Stage::Waits { until: now + patience, census, told: None };
            }
            None => self.leave(now, ending.name().into(), owner),
        }
        None
    }

    fn leave(&mut self, now: Instant, reason: String, owner: &mut impl Owner) {
        owner.drain();
        self.stage = Stage::Leaves { until: now + DRAIN_FOR, reason };
    }
}

impl Drop for Life {
    fn drop(&mut self) {
        if std::thread::panicking() {
            tracing::error!(reason = "a panic, which is a fault of Rehome", "ended");
        }
    }
}
