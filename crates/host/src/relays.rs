//! The health of an engine's media relays, and which relay an order of a call goes to.
//!
//! The driver probes each relay [`PAUSE`] after its last probe ended, and carries the orders. When
//! a relay dies, its calls are only nudged: each then asks for its session, and moves by itself.
//!
//! ```text
//! probe ─► Relays::note ─► a label ─► engine::Input::Nudge
//! order ─► Relays::errand ─► at Errand::relay, with Relays::patience ─► Relays::judge ─┐
//!                                  ▲───────────────────── Verdict::GoesOn ────────────┘
//! ```
//! This is a value beside the [`crate::Host`], because the program's orders and probes run as
//! tasks of their own. Deliberately absent: the protocol of a relay, and mixers, which taps choose.

use std::hash::Hasher;
use std::time::Duration;

use admin_api::{HopState, RelayStatus};
use call::media::order::{Done, Order, Task};
use siphasher::sip::SipHasher13;
use vocab::{Instant, Label, LabelKind};

/// The target of the log lines, which operators' filters name.
const LOG: &str = "node::media::relay";
/// Between a reply and the next probe.
pub const PAUSE: Duration = Duration::from_millis(100);
/// The calls of a dead relay are nudged this often, for those that the first nudge missed.
const NUDGE_EVERY: Duration = Duration::from_secs(5);

/// A relay as it is configured.
#[derive(Clone, Debug)]
pub struct Relay {
    /// What calls know it by.
    pub name: String,
    /// Where it takes commands.
    pub control: std::net::SocketAddr,
    /// The site that it stands at; `None` at an edge.
    pub site: Option<u16>,
}

/// What one probe found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found {
    /// It answers, and is the process that it was.
    Alive,
    /// It answers, but has lost its sessions.
    Restarted,
    /// It has not answered for `dead_after_ms`.
    Silent,
    /// Its host says that nothing listens.
    Closed,
    /// This process could not ask, for lack of a socket for example.
    Nothing,
}

/// For how long the driver waits for a relay to carry an order out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Patience {
    /// For one [`PAUSE`]; then the outcome is [`Outcome::Gone`].
    Brief,
    /// Whatever the probes find.
    Whole,
    /// Until [`Relays::is_given_up`], which is asked before the order leaves and after each probe;
    /// then the outcome is [`Outcome::Gone`].
    WhileItLives,
}

/// What came of an order at one relay.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It is carried out.
    Done,
    /// The relay is given up, or lacks the session.
    Gone,
    /// No reply came, though the relay is not given up.
    Silent,
    /// The relay has no room for a session.
    Full,
    /// It refuses for another reason.
    Refused,
}

/// What follows from an [`Outcome`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// Half a session may be at that relay, and no call knows of it: it is deleted first.
    pub deletes: bool,
    /// The order goes on to [`Errand::relay`]. Otherwise the call hears this outcome.
    pub goes_on: bool,
}

/// One order on its way.
#[derive(Clone, Debug)]
pub struct Errand {
    /// The relays that may take it, the last first.
    left: Vec<usize>,
    /// It names no relay, and so begins a session.
    begins: bool,
}

impl Errand {
    /// The relay whose turn it is, by its place in the list. With `None` the call hears [`gone`].
    #[must_use]
    pub fn relay(&self) -> Option<usize> {
        self.left.last().copied()
    }
}

/// The reply to an order that no relay takes.
#[must_use]
pub fn gone(order: &Order) -> Done {
    Done { is_gone: true, relay: order.relay.clone(), ..Done::default() }
}

/// What an engine knows of all relays. Each is known by its place in the list.
#[derive(Debug)]
pub struct Relays {
    here: u16,
    all: Vec<Watched>,
}

#[derive(Debug)]
struct Watched {
    relay: Relay,
    found: Found,
    /// Since when it has been alive, or dead.
    since: Instant,
    nudged_at: Instant,
    sessions: u64,
    full: u64,
    losses: u64,
}

impl Watched {
    fn is_dead(&self) -> bool {
        matches!(self.found, Found::Silent | Found::Closed)
    }
}

impl Relays {
    /// The relays of an engine at the site `here`, of which nothing is known yet.
    #[must_use]
    pub fn new(now: Instant, here: u16, relays: Vec<Relay>) -> Self {
        let watched = |relay| Watched {
            relay,
            found: Found::Nothing,
            since: now,
            nudged_at: now,
            sessions: 0,
            full: 0,
            losses: 0,
        };
        Self { here, all: relays.into_iter().map(watched).collect() }
    }

