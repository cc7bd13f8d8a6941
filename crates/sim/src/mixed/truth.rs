//! What is really broken at this moment, and what follows from that for a deployment that works.
//!
//! It is computed from the script alone. No process is asked what it believes.

use std::time::Duration;

use balancer::FAILOVER_AFTER;

use super::faults::{Fault, OPENING};
use super::layout::{Front, Layout, PLACES, Place};

/// The network has moved the shared address away from a balancer that is gone for so long.
const ADDRESS_MOVES_AFTER: Duration = Duration::from_secs(1);
/// A site that has started serves when it has heard all others for so long.
const GREETING: Duration = Duration::from_secs(3);
/// A site that hears no other one serves this long after its start: `return_wait_s`, and a margin.
const RETURN_WAIT: Duration = Duration::from_secs(33);
/// Links are made again and copies are refilled within this time after a fault.
const REFILL: Duration = Duration::from_secs(5);
/// A site that is away for so long may be given up: the silence began with its last heartbeat. The
/// second time is that of a balancer's pings alone.
const GIVEN_UP_AFTER: [Duration; 2] = [
    FAILOVER_AFTER.saturating_sub(Duration::from_millis(400)),
    FAILOVER_AFTER.saturating_sub(Duration::from_millis(550)),
];
/// After a pause of this length, a site takes no SIP until the others answer, or for so long.
const STALE_AFTER: Duration = Duration::from_millis(700);
const ASKS_FOR: Duration = Duration::from_millis(2_200);
/// A site has its calls back within this time after its return. Until then a balancer fences it
/// again as soon as its backup misses it.
const RETURNS_WITHIN: Duration = Duration::from_secs(7);
/// After a cut, a site has been pinged within this time, which includes one survey.
pub(super) const PINGED_WITHIN: Duration = Duration::from_millis(300);
/// It has dialled its backup again, and has merged, within this one.
const RELINKS_WITHIN: Duration = Duration::from_millis(1_700);
/// A link that was slow is protected again within this time.
const PROTECTS_WITHIN: Duration = Duration::from_millis(1_200);

#[derive(Debug)]
pub(super) struct Truth {
    pub(super) layout: Layout,
    /// How many faults hold each place dead, and paused.
    dead: [u8; PLACES],
    paused: [u8; PLACES],
    cut: [[u8; PLACES]; PLACES],
    /// Faults that hold now.
    pub(super) faults: usize,
    sites: [SiteTruth; 3],
    /// Since when the phones cannot reach each balancer.
    edge_down_since: [Option<Duration>; 2],
    /// Since when not all sites hear each other.
    apart_since: Option<Duration>,
    /// Since when they do.
    linked_since: Option<Duration>,
    /// When two running sites last could not hear each other.
    cut_at: Option<Duration>,
    /// When the line between two data centres with balancers was last cut.
    parted_at: Option<Duration>,
    /// From when on a change is copied without delay.
    copies_from: Duration,
}

#[derive(Clone, Copy, Debug, Default)]
struct SiteTruth {
    /// `None` while it is dead.
    started_at: Option<Duration>,
    is_ready: bool,
    /// When [`Truth::is_away`] last held.
    away_at: Option<Duration>,
    /// It has been away from all phones at once, and the sites have been apart since.
    is_unmerged: bool,
    paused_since: Option<Duration>,
    asks_until: Duration,
    /// When [`Truth::is_alone`] last held.
    alone_at: Option<Duration>,
    /// Since when it had held then.
    alone_since: Duration,
    killed_at: Option<Duration>,
    /// Nothing else was wrong when it was killed.
    was_killed_alone: bool,
    /// Since when the phones of each side are not served by it.
    out_since: [Option<Duration>; 2],
}

