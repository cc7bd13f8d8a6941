//! What has yet to cross to other sites: a mark for each call whose newest state a site lacks, the
//! batches on their way, and the sweeps that find lost copies.

mod cdr_batches;
mod crossing;
mod delegation;
mod hints;
mod protection;
mod sweep;
mod to_site;

use std::collections::{BTreeMap, BTreeSet};

use tier_protocol::Tombstone;
use vocab::{CallKey, Instant, SiteId, Stamp};

use crate::calls::Calls;
use crate::cdrs::Cdrs;
use crate::context::Context;
use crate::disk::Saved;
use crate::hint::Decision;
use crate::input_output::Reason;
use crate::pace::Pacer;
use crate::stats::{MarkStory, OutboundStats};
use crate::values::{Applied, Wake};

use crossing::target;
use protection::Waits;
use sweep::Sweeps;
use to_site::{Stage, ToSite};

pub(crate) use delegation::send_delegated;

/// What a removal takes in a batch, about.
const REMOVAL_BYTES: usize = 64;
/// How many of the newest removals are sent again to a backup site that has restarted empty. Older
/// ones were applied long ago.
const REPEATED_REMOVALS: usize = 10_000;

/// Everything that is to cross.
#[derive(Debug)]
pub(crate) struct Outbound {
    sites: BTreeMap<SiteId, ToSite>,
    batches: u64,
    /// Until then the primary builds the batches itself, even if another member is configured to.
    delegates_again_at: Instant,
    sweeps: Sweeps,
    waits: Waits,
    cdrs: Cdrs,
    /// No batch of CDRs alone leaves before this.
    cdr_batch_after: Instant,
}

impl Outbound {
    pub(crate) fn new() -> Self {
        Self {
            sites: BTreeMap::new(),
            batches: 0,
            delegates_again_at: Instant(0),
            sweeps: Sweeps::default(),
            waits: Waits::default(),
            cdrs: Cdrs::default(),
            cdr_batch_after: Instant(0),
        }
    }

    /// What crosses to `site`; begun when it is first needed.
    fn to(&mut self, cx: &Context, site: SiteId) -> &mut ToSite {
        let is_alive = || cx.sites.contains_key(&site);
        self.sites.entry(site).or_insert_with(|| ToSite::new(is_alive()))
    }

    /// Other sites answer, or do so no longer.
    pub(crate) fn note_sites(&mut self, cx: &Context) {
        for (site, to) in &mut self.sites {
            to.is_alive = cx.sites.contains_key(site);
        }
    }

    /// A site has fallen silent. Its open batches go again, because their records do not age while
    /// they lie in a socket. The ends that it misses are saved, in case this site dies first.
    pub(crate) fn note_silence(&mut self, cx: &mut Context, calls: &Calls, site: SiteId) {
        self.cdrs.note_failure(cx, site);
        let Some(to) = self.sites.get_mut(&site) else { return };
        cx.counts.hints.sent_again += to.fail_flights(cx.now);
        let is_over = |key| calls.brief(key).is_none_or(|call| call.has_ended);
        let ends = to.tombstones().filter(|it| is_over(it.key) && calls.removals().is_of(*it));
        ends.for_each(|end| cx.save(Saved::End(end)));
    }

    /// An operator starts or stops the sending to a site; marks stay while it is off.
    pub(crate) fn set_stopped(&mut self, cx: &Context, site: SiteId, is_stopped: bool) {
        self.to(cx, site).is_stopped = is_stopped;
    }

    /// Whether a removal of the call has yet to arrive somewhere.
    pub(crate) fn is_removal(&self, key: CallKey) -> bool {
        self.sites.values().any(|to| to.is_removal(key))
    }

    /// Whether the site has yet to acknowledge the removal of the call.
    pub(crate) fn is_removal_marked(&self, site: SiteId, key: CallKey) -> bool {
        self.sites.get(&site).is_some_and(|to| to.is_removal(key))
    }

    /// The sites that miss something of the call.
    pub(crate) fn marks(&self, key: CallKey) -> Vec<SiteId> {
        self.sites_where(|to| to.mark(key).is_some())
    }

    /// The sites that miss the newest record of the call.
    pub(crate) fn record_marks(&self, key: CallKey) -> Vec<SiteId> {
        self.sites_where(|to| to.is_record(key))
    }

    /// The sites that have yet to acknowledge the removal of the call.
    pub(crate) fn removal_marks(&self, key: CallKey) -> Vec<SiteId> {
        self.sites_where(|to| to.is_removal(key))
    }

