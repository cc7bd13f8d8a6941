//! The health of an engine's media relays, and which relay an order of a call goes to.
//!
//! The driver probes each relay [`PAUSE`] after its last probe ended, and carries the orders. When
//! a relay dies, its calls are only nudged: each then asks for its session, and moves by itself.
//! In a deployment the edges know better than a probe whether a relay carries sound, and their
//! advice prevails ([`Relays::advise`]).
//!
//! ```text
//! probe ─► Relays::note ─► a label ─► engine::Input::Nudge
//! order ─► Relays::errand ─► at Errand::relay, with Relays::patience ─► Relays::judge ─┐
//!                                  ▲───────────────────── Verdict::GoesOn ────────────┘
//! ```
//! This is a value beside the [`crate::Host`], because the program's orders and probes run as
//! tasks of their own. Deliberately absent: the protocol of a relay, and mixers, which taps choose.

mod room;
mod unheard;

use std::collections::BTreeMap;
use std::time::Duration;

use admin_api::{HopState, RelayStatus};
pub use balancer::fitness::Advice;
use balancer::fitness::{RelayChoice, RelayProof};
use call::media::order::{Done, Order, Task};
pub use room::Usage;
pub use tier_protocol::RelayLoad;
use vocab::{Instant, Label, LabelKind, SiteId};

/// The target of the log lines, which operators' filters name.
const LOG: &str = "node::media::relay";
/// Between a reply and the next probe.
pub const PAUSE: Duration = Duration::from_millis(100);
/// The calls of a dead relay are nudged this often, for those that the first nudge missed.
const NUDGE_EVERY: Duration = Duration::from_secs(5);
/// A call ignores a nudge within a second of another engine's, which may have preceded the loss.
const AGAIN_AFTER: Duration = Duration::from_millis(1_100);

/// Between two readings of how many sessions a relay has ended by itself.
pub const COUNT_EVERY: Duration = Duration::from_secs(2);
/// Each call of a relay takes two turns to check its session, so timeouts cause that seldom.
const CHECK_EVERY: Duration = Duration::from_secs(15);
/// A relay that has failed at a session which another one took is asked last for this long.
const SHUN_FOR: Duration = Duration::from_secs(30);

/// A relay as it is configured.
#[derive(Clone, Debug)]
pub struct Relay {
    /// What calls know it by.
    pub name: String,
    /// Where it takes commands.
    pub control: std::net::SocketAddr,
    /// The site that prefers it; `None` at an edge.
    pub site: Option<u16>,
    /// The host of a deployment that runs it.
    pub host: Option<RelayHost>,
}

/// What a deployment knows of one of its own relays.
#[derive(Clone, Copy, Debug)]
pub struct RelayHost {
    /// The site that the host stands at.
    pub site: u16,
    /// The host has no edge, so its relay gets calls only once the edges have vouched for it.
    pub is_further: bool,
    /// The host has an edge and runs this engine.
    pub is_own: bool,
    /// rtpengine's `max-sessions`.
    pub calls_max: Option<u64>,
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
    /// Until [`Relays::gives_up`], which is asked before the order leaves and after each probe;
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
    /// It refuses the phone's SDP, as any relay would.
    BadSdp,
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
    /// The relays that have refused it, or left it without a reply.
    failed: Vec<usize>,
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
    choice: RelayChoice,
    proof: RelayProof,
    /// The edges have said at some time that it carries sound.
    was_proven: bool,
    usage: Option<Usage>,
    /// The link to the relay loses packets.
    is_behind_loss: bool,
    /// When its tap counts as lost, while the edge is silent in whose process the tap runs.
    tap_lost_at: Option<Instant>,
    /// Its calls have been nudged to leave it.
    is_left: bool,
    /// The engine was last told that it is given up.
    is_told_lost: bool,
    nudged_at: Instant,
    /// It answers again, and the calls that wait for a relay have yet to be nudged.
    is_back: bool,
    /// When the nudge of a loss is repeated.
    again_at: Option<Instant>,
    sessions: u64,
    full: u64,
    losses: u64,
    failures: u64,
    shunned_until: Option<Instant>,
    /// The trunks whose RTP does not arrive here, and until when their new calls go elsewhere.
    unheard: BTreeMap<String, Instant>,
    /// The sessions that it has ended by itself, by its own count.
    timeouts: u64,
    /// The nudges that are owed for them, and the earliest time of the next one.
    checks: (u8, Instant),
}

