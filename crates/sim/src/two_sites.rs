//! Compares what two sites hold of each other's calls.

mod scenario;
mod scenes;

use std::collections::{BTreeMap, BTreeSet};

use replica::{CallStory, Replica};
use tier_protocol::batch;
use vocab::{CallKey, Instant, PartitionId, SiteId, Stamp};

use crate::event::Node;
use crate::process::HERE;
use crate::roles::Seen;
use crate::survey::keep_since;

pub use scenes::{SCENES, Scene};

/// More calls than any scenario makes.
const PAGE: usize = 10_000;
/// More than a batch of any scenario holds.
const BATCH_BYTES_MAX: usize = 1 << 24;

/// What the last look saw of two sites, and since when.
#[derive(Debug, Default)]
pub(crate) struct Sites {
    /// Calls that are active at both.
    pub(crate) double_since: BTreeMap<CallKey, Instant>,
    /// Calls that sleep at a site, and of which their home knows nothing.
    pub(crate) orphan_since: BTreeMap<(SiteId, CallKey), Instant>,
    /// Steady calls without a mark of which the other site has nothing, although the two hear each
    /// other.
    pub(crate) missing_since: BTreeMap<(SiteId, CallKey), Instant>,
    /// What a home takes to be kept at the other site, and is not.
    pub(crate) not_kept: Vec<(Instant, SiteId, CallKey, Stamp, String)>,
    /// The most marks that a site's primaries had at a time, and calls beside them.
    pub(crate) marks_over_calls: Vec<(Instant, SiteId, u64, u64)>,
}

