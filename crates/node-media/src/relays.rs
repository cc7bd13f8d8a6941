//! Carries the orders of calls to relays, and watches the relays.
//!
//! Like a port, this keeps nothing of a call and may drop any order: the call repeats it. When a
//! relay dies, its calls are only nudged. Each then asks for its session, and moves by itself.
//!
//! ```text
//! Output::Ask ─► admitted? ─► a task ─► relays ─┬─ rtpengine ─┬─► Report::Replied
//!                (flights)                      └─ its tap ───┘
//! a watch for each relay ─► dead, back, restarted or a timeout ─► Report::Nudge
//! ```

pub mod beside;
mod client;
mod deletion;
mod guard;
mod lone;
mod new_port;
mod own_keys;
mod playing;
mod pool;
mod readings;
mod session;
mod sound_check;
pub mod trial;
mod watch;

use std::sync::Arc;
use std::time::{Duration, Instant};

use admin_api::{PortStatus, StatusReply};
use call::media::order::{Order, SILENCE, Task};
use call::{Question, Replied, Whom};
use host::relays::{COUNT_EVERY, Found, PAUSE, RelayLoad, Usage};
use node_base::clock::Clock;
use node_base::log::limiter::LogLimiter;
use node_clients::failure::Failure;
use node_clients::in_flight::InFlight;
use node_clients::reports::{Report, Reports};
use node_config::Config;
use node_stores::objects::Storage;
use tokio::runtime::Handle;

use crate::prompts::Sounds;
use client::{Relay, Statistics};
use guard::Guard;
use pool::Relays;
use watch::Watch;

/// The kinds of orders, and how many of each may be on their way. Callers who are waited for to
/// press a key, and slow downloads, must not keep a new call from its session.
const LANES: [(&str, usize); 7] = [
    ("sessions", 4_096),
    ("ends", 4_096),
    ("sounds", 64),
    ("taps", 256),
    ("digits", 4_096),
    ("checks", 4_096),
    ("prefetches", 64),
];
/// An order is dropped after this, so that the call's repetition gets a new attempt.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// The relays of an engine.
pub struct Media {
    relays: Relays,
    lanes: [Arc<InFlight>; LANES.len()],
    runtime: Handle,
    events: Reports,
    silent_log: LogLimiter,
    rejected_log: LogLimiter,
}

/// Whether a question is for [`Media::ask`].
pub fn is_order(question: &Question) -> bool {
    matches!(&question.whom, Whom::Service { service, .. } if service == call::media::SERVICE)
}

impl Media {
    /// Begins to watch the relays of a checked configuration, on the current runtime.
    pub fn open(config: &Config, events: &Reports) -> Result<Option<Arc<Self>>, String> {
        let Some(section) = &config.media else { return Ok(None) };
        let all = section.relays.iter().map(Relay::new).collect::<Result<_, _>>()?;
        let sounds = Sounds::new(Some(section), Storage::of(config)?);
        let taps = crate::tap_protocol::open(config, events);
        let known = node_config::cores::relays(config);
        let own_tap = config.tap.as_ref().map(|tap| tap.listen);
        let clock = Clock::start();
        let health = host::relays::Relays::new(clock.now(), config.site.id, known).into();
        let media = Arc::new(Self {
            relays: Relays { clock, health, all, guard: Guard::of(config), sounds, taps, own_tap },
            lanes: LANES.map(|(_, max)| Arc::new(InFlight::new(max))),
            runtime: Handle::current(),
            events: events.clone(),
            silent_log: LogLimiter::default(),
            rejected_log: LogLimiter::default(),
        });
        let dead_after = Duration::from_millis(section.dead_after_ms.into());
        for index in 0..section.relays.len() {
            tokio::spawn(media.clone().watch(index, dead_after));
            tokio::spawn(media.clone().watch_statistics(index));
        }
        Ok(Some(media))
    }

    async fn watch(self: Arc<Self>, index: usize, dead_after: Duration) {
        let relay = &self.relays.all[index];
        let mut watch = Watch::new(relay.ng.clone(), dead_after);
        loop {
            let found = watch.probe().await;
            if found != Found::Alive {
                relay.deletion.forget_version();
            }
            let nudged = self.relays.health().note(self.relays.clock.now(), index, found);
            if found != Found::Nothing {
                relay.probes.send_replace(());
            }
            match nudged {
                Some(label) if self.events.send(Report::Nudge(label)).await.is_err() => return,
                Some(_) => {}
                None if found == Found::Alive => node_base::beat::next(PAUSE).await,
                None => tokio::time::sleep(PAUSE).await,
            }
        }
    }

    /// Reads how full a relay is, and its timeouts: rtpengine ends a session that has had no packet
    /// for a minute, and tells nobody.
    async fn watch_statistics(self: Arc<Self>, index: usize) {
        let (relays, mut is_told) = (&self.relays, false);
        let tap = relays.taps.get(&relays.all[index].config.name);
        let mut cores = None;
        while !self.events.is_closed() {
            tokio::time::sleep(COUNT_EVERY).await;
            if let Some(tap) = tap
                && let Ok(pulse) = tap.pulse().await
            {
                cores = pulse.cores;
            }
            match relays.all[index].statistics().await {
                Ok(Statistics { timeouts: count, usage }) => {
                    if let Some(usage) = usage {
                        relays.health().note_usage(index, Usage { cores, ..usage });
                    }
                    is_told = false;
                    let nudged = relays.health().note_timeouts(relays.clock.now(), index, count);
                    if let Some(label) = nudged {
                        self.events.send(Report::Nudge(label)).await.ok();
                    }
                }
                Err(_) if is_told || relays.health().is_dead(index) => {}
                Err(why) => {
                    is_told = true;
                    let relay = &relays.all[index].config.name;
                    tracing::warn!(relay, %why, "the timeouts of a relay cannot be read");
                }
            }
        }
    }

