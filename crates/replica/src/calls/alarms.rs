//! The deadlines for which dormant calls wake when their silent home is routed here.
//!
//! Only the calls of applications have such an alarm: their timers are promises to the second. The
//! alarms are ordered by home, so a change of route touches no call, and they stay in memory while
//! a record is in the database. Whether a home is routed here is for `homes` to say.
//!
//! A call with a relay is due at once, because its sound may have died with its home. So is a
//! registration that pings phones, because their NATs close, and a call with an open transaction.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hashbrown::HashMap;
use tier_protocol::RecordHeader;
use vocab::{CallKey, Instant, Label, LabelKind};

use crate::calls::Calls;
use crate::values::Line;

/// At most one alarm for each call.
#[derive(Debug, Default)]
pub(crate) struct Alarms {
    lines: BTreeMap<Line, BTreeSet<(Instant, CallKey)>>,
    by_key: HashMap<CallKey, (Line, Instant)>,
}

impl Alarms {
    pub(crate) fn set(&mut self, key: CallKey, line: Line, at: Instant) {
        self.clear(key);
        self.by_key.insert(key, (line, at));
        self.lines.entry(line).or_default().insert((at, key));
    }

    pub(super) fn clear(&mut self, key: CallKey) {
        if !self.by_key.is_empty()
            && let Some((line, at)) = self.by_key.remove(&key)
            && let Some(calls) = self.lines.get_mut(&line)
        {
            calls.remove(&(at, key));
        }
    }

    pub(crate) fn of(&self, key: CallKey) -> Option<Instant> {
        self.by_key.get(&key).map(|(_, at)| *at)
    }

    /// The earliest alarm of each line.
    pub(crate) fn firsts(&self) -> impl Iterator<Item = (Instant, CallKey, Line)> {
        let lines = self.lines.iter();
        lines.filter_map(|(line, calls)| calls.first().map(|(at, key)| (*at, *key, *line)))
    }
}

impl Calls {
    pub(crate) fn alarms(&self) -> &Alarms {
        &self.alarms
    }

    pub(crate) fn alarms_mut(&mut self) -> &mut Alarms {
        &mut self.alarms
    }

    /// Sets the alarm of an unlocked call from its record. A hollow call keeps the alarm that it
    /// has.
    pub(super) fn reset_alarm(&mut self, key: CallKey) {
        let Some(call) = self.get(key).filter(|call| !call.is_hollow()) else { return };
        let header = call.header().filter(|header| {
            call.is_dormant()
                && (call.has_application() || is_urgent(header))
                && header.home() != self.here
        });
        match header.and_then(|header| Some((header.home(), wakes_after(header)?))) {
            Some((home, after)) => {
                let at = call.after_put(after).max(call.not_before);
                let precedence = self.precedence(key);
                self.alarms.set(key, Line { home, is_spilled: false, precedence }, at);
            }
            None => self.alarms.clear(key),
        }
    }
}

/// The time from the put to the alarm; `None` if the call has no alarm.
fn wakes_after(header: &RecordHeader) -> Option<Duration> {
    let has_relay = header.labels.iter().any(|label| label.is(LabelKind::Relay));
    if has_relay || is_urgent(header) { Some(Duration::ZERO) } else { header.crossing_deadline }
}

fn is_urgent(header: &RecordHeader) -> bool {
    header.has_hint_of(RecordHeader::KEEPS_ALIVE)
        || header.has_hint_of(RecordHeader::UNDER_WAY)
        || header.labels.contains(&Label::MOVES_FIRST)
}
