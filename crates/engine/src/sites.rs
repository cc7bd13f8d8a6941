//! What the gate last reported about the sites: which of them answer, for which of them a message
//! may wake a dormant call, and which batches are still waiting to be applied.
//!
//! An engine without a gate serves as if there were no other site.

use std::time::Duration;

use tier_protocol::resource::Role;
use tier_protocol::{Condition, GateMessage, RecordHeader, SiteState};
use vocab::{Epoch, Instant, SiteId};

/// Every call in set-up has had a turn within this time: the longest pause of timer A.
const TURN_WITHIN: Duration = Duration::from_secs(16);

/// Within this time a restarted site serves, or the pings of a balancer show that it does not.
const START_SHOWS_WITHIN: Duration = Duration::from_secs(2);

#[derive(Clone, Debug)]
pub(crate) struct Sites {
    here: SiteId,
    state: SiteState,
    start: u64,
    alive: Vec<SiteId>,
    wakes_on_message: Vec<SiteId>,
    inbox: u64,
    waiting: Vec<SiteId>,
    has_gate: bool,
    condition: Box<Condition>,
    /// Until then a call in set-up may have been begun at another site too.
    twins_until: Instant,
    in_doubt_since: Option<Instant>,
    returning_since: Option<Instant>,
    /// The sites that were heard since this one was last in doubt. None of them has replaced it.
    settled_with: Vec<SiteId>,
    /// No other site has answered since this engine started.
    pub(crate) has_been_alone: bool,
}

impl Sites {
    pub(crate) fn new(here: SiteId, start: u64) -> Self {
        let (alive, wakes_on_message) = (Vec::new(), Vec::new());
        Self {
            here,
            state: SiteState::Serving,
            start,
            alive,
            wakes_on_message,
            inbox: 0,
            waiting: Vec::new(),
            has_gate: false,
            condition: Box::default(),
            twins_until: Instant(0),
            in_doubt_since: None,
            returning_since: None,
            settled_with: Vec::new(),
            has_been_alone: true,
        }
    }

    /// Takes over `GateMessage::Sites`; other messages say nothing of the sites.
    pub(crate) fn note(&mut self, now: Instant, message: GateMessage) {
        if let GateMessage::Sites {
            here,
            start,
            alive,
            wakes_on_message,
            inbox,
            waiting,
            condition,
            ..
        } = message
        {
            self.state = here;
            self.returning_since =
                self.returning_since.or(Some(now)).filter(|_| !self.is_serving());
            self.start = start;
            let others = alive.into_iter().map(|(site, _)| site).filter(|site| *site != self.here);
            let before = std::mem::replace(&mut self.alive, others.collect());
            // Calls that have begun during the doubt may have crossed until now.
            if self.is_in_doubt() && before.iter().any(|site| !self.alive.contains(site)) {
                self.in_doubt_since = Some(now);
            }
            self.has_been_alone &= self.alive.is_empty();
            self.wakes_on_message = wakes_on_message;
            self.inbox = inbox;
            self.waiting = waiting;
            self.has_gate = true;
            self.condition = condition.unwrap_or_default();
            self.note_settled();
            // A call that rose without need would beat the other site's, should that one take over.
            self.condition.outranks.retain(|site| !self.settled_with.contains(site));
        }
    }

    fn note_settled(&mut self) {
        if self.is_in_doubt() {
            return self.settled_with.clear();
        }
        let is_merged = self.state == SiteState::Serving && !self.condition.is_merging;
        for site in self.alive.iter().filter(|_| is_merged) {
            if !self.settled_with.contains(site) && !self.condition.outranks.contains(site) {
                self.settled_with.push(*site);
            }
        }
    }

    pub(crate) fn here(&self) -> SiteId {
        self.here
    }

    pub(crate) fn start(&self) -> u64 {
        self.start
    }

    pub(crate) fn is_serving(&self) -> bool {
        match self.state {
            SiteState::Serving => true,
            SiteState::Returning => false,
        }
    }

    /// Whether this site is returning from a restart that was so recent at `at` that a balancer may
    /// not have noticed it yet.
    pub(crate) fn had_just_started(&self, at: Instant) -> bool {
        self.returning_since.is_some_and(|since| at.since(since) < START_SHOWS_WITHIN)
    }

