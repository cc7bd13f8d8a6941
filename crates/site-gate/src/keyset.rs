//! The keyset: which of a returning site's calls other sites hold.
//!
//! A site that starts again holds no calls. Before it serves, it asks every other site for the keys
//! that it may lack, page by page, and distributes them to its partitions. It serves when it has
//! all keys, or when it has waited long enough for a silent site. That site's keyset is fetched
//! when it answers after all. Until then the gate denies no call that a message names, but records
//! may be made, as during a cut. This file also answers a site that asks: it merges the pages of
//! the partitions in the order of their keys.

use std::collections::BTreeMap;
use std::time::Duration;

use tier_protocol::{KeysetEntry, MergeMessage, SiteMessage, SiteState};
use vocab::{CallKey, Instant, PartitionId, SiteId};

use crate::Planted;
use crate::confirm::{Held, To};
use crate::{Gate, GateConfig};
use tier_protocol::SiteInput;

/// A site that answers "ask later" is waited for this many times longer than a silent one.
const PATIENCE: u32 = 4;
/// A silent third site is waited for so long once the backup site has answered. The backup wakes no
/// call of a site that it hears, so nobody serves those calls during this wait.
const THIRD_SITE_WAIT: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fetch {
    ToAsk { cursor: Option<CallKey>, at: Instant },
    Asked { cursor: Option<CallKey>, until: Instant },
    Done,
}

/// A question of a returning site, on its way through our partitions.
#[derive(Debug)]
struct Asked {
    site: SiteId,
    /// The site's number for its question, if it merges and does not return.
    merge: Option<u64>,
    until: Instant,
    pages: BTreeMap<PartitionId, (Vec<KeysetEntry>, Option<CallKey>)>,
}

#[derive(Debug)]
pub(super) struct Keyset {
    began_at: Instant,
    return_wait: Duration,
    /// From this instant on, a silent site keeps nobody from making a record that it may hold.
    awaited_until: Instant,
    fetches: BTreeMap<SiteId, Fetch>,
    /// At most one of each kind a site: a newer question takes the older one's place.
    asked: BTreeMap<u64, Asked>,
    asks: u64,
}

impl Keyset {
    /// `knows`: other sites hold none of this site's calls, or the keyset is known already.
    pub(super) fn new(now: Instant, config: &GateConfig, knows: bool) -> Self {
        let first = if knows { Fetch::Done } else { Fetch::ToAsk { cursor: None, at: now } };
        Self {
            began_at: now,
            return_wait: config.return_wait,
            awaited_until: now + config.return_wait,
            fetches: config.peers.iter().map(|site| (*site, first)).collect(),
            asked: BTreeMap::new(),
            asks: 0,
        }
    }

    /// Whether every other site has said which of our calls it holds.
    pub(super) fn is_known(&self) -> bool {
        self.fetches.values().all(|fetch| *fetch == Fetch::Done)
    }

    /// Whether a silent site may hold records of this one, and is still waited for.
    pub(super) fn is_awaited(&self, now: Instant) -> bool {
        !self.is_known() && now < self.awaited_until
    }

    /// An operator says that silent sites are not to be waited for.
    pub(super) fn stop_waiting(&mut self, now: Instant) {
        self.awaited_until = now;
    }

    /// Fetches every keyset from its beginning. The wait for a silent site does not begin anew,
    /// because a survivor would stop making records with each change of a primary.
    pub(super) fn fetch_again(&mut self, now: Instant, config: &GateConfig) {
        *self = Self { awaited_until: self.awaited_until, ..Self::new(now, config, false) };
    }

    /// The link broke, or the site started anew: an open question of either side is void.
    pub(super) fn forget(&mut self, now: Instant, site: SiteId) {
        if let Some(fetch) = self.fetches.get_mut(&site) {
            *fetch = match *fetch {
                Fetch::Asked { cursor, until: _ } => Fetch::ToAsk { cursor, at: now },
                other @ (Fetch::ToAsk { .. } | Fetch::Done) => other,
            };
        }
        self.asked.retain(|_, asked| asked.site != site);
    }

