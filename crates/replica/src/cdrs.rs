//! The CDRs that the backup site has yet to acknowledge. They outlive their calls.
//!
//! ```text
//!  put ──► open ──unlocked, or built upon──► waiting ──batch──► in flight ──acknowledged──► gone
//!            └──replaced by another put──► gone  ▲───────── batch failed ───┘
//! ```
//!
//! Every replica keeps them, so a new primary sends what the old one has not. A follower may have
//! stored a put that the primary refused, and an end that never happened must not be billed. So the
//! CDRs of a put are *open* until the put is known to count.
//!
//! A backup site that acknowledges from its memory writes a moment later. So the CDRs that it has
//! acknowledged last are sent again if it fails.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;
use std::time::Duration;

use bytes::Bytes;
use tier_protocol::{Entry, PeerMessage, PutCdrs};
use vocab::{CallKey, Instant, LockToken, SiteId, Stamp};

use crate::context::Context;
use crate::planted::Planted;

/// What the CDRs of a put take in memory beside their bytes, about.
const OVERHEAD: usize = 400;
/// A batch is filled up to so many bytes with the CDRs of calls that are not in it.
const FILL_BYTES: usize = 64 << 10;
/// No batch has more, because its receiver would refuse to inflate it.
const BATCH_BYTES_MAX: usize = 8 << 20;
/// A put that is still open after so long has been replaced by a repair or by another site's state.
const OPEN_FOR: Duration = Duration::from_secs(600);
/// A backup site that lives for so long after an acknowledgement has written its CDRs.
const WRITTEN_WITHIN: Duration = Duration::from_millis(500);
/// A backup site that has failed is found out within this time.
const NOTICED_WITHIN: Duration = Duration::from_secs(10);

/// Names the CDRs of one put.
type Id = (CallKey, Stamp);

#[derive(Debug)]
struct Kept {
    stamp: Stamp,
    bytes: Bytes,
    since: Instant,
}

/// The CDRs of one partition that have yet to cross.
#[derive(Debug, Default)]
pub(crate) struct Cdrs {
    open: BTreeMap<CallKey, Kept>,
    prune_at: Instant,
    /// Those that wait or are in flight. A key has several if calls have reused it.
    kept: BTreeMap<CallKey, Vec<Kept>>,
    waiting: BTreeSet<(Instant, Id)>,
    flights: BTreeMap<(SiteId, u64), Vec<Id>>,
    /// The CDRs that were acknowledged last, each with the time of that.
    maybe_unwritten: VecDeque<(Instant, PutCdrs)>,
    len: u64,
    bytes: usize,
}

impl Kept {
    /// The bytes are copied, as they may be a slice of a much larger buffer.
    fn new(since: Instant, put: &PutCdrs) -> Self {
        Self { stamp: put.stamp, bytes: Bytes::copy_from_slice(&put.bytes), since }
    }

    fn of(&self, key: CallKey) -> PutCdrs {
        PutCdrs { key, stamp: self.stamp, bytes: self.bytes.clone() }
    }
}

impl Cdrs {
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    pub(crate) fn has_open(&self) -> bool {
        !self.open.is_empty()
    }

    /// A put or a removal that was made from `base` is stored.
    pub(crate) fn note_stored(
        &mut self,
        cx: &mut Context,
        (key, stamp): Id,
        base: Option<Stamp>,
        cdrs: Option<Bytes>,
    ) {
        if let Some(before) = self.open.remove(&key).filter(|it| Some(it.stamp) == base) {
            self.keep(cx, key, before);
        }
        let Some(bytes) = cdrs.filter(|_| cx.config.backup_to.is_some()) else { return };
        let kept = Kept::new(cx.now, &PutCdrs { key, stamp, bytes });
        if cx.is_alone() {
            return self.keep(cx, key, kept);
        }
        if self.prune_at <= cx.now {
            self.prune_at = cx.now + OPEN_FOR;
            self.open.retain(|_, it| cx.now < it.since + OPEN_FOR);
        }
        self.open.insert(key, kept);
    }

    /// An engine has billed a lost call. No put can undo that, so its CDRs are never open.
    pub(crate) fn note_lost(&mut self, cx: &mut Context, (key, stamp): Id, bytes: Bytes) {
        if cx.config.backup_to.is_some() {
            self.install(cx, &PutCdrs { key, stamp, bytes });
        }
    }

    /// What was put under this lock counts.
    pub(crate) fn commit(&mut self, cx: &mut Context, key: CallKey, token: LockToken) {
        if self.open.get(&key).is_some_and(|it| it.stamp.token == token)
            && let Some(kept) = self.open.remove(&key)
        {
            self.keep(cx, key, kept);
        }
    }

    /// Takes CDRs from a page of the primary's.
    pub(crate) fn install(&mut self, cx: &mut Context, put: &PutCdrs) {
        self.keep(cx, put.key, Kept::new(cx.now, put));
    }

    fn keep(&mut self, cx: &mut Context, key: CallKey, kept: Kept) {
        let of_key = self.kept.entry(key).or_insert_with(|| Vec::with_capacity(1));
        let Err(at) = of_key.binary_search_by_key(&kept.stamp, |it| it.stamp) else { return };
        self.len += 1;
        self.bytes += kept.bytes.len() + OVERHEAD;
        self.waiting.insert((kept.since, (key, kept.stamp)));
        of_key.insert(at, kept);
        // The oldest goes, because a billing program is most likely to have fetched it.
        while self.bytes > cx.config.limits.cdr_bytes_max
            && let Some((_, oldest)) = self.waiting.pop_first()
        {
            cx.counts.cdrs_dropped += u64::from(cx.leads());
            self.forget(oldest);
        }
    }

