//! What the judge does about a death, and how it undoes that.
//!
//! ```text
//!         dead, or about to stop         its calls are back
//!    AtHome ──────────────────► TakenOver ─────────────────► Returned
//!    ▲ ▲  ▲                      │ │   ▲                      │   │
//!    │ │  │                      │ │lost│merged          dead │   │
//!    │ │  │                      │ ▼   │                      │   │
//!    │ │  │                      │ Fenced ◄───────────────────┘   │
//!    │ │  └──────────────────────┴── whole, and in touch for long ┘
//!    │ └─ heard ── Overruled                  dead
//!    └─── order ──────────────► SentAway ────────────► Fenced
//!                                        ◄── merged ──
//! ```
//! A site that is about to stop is taken over like a dead one, but moves its calls itself. It needs
//! neither a fence nor an activation while it runs, and its calls come back after its restart.
//!
//! The [`Phase`] is read from the policy and stored nowhere else, because an operator's order or
//! the policy of another balancer can put a site into any phase.

use std::time::Duration;

use vocab::{Instant, SiteId};

use super::activation::Order;
use super::evidence::Observer;
use super::{Judge, Output, Site};
use crate::Planted;
use crate::policy::Fence;

/// A backup takes over when it has been heard for so long. When the balancer's own network is back,
/// the site that answers first must not take over from the one that answers a moment later.
const BACKUP_HEARD_FOR: Duration = Duration::from_millis(300);
/// The last calls that were given back have arrived after this time.
const RETURNED_FOR: Duration = Duration::from_secs(1);
/// A site gets the messages of its calls after this time, even if a long transaction keeps one of
/// them away. A cut link would otherwise fence all the others.
const RETURNS_WITHIN: Duration = Duration::from_secs(4);
/// A link between two sites that is cut for so long does not merely flap.
const APART_FOR: Duration = Duration::from_secs(3);
/// A site that is taken over again within this time has had a relapse.
const RELAPSE_WITHIN: Duration = Duration::from_secs(3_600);
/// Each relapse doubles the wait for the way home, so many times at most.
const RELAPSES_MAX: u32 = 5;

/// Where the calls of a site are served, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The site serves its own calls.
    AtHome,
    /// The site is dead, but an operator has routed its calls to it.
    Overruled,
    /// An operator has routed its calls to another site, where they stay until the next order.
    SentAway,
    /// Its call traffic is dropped until it has merged with the site that has its calls.
    Fenced(Fence),
    /// The backup serves the site's calls, and gives them back as they become steady.
    TakenOver,
    /// The site runs its own calls again, but new calls still go to its backup.
    Returned,
}

/// A change of the policy that leads to another [`Phase`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Transition {
    TakeOver { to: SiteId },
    HandOver { to: SiteId },
    EndOverruling,
    Fence,
    Unfence,
    NoteReturn,
    ForgetReturn,
    GiveBack,
}

/// What the judge remembers of the takeovers of one site.
#[derive(Debug, Default)]
pub(super) struct History {
    /// The order to activate this site's calls, and the backup site that received it.
    pub(super) order: Option<(SiteId, Order)>,
    /// Since when nobody who counts has missed the site, while it is taken over or fenced.
    in_touch_since: Option<Instant>,
    /// Since when the site that took over has said that it has given all calls back.
    returned_since: Option<Instant>,
    /// Since when this balancer has known the site as fenced.
    fenced_since: Option<Instant>,
    given_back_at: Option<Instant>,
    relapses: u32,
}

