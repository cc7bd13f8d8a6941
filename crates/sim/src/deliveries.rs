//! A site's inbound path under a storm of deliveries: each batch arrives again and again, out of
//! order, and long after it was overtaken.
//!
//! The processes are those of production: the gate's queue, an engine that takes
//! batches off it, and a replica that stores them. Links break and engines die meanwhile. In the
//! end the replica must hold what one delivery of each batch in order would give: the newest
//! version of each call, and nothing of the calls that ended.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::Engine;
use joined_cores::{Hosts, PARTITION, TierConfig, b2bua, engine_config, replica_config, setting};
use sip_message::Bytes;
use site_gate::GateConfig;
use tier_protocol::{
    Entry, Hint, PartitionView, Record, RecordHeader, SiteMessage, SiteState, Tombstone, batch,
    dictionary,
};
use vocab::{
    CallKey, EngineId, Epoch, Instant, LockToken, ReplicaId, SiteId, Stamp, Version, ViewNumber,
};

use crate::rng::Rng;

const HERE: SiteId = SiteId(2);
/// How far a delivery may be from its place.
const WINDOW: u64 = 1_000;
/// Entries of a batch.
const ENTRIES_MAX: u64 = 8;

/// What a storm came to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Storm {
    /// Entries of batches that were delivered, repetitions among them.
    pub deliveries: u64,
    /// Of those, entries that were older than what was held, or of a call that had ended.
    pub stale: u64,
    /// Times that the link between the sites broke, and that an engine died.
    pub breaks: [u64; 2],
    /// Calls, and of those, calls that ended.
    pub calls: [u64; 2],
    /// Calls that two sites wrote, with the same version numbers and other content.
    pub written_twice: u64,
}

/// What one site sent: its batches in order, and how many entries each has.
struct Sent {
    site: SiteId,
    batches: Vec<(Bytes, u64)>,
}

/// What is held of each call, without its age.
type Held = BTreeMap<CallKey, (Stamp, bool, Bytes)>;

/// Delivers about so many entries in a storm, and compares with one delivery of each in order.
///
/// # Errors
/// What differs.
pub fn run(seed: u64, deliveries: u64) -> Result<Storm, String> {
    let mut rng = Rng::new(seed);
    let mut storm = Storm::default();
    // Each batch comes ten times or so, as itself or as a repetition.
    let calls = (deliveries / 200).max(20);
    let sent = [SiteId(1), SiteId(3)].map(|site| write(&mut rng.fork(), site, calls, &mut storm));
    let mut calm = Inbound::new();
    for of in &sent {
        for index in 0..of.batches.len() {
            calm.deliver(of, index);
        }
    }
    calm.drain_queue();
    let wanted = calm.held();
    let mut stormy = Inbound::new();
    for (of, index) in weather(&mut rng, &sent, deliveries) {
        storm.deliveries += sent[of].batches[index].1;
        stormy.deliver(&sent[of], index);
        match rng.below(2_000) {
            0 => stormy.break_link(&mut storm, sent[of].site),
            1 | 2 => stormy.kill_engine(&mut storm),
            _ => {}
        }
    }
    stormy.drain_queue();
    storm.stale = stormy.site.replica().stats(stormy.site.now).counts.in_stale;
    let held = stormy.held();
    if held == wanted {
        return Ok(storm);
    }
    let differs = wanted.keys().chain(held.keys()).find(|key| wanted.get(key) != held.get(key));
    Err(match differs {
        Some(key) => format!("{key}: {:?}, not {:?}", held.get(key), wanted.get(key)),
        None => "nothing differs".to_owned(),
    })
}