    fn sites_where(&self, which: impl Fn(&ToSite) -> bool) -> Vec<SiteId> {
        self.sites.iter().filter(|(_, to)| which(to)).map(|(site, _)| *site).collect()
    }

    /// Marks the call for the site that is to have it, if that site misses something of a put.
    pub(crate) fn note_put(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        key: CallKey,
        is_hinted: bool,
        applied: Applied,
    ) {
        let Some(call) = calls.get(key) else {
            return;
        };
        let (target, is_dormant) = (target(cx, call), call.is_dormant());
        let (was_at_boundary, has_ended) = (call.may_cross(), call.is_over_for_others());
        let is_whole = call.is_whole();
        let is_hinted = is_hinted || is_whole;
        if applied.is_moved || has_ended {
            self.forget_record(key);
        }
        let Some(site) = target.filter(|_| !has_ended) else {
            return;
        };
        if !applied.is_same {
            // A call on its way home is marked to go at once: nobody here touches it any more.
            // The bound on disregarding a hint runs from the first put that bore one, whatever the
            // applications say.
            let may_go = is_hinted || is_dormant;
            if self.to(cx, site).is_about_to_cross(key) && cx.leads() {
                calls.decide(cx, key, Decision::CheckedOut);
            }
            let to = self.to(cx, site);
            to.note_record(cx.now, key, may_go, was_at_boundary);
            // A busy engine may keep the lock for long, and the record's effects may have left.
            if is_whole
                && !is_dormant
                && cx.leads()
                && let Some(mark) = to.mark(key)
            {
                let at = mark.since + cx.config.pace.batch_after;
                to.set_stage(key, Stage::Settling { at });
            }
            return;
        }
        // Without a mark the site has this version in all but its stamp: what crossed is still what
        // it has.
        if let Some(to) = self.sites.get_mut(&site).filter(|to| to.mark(key).is_some()) {
            if was_at_boundary {
                to.note_answered(cx.now, key);
            }
            if is_hinted {
                to.note_boundary(cx.now, key);
            }
        }
    }

    /// Marks a call that was copied from another replica, as its state says.
    pub(crate) fn note_copied(
        &mut self,
        cx: &Context,
        site: SiteId,
        key: CallKey,
        (at_boundary, was_at_boundary): (bool, bool),
        is_spilled: bool,
    ) {
        let to = self.to(cx, site);
        if to.is_removal(key) {
            return;
        }
        // When it was first at a boundary is not copied.
        let may_go = at_boundary || was_at_boundary && !is_spilled;
        to.note_record(cx.now, key, may_go, was_at_boundary);
        if is_spilled {
            to.note_away(key);
        }
    }

    /// Marks a removal for one site.
    pub(crate) fn note_removal(&mut self, cx: &Context, site: SiteId, tombstone: Tombstone) {
        self.to(cx, site).note_removal(cx.now, tombstone, REMOVAL_BYTES);
    }

    /// Marks a removal for each of these sites but this one.
    pub(crate) fn tell_removal(
        &mut self,
        cx: &Context,
        tombstone: Tombstone,
        targets: [Option<SiteId>; 4],
    ) {
        let here = cx.config.here;
        let targets: BTreeSet<SiteId> = targets.into_iter().flatten().collect();
        for site in targets.into_iter().filter(|site| *site != here) {
            self.note_removal(cx, site, tombstone);
        }
    }

    /// The tombstone of a call left for lack of room.
    pub(crate) fn note_tombstone_lost(&mut self, cx: &mut Context, key: CallKey) {
        for to in self.sites.values_mut().filter(|to| to.is_removal(key)) {
            to.remove(key);
            cx.counts.tombstones_lost += 1;
        }
    }

    /// The record is gone, or crosses no more. Marks of removals stay.
    pub(crate) fn forget_record(&mut self, key: CallKey) {
        self.sites.values_mut().for_each(|to| to.remove_record(key));
    }

    /// The record has left memory.
    pub(crate) fn note_away(&mut self, key: CallKey) {
        self.sites.values_mut().for_each(|to| to.note_away(key));
    }

    /// The record is back in memory.
    pub(crate) fn note_back(&mut self, key: CallKey) {
        self.sites.values_mut().for_each(|to| to.note_back(key));
    }

    /// Whether a batch has the call, or soon will. One that waits for a site that is away does not
    /// count.
    pub(crate) fn is_crossing(&self, key: CallKey) -> bool {
        self.sites.values().any(|to| {
            to.mark(key).is_some_and(|mark| match mark.stage {
                Stage::InFlight { .. } => true,
                Stage::Busy
                | Stage::Settling { .. }
                | Stage::Ready { .. }
                | Stage::Away
                | Stage::Behind => to.is_alive && !to.is_stopped,
            })
        })
    }