impl Watched {
    fn lose(&mut self, now: Instant, why: &str) {
        self.losses += 1;
        self.again_at = Some(now + AGAIN_AFTER);
        let Relay { name, control, .. } = &self.relay;
        tracing::warn!(target: LOG, %control, "relay `{name}` {why}: its calls need new sessions");
    }

    fn nudge(&mut self, now: Instant) -> Label {
        self.nudged_at = now;
        Label::new(LabelKind::Relay, &self.relay.name)
    }

    fn shun(&mut self, now: Instant) {
        if self.shunned_until.replace(now + SHUN_FOR).is_none() {
            let Relay { name, control, .. } = &self.relay;
            tracing::warn!(
                target: LOG, %control, "relay `{name}` makes no sessions: it is asked last for 30 s"
            );
        }
    }

    fn is_further(&self) -> bool {
        self.relay.host.is_some_and(|host| host.is_further)
    }

    fn takes_calls(&self) -> bool {
        self.was_proven || !self.is_further()
    }

    fn is_usable(&self) -> bool {
        self.takes_calls() && self.proof != RelayProof::Fails && !self.is_dead()
    }

    fn suits(&self, order: &Order) -> bool {
        self.is_usable() && self.shunned_until.is_none() && !order.avoids.contains(&self.relay.name)
    }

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
            choice: RelayChoice::Usual,
            proof: RelayProof::None,
            was_proven: false,
            usage: None,
            is_behind_loss: false,
            tap_lost_at: None,
            is_left: false,
            is_told_lost: false,
            nudged_at: now,
            is_back: false,
            again_at: None,
            sessions: 0,
            full: 0,
            losses: 0,
            failures: 0,
            shunned_until: None,
            unheard: BTreeMap::new(),
            timeouts: 0,
            checks: (0, now),
        };
        Self { here, all: relays.into_iter().map(watched).collect() }
    }

    /// Takes what a probe found. Gives the label of the calls that have to check their sessions.
    pub fn note(&mut self, now: Instant, relay: usize, found: Found) -> Option<Label> {
        let watched = &mut self.all[relay];
        watched.shunned_until.take_if(|until| *until <= now);
        watched.unheard.retain(|_, until| now < *until);
        let was_dead = watched.is_dead();
        if found != Found::Nothing {
            watched.found = found;
        }
        let is_dead = watched.is_dead();
        let Relay { name, control, .. } = &watched.relay;
        let has_changed = was_dead != is_dead || found == Found::Restarted;
        if has_changed {
            watched.since = now;
            watched.is_back = was_dead;
            if was_dead {
                tracing::info!(target: LOG, %control, "relay `{name}` answers again");
            } else if !is_dead {
                watched.lose(now, "has started again");
            }
        }
        if self.begins_leaving(now, relay) || has_changed && !is_dead {
            return Some(self.all[relay].nudge(now));
        }
        let watched = &mut self.all[relay];
        if watched.again_at.take_if(|at| *at <= now).is_some()
            || watched.is_left && now.since(watched.nudged_at) > NUDGE_EVERY
        {
            return Some(watched.nudge(now));
        }
        std::mem::take(&mut watched.is_back).then(call::media::label_of_unrelayed)
    }

    /// Takes the advice of the edges. Gives the labels of the calls that have to move.
    pub fn advise(&mut self, now: Instant, advice: &Advice) -> Vec<Label> {
        // Another host of a lossy edge's site reaches the far relay better than that edge's relay.
        let is_at_edge = self.all.iter().any(|it| it.relay.host.is_some_and(|host| host.is_own));
        let is_loss_near = !is_at_edge && advice.lossy_edge == Some(SiteId(self.here));
        for watched in &mut self.all {
            let said = advice.on_relay(&watched.relay.name);
            let unadvised =
                if watched.is_further() { RelayChoice::Second } else { RelayChoice::Usual };
            watched.choice = said.map_or(unadvised, |(choice, _)| choice);
            watched.proof = said.map_or(RelayProof::None, |(_, proof)| proof);
            watched.was_proven |= watched.proof == RelayProof::Carries;
            if watched.choice == RelayChoice::Last && watched.proof == RelayProof::None {
                // This is enough for a restart of the edge, during which phones lack connections.
                watched.tap_lost_at.get_or_insert(now + 2 * advice.timeout());
            } else {
                watched.tap_lost_at = None;
            }
            let passes_loss = match watched.relay.host {
                Some(host) if is_loss_near => host.site == self.here && !host.is_further,
                Some(host) => host.site != self.here,
                None => false,
            };
            watched.is_behind_loss = passes_loss && advice.is_link_lossy;
            if watched.is_behind_loss {
                watched.choice = RelayChoice::Last;
            }
        }
        let mut labels = Vec::new();
        for relay in 0..self.all.len() {
            if self.begins_leaving(now, relay) {
                labels.push(self.all[relay].nudge(now));
            }
        }
        labels
    }

    /// Notes whether the calls of a relay have to leave it, and returns whether that is new.
    fn begins_leaving(&mut self, now: Instant, relay: usize) -> bool {
        let is_outdone = self.is_outdone(relay);
        let watched = &mut self.all[relay];
        let was_left = watched.is_left;
        watched.is_left = is_outdone || watched.is_dead() && watched.proof != RelayProof::Carries;
        if was_left || !watched.is_left {
            return false;
        }
        watched.lose(
            now,
            if watched.is_dead() { "does not answer" } else { "carries no sound, or stops" },
        );
        true
    }

    /// Whether a relay is proven to fail while another one can take its calls.
    fn is_outdone(&self, relay: usize) -> bool {
        self.all[relay].proof == RelayProof::Fails && self.has_usable()
    }

    /// Whether a new session for the parties of an order would find a relay without any fault.
    fn has_better(&self, order: &Order) -> bool {
        self.all.iter().enumerate().any(|(relay, other)| {
            other.choice < RelayChoice::Last && other.suits(order) && !self.is_avoided(relay, order)
        })
    }

    /// Whether a relay would carry the sound of an order's parties. One on probation counts,
    /// because they hear nothing at a relay that they avoid.
    fn has_audible(&self, order: &Order) -> bool {
        self.has_better(order)
            || self.all.iter().any(|other| other.proof == RelayProof::Carries && other.suits(order))
    }

    fn has_usable(&self) -> bool {
        self.all.iter().any(Watched::is_usable)
    }

    /// Whether this engine reaches no relay that works, although the edges know of one.
    #[must_use]
    pub fn is_stranded(&self) -> bool {
        !self.has_usable() && self.all.iter().any(|watched| watched.proof == RelayProof::Carries)
    }

    /// The relays at which the check of a session would be given up, if those have changed. The
    /// driver asks in each turn, and passes them on as [`engine::Input::RelaysLost`].
    pub fn changed_losses(&mut self, now: Instant) -> Option<Vec<String>> {
        let mut has_changed = false;
        for relay in 0..self.all.len() {
            let carries = self.all[relay].proof == RelayProof::Carries;
            let is_lost = self.is_outdone(relay) || !carries && self.is_given_up(now, relay);
            has_changed |= self.all[relay].is_told_lost != is_lost;
            self.all[relay].is_told_lost = is_lost;
        }
        let lost = self.all.iter().filter(|it| it.is_told_lost);
        has_changed.then(|| lost.map(|it| it.relay.name.clone()).collect())
    }

    /// Whether an order is to hear that its relay is gone, upon which its call moves.
    #[must_use]
    pub fn gives_up(&self, now: Instant, relay: usize, order: &Order) -> bool {
        let watched = &self.all[relay];
        if self.is_outdone(relay) && order.task != Task::Delete {
            return true;
        }
        let needs_tap = matches!(order.task, Task::Digits { .. } | Task::Record { .. });
        let has_lost_tap = watched.tap_lost_at.is_some_and(|at| at <= now);
        let is_avoided = order.task == Task::Check && order.avoids.contains(&watched.relay.name);
        if is_avoided && self.has_audible(order) {
            return true;
        }
        if needs_tap && has_lost_tap && self.has_better(order) {
            return true;
        }
        if watched.proof != RelayProof::Carries || order.relay.is_empty() {
            return self.is_given_up(now, relay);
        }
        // The sound goes on, so the call moves only for what a caller would wait for in vain.
        let must_move = !matches!(order.task, Task::Check | Task::Count);
        // An answer can go only to the relay that has heard its offer, and a move may lose a key.
        let is_bound =
            matches!(order.task, Task::Delete | Task::Answer { .. } | Task::Digits { .. });
        let is_slow = watched.is_behind_loss && !is_bound;
        must_move && (watched.is_dead() && self.has_usable() || is_slow && self.has_better(order))
    }

    /// Takes a relay's count of the sessions that it has ended by itself. It does not say which
    /// they were, so all its calls are nudged: twice, because a nudge may be lost.
    pub fn note_timeouts(&mut self, now: Instant, relay: usize, count: u64) -> Option<Label> {
        let Watched { relay: Relay { name, .. }, timeouts, checks: (owed, from), .. } =
            &mut self.all[relay];
        if std::mem::replace(timeouts, count) != count && count > 0 {
            *owed = 2;
        }
        if *owed == 0 || now < *from {
            return None;
        }
        (*owed, *from) = (*owed - 1, now + CHECK_EVERY);
        Some(Label::new(LabelKind::Relay, name))
    }

    /// Whether the last probe found the relay dead.
    #[must_use]
    pub fn is_dead(&self, relay: usize) -> bool {
        self.all[relay].is_dead()
    }

    /// When all relays fall silent, the fault may be this engine's, and calls have nowhere to go.
    /// So they keep their sessions for a while.
    #[must_use]
    pub fn is_given_up(&self, now: Instant, relay: usize) -> bool {
        let watched = &self.all[relay];
        // In a deployment, a closed port may be that of a tunnel which this host has lost.
        let is_trusted = watched.relay.host.is_none() || watched.proof == RelayProof::Fails;
        watched.is_dead()
            && (watched.found == Found::Closed && is_trusted
                || now.since(watched.since) >= NUDGE_EVERY
                || self.all.iter().any(|other| other.takes_calls() && !other.is_dead()))
    }

    /// Begins to carry an order: to the relay that it names, unless that has left the
    /// configuration, or else to the best that takes it.
    #[must_use]
    pub fn errand(&self, order: &Order) -> Errand {
        if !order.relay.is_empty() {
            let named = self.all.iter().position(|it| it.relay.name == order.relay);
            return Errand { left: named.into_iter().collect(), begins: false, failed: Vec::new() };
        }
        let mut left = self.ranked_for(order.call());
        // What the call knows of a relay is current, while another call's finding may be old.
        left.sort_by_key(|relay| {
            (order.avoids.contains(&self.all[*relay].relay.name), self.is_avoided(*relay, order))
        });
        left.reverse();
        Errand { left, begins: true, failed: Vec::new() }
    }

    /// Whether a recording is made of its stored pieces if its tap does not answer. A tap that is
    /// only cut off has more of it, and is waited for as long as the call can.
    #[must_use]
    pub fn salvages(&self, now: Instant, relay: usize, keep: &Order) -> bool {
        let is_overdue = keep.verb.as_ref().is_some_and(|verb| verb.is_overdue);
        is_overdue || self.gives_up(now, relay, &Order { task: Task::Check, ..keep.clone() })
    }

    /// For how long a task is waited for at a relay.
    #[must_use]
    pub fn patience(&self, relay: usize, task: &Task) -> Patience {
        match task {
            // A relay that only stands still reads the command later.
            Task::Delete if self.all[relay].is_dead() => Patience::Brief,
            // A tap outlives its relay.
            Task::Keep { .. } | Task::Uncopy => Patience::Whole,
            _ => Patience::WhileItLives,
        }
    }

    /// Takes what came of an errand at its relay. A failure counts against a relay only when
    /// another one does the same order, so that no phone can discredit a relay.
    pub fn judge(&mut self, now: Instant, errand: &mut Errand, outcome: Outcome) -> Verdict {
        let Some(relay) = errand.left.pop().filter(|_| errand.begins) else {
            return Verdict { deletes: false, goes_on: outcome == Outcome::Gone };
        };
        let goes_on = match outcome {
            Outcome::Done => {
                self.all[relay].sessions += 1;
                errand.failed.iter().for_each(|failed| self.all[*failed].shun(now));
                false
            }
            Outcome::Gone | Outcome::Full => {
                self.all[relay].full += u64::from(outcome == Outcome::Full);
                true
            }
            Outcome::Silent | Outcome::Refused => {
                self.all[relay].failures += 1;
                errand.failed.push(relay);
                errand.left.iter().any(|next| !self.all[*next].is_dead())
            }
            Outcome::BadSdp => false,
        };
        let deletes = matches!(outcome, Outcome::Full | Outcome::Refused | Outcome::BadSdp);
        Verdict { deletes, goes_on }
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
            failures: it.failures,
            timeouts: it.timeouts,
            silent_calls: 0,
            usage: it.shown_usage(),
        };
        self.all.iter().map(one).collect()
    }
}

#[cfg(test)]
mod tests;