/// The order of deliveries: each at least once, near its place, and old ones at any time.
fn weather(rng: &mut Rng, sent: &[Sent; 2], deliveries: u64) -> Vec<(usize, usize)> {
    let all = sent.iter().enumerate();
    let all: Vec<(usize, usize)> =
        all.flat_map(|(of, sent)| (0..sent.batches.len()).map(move |index| (of, index))).collect();
    let mut placed = Vec::new();
    let mut entries = 0;
    for (of, index) in &all {
        for _ in 0..1 + rng.below(5) {
            let place = *index as u64 * 2 + rng.below(WINDOW);
            placed.push((place, rng.next(), *of, *index));
            entries += sent[*of].batches[*index].1;
        }
    }
    let last = all.len() as u64 + WINDOW;
    while entries < deliveries {
        let (of, index) = all[usize::try_from(rng.below(all.len() as u64)).unwrap_or(0)];
        // Stale: anywhere behind its place, after the call's end too.
        let place = index as u64 * 2 + rng.below(last * 2);
        placed.push((place, rng.next(), of, index));
        entries += sent[of].batches[index].1;
    }
    placed.sort_unstable();
    placed.into_iter().map(|(_, _, of, index)| (of, index)).collect()
}

fn key(number: u64) -> CallKey {
    let mut key = [0; 16];
    // Any bytes will do, as long as no two calls have the same.
    key[..8].copy_from_slice(&number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes());
    key[8..].copy_from_slice(&number.to_be_bytes());
    CallKey(key)
}

/// What a site writes of its calls: versions that rise, a few homes, and an end. Every eighth call
/// is one that site 3 writes too, in epochs of the same numbers, as behind a cut.
fn write(rng: &mut Rng, site: SiteId, calls: u64, storm: &mut Storm) -> Sent {
    let mut entries = Vec::new();
    for call in 0..calls {
        let is_shared = call.is_multiple_of(8);
        if site == SiteId(3) && !is_shared {
            continue;
        }
        let ends = rng.chance(500) && !is_shared;
        if site == SiteId(1) {
            storm.calls[0] += 1;
            storm.calls[1] += u64::from(ends);
        } else {
            storm.written_twice += 1;
        }
        let (mut n, versions) = (65_536, 4 + rng.below(30));
        let begins = rng.below(calls * 16);
        for version in 1..=versions {
            if rng.chance(60) {
                n += 2;
            }
            let epoch = Epoch { n: if is_shared { 65_536 } else { n }, site };
            let token = LockToken { view: ViewNumber(1), counter: version };
            let stamp = Stamp { epoch, token, version: Version(version) };
            let at = begins + version * (1 + rng.below(40));
            entries.push((at, call, version, Entry::Record(record(key(call), stamp))));
            if ends && version == versions {
                let stamp = Stamp { version: Version(version + 1), ..stamp };
                let tombstone = Tombstone { key: key(call), stamp };
                entries.push((at, call, version + 1, Entry::Tombstone(tombstone)));
            }
        }
    }
    entries.sort_by_key(|(at, call, version, _)| (*at, *call, *version));
    let mut batches = Vec::new();
    let mut entries = entries.into_iter().map(|(_, _, _, entry)| entry).peekable();
    while entries.peek().is_some() {
        let size = usize::try_from(1 + rng.below(ENTRIES_MAX)).unwrap_or(1);
        // Versions of one call within a batch are in order.
        let taken: Vec<Entry> = entries.by_ref().take(size).collect();
        batches.push((batch::encode_for(&taken, dictionary::NEWEST).bytes, taken.len() as u64));
    }
    Sent { site, batches }
}

fn record(key: CallKey, stamp: Stamp) -> Record {
    let text = format!("{key} at {stamp:?}");
    let header = RecordHeader {
        key,
        stamp,
        origin: SiteId(1),
        backup: Some(HERE),
        schema: 1,
        age: Duration::ZERO,
        deadline: None,
        crossing_deadline: Some(Duration::from_secs(3_600)),
        hints: vec![(0, Hint::Steady)],
        crossed: Vec::new(),
        labels: Box::default(),
        newer: tier_protocol::Newer::default(),
    };
    Record { header: Box::new(header), crossing: Bytes::from(text), local: Bytes::new() }
}

