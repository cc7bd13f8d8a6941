//! Notices that this process stood still, and holds back what may be out of date since.
//!
//! Meanwhile another site may have woken this one's calls. So no deadline fires, and no reply of a
//! service is worked, until the gate has asked the other sites and the balancers have pinged anew.
//! Both have a bounded time for that: this site may be the last one alive.

mod state;

use std::time::Duration;

use call::Heard;
use edge::scan::{Scan, parameter};
use tier_protocol::GateMessage;
use tier_protocol::frame::TierFrame;
use vocab::Instant;

use crate::LOG;
use crate::engine_side::{EngineCore, EngineSide, GREETED_WITHIN};
use crate::host::Host;
use crate::input_output::Output;
use crate::pending::Pending;
use crate::planted::Planted;
use state::{Event, Reasons, State};

/// A process that is woken so much later than it asked for has not merely slept.
const LATE: Duration = Duration::from_millis(100);
/// For so long after a pause, sockets still hold what is old, and fresh pings may not have come.
pub(crate) const GRACE: Duration = Duration::from_millis(300);
/// Brief pauses renew the grace so often. A process that is short of CPU time is late in each turn,
/// and would otherwise never serve again.
const RENEWALS_MAX: u8 = 3;
/// While an engine has a reason to hold deadlines back, it says so to the replicas this often.
const HOLD_EVERY: Duration = Duration::from_millis(100);
/// A 2xx of this age is still being retransmitted, so it is no staler than its next copy.
const ANSWERS_KEPT_FOR: Duration = Duration::from_secs(16);
/// Pauses that follow each other within T2 can swallow every retransmission of a request.
const RELAPSE_WITHIN: Duration = Duration::from_secs(4);
/// Replies of services and events that wait. A question whose reply is dropped is asked again.
const DEFERRED_MAX: usize = 4_096;

/// What an engine holds back.
#[derive(Default)]
pub(crate) struct Hold {
    /// When this process last went on after a pause.
    resumed_at: Option<Instant>,
    /// Stale 2xx responses wait for the merge, since the ring time may end before the phone's next
    /// retransmission. They are dropped if the hold lasts beyond this time, as a fence may.
    keeps_answers_until: Option<Instant>,
    /// The process has paused twice within T2, so in-dialog messages also wait for the merge.
    is_relapse: bool,
    state: State,
    /// The brief pauses since the last long one.
    renewals: u8,
    /// The reasons that the last review found.
    reasons: Reasons,
    tell_at: Instant,
    deferred: Vec<engine::Input>,
    pub(crate) pauses: u64,
    pub(crate) dropped: u64,
}

fn is_in_dialog(message: &[u8]) -> bool {
    Scan::of(message).to.is_some_and(|to| parameter(to, b"tag").is_some())
}

impl Hold {
    /// Whether the engine takes no SIP at this moment.
    pub(crate) fn is_stale(&self) -> bool {
        matches!(self.state, State::Stale { .. })
    }

    pub(crate) fn is_active(&self) -> bool {
        self.state != State::Free
    }

    pub(crate) fn refuses_events(&self) -> bool {
        self.reasons.is_fenced || self.is_stale()
    }

    /// Has the host look at the reasons to hold back, in its next turn.
    pub(crate) fn begin(&mut self, now: Instant) {
        if !self.is_active() {
            self.tell_at = now;
        }
        self.state = self.state.after(Event::MergeBegan);
    }

    /// Holds back as after a pause, because a balancer is in reach again.
    pub(crate) fn come_back(&mut self, now: Instant) {
        self.resume(now, Event::EdgeBack, Duration::ZERO);
    }

    /// Begins the grace. The time for 2xx responses is not renewed while older ones may wait.
    fn resume(&mut self, now: Instant, event: Event, pause: Duration) {
        self.state = self.state.after(event);
        self.keeps_answers_until.get_or_insert(now + ANSWERS_KEPT_FOR.saturating_sub(pause));
        if matches!(event, Event::LongPause) {
            self.is_relapse = self.resumed_at.is_some_and(|at| now.since(at) <= RELAPSE_WITHIN);
        }
        self.resumed_at = Some(now);
        self.tell_at = now;
    }

    pub(crate) fn wake_at(&self) -> Instant {
        if self.is_active() { self.tell_at } else { Instant::NEVER }
    }

