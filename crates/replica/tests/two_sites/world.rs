//! Two sites, each a replica, a gate, a queue and one scripted engine, joined by a link.
//!
//! Time moves from wake to wake; the link delivers in order.

use std::collections::BTreeMap;
use std::time::Duration;

use joined_cores::{Hosts, PARTITION, Said, TierConfig, replica_config};
use replica::{Config, Limits};
use site_gate::{GateConfig, QueuedBatch};
use tier_protocol::{PartitionView, SiteState};
use vocab::{CallKey, EngineId, Instant, ReplicaId, SiteId, Stamp, ViewNumber};

pub(crate) use crate::scripted::Fate;
use crate::scripted::{Intent, Scripted};

type Queue = BTreeMap<u64, QueuedBatch>;

/// A site that starts with nothing but its queue.
fn site(now: Instant, id: SiteId, start: u64, queue: Queue) -> Hosts<Scripted> {
    let peer = SiteId(3 - id.0);
    let view = PartitionView::alone(PARTITION, ViewNumber(start), ReplicaId(start));
    let replica = Config {
        backup_to: Some(peer),
        limits: Limits { keyset_page_max: 7, ..Limits::default() },
        ..replica_config(id, view)
    };
    let gate = GateConfig::new(id, start, vec![PARTITION], vec![peer]);
    let mut site = Hosts::new(now, TierConfig { replica, gate }, queue);
    site.add_engine(EngineId(start), Scripted::new(id, start));
    site
}

/// Two sites and what joins them.
pub(crate) struct World {
    now: Instant,
    pub(crate) sites: BTreeMap<SiteId, Hosts<Scripted>>,
    /// How often each site started.
    starts: BTreeMap<SiteId, u64>,
    /// The queues of sites that are down.
    queues: BTreeMap<SiteId, Queue>,
    is_linked: bool,
}

pub(crate) const LEFT: SiteId = SiteId(1);
pub(crate) const RIGHT: SiteId = SiteId(2);

impl World {
    pub(crate) fn new() -> Self {
        let mut world = Self {
            now: Instant(1),
            sites: BTreeMap::new(),
            starts: BTreeMap::new(),
            queues: [LEFT, RIGHT].map(|id| (id, Queue::new())).into(),
            is_linked: false,
        };
        world.restart(LEFT);
        world.restart(RIGHT);
        world
    }

    pub(crate) fn link(&mut self) {
        if self.is_linked || self.sites.len() < 2 {
            return;
        }
        self.is_linked = true;
        for (id, site) in &mut self.sites {
            site.now = self.now;
            site.link(SiteId(3 - id.0));
        }
        self.settle();
    }

    pub(crate) fn cut(&mut self) {
        if !std::mem::take(&mut self.is_linked) {
            return;
        }
        for (id, site) in &mut self.sites {
            site.now = self.now;
            site.cut(SiteId(3 - id.0));
        }
        self.settle();
    }

    /// The site loses everything but its queue.
    pub(crate) fn crash(&mut self, id: SiteId) {
        if let Some(site) = self.sites.remove(&id) {
            self.queues.insert(id, site.queue);
            self.cut();
        }
    }

    pub(crate) fn restart(&mut self, id: SiteId) {
        if let Some(queue) = self.queues.remove(&id) {
            let start = self.starts.entry(id).or_default();
            *start += 1;
            self.sites.insert(id, site(self.now, id, *start, queue));
            self.settle();
            self.link();
        }
    }

    /// An operator orders the calls of the other site to be woken at this one.
    pub(crate) fn activate_all(&mut self, id: SiteId) {
        if let Some(site) = self.sites.get_mut(&id) {
            let order = admin_api::ActivateOrder { site: 3 - id.0, force: false };
            site.now = self.now;
            // It is refused while the other site answers.
            drop(site.with_state(|host, now| host.activate(now, order)));
        }
        self.settle();
    }

    /// What a site was told of itself.
    pub(crate) fn state(&self, id: SiteId) -> Option<SiteState> {
        self.sites[&id].engines().map(|(_, engine)| engine.state).next()
    }

