//! What an engine does with CDRs and events: it dates them, gives them to the replicas with their
//! put, and has those of other sites written before their batch leaves the queue.

use std::collections::BTreeMap;
use std::time::Duration;

use admission::Refusal;
use bytes::{Bytes, BytesMut};
use call::{Cdr, Effect, Events, Invite, Setting};
use servlet::EndReason;
use sip_message::Method;
use tier_protocol::{EngineMessage, batch};
use vocab::{Epoch, Instant};

use crate::arrival::Arrival;
use crate::input_output::Output;
use crate::stats::Stats;
use crate::tier::Tier;

/// Whether an effect is a CDR, or has the end of an answered trunk leg.
pub(crate) fn is_bill(effect: &Effect) -> bool {
    let Effect::Events(events) = effect else { return matches!(effect, Effect::Cdr(_)) };
    events.ends().any(|end| end.bill.is_some() && end.times.answered_ms.is_some())
}

/// A batch that is offered again after so long waits for the disk no more. Otherwise a broken disk
/// would fill the queue, and the other site's calls would lose their protection.
const DISK_WAIT: Duration = Duration::from_secs(4);
/// Batches that may wait for the disk.
const UNWRITTEN_MAX: usize = 4_096;
/// The CDRs and events of few puts are larger.
const USUAL_BYTES: usize = 768;

/// Delayed datagrams that are awaited, and the longest of them.
const DELAYED_MAX: usize = 1_024;
const DELAYED_BYTES_MAX: usize = 4_096;
/// A phone repeats a BYE for 64 T1 (RFC 3261 §17.1.2.2).
const REPEATED_FOR: Duration = Duration::from_secs(32);

/// The datagrams that [`crate::Input::Delayed`] has announced, and when each first came.
#[derive(Debug, Default)]
pub(crate) struct Delayed {
    /// A datagram that was taken stays while there is room, because it may be lost on its way to
    /// another site and be retransmitted.
    all: BTreeMap<Vec<u8>, (Instant, IsTaken)>,
    last_noted_at: Instant,
}

type IsTaken = bool;

impl Delayed {
    pub(crate) fn note(&mut self, now: Instant, bytes: &[u8], by: Duration, stats: &mut Stats) {
        self.last_noted_at = now;
        if self.all.len() >= DELAYED_MAX {
            self.all.retain(|_, (at, is_taken)| !*is_taken && now.since(*at) <= REPEATED_FOR);
        }
        if self.all.len() >= DELAYED_MAX || bytes.len() > DELAYED_BYTES_MAX {
            stats.byes_undated += 1;
            return;
        }
        let first = self.take(now, bytes).min(now - by);
        self.all.insert(bytes.into(), (first, false));
    }

    /// A BYE goes to another site. If the link is cut, its retransmission ends the call here.
    pub(crate) fn note_forwarded(&mut self, now: Instant, bye: &Arrival, stats: &mut Stats) {
        self.note(now, &bye.raw, now.since(bye.came_at), stats);
        self.take(now, &bye.raw);
    }

    /// When a datagram that has come now came first.
    #[inline]
    pub(crate) fn take(&mut self, now: Instant, bytes: &[u8]) -> Instant {
        if self.all.is_empty() {
            return now;
        }
        if now.since(self.last_noted_at) > REPEATED_FOR {
            self.all.clear();
        }
        let Some((at, is_taken)) = self.all.get_mut(bytes) else { return now };
        *is_taken = true;
        if now.since(*at) <= REPEATED_FOR { *at } else { now }
    }
}

/// Ends the CDRs that a BYE has caused when that BYE first came: it may have waited for a failover.
/// `cause` is the BYE, or in a proxied call the response to it.
pub(crate) fn backdate(effects: &mut [Effect], cause: &Arrival, now: Instant) {
    let is_bye = cause.request().is_some_and(|request| request.method == Method::Bye);
    for effect in effects {
        if let Effect::Cdr(cdr) = effect
            && (is_bye || cdr.why == EndReason::Bye)
        {
            cdr.backdate(cause.came_at);
        } else if let Effect::Events(events) = effect
            && (is_bye || events.ends().any(|end| end.why == EndReason::Bye))
        {
            events.backdate(now.since(cause.came_at));
        }
    }
}