impl Seen<'_> {
    /// The primaries that serve in the newest views, know it, and run.
    pub(crate) fn primaries(&self) -> impl Iterator<Item = (SiteId, PartitionId, usize, &Replica)> {
        self.views.all_newest().flat_map(|(site, view)| {
            let leading = self.serving(view).filter(|(place, replica)| {
                replica.leads() && self.paused_until(Node::State(*place)).is_none()
            });
            leading.map(move |(place, replica)| (site, view.partition, place, replica))
        })
    }

    /// What two sites have yet to tell each other, by what it is.
    pub(crate) fn unsettled(&self) -> BTreeMap<String, String> {
        let mut unsettled = BTreeMap::new();
        for site in self.sizes.all_sites() {
            let mut note = |what: &str, seen: String| {
                unsettled.insert(format!("site {site}: {what}"), format!("site {site}: {seen}"));
            };
            let [gatekeeper] = self.gatekeepers(site)[..] else {
                note("gatekeeper", format!("{} gatekeepers", self.gatekeepers(site).len()));
                continue;
            };
            let gate = self.places[gatekeeper].process.as_ref().map(|one| &one.tier().gate);
            let Some(stats) = gate.map(|gate| gate.stats(self.shown_at(gatekeeper))) else {
                continue;
            };
            if !stats.is_serving || !stats.keyset_awaited.is_empty() {
                note("return", format!("is to hear of {:?}", stats.keyset_awaited));
            }
            if stats.alive.is_empty() {
                note("link", "hears no other site".to_owned());
            }
            let waiting = stats.inbox_waiting + stats.inbox_offered;
            if waiting > 0 {
                note("inbox", format!("{waiting} batches wait"));
            }
        }
        for (site, partition, place, replica) in self.primaries() {
            let stats = replica.stats(self.shown_at(place));
            let at_risk: u64 = stats.outbound.values().map(|outbound| outbound.at_risk).sum();
            for (what, left) in [("marks", at_risk), ("refills", stats.refills_left)] {
                if left > 0 {
                    let at = format!("site {site}, partition {partition}");
                    unsettled.insert(format!("{at}: {what}"), format!("{at}: {left} {what}"));
                }
            }
        }
        for key in self.survey.sites.double_since.keys() {
            unsettled.insert(format!("{key} twice"), format!("{key} is active at both sites"));
        }
        for (site, key) in self.survey.sites.orphan_since.keys() {
            let seen = format!("{key} sleeps at site {site}, and its home knows nothing of it");
            unsettled.insert(format!("{key} alone at site {site}"), seen);
        }
        unsettled
    }

    /// Looks at both sites' calls.
    pub(crate) fn look_at_sites(&self, sites: &mut Sites) {
        if self.sizes.sites == 1 {
            return;
        }
        let mut active: BTreeMap<CallKey, BTreeSet<SiteId>> = BTreeMap::new();
        let (mut orphans, mut missing) = (BTreeSet::new(), BTreeSet::new());
        let see_each_other = self.see_each_other(HERE);
        for (site, _, place, replica) in self.primaries() {
            let now = self.shown_at(place);
            let Some(other) = self.sizes.other(site) else { continue };
            for line in replica.calls(None, PAGE) {
                let Some(story) = replica.get(now, line.key) else { continue };
                if !line.is_dormant && !line.is_stub {
                    active.entry(line.key).or_default().insert(site);
                    self.look_for_kept(site, line.key, &story, sites);
                    let is_free = story.lock.is_none() && see_each_other;
                    let is_steady = is_free && story.marks.is_empty();
                    let is_over = story.has_ended || story.is_set_aside;
                    if is_steady && !is_over && self.knows(other, line.key) == Some(false) {
                        missing.insert((site, line.key));
                    }
                }
                let home = story.header.as_ref().map(|header| header.home());
                let is_alone = home == Some(other) && self.knows(other, line.key) == Some(false);
                if line.is_dormant && !line.is_stub && is_alone {
                    orphans.insert((site, line.key));
                }
            }
            let stats = replica.stats(now);
            let calls = stats.active + stats.dormant.values().sum::<u64>() + stats.stubs;
            for outbound in stats.outbound.values().filter(|one| one.at_risk > calls) {
                sites.marks_over_calls.push((self.now, site, outbound.at_risk, calls));
            }
        }
        let double = active.into_iter().filter(|(_, at)| at.len() > 1).map(|(key, _)| key);
        keep_since(&mut sites.double_since, double.collect(), self.now);
        keep_since(&mut sites.orphan_since, orphans, self.now);
        keep_since(&mut sites.missing_since, missing, self.now);
    }

    /// Whether the primary of a site that serves knows of a call; `None` without one.
    fn knows(&self, site: SiteId, key: CallKey) -> Option<bool> {
        let view = self.views.newest(site, key)?;
        let place = self.place_of(view.primary()?)?;
        let process = self.places[place].process.as_ref()?;
        let leads = process.replica().view() == view && process.replica().leads();
        leads.then(|| process.replica().get(self.shown_at(place), key).is_some())
    }

    /// What a call's home takes to be kept at the other site is there.
    fn look_for_kept(&self, site: SiteId, key: CallKey, story: &CallStory, sites: &mut Sites) {
        let (Some(header), Some(other)) = (&story.header, self.sizes.other(site)) else { return };
        let held = header.stamp;
        let is_lost = self.homes.lost_at.iter().any(|(_, lost)| *lost == other);
        let is_lost = is_lost || self.homes.copies_lost.contains_key(&key);
        if is_lost || story.has_ended || self.homes.owned.split.contains(&key) {
            return;
        }
        let crossed = header.crossed.iter().find(|(at, _)| *at == other).map(|(_, stamp)| *stamp);
        let Some(crossed) = crossed.filter(|stamp| stamp.epoch == held.epoch) else { return };
        // A call that begins again has had its copy removed by its own end, and is marked anew.
        let was_removed = self.homes.removed.get(&key).is_some_and(|end| *end > crossed);
        if was_removed && !story.marks.is_empty() {
            return;
        }
        if let Err(why) = self.is_kept_at(other, key, crossed) {
            sites.not_kept.push((self.now, site, key, crossed, why));
        }
    }

    /// Whether a site has a call as new as that: in all complete members that serve, or on its
    /// queue.
    pub(crate) fn is_kept_at(
        &self,
        site: SiteId,
        key: CallKey,
        stamp: Stamp,
    ) -> Result<(), String> {
        let Some(view) = self.views.newest(site, key) else { return Ok(()) };
        let members = self.serving(view).filter(|(_, one)| view.members.contains(&one.id()));
        let lacking = members.filter_map(|(place, replica)| {
            let held = replica.get(self.shown_at(place), key).and_then(|call| call.summary.stamp);
            let is_new = held.is_some_and(|held| self.homes.is_as_new(key, held, stamp));
            (!is_new).then_some((replica.id(), held))
        });
        let lacking: Vec<_> = lacking.collect();
        if lacking.is_empty() || self.is_queued_at(site, key, stamp) {
            return Ok(());
        }
        Err(format!("{lacking:?}, and nothing on the queue"))
    }

    fn is_queued_at(&self, site: SiteId, key: CallKey, stamp: Stamp) -> bool {
        let Some(queue) = self.queues.get(&site) else { return false };
        let mut entries = queue.batches().flat_map(|batch| {
            let read = batch::decode_each(&batch.bytes, BATCH_BYTES_MAX);
            read.map(|(entries, _)| entries).unwrap_or_default()
        });
        entries.any(|entry| entry.key() == key && self.homes.is_as_new(key, entry.stamp(), stamp))
    }
}
