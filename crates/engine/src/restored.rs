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

/// More than a site's starts and takeovers add to an epoch.
const LEAP: u64 = Epoch::PER_START << 16;

/// The stamp that follows a restored record, given the one of an ordinary record. While the backup
/// site `is_silent`, the next record is marked as restored too.
#[cold]
pub(crate) fn stamp(
    before: &RecordHeader,
    ordinary: Stamp,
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
        return Stamp { epoch: Epoch { n: ordinary.epoch.n + LEAP, ..ordinary.epoch }, ..ordinary };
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
