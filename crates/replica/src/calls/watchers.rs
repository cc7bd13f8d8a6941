//! The subscriptions of the partition by the resources that they watch, and the newest known
//! version of each resource.
//!
//! Every member derives this index from the headers that it holds, also while the records are in
//! the database. No list of watchers that await a NOTIFY is stored: they are those whose version is
//! older than the resource's.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use tier_protocol::resource::{Edition, Role, Topic, resource_id};
use vocab::{CallKey, SiteId};

use crate::calls::Calls;
use crate::stats::{ResourceStats, ResourceSummary};

/// A page of resources ends once it has counted so many watchers.
const COUNTED_MAX: u64 = 100_000;

/// A resource, and a subscription to it.
pub(crate) type Seat = (u64, CallKey);

/// One subscription. The version is kept as bytes, which need no padding.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Watcher {
    version: [u8; 8],
    role: Role,
    is_dormant: bool,
    home: SiteId,
}

impl Watcher {
    pub(crate) fn version(self) -> u64 {
        u64::from_ne_bytes(self.version)
    }

    pub(crate) fn wants(self) -> bool {
        self.role == Role::Wants
    }

    pub(crate) fn lacks(self, newest: u64) -> bool {
        self.wants() || self.version() < newest
    }

    /// The home of a dormant one.
    pub(crate) fn sleeps_for(self) -> Option<SiteId> {
        self.is_dormant.then_some(self.home)
    }
}

/// A resource that is held or watched here.
#[derive(Debug, Default)]
struct Resource {
    name: Box<str>,
    /// The version of its record; 0 when the partition has none.
    held: u64,
    /// The newest version that may be sent to the resource's watchers.
    newest: u64,
    /// The home of its record, if that is dormant.
    sleeps_for: Option<SiteId>,
}

/// The index.
#[derive(Debug, Default)]
pub(crate) struct Watchers {
    resources: BTreeMap<u64, Resource>,
    seats: BTreeMap<Seat, Watcher>,
    by_key: BTreeMap<CallKey, u64>,
    /// Resources whose record has got another version.
    changed: BTreeSet<u64>,
    stats: ResourceStats,
}

fn seats_of(resource: u64) -> std::ops::RangeInclusive<Seat> {
    (resource, CallKey([0; 16]))..=(resource, CallKey([u8::MAX; 16]))
}

impl Watchers {
    pub(crate) fn is_empty(&self) -> bool {
        self.resources.is_empty()
    }

    /// Replaces what a record has to do with a resource. `sleeps_for`: its home, if it is dormant.
    pub(crate) fn set(&mut self, key: CallKey, topic: Option<Topic>, sleeps_for: Option<SiteId>) {
        if topic.is_none() && self.is_empty() {
            return;
        }
        let held = self.held(resource_id(key));
        let before = self.take_out(key);
        if let Some(Topic { role, resource: id, version, name }) = topic {
            let new = || Resource { name: name.into(), ..Resource::default() };
            let resource = self.resources.entry(id).or_insert_with(new);
            if role == Role::Holds {
                (resource.held, resource.sleeps_for) = (version, sleeps_for);
                *self.stats.resources.entry(sleeps_for).or_default() += 1;
                self.changed.extend((version != held).then_some(id));
            } else {
                let (is_dormant, home) = (sleeps_for.is_some(), sleeps_for.unwrap_or(SiteId(0)));
                let version = version.to_ne_bytes();
                self.seats.insert((id, key), Watcher { version, role, is_dormant, home });
                self.by_key.insert(key, id);
                *self.stats.subscriptions.entry(sleeps_for).or_default() += 1;
            }
        }
        if let Some(id) = before.filter(|id| self.held(*id) == 0 && !self.is_watched(*id)) {
            self.resources.remove(&id);
        }
    }

    /// Forgets a record, but not yet its resource, which is returned.
    fn take_out(&mut self, key: CallKey) -> Option<u64> {
        if let Some(id) = self.by_key.remove(&key) {
            let watcher = self.seats.remove(&(id, key))?;
            *self.stats.subscriptions.get_mut(&watcher.sleeps_for())? -= 1;
            return Some(id);
        }
        let resource = self.resources.get_mut(&resource_id(key)).filter(|it| it.held > 0)?;
        resource.held = 0;
        *self.stats.resources.get_mut(&resource.sleeps_for)? -= 1;
        Some(resource_id(key))
    }