impl Truth {
    pub(super) fn new(layout: Layout) -> Self {
        Self {
            layout,
            dead: [0; PLACES],
            paused: [0; PLACES],
            cut: [[0; PLACES]; PLACES],
            faults: 0,
            sites: [SiteTruth { started_at: Some(Duration::ZERO), ..SiteTruth::default() }; 3],
            edge_down_since: [None; 2],
            apart_since: None,
            linked_since: Some(Duration::ZERO),
            cut_at: None,
            parted_at: None,
            copies_from: GREETING,
        }
    }

    /// A fault begins, or ends.
    pub(super) fn change(&mut self, now: Duration, fault: &Fault, begins: bool) {
        let count = |count: &mut u8| *count = if begins { *count + 1 } else { *count - 1 };
        for site in 0..self.layout.sites {
            if matches!(fault, Fault::Dead(all) if begins && all.contains(&Place::Site(site))) {
                self.sites[site].killed_at = Some(now);
                self.sites[site].was_killed_alone = self.faults == 0 && self.copies_from <= now;
            }
        }
        self.faults = if begins { self.faults + 1 } else { self.faults - 1 };
        match fault {
            Fault::Dead(all) => all.iter().for_each(|place| count(&mut self.dead[place.index()])),
            Fault::Paused(place) => count(&mut self.paused[place.index()]),
            Fault::Cut(all) => {
                all.iter().for_each(|(a, b)| count(&mut self.cut[a.index()][b.index()]))
            }
        }
        self.advance(now);
    }

    /// Notes what has changed by the passing of time.
    pub(super) fn advance(&mut self, now: Duration) {
        let since = |field: Option<Duration>, holds: bool| field.or(Some(now)).filter(|_| holds);
        let all = 0..self.layout.sites;
        let is_linked = |a| all.clone().all(|b| self.talk(Place::Site(a), Place::Site(b)));
        let is_apart = !all.clone().all(is_linked);
        if let Some(began) = self.apart_since.filter(|_| !is_apart) {
            let is_new = all.clone().any(|site| !self.sites[site].is_ready);
            let backlog = if is_new { REFILL } else { REFILL.min(2 * (now - began)) };
            self.copies_from = self.copies_from.max(now + backlog);
        }
        if is_apart && !self.are_joined(Place::Balancer(0), Place::Balancer(1)) {
            self.parted_at = Some(now);
        }
        if is_apart && self.has_cut_between_sites() {
            self.cut_at = Some(now);
        }
        self.apart_since = since(self.apart_since, is_apart);
        self.linked_since = since(self.linked_since, !is_apart);
        for balancer in 0..self.layout.balancers() {
            let is_down = !self.talk(Place::Outside, Place::Balancer(balancer));
            self.edge_down_since[balancer] = since(self.edge_down_since[balancer], is_down);
        }
        for site in all {
            if self.is_alone(site) {
                let it = &mut self.sites[site];
                if it.alone_at.replace(now).is_none_or(|at| at + PINGED_WITHIN < now) {
                    it.alone_since = now;
                }
            }
            let is_gone = (0..self.layout.balancers()).all(|side| self.is_away(now, site, side));
            self.sites[site].is_unmerged = is_apart && (is_gone || self.sites[site].is_unmerged);
            let is_ready = self.note_life(now, site);
            let is_asking = self.note_pause(now, site);
            for side in 0..self.layout.balancers() {
                if self.is_away(now, site, side) && now > OPENING {
                    self.sites[site].away_at = Some(now);
                }
                let edge = Place::Balancer(self.edge(now, side));
                let serves = is_ready
                    && !is_asking
                    && self.talk(Place::Outside, edge)
                    && self.talk(edge, Place::Site(site));
                self.sites[site].out_since[side] = since(self.sites[site].out_since[side], !serves);
            }
        }
    }

    /// Notes the pause of a site, and says whether it may still be waiting for an answer since.
    fn note_pause(&mut self, now: Duration, site: usize) -> bool {
        let is_paused = self.is_paused(Place::Site(site));
        let it = &mut self.sites[site];
        if it.paused_since.is_some_and(|since| now - since >= STALE_AFTER) {
            it.asks_until = now + ASKS_FOR;
        }
        it.paused_since = it.paused_since.or(Some(now)).filter(|_| is_paused);
        now < it.asks_until && self.apart_since.is_some()
    }