    /// Notes a question of another site, and returns the number for the partitions. `merge` is the
    /// number of a site that merges.
    pub(super) fn note_asked(
        &mut self,
        now: Instant,
        config: &GateConfig,
        site: SiteId,
        merge: Option<u64>,
    ) -> u64 {
        self.asks += 1;
        self.asked.retain(|_, it| (it.site, it.merge.is_some()) != (site, merge.is_some()));
        let (until, pages) = (now + config.pull_wait / 2, BTreeMap::new());
        self.asked.insert(self.asks, Asked { site, merge, until, pages });
        self.asks
    }

    /// Sites whose keyset is not fetched to its end.
    pub(super) fn awaited(&self) -> Vec<SiteId> {
        let awaited = self.fetches.iter().filter(|(_, fetch)| **fetch != Fetch::Done);
        awaited.map(|(site, _)| *site).collect()
    }

    /// After a pause: a site that is silent is waited for anew.
    pub(super) fn go_on(&mut self, now: Instant) {
        self.began_at = now;
    }

    /// `runs`: the return is not paused.
    pub(super) fn wake_at(&self, now: Instant, state: SiteState, runs: bool) -> Option<Instant> {
        let answers = self.asked.values().map(|asked| asked.until);
        let fetches = self.fetches.values().filter_map(|fetch| match fetch {
            // What is overdue waits for a site to answer, not for time.
            Fetch::ToAsk { at, .. } => Some(*at).filter(|at| *at > now),
            Fetch::Asked { until, .. } => Some(*until),
            Fetch::Done => None,
        });
        let ends = [THIRD_SITE_WAIT, self.return_wait, self.return_wait * PATIENCE];
        let ends = ends.into_iter().map(|wait| self.began_at + wait).filter(|at| *at > now);
        if !runs {
            return answers.min();
        }
        match state {
            SiteState::Returning => answers.chain(fetches).chain(ends).min(),
            SiteState::Serving => answers.chain(fetches).min(),
        }
    }
}

impl Gate {
    /// Goes on with the return, until every keyset is here.
    pub(super) fn return_home(&mut self, now: Instant) {
        if !self.returns() || (self.state == SiteState::Serving && self.keyset.is_known()) {
            return;
        }
        let silent_after = self.config.silent_after;
        let waited = now.since(self.keyset.began_at);
        let wait = self.config.return_wait;
        // A queue that cannot be read must not keep a site from its own calls: what waits there is
        // of others.
        let mut is_complete = self.is_loaded || waited >= wait;
        let may_ask = self.hears_primaries();
        let backup = self.steering.backup_to.or(self.config.backup_to);
        let of_backup = backup.and_then(|site| self.keyset.fetches.get(&site));
        let for_silent =
            if of_backup == Some(&Fetch::Done) { wait.min(THIRD_SITE_WAIT) } else { wait };
        let mut questions = Vec::new();
        for (site, fetch) in &mut self.keyset.fetches {
            let is_alive = self.peers.is_alive(now, silent_after, *site);
            match *fetch {
                Fetch::Done => continue,
                Fetch::ToAsk { cursor, at } if is_alive && at <= now && may_ask => {
                    *fetch = Fetch::Asked { cursor, until: now + self.config.pull_wait };
                    questions.push((*site, cursor));
                }
                Fetch::Asked { cursor, until } if until <= now => {
                    *fetch = Fetch::ToAsk { cursor, at: now + self.config.retry_after };
                }
                Fetch::ToAsk { .. } | Fetch::Asked { .. } => {}
            }
            let patience = if is_alive { wait * PATIENCE } else { for_silent };
            is_complete &= waited >= patience;
        }
        for (site, cursor) in questions {
            self.tell_site(site, SiteMessage::KeysetAsk { cursor });
        }
        if is_complete && self.state == SiteState::Returning {
            self.state = SiteState::Serving;
            self.greet_all();
        }
    }

