//! Dormant calls wake for their deadlines while their silent home is routed here.
//!
//! They take the way of an operator's order, at its pace, so new calls never wait behind many.

use std::time::Duration;

use vocab::{CallKey, Instant, SiteId};

use crate::calls::agenda::Kind;
use crate::calls::alarms::Line;
use crate::homes::bulk::AHEAD;
use crate::partition::Partition;
use crate::spill::Why;

/// Time until a call that has not woken for its alarm is looked at again.
const RINGS_EVERY: Duration = Duration::from_millis(500);

impl Partition {
    /// A balancer routes the calls of these homes to this site.
    pub(crate) fn hear_routed(&mut self, homes: &[SiteId]) {
        self.homes.note_routed(self.cx.now, homes);
    }

    /// The earliest alarm that counts, and for whose call there is room.
    pub(super) fn next_alarm(&self) -> Option<(Instant, CallKey, Line)> {
        let Self { cx, calls, homes, spilling, .. } = self;
        let ready = calls.alarms().firsts().filter(|(_, _, line)| {
            homes.stands_in_for(cx, line.home) && (!line.is_spilled || spilling.may_want(cx.now))
        });
        ready.min().filter(|_| calls.armed_len(Kind::Activate) < AHEAD)
    }

    pub(super) fn ring_alarms(&mut self) {
        let now = self.cx.now;
        while let Some((_, key, line)) = self.next_alarm().filter(|(at, _, _)| *at <= now) {
            // It rings until the call is awake: the home may answer before an engine has the call,
            // and fall silent again.
            self.calls.alarms_mut().set(key, line, now + RINGS_EVERY);
            if self.calls.is_spilled(key) {
                self.want_row(key, Why::Activate);
            } else if self.calls.is_free(key) {
                self.calls.arm(key, Kind::Activate, now);
            }
        }
    }
}