    /// Notes the start of a site, and says whether it must be serving by now.
    fn note_life(&mut self, now: Duration, site: usize) -> bool {
        let (place, linked_since) = (Place::Site(site), self.linked_since);
        let (is_dead, is_paused) = (self.is_dead(place), self.is_paused(place));
        let site = &mut self.sites[site];
        site.started_at = site.started_at.or(Some(now)).filter(|_| !is_dead);
        let has_waited = site.started_at.is_some_and(|at| at + RETURN_WAIT <= now);
        let has_greeted = linked_since.is_some_and(|at| at + GREETING <= now);
        site.is_ready = !is_dead && (site.is_ready || !is_paused && (has_waited || has_greeted));
        site.is_ready
    }

    /// When a site was killed in front of our balancers, if that is all that is wrong.
    pub(super) fn killed_alone_at(&self, site: usize) -> Option<Duration> {
        let SiteTruth { killed_at, was_killed_alone, started_at, .. } = self.sites[site];
        killed_at.filter(|_| {
            was_killed_alone && started_at.is_none() && self.layout.front != Front::Foreign
        })
    }

    /// Whether a site is dead, or has yet to serve after its restart.
    pub(super) fn has_died_lately(&self, site: usize) -> bool {
        !self.sites[site].is_ready
    }

    /// Whether a site has restarted or gone on after a pause, and may serve sooner than it has to.
    pub(super) fn may_serve_early(&self, now: Duration, site: usize) -> bool {
        let SiteTruth { is_ready, asks_until, .. } = self.sites[site];
        self.runs(Place::Site(site)) && (!is_ready || now < asks_until)
    }

    pub(super) fn is_dead(&self, place: Place) -> bool {
        self.dead[place.index()] > 0
    }

    pub(super) fn is_paused(&self, place: Place) -> bool {
        self.paused[place.index()] > 0
    }

    pub(super) fn runs(&self, place: Place) -> bool {
        !self.is_dead(place) && !self.is_paused(place)
    }

    /// Whether bytes get from one place to the other.
    pub(super) fn flows(&self, from: Place, to: Place) -> bool {
        self.cut[from.index()][to.index()] == 0
    }

    pub(super) fn are_joined(&self, a: Place, b: Place) -> bool {
        self.flows(a, b) && self.flows(b, a)
    }

    /// Whether two sites that run do not hear each other.
    pub(super) fn has_cut_between_sites(&self) -> bool {
        let running = || (0..self.layout.sites).map(Place::Site).filter(|site| self.runs(*site));
        running().any(|a| running().any(|b| !self.flows(a, b)))
    }

    /// The same, or their link has yet to be made again.
    pub(super) fn had_cut_lately(&self, now: Duration) -> bool {
        self.cut_at.is_some_and(|at| now <= at + RELINKS_WITHIN)
    }

    /// Whether a site has been away from the phones of a side for so long that it may be given up.
    /// That is sooner if another site had missed it already.
    pub(super) fn is_away(&self, now: Duration, site: usize, side: usize) -> bool {
        self.sites[site].out_since[side].is_some_and(|since| {
            let was_missed =
                self.apart_since.is_some_and(|apart| apart < since || self.copies_from > since);
            now - since >= GIVEN_UP_AFTER[usize::from(was_missed)]
        })
    }

    /// Whether a site was rightly given up, and a cut keeps it from the merge that lifts its fence.
    pub(super) fn stays_fenced(&self, site: usize) -> bool {
        self.sites[site].is_unmerged && self.has_cut_between_sites()
    }

    /// Whether programs reach only such sites.
    pub(super) fn reaches_only_fenced(&self) -> bool {
        let is_reached = |site: &usize| self.are_joined(Place::Outside, Place::Site(*site));
        self.layout.front != Front::Foreign
            && (0..self.layout.sites).filter(is_reached).all(|site| self.stays_fenced(site))
    }

