//! Which records move first: emergency calls, then other calls, then all others (decision 71).

use std::cmp::Reverse;

use vocab::{CallKey, Instant, Label, SiteId};

use crate::calls::Calls;
use crate::calls::agenda::Kind;
use crate::calls::census;
use crate::context::Context;
use crate::values::Precedence;

impl Calls {
    pub(crate) fn precedence(&self, key: CallKey) -> Precedence {
        if self.labels.of(key).contains(&Label::MOVES_FIRST) {
            return Precedence::Emergency;
        }
        let is_call = match self.get(key) {
            Some(call) => call.is_call(),
            None => self.spilled(key).is_some_and(|it| census::is_call(it.state().phase)),
        };
        if is_call { Precedence::Call } else { Precedence::Resting }
    }

    /// Puts a dormant record at the end of those that are to wake, and an emergency call in front.
    pub(crate) fn queue_for_waking(&mut self, now: Instant, key: CallKey) {
        let at = if self.precedence(key) == Precedence::Emergency { Instant(0) } else { now };
        self.arm(key, Kind::Activate, at);
    }

    /// The dormant records in memory whose relay or edge may have died with their home. The most
    /// urgent one is the last.
    pub(crate) fn exposed_with(&self, home: SiteId) -> Vec<CallKey> {
        let sleeps_for_it = |key: &CallKey| {
            self.get(*key).is_some_and(|call| call.is_copy() && call.home() == Some(home))
        };
        let mut keys: Vec<_> = self.labels.nudgeable().filter(sleeps_for_it).collect();
        keys.sort_by_cached_key(|key| Reverse((self.precedence(*key), *key)));
        keys.dedup();
        keys
    }

    /// When the throttle lets this record move. It never holds an emergency call back.
    pub(crate) fn moves_at(&self, cx: &Context, key: CallKey) -> Instant {
        match self.precedence(key) {
            Precedence::Emergency => Instant(0),
            Precedence::Call | Precedence::Resting => cx.throttle.opens_at(),
        }
    }

    /// Whether the agenda would spend the next slice on work that is less urgent than a nudge.
    pub(crate) fn are_nudges_next(&self) -> bool {
        match self.agenda.first(Kind::Activate) {
            Some((_, key)) => self.precedence(key) == Precedence::Resting,
            None => self.agenda.len(Kind::HandBack) > 0,
        }
    }
}
