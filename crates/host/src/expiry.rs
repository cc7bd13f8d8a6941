//! Takes what has expired out of the records that come from the disk, because a replica cannot look
//! into them.

use std::time::Duration;

use call::Call;
use replica::{DiskMessage, Saved};
use tier_protocol::Record;
use vocab::{Instant, SiteId};

pub(crate) fn without_expired(now: Instant, here: SiteId, mut message: DiskMessage) -> DiskMessage {
    if let DiskMessage::Page { rows, .. } = &mut message {
        for row in rows {
            // A billed call has to keep the age at which it was saved, whatever has expired since.
            if let Saved::Record(record) = row
                && !record.header.is_billed()
                && !is_needed(now, here, record)
            {
                *row = Saved::Nothing(row.key());
            }
        }
    }
    message
}

fn is_needed(now: Instant, here: SiteId, Record { header, crossing, local }: &mut Record) -> bool {
    let decoded = Call::decode(header.key, header.schema, crossing, local, header.age, now);
    // A newer engine may read what this process cannot.
    let Ok((call, _)) = decoded else { return true };
    let call = match call.after_outage(now) {
        Some(call) => call,
        // The empty record ends when it wakes, and with it any older copy that would last longer.
        None if header.home() == here => Call::begin(header.key, 0, now),
        None => return false,
    };
    let encoded = call.encode(now, &[]);
    (header.schema, header.age, *crossing) = (encoded.schema, Duration::ZERO, encoded.crossing);
    header.crossing_deadline = encoded.crossing_deadline;
    header.deadline = encoded.crossing_deadline;
    true
}
