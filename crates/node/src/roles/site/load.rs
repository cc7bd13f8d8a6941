//! Measures what this process uses of its machine. The host adds up the load of the site.

use std::collections::VecDeque;
use std::time::Duration;

use host::{CORE, Input};
use node_base::usage::Machine;
use tier_protocol::{Load, Share};
use vocab::Instant;

use super::Site;

const MEASURE_EVERY: Duration = Duration::from_secs(1);
/// CPU time and the pace of calls are averages over so many measurements.
const SAMPLES: usize = 30;

/// The measurements of this process.
#[derive(Debug, Default)]
pub(super) struct Meter {
    machine: Option<Machine>,
    /// When, the CPU time so far of all threads and of the busiest, and the calls so far.
    samples: VecDeque<(Instant, [Duration; 2], u64)>,
    wake_at: Instant,
}

impl Meter {
    pub(super) fn wake_at(&self) -> Instant {
        self.wake_at
    }

    /// What the process uses. `calls`: those that its engine has set up so far.
    fn measure(&mut self, now: Instant, calls: u64, engine_threads: u64) -> Load {
        let machine = *self.machine.get_or_insert_with(Machine::read);
        let busiest = (engine_threads > 0).then(node_base::usage::busiest_thread_time).flatten();
        let cpu = [node_base::usage::cpu_time(), busiest].map(Option::unwrap_or_default);
        if self.samples.len() > SAMPLES {
            self.samples.pop_front();
        }
        self.samples.push_back((now, cpu, calls));
        let (since, cpu_before, calls_before) = self.samples[0];
        let passed_ms = (now.since(since).as_millis() as u64).max(1);
        let [used, busiest] =
            [0, 1].map(|at| cpu[at].saturating_sub(cpu_before[at]).as_micros() as u64 / passed_ms);
        // Each thread of a pool has a core, and the busiest one bounds the process.
        let pool = |threads| Share { used: busiest * threads, room: CORE * threads };
        let resident = node_base::usage::resident_bytes();
        Load {
            machine: machine.id,
            engines: pool(engine_threads + engine_threads.min(1)),
            primaries: pool(engine_threads.min(1)),
            cpu: Share { used, room: machine.cores * CORE },
            memory: Share { used: resident, room: resident + machine.free_bytes(resident) },
            calls_per_hour: calls.saturating_sub(calls_before) * 3_600_000 / passed_ms,
            ..Load::default()
        }
    }
}

impl Site {
    /// Measures, when it is time to.
    pub(super) fn measure(&mut self, now: Instant) {
        if self.meter.wake_at > now {
            return;
        }
        if self.host.tier().is_some() && self.config.sites.is_none() {
            self.meter.wake_at = Instant::NEVER;
            return;
        }
        self.meter.wake_at = now + MEASURE_EVERY;
        self.watch_protection(now);
        let answers = self.core().map(|core| core.stats().answers);
        let calls = answers.map(|answers| answers.by_time().map(|(_, calls)| calls).sum());
        let mut load = self.meter.measure(
            now,
            calls.unwrap_or(0),
            node_config::cores::engine_threads(&self.config) as u64,
        );
        if let Some(media) = self.engine.as_ref().and_then(|it| it.responders.media.as_ref()) {
            load.relays = media.loads();
        }
        self.host.handle_input(now, Input::Measured(Box::new(load)));
        self.run(now);
    }
}