impl Judge {
    pub(super) fn act(&mut self, now: Instant) {
        let before = (self.policy.version, self.policy.failover.revision);
        // All takeovers come first, because each changes who serves the calls of other sites.
        for index in 0..self.ids.len() {
            let site = self.ids[index];
            if self.policy.serves(site) == site {
                self.advance(now, site);
            }
        }
        for index in 0..self.ids.len() {
            let site = self.ids[index];
            self.note_touch(now, site);
            self.note_fence(now, site);
            self.note_return(now, site);
            if self.policy.serves(site) != site {
                self.advance(now, site);
            }
            self.drop_leftovers(site);
            self.note_return(now, site);
        }
        if before != (self.policy.version, self.policy.failover.revision) {
            self.note_away();
            self.outputs.push_back(Output::SetPolicy(self.policy.clone()));
        }
        for index in 0..self.ids.len() {
            self.order(now, self.ids[index]);
        }
    }

    fn phase(&self, home: SiteId) -> Phase {
        let failover = &self.policy.failover;
        let is_at_home = self.policy.serves(home) == home;
        if is_at_home && failover.overruled.contains(&home) {
            Phase::Overruled
        } else if is_at_home {
            Phase::AtHome
        } else if let Some(fence) = failover.fences.get(&home) {
            Phase::Fenced(*fence)
        } else if !failover.takeovers.contains_key(&home) {
            Phase::SentAway
        } else if failover.returned.contains(&home) {
            Phase::Returned
        } else {
            Phase::TakenOver
        }
    }

    /// The transition of the module's drawing that is due, if one is.
    fn transition(&self, now: Instant, home: SiteId) -> Option<Transition> {
        use Phase::{AtHome, Fenced, Overruled, Returned, SentAway, TakenOver};
        match self.phase(home) {
            AtHome if let Some(to) = self.successor(now, home) => Some(Transition::HandOver { to }),
            AtHome => self.heir(now, home).map(|to| Transition::TakeOver { to }),
            Overruled if self.heard_for(now, home).is_some() => Some(Transition::EndOverruling),
            Fenced(fence) if self.may_lift(now, home, fence) => Some(Transition::Unfence),
            // The calls have moved on to a third site, with which the home must merge instead.
            Fenced(fence) if fence.by != self.policy.serves(home) => Some(Transition::Fence),
            SentAway | TakenOver | Returned if self.needs_fence(now, home) => {
                Some(Transition::Fence)
            }
            Returned if self.successor(now, home).is_some() => Some(Transition::ForgetReturn),
            TakenOver | Returned if self.may_go_home(now, home) => Some(Transition::GiveBack),
            TakenOver if self.has_calls_back(now, home) => Some(Transition::NoteReturn),
            Overruled | Fenced(_) | SentAway | TakenOver | Returned => None,
        }
    }

    /// Writes the transition that is due into the policy.
    fn advance(&mut self, now: Instant, home: SiteId) {
        let Some(transition) = self.transition(now, home) else { return };
        let by = self.policy.serves(home);
        let failover = &mut self.policy.failover;
        match transition {
            Transition::TakeOver { to } => self.take_over(now, home, to),
            Transition::HandOver { to } => self.policy.take_over(home, to),
            Transition::EndOverruling => {
                failover.overruled.remove(&home);
                failover.revision += 1;
            }
            Transition::Fence => {
                let id = (now.0 / 1_000) << 16 | u64::from(home.0);
                failover.fences.insert(home, Fence { by, id });
                failover.revision += 1;
            }
            Transition::Unfence => {
                failover.fences.remove(&home);
                failover.revision += 1;
            }
            Transition::NoteReturn => {
                failover.returned.insert(home);
                failover.revision += 1;
            }
            Transition::ForgetReturn => {
                failover.returned.remove(&home);
                failover.revision += 1;
            }
            Transition::GiveBack => {
                self.policy.give_back(home);
                self.site_mut(home).history.given_back_at = Some(now);
            }
        }
    }

    /// Removes the marks of earlier phases from the policy.
    fn drop_leftovers(&mut self, home: SiteId) {
        let phase = self.phase(home);
        let failover = &mut self.policy.failover;
        if !matches!(phase, Phase::Fenced(_)) && failover.fences.remove(&home).is_some() {
            failover.revision += 1;
        }
        if phase != Phase::Returned && failover.returned.remove(&home) {
            failover.revision += 1;
        }
    }

