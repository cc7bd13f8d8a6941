//! Signs of life of the other replicas.

use std::time::Duration;

use tier_protocol::{Delays, PeerMessage};
use vocab::{Instant, ReplicaId};

use crate::config::Pace;
use crate::context::Context;
use crate::input_output::PeerNews;
use crate::view::View;

/// Pings that must be unanswered before a replica counts as dead, however much time has passed.
/// This process may have been paused itself, and then has not been listening.
const UNANSWERED_MIN: u32 = 4;
/// Pauses in the own clock beyond so many pings mean that this process stood still.
const PINGS_MISSED_MAX: u32 = 3;

/// Another replica, as this one sees it.
#[derive(Debug)]
pub(super) struct Other {
    is_up: bool,
    /// Since when its address refuses connections, or answers as another.
    gone_since: Option<Instant>,
    replaced_at: Option<Instant>,
    /// Pings without any answer since.
    unanswered: u32,
    /// When the first of them was sent.
    silent_since: Instant,
    heard_at: Option<Instant>,
    delays: Delays,
}

impl Other {
    fn new(now: Instant) -> Self {
        Self {
            is_up: false,
            gone_since: None,
            replaced_at: None,
            unanswered: 0,
            silent_since: now,
            heard_at: None,
            delays: Delays::default(),
        }
    }

    /// Whether the replica has identified itself on a link that is still up.
    pub(super) fn is_up(&self) -> bool {
        self.is_up
    }

    /// Since when another life of its process answers at its address.
    pub(super) fn replaced_at(&self) -> Option<Instant> {
        self.replaced_at
    }

    /// Since when it is taken to be dead; `None` while it is not.
    fn dead_since(&self, pace: &Pace) -> Option<Instant> {
        if self.gone_since.is_some() {
            return self.gone_since;
        }
        let is_silent = self.unanswered >= UNANSWERED_MIN;
        is_silent.then_some(self.silent_since + pace.silent_after)
    }
}

impl View {
    /// Notes news of another replica. The caller handles the message in it, if there is one.
    pub(crate) fn hear_peer(&mut self, cx: &mut Context, replica: ReplicaId, news: &PeerNews) {
        let other = self.others.entry(replica).or_insert_with(|| Other::new(cx.now));
        match news {
            PeerNews::Up => {
                other.is_up = true;
                other.gone_since = None;
                other.replaced_at = None;
                self.note_life(cx, replica);
                self.tell_news(cx, replica);
            }
            PeerNews::Down => other.is_up = false,
            PeerNews::Gone { is_replaced } => {
                other.is_up = false;
                other.replaced_at = other.replaced_at.or(is_replaced.then_some(cx.now));
                other.gone_since.get_or_insert(cx.now);
            }
            PeerNews::Message(message) => {
                if let PeerMessage::Pong { number } = message {
                    let later_pings = u16::try_from(self.pings.saturating_sub(*number));
                    let round_trip = cx.now.since(self.pinged_at)
                        + cx.config.pace.ping_every * later_pings.unwrap_or(u16::MAX).into();
                    other.delays.note(cx.now, round_trip);
                }
                other.unanswered = 0;
                other.heard_at = Some(cx.now);
                other.gone_since = None;
                self.note_life(cx, replica);
            }
        }
    }

    pub(super) fn ping(&mut self, cx: &mut Context) {
        let (now, every) = (cx.now, cx.config.pace.ping_every);
        let passed = now.since(self.pinged_at);
        if passed < every {
            return;
        }
        let stood_still = passed > every * PINGS_MISSED_MAX;
        self.pinged_at = now;
        self.heard_all_since = match self.hears_all(cx) && !stood_still {
            true => self.heard_all_since.or(Some(now)),
            false => None,
        };
        self.pings += 1;
        let heard = self.listened_to(cx);
        self.others.retain(|replica, other| other.is_up || heard.contains(replica));
        for replica in heard {
            let other = self.others.entry(replica).or_insert_with(|| Other::new(now));
            if stood_still {
                other.unanswered = 0;
            }
            if other.unanswered == 0 {
                other.silent_since = now;
            }
            other.unanswered = other.unanswered.saturating_add(1);
            if other.is_up {
                cx.tell_peer(replica, PeerMessage::Ping { number: self.pings });
            }
        }
    }

    /// Whether another replica has answered so lately that it is not taken to be dead.
    pub(crate) fn hears(&self, cx: &Context, now: Instant, replica: ReplicaId) -> bool {
        self.was_heard(now, replica, cx.config.pace.silent_after)
    }

    /// Whether the pongs of a replica are late again and again.
    pub(super) fn is_slow(&self, now: Instant, replica: ReplicaId) -> bool {
        self.others.get(&replica).is_some_and(|other| other.delays.is_slow(now))
    }

    /// Whether a replica has answered each of the last pings at once.
    pub(super) fn is_prompt(&self, now: Instant, replica: ReplicaId) -> bool {
        let Some(other) = self.others.get(&replica) else { return false };
        other.is_up && other.unanswered <= 1 && other.delays.is_prompt(now)
    }

    pub(super) fn was_heard(&self, now: Instant, replica: ReplicaId, within: Duration) -> bool {
        let other = self.others.get(&replica).filter(|other| other.is_up);
        other.and_then(|other| other.heard_at).is_some_and(|at| now.since(at) < within)
    }

    /// Since when the replica is taken to be dead; `None` while it is not.
    pub(super) fn dead_since(&self, cx: &Context, replica: ReplicaId) -> Option<Instant> {
        self.others.get(&replica)?.dead_since(&cx.config.pace)
    }
}
