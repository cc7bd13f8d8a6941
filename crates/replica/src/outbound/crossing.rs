//! Crossing: when a marked call has settled, what a batch holds, and what an acknowledgement means.
//!
//! A call crosses when its newest put was at a boundary, nothing vetoed it, and nobody took its
//! lock for the settle time. A call that was at a boundary once and stays busy crosses anyway after
//! a time limit. A call whose requests follow each other closely must settle for longer, up to a
//! limit of its own. A call that never was at a boundary does not cross, because no other site
//! could go on with it. A record crosses only when it is unlocked and its effects have left,
//! because the other site assumes that they were sent. None of this holds for a record that
//! crosses whole: see `protection`.

use tier_protocol::batch::{self, Entry};
use tier_protocol::{PeerMessage, PutCdrs, Record, Veto};
use vocab::{CallKey, Instant, ReplicaId, SiteId};

use crate::calls::Calls;
use crate::calls::call::Call;
use crate::cdrs::Cdrs;
use crate::context::Context;
use crate::hint::Decision;
use crate::input_output::GateBound;
use crate::outbound::Outbound;
use crate::outbound::delegation::SILENT_PAUSE;
use crate::outbound::to_site::{Flight, Mark, Stage, ToSite, What};

/// What an entry takes in a batch beside its body, about.
const ENTRY_BYTES: usize = 128;

/// A call whose requests follow each other closely must be left alone for this many settle times.
/// It crosses at the latest after twice as many.
const CLOSE_SETTLES: u32 = 8;

/// What becomes of a mark whose call is looked at.
enum Verdict {
    /// An engine holds the call's lock.
    CheckedOut,
    /// An engine is to send its effects again.
    InDoubt,
    /// The call has settled, and crosses.
    Settled,
    /// The call has waited for the longest time allowed, and crosses even if it is busy.
    Forced,
    /// The call was locked within the settle time.
    Settling(Instant),
    /// The call may not cross yet. It is judged again at its time limit; a call that never was at a
    /// boundary has none.
    Vetoed(Option<Instant>),
}

impl Verdict {
    fn decision(&self) -> Decision {
        match self {
            Self::CheckedOut => Decision::CheckedOut,
            Self::InDoubt => Decision::InDoubt,
            Self::Settled => Decision::Followed,
            Self::Forced => Decision::Forced,
            Self::Settling(_) => Decision::Settling,
            Self::Vetoed(_) => Decision::Vetoed,
        }
    }
}

/// The site that is to have the call's newest state.
pub(super) fn target(cx: &Context, call: &Call) -> Option<SiteId> {
    if call.is_set_aside() {
        return None;
    }
    let home = call.home()?;
    if home == cx.config.here { cx.config.backup_to } else { Some(home) }
}

fn verdict(cx: &Context, call: &Call, mark: &Mark) -> Verdict {
    let (now, pace) = (cx.now, &cx.config.pace);
    if call.is_whole() && !call.is_dormant() {
        // Nothing waits for this put, so the next one may come in time to replace it.
        let at = mark.since + pace.batch_after;
        return if at <= now { Verdict::Settled } else { Verdict::Settling(at) };
    }
    if call.is_locked() {
        return Verdict::CheckedOut;
    }
    if call.is_unreleased() {
        return Verdict::InDoubt;
    }
    if call.is_dormant() {
        return Verdict::Settled;
    }
    let is_close = call.is_at_boundary() && call.veto() == Some(Veto::CloseRequests);
    let settles = if is_close { CLOSE_SETTLES } else { 1 };
    let settled_at = call.touched_at() + pace.settle_for * settles;
    let close_max = pace.settle_for * (2 * CLOSE_SETTLES);
    let bound = if is_close { close_max.min(pace.disregarded_max) } else { pace.disregarded_max };
    let forced_at = mark.boundary_since.map(|since| since + bound);
    let may_settle = call.is_at_boundary() && (call.veto().is_none() || is_close);
    let next_at = forced_at.map_or(settled_at, |at| at.min(settled_at));
    if may_settle && settled_at <= now {
        Verdict::Settled
    } else if forced_at.is_some_and(|at| at <= now) {
        Verdict::Forced
    } else if is_close {
        Verdict::Vetoed(Some(next_at))
    } else if may_settle {
        Verdict::Settling(next_at)
    } else {
        Verdict::Vetoed(forced_at)
    }
}

/// Looks at a marked call, and decides whether it goes.
fn judge(cx: &mut Context, calls: &mut Calls, to: &mut ToSite, key: CallKey) {
    let (call, mark) = (calls.get(key), to.mark(key));
    let verdict = match (call, mark) {
        // Watchers wait until a resource has crossed, so it does not settle first.
        (Some(call), Some(_)) if call.is_released() && calls.watchers().is_resource(key) => {
            Verdict::Settled
        }
        (Some(call), Some(mark)) => verdict(cx, call, mark),
        (None, _) | (_, None) => Verdict::Vetoed(None),
    };
    let record = call.and_then(Call::record);
    let bytes = record.map_or(0, Record::crossing_bytes) + ENTRY_BYTES;
    let stage = match verdict {
        Verdict::CheckedOut | Verdict::InDoubt | Verdict::Vetoed(None) => Stage::Busy,
        Verdict::Settled | Verdict::Forced => Stage::Ready { at: cx.now, bytes },
        Verdict::Settling(at) | Verdict::Vetoed(Some(at)) => Stage::Settling { at },
    };
    to.set_stage(key, stage);
    calls.decide(cx, key, verdict.decision());
}