    /// An input for a call comes to a site; what came of it.
    pub(crate) fn begin(&mut self, id: SiteId, key: CallKey) {
        self.ask(id, key, Intent::Begin);
    }

    /// A message within a call comes to a site and follows the call where it lives.
    pub(crate) fn message(&mut self, id: SiteId, key: CallKey, ends: bool) -> Fate {
        self.send(id, key, if ends { Intent::End } else { Intent::Change })
    }

    /// The message that ends a call's dialogs; its record lingers.
    pub(crate) fn hang_up(&mut self, id: SiteId, key: CallKey) -> Fate {
        self.send(id, key, Intent::Linger)
    }

    fn send(&mut self, id: SiteId, key: CallKey, intent: Intent) -> Fate {
        let mut at = id;
        for _ in 0..20 {
            match self.ask(at, key, intent) {
                Some(Fate::Forward(to)) if self.sites.contains_key(&to) && self.is_linked => {
                    at = to;
                }
                Some(Fate::Later | Fate::Forward(_)) | None => self.pass(Duration::from_secs(1)),
                Some(fate @ (Fate::Done | Fate::NoSuch)) => return fate,
            }
        }
        Fate::Later
    }

    fn ask(&mut self, id: SiteId, key: CallKey, intent: Intent) -> Option<Fate> {
        let site = self.sites.get_mut(&id)?;
        let (name, _) = site.engines().next()?;
        let engine = site.engine_mut(name)?;
        engine.fates.clear();
        engine.ask(key, intent);
        site.now = self.now;
        site.to_engine(name, engine::Input::Wake);
        self.settle();
        for _ in 0..50 {
            let (_, engine) = self.sites.get(&id)?.engines().next()?;
            if let Some((_, fate)) = engine.fates.iter().find(|(of, _)| *of == key) {
                return Some(*fate);
            }
            if intent == Intent::Begin {
                return None;
            }
            self.pass(Duration::from_millis(100));
        }
        None
    }

    /// Carries outputs within the sites, and between them, until all cores are at rest.
    fn settle(&mut self) {
        loop {
            let mut moved = false;
            for id in [LEFT, RIGHT] {
                let Some(site) = self.sites.get_mut(&id) else { continue };
                let Some(output) = site.poll_output() else { continue };
                moved = true;
                let Said::ToSite(to, message) = output else {
                    site.carry(output);
                    continue;
                };
                if let Some(other) = self.sites.get_mut(&to).filter(|_| self.is_linked) {
                    other.now = self.now;
                    other.hear(id, message);
                }
            }
            if !moved {
                return;
            }
        }
    }

    pub(crate) fn pass(&mut self, time: Duration) {
        let until = self.now + time;
        loop {
            let next = self.sites.values().map(Hosts::wake_at).min();
            let Some(at) = next.filter(|at| *at <= until) else { break };
            self.now = self.now.max(at);
            for site in self.sites.values_mut() {
                site.now = self.now;
                site.wake();
            }
            self.settle();
        }
        self.now = until;
    }

    /// Where a call is active, and where it sleeps with its content.
    pub(crate) fn places(&self, key: CallKey) -> (Vec<SiteId>, Vec<SiteId>) {
        let (mut active, mut asleep) = (Vec::new(), Vec::new());
        for (id, site) in &self.sites {
            let Some(story) = site.replica().get(self.now, key) else { continue };
            if story.summary.is_stub || story.summary.stamp.is_none() {
                continue;
            }
            if story.summary.is_dormant { asleep.push(*id) } else { active.push(*id) }
        }
        (active, asleep)
    }

    pub(crate) fn stamp(&self, id: SiteId, key: CallKey) -> Option<Stamp> {
        self.sites.get(&id)?.replica().get(self.now, key)?.summary.stamp
    }

    pub(crate) fn at_risk(&self) -> u64 {
        let sites = self.sites.values().map(|site| site.replica().stats(self.now));
        sites
            .flat_map(|stats| stats.outbound.into_values())
            .map(|outbound| outbound.at_risk + outbound.removals)
            .sum()
    }
}
