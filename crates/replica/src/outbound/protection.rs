//! Puts that await the backup site, and the state of the link that they wait for.
//!
//! ```text
//!                  a batch or a put has waited too long; the link is gone
//!   protected ─────────────────────────────────────────────────────► unprotected: nothing waits
//!       ▲                                                                 │
//!       └───────────── the backlog has crossed, and batches are prompt ───┘
//! ```
//!
//! The primary withholds its answer to such a put, and the engine keeps the lock meanwhile. So the
//! wait needs no state that a new primary or another engine would lack: they put the record again.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tier_protocol::{Record, Refusal, Reply, SiteState};
use vocab::{CallKey, EngineId, Instant, SiteId, Stamp};

use crate::calls::Calls;
use crate::calls::call::Call;
use crate::context::Context;
use crate::outbound::Outbound;
use crate::outbound::to_site::ToSite;
use crate::planted::Planted;
use crate::stats::{OutboundStats, ProtectionStats, Unprotected};

/// A put waits for the backup site at most this long. It is less than T1, so no peer retransmits.
const WAIT_MAX: Duration = Duration::from_millis(300);
/// A link counts as slow for so long after an acknowledgement that took more than [`WAIT_MAX`].
const SLOW_FOR: Duration = Duration::from_secs(1);
/// A process that looks so much later than it meant to has stood still. The acknowledgement may be
/// in its socket then.
const LATE: Duration = Duration::from_millis(50);
/// A site that may have been replaced keeps its puts back for at most this long, while it asks.
const ASKS_MAX: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug)]
struct Wait {
    engine: EngineId,
    key: CallKey,
    stamp: Stamp,
    since: Instant,
}

/// The puts that wait, oldest first, as batches are acknowledged. The engines' turns bound them.
#[derive(Debug, Default)]
pub(super) struct Waits {
    puts: VecDeque<Wait>,
    site: Option<SiteId>,
    unprotected: Option<(Instant, Unprotected)>,
    /// Time before this does not count, because this process stood still.
    awake_at: Instant,
    /// A batch or a put has been waiting for too long.
    is_overdue: bool,
    /// When that last ended.
    caught_up_at: Option<Instant>,
    /// Until when the link counts as slow, because it has fallen behind twice in a row.
    distrusted_until: Instant,
    wake_at: Option<Instant>,
    stats: ProtectionStats,
}

impl Waits {
    pub(super) fn wake_at(&self) -> Option<Instant> {
        self.wake_at
    }

    fn stats(&self, now: Instant) -> Option<(SiteId, ProtectionStats)> {
        let unprotected = self.unprotected.map(|(since, why)| (now.since(since), why));
        Some((self.site?, ProtectionStats { unprotected, ..self.stats }))
    }

    pub(super) fn report(&self, now: Instant, all: &mut BTreeMap<SiteId, OutboundStats>) {
        if let Some((site, stats)) = self.stats(now) {
            all.entry(site).and_modify(|it| it.protection = stats);
        }
    }

    /// New puts can cross in time during a refill, so they wait although old calls are at risk.
    fn is_waited_for(&self) -> bool {
        self.unprotected.is_none_or(|(_, why)| why == Unprotected::Refill)
    }

    /// A link that fails in bursts catches up between them, and would delay each step of each call.
    fn note_overdue(&mut self, now: Instant, is_overdue: bool) {
        if self.is_overdue && !is_overdue {
            let before = self.caught_up_at.replace(now);
            if before.is_some_and(|at| (WAIT_MAX..3 * SLOW_FOR).contains(&now.since(at))) {
                self.distrusted_until = now + SLOW_FOR;
            }
        }
        self.is_overdue = is_overdue;
    }

