//! The groups of next hops: how one comes, changes and goes, and how its addresses follow the DNS.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use call::TransportAddress;
use vocab::{Instant, Transport};

use super::names::Names;
use super::registrar::Registrar;
use super::watches::{UNWATCHED, Watches, Wish};
use super::{Group, Hops, Query, RENEWALS_MAX, RETIRED_FOR, Seen, Server};

/// A group whose name has no fresh answer asks for it again after this.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// A group, and the addresses of each of its hops.
#[derive(Debug)]
pub(super) struct Known {
    pub(super) group: Group,
    pub(super) addresses: Vec<Vec<Server>>,
    /// A name of the group is being looked up for the first time.
    pub(super) is_looked_up: bool,
    /// The address that the group has only because its trunk is registered there, while the DNS
    /// gives others. The next REGISTER goes to those.
    pub(super) withdrawn: Option<TransportAddress>,
    /// What [`Watches`] knows of the group.
    watched: BTreeSet<(TransportAddress, Wish)>,
    /// The group's place in [`Hops::due`].
    pub(super) due_at: Instant,
    /// When a group that is no longer configured is forgotten.
    retired_until: Option<Instant>,
}

impl Group {
    fn host_names(&self) -> impl Iterator<Item = &Query> {
        self.hops.iter().map(|hop| &hop.at).filter(|host| host.ip().is_none())
    }
}

impl Hops {
    /// The groups that are configured.
    pub(crate) fn groups(&self) -> Vec<Group> {
        let in_order = std::collections::BTreeMap::from_iter(&self.groups);
        let configured = in_order.into_values().filter(|known| known.retired_until.is_none());
        configured.map(|known| known.group.clone()).collect()
    }

    /// Takes the groups of another configuration. What is known of addresses stays.
    pub(crate) fn change(&mut self, now: Instant, before: &[Group], after: &[Group]) {
        if before == after {
            return;
        }
        let names: BTreeSet<_> = after.iter().map(|group| &group.name).collect();
        for gone in before.iter().filter(|group| !names.contains(&group.name)) {
            self.retire(now, &gone.name);
        }
        for group in after {
            self.insert(now, group.clone());
        }
    }

    /// Takes some groups beside the others. The next picture has each of them.
    pub(crate) fn set_groups(&mut self, now: Instant, changed: Vec<Group>, gone: &[Bytes]) {
        for group in changed {
            let name = group.name.clone();
            let needs_dns = group.host_names().next().is_some();
            self.insert(now, group);
            // A carrier can call only once its address is known, so this waits for no other group.
            if !needs_dns {
                self.renew(now, &name);
            }
        }
        gone.iter().for_each(|name| self.retire(now, name));
    }

    fn insert(&mut self, now: Instant, group: Group) {
        let name = group.name.clone();
        self.untold.insert(name.clone());
        if let Some(same) = self.groups.get_mut(&name).filter(|known| known.group == group) {
            same.retired_until = None;
            return self.schedule(&name, now);
        }
        // The trunk may have another carrier now; the next inquiry tells.
        self.registrars.entry(name.clone()).and_modify(|it| it.by = None);
        let watched = self.remove(&name).map(|old| old.watched).unwrap_or_default();
        for host in group.host_names() {
            self.members.entry(host.clone()).or_default().insert(name.clone());
        }
        self.names.reserved = self.members.len();
        let known = Known {
            addresses: vec![Vec::new(); group.hops.len()],
            group,
            is_looked_up: true,
            withdrawn: None,
            watched,
            due_at: Instant::NEVER,
            retired_until: None,
        };
        self.groups.insert(name.clone(), known);
        self.schedule(&name, now);
    }

    fn retire(&mut self, now: Instant, name: &Bytes) {
        let Some(known) = self.groups.get_mut(name) else { return };
        known.retired_until.get_or_insert(now + RETIRED_FOR);
        known.group.watch_every = None;
        self.untold.insert(name.clone());
        self.schedule(name, now);
    }

    /// Takes a group out. Its watches stay, so that a group in its place knows who lives.
    fn remove(&mut self, name: &Bytes) -> Option<Known> {
        self.schedule(name, Instant::NEVER);
        let known = self.groups.remove(name)?;
        for host in known.group.host_names() {
            let Some(groups) = self.members.get_mut(host) else { continue };
            groups.remove(name);
            if groups.is_empty() {
                self.members.remove(host);
            }
        }
        self.names.reserved = self.members.len();
        Some(known)
    }

    fn schedule(&mut self, name: &Bytes, at: Instant) {
        let Some(known) = self.groups.get_mut(name) else { return };
        self.due.remove(&(known.due_at, name.clone()));
        known.due_at = at;
        if at != Instant::NEVER {
            self.due.insert((at, known.group.name.clone()));
        }
        self.plan_wake();
    }