/// Gives a CDR its wall time if it was stored without one.
pub(crate) fn date(cdr: &mut Cdr, now: Instant, setting: &Setting) {
    if cdr.ended_ms == 0 {
        let ended_at = std::mem::replace(&mut cdr.ended_at, now);
        cdr.ended_ms = setting.wall_ms(now);
        cdr.backdate(ended_at);
    }
}

/// The CDRs and events among the effects of a put, as the replicas get them.
pub(crate) fn pack(effects: &mut [Effect], now: Instant, setting: &Setting) -> Option<Bytes> {
    let mut packed = None;
    for effect in effects.iter_mut() {
        if let Effect::Cdr(cdr) = effect {
            date(cdr, now, setting);
            cdr.pack(packed.get_or_insert_with(|| BytesMut::with_capacity(USUAL_BYTES)));
        }
    }
    for effect in effects {
        if let Effect::Events(events) = effect {
            events.pack(packed.get_or_insert_with(|| BytesMut::with_capacity(USUAL_BYTES)));
        }
    }
    packed.map(BytesMut::freeze)
}

/// Tells of a call that is refused without a record, and so without an epoch of its own.
pub(crate) fn events_of_refusal(
    invite: Invite<'_>,
    refusal: &Refusal,
    now: Instant,
    setting: &Setting,
) -> Option<Output> {
    let events = invite.refused(refusal.status, &refusal.reason, now, setting)?;
    Some(Output::Events { events, epoch: Epoch { n: 0, site: setting.here } })
}

/// What a batch brings to be written down.
#[derive(Debug, Default)]
pub(crate) struct Copies {
    pub(crate) cdrs: Vec<(Cdr, Epoch)>,
    events: Vec<(Events, Epoch)>,
}

impl Copies {
    pub(crate) fn is_empty(&self) -> bool {
        self.cdrs.is_empty() && self.events.is_empty()
    }
}

/// The CDRs and events of a batch; `None` if any makes no sense.
pub(crate) fn of_batch(bytes: &[u8], bytes_max: usize) -> Option<Copies> {
    let mut all = Copies::default();
    for put in batch::decode_cdrs(bytes, bytes_max).ok()? {
        let epoch = put.stamp.epoch;
        all.cdrs.extend(Cdr::unpack(put.bytes.clone()).ok()?.into_iter().map(|it| (it, epoch)));
        all.events.extend(Events::unpack(put.bytes).ok()?.into_iter().map(|it| (it, epoch)));
    }
    Some(all)
}

/// The batches whose entries are stored and whose CDRs are on their way to the disk. Each has its
/// age at that time, and the message that takes it off the queue.
#[derive(Debug, Default)]
pub(crate) struct Unwritten(BTreeMap<u64, (Duration, EngineMessage)>);

impl Unwritten {
    /// Has the CDRs written, and keeps `last` for the gate until they are.
    pub(crate) fn write(
        &mut self,
        (tier, stats): (&mut Tier, &mut Stats),
        (id, age): (u64, Duration),
        Copies { cdrs, events }: Copies,
        last: EngineMessage,
    ) {
        tier.push(Output::Gate(EngineMessage::BatchApplied { id }));
        tier.push(Output::CdrCopies { batch: id, cdrs, events });
        self.0.insert(id, (age, last));
        if let Some(oldest) = self.0.keys().next().filter(|_| self.0.len() > UNWRITTEN_MAX) {
            stats.batches_unwritten += 1;
            self.release(tier, *oldest);
        }
    }

    /// Lets the batch leave the queue.
    pub(crate) fn release(&mut self, tier: &mut Tier, id: u64) {
        tier.out.extend(self.0.remove(&id).map(|(_, last)| Output::Gate(last)));
    }

    /// Answers the offer of a batch if that waits here, and says whether it does.
    pub(crate) fn answer_offer(
        &mut self,
        (tier, stats): (&mut Tier, &mut Stats),
        (id, age): (u64, Duration),
    ) -> bool {
        let Some((since, _)) = self.0.get(&id) else { return false };
        if age.saturating_sub(*since) < DISK_WAIT {
            tier.push(Output::Gate(EngineMessage::BatchApplied { id }));
        } else {
            stats.batches_unwritten += 1;
            self.release(tier, id);
        }
        true
    }
}