    /// The site that is to take over from `home` now. It is enough that this balancer hears the
    /// backup, whatever others say of it.
    fn heir(&self, now: Instant, home: SiteId) -> Option<SiteId> {
        if !self.config.auto_failover || !self.is_dead(home) {
            return None;
        }
        let failover = &self.policy.failover;
        let to = *self.config.backups.get(&home)?;
        let is_ready = self.heard_for(now, to).is_some_and(|lasted| lasted >= BACKUP_HEARD_FOR)
            && failover.fences.get(&to).is_none_or(|fence| fence.by == home)
            && !self.has_lost_lease(to);
        let is_spent = self.planted == Some(Planted::NeverRearms) && !failover.takeovers.is_empty();
        if !is_ready || is_spent || self.is_in_doubt(now, home, to) {
            return None;
        }
        Some(to)
    }

    /// The site to which `home` is giving its calls before a planned stop.
    fn successor(&self, now: Instant, home: SiteId) -> Option<SiteId> {
        let is_stopping = |site| self.report(site).is_some_and(|report| report.is_stopping);
        if !self.config.auto_failover || !is_stopping(home) {
            return None;
        }
        let to = *self.config.backups.get(&home)?;
        let is_ready = self.heard_for(now, home).is_some()
            && self.heard_for(now, to) >= Some(BACKUP_HEARD_FOR)
            && !self.policy.is_fenced(to)
            && !is_stopping(to);
        is_ready.then_some(to)
    }

    fn take_over(&mut self, now: Instant, home: SiteId, to: SiteId) {
        self.policy.take_over(home, to);
        self.policy.failover.fences.remove(&to);
        self.takeovers += 1;
        let history = &mut self.site_mut(home).history;
        let is_relapse = history.given_back_at.is_some_and(|at| now.since(at) < RELAPSE_WITHIN);
        history.relapses = if is_relapse { (history.relapses + 1).min(RELAPSES_MAX) } else { 0 };
    }

    fn note_touch(&mut self, now: Instant, home: SiteId) {
        let by = self.policy.serves(home);
        let is_peer = |observer: &Observer| *observer == Observer::Peer(by);
        // A balancer that is cut off with the site must not undo what the others have done since.
        let is_in_touch = by != home
            && self.heard_for(now, by).is_some()
            && self.heard_for(now, home).is_some()
            && !self.sites[&home].observers.missing(now).any(is_peer)
            && !self.is_missed_by_witness(now, home, by);
        let since = &mut self.site_mut(home).history.in_touch_since;
        *since = is_in_touch.then(|| since.unwrap_or(now));
    }

    fn note_fence(&mut self, now: Instant, home: SiteId) {
        let is_fenced = self.policy.is_fenced(home);
        let since = &mut self.site_mut(home).history.fenced_since;
        *since = is_fenced.then(|| since.unwrap_or(now));
    }

    fn note_return(&mut self, now: Instant, home: SiteId) {
        let has_returned = self.is_return_reported(now, home);
        let since = &mut self.site_mut(home).history.returned_since;
        *since = has_returned.then(|| since.unwrap_or(now));
    }

    /// Whether the site that took over has given all calls back, or has had its time for that.
    fn is_return_reported(&self, now: Instant, home: SiteId) -> bool {
        let Some(by) = self.policy.failover.takeovers.get(&home) else { return false };
        let Some(report) = self.report(*by) else { return false };
        let Some(in_touch_for) = self.in_touch_for(now, home) else { return false };
        !self.policy.is_fenced(home)
            && (report.returned.contains(&home) || in_touch_for >= RETURNS_WITHIN)
            && self.is_way_home_open(home)
    }

    fn has_calls_back(&self, now: Instant, home: SiteId) -> bool {
        super::is_over(self.sites[&home].history.returned_since, RETURNED_FOR, now)
    }

    fn in_touch_for(&self, now: Instant, home: SiteId) -> Option<Duration> {
        self.sites[&home].history.in_touch_since.map(|since| now.since(since))
    }

