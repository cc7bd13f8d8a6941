//! Holds back messages that only the current gatekeeper may send, until that role is confirmed.
//!
//! A gatekeeper may have been replaced without knowing it, and its successor may not have read the
//! whole queue yet. If the old gatekeeper acknowledged a batch then, the sender would remove its
//! marks; should the sender die, an older copy could wake here. The same could happen to a call
//! whose existence it denied. So the gatekeeper first has its replica ask the other replicas of the
//! view: no other process can be the gatekeeper while that view is valid.
//!
//! ```text
//!    new ─► Waiting ──nothing is asked──► Asked ──confirmed──► sent
//!              ▲                             │
//!              └──── not confirmed: again ───┴── for too long: refused, or to be asked later
//! ```
//! One question is open at a time, and its answer covers all messages that waited when it was
//! asked. So a gate under load asks no more often than an idle one. A site of one process asks
//! nobody.

use std::time::Duration;

use tier_protocol::{GateMessage, KeysetEntry, PullAnswer, SiteMessage};
use vocab::{CallKey, EngineId, Instant, PartitionId, SiteId};

use crate::Gate;
use tier_protocol::SiteInput;

/// Messages that wait at a time.
const HELD_MAX: usize = 16_384;
/// How long a message waits for the confirmation. A view that loses a member changes sooner than
/// this.
const WAIT: Duration = Duration::from_secs(4);
/// The replica answers within this time, unless its process has restarted.
const ANSWER_WAIT: Duration = Duration::from_secs(2);

/// What is said to another site if this process is still the gatekeeper.
#[derive(Debug)]
pub(super) enum Held {
    /// A batch is on the queue.
    Stored { id: u64, partition: PartitionId },
    /// A partition's answer to a pull, which relied on this gate's knowledge of the queue.
    Pulled { key: CallKey, ask: u64, answer: Box<PullAnswer> },
    /// A page of the keyset, which relied on the same knowledge.
    Page { entries: Vec<KeysetEntry>, next: Option<CallKey> },
}

/// The receiver of a message that is held back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum To {
    Site(SiteId),
    /// An engine of this site, for its turn: what other sites hold.
    Engine(EngineId, u64),
}

#[derive(Debug)]
struct Pending {
    to: To,
    until: Instant,
    held: Held,
}

/// The messages that wait.
#[derive(Debug, Default)]
pub(super) struct Confirming {
    waiting: Vec<Pending>,
    /// Those that the open question is about.
    asked: Vec<Pending>,
    /// The open question, and when its answer is lost.
    open: Option<(u64, Instant)>,
    asks: u64,
}

impl Confirming {
    /// Drops the messages for a site whose link broke. That site repeats its questions and its
    /// batches.
    pub(super) fn forget(&mut self, site: SiteId) {
        self.waiting.retain(|message| message.to != To::Site(site));
        self.asked.retain(|message| message.to != To::Site(site));
    }

    pub(super) fn wake_at(&self) -> Option<Instant> {
        self.open.map(|(_, until)| until)
    }
}

impl Gate {
    /// Sends a message as soon as it is certain that this process is the gatekeeper.
    pub(super) fn say_as_gatekeeper(&mut self, to: To, held: Held) {
        if !self.config.is_shared {
            return self.say(to, held);
        }
        if self.confirming.waiting.len() + self.confirming.asked.len() >= HELD_MAX {
            return self.take_back(to, held);
        }
        let until = self.now + WAIT;
        self.confirming.waiting.push(Pending { to, until, held });
        self.ask_replica();
    }

    fn ask_replica(&mut self) {
        let confirming = &mut self.confirming;
        let (Some(gatekeeper), true, None) =
            (self.me, !confirming.waiting.is_empty(), confirming.open)
        else {
            return;
        };
        confirming.asks += 1;
        let ask = confirming.asks;
        confirming.open = Some((ask, self.now + ANSWER_WAIT));
        confirming.asked = std::mem::take(&mut confirming.waiting);
        // The gatekeeper's replica is the primary of the first partition.
        if let Some((partition, _)) = self.partitions.first().copied() {
            self.tell_replica(partition, SiteInput::GatekeeperAsk { gatekeeper, ask });
        }
    }

    /// Takes the replica's answer whether the other members have confirmed the view.
    pub(super) fn hear_confirmation(&mut self, now: Instant, ask: u64, is_confirmed: bool) {
        if self.confirming.open.is_none_or(|(open, _)| open != ask) {
            return;
        }
        self.confirming.open = None;
        let mut again = Vec::new();
        for message in std::mem::take(&mut self.confirming.asked) {
            if is_confirmed {
                self.say(message.to, message.held);
            } else if message.until > now {
                again.push(message);
            } else {
                self.take_back(message.to, message.held);
            }
        }
        again.append(&mut self.confirming.waiting);
        self.confirming.waiting = again;
        self.ask_replica();
    }

    /// Goes on when the replica's answer is lost.
    pub(super) fn end_confirming(&mut self, now: Instant) {
        if let Some((ask, until)) = self.confirming.open
            && until <= now
        {
            self.hear_confirmation(now, ask, false);
        }
    }

    fn say(&mut self, to: To, held: Held) {
        let message = match held {
            Held::Stored { id, partition } => SiteMessage::BatchStored { id, partition },
            Held::Pulled { key, ask, answer } => SiteMessage::Pulled { key, ask, answer: *answer },
            Held::Page { entries, next } => {
                self.stats.keyset_pages_given += 1;
                SiteMessage::KeysetPage { entries, next, ask_later: false }
            }
        };
        self.tell(to, message);
    }

    fn take_back(&mut self, to: To, held: Held) {
        self.stats.unconfirmed += 1;
        let message = match held {
            Held::Stored { id, partition } => SiteMessage::BatchRefused { id, partition },
            Held::Pulled { key, ask, answer: _ } => {
                SiteMessage::Pulled { key, ask, answer: PullAnswer::AskLater }
            }
            Held::Page { .. } => {
                let (entries, next) = (Vec::new(), None);
                SiteMessage::KeysetPage { entries, next, ask_later: true }
            }
        };
        self.tell(to, message);
    }

    fn tell(&mut self, to: To, message: SiteMessage) {
        match (to, message) {
            (To::Engine(engine, turn), SiteMessage::Pulled { key, ask: _, answer }) => {
                self.tell_engine(engine, GateMessage::Pulled { key, turn, answer });
            }
            (To::Site(site), message) if self.peers.is_linked(site) => {
                self.tell_site(site, message)
            }
            (To::Site(_) | To::Engine(..), _) => {}
        }
    }
}