    pub(crate) fn is_alive(&self, site: SiteId) -> bool {
        self.alive.contains(&site)
    }

    /// Whether a site is fenced in favour of a third one. It may answer this one for hours, while
    /// nobody outside hears it.
    pub(crate) fn is_fenced(&self, site: SiteId) -> bool {
        self.condition.fenced.contains(&site)
    }

    /// The site that answers, if no other one does.
    pub(crate) fn only_one_alive(&self) -> Option<SiteId> {
        self.alive.first().copied().filter(|_| self.alive.len() == 1)
    }

    /// Whether no site that answers has a lower number than this one.
    pub(crate) fn is_lowest(&self) -> bool {
        self.alive.iter().all(|site| *site > self.here)
    }

    /// Whether there are more than two sites, so that some keep no copies of each other.
    pub(crate) fn has_third(&self) -> bool {
        self.alive.len().max(self.wakes_on_message.len()) > 1
    }

    /// This site may be replaced from now on, or no longer.
    pub(crate) fn note_doubt(&mut self, now: Instant, begins: bool) {
        self.twins_until = if begins { Instant::NEVER } else { now + TURN_WITHIN };
        self.in_doubt_since = begins.then(|| self.in_doubt_since.unwrap_or(now));
        self.note_settled();
    }

    pub(crate) fn is_in_doubt(&self) -> bool {
        self.in_doubt_since.is_some()
    }

    /// Whether a site is silent, this one is in doubt, and nobody has given that one up.
    pub(crate) fn doubts_death_of(&self, site: SiteId) -> bool {
        let is_given_up = self.condition.activated.contains(&site) || self.is_fenced(site);
        self.is_in_doubt() && site != self.here && !self.is_alive(site) && !is_given_up
    }

    pub(crate) fn in_doubt_since(&self) -> Option<Instant> {
        self.in_doubt_since
    }

    /// Whether another site may be running a call in this one's place.
    pub(crate) fn may_be_replaced(&self, header: &RecordHeader) -> bool {
        self.is_in_doubt() && self.may_have_copy(header)
    }

    /// Whether another site may have a call. It lacks one that began here and has never crossed.
    pub(crate) fn may_have_copy(&self, header: &RecordHeader) -> bool {
        let has_stayed = header.origin == self.here && header.stamp.epoch == self.first_epoch();
        !has_stayed || !header.crossed.is_empty()
    }

    /// Whether a site that can be asked may have begun one of the calls that are in set-up here.
    pub(crate) fn may_have_twins(&self, now: Instant) -> bool {
        now < self.twins_until && !self.alive.is_empty()
    }

    pub(crate) fn count_alive(&self) -> usize {
        self.alive.len()
    }

    pub(crate) fn hears_any(&self) -> bool {
        !self.alive.is_empty()
    }

    pub(crate) fn outranks_any(&self) -> bool {
        !self.condition.outranks.is_empty()
    }

    /// The epoch that a call of ours rises to with its next put, if it has to. The site that this
    /// one has taken over from may have woken the call before, and phones hear that site no more.
    /// A resource stays as it is, because its epoch follows its version.
    pub(crate) fn outranking_epoch(&self, header: &RecordHeader) -> Option<Epoch> {
        let epoch = header.stamp.epoch;
        let is_asleep_at_home =
            || header.home() == self.here && (epoch.is_given() || epoch < self.first_epoch());
        let above = |site: &SiteId| {
            let copy = match is_asleep_at_home() {
                true => self.waking_epoch(epoch),
                false => header.crossed_to(*site).filter(|_| header.home() == self.here)?.epoch,
            };
            Some(self.woken_at(*site, copy).woken_at(self.here))
        };
        let is_resource = || header.topic().is_some_and(|topic| topic.role == Role::Holds);
        self.condition.outranks.iter().filter_map(above).max().filter(|_| !is_resource())
    }

    /// Whether there is a gate that can ask other sites.
    pub(crate) fn has_gate(&self) -> bool {
        self.has_gate
    }

    pub(crate) fn wakes_on_message(&self, site: SiteId) -> bool {
        self.wakes_on_message.contains(&site)
    }

