//! The CDRs that come with a put or a removal are kept if that was stored.

use bytes::Bytes;
use tier_protocol::Tombstone;
use vocab::{CallKey, Stamp};

use crate::partition::Partition;

/// To be called after the put or the removal with this stamp has been answered.
#[inline]
pub(super) fn note(
    partition: &mut Partition,
    (key, stamp): (CallKey, Stamp),
    base: Option<Stamp>,
    cdrs: Option<Bytes>,
) {
    let matters = cdrs.is_some() || partition.outbound.cdrs().has_open();
    if matters && is_stored(partition, key, stamp) {
        partition.outbound.cdrs_mut().note_stored(&mut partition.cx, (key, stamp), base, cdrs);
    }
}

fn is_stored(Partition { calls, spilling, .. }: &Partition, key: CallKey, stamp: Stamp) -> bool {
    calls.stamp(key) == Some(stamp)
        || calls.removals().is_of(Tombstone { key, stamp })
        || calls.removal_under(key, stamp.token).is_some()
        || spilling.removal_under(key, stamp.token).is_some()
}