    /// Takes what a probe found. Gives the label of the calls that have to check their sessions.
    pub fn note(&mut self, now: Instant, relay: usize, found: Found) -> Option<Label> {
        let watched = &mut self.all[relay];
        let was_dead = watched.is_dead();
        if found != Found::Nothing {
            watched.found = found;
        }
        let (is_dead, Relay { name, control, .. }) = (watched.is_dead(), &watched.relay);
        if was_dead != is_dead || found == Found::Restarted {
            watched.since = now;
            if was_dead {
                tracing::info!(target: LOG, %control, "relay `{name}` answers again");
            } else {
                watched.losses += 1;
                let what = if is_dead { "does not answer" } else { "has started again" };
                tracing::warn!(
                    target: LOG, %control, "relay `{name}` {what}: its calls need new sessions"
                );
            }
        } else if !is_dead || now.since(watched.nudged_at) <= NUDGE_EVERY {
            return None;
        }
        watched.nudged_at = now;
        Some(Label::new(LabelKind::Relay, name))
    }

    /// When all relays fall silent, the fault may be this engine's, and calls have nowhere to go.
    /// So they keep their sessions for a while.
    #[must_use]
    pub fn is_given_up(&self, now: Instant, relay: usize) -> bool {
        let watched = &self.all[relay];
        watched.is_dead()
            && (watched.found == Found::Closed
                || now.since(watched.since) >= NUDGE_EVERY
                || !self.all.iter().all(Watched::is_dead))
    }

    /// Begins to carry an order: to the relay that it names, unless that has left the
    /// configuration, or else to the best that takes it.
    ///
    /// The relays at edges and at this site come first. Among them the name of the call decides
    /// (rendezvous hashing), so that each engine that carries a first order chooses the same one,
    /// and a recording finds its beginning at the tap when its phone gets another session.
    #[must_use]
    pub fn errand(&self, order: &Order) -> Errand {
        if !order.relay.is_empty() {
            let named = self.all.iter().position(|it| it.relay.name == order.relay);
            return Errand { left: named.into_iter().collect(), begins: false };
        }
        let mut left: Vec<usize> = (0..self.all.len()).collect();
        left.sort_by_cached_key(|index| {
            let (Relay { name, site, .. }, mut lot) = (&self.all[*index].relay, SipHasher13::new());
            lot.write(order.call().as_bytes());
            lot.write(name.as_bytes());
            (site.is_some_and(|site| site != self.here), lot.finish())
        });
        left.reverse();
        Errand { left, begins: true }
    }

    /// For how long a task is waited for at a relay.
    #[must_use]
    pub fn patience(&self, relay: usize, task: &Task) -> Patience {
        match task {
            // A relay that only stands still reads the command later.
            Task::Delete if self.all[relay].is_dead() => Patience::Brief,
            // A tap outlives its relay.
            Task::Keep { .. } => Patience::Whole,
            _ => Patience::WhileItLives,
        }
    }

    /// Takes what came of an errand at its relay.
    pub fn judge(&mut self, errand: &mut Errand, outcome: Outcome) -> Verdict {
        if let Some(relay) = errand.left.pop().filter(|_| errand.begins) {
            self.all[relay].sessions += u64::from(outcome == Outcome::Done);
            self.all[relay].full += u64::from(outcome == Outcome::Full);
        }
        Verdict {
            deletes: errand.begins && matches!(outcome, Outcome::Full | Outcome::Refused),
            goes_on: outcome == Outcome::Gone || errand.begins && outcome == Outcome::Full,
        }
    }

    /// How each relay stands.
    #[must_use]
    pub fn status(&self, now: Instant) -> Vec<RelayStatus> {
        let one = |it: &Watched| RelayStatus {
            name: it.relay.name.clone(),
            control: it.relay.control.to_string(),
            site: it.relay.site,
            state: match it.found {
                Found::Nothing => HopState::Unknown,
                Found::Alive | Found::Restarted => HopState::Alive,
                Found::Silent | Found::Closed => HopState::Silent,
            },
            for_ms: u64::try_from(now.since(it.since).as_millis()).unwrap_or(u64::MAX),
            sessions: it.sessions,
            full: it.full,
            losses: it.losses,
        };
        self.all.iter().map(one).collect()
    }
}

#[cfg(test)]
mod tests;
