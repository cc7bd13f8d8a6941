//! Batches that the youngest member builds at the primary's request.
//!
//! The primary alone decides what is sent, because it knows the locks, the marks and the puts in
//! doubt. With `Sender::Youngest` it leaves reading, compressing and sending to the member that
//! joined last, which has no other work.
//!
//! ```text
//! primary                         youngest                     gate, other site
//!   Ship{batch, keys, stamps} ─────► what is held of just
//!                                    these stamps ─────────────► Publish
//!   Shipped{batch, missing} ◄────────
//!   BatchStored ◄───────────────────────────────────────────────
//! ```
//!
//! A record whose stamp the primary found unlocked is safe to send from any member: every member
//! has it, and its effects have left. A record with another stamp is not sent, because it may be in
//! doubt. The primary counts an acknowledgement only when it knows what the batch contained. If the
//! youngest member is silent or lacks a record, the batch is only delayed: the primary builds the
//! batches itself for a while.

use std::time::Duration;

use tier_protocol::batch::Entry;
use tier_protocol::{PeerMessage, PutCdrs, Tombstone};
use vocab::{CallKey, ReplicaId, SiteId, Stamp};

use crate::calls::Calls;
use crate::context::Context;
use crate::outbound::Outbound;
use crate::outbound::crossing::{outgoing, publish};
use crate::outbound::to_site::{Delegation, Flight, Stage};

/// The youngest member must report within this time what it has sent.
const ANSWER_WAIT: Duration = Duration::from_secs(1);
/// After the youngest member failed to report, the primary builds the batches for this long.
pub(super) const SILENT_PAUSE: Duration = Duration::from_secs(30);
/// The same pause after the youngest member lacked a record, which a comparison or the next put
/// brings.
const LACKING_PAUSE: Duration = Duration::from_secs(1);

impl Flight {
    /// Has another member build and send the batch.
    pub(super) fn delegate_to(
        &mut self,
        cx: &mut Context,
        delegate: ReplicaId,
        (site, id): (SiteId, u64),
        entries: &[Entry],
        cdrs: Vec<PutCdrs>,
    ) {
        let (mut calls, mut removals) = (Vec::new(), Vec::new());
        for entry in entries {
            match entry {
                Entry::Record(record) => calls.push((record.header.key, record.header.stamp)),
                Entry::Tombstone(Tombstone { key, stamp }) => removals.push((*key, *stamp)),
            }
        }
        self.due_at = cx.now + ANSWER_WAIT;
        self.delegation = Some(Delegation { delegate, is_stored: false });
        let view = cx.view_number();
        cx.tell_peer(delegate, PeerMessage::Ship { view, site, id, calls, removals, cdrs });
    }
}

/// Builds and sends a batch at the primary's request, and reports which records were missing.
pub(crate) fn send_delegated(
    cx: &mut Context,
    calls: &Calls,
    primary: ReplicaId,
    (site, id): (SiteId, u64),
    wanted: &[(CallKey, Stamp)],
    removals: &[(CallKey, Stamp)],
    cdrs: &[PutCdrs],
) {
    let (mut entries, mut missing) = (Vec::new(), Vec::new());
    for (key, stamp) in wanted {
        let call = calls.get(*key).filter(|call| !call.is_stub() && !call.is_set_aside());
        let held = call.and_then(|call| Some((call, call.record()?)));
        match held.filter(|(_, record)| record.header.stamp == *stamp) {
            Some((call, record)) => entries.push(Entry::Record(outgoing(cx, call, record))),
            None => missing.push(*key),
        }
    }
    for (key, stamp) in removals {
        entries.push(Entry::Tombstone(Tombstone { key: *key, stamp: *stamp }));
    }
    let (bytes, raw_bytes) = match entries.is_empty() {
        true => (0, 0),
        false => publish(cx, site, id, &entries, cdrs),
    };
    cx.counts.shipped += u64::from(bytes > 0);
    let view = cx.view_number();
    cx.tell_peer(primary, PeerMessage::Shipped { view, site, id, missing, bytes, raw_bytes });
}

impl Outbound {
    /// Takes the youngest member's report of what it has sent. The missing calls become ready
    /// again.
    pub(crate) fn delegate_sent(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        from: ReplicaId,
        (site, id): (SiteId, u64),
        missing: &[CallKey],
        (bytes, raw_bytes): (u64, u64),
    ) {
        let to = self.to(cx, site);
        let Some(flight) = to.flights.get_mut(&id) else { return };
        let Some(delegation) = flight.delegation.take_if(|it| it.delegate == from) else { return };
        flight.due_at = flight.sent_at + cx.config.pace.batch_ack_wait;
        if !missing.is_empty() {
            flight.entries.retain(|(key, _)| !missing.contains(key));
            // It is not known whose they are.
            flight.boundaries.clear();
            for key in missing {
                if to.is_in_flight(*key, id) {
                    to.set_stage(*key, Stage::Ready { at: cx.now, bytes: 0 });
                }
            }
        }
        to.note_bytes(bytes, raw_bytes);
        if bytes == 0 {
            to.flights.remove(&id);
        }
        if !missing.is_empty() {
            self.delegates_again_at = self.delegates_again_at.max(cx.now + LACKING_PAUSE);
        }
        if bytes > 0 && delegation.is_stored {
            self.batch_stored(cx, calls, site, id);
        }
    }
}
