//! Paced work over many calls: waking a site's calls, forgetting them, marking them or giving them
//! away.
//!
//! Each kind of work is a cursor over an ordered set. So it can be stopped and begun again at any
//! time, and an order that is repeated while it runs changes nothing. A call that arrives behind
//! the cursor is dealt with on its arrival. `partition::bulk` has what is done to each call.

use vocab::{CallKey, Instant, SiteId};

use crate::calls::Calls;
use crate::calls::agenda::Kind;
use crate::context::Context;
use crate::homes::Homes;
use crate::outbound::Outbound;
use crate::stats::{BulkKind, BulkStats};

/// Calls that bulk work puts on the agenda ahead of their turn.
pub(super) const AHEAD: usize = 256;

/// One piece of bulk work.
#[derive(Clone, Debug)]
pub(super) struct Bulk {
    /// The calls that an activation wakes ahead of its cursor. They are listed at its first step,
    /// when the site's last batches are stored.
    first: Option<Vec<CallKey>>,
    cursor: Option<CallKey>,
    total: u64,
    done: u64,
    pub(super) is_running: bool,
}

impl Bulk {
    /// The next call that is woken ahead of the cursor. An alarm may have woken some meanwhile.
    fn next_exposed(&mut self, calls: &Calls, home: SiteId) -> Option<CallKey> {
        let first = self.first.get_or_insert_with(|| calls.exposed_with(home));
        while let Some(key) = first.pop() {
            self.done += 1;
            if calls.brief(key).is_some_and(|it| it.is_dormant && it.stamp.epoch.site == home) {
                return Some(key);
            }
        }
        None
    }

    pub(super) fn left(&self) -> u64 {
        self.total.saturating_sub(self.done)
    }
}

impl Homes {
    pub(super) fn begin_bulk(&mut self, calls: &Calls, kind: BulkKind, site: SiteId) {
        let total = match kind {
            BulkKind::Activate | BulkKind::Drop => calls.dormant_len(site),
            BulkKind::Mark => calls.active_len(),
            BulkKind::HandBack => calls.moved_len(site),
            BulkKind::Evacuate => calls.len_with_spilled(),
        };
        let fresh =
            Bulk { first: None, cursor: None, total: total as u64, done: 0, is_running: true };
        let bulk = self.bulks.entry((kind, site)).or_insert_with(|| fresh.clone());
        // Marks that are ordered anew have lost what they did: the site came back empty. Of calls
        // that are to be given away those are left that were passed while nobody wanted them.
        let begins_anew = match kind {
            BulkKind::Mark | BulkKind::Evacuate => true,
            BulkKind::Activate | BulkKind::Drop | BulkKind::HandBack => !bulk.is_running,
        };
        if begins_anew {
            *bulk = fresh;
        }
    }

    pub(crate) fn end_bulk(&mut self, now: Instant, kind: BulkKind, site: SiteId) {
        if kind == BulkKind::Mark {
            self.marked_for = Some((site, now));
        }
        if let Some(bulk) = self.bulks.get_mut(&(kind, site)) {
            bulk.is_running = false;
            bulk.first = None;
            bulk.cursor = None;
        }
    }

    /// Whether calls are yet to be marked for a site that has lost them. A follower marks none.
    pub(crate) fn is_marking_for(&self, site: SiteId) -> bool {
        self.bulks.get(&(BulkKind::Mark, site)).is_some_and(|bulk| bulk.is_running)
    }

    /// The work that comes after `last`.
    pub(crate) fn next_bulk(&self, last: Option<(BulkKind, SiteId)>) -> Option<(BulkKind, SiteId)> {
        let running = self.bulks.iter().filter(|(_, bulk)| bulk.is_running);
        running.map(|(which, _)| *which).find(|which| last.is_none_or(|last| *which > last))
    }

