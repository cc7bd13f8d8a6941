//! Dormant calls wake for their deadlines while their silent home is routed here.
//!
//! Each ping of a balancer names the homes that are routed here, and every engine passes that on.
//! So a route is never stored or withdrawn: it is valid for a moment after it was last reported.
//! The calls wake as they do by an operator's order, at the same rate, so new calls never wait
//! behind many of them.

use std::time::Duration;

use vocab::{CallKey, Instant, SiteId};

use crate::calls::Calls;
use crate::calls::agenda::Kind;
use crate::context::{Context, HEARD_FOR};
use crate::homes::Homes;
use crate::homes::bulk::AHEAD;
use crate::values::{Line, Precedence};

/// A route counts for so long after a ping that named it.
const ROUTED_FOR: Duration = Duration::from_secs(2);
/// Time until a call that has not woken for its alarm is looked at again.
const RINGS_EVERY: Duration = Duration::from_millis(500);

impl Homes {
    /// Whether the alarms of the home's calls count: it is routed here and silent, and none of its
    /// batches is still on the queue, with a newer state or the end of a call.
    pub(crate) fn stands_in_for(&self, cx: &Context, home: SiteId) -> bool {
        cx.routed_at.get(&home).is_some_and(|at| cx.now < *at + ROUTED_FOR)
            && !Self::is_heard_by_balancer(cx, home)
            && self.is_site_serving()
            && !cx.sites.contains_key(&home)
            && !self.waiting.contains(&home)
    }

    /// Whether the home serves some balancer, and so keeps the deadlines of its calls itself.
    pub(crate) fn is_heard_by_balancer(cx: &Context, home: SiteId) -> bool {
        cx.heard_at.iter().any(|((site, _), at)| *site == home && cx.now < *at + HEARD_FOR)
    }

    /// Whether the home is silent, and what it sent last is still on the queue.
    pub(crate) fn has_left_batches(&self, cx: &Context, home: SiteId) -> bool {
        self.waiting.contains(&home) && !cx.sites.contains_key(&home)
    }

    /// Of the alarms that count and have room, the most urgent one that is due, or else the
    /// earliest. `may_fetch`: a spilled call can be fetched now.
    pub(super) fn next_alarm(
        &self,
        cx: &Context,
        calls: &Calls,
        may_fetch: bool,
    ) -> Option<(Instant, CallKey, Line)> {
        // No alarm counts at a site that has never stood in for another one.
        if cx.routed_at.is_empty() {
            return None;
        }
        let counts =
            |line: &Line| self.stands_in_for(cx, line.home) && (may_fetch || !line.is_spilled);
        let queued = calls.agenda().len(Kind::Activate);
        let has_room = |line: &Line| match line.precedence {
            Precedence::Emergency => true,
            Precedence::Call => queued < AHEAD,
            // The other half is left to the calls that only an order wakes.
            Precedence::Resting => queued < AHEAD / 2,
        };
        let ready = calls.alarms().firsts().filter(|(_, _, line)| counts(line) && has_room(line));
        ready.min_by_key(|&(at, key, line)| (at.max(cx.now), line.precedence, at, key))
    }

    /// Wakes the calls whose alarms are due. If one is spilled, it is returned: the caller fetches
    /// it, and calls this again.
    pub(crate) fn ring_alarms(
        &self,
        cx: &Context,
        calls: &mut Calls,
        may_fetch: bool,
    ) -> Option<CallKey> {
        loop {
            let next = self.next_alarm(cx, calls, may_fetch);
            let (_, key, line) = next.filter(|(at, _, _)| *at <= cx.now)?;
            // It rings until the call is awake: the home may answer before an engine has the call,
            // and fall silent again.
            calls.alarms_mut().set(key, line, cx.now + RINGS_EVERY);
            if calls.is_spilled(key) {
                return Some(key);
            }
            if calls.is_free(key) {
                calls.queue_for_waking(cx.now, key);
            }
        }
    }
}
