//! The stamps of a record that has come back from a disk, which may be older than what a silent
//! site has.
//!
//! Such a record must lose against that site's. So at its home it wakes in the epoch that it had,
//! and a copy expires without a word to its home. But once a phone has changed it here, it is the
//! newer one, and its epoch leaps over all that the silent site can have reached.

use tier_protocol::resource::Role;
use tier_protocol::{Hint, RecordHeader, Tombstone};
use vocab::{Epoch, Stamp};

use crate::arrival::Arrival;
use crate::step::Next;

/// What a second of the wall clock adds to an epoch that leaps: more than starts and takeovers do.
const LEAP_PER_S: u64 = 16 * Epoch::PER_START;

/// The silent site may have leapt too, in an earlier outage. By the wall clock the later leap wins.
fn leap(stamp: Stamp, wall_ms: u64) -> Stamp {
    let n = stamp.epoch.n.max(wall_ms / 1_000 * LEAP_PER_S);
    Stamp { epoch: Epoch { n, ..stamp.epoch }, ..stamp }
}

/// The stamp of a record at a site that has started alone. A registration that begins there leaps,
/// or an expired one on the other site's disk could outrank it, and end it.
#[cold]
pub(crate) fn stamp_when_alone(
    before: Option<&RecordHeader>,
    (ordinary, wall_ms): (Stamp, u64),
    arrivals: &[Arrival],
    next: &Next,
) -> Stamp {
    let begins = before.is_none_or(|it| it.has_hint_of(RecordHeader::ONLY_LINGERS))
        && arrivals.iter().any(Arrival::registers)
        && matches!(next, Next::Lives(form) if !form.call.has_ended());
    if begins { leap(ordinary, wall_ms) } else { ordinary }
}

/// The stamp that follows a restored record, given the one of an ordinary record. While the backup
/// site `is_silent`, the next record is marked as restored too.
#[cold]
pub(crate) fn stamp(
    before: &RecordHeader,
    (ordinary, wall_ms): (Stamp, u64),
    arrivals: &[Arrival],
    is_silent: bool,
    next: &mut Next,
) -> Stamp {
    let epoch = before.stamp.epoch;
    let may_stay = epoch.site == ordinary.epoch.site
        && !epoch.is_given()
        && ordinary.token > before.stamp.token;
    let stamp = if may_stay { Stamp { epoch, ..ordinary } } else { ordinary };
    // The epoch of a resource follows its version.
    if !is_silent || before.topic().is_some_and(|topic| topic.role == Role::Holds) {
        return stamp;
    }
    if arrivals.iter().any(|it| it.registers() || it.request().is_some() && it.is_of_dialog()) {
        return leap(ordinary, wall_ms);
    }
    let is_copy = before.has_hint_of(RecordHeader::RESTORED_COPY);
    let mark = if is_copy { RecordHeader::RESTORED_COPY } else { RecordHeader::RESTORED };
    match next {
        Next::Over if is_copy && arrivals.iter().all(Arrival::is_reply) => {
            return Tombstone::stamp_of_copy(stamp);
        }
        // An event may have taken a contact away, which must not be undone.
        Next::Lives(form) if arrivals.iter().all(|it| it.told().is_none()) => {
            form.hints.push((mark, Hint::Steady));
        }
        Next::Lives(_) | Next::Over | Next::Forgotten | Next::Same(_) => {}
    }
    stamp
}