    /// A page of our calls.
    pub(super) fn keyset_page(
        &mut self,
        now: Instant,
        site: SiteId,
        entries: &[KeysetEntry],
        next: Option<CallKey>,
        ask_later: bool,
    ) {
        let Some(fetch) = self.keyset.fetches.get_mut(&site) else {
            return;
        };
        let Fetch::Asked { cursor, until: _ } = *fetch else {
            self.stats.words_dropped += 1;
            return;
        };
        if ask_later {
            *fetch = Fetch::ToAsk { cursor, at: now + self.config.retry_after };
            return;
        }
        // A page that does not advance would be asked for for ever.
        let next = next.filter(|next| cursor.is_none_or(|cursor| *next > cursor));
        *fetch = match next {
            Some(next) => Fetch::ToAsk { cursor: Some(next), at: now },
            None => Fetch::Done,
        };
        self.stats.keyset_fetched += entries.len() as u64;
        let mut dealt: BTreeMap<PartitionId, Vec<KeysetEntry>> = BTreeMap::new();
        for entry in entries {
            dealt.entry(self.partition_of(entry.key)).or_default().push(*entry);
        }
        for (partition, entries) in dealt {
            self.note_listed(partition, &entries);
            self.tell_replica(partition, SiteInput::KeysetPage { entries });
        }
    }

    /// A returning site asks for a page.
    pub(super) fn keyset_asked(&mut self, now: Instant, site: SiteId, cursor: Option<CallKey>) {
        // What the site said last before it fell may still lie on the queue.
        if !self.is_loaded || self.inbox.has_from(site) {
            return self.put_off_page(site);
        }
        let ask = self.keyset.note_asked(now, &self.config, site, None);
        self.tell_primaries(&SiteInput::KeysetAsk { site, cursor, ask });
    }

    fn put_off_page(&mut self, site: SiteId) {
        let (entries, next, ask_later) = (Vec::new(), None, true);
        self.tell_site(site, SiteMessage::KeysetPage { entries, next, ask_later });
    }

    /// One partition's part of a page.
    pub(super) fn partition_page(
        &mut self,
        ask: u64,
        partition: PartitionId,
        entries: Vec<KeysetEntry>,
        next: Option<CallKey>,
    ) {
        let partitions = self.partitions.len();
        let Some(asked) = self.keyset.asked.get_mut(&ask) else {
            return;
        };
        asked.pages.insert(partition, (entries, next));
        let is_one_enough = self.planted == Some(Planted::KeysetOfOnePartition);
        if asked.pages.len() < partitions && !is_one_enough {
            return;
        }
        if let Some(asked) = self.keyset.asked.remove(&ask) {
            let (entries, next) = merge(asked.pages, self.config.keyset_page_max);
            let Some(ask) = asked.merge else {
                return self.say_as_gatekeeper(To::Site(asked.site), Held::Page { entries, next });
            };
            let calls = entries.iter().map(|it| (it.key, it.epoch)).collect();
            self.tell_merge(asked.site, MergeMessage::Page { ask, next, calls });
        }
    }

    /// Partitions that stay silent put a page off.
    pub(super) fn end_asked_pages(&mut self, now: Instant) {
        let late = self.keyset.asked.extract_if(.., |_, asked| asked.until <= now);
        // A site that merges asks again by itself.
        let sites: Vec<SiteId> =
            late.filter(|(_, it)| it.merge.is_none()).map(|(_, it)| it.site).collect();
        for site in sites {
            self.put_off_page(site);
        }
    }
}

/// The first entries of all pages by key, up to where every partition's page reaches.
fn merge(
    pages: BTreeMap<PartitionId, (Vec<KeysetEntry>, Option<CallKey>)>,
    page_max: usize,
) -> (Vec<KeysetEntry>, Option<CallKey>) {
    let reach = pages.values().filter_map(|(_, next)| *next).min();
    let mut entries: Vec<KeysetEntry> = pages.into_values().flat_map(|(page, _)| page).collect();
    entries.sort_unstable_by_key(|entry| entry.key);
    let all = entries.len();
    if let Some(reach) = reach {
        entries.retain(|entry| entry.key <= reach);
    }
    entries.truncate(page_max.max(1));
    let is_last = reach.is_none() && entries.len() == all;
    let next = if is_last { None } else { entries.last().map(|entry| entry.key) };
    (entries, next)
}
