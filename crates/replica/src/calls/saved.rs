//! Which records are saved on disk: registrations, subscriptions, resources, billed calls, and
//! whatever has been in the database. A record that was saved once is saved with each change, until
//! its end.

use tier_protocol::{Record, RecordHeader, Tombstone};
use vocab::CallKey;

use crate::calls::Calls;
use crate::calls::call::{Call, Row};
use crate::config::Saves;
use crate::context::Context;
use crate::disk::Saved;

/// Whether the record is long-lived by its kind.
#[inline]
pub(crate) fn is_lasting(header: &RecordHeader) -> bool {
    header.has_hint_of(RecordHeader::REGISTRAR)
        || header.is_billed()
        || !header.newer.as_bytes().is_empty() && header.topic().is_some()
}

/// Whether the record may be on disk.
pub(crate) fn may_save(cx: &Context, header: &RecordHeader) -> bool {
    match cx.config.saves {
        Saves::Nothing => false,
        Saves::AllButRegistrations => !header.has_hint_of(RecordHeader::REGISTRAR),
        Saves::All => true,
    }
}

/// The row of a call that is in the database. It returns from the disk, even if it is billed.
pub(crate) fn row_of_idle(record: &Record) -> Saved {
    let mut record = record.trimmed();
    record.header.hints.retain(|(number, _)| *number != RecordHeader::BILLED);
    Saved::Record(record)
}

/// Whether a change may wait for others. The first row of a billed call at its home is what keeps
/// its bill, and its CDR tells its end. A call that was in the database would return from its row.
fn may_wait(call: &Call) -> bool {
    let is_billed = call.header().is_some_and(RecordHeader::is_billed);
    is_billed && (call.is_saved || call.is_dormant()) && matches!(call.row(), Row::None)
}

/// Has the end of a call saved, or its row removed. The row of a billed call outlasts its bill.
pub(crate) fn save_end(cx: &mut Context, call: &Call, end: Saved) {
    if may_wait(call) {
        cx.save_after_bill(end);
    } else {
        cx.save(end);
    }
}

impl Calls {
    /// Has the present state of a call saved, whatever its kind.
    pub(crate) fn save(&mut self, cx: &mut Context, key: CallKey) {
        let call = self.get_mut(key).filter(|call| !call.is_stub() && !call.is_hollow());
        let Some(call) = call else { return };
        let Some(record) = call.record().filter(|it| may_save(cx, &it.header)) else { return };
        if call.has_ended() {
            if call.is_saved {
                save_end(cx, call, Saved::End(Tombstone { key, stamp: record.header.stamp }));
            }
            return;
        }
        let mut record = record.trimmed();
        record.header.age = call.age(cx.now);
        let is_billed = record.header.is_billed();
        if is_billed {
            record.header.deadline = Some(record.header.age);
        }
        if may_wait(call) {
            cx.save_soon(Saved::Record(record));
        } else if is_billed {
            cx.save_now(Saved::Record(record));
        } else {
            cx.save(Saved::Record(record));
        }
        call.is_saved = true;
    }

    /// Has the end of any call saved of which a silent site keeps a copy. If this site dies before
    /// the link is back, that copy wakes, and only this disk can tell that it is over.
    pub(crate) fn save_missed_end(&self, cx: &mut Context, end: Tombstone) {
        let Some(call) = self.get(end.key) else { return };
        let Some(header) = call.header() else { return };
        if header.crossed.iter().any(|(site, _)| !cx.sites.contains_key(site)) {
            save_end(cx, call, Saved::End(end));
        }
    }

    /// Notes that the call's record has come from the disk.
    pub(crate) fn note_saved(&mut self, key: CallKey) {
        if let Some(call) = self.get_mut(key) {
            call.is_saved = true;
        }
    }
}
