//! What the judge does about a death, and how it undoes that.
//!
//! ```text
//!           dead, and no doubt             it has merged           whole, and in touch for long
//!   at home ──────────────────► taken over ─────────────► taken over ─────────────────► at home
//!                               and fenced
//! ```
//! A site whose death is in doubt, or that only another site hears, keeps its route in the policy:
//! only this balancer sends its messages on a *detour*, for as long as that lasts.

use std::time::Duration;

use vocab::{Instant, SiteId};

use super::evidence::Observer;
use super::{Judge, Output, Site, Standing};
use crate::Planted;
use crate::policy::Fence;
use crate::verdict::SiteReport;

/// Time between two tries to order the activation.
const ORDER_AGAIN_AFTER: Duration = Duration::from_secs(5);
/// Tries after which the operator is told to order it.
const ORDERS_MAX: u32 = 12;
/// Messages wait so long for the answer to the first order, because `activation = "operator"`
/// refuses them before it.
const ORDER_AWAITED_FOR: Duration = Duration::from_millis(500);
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

/// The order to wake the calls of a site that was taken over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Order {
    /// Nobody knows whom to order.
    Impossible,
    /// Waits for the answer.
    Asked { tries: u32, at: Instant },
    /// Waits to be given again.
    Again { tries: u32, at: Instant, why: String },
    /// It was taken.
    Taken { calls: u64 },
    /// It was given up.
    Failed { why: String },
}

/// Why the messages of a site go to another one although the policy does not say so.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Detour {
    /// That site hears it, and passes messages on in both directions.
    HeardByPeer,
    /// It may be serving another balancer.
    InDoubt,
}

