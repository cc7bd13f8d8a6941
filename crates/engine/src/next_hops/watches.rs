//! The addresses of all groups. Each is watched once, as often as any of its groups wants.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use call::TransportAddress;
use hashbrown::HashMap;
use vocab::Instant;

use super::watch::Watch;
use super::{Asker, Hop, News};

/// The pause that a group wants between two OPTIONS.
pub(super) type Pace = Duration;
pub(super) const UNWATCHED: Pace = Duration::MAX;

/// What a group wants of one of its addresses. The most eager wish comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Wish {
    pub(super) pace: Pace,
    pub(super) is_of_tenant: bool,
}

#[derive(Debug, Default)]
pub(super) struct Watches {
    /// The names of the groups that have each address, the most eager one first.
    groups: BTreeMap<TransportAddress, BTreeSet<(Wish, Bytes)>>,
    pub(super) all: BTreeMap<TransportAddress, Watch>,
    due: BTreeSet<(Instant, TransportAddress)>,
    /// An answer may come from another address than was asked, so its branch finds the watch.
    branches: HashMap<Bytes, TransportAddress>,
    /// OPTIONS sent, repetitions aside.
    number: u64,
    /// The addresses that are judged anew, or have begun or ceased to be watched.
    changed: Vec<TransportAddress>,
    news: Vec<News>,
}

impl Watches {
    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(super) fn get(&self, address: &TransportAddress) -> Option<&Watch> {
        self.all.get(address)
    }

    pub(super) fn groups_at(&self, address: TransportAddress) -> impl Iterator<Item = &Bytes> {
        self.groups.get(&address).into_iter().flatten().map(|(_, name)| name)
    }

    /// Notes that a hop of a group has an address.
    pub(super) fn add(
        &mut self,
        now: Instant,
        address: TransportAddress,
        group: (Wish, Bytes),
        hop: &Hop,
    ) {
        if group.0.pace != UNWATCHED && !self.all.contains_key(&address) {
            self.put(address, Watch::new(now, hop.label(), group.0.pace));
            self.changed.push(address);
        }
        self.groups.entry(address).or_default().insert(group);
        self.follow_groups(now, address);
    }

    /// Notes that a group no longer has an address.
    pub(super) fn remove(
        &mut self,
        now: Instant,
        address: TransportAddress,
        group: &(Wish, Bytes),
    ) {
        let Some(groups) = self.groups.get_mut(&address) else { return };
        groups.remove(group);
        if groups.is_empty() {
            self.groups.remove(&address);
        }
        self.follow_groups(now, address);
    }

    fn follow_groups(&mut self, now: Instant, address: TransportAddress) {
        let mut wishes = self.groups.get(&address).into_iter().flatten().map(|(wish, _)| wish);
        let pace = wishes.clone().next().map_or(UNWATCHED, |wish| wish.pace);
        let is_of_operator = wishes.any(|wish| !wish.is_of_tenant);
        if pace != UNWATCHED {
            self.change(address, |watch, _| {
                watch.set_every(now, pace);
                watch.is_of_operator = is_of_operator;
            });
        } else if self.take(address).is_some() {
            self.changed.push(address);
        }
    }

    pub(super) fn wake_at(&self) -> Instant {
        self.due.first().map_or(Instant::NEVER, |(at, _)| *at)
    }

    /// Wakes at most `max` watches, and returns the OPTIONS to send.
    pub(super) fn wake(
        &mut self,
        now: Instant,
        asker: &Asker,
        max: usize,
    ) -> Vec<(TransportAddress, Bytes)> {
        let due = self.due.iter().take_while(|(at, _)| *at <= now).take(max);
        let addresses: Vec<_> = due.map(|(_, address)| *address).collect();
        let mut sent = Vec::new();
        for address in addresses {
            self.change(address, |watch, number| {
                sent.extend(watch.wake(now, asker, number).map(|bytes| (address, bytes)));
            });
        }
        sent
    }

    /// Takes an answer, and returns the address that was asked, if the branch is of a watch.
    pub(super) fn answered(
        &mut self,
        now: Instant,
        branch: &[u8],
        status: u16,
    ) -> Option<TransportAddress> {
        let address = *self.branches.get(branch)?;
        self.change(address, |watch, _| watch.answered(now, status));
        Some(address)
    }

    pub(super) fn refused(&mut self, now: Instant, address: TransportAddress) {
        self.change(address, |watch, _| watch.refused(now));
    }

    pub(super) fn has_changed(&self) -> bool {
        !self.changed.is_empty()
    }

    pub(super) fn take_changes(&mut self) -> (Vec<TransportAddress>, Vec<News>) {
        (std::mem::take(&mut self.changed), std::mem::take(&mut self.news))
    }

    /// Changes a watch, and files it anew. `change` also gets the count of OPTIONS.
    fn change(&mut self, address: TransportAddress, change: impl FnOnce(&mut Watch, &mut u64)) {
        let Some(watch) = self.all.get_mut(&address) else { return };
        let before = watch.standing();
        self.due.remove(&(watch.wake_at(), address));
        for branch in watch.branches() {
            self.branches.remove(branch);
        }
        change(watch, &mut self.number);
        self.due.insert((watch.wake_at(), address));
        self.branches.extend(watch.branches().map(|branch| (branch.clone(), address)));
        if watch.standing() != before {
            self.changed.push(address);
            self.news.push(watch.news(address));
        }
    }

    fn take(&mut self, address: TransportAddress) -> Option<Watch> {
        let watch = self.all.remove(&address)?;
        self.due.remove(&(watch.wake_at(), address));
        for branch in watch.branches() {
            self.branches.remove(branch);
        }
        Some(watch)
    }

    fn put(&mut self, address: TransportAddress, watch: Watch) {
        self.due.insert((watch.wake_at(), address));
        self.branches.extend(watch.branches().map(|branch| (branch.clone(), address)));
        self.all.insert(address, watch);
    }
}
