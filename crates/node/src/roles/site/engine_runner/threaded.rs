//! The owner's side of an engine that runs on a thread of its own. It renews the call's lock while
//! a step is slow, and replaces an engine that hangs in a callback.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use call::Heard;
use engine::{Input, Output, Reason, Standby, Stats};
use node_base::clock::Clock;
use vocab::{CallKey, Instant, LockToken};

use super::mailbox::Mailbox;
use crate::roles::site::callbacks::{Callbacks, Stopwatch, lock};

/// Time between two looks at the thread.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Time after which a thread is asked for again that the system refused.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// As much as the main thread usually has.
const STACK_BYTES: usize = 8 << 20;

pub(crate) struct Apart {
    clock: Clock,
    standby: Standby,
    mailbox: Arc<Mailbox>,
    callbacks: Callbacks,
    callback_max: Duration,
    lease: Duration,
    /// `None` while the system refuses another thread.
    worker: Option<Worker>,
    outputs: VecDeque<Output>,
    look_at: Instant,
    /// Inputs for which the mailbox had no room.
    dropped: u64,
    /// How long the datagrams that are posted have waited for the owner.
    waited: Duration,
}

/// The thread of the engine that serves.
struct Worker {
    thread: JoinHandle<()>,
    stopwatch: Arc<Stopwatch>,
    /// The call that it steps at this moment, and its lock.
    stepping: Arc<Mutex<Option<(CallKey, LockToken)>>>,
}

impl Apart {
    pub(super) fn start(
        clock: Clock,
        config: engine::Config,
        (callbacks, callback_max): (&Callbacks, Duration),
        owner: &Arc<tokio::sync::Notify>,
    ) -> io::Result<Self> {
        let mut apart = Self {
            clock,
            lease: config.limits.lock_lease,
            standby: Standby::new(config),
            mailbox: Arc::new(Mailbox::new(Arc::clone(owner))),
            callbacks: callbacks.clone(),
            callback_max,
            worker: None,
            outputs: VecDeque::new(),
            look_at: clock.now(),
            dropped: 0,
            waited: Duration::ZERO,
        };
        apart.start_engine()?;
        Ok(apart)
    }

    pub(super) fn mailbox(&self) -> &Mailbox {
        &self.mailbox
    }

    pub(super) fn stats(&self) -> Stats {
        let (mut stats, _) = self.mailbox.counters();
        stats.dropped_overload += self.dropped;
        stats
    }

    fn look(&mut self, now: Instant) {
        self.look_at = now + LOOK_EVERY;
        if let Some(worker) = &self.worker {
            // That is a defect of Rehome, which ends the process as it would on the owner's thread.
            assert!(!worker.thread.is_finished(), "the engine panicked outside a step");
            // While this is held the thread cannot go on to another call.
            let stepping = lock(&worker.stepping);
            if let Some((key, token)) = *stepping {
                self.outputs.extend(self.standby.renew(key, token));
            }
            let Some(what) = worker.stopwatch.look(self.callback_max) else { return };
            self.mailbox.dismiss();
            if let Some((key, token)) = *stepping {
                self.outputs.extend(self.standby.strike(key, token, &what));
            } else {
                self.mailbox.bar_last_datagram();
            }
        }
        self.worker = None;
        if let Err(error) = self.start_engine() {
            tracing::error!(%error, "no thread for an engine: calls wait until there is one");
            self.look_at = now + RETRY_AFTER;
        }
    }

    fn start_engine(&mut self) -> io::Result<()> {
        let (clock, lease, mailbox) = (self.clock, self.lease, Arc::clone(&self.mailbox));
        let number = mailbox.dismiss();
        let (stopwatch, stepping) = (self.callbacks.stopwatch(), Arc::new(Mutex::new(None)));
        let noted = Arc::clone(&stepping);
        let on_step = Box::new(move |step| *lock(&noted) = step);
        let engine = self.standby.engine(stopwatch.clone(), on_step, mailbox.counters());
        let thread = std::thread::Builder::new()
            .name("engine".into())
            .stack_size(STACK_BYTES)
            .spawn(move || mailbox.serve(number, engine, clock, lease))?;
        self.worker = Some(Worker { thread, stopwatch, stepping });
        Ok(())
    }
}

impl host::EngineCore for Apart {
    fn handle_input(&mut self, now: Instant, input: Input) {
        // The thread wakes its engine by itself.
        if let Input::Wake = input {
            self.mailbox.fetch_outputs(&mut self.outputs);
            if now >= self.look_at {
                self.look(now);
            }
            return;
        }
        // The thread tells its engine the whole wait, with that in the mailbox.
        if let Input::Waited(time) = input {
            self.waited = time;
            return;
        }
        self.standby.note(now, &input);
        let came_at = if let Input::Datagram { .. } = input { now - self.waited } else { now };
        let refused = self.mailbox.post(came_at, input);
        self.dropped += u64::from(refused.is_some());
        if let Some(Input::Told(told)) = refused {
            self.outputs.push_back(Output::Heard { ticket: told.ticket, heard: Heard::NotNow });
        }
    }

    fn poll_output(&mut self) -> Output {
        self.outputs.pop_front().unwrap_or(Output::WakeAt(self.look_at, Reason::Store))
    }

    fn has_outputs(&self) -> bool {
        self.mailbox.has_outputs()
    }
}

impl Drop for Apart {
    fn drop(&mut self) {
        self.mailbox.dismiss();
    }
}