    /// What the header of a record said.
    pub(crate) fn topic(&self, key: CallKey) -> Option<Topic> {
        let (resource, role, version) = match self.watcher(key) {
            Some((id, watcher)) => (id, watcher.role, watcher.version()),
            None if self.is_resource(key) => {
                (resource_id(key), Role::Holds, self.held(resource_id(key)))
            }
            None => return None,
        };
        Some(Topic {
            role,
            resource,
            version,
            name: self.resources.get(&resource)?.name[..].into(),
        })
    }

    /// A subscription, with its resource.
    pub(crate) fn watcher(&self, key: CallKey) -> Option<(u64, Watcher)> {
        let id = *self.by_key.get(&key)?;
        Some((id, *self.seats.get(&(id, key))?))
    }

    /// The subscription behind `after`, among those of one resource or of all.
    pub(crate) fn next(&self, of: Option<u64>, after: Option<Seat>) -> Option<(Seat, Watcher)> {
        let first = Bound::Included(*seats_of(of.unwrap_or(0)).start());
        let mut rest = self.seats.range((after.map_or(first, Bound::Excluded), Bound::Unbounded));
        let (seat, watcher) = rest.next()?;
        of.is_none_or(|id| id == seat.0).then_some((*seat, *watcher))
    }

    fn is_watched(&self, id: u64) -> bool {
        self.next(Some(id), None).is_some()
    }

    pub(crate) fn is_resource(&self, key: CallKey) -> bool {
        self.held(resource_id(key)) > 0
    }

    /// The version of the resource's record; 0 when the partition has none.
    pub(crate) fn held(&self, id: u64) -> u64 {
        self.resources.get(&id).map_or(0, |resource| resource.held)
    }

    /// The newest version that may be sent to watchers.
    pub(crate) fn newest(&self, id: u64) -> u64 {
        self.resources.get(&id).map_or(0, |resource| resource.newest)
    }

    /// Allows this version to be sent to watchers. Returns whether it is newer than the last one
    /// and the resource has watchers.
    pub(crate) fn raise(&mut self, Edition { resource: id, version }: Edition) -> bool {
        let older = self.resources.get_mut(&id).filter(|resource| resource.newest < version);
        older.map(|resource| resource.newest = version).is_some() && self.is_watched(id)
    }

    /// Withdraws a version that no answering site has. The version of the partition's own record
    /// counts again.
    pub(crate) fn retract(&mut self, Edition { resource: id, version }: Edition) {
        let named = self.resources.get_mut(&id);
        if let Some(resource) = named.filter(|it| it.newest == version && it.held != version) {
            resource.newest = 0;
            self.changed.insert(id);
        }
    }

    pub(crate) fn take_changed(&mut self) -> Option<u64> {
        self.changed.pop_first()
    }

    /// The resources that are held or watched, behind `after`.
    pub(crate) fn ids_after(&self, after: Option<u64>) -> impl Iterator<Item = u64> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.resources.range((from, Bound::Unbounded)).map(|(id, _)| *id)
    }

    pub(crate) fn stats(&self) -> ResourceStats {
        self.stats.clone()
    }

    /// One resource, with its watchers counted.
    pub(crate) fn summary(&self, id: u64) -> Option<ResourceSummary> {
        let resource = self.resources.get(&id)?;
        let (name, version) = (resource.name[..].into(), resource.newest.max(resource.held));
        let mut summary = ResourceSummary { id, name, version, ..ResourceSummary::default() };
        for (_, watcher) in self.seats.range(seats_of(id)) {
            if watcher.is_dormant {
                summary.dormant += 1;
                summary.dormant_told += u64::from(!watcher.lacks(version));
            } else {
                summary.watchers += 1;
                summary.told += u64::from(!watcher.lacks(version));
            }
        }
        Some(summary)
    }

    /// A page of resources, and where the next one begins.
    pub(crate) fn page(
        &self,
        after: Option<u64>,
        max: usize,
    ) -> (Vec<ResourceSummary>, Option<u64>) {
        let (mut page, mut counted, mut last) = (Vec::new(), 0, after);
        for id in self.ids_after(after) {
            if page.len() >= max || counted >= COUNTED_MAX {
                return (page, last);
            }
            page.extend(self.summary(id).inspect(|it| counted += it.watchers + it.dormant));
            last = Some(id);
        }
        (page, None)
    }
}

impl Calls {
    pub(crate) fn watchers(&self) -> &Watchers {
        &self.watchers
    }

    pub(crate) fn watchers_mut(&mut self) -> &mut Watchers {
        &mut self.watchers
    }
}