    fn get(&self, (key, stamp): Id) -> Option<&Kept> {
        let of_key = self.kept.get(&key)?;
        of_key.get(of_key.binary_search_by_key(&stamp, |it| it.stamp).ok()?)
    }

    /// The CDRs of this put need not cross any more.
    pub(crate) fn forget(&mut self, id @ (key, stamp): Id) {
        if self.open.get(&key).is_some_and(|it| it.stamp == stamp) {
            self.open.remove(&key);
        }
        let Some(of_key) = self.kept.get_mut(&key) else { return };
        let Ok(at) = of_key.binary_search_by_key(&stamp, |it| it.stamp) else { return };
        let kept = of_key.remove(at);
        if of_key.is_empty() {
            self.kept.remove(&key);
        }
        self.waiting.remove(&(kept.since, id));
        self.len -= 1;
        self.bytes -= kept.bytes.len() + OVERHEAD;
    }

    /// Since when the oldest has waited that is in no batch.
    pub(crate) fn waiting_since(&self) -> Option<Instant> {
        self.waiting.first().map(|(since, _)| *since)
    }

    /// The CDRs for a batch of these entries: first those of its calls, then the oldest.
    ///
    /// The acknowledgement of an entry must cover the CDRs of its call. So they go even if they
    /// are in another batch, which may yet fail.
    pub(crate) fn board(
        &mut self,
        cx: &mut Context,
        (site, batch): (SiteId, u64),
        entries: &[Entry],
    ) -> Vec<PutCdrs> {
        let (mut taken, mut bytes) = (Vec::new(), 0);
        if self.len == 0 && !self.has_open() || cx.config.backup_to != Some(site) {
            return taken;
        }
        for entry in entries {
            let key = entry.key();
            self.commit(cx, key, entry.stamp().token);
            for kept in self.kept.get(&key).into_iter().flatten().rev() {
                if bytes >= BATCH_BYTES_MAX {
                    break;
                }
                self.waiting.remove(&(kept.since, (key, kept.stamp)));
                bytes += kept.bytes.len();
                taken.push(kept.of(key));
            }
        }
        while bytes < FILL_BYTES
            && let Some((_, id)) = self.waiting.pop_first()
            && let Some(kept) = self.get(id)
        {
            bytes += kept.bytes.len();
            taken.push(kept.of(id.0));
        }
        if !taken.is_empty() {
            self.flights.insert((site, batch), taken.iter().map(|it| (it.key, it.stamp)).collect());
        }
        taken
    }

    /// The site has acknowledged a batch.
    pub(crate) fn note_crossed(&mut self, cx: &mut Context, site: SiteId, batch: u64) {
        while self.maybe_unwritten.pop_front_if(|(at, _)| *at + WRITTEN_WITHIN <= cx.now).is_some()
        {
        }
        let Some(puts) = self.flights.remove(&(site, batch)) else { return };
        if cx.config.pace.awaits_backup {
            for &(key, stamp) in &puts {
                if let Some(kept) = self.get((key, stamp)) {
                    self.maybe_unwritten.push_back((cx.now, kept.of(key)));
                }
            }
        }
        cx.counts.cdrs_crossed += puts.len() as u64;
        puts.iter().for_each(|id| self.forget(*id));
        cx.tell_others(&PeerMessage::CdrsCrossed { site, puts });
    }

    /// A site has fallen silent or has restarted, perhaps before it wrote what it has acknowledged.
    pub(crate) fn note_failure(&mut self, cx: &mut Context, site: SiteId) {
        if cx.config.backup_to != Some(site) {
            return;
        }
        for (acknowledged_at, put) in std::mem::take(&mut self.maybe_unwritten) {
            if cx.now < acknowledged_at + NOTICED_WITHIN {
                self.install(cx, &put);
            }
        }
    }

    /// Lets the CDRs wait again whose batches have ended without an acknowledgement.
    pub(crate) fn recall(&mut self, cx: &Context, is_in_flight: impl Fn(SiteId, u64) -> bool) {
        let failed = self.flights.extract_if(.., |(site, batch), _| !is_in_flight(*site, *batch));
        for id in failed.flat_map(|(_, ids)| ids).collect::<Vec<_>>() {
            if cx.has(Planted::CdrsSentOnce) {
                self.forget(id);
            } else if let Some(kept) = self.get(id) {
                self.waiting.insert((kept.since, id));
            }
        }
    }

    /// The calls after `cursor` that have CDRs here, by rising key. An open put's call is held, so
    /// a page has its key anyway.
    pub(crate) fn keys_after(&self, cursor: Option<CallKey>) -> impl Iterator<Item = CallKey> {
        let from = cursor.map_or(Bound::Unbounded, Bound::Excluded);
        self.kept.range((from, Bound::Unbounded)).map(|(key, _)| *key)
    }

    /// Adds the CDRs of a call to a joiner's page, and returns their size.
    pub(crate) fn copy(&self, key: CallKey, page: &mut Vec<PutCdrs>) -> usize {
        let mut bytes = 0;
        for kept in self.kept.get(&key).into_iter().flatten().chain(self.open.get(&key)).rev() {
            if bytes >= BATCH_BYTES_MAX {
                break;
            }
            bytes += kept.bytes.len() + OVERHEAD;
            page.push(kept.of(key));
        }
        bytes
    }
}