/// The inbound path of a site.
struct Inbound {
    site: Hosts,
    id: EngineId,
    batches: u64,
}

impl Inbound {
    fn new() -> Self {
        let now = Instant(1_000_000_000);
        let replica = replica_config(HERE, view());
        let others = vec![SiteId(1), SiteId(3)];
        let gate = GateConfig::new(HERE, 1, vec![PARTITION], others.clone());
        let site = Hosts::new(now, TierConfig { replica, gate }, BTreeMap::new());
        let mut inbound = Self { site, id: EngineId(0), batches: 0 };
        inbound.start_engine();
        others.into_iter().for_each(|other| inbound.link(other));
        inbound
    }

    fn link(&mut self, site: SiteId) {
        self.site.link(site);
        let message = SiteMessage::Hello {
            site,
            start: 1,
            state: SiteState::Serving,
            dictionary: dictionary::NEWEST,
            course: tier_protocol::Course::default(),
            schema: call::SCHEMA,
            refills: None,
            boot: 0,
            sent_us: 0,
        };
        self.hear(site, message);
    }

    fn start_engine(&mut self) {
        self.id = EngineId(self.id.0 + 1);
        let config = engine_config(self.id, view(), setting(HERE, vec![b2bua()]));
        self.site.add_engine(self.id, Engine::new(config));
        self.site.settle();
    }

    /// A batch comes; under a number of its own, as its sender has given up the one before.
    fn deliver(&mut self, sent: &Sent, index: usize) {
        self.site.now = self.site.now + Duration::from_micros(10);
        self.batches += 1;
        let (id, bytes) = (self.batches, sent.batches[index].0.clone());
        let message = SiteMessage::Batch {
            id,
            partition: PARTITION,
            view: ViewNumber(1),
            bytes,
            sent_us: 0,
            waited: Duration::ZERO,
        };
        self.hear(sent.site, message);
    }

    fn break_link(&mut self, storm: &mut Storm, site: SiteId) {
        storm.breaks[0] += 1;
        self.site.cut(site);
        self.link(site);
    }

    /// What it had is offered again, to the next one.
    fn kill_engine(&mut self, storm: &mut Storm) {
        storm.breaks[1] += 1;
        self.site.kill_engine(self.id);
        self.start_engine();
    }

    /// Lets leases and deferrals pass until nothing waits.
    fn drain_queue(&mut self) {
        for _ in 0..2_000 {
            if self.site.queue.is_empty() {
                return;
            }
            // A longer step would be a pause, after which a host asks before it acts.
            self.site.now = self.site.now + Duration::from_millis(50);
            self.site.wake();
            self.site.settle();
        }
    }

    fn held(&self) -> Held {
        let (now, replica) = (self.site.now, self.site.replica());
        let held = replica.copy(now, None, usize::MAX).into_iter().map(|record| {
            let lines = replica.get(now, record.header.key);
            let sleeps = lines.is_some_and(|story| story.summary.is_dormant);
            (record.header.key, (record.header.stamp, sleeps, record.crossing))
        });
        held.collect()
    }

    fn hear(&mut self, site: SiteId, message: SiteMessage) {
        self.site.hear(site, message);
        self.site.settle();
    }
}

fn view() -> PartitionView {
    PartitionView::alone(PARTITION, ViewNumber(1), ReplicaId(1))
}

#[cfg(test)]
mod tests {
    use super::run;

    #[test]
    fn d23_d24_d25_a_storm_of_deliveries_changes_no_result() {
        for seed in 0..3 {
            let storm = run(seed, 30_000).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
            assert!(storm.deliveries >= 30_000, "{storm:?}");
            // Most of them say what is known, and some what has ended.
            assert!(storm.stale > storm.deliveries / 4, "{storm:?}");
            assert!(storm.breaks[0] > 0 && storm.breaks[1] > 0, "{storm:?}");
            assert!(storm.calls[1] > 0 && storm.written_twice > 0, "{storm:?}");
        }
    }
}