    /// Whether there is room for another step; time aside. `may_fetch`: a spilled call can be
    /// fetched now.
    fn may_step(
        &self,
        cx: &Context,
        calls: &Calls,
        (kind, site): (BulkKind, SiteId),
        may_fetch: bool,
    ) -> bool {
        let is_near = match kind {
            // The site's last batches may still lie on the queue.
            BulkKind::Activate => {
                !self.waiting.contains(&site) && calls.agenda().len(Kind::Activate) < AHEAD
            }
            BulkKind::HandBack => self.returns() && calls.agenda().len(Kind::HandBack) < AHEAD,
            BulkKind::Evacuate => {
                Self::wants_calls(cx, site) && calls.agenda().len(Kind::HandBack) < AHEAD
            }
            BulkKind::Drop | BulkKind::Mark => return true,
        };
        let is_spilled =
            || self.next_of(calls, (kind, site)).is_some_and(|it| calls.is_spilled(it));
        is_near && (may_fetch || !is_spilled())
    }

    fn next_of(&self, calls: &Calls, (kind, site): (BulkKind, SiteId)) -> Option<CallKey> {
        let cursor = self.bulks.get(&(kind, site))?.cursor;
        match kind {
            BulkKind::Activate | BulkKind::Drop => calls.dormant_after(site, cursor).next(),
            BulkKind::Mark | BulkKind::Evacuate => calls.keys_after(cursor).next(),
            BulkKind::HandBack => calls.moved_after(site, cursor).next(),
        }
    }

    /// The next call of a piece of bulk work, if it may be worked now. Work without a next call
    /// ends.
    pub(crate) fn step_bulk(
        &mut self,
        cx: &Context,
        calls: &Calls,
        which: (BulkKind, SiteId),
        may_fetch: bool,
    ) -> Option<CallKey> {
        let (kind, site) = which;
        // Marks cost nothing, and tell what is at risk; what is marked then crosses in turn.
        let is_paced = kind == BulkKind::Drop;
        if !self.may_step(cx, calls, which, may_fetch) || is_paced && !self.bulk_pacer.take(cx.now)
        {
            return None;
        }
        if kind == BulkKind::Activate
            && let Some(bulk) = self.bulks.get_mut(&which)
            && let Some(key) = bulk.next_exposed(calls, site)
        {
            return Some(key);
        }
        let next = self.next_of(calls, which);
        match self.bulks.get_mut(&which).filter(|_| next.is_some()) {
            Some(bulk) => {
                bulk.cursor = next;
                bulk.done += 1;
            }
            None => self.end_bulk(cx.now, kind, site),
        }
        next
    }

    /// Releases the marks of calls that a site has lost, at a limited rate.
    pub(crate) fn run_behind(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        outbound: &mut Outbound,
    ) {
        outbound.run_behind(cx, calls, &mut self.bulk_pacer);
    }

    pub(super) fn bulk_at(
        &self,
        cx: &Context,
        calls: &Calls,
        outbound: &Outbound,
        may_fetch: bool,
    ) -> Option<Instant> {
        let running = self.bulks.iter().filter(|(_, bulk)| bulk.is_running);
        let times = running.filter_map(|(which, _)| match which.0 {
            BulkKind::Activate | BulkKind::HandBack | BulkKind::Evacuate => {
                self.may_step(cx, calls, *which, may_fetch).then_some(Instant(0))
            }
            BulkKind::Mark => Some(Instant(0)),
            BulkKind::Drop => Some(self.bulk_pacer.wake_at(Instant(0))),
        });
        let behind_at = outbound.has_behind().then(|| self.bulk_pacer.wake_at(Instant(0)));
        times.chain(behind_at).min()
    }

    pub(crate) fn bulk_stats(&self) -> Vec<BulkStats> {
        let all = self.bulks.iter().map(|((kind, site), bulk)| BulkStats {
            kind: *kind,
            site: *site,
            total: bulk.total,
            // The cursor counts a call again that was queued ahead of it, and still sleeps.
            done: bulk.done.min(bulk.total),
            is_running: bulk.is_running,
        });
        all.collect()
    }
}