/// A record in the form in which it crosses. Its header names the actual backup site in place of
/// the configured one, so that a site that is given the call voids the right copy.
pub(super) fn outgoing(cx: &Context, call: &Call, record: &Record) -> Record {
    let mut outgoing = record.for_crossing();
    outgoing.header.age = call.age(cx.now);
    outgoing.header.backup = cx.config.backup_to;
    outgoing
}

/// Encodes a batch and gives it to the gate. Returns its size after and before compression.
pub(super) fn publish(
    cx: &mut Context,
    site: SiteId,
    id: u64,
    entries: &[Entry],
    cdrs: &[PutCdrs],
) -> (u64, u64) {
    // A site that has not greeted is not sent anything; one that says nothing reads none.
    let reads = cx.sites.get(&site).map_or(0, |status| status.dictionary);
    let batch::Encoded { bytes, raw_bytes } = batch::encode_with_cdrs(entries, cdrs, reads);
    let (view, length) = (cx.view_number(), bytes.len() as u64);
    cx.tell_gate(GateBound::Publish { site, id, view, bytes });
    (length, raw_bytes)
}

/// The newest version of a ready call. `None` when it may not cross: its mark then waits for the
/// lock's end, or is gone.
fn entry(
    cx: &mut Context,
    calls: &mut Calls,
    (site, to): (SiteId, &mut ToSite),
    key: CallKey,
) -> Option<Entry> {
    match to.mark(key)?.what {
        What::Removal(tombstone) => return Some(Entry::Tombstone(tombstone)),
        What::Record => {}
    }
    let call = calls.get(key);
    if call.is_none() && calls.is_spilled(key) {
        to.note_away(key);
        return None;
    }
    if call.is_some_and(|call| !call.is_released() && !call.is_whole()) {
        to.set_stage(key, Stage::Busy);
        calls.decide(cx, key, Decision::CheckedOut);
        return None;
    }
    // No removal would follow the record of a call that ended before any site knew of it.
    let may_cross = |it: &&Call| !it.is_stub() && !it.is_set_aside() && !it.is_over_for_others();
    let ours = call.filter(may_cross).and_then(|call| {
        let record = call.record()?;
        let is_his = record.header.home() == site;
        (call.is_active() || is_his).then(|| outgoing(cx, call, record))
    });
    if ours.is_none() {
        to.remove(key);
    }
    ours.map(Entry::Record)
}

impl Outbound {
    /// Looks at a call whose lock has ended.
    pub(crate) fn evaluate(&mut self, cx: &mut Context, calls: &mut Calls, key: CallKey) {
        if !cx.leads() {
            // Its mark waits for a primary.
            return;
        }
        let Some(call) = calls.get(key) else {
            if calls.is_spilled(key) {
                self.note_away(key);
            }
            return;
        };
        let Some(to) = target(cx, call).and_then(|site| self.sites.get_mut(&site)) else {
            return;
        };
        let Some(stage) = to.mark(key).map(|mark| mark.stage) else {
            return;
        };
        if call.is_over_for_others() {
            return to.remove_record(key);
        }
        let settled_at = call.touched_at() + cx.config.pace.settle_for;
        let at_boundary = call.is_at_boundary() && call.veto().is_none();
        let is_to_look_at = match stage {
            Stage::Busy => true,
            // Its place is that of the bound, from before it came to a boundary.
            Stage::Settling { at } => at_boundary && at > settled_at,
            Stage::Ready { .. } | Stage::InFlight { .. } | Stage::Away | Stage::Behind => false,
        };
        if is_to_look_at {
            judge(cx, calls, to, key);
        }
    }

    /// Looks at every mark: this replica is the one that sends from here on.
    pub(crate) fn evaluate_all(&mut self, cx: &mut Context, calls: &mut Calls) {
        let marked: Vec<CallKey> = self.sites.values().flat_map(ToSite::records).collect();
        for key in marked {
            self.evaluate(cx, calls, key);
        }
    }

    /// Looks at the marks whose time has come.
    pub(crate) fn settle(&mut self, cx: &mut Context, calls: &mut Calls) {
        for to in self.sites.values_mut() {
            while let Some((_, key)) = to.first_settling().filter(|(at, _)| *at <= cx.now) {
                judge(cx, calls, to, key);
            }
        }
    }

