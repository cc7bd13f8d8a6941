//! The feed: a store on the disk of each host, edges that carry the logs between the stores, and a
//! biller who asks the two edges in turn with one cursor.
//!
//! Deliberately absent: all events but those of trunk legs, and retention.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admin_api::call_event::{CallEvent, Happened, TrunkLeg};
use admin_api::feed::{ADOPTED_AFTER_MS, Cursor, MemoryLogs, Reading};
use call::Events;
use vocab::Epoch;

use super::net::Net;
use super::plan::{HOSTS, Part};
use super::planted::Mend;
use crate::mixed::{Complaint, Rule};

const ROUND: Duration = Duration::from_secs(1);
/// Pages are short, so that the reader changes its host in the middle of a log.
const PAGE: usize = 3;
const CARRIED: usize = 500;

pub(super) type Logs = MemoryLogs<CallEvent>;

#[derive(Default)]
pub(super) struct Feed {
    /// The store of each host whose engine has run.
    pub(super) stores: BTreeMap<usize, Logs>,
    round_at: Duration,
    /// The edge that the biller has asked last.
    edge: usize,
    cursor: Option<Cursor>,
    /// What the biller keeps: the highest rank of each id.
    read: BTreeMap<String, CallEvent>,
}

impl Feed {
    /// The engine of a host starts.
    pub(super) fn reopen(&mut self, net: &Net, host: usize) {
        let site = net.plan.hosts[host].site;
        let store = self.stores.entry(host).or_insert_with(|| Logs::new(site, host as u64));
        if !net.lacks(Mend::NewLog) {
            store.reopen(site, (net.now.as_millis() as u64 + 1) << 8 | host as u64);
        }
    }

    pub(super) fn store(&mut self, net: &Net, host: usize, is_copy: bool, all: &[(Events, Epoch)]) {
        let Some(store) = self.stores.get_mut(&host) else { return };
        let ending = all.iter().filter(|(events, _)| events.ends().next().is_some());
        for event in ending.flat_map(|(events, epoch)| host::events::read(events, *epoch)) {
            match event.what {
                Happened::TrunkLeg(_) if is_copy => store.keep_copy(net.wall_ms(host), event),
                Happened::TrunkLeg(_) => store.append(net.wall_ms(host), event),
                _ => {}
            }
        }
    }

    pub(super) fn tick(&mut self, net: &mut Net) {
        if net.now < self.round_at {
            return;
        }
        self.round_at = net.now + ROUND;
        self.adopt(net, 0);
        self.edge = 1 - self.edge;
        if net.runs(Part::Edge.at(self.edge)) {
            self.read_page(net);
            self.carry(net);
        }
    }

    /// Reads the feed to its end, and returns what the biller then has, and what a store lacks.
    pub(super) fn finish(mut self, net: &mut Net) -> (Vec<TrunkLeg>, Vec<Complaint>) {
        self.adopt(net, ADOPTED_AFTER_MS);
        while self.read_page(net) {}
        self.carry(net);
        let holes = self.holes(net);
        let legs = self.read.into_values().filter_map(|event| match event.what {
            Happened::TrunkLeg(leg) => Some(*leg),
            _ => None,
        });
        (legs.collect(), holes)
    }

    /// Each store must have what the biller has read, because it may be the last one left.
    fn holes(&self, net: &Net) -> Vec<Complaint> {
        let mut holes = Vec::new();
        for (host, store) in self.stores.iter().filter(|(host, _)| self.reaches(net, **host)) {
            let runs = store.read(&Cursor::default(), CARRIED);
            let events = runs.iter().flat_map(|run| &run.events);
            let ids: BTreeSet<_> = events.map(|(_, event)| &event.id).collect();
            let missing = self.read.keys().filter(|id| !ids.contains(id)).count();
            if missing > 0 {
                let what = format!("the store of {} lacks trunk legs; {missing}", HOSTS[*host]);
                holes.push(Complaint { at: net.now, rule: Rule::WrongBill, what });
            }
        }
        holes
    }

    fn adopt(&mut self, net: &Net, ahead_ms: u64) {
        for (host, store) in &mut self.stores {
            if works(net, *host) {
                store.adopt(net.wall_ms(*host) + ahead_ms);
            }
        }
    }

    fn reaches(&self, net: &Net, host: usize) -> bool {
        works(net, host) && net.damage.are_linked(self.edge, host)
    }

    fn carry(&mut self, net: &Net) {
        let hosts: Vec<_> =
            self.stores.keys().copied().filter(|it| self.reaches(net, *it)).collect();
        for from in &hosts {
            for to in hosts.iter().filter(|to| *to != from) {
                let runs = self.stores[from].read(&self.stores[to].held(), CARRIED);
                self.stores.get_mut(to).expect("it was listed").extend(runs);
            }
        }
        if hosts.len() == self.stores.len() {
            let held: Vec<Cursor> = self.stores.values().map(Logs::held).collect();
            self.stores.values_mut().for_each(|store| store.confirm(&held));
        }
    }

    /// Returns whether there is more to read.
    fn read_page(&mut self, net: &mut Net) -> bool {
        let mut reading = Reading::new(self.cursor.clone(), PAGE);
        for (host, store) in &self.stores {
            if self.reaches(net, *host) {
                let (cursor, limit) = reading.question();
                let runs = store.read(cursor, limit);
                reading.take(runs);
            } else {
                reading.miss(net.plan.hosts[*host].site, "no answer".into());
            }
        }
        let page = reading.finish().expect("no store deletes anything");
        for event in page.events {
            if !page.out_of_reach.is_empty() {
                net.report.count("trunk legs read while a store was out of reach");
            }
            if self.read.get(&event.id).is_none_or(|known| known.rank < event.rank) {
                self.read.insert(event.id.clone(), event);
            }
        }
        self.cursor = Some(page.cursor);
        page.more
    }
}

/// Whether the process that has the store of a host runs, and has its disk.
fn works(net: &Net, host: usize) -> bool {
    let has_own_engine = net.plan.units.contains(&Part::Engine.at(host));
    let keeper = if has_own_engine { Part::Engine } else { Part::Site };
    net.runs(keeper.at(host)) && net.damage.is_sound(Part::Disk.at(host))
}