    /// Judges the link, and notes when time alone can change the verdict.
    fn judge(&mut self, cx: &Context, to: &ToSite) {
        let now = cx.now;
        let oldest = self.puts.front().filter(|it| to.is_record(it.key)).map(|it| it.since);
        let oldest = oldest.into_iter().chain(to.backlog_since(cx.config.pace.batch_after)).min();
        // A process that is always late gets this grace once for each put.
        let is_late = self.wake_at.is_some_and(|at| now > at + LATE);
        if is_late && self.is_waited_for() && oldest > Some(self.awake_at) {
            self.awake_at = now;
        }
        let overdue_at = oldest.map(|since| since.max(self.awake_at) + WAIT_MAX);
        self.note_overdue(now, overdue_at.is_some_and(|at| at <= now));
        let slow = to.round_trip.filter(|(_, took)| *took >= WAIT_MAX && !self.is_waited_for());
        let not_before = to.not_before.max(self.distrusted_until);
        let slow_until = slow.map(|(at, _)| at + SLOW_FOR).max(Some(not_before));
        let why = if to.is_stopped {
            Some(Unprotected::Stopped)
        } else if !to.is_alive {
            Some(Unprotected::Away)
        } else if self.is_overdue || slow_until > Some(now) {
            Some(Unprotected::Slow)
        } else {
            // A backup site that is still fetching its keyset could not take over yet.
            let backup = self.site.and_then(|site| cx.sites.get(&site));
            let is_returning = backup.is_some_and(|it| it.state != SiteState::Serving);
            (is_returning || to.lacks_calls()).then_some(Unprotected::Refill)
        };
        let lapses = why.is_some() && self.unprotected.is_none() && to.is_awaited;
        self.stats.lapses += u64::from(lapses);
        // `Away` replaces the first cause, because a backup site that has died seems slow at first.
        if lapses || why == Some(Unprotected::Away) && self.stats.lapses > 0 {
            self.stats.last_lapse = why;
        }
        self.unprotected = why.map(|why| (self.unprotected.map_or(now, |(since, _)| since), why));
        self.wake_at = overdue_at.into_iter().chain(slow_until).filter(|at| *at > now).min();
    }

    /// The answer to a put, if it need not wait any longer.
    fn answer(&mut self, cx: &Context, calls: &Calls, to: &ToSite, wait: Wait) -> Option<Reply> {
        let Wait { key, stamp, since, .. } = wait;
        let held = calls.stamp(key);
        if held != Some(stamp) {
            return Some(Reply::Refused { key, stamp, why: Refusal::NotTheBase { held } });
        }
        if calls.get(key).and_then(Call::lock).is_some_and(|lock| lock.token != stamp.token) {
            return Some(Reply::Refused { key, stamp, why: Refusal::OldToken });
        }
        // The backup acknowledges a batch before it looks at it, so it may have woken the call.
        let asks_until = cx.held_until.min(since.max(self.awake_at) + ASKS_MAX);
        if cx.now < asks_until {
            self.wake_at = Some(asks_until);
            return None;
        }
        if !to.is_record(key) {
            self.stats.protected_puts += 1;
            self.stats.waited += cx.now.since(since);
            return Some(Reply::Stored { key, stamp });
        }
        let gives_up = !self.is_waited_for();
        self.stats.unprotected_puts += u64::from(gives_up);
        gives_up.then_some(Reply::Unprotected { key, stamp })
    }
}

impl Outbound {
    pub(crate) fn protection(&self, now: Instant) -> Option<(SiteId, ProtectionStats)> {
        self.waits.stats(now)
    }

    /// Answers a stored put as soon as the backup site has it, or the link is unprotected.
    pub(crate) fn await_backup(
        &mut self,
        cx: &mut Context,
        calls: &Calls,
        engine: EngineId,
        (key, stamp): (CallKey, Stamp),
    ) {
        let to = cx.config.backup_to.and_then(|site| self.sites.get_mut(&site));
        let is_planted = cx.has(Planted::ReleasedBeforeCrossed);
        let Some(to) = to.filter(|to| to.is_record(key) && !is_planted) else {
            return cx.reply(engine, Reply::Stored { key, stamp });
        };
        (to.is_awaited, self.waits.site) = (true, cx.config.backup_to);
        if !self.waits.is_waited_for() {
            self.waits.stats.unprotected_puts += 1;
            return cx.reply(engine, Reply::Unprotected { key, stamp });
        }
        let bytes = calls.get(key).and_then(Call::record).map_or(0, Record::body_bytes);
        to.hurry(cx.now, key, bytes);
        self.waits.puts.push_back(Wait { engine, key, stamp, since: cx.now });
    }

    /// Answers the puts that have crossed, and all others if the link has become unprotected.
    pub(crate) fn end_waits(&mut self, cx: &mut Context, calls: &mut Calls) {
        let Some(site) = cx.config.backup_to else { return };
        if !cx.config.pace.awaits_backup && self.waits.site.is_none() {
            return;
        }
        self.to(cx, site);
        let (Some(to), waits) = (self.sites.get(&site), &mut self.waits) else { return };
        waits.site = Some(site);
        waits.judge(cx, to);
        // A follower does not see the link, so only a replica that has none shares its syncs.
        let is_protected = waits.unprotected.is_none() && cx.config.shared.is_none();
        cx.unsaved.set_protected(is_protected);
        while let Some(wait) = waits.puts.front().copied()
            && let Some(reply) = waits.answer(cx, calls, to, wait)
        {
            waits.puts.pop_front();
            calls.prolong(cx, wait.key, wait.stamp.token);
            cx.reply(wait.engine, reply);
        }
    }
}