    /// Sends what is ready. `youngest`: the other member that is to build the batches, if one is.
    pub(crate) fn send_batches(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        youngest: Option<ReplicaId>,
    ) {
        let Self { sites, batches, delegates_again_at, cdrs, .. } = self;
        let (now, limits, pace) = (cx.now, cx.config.limits, cx.config.pace);
        for (site, to) in sites {
            while let Some((id, is_delegated)) = to.first_overdue(now) {
                cx.counts.hints.sent_again += to.fail_flight(now, id);
                to.not_before = now + pace.retry_after;
                if is_delegated {
                    *delegates_again_at = now + SILENT_PAUSE;
                }
            }
            let (bytes, flights) = (limits.batch_bytes_max, limits.batches_in_flight_max);
            while to.batch_at(pace.batch_after, bytes, flights).is_some_and(|at| at <= now) {
                let delegate = youngest.filter(|_| *delegates_again_at <= now && !to.is_awaited);
                let id = cx.view_number().0 << 32 | (*batches + 1);
                *batches += u64::from(send_batch(cx, calls, cdrs, (*site, to), id, delegate));
            }
        }
    }

    /// The site has a batch.
    pub(crate) fn batch_stored(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        site: SiteId,
        id: u64,
    ) {
        let Some(to) = self.sites.get_mut(&site) else {
            return;
        };
        // A repeated acknowledgement, or one of a batch that was given up meanwhile.
        let Some(flight) = to.flights.get_mut(&id) else {
            return;
        };
        // What is in the batch is known when its sender has said so: that message may come later.
        if let Some(delegation) = &mut flight.delegation {
            delegation.is_stored = true;
            return;
        }
        let Some(flight) = to.flights.remove(&id) else {
            return;
        };
        to.round_trip = Some((cx.now, cx.now.since(flight.sent_at)));
        to.stats.stored += 1;
        self.cdrs.note_crossed(cx, site, id);
        for boundary in flight.boundaries {
            to.stats.lags.add(cx.now.since(boundary));
        }
        for member in cx.view().everybody().skip(1).collect::<Vec<_>>() {
            cx.tell_peer(member, PeerMessage::Crossed { site, calls: flight.entries.clone() });
        }
        for (key, stamp) in flight.entries {
            let to = self.to(cx, site);
            let is_given = if to.is_in_flight(key, id) {
                match to.remove(key).map(|mark| mark.what) {
                    Some(What::Record) => true,
                    Some(What::Removal(_)) | None => continue,
                }
            } else {
                // A newer put remains: it is at risk since it was made.
                if let Some(call) = calls.get(key) {
                    to.set_since(key, call.put_at());
                }
                false
            };
            cx.counts.hints.crossed += 1;
            calls.note_crossed(key, site, stamp);
            if is_given {
                self.void_old_copy(cx, calls, key, site);
            }
        }
    }

    pub(crate) fn batch_refused(&mut self, cx: &mut Context, site: SiteId, id: u64) {
        if let Some(to) = self.sites.get_mut(&site) {
            cx.counts.hints.sent_again += to.fail_flight(cx.now, id);
            to.not_before = cx.now + cx.config.pace.retry_after;
        }
    }

    pub(crate) fn link_down(&mut self, cx: &mut Context, site: SiteId) {
        self.forget_asks(site);
        if let Some(to) = self.sites.get_mut(&site) {
            to.is_alive = false;
            cx.counts.hints.sent_again += to.fail_flights(cx.now);
        }
    }
}

/// Sends one batch, unless none of the ready calls may cross after all. Returns whether it sent
/// one.
fn send_batch(
    cx: &mut Context,
    calls: &mut Calls,
    cdrs: &mut Cdrs,
    (site, to): (SiteId, &mut ToSite),
    id: u64,
    delegate: Option<ReplicaId>,
) -> bool {
    let (mut entries, mut sent, mut boundaries) = (Vec::new(), Vec::new(), Vec::new());
    let mut raw = 0;
    while let Some((_, key)) = to.first_ready() {
        let Some(entry) = entry(cx, calls, (site, to), key) else {
            continue;
        };
        let bytes = match &entry {
            Entry::Record(record) => record.crossing_bytes() + ENTRY_BYTES,
            Entry::Tombstone(_) => ENTRY_BYTES,
        };
        if raw > 0 && raw + bytes > cx.config.limits.batch_bytes_max {
            break;
        }
        raw += bytes;
        sent.push((key, entry.stamp()));
        entries.push(entry);
        boundaries.extend(to.mark(key).and_then(|mark| mark.boundary_since));
        to.set_stage(key, Stage::InFlight { batch: id });
        calls.note_sent(key);
    }
    if entries.is_empty() {
        return false;
    }
    to.stats.batches += 1;
    to.stats.entries += entries.len() as u64;
    let due_at = cx.now + cx.config.pace.batch_ack_wait;
    let mut flight = Flight {
        due_at,
        sent_at: cx.now,
        entries: sent,
        boundaries,
        delegation: None,
        offset: to.sent_bytes,
    };
    to.note_sent(cx.now, raw);
    let cdrs = cdrs.board(cx, (site, id), &entries);
    if let Some(delegate) = delegate {
        flight.delegate_to(cx, delegate, (site, id), &entries, cdrs);
    } else {
        let (bytes, raw_bytes) = publish(cx, site, id, &entries, &cdrs);
        to.note_bytes(bytes, raw_bytes);
    }
    to.flights.insert(id, flight);
    true
}
