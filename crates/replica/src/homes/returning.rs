//! The return of a site: what a returning site asks of this one, and what this site fetches when it
//! returns itself.

use tier_protocol::{KeysetEntry, KeysetKind, PullAnswer};
use vocab::{CallKey, Epoch, Instant, SiteId};

use crate::calls::Calls;
use crate::calls::call::Call;
use crate::context::Context;
use crate::homes::Homes;
use crate::input_output::{GateBound, SiteStatus};

/// One page of the calls that a returning site may miss: those that sleep here for it, and those
/// that live here and are its own, or were taken over from it. And where the next page begins.
/// A site that merges has lost nothing, and is not told of those that sleep.
pub(crate) fn keyset(
    cx: &Context,
    calls: &Calls,
    site: SiteId,
    cursor: Option<CallKey>,
    with_dormant: bool,
) -> (Vec<KeysetEntry>, Option<CallKey>) {
    let mut asleep = calls.dormant_after(site, cursor).take_while(|_| with_dormant).peekable();
    let mut moved = calls.moved_after(site, cursor).peekable();
    let mut entries = Vec::new();
    while entries.len() < cx.config.limits.keyset_page_max {
        let (key, kind) = match (asleep.peek(), moved.peek()) {
            (Some(a), Some(m)) if m < a => (*m, KeysetKind::Moved),
            (None, Some(m)) => (*m, KeysetKind::Moved),
            (Some(a), Some(_) | None) => (*a, KeysetKind::Dormant),
            (None, None) => break,
        };
        match kind {
            KeysetKind::Moved => moved.next(),
            KeysetKind::Dormant => asleep.next(),
        };
        let is_aside = calls.get(key).is_some_and(Call::is_set_aside);
        if let Some(call) = calls.brief(key).filter(|call| !call.has_ended && !is_aside) {
            entries.push(KeysetEntry { key, epoch: call.stamp.epoch, kind });
        }
    }
    let is_last = asleep.peek().is_none() && moved.peek().is_none();
    let next = entries.last().map(|entry| entry.key).filter(|_| !is_last);
    (entries, next)
}

/// What this replica answers to a site that asks for a call in memory as its own.
pub(crate) fn pull(now: Instant, site: SiteId, call: &Call) -> PullAnswer {
    let (Some(stamp), Some(aged)) = (call.stamp(), call.aged(now)) else {
        return PullAnswer::NoSuch;
    };
    if call.is_set_aside() {
        PullAnswer::NoSuch
    } else if call.is_locked() && call.is_dormant() {
        // Somebody here may be waking it at this moment.
        PullAnswer::AskLater
    } else if stamp.epoch.site != site {
        PullAnswer::Lives(stamp.epoch)
    } else if call.is_dormant() && !call.is_stub() {
        PullAnswer::Yours(aged.for_crossing())
    } else {
        PullAnswer::NoSuch
    }
}

impl Homes {
    /// Asks a site that has restarted empty for each call of which this site holds only a stub,
    /// because it may have lost them. A stub whose call it denies is removed.
    pub(super) fn doubt_stubs(&mut self, cx: &Context, calls: &Calls, status: SiteStatus) {
        let first = Epoch::of_start(status.site, status.start);
        let older = |key: &CallKey| calls.stamp(*key).is_some_and(|stamp| stamp.epoch < first);
        for key in calls.stubs_of(status.site).filter(older) {
            self.refill.add(cx.now, key);
        }
    }

    /// A call of ours sleeps at another site: it is fetched in its turn.
    pub(crate) fn fetch(&mut self, cx: &mut Context, key: CallKey) {
        cx.counts.in_full += u64::from(!self.refill.add(cx.now, key));
    }

    /// Whether another site may hold a newer state of a call of ours than this replica. The other
    /// sites have yet to list their calls, or one has listed this call and it is not fetched yet.
    pub(crate) fn may_be_newer_elsewhere(&self, key: CallKey) -> bool {
        self.is_site_returning() || self.refill.has(key)
    }

    /// Asks for the calls whose turn has come.
    pub(crate) fn ask_refills(&mut self, cx: &mut Context, calls: &Calls) {
        if !self.returns() {
            return;
        }
        while let Some(key) = self.refill.lost(cx.now) {
            self.refill_again(cx, calls, key);
        }
        while let Some(key) = self.refill.next(cx.now) {
            // An engine may have pulled the call and woken it meanwhile. A dormant copy is no
            // reason to skip it: the queue may have held an old one that names another home.
            if calls.brief(key).is_some_and(|call| !call.is_stub && !call.is_dormant) {
                self.refill.done(key);
                continue;
            }
            cx.counts.pulls += 1;
            cx.tell_gate(GateBound::Pull { key });
        }
    }

    /// Takes the call off the refill's list. Returns whether it was on it.
    pub(crate) fn refill_done(&mut self, key: CallKey) -> bool {
        self.refill.done(key)
    }

    /// Asks for the call again after a pull without a result, or gives it up.
    pub(crate) fn refill_again(&mut self, cx: &mut Context, calls: &Calls, key: CallKey) {
        if self.refill.again(cx.now, key) {
            return;
        }
        cx.counts.refill_missed += 1;
        // An older copy that is held here wakes now, and takes the place of the missed one.
        if calls.brief(key).is_none() {
            self.refill.note_missed(key);
        }
    }

    pub(crate) fn refills_len(&self) -> usize {
        self.refill.len()
    }

    pub(super) fn refill_at(&self) -> Option<Instant> {
        self.refill.wake_at().filter(|_| self.returns())
    }
}
