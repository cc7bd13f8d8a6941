//! When watchers may get a new version of a resource, and how other partitions and sites learn of
//! it.
//!
//! A version that was put here is *withheld* until the backup site has it; until then readers get
//! the previous record. Otherwise a site that takes over could send a watcher an older version than
//! the watcher already has.
//!
//! Then the version is *announced* through an engine. An announcement is not acknowledged. It is
//! repeated after a second, for subscriptions that were just beginning, and then in rounds over all
//! resources. The rounds replace announcements that were lost with an engine, a primary or a link.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tier_protocol::resource::{Edition, Role, resource_id};
use tier_protocol::{Record, Reply};
use vocab::{CallKey, Instant, SLOTS, SiteId};

use crate::calls::Calls;
use crate::calls::call::Call;
use crate::context::Context;
use crate::outbound::Outbound;

/// A backup site that answers and stores nothing delays a version no longer than this.
const WITHHELD_MAX: Duration = Duration::from_secs(2);
/// Up to this many withheld versions are checked after each input. If there are more, they are
/// checked at intervals.
const FEW: usize = 4;
const LOOK_EVERY: Duration = Duration::from_millis(10);
const REPEAT_AFTER: Duration = Duration::from_secs(1);
/// Resources in one announcement.
const PAGE: usize = 1_000;
const PAGE_EVERY: Duration = Duration::from_millis(50);
const ROUND_PAUSE: Duration = Duration::from_secs(5);

/// A version that may not be sent to watchers yet.
#[derive(Debug)]
struct Withheld {
    key: CallKey,
    since: Instant,
    before: Option<Record>,
}

/// The versions of the partition's resources.
#[derive(Debug, Default)]
pub(crate) struct Editions {
    withheld: BTreeMap<u64, Withheld>,
    look_at: Instant,
    /// The resources that changed in the last second.
    repeats: VecDeque<(Instant, u64)>,
    cursor: Option<u64>,
    page_at: Instant,
}

/// The sites that answer, and get no copies from this one.
fn further_sites(cx: &Context) -> impl Iterator<Item = SiteId> {
    cx.sites.keys().copied().filter(|site| Some(*site) != cx.config.backup_to)
}

impl Editions {
    /// This record is about to be put.
    pub(crate) fn note_put(&mut self, now: Instant, calls: &Calls, record: &Record) {
        let key = record.header.key;
        if let Some(topic) = record.header.topic().filter(|topic| topic.role == Role::Holds)
            && topic.version != calls.watchers().held(topic.resource)
        {
            let before = calls.get(key).filter(|call| !call.is_hollow() && !call.is_stub());
            let before = before.and_then(|call| call.aged(now));
            self.withheld.entry(topic.resource).or_insert(Withheld { key, since: now, before });
        }
    }

    /// The record as a reader may see it. A resource whose first version is withheld has none.
    pub(crate) fn shown(&self, now: Instant, key: CallKey, call: &Call) -> Option<Record> {
        match self.withheld.get(&resource_id(key)) {
            Some(withheld) => withheld.before.clone(),
            None => call.aged(now),
        }
    }

    fn edition(&self, calls: &Calls, resource: u64) -> Option<Edition> {
        let version = match self.withheld.get(&resource) {
            Some(withheld) => withheld.before.as_ref()?.header.topic()?.version,
            None => calls.watchers().held(resource),
        };
        (version > 0).then_some(Edition { resource, version })
    }

    /// Returns the versions that may be sent to watchers from now on.
    pub(crate) fn release(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        outbound: &Outbound,
    ) -> Vec<Edition> {
        let changed = std::iter::from_fn(|| calls.watchers_mut().take_changed());
        let mut ids: Vec<u64> = changed.filter(|id| !self.withheld.contains_key(id)).collect();
        if !self.withheld.is_empty() && (self.withheld.len() <= FEW || self.look_at <= cx.now) {
            self.look_at = cx.now + LOOK_EVERY;
            let over = self.withheld.extract_if(.., |_, Withheld { key, since, before: _ }| {
                let is_stored = calls.get(*key).is_none_or(|call| !call.is_unreleased());
                let (has_crossed, is_late) =
                    (!outbound.is_crossing(*key), *since + WITHHELD_MAX <= cx.now);
                cx.counts.versions_uncrossed += u64::from(is_late && !has_crossed && cx.leads());
                is_late || is_stored && has_crossed
            });
            ids.extend(over.map(|(id, _)| id));
        }
        ids.into_iter().filter_map(|id| self.edition(calls, id)).collect()
    }

    /// Announces these versions, and those whose turn has come again.
    pub(crate) fn announce(&mut self, cx: &mut Context, calls: &mut Calls, mut all: Vec<Edition>) {
        let now = cx.now;
        if all.is_empty() && self.announce_at(calls).is_none_or(|at| now < at) {
            return;
        }
        let sites: Vec<SiteId> = further_sites(cx).collect();
        let slots = &cx.view().slots;
        let has_listeners = !sites.is_empty() || slots.len() < usize::from(SLOTS);
        let Some(slot) = slots.iter().next().filter(|_| has_listeners) else {
            self.page_at = now + ROUND_PAUSE;
            return self.repeats.clear();
        };
        self.repeats.extend(all.iter().map(|it| (now + REPEAT_AFTER, it.resource)));
        let due = self.repeats.partition_point(|(at, _)| *at <= now);
        let mut ids: Vec<u64> = self.repeats.drain(..due).map(|(_, id)| id).collect();
        if self.page_at <= now {
            let page: Vec<u64> = calls.watchers().ids_after(self.cursor).take(PAGE).collect();
            self.cursor = page.get(PAGE - 1).copied();
            self.page_at = now + if self.cursor.is_some() { PAGE_EVERY } else { ROUND_PAUSE };
            ids.extend(page);
        }
        all.extend(ids.into_iter().filter_map(|id| self.edition(calls, id)));
        let key = CallKey((u128::from(slot.0) << 112).to_be_bytes());
        for page in all.chunks(PAGE) {
            let Some(engine) = calls.next_engine() else { return };
            cx.reply(
                engine,
                Reply::Announce { key, editions: page.to_vec(), sites: sites.clone() },
            );
        }
    }

    fn announce_at(&self, calls: &Calls) -> Option<Instant> {
        let page_at = (!calls.watchers().is_empty()).then_some(self.page_at);
        self.repeats.front().map(|(at, _)| *at).into_iter().chain(page_at).min()
    }

    /// When a primary has something to do here.
    pub(crate) fn next_wake(&self, calls: &Calls) -> Option<Instant> {
        let look_at = (!self.withheld.is_empty()).then_some(self.look_at);
        self.announce_at(calls).into_iter().chain(look_at).min()
    }
}