    /// Keeps a 2xx or a BYE that another site has forwarded until the merge, and drops the rest.
    pub(crate) fn keep_forwarded(&mut self, input: engine::Input, pending: &mut Pending) {
        match &input {
            engine::Input::Gate(GateMessage::Forwarded { message, .. })
                if balancer::races_timer(&message.bytes) && self.deferred.len() < DEFERRED_MAX =>
            {
                if message.bytes.starts_with(b"BYE ") {
                    let by = Duration::from_millis(message.delay_ms);
                    pending.for_engine(engine::Input::Delayed { bytes: message.bytes.clone(), by });
                }
                self.deferred.push(input);
            }
            _ => self.dropped += 1,
        }
    }

    /// Whether a stale message waits for the merge. A new call may have begun at the other site.
    fn keeps(&self, message: &[u8]) -> bool {
        message.starts_with(b"SIP/2.0 2")
            || self.is_relapse && !self.reasons.is_fenced && is_in_dialog(message)
    }

    /// Returns the input if the engine may have it now.
    pub(crate) fn admit(&mut self, input: engine::Input) -> Option<engine::Input> {
        use engine::Input::{Datagram, Nudge, Repeats, Replied, Told};
        let keeps_answers = !self.state.takes_sip() && self.deferred.len() < DEFERRED_MAX;
        match input {
            Datagram { ref bytes, .. } if keeps_answers && self.keeps(bytes) => {
                self.deferred.push(input);
            }
            Datagram { bytes, .. } if !self.state.takes_sip() => {
                self.dropped += 1;
                // The call is billed until now, and not until the phone's repetition.
                if bytes.starts_with(b"BYE ") {
                    return Some(engine::Input::Delayed { bytes, by: Duration::ZERO });
                }
            }
            Repeats if !self.state.takes_sip() => {}
            // A fence may stand for long, and the program may have gone to another site during the
            // pause. So it is answered at once.
            Told(_) if self.refuses_events() => return Some(input),
            Replied { .. } | Nudge(_) | Told(_)
                if self.is_active() && self.deferred.len() < DEFERRED_MAX =>
            {
                self.deferred.push(input);
            }
            Replied { .. } | Nudge(_) | Told(_) if self.is_active() => self.dropped += 1,
            input => return Some(input),
        }
        None
    }
}

impl<E: EngineCore> Host<E> {
    /// Looks at the time that has passed, before each input.
    pub(crate) fn note_time(&mut self, now: Instant) {
        let since = std::mem::replace(&mut self.now, now);
        let pause = now.since(since);
        if pause < LATE || now.since(self.wake_at()) < LATE {
            return;
        }
        if self.planted == Some(Planted::NoAskAfterPause) {
            return;
        }
        if let Some(tier) = &mut self.tier {
            tier.note_pause(now, since, &mut self.pending);
        }
        if let Some(side) = &mut self.engine {
            side.note_pause(now, pause, &mut self.pending);
        }
    }

    /// Begins, renews and ends the hold of the engine, and passes verdicts on to the state tier.
    pub(crate) fn hold(&mut self, now: Instant) {
        let Some(side) = &mut self.engine else { return };
        let holds = side.renew_hold(now, &mut self.pending);
        side.renew_doubt(now, &mut self.pending);
        if let Some(tier) = self.tier.as_mut().filter(|tier| !tier.is_shared()) {
            tier.sites.set_silent(side.is_starved(now), "lacks CPU time", &mut self.pending);
        }
        let (heard, fences) = std::mem::take(&mut side.verdicts);
        if !holds && heard.is_empty() && fences.is_empty() {
            return;
        }
        if let Some(tier) = &self.tier {
            tier.take_verdict(now, (side.id, heard), fences, holds, &mut self.pending);
        } else if let Some(uplinks) = &side.uplinks {
            uplinks.tell_all(&TierFrame::Verdict { heard, fences, holds }, &mut self.pending);
        }
    }