    /// Notes which server has the registration of the trunk whose group is `name`.
    pub(crate) fn note_registrar(
        &mut self,
        name: Bytes,
        at: Option<SocketAddr>,
        by: Option<Transport>,
    ) {
        let new = at.map(|at| Registrar { at, by });
        if !self.groups.contains_key(&name) || self.registrars.get(&name) == new.as_ref() {
            return;
        }
        self.schedule(&name, Instant(0));
        match new {
            Some(registrar) => self.registrars.insert(name, registrar),
            None => self.registrars.remove(&name),
        };
    }

    /// Lets the groups with this host take the DNS's answer, some at once and the others soon.
    pub(super) fn renew_groups_with(&mut self, now: Instant, host: &Query) {
        let names: Vec<Bytes> = self.members.get(host).into_iter().flatten().cloned().collect();
        for (count, name) in names.iter().enumerate() {
            if count < RENEWALS_MAX {
                self.renew(now, name);
            } else if self.groups.get(name).is_some_and(|known| known.due_at > now) {
                self.schedule(name, now);
            }
        }
    }

    /// Gives a group the addresses that its hosts have now, or forgets it if its time is over.
    pub(super) fn renew(&mut self, now: Instant, name: &Bytes) {
        let Some(known) = self.groups.get_mut(name) else { return };
        if known.retired_until.is_some_and(|until| until <= now) {
            known.addresses.clear();
            known.tell_watches(now, &mut self.watches);
            self.registrars.remove(name);
            self.remove(name);
            return;
        }
        let before = known.addresses.clone();
        known.find_addresses(now, &mut self.names, self.registrars.get(name));
        known.tell_watches(now, &mut self.watches);
        if known.addresses != before {
            self.untold.insert(known.group.name.clone());
        }
        let expiries = known.group.host_names().map(|host| self.names.fresh_until(host));
        let look_up_at = expiries.min().map(|at| at.max(now + RETRY_AFTER));
        let due_at = look_up_at.into_iter().chain(known.retired_until).min();
        self.schedule(name, due_at.unwrap_or(Instant::NEVER));
    }
}

impl Known {
    fn find_addresses(&mut self, now: Instant, names: &mut Names, registrar: Option<&Registrar>) {
        self.is_looked_up = false;
        self.withdrawn = None;
        let registered = registrar.and_then(|it| it.member(&self.group.hops, &self.addresses));
        for (hop, addresses) in self.group.hops.iter().zip(&mut self.addresses) {
            let found = names.find(now, &hop.at);
            self.is_looked_up |= found.is_none();
            // A trunk whose host has just been changed must not go on with the old one.
            let may_stay = found.as_ref().is_some_and(Vec::is_empty) || !addresses.is_empty();
            *addresses = found.unwrap_or_default();
            if let Some((owner, server)) = registered
                && may_stay
                && owner == hop
                && addresses.iter().all(|it| it.place != server.place)
            {
                self.withdrawn = (!addresses.is_empty()).then_some(server.place);
                addresses.push(server);
            }
        }
    }

    fn tell_watches(&mut self, now: Instant, watches: &mut Watches) {
        let pace = self.group.watch_every.unwrap_or(UNWATCHED);
        let wish = Wish { pace, is_of_tenant: self.group.is_of_tenant };
        let before = std::mem::take(&mut self.watched);
        for (hop, servers) in self.group.hops.iter().zip(&self.addresses) {
            for place in servers.iter().map(|server| server.place) {
                if self.watched.insert((place, wish)) && !before.contains(&(place, wish)) {
                    watches.add(now, place, (wish, self.group.name.clone()), hop);
                }
            }
        }
        for (place, wish) in before.difference(&self.watched) {
            watches.remove(now, *place, &(*wish, self.group.name.clone()));
        }
    }

    /// Every address of every hop; nothing of a group that is no longer configured.
    pub(super) fn seen(&self, watches: &Watches) -> Vec<Seen> {
        let mut all = Vec::new();
        if self.retired_until.is_some() {
            return all;
        }
        for (hop, addresses) in self.group.hops.iter().zip(&self.addresses) {
            let seen = |address: Option<TransportAddress>| {
                let watch = address.and_then(|address| watches.get(&address));
                Seen {
                    group: String::from_utf8_lossy(&self.group.name).into_owned(),
                    hop: hop.label(),
                    address: address.map(|place| place.addr),
                    transport: address.map(|place| place.transport).unwrap_or_default(),
                    standing: watch.map(|watch| (watch.standing(), watch.since())),
                }
            };
            if addresses.is_empty() {
                all.push(seen(None));
            }
            all.extend(addresses.iter().map(|address| seen(Some(address.place))));
        }
        all
    }
}