    /// Whether batches from other sites are not applied yet.
    pub(crate) fn inbox_waits(&self) -> bool {
        self.inbox > 0
    }

    /// Whether batches of this site are not applied yet.
    pub(crate) fn waits_from(&self, site: SiteId) -> bool {
        self.waiting.contains(&site)
    }

    /// The epoch of a call that begins here.
    pub(crate) fn first_epoch(&self) -> Epoch {
        Epoch::of_start(self.here, self.start)
    }

    /// The epoch of a call that begins here on a key whose earlier call ended under `floor`: one
    /// whose stamps are above the earlier call's, or other sites would take it for an old copy.
    ///
    /// Under an epoch of our own the token of a later lock is above already.
    pub(crate) fn beginning_epoch(&self, floor: Option<Epoch>) -> Epoch {
        let first = self.first_epoch();
        match floor.filter(|floor| *floor > first) {
            None => first,
            Some(floor) if floor.site == self.here => floor,
            Some(floor) => floor.woken_at(self.here),
        }
    }

    /// The epoch of a call of `epoch` that wakes here: above it, and above all that this site gave
    /// before its last start. What a site that was given the call has put since it woke it may come
    /// late, and is older, too.
    pub(crate) fn waking_epoch(&self, epoch: Epoch) -> Epoch {
        let last = match self.may_wake_at_home(epoch) {
            true => self.woken_at(epoch.site, epoch),
            false => epoch,
        };
        last.woken_at(self.here).max(self.first_epoch())
    }

    /// Whether a call of this epoch may be dormant at its home too, and wake there unnoticed: it
    /// was given to that site, or that site has restarted and fetched it.
    pub(crate) fn may_wake_at_home(&self, epoch: Epoch) -> bool {
        epoch.is_given_away(self.here) || self.restart_of(epoch.site) > Some(epoch)
    }

    /// The epoch with which another site would wake a call of this epoch.
    fn woken_at(&self, site: SiteId, epoch: Epoch) -> Epoch {
        let next = epoch.woken_at(site);
        self.restart_of(site).map_or(next, |first| first.max(next))
    }

    fn restart_of(&self, site: SiteId) -> Option<Epoch> {
        self.condition.restarts.iter().copied().find(|first| first.site == site)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_begins_above_what_ended_before() {
        let sites = Sites::new(SiteId(2), 3);
        let first = Epoch { n: 3 * Epoch::PER_START, site: SiteId(2) };
        let at = |n, site| Epoch { n: first.n + n, site: SiteId(site) };
        assert_eq!(sites.beginning_epoch(None), first);
        let low = Epoch { n: 65_540, site: SiteId(1) };
        assert_eq!(sites.beginning_epoch(Some(low)), first);
        assert_eq!(sites.beginning_epoch(Some(first)), first);
        assert_eq!(sites.beginning_epoch(Some(at(4, 2))), at(4, 2));
        assert_eq!(sites.beginning_epoch(Some(at(4, 1))), at(6, 2));
        assert_eq!(sites.beginning_epoch(Some(at(0, 1))), at(2, 2));
    }

    #[test]
    fn a_waking_epoch_is_above_both() {
        let sites = Sites::new(SiteId(2), 3);
        let floor = 3 * Epoch::PER_START;
        let low = Epoch { n: 5, site: SiteId(1) };
        assert_eq!(sites.waking_epoch(low), Epoch { n: floor, site: SiteId(2) });
        let given_away = Epoch { n: floor + 9, site: SiteId(1) };
        assert_eq!(sites.waking_epoch(given_away), Epoch { n: floor + 12, site: SiteId(2) });
        let given_here = Epoch { n: floor + 9, site: SiteId(2) };
        assert_eq!(sites.waking_epoch(given_here), Epoch { n: floor + 10, site: SiteId(2) });
        let woken = Epoch { n: floor + 10, site: SiteId(1) };
        assert_eq!(sites.waking_epoch(woken), Epoch { n: floor + 12, site: SiteId(2) });
        let same = Epoch { n: floor, site: SiteId(1) };
        assert!(sites.waking_epoch(same) > same);
    }
}