    /// Pauses after which this process asked, and messages that it dropped as out of date.
    #[must_use]
    pub fn pause_counters(&self) -> [(&'static str, u64); 2] {
        let of = |count: fn(&Hold) -> u64| self.engine.as_ref().map_or(0, |it| count(&it.hold));
        [("pauses", of(|it| it.pauses)), ("dropped_after_pause", of(|it| it.dropped))]
    }
}

impl<E> EngineSide<E> {
    fn note_pause(&mut self, now: Instant, pause: Duration, pending: &mut Pending) {
        self.edges.iter_mut().for_each(|edges| edges.awake_at = now);
        if let Some(uplinks) = &mut self.uplinks {
            uplinks.note_pause(pause);
        }
        let Some(condition) = self.condition.as_ref().filter(|_| !self.peers.is_empty()) else {
            return;
        };
        let silent_after = Duration::from_millis(condition.silent_after_ms);
        // A load balancer of another make does not say how long it waits for a silent site.
        let stale_after = match &self.edges {
            Some(edges) => edges.dead_after(),
            None => Some(silent_after),
        };
        let is_stale = stale_after.is_some_and(|after| pause >= after);
        if is_stale {
            pending.for_engine(engine::Input::StoodStill);
        }
        self.hold.renewals = if is_stale { 0 } else { self.hold.renewals.saturating_add(1) };
        let renews = self.hold.is_stale() && self.hold.renewals <= RENEWALS_MAX;
        if is_stale || pause >= silent_after || renews {
            let pause_ms = pause.as_millis();
            tracing::warn!(target: LOG, pause_ms, "this process stood still, and asks first");
            let event = if is_stale { Event::LongPause } else { Event::ShortPause };
            self.hold.pauses += 1;
            self.hold.resume(now, event, pause);
        }
    }

    /// Whether a merge is under way that may take calls from this site. A link that fails in bursts
    /// begins one merge after another, which must not stop a site that nobody has replaced.
    pub(crate) fn awaits_merge(&self, now: Instant) -> bool {
        if !self.condition.as_ref().is_some_and(|it| it.is_merging) {
            return false;
        }
        self.hold.is_active() || !self.edges.as_ref().is_some_and(|it| it.are_together(now))
    }

    /// Whether this site plays dead, because each of its pauses is too brief for a failover. A site
    /// of several hosts passes the starved one over instead.
    pub(crate) fn is_starved(&self, now: Instant) -> bool {
        let Some(edges) = &self.edges else { return false };
        self.uplinks.is_none() && edges.is_starved(now, self.here)
    }

    /// Whether the backup site lives, and its link may be about to come back too.
    fn is_linking(&self, now: Instant) -> bool {
        let (Some(backup), Some(edges)) = (self.backup_to, &self.edges) else {
            return false;
        };
        self.doubt.is_alone()
            && edges.hears(now, backup)
            && self.hold.resumed_at.is_some_and(|at| now < at + GREETED_WITHIN)
    }

    /// Returns whether the replicas are to be told now that they must hold their deadlines back.
    fn renew_hold(&mut self, now: Instant, pending: &mut Pending) -> bool {
        let is_merging = self.awaits_merge(now);
        let is_fenced = self.edges.as_ref().is_some_and(|it| it.is_fenced(now, self.here));
        let is_fenced = is_fenced && self.planted != Some(Planted::NoAskAfterPause);
        let is_linking = self.hold.state.is_rejoining() && self.is_linking(now);
        let is_isolated = self.edges.as_ref().is_some_and(|edges| {
            edges.is_isolated(now, self.doubt.is_alone(), self.hold.reasons.is_isolated)
        });
        let is_isolated = is_isolated || self.is_starved(now);
        let hold = &mut self.hold;
        let was_held = hold.reasons.holds_site();
        let is_in_grace = hold.resumed_at.is_some_and(|at| now < at + GRACE);
        hold.reasons = Reasons { is_in_grace, is_merging, is_fenced, is_linking, is_isolated };
        hold.state = hold.state.after(Event::Reviewed(hold.reasons));
        if hold.refuses_events() {
            hold.deferred.retain(|input| {
                let engine::Input::Told(told) = input else { return true };
                let heard = engine::Output::Heard { ticket: told.ticket, heard: Heard::NotNow };
                pending.say(Output::Engine(heard));
                false
            });
        }
        if hold.keeps_answers_until.is_some_and(|until| until <= now) {
            let is_sip =
                |it: &mut _| matches!(it, engine::Input::Datagram { .. } | engine::Input::Gate(_));
            hold.dropped += hold.deferred.extract_if(.., is_sip).count() as u64;
        }
        if !hold.is_active() {
            hold.keeps_answers_until = None;
            hold.is_relapse = false;
            hold.deferred.drain(..).for_each(|input| pending.for_engine(input));
            return false;
        }
        let is_due = now >= hold.tell_at || hold.reasons.holds_site() && !was_held;
        if is_due {
            hold.tell_at = now + HOLD_EVERY;
        }
        is_due && (hold.reasons.holds_site() || hold.state.is_rejoining())
    }
}