    /// Whether a site is dead, or is taken over by one that misses it. While calls are going
    /// home, their messages would wake them again behind a cut, and the home would run them too.
    pub(super) fn is_lost(&self, now: Instant, home: SiteId) -> bool {
        let Some(&by) = self.policy.failover.takeovers.get(&home) else {
            return self.is_dead(home);
        };
        let mut missing = self.sites[&home].observers.missing(now);
        if self.policy.runner_of(home) == home {
            return self.is_dead(home) && !self.is_in_doubt(now, home, by);
        }
        self.is_dead(home)
            || !self.may_be_undone(now, home) && missing.any(|it| *it == Observer::Peer(by))
    }

    /// Whether another balancer may have sent the route of `home` back, unknown to this one. Behind
    /// a cut link, an order or a message would then wake calls that their home runs.
    pub(crate) fn may_be_undone(&self, now: Instant, home: SiteId) -> bool {
        now < self.outdated_until && self.policy.failover.takeovers.contains_key(&home)
    }

    /// Whether a site is lost while the one that serves its calls, by order or not, is heard.
    fn needs_fence(&self, now: Instant, home: SiteId) -> bool {
        self.is_lost(now, home)
            && self.heard_for(now, self.policy.serves(home)).is_some()
            && self.planted != Some(Planted::NoFence)
    }

    fn may_lift(&self, now: Instant, home: SiteId, fence: Fence) -> bool {
        let reports = [self.report(home), self.report(fence.by)];
        let has_merged = reports.iter().flatten().any(|it| it.merged.contains(&fence.id));
        // It is the last one alive. A fence that comes as a cut ends is newer than that view.
        let is_needed = self.is_dead(fence.by)
            && !self.is_served_elsewhere(fence.by)
            && self.heard_for(now, home).is_some()
            && self.sites[&home]
                .history
                .fenced_since
                .is_some_and(|at| now.since(at) >= BACKUP_HEARD_FOR)
            && !reports[0].is_some_and(|it| it.heard_by_others.contains(&fence.by));
        let wait = self.config.healthy_after;
        has_merged || is_needed || self.in_touch_for(now, home).is_some_and(|it| it >= wait)
    }

    /// How long a site that was taken over must be in touch before it gets its route back.
    pub(super) fn way_home_after(&self, home: SiteId) -> Duration {
        self.config.healthy_after * (1 << self.sites[&home].history.relapses)
    }

    /// Whether the sites themselves let the route of `home` go back to it.
    pub(super) fn is_way_home_open(&self, home: SiteId) -> bool {
        let is_paused = |site| self.report(site).is_some_and(|it| it.is_return_paused);
        self.config.auto_failover
            && self.report(home).is_some_and(|it| it.is_whole)
            && !is_paused(home)
            && !is_paused(self.policy.serves(home))
    }

    /// Whether a site has its calls and registrations back, and the site that gets its new calls
    /// has lost the link to it. New calls would not find those registrations up to date.
    fn is_apart(&self, now: Instant, home: SiteId) -> bool {
        let by = self.policy.serves(home);
        let said = self.sites[&home].observers.said(now, &Observer::Peer(by));
        self.policy.failover.returned.contains(&home)
            && said.is_some_and(|(answers, lasted)| !answers && lasted >= APART_FOR)
            && [home, by].iter().all(|site| self.heard_for(now, *site) >= Some(APART_FOR))
    }

    fn may_go_home(&self, now: Instant, home: SiteId) -> bool {
        (self.in_touch_for(now, home) >= Some(self.way_home_after(home))
            || self.is_apart(now, home))
            && self.is_way_home_open(home)
            && self.planted != Some(Planted::NeverRearms)
    }

    pub(super) fn site_mut(&mut self, site: SiteId) -> &mut Site {
        self.sites.get_mut(&site).expect("the sites are fixed, and this one is of their list")
    }
}