    /// Whether another site may be running the calls of this one.
    pub(super) fn may_be_given_up(&self, now: Duration, site: usize, side: usize) -> bool {
        let was_returning = self.sites[site]
            .away_at
            .zip(self.apart_since)
            .is_some_and(|(away, apart)| away < apart && apart < away + RETURNS_WITHIN);
        self.is_away(now, site, side) && !self.is_relayed(now, site, side)
            || self.is_denied_by_witness(now, site)
            || was_returning
                && self.layout.front != Front::Foreign
                && !self.talk(Place::Site(site), Place::Site(self.layout.backup_of(site)))
    }

    /// Whether a balancer of ours can reach a site through another one, over a link that stands.
    pub(super) fn is_relayed(&self, now: Duration, site: usize, side: usize) -> bool {
        let relays = |by| {
            self.talk(Place::Site(site), Place::Site(by)) && self.out_for(now, by, side).is_none()
        };
        self.layout.front != Front::Foreign
            && self.copies_since(now).is_some()
            && (0..self.layout.sites).any(relays)
    }

    /// Whether one of two balancers and the witness miss a site, which may serve the other one.
    fn is_denied_by_witness(&self, now: Duration, site: usize) -> bool {
        let sees = |at: usize| self.talk(Place::Witness, Place::Balancer(at));
        let denies = |side| self.is_away(now, site, side) && sees(side) && !sees(1 - side);
        self.layout.front == Front::Two && self.layout.has_witness && (0..2).any(denies)
    }

    /// Whether messages may be going to another site than their call's, without a fence that every
    /// balancer knows.
    pub(super) fn lets_calls_stray(&self, now: Duration) -> bool {
        let is_given_up = |site| {
            (0..self.layout.balancers()).all(|side| self.is_away(now, site, side))
                || self.is_denied_by_witness(now, site)
        };
        let has_given_up = || (0..self.layout.sites).any(is_given_up);
        match self.layout.front {
            Front::One => false,
            Front::Two if !self.talk(Place::Balancer(0), Place::Balancer(1)) => has_given_up(),
            Front::Two => self.parted_at.is_some_and(|at| now <= at + PINGED_WITHIN),
            Front::Foreign => self.is_dead(Place::Balancer(0)) || has_given_up(),
        }
    }

    /// Whether phones reach two sites that do not hear each other.
    pub(super) fn is_split(&self) -> bool {
        let edges = (0..self.layout.balancers()).map(Place::Balancer);
        let edges = edges.filter(|edge| self.talk(Place::Outside, *edge));
        let sites = (0..self.layout.sites).map(Place::Site);
        let reached = sites.filter(|site| edges.clone().any(|edge| self.talk(edge, *site)));
        reached.clone().any(|a| reached.clone().any(|b| !self.flows(a, b)))
    }

    /// Whether one of three sites serves, and hears neither of the others.
    pub(super) fn has_lone_third(&self) -> bool {
        let hears = |a, step| self.talk(Place::Site(a), Place::Site((a + step) % 3));
        let serves =
            |site: usize| self.sites[site].out_since[..self.layout.balancers()].contains(&None);
        self.layout.sites == 3 && (0..3).any(|it| serves(it) && !hears(it, 1) && !hears(it, 2))
    }

    /// Whether a site runs, and is in touch neither with its backup nor with a balancer of ours
    /// that hears the backup.
    pub(super) fn is_alone(&self, site: usize) -> bool {
        let (here, backup) = (Place::Site(site), Place::Site(self.layout.backup_of(site)));
        let mut balancers = (0..self.layout.balancers()).map(Place::Balancer);
        let is_told = self.layout.front != Front::Foreign
            && balancers.any(|edge| self.talk(edge, here) && self.talk(edge, backup));
        self.runs(here) && !self.talk(here, backup) && !is_told
    }