    /// The next spilled call to fetch so that it can cross, as long as fewer than `ahead` calls are
    /// ready. The call is judged when its record is back.
    pub(crate) fn recall(&mut self, now: Instant, ahead: usize) -> Option<CallKey> {
        let mut sites = self.sites.values_mut().filter(|to| to.not_before <= now);
        let (to, key) = sites.find_map(|to| to.first_away(ahead).map(|key| (to, key)))?;
        to.set_stage(key, Stage::Busy);
        Some(key)
    }

    /// When the next spilled call may be fetched to cross.
    pub(crate) fn recall_at(&self, ahead: usize) -> Option<Instant> {
        let sites = self.sites.values();
        sites.filter_map(|to| to.first_away(ahead).map(|_| to.not_before)).min()
    }

    /// The site has lost an active call, with all others: it crosses again when its turn comes.
    pub(crate) fn mark_again(
        &mut self,
        cx: &Context,
        calls: &mut Calls,
        site: SiteId,
        key: CallKey,
    ) {
        if cx.config.backup_to != Some(site) {
            return;
        }
        if calls.is_spilled(key) {
            let is_active = calls.brief(key).is_some_and(|call| !call.is_dormant);
            let to = self.to(cx, site);
            if is_active && !to.is_record(key) {
                to.note_record(cx.now, key, true, true);
                to.note_away(key);
            }
            return;
        }
        let call = calls.get(key);
        let call = call.filter(|it| it.is_active() && !it.has_ended() && !it.is_set_aside());
        let Some(was_at_boundary) = call.map(|call| call.may_cross()) else {
            return;
        };
        calls.forget_crossed(key, site);
        let to = self.to(cx, site);
        let is_on_its_way =
            to.mark(key).is_some_and(|mark| !matches!(mark.stage, Stage::InFlight { .. }));
        if !is_on_its_way {
            to.note_record(cx.now, key, false, was_at_boundary);
            to.set_stage(key, Stage::Behind);
        }
    }

    /// Judges the calls that a site has lost, as fast as the rate limit allows.
    pub(crate) fn run_behind(&mut self, cx: &mut Context, calls: &mut Calls, pacer: &mut Pacer) {
        let sites: Vec<SiteId> = self.sites.keys().copied().collect();
        for site in sites {
            while let Some(to) = self.sites.get_mut(&site)
                && let Some(key) = to.first_behind()
            {
                if !pacer.take(cx.now) {
                    return;
                }
                to.set_stage(key, Stage::Busy);
                // A call that crossed before has been at a boundary, whatever it is doing. Its way
                // begins here: how long it waited for its turn is no lag.
                if calls.get(key).is_some_and(|call| call.was_at_boundary()) {
                    to.note_boundary(cx.now, key);
                }
                self.evaluate(cx, calls, key);
            }
        }
    }

    pub(crate) fn has_behind(&self) -> bool {
        self.sites.values().any(|to| to.first_behind().is_some())
    }

    /// Sends the newest removals again to a site that has restarted empty. Its queue may still hold
    /// a record whose removal it had applied, and has now forgotten. That includes the
    /// removals that the site made itself.
    pub(crate) fn repeat_removals(&mut self, cx: &Context, calls: &Calls, site: SiteId) {
        for tombstone in calls.removals().newest(REPEATED_REMOVALS) {
            let home = tombstone.epoch().site;
            let is_wanted = home == cx.config.here || home == site;
            let is_over = calls.brief(tombstone.key).is_none_or(|call| call.has_ended);
            if is_wanted && is_over {
                self.note_removal(cx, site, tombstone);
            }
        }
    }

    /// Declares the backup site's copy void when another site has acknowledged a call that was
    /// given to it. If that copy woke, the call would live twice.
    ///
    /// The tombstone has an epoch that no call has: above every epoch that the backup site may have
    /// received, and below the one that was given. So it does not end a call that has woken there
    /// meanwhile.
    fn void_old_copy(&mut self, cx: &mut Context, calls: &Calls, key: CallKey, site: SiteId) {
        let Some(call) = calls.get(key).filter(|call| call.is_given()) else { return };
        let Some(stamp) = call.stamp().filter(|stamp| stamp.epoch.site == site) else { return };
        // The site that the call was taken over from may only be paused, and no merge lists it.
        let taken_from = call.activated_from().map(|epoch| epoch.site);
        let holders: BTreeSet<SiteId> = cx.config.backup_to.into_iter().chain(taken_from).collect();
        for holder in holders {
            if holder != site && holder != cx.config.here {
                self.void(cx, holder, key, stamp);
            }
        }
    }

