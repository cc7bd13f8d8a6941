//! Hands the calls that are owed a nudge to engines.

use tier_protocol::Cause;

use crate::partition::Partition;
use crate::spill::Why;

/// Hands as many as the pace allows.
pub(super) fn hand(partition: &mut Partition) {
    while partition.calls.may_nudge(&partition.cx) {
        let Partition { cx, calls, spilling, .. } = partition;
        let may_fetch = spilling.may_want(cx.now);
        let Some(key) = calls.labels_mut().next_nudge(cx, may_fetch) else { return };
        if calls.is_spilled(key) {
            partition.want_row(key, Why::Needed);
        } else if calls.is_free(key) {
            calls.labels_mut().settle(key);
            if calls.get(key).is_some_and(|call| call.is_active() && !call.is_set_aside())
                && let Some(engine) = calls.next_engine()
            {
                cx.throttle.count_move(cx.now);
                calls.grant(cx, key, engine, Cause::Nudged, None, None);
            }
        }
    }
}