    /// Whether a site is alone, or cannot have heard yet what happened while it was.
    pub(super) fn was_alone_lately(&self, now: Duration, site: usize) -> bool {
        let within =
            if self.layout.front == Front::Foreign { RELINKS_WITHIN } else { PINGED_WITHIN };
        self.sites[site].alone_at.is_some_and(|at| now <= at + within)
    }

    /// The same of a site that ran on behind a cut while it may have been given up.
    pub(super) fn was_cut_off_lately(&self, now: Duration, site: usize) -> bool {
        self.was_alone_lately(now, site)
            && self.had_cut_lately(now)
            && self.sites[site].away_at.is_some()
    }

    /// Whether that was so at an earlier time, during its last cut.
    pub(super) fn was_cut_off_at(&self, then: Duration, site: usize) -> bool {
        self.sites[site].alone_since <= then && self.was_cut_off_lately(then, site)
    }

    /// Whether phones have just got the way back to a site that was cut off, and may be replaced.
    /// One balancer of ours would have fenced it.
    pub(super) fn is_just_back(&self, now: Duration, site: usize) -> bool {
        let SiteTruth { away_at, out_since, .. } = self.sites[site];
        self.layout.front != Front::One
            && self.was_cut_off_lately(now, site)
            && out_since == [None; 2]
            && away_at.is_some_and(|at| now <= at + RELINKS_WITHIN)
    }

    /// Whether a foreign load balancer has lost the way to a site that its backup still hears.
    pub(super) fn has_unheard_site(&self) -> bool {
        let is_unheard = |site| {
            self.talk(Place::Site(site), Place::Site(self.layout.backup_of(site)))
                && !self.are_joined(Place::Site(site), Place::Balancer(0))
        };
        self.layout.front == Front::Foreign && (0..self.layout.sites).any(is_unheard)
    }

    /// Whether one of two balancers cannot send to the phones, but pings a site that serves them.
    pub(super) fn has_blind_edge(&self) -> bool {
        let is_blind = |at: usize| {
            let (edge, other) = (Place::Balancer(at), Place::Balancer(1 - at));
            let mut sites = (0..self.layout.sites).map(Place::Site);
            !self.flows(edge, Place::Outside)
                && sites.any(|site| self.talk(edge, site) && self.talk(other, site))
        };
        self.layout.front == Front::Two && (0..2).any(is_blind)
    }

    /// Whether both run and hear each other.
    pub(super) fn talk(&self, a: Place, b: Place) -> bool {
        self.runs(a) && self.runs(b) && self.are_joined(a, b)
    }

    /// The balancer that gets what the phones of a side send to the shared address.
    pub(super) fn edge(&self, now: Duration, side: usize) -> usize {
        let is_gone = |at: usize| {
            self.edge_down_since[at].is_some_and(|since| now >= since + ADDRESS_MOVES_AFTER)
        };
        let moves = self.layout.front == Front::Two && is_gone(side) && !is_gone(1 - side);
        if moves { 1 - side } else { side }
    }

    /// For how long the phones of a side have not been served by a site.
    pub(super) fn out_for(&self, now: Duration, site: usize, side: usize) -> Option<Duration> {
        self.sites[site].out_since[side].map(|since| now - since)
    }

    /// Whether what a site says now can only have left after its backup had the state.
    pub(super) fn had_to_wait(&self, now: Duration, site: usize) -> bool {
        let (since, wait) = (self.apart_since.unwrap_or(now), Duration::from_millis(250));
        self.layout.is_acknowledged
            && self.copies_from + PROTECTS_WITHIN <= since
            && now < since + wait
            && !self.is_dead(Place::Site(self.layout.backup_of(site)))
    }

    /// Since when changes have been copied without delay.
    pub(super) fn copies_since(&self, now: Duration) -> Option<Duration> {
        (self.apart_since.is_none() && self.copies_from <= now).then_some(self.copies_from)
    }
}