    /// Ends the copy that a site keeps of a call that was given away with this stamp.
    pub(crate) fn void(&mut self, cx: &mut Context, site: SiteId, key: CallKey, given: Stamp) {
        let stamp = Stamp { epoch: given.epoch.below(), ..given };
        cx.counts.copies_voided += 1;
        self.note_removal(cx, site, Tombstone { key, stamp });
    }

    /// The primary heard that another site has these states.
    pub(crate) fn peer_crossed(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        site: SiteId,
        crossed: &[(CallKey, Stamp)],
    ) {
        for (key, stamp) in crossed {
            let held = calls.stamp(*key);
            let removed = calls.removals().tombstone(*key);
            if held == Some(*stamp) || (held.is_none() && removed == Some(*stamp)) {
                self.to(cx, site).remove(*key);
                self.void_old_copy(cx, calls, *key, site);
            } else {
                self.to(cx, site).remove_void(*key, *stamp);
            }
            calls.note_crossed(*key, site, *stamp);
        }
    }

    /// Drops the marks for a site that is no longer the backup site. The marks of removals, and of
    /// calls that go home to it, stay.
    pub(crate) fn leave(&mut self, calls: &Calls, site: SiteId) {
        let Some(to) = self.sites.get_mut(&site) else { return };
        for key in to.records().collect::<Vec<_>>() {
            if calls.brief(key).is_some_and(|call| !call.is_dormant && !call.is_stub) {
                to.remove(key);
            }
        }
    }

    /// Whether an answered call has waited to cross to the site since `at`, or for longer.
    pub(crate) fn waits_since(&self, site: SiteId, at: Instant) -> bool {
        self.sites.get(&site).is_some_and(|to| to.waits_since(at))
    }

    /// Answered calls that each site does not have as they are here.
    pub(crate) fn at_risk(&self) -> impl Iterator<Item = (SiteId, u64)> {
        self.sites.iter().map(|(site, to)| (*site, to.at_risk()))
    }

    /// Ends of calls that other sites have not acknowledged.
    pub(crate) fn removals_len(&self) -> u64 {
        self.sites.values().map(ToSite::removals_len).sum()
    }

    pub(crate) fn stats(&self, now: Instant) -> BTreeMap<SiteId, OutboundStats> {
        let mut all: BTreeMap<_, _> =
            self.sites.iter().map(|(site, to)| (*site, to.stats(now))).collect();
        self.waits.report(now, &mut all);
        all
    }

    /// Calls whose newest state has yet to cross to some site, by rising key.
    pub(crate) fn marked(&self, cursor: Option<CallKey>, limit: usize) -> Vec<CallKey> {
        let of_site = |to| ToSite::records_after(to, cursor).take(limit);
        let keys: BTreeSet<CallKey> = self.sites.values().flat_map(of_site).collect();
        keys.into_iter().take(limit).collect()
    }

    /// What has yet to cross of a call, as an operator sees it.
    pub(crate) fn mark_stories(&self, now: Instant, key: CallKey) -> Vec<MarkStory> {
        let marks = self.sites.iter().filter_map(|(site, to)| {
            let mark = to.mark(key)?;
            let (age, stage) = (now.since(mark.since), mark.stage.as_reported());
            let (is_at_risk, is_in_set_up) = (mark.is_at_risk(), mark.in_set_up);
            Some(MarkStory { site: *site, age, is_at_risk, is_in_set_up, stage })
        });
        marks.collect()
    }

    /// When time alone lets something cross, and why.
    pub(crate) fn next_wake(&self, cx: &Context) -> Wake {
        let (limits, pace) = (&cx.config.limits, &cx.config.pace);
        let (bytes, flights) = (limits.batch_bytes_max, limits.batches_in_flight_max);
        let sites = self.sites.values().fold(Wake::NEVER, |wake, to| {
            wake.or(to.first_settling().map(|(at, _)| at), Reason::Settle)
                .or(to.batch_at(pace.batch_after, bytes, flights), Reason::Batch)
                .or(to.overdue_at(), Reason::Batch)
        });
        let sites = sites.or(self.cdr_batch_at(cx), Reason::Batch);
        sites.or(self.sweep_at(cx), Reason::Pace).or(self.waits.wake_at(), Reason::Batch)
    }
}
