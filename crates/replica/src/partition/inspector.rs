//! What a replica reports about its calls: numbers, lists, and the details of one call.

use tier_protocol::{Load, Record, SetAside, Share};
use vocab::{CallKey, Instant, SiteId};

use crate::calls::agenda::Kind;
use crate::calls::call::Call;
use crate::calls::census;
use crate::calls::watchers::Watchers;
use crate::partition::Partition;
use crate::stats::{CallStory, CallSummary, LockStory, ProtectionStats, Stats, ViewStats};

/// Read-only access to a partition, for reports and for copies to other replicas.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Inspector<'a>(pub(super) &'a Partition);

impl<'a> Inspector<'a> {
    pub(crate) fn watchers(&self) -> &'a Watchers {
        self.0.calls.watchers()
    }

    /// Whether the site takes traffic, as its gatekeeper says.
    pub(crate) fn is_site_serving(&self) -> bool {
        self.0.homes.is_site_serving()
    }

    pub(crate) fn stats(&self, now: Instant, view: ViewStats) -> Stats {
        let Partition { cx, calls, outbound, homes, spilling, quarantine, pushes, .. } = self.0;
        Stats {
            active: calls.active_len() as u64,
            census: census::of(calls),
            dormant: calls.dormant_by_home(),
            stubs: calls.stubs_len() as u64,
            bytes: calls.bytes() as u64,
            locks: calls.locks_len() as u64,
            handed: calls.handed().all() as u64,
            waiters: (calls.waiters_len() + spilling.waiters_len()) as u64,
            engines: calls.engines_len() as u64,
            tombstones: calls.removals().tombstones_len() as u64,
            cdrs: outbound.cdrs().len(),
            quarantined: quarantine.len() as u64,
            quarantined_bytes: quarantine.bytes() as u64,
            refills_left: homes.refills_len() as u64,
            outbound: homes.with_sole_copies(cx, calls, now, outbound.stats(now)),
            inbound: homes.inbound_stats(),
            sweeps: outbound.sweeps(cx),
            bulk: homes.bulk_stats(),
            view,
            spill: spilling.stats(cx, calls, now),
            unsaved: self.0.lasting.unsaved_len(cx) as u64,
            resources: calls.watchers().stats(),
            pushes: pushes.len() as u64,
            counts: cx.counts,
        }
    }

    pub(crate) fn protection(&self, now: Instant) -> Option<(SiteId, ProtectionStats)> {
        self.0.outbound.protection(now)
    }

    pub(crate) fn is_protected(&self) -> bool {
        self.0.cx.unsaved.is_protected()
    }

    /// What the partition holds, without a look at any call.
    pub(crate) fn load(&self) -> Load {
        let (calls, limits) = (&self.0.calls, &self.0.cx.config.limits);
        let share = |used: usize, room: usize| Share { used: used as u64, room: room as u64 };
        Load {
            records: share(calls.len(), limits.calls_max),
            record_bytes: share(calls.bytes(), limits.bytes_max),
            active: calls.active_len() as u64,
            dormant: calls.dormant_by_home().into_iter().collect(),
            census: census::of(calls),
            ..Load::default()
        }
    }

    /// A page of the calls held, by rising key, after `cursor`.
    pub(crate) fn summaries(&self, cursor: Option<CallKey>, limit: usize) -> Vec<CallSummary> {
        let page = self.0.calls.keys_after(cursor).take(limit);
        page.filter_map(|key| self.summary(key)).collect()
    }

    /// A page of the calls whose newest state has yet to cross to some site, by rising key.
    pub(crate) fn marked(&self, cursor: Option<CallKey>, limit: usize) -> Vec<CallKey> {
        self.0.outbound.marked(cursor, limit)
    }

    fn summary(&self, key: CallKey) -> Option<CallSummary> {
        if let Some(call) = self.0.calls.get(key) {
            return Some(CallSummary {
                key,
                stamp: call.stamp(),
                origin: call.header().map(|header| header.origin),
                is_dormant: call.is_dormant(),
                is_stub: call.is_stub(),
                is_spilled: false,
                phase: call.counts_as(),
                locked_by: call.lock().map(|lock| lock.engine),
                bytes: call.bytes(),
            });
        }
        let spilled = self.0.calls.spilled(key)?;
        Some(CallSummary {
            key,
            stamp: Some(spilled.stamp()),
            origin: Some(spilled.origin()),
            is_dormant: spilled.state().is_dormant,
            is_stub: false,
            is_spilled: true,
            phase: spilled.counts_as(),
            locked_by: None,
            bytes: 0,
        })
    }

    /// All that is known of one call.
    pub(crate) fn story(&self, now: Instant, key: CallKey) -> Option<CallStory> {
        let spilled = self.0.calls.spilled(key);
        let hollow = spilled.map(|spilled| Call::hollow(key, spilled, now));
        let call = self.0.calls.get(key).or(hollow.as_ref())?;
        let due_at = spilled.map_or(call.armed_at(Kind::Due), |spilled| spilled.due_at());
        let strikes = self.0.quarantine.strikes_len(key);
        Some(CallStory {
            summary: self.summary(key)?,
            header: call.aged(now).filter(|_| spilled.is_none()).map(|record| *record.header),
            lock: call.lock().map(|lock| LockStory {
                engine: lock.engine,
                token: lock.token,
                cause: lock.cause,
                lease_left: lock.expires_at.since(now),
            }),
            waiters: call.waiters().iter().map(|waiter| (waiter.engine, waiter.turn)).collect(),
            unreleased: call.is_unreleased(),
            at_boundary: call.is_at_boundary(),
            has_ended: call.has_ended(),
            broken_locks: call.broken_locks(),
            strikes: u32::try_from(strikes).unwrap_or(u32::MAX),
            is_set_aside: call.is_set_aside(),
            due_in: due_at.map(|at| at.since(now)),
            activated_from: call.activated_from(),
            marks: self.0.outbound.mark_stories(now, key),
            hints: self.0.outbound.hint_stories(&self.0.cx, now, key, call),
        })
    }

    /// A page of whole records by rising key, after `cursor`, their ages current. Stubs are among
    /// them; locks, waits and records that are in the database are not.
    pub(crate) fn records(
        &self,
        now: Instant,
        cursor: Option<CallKey>,
        limit: usize,
    ) -> Vec<Record> {
        let calls = self.0.calls.keys_after(cursor).filter_map(|key| self.0.calls.get(key));
        calls.filter_map(|call| call.aged(now)).take(limit).collect()
    }

    /// Everything that is set aside, by rising key.
    pub(crate) fn quarantined(&self, now: Instant) -> Vec<SetAside> {
        self.0.quarantine.all(now)
    }

    /// What is kept of one call that is set aside.
    pub(crate) fn quarantined_call(&self, now: Instant, key: CallKey) -> Option<SetAside> {
        self.0.quarantine.get(now, key)
    }
}