    /// Takes the advice of the edges. Gives the labels of the calls that have to move.
    pub fn advise(&self, advice: &host::relays::Advice) -> Vec<vocab::Label> {
        let labels = self.relays.health().advise(self.relays.clock.now(), advice);
        for relay in &self.relays.all {
            relay.probes.send_replace(());
        }
        labels
    }

    /// What the usable relays carry.
    pub fn loads(&self) -> Vec<RelayLoad> {
        self.relays.health().loads()
    }

    /// Whether this engine reaches no relay that works, although the edges know of one.
    pub fn is_stranded(&self) -> bool {
        self.relays.health().is_stranded()
    }

    /// The names of the relays that are given up, if those have changed.
    pub fn changed_losses(&self) -> Option<Vec<String>> {
        self.relays.health().changed_losses(self.relays.clock.now())
    }

    /// Whether orders queue for a living relay. Those for a dead one must not delay its calls.
    pub fn is_congested(&self) -> bool {
        let mut relays = self.relays.all.iter().enumerate();
        relays.any(|(index, it)| it.ng.is_congested() && !self.relays.health().is_dead(index))
    }

    /// Sends an order on its way, or drops it. It never waits.
    pub fn ask(self: &Arc<Self>, question: Box<Question>) {
        // An order of a later version waits for an engine that knows it.
        let order: Order = match serde_json::from_slice(&question.body) {
            Ok(order) => order,
            Err(error) => return self.log(&question, "", &Failure::Silent(error.to_string())),
        };
        if let Some(relay) = self.relays.all.iter().find(|it| it.config.name == order.relay) {
            relay.silent_calls.note(Instant::now(), &order);
        }
        let Ok(flight) = self.lane(&order).admit(question.id, false) else { return };
        let media = self.clone();
        self.runtime.spawn(async move {
            let carried = tokio::time::timeout(WAIT_MAX, media.relays.carry(question.id, &order));
            let Ok(outcome) = carried.await else { return flight.count(None) };
            let result = match outcome {
                Ok(done) => serde_json::to_vec(&done).ok().map(|json| Ok(json.into())),
                // Nobody has pressed a key.
                Err(Failure::Silent(_)) if matches!(order.task, Task::Digits { .. }) => None,
                Err(failure) => {
                    media.log(&question, &order.relay, &failure);
                    matches!(failure, Failure::Rejected(_)).then(|| Err(failure.to_string()))
                }
            };
            flight.count(result.as_ref());
            let Some(result) = result else { return };
            let replied = Replied { id: question.id, result, affinity: None };
            // It fails only while the process ends.
            media.events.send(Report::Replied { key: question.key, replied }).await.ok();
        });
    }

    fn lane(&self, order: &Order) -> &Arc<InFlight> {
        let [sessions, ends, sounds, taps, digits, checks, prefetches] = &self.lanes;
        match &order.task {
            Task::Check if order.sound_check.is_some() => checks,
            Task::Count => checks,
            Task::Check if order.verb.as_ref().is_some_and(|it| it.next_text.is_some()) => {
                prefetches
            }
            Task::Offer { .. }
            | Task::Answer { .. }
            | Task::Meet { .. }
            | Task::Greet { .. }
            | Task::Check
            | Task::Hide { .. }
            | Task::Relearn
            | Task::Block
            | Task::Hush => sessions,
            Task::Play { sound, .. } if sound == SILENCE => sessions,
            Task::Play { .. } => sounds,
            Task::Delete => ends,
            Task::Record { .. }
            | Task::Keep { .. }
            | Task::Copy { .. }
            | Task::Keys { .. }
            | Task::Press { .. }
            | Task::Overhear { .. }
            | Task::Uncopy
            | Task::Join { .. }
            | Task::Leave => taps,
            Task::Digits { .. } => digits,
        }
    }

    fn log(&self, question: &Question, relay: &str, failure: &Failure) {
        let (log, what, why) = match failure {
            Failure::Silent(why) => (&self.silent_log, "gets no reply", why),
            Failure::Rejected(why) => (&self.rejected_log, "is rejected", why),
        };
        if let Some(left_out) = log.admit() {
            let why = node_base::log::redaction::text(why);
            tracing::warn!(call = %question.call, relay, ?why, left_out, "a media order {what}");
        }
    }

    /// Adds the relays, and what became of orders.
    pub fn report(&self, status: &mut StatusReply) {
        status.relays = self.relays.health().status(self.relays.clock.now());
        for (shown, relay) in status.relays.iter_mut().zip(&self.relays.all) {
            shown.silent_calls = relay.silent_calls.count(Instant::now());
        }
        status.counters.extend(self.relays.guard.counters());
        for ((name, _), lane) in LANES.into_iter().zip(&self.lanes) {
            status.ports.push(PortStatus {
                kind: "media".into(),
                name: name.into(),
                ..lane.status()
            });
        }
    }
}

#[cfg(test)]
mod tests;