/// What the judge remembers of the takeovers of one site.
#[derive(Debug, Default)]
pub(super) struct History {
    /// With the site that it was given to.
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
        for index in 0..self.ids.len() {
            let site = self.ids[index];
            self.take_over(now, site);
        }
        for index in 0..self.ids.len() {
            let site = self.ids[index];
            self.note_touch(now, site);
            self.fence(now, site);
            self.give_back(now, site);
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

    /// The site that gets the messages of `site` while this balancer cannot reach it.
    pub(crate) fn detour(&self, now: Instant, site: SiteId) -> Option<SiteId> {
        self.detour_of(now, site).map(|(to, _)| to)
    }

    /// Whether a site seems dead that may be serving another balancer.
    pub(crate) fn doubts_any(&self, now: Instant) -> bool {
        let is_doubted = |site: &SiteId| {
            self.policy.runner_of(*site) == *site
                && matches!(self.detour_of(now, *site), Some((_, Detour::InDoubt)))
        };
        self.ids.iter().any(is_doubted)
    }

    pub(super) fn detour_of(&self, now: Instant, site: SiteId) -> Option<(SiteId, Detour)> {
        let to = self.config.backups.get(&site).copied().filter(|_| self.config.auto_failover)?;
        if self.missed_for(now, site) < self.config.dead_after
            || self.policy.failover.overruled.contains(&site)
        {
            return None;
        }
        if self.is_dead(site) {
            return self.is_in_doubt(now, site, to).then_some((to, Detour::InDoubt));
        }
        self.peer_that_hears(now, site).map(|peer| (peer, Detour::HeardByPeer))
    }

    /// Whether the messages of `home` are to wait for the answer to the order that wakes its calls.
    pub(crate) fn awaits_order(&self, now: Instant, home: SiteId) -> bool {
        let order = self.sites.get(&home).and_then(|site| site.history.order.as_ref());
        matches!(order, Some((_, Order::Asked { tries: 1, at })) if now < *at + ORDER_AWAITED_FOR)
    }

    /// For how long this balancer has missed the engines of `site`.
    pub(crate) fn missed_for(&self, now: Instant, site: SiteId) -> Duration {
        let missed = self.own_view(now, site).filter(|(answers, _)| !answers);
        missed.map_or(Duration::ZERO, |(_, lasted)| lasted)
    }

    /// A site that hears `site`, and can pass its messages on; its backup if possible.
    pub(crate) fn peer_that_hears(&self, now: Instant, site: SiteId) -> Option<SiteId> {
        let observers = &self.sites.get(&site)?.observers;
        let hears =
            |by: &SiteId| observers.said(now, &Observer::Peer(*by)).is_some_and(|(is, _)| is);
        std::iter::once(self.config.backups.get(&site)?).chain(&self.ids).copied().find(hears)
    }

    pub(super) fn heard_for(&self, now: Instant, site: SiteId) -> Option<Duration> {
        self.own_view(now, site).filter(|(answers, _)| *answers).map(|(_, lasted)| lasted)
    }

    fn own_view(&self, now: Instant, site: SiteId) -> Option<(bool, Duration)> {
        self.sites.get(&site)?.observers.said(now, &Observer::Balancer)
    }

    fn is_dead(&self, site: SiteId) -> bool {
        self.standing(site) == Some(Standing::Dead)
    }

    fn report(&self, site: SiteId) -> Option<&SiteReport> {
        self.sites.get(&site)?.report.as_ref()
    }

    /// A balancer and the site beside it cannot tell the death of the other data centre from a cut
    /// line. A witness can, if it hears the backup.
    fn is_in_doubt(&self, now: Instant, home: SiteId, backup: SiteId) -> bool {
        let report = self.report(backup).filter(|_| self.planted != Some(Planted::NoDoubt));
        report.is_some_and(|report| {
            report.heard_by_others.contains(&home)
                || (report.misses_balancer && !self.is_missed_by_witness(now, home, backup))
        })
    }

    /// Whether a witness misses `site` and hears `other`. One that misses both may be blind.
    fn is_missed_by_witness(&self, now: Instant, site: SiteId, other: SiteId) -> bool {
        let (Some(site), Some(other)) = (self.sites.get(&site), self.sites.get(&other)) else {
            return false;
        };
        site.observers.missing(now).any(|observer| {
            matches!(observer, Observer::Witness(_))
                && other.observers.said(now, observer).is_some_and(|(answers, _)| answers)
        })
    }

    /// It is enough that this balancer hears the backup, whatever others say of it. Calls that an
    /// operator has sent away stay where they were sent.
    fn take_over(&mut self, now: Instant, home: SiteId) {
        let failover = &self.policy.failover;
        if failover.overruled.contains(&home) {
            if self.heard_for(now, home).is_some() {
                self.policy.failover.overruled.remove(&home);
                self.policy.failover.revision += 1;
            }
            return;
        }
        if !self.config.auto_failover || !self.is_dead(home) || self.policy.serves(home) != home {
            return;
        }
        let Some(&to) = self.config.backups.get(&home) else { return };
        let is_ready = self.heard_for(now, to).is_some_and(|lasted| lasted >= BACKUP_HEARD_FOR)
            && failover.fences.get(&to).is_none_or(|fence| fence.by == home);
        let is_spent = self.planted == Some(Planted::NeverRearms) && !failover.takeovers.is_empty();
        if !is_ready || is_spent || self.is_in_doubt(now, home, to) {
            return;
        }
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

    /// Notes in the policy whether a site that is taken over runs its own calls again.
    fn note_return(&mut self, now: Instant, home: SiteId) {
        let by = self.policy.failover.takeovers.get(&home).filter(|_| !self.policy.is_fenced(home));
        let is_on_probation = by.is_some();
        let has_all = |it: &SiteReport| it.returned.contains(&home);
        let has_returned = self.in_touch_for(now, home).is_some_and(|lasted| {
            by.and_then(|by| self.report(*by))
                .is_some_and(|it| has_all(it) || lasted >= RETURNS_WITHIN)
        }) && self.is_way_home_open(home);
        let since = &mut self.site_mut(home).history.returned_since;
        *since = has_returned.then(|| since.unwrap_or(now));
        let is_due = since.is_some_and(|since| now.since(since) >= RETURNED_FOR);
        let failover = &mut self.policy.failover;
        let has_changed = match is_on_probation {
            true => is_due && failover.returned.insert(home),
            false => failover.returned.remove(&home),
        };
        failover.revision += u64::from(has_changed);
    }

    fn in_touch_for(&self, now: Instant, home: SiteId) -> Option<Duration> {
        self.sites[&home].history.in_touch_since.map(|since| now.since(since))
    }

    /// Whether a site is dead, or is taken over by one that misses it. While calls are going
    /// home, their messages would wake them again behind a cut, and the home would run them too.
    fn is_lost(&self, now: Instant, home: SiteId) -> bool {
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

    /// Fences a dead site whose calls another one serves, by order or not, and lifts the fence.
    fn fence(&mut self, now: Instant, home: SiteId) {
        let by = self.policy.serves(home);
        let before = self.policy.failover.fences.get(&home).copied();
        let since = &mut self.site_mut(home).history.fenced_since;
        *since = before.map(|_| since.unwrap_or(now));
        let fresh = Fence { by, id: (now.0 / 1_000) << 16 | u64::from(home.0) };
        let next = match before {
            _ if by == home || self.planted == Some(Planted::NoFence) => None,
            Some(fence) if self.may_lift(now, home, fence) => None,
            Some(fence) if fence.by == by => before,
            Some(_) => Some(fresh),
            None => (self.is_lost(now, home) && self.heard_for(now, by).is_some()).then_some(fresh),
        };
        if next != before {
            let failover = &mut self.policy.failover;
            failover.revision += 1;
            failover.fences.remove(&home);
            failover.fences.extend(next.map(|fence| (home, fence)));
        }
    }

    fn may_lift(&self, now: Instant, home: SiteId, fence: Fence) -> bool {
        let reports = [self.report(home), self.report(fence.by)];
        let has_merged = reports.iter().flatten().any(|it| it.merged.contains(&fence.id));
        // It is the last one alive. A fence that comes as a cut ends is newer than that view.
        let is_needed = self.is_dead(fence.by)
            && self.heard_for(now, home).is_some()
            && self.sites[&home]
                .history
                .fenced_since
                .is_some_and(|at| now.since(at) >= BACKUP_HEARD_FOR)
            && !reports[0].is_some_and(|it| it.heard_by_others.contains(&fence.by));
        // A site of an older release does not merge on demand, but replication does it in time.
        let can_merge = reports.iter().all(Option::is_some);
        let wait = if can_merge { self.config.healthy_after } else { Duration::ZERO };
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

    fn give_back(&mut self, now: Instant, home: SiteId) {
        let is_due = self.policy.failover.takeovers.contains_key(&home)
            && (self.in_touch_for(now, home) >= Some(self.way_home_after(home))
                || self.is_apart(now, home))
            && self.is_way_home_open(home)
            && !self.policy.is_fenced(home)
            && self.planted != Some(Planted::NeverRearms);
        if is_due {
            self.policy.give_back(home);
            self.site_mut(home).history.given_back_at = Some(now);
        }
    }

    /// Each balancer that finds a site dead and taken over orders the activation, also after its
    /// restart: the one that took over may have died before it could.
    fn order(&mut self, now: Instant, home: SiteId) {
        let to = self.policy.failover.takeovers.get(&home).copied();
        let is_lost = self.is_lost(now, home) && self.policy.runner_of(home) != home;
        let is_orderable = to.is_some_and(|to| self.config.orderable.contains(&to));
        let held = &mut self.site_mut(home).history.order;
        // Calls may have gone home since the last order, so a second death needs another one.
        let Some(to) = to.filter(|_| is_lost) else { return *held = None };
        let tries = match held.as_ref().filter(|(at, _)| *at == to) {
            None if !is_orderable => return *held = Some((to, Order::Impossible)),
            None => 1,
            Some((_, Order::Again { tries, at, .. })) if *at <= now => tries + 1,
            Some(_) => return,
        };
        *held = Some((to, Order::Asked { tries, at: now }));
        self.outputs.push_back(Output::Activate { home, at: to });
    }

    pub(super) fn note_answer(&mut self, now: Instant, home: SiteId, answer: Result<u64, String>) {
        let held = self.sites.get_mut(&home).and_then(|site| site.history.order.as_mut());
        let Some((_, order)) = held else { return };
        let Order::Asked { tries, at: _ } = *order else { return };
        *order = match answer {
            Ok(calls) => Order::Taken { calls },
            Err(why) if tries >= ORDERS_MAX => Order::Failed { why },
            Err(why) => Order::Again { tries, at: now + ORDER_AGAIN_AFTER, why },
        };
    }

    fn site_mut(&mut self, site: SiteId) -> &mut Site {
        self.sites.get_mut(&site).expect("the sites are fixed, and this one is of their list")
    }
}

impl History {
    /// When the order is to be given again. All else is looked at with each round of pings.
    pub(super) fn wake_at(&self) -> Option<Instant> {
        match &self.order {
            Some((_, Order::Again { at, .. })) => Some(*at),
            Some(_) | None => None,
        }
    }
}
