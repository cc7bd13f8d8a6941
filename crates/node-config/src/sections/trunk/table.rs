//! The one table of the trunks and peers that are in force in a process (decision 58).
//!
//! Admission, routes and calls look a trunk up here when they need it. No office has a copy, so the
//! change of a trunk costs the same however many tenants share it. Once the process runs, only the
//! thread that carries SIP writes to the table.

use std::collections::{BTreeSet, HashMap};
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use admission::{Network, PeerIndex, PeerSource, Peers, Serves, TrustedPeer};
use applications::b2bua::{Domain, TrunkDomains};
use telephone::Plan;
use vocab::Instant;

use super::Trunk;
use crate::{Office, Resolved};

/// Who has an address that several name alike: a `[[peer]]`, then the file's trunks in their order,
/// then the operator's objects, and at last those of tenants.
const RANK_OF_PEERS: usize = 0;
const RANK_OF_OPERATOR: usize = usize::MAX - 1;
const RANK_OF_TENANTS: usize = usize::MAX;

/// A trunk in each form that a process needs.
#[derive(Debug)]
pub struct Entry {
    /// The trunk as it is written.
    pub section: Arc<Trunk>,
    /// The trunk's servers.
    pub group: engine::next_hops::Group,
    of_calls: Arc<call::trunk::Trunk>,
    peer: Arc<TrustedPeer>,
    domain: Domain,
    rank: usize,
}

impl Entry {
    /// `place` is that among the trunks of the file. `None` for a trunk with a mistake, and for a
    /// PBX that registers, which is reached as its user.
    pub(crate) fn new(
        file: &Resolved,
        section: Arc<Trunk>,
        place: Option<usize>,
    ) -> Option<Arc<Self>> {
        if section.registers_as.is_some() {
            return None;
        }
        let of_object = if section.tenant.is_some() { RANK_OF_TENANTS } else { RANK_OF_OPERATOR };
        Some(Arc::new(Self {
            group: section.servers(),
            of_calls: Arc::new(section.resolved(file)?),
            peer: Arc::new(section.peer()),
            domain: Domain::read(&section.domain)?,
            rank: place.map_or(of_object, |place| RANK_OF_PEERS + 1 + place),
            section,
        }))
    }

    /// Whether the trunk is an object of a tenant. There may be thousands of those.
    pub fn is_of_tenant(&self) -> bool {
        self.rank == RANK_OF_TENANTS
    }

    /// The rank and the name, by which trunks are put in order.
    pub fn key(&self) -> (usize, String) {
        (self.rank, self.section.name.clone())
    }
}

/// A handle of the table.
#[derive(Clone, Default)]
pub struct Table(Arc<Shared>);

#[derive(Default)]
struct Shared(RwLock<Lists>);

#[derive(Default)]
struct Lists {
    peers: PeerIndex,
    /// The names of the `[[peer]]` entries.
    listed: Vec<String>,
    trunks: HashMap<String, Arc<Entry>>,
    /// The [`Entry::key`] of the trunks, by [`Serves::key`].
    of_offices: HashMap<String, BTreeSet<(usize, String)>>,
}

impl Table {
    fn read(&self) -> RwLockReadGuard<'_, Lists> {
        self.0.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Lists> {
        self.0.0.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds the peers and the trunks of a file.
    pub(crate) fn fill(&self, file: &Resolved) {
        self.set_peers(file);
        for (place, trunk) in file.trunk.iter().enumerate() {
            if let Some(entry) = Entry::new(file, Arc::new(trunk.clone()), Some(place)) {
                self.insert(entry);
            }
        }
    }

    /// Replaces the `[[peer]]` entries by those of a file.
    pub fn set_peers(&self, file: &Resolved) {
        let mut lists = self.write();
        for name in std::mem::take(&mut lists.listed) {
            lists.peers.remove(&name);
        }
        for peer in &file.peer {
            // The new file may have made a peer of a trunk.
            lists.remove(&peer.name);
            lists.peers.insert(Arc::new(peer.peer()), RANK_OF_PEERS, &[]);
            lists.listed.push(peer.name.clone());
        }
    }

    /// Adds a trunk, or replaces the trunk or the peer of its name.
    pub fn insert(&self, entry: Arc<Entry>) {
        let name = entry.section.name.clone();
        let mut lists = self.write();
        lists.remove(&name);
        lists.listed.retain(|peer| *peer != name);
        lists.peers.insert(entry.peer.clone(), entry.rank, &entry.section.carrier.addresses());
        lists.of_offices.entry(entry.peer.serves.key().into()).or_default().insert(entry.key());
        lists.trunks.insert(name, entry);
    }

    /// Removes the trunk of this name, if there is one.
    pub fn remove(&self, name: &str) {
        self.write().remove(name);
    }

    /// Takes the addresses that the hosts of a trunk have now. Returns when an earlier address
    /// ceases to count, at which moment this has to be called again.
    pub fn note_addresses(&self, name: &str, now: Instant, found: &[IpAddr]) -> Instant {
        let Some(entry) = self.read().trunks.get(name).cloned() else { return Instant::NEVER };
        let carrier = &entry.section.carrier;
        let before = carrier.addresses();
        let expiry = carrier.note(now, found.iter().copied());
        let after = carrier.addresses();
        if before != after {
            self.write().peers.insert(entry.peer.clone(), entry.rank, &after);
        }
        expiry
    }

    /// Moves a trunk or a peer to the address of a call that is only played. Returns that peer.
    pub fn move_peer(&self, name: &str, to: Network) -> Option<Arc<TrustedPeer>> {
        let mut peer = self.peers().named(name)?;
        let moved = Arc::make_mut(&mut peer);
        moved.networks = vec![to];
        // The played call has no connection.
        if let Some(trunk) = &mut moved.trunk {
            trunk.needs_tls = false;
        }
        self.write().peers.insert(peer.clone(), RANK_OF_PEERS, &[]);
        Some(peer)
    }

    /// Every trunk, in the order of the names.
    pub fn entries(&self) -> Vec<Arc<Entry>> {
        let mut all: Vec<_> = self.read().trunks.values().cloned().collect();
        all.sort_by(|one, other| one.section.name.cmp(&other.section.name));
        all
    }

    /// The table as admission sees it.
    pub fn peers(&self) -> Peers {
        Peers::new(self.0.clone())
    }

    /// The table as the calls and routes of an office see it.
    pub(crate) fn view(&self, office: &Office<'_>) -> Arc<View> {
        Arc::new(View {
            table: self.clone(),
            tenant: office.tenant_domain().map(Into::into),
            number: office.tenant.as_ref().and_then(|tenant| tenant.shown_number()),
            plan: office.plan,
            plan_of_operator: office.file.plan,
        })
    }
}

impl Lists {
    fn remove(&mut self, name: &str) {
        let Some(entry) = self.trunks.remove(name) else { return };
        self.peers.remove(name);
        let office = entry.peer.serves.key();
        let Some(keys) = self.of_offices.get_mut(office) else { return };
        keys.remove(&entry.key());
        if keys.is_empty() {
            self.of_offices.remove(office);
        }
    }
}

impl PeerSource for Shared {
    fn read(&self, look: &mut dyn FnMut(&PeerIndex)) {
        look(&self.0.read().unwrap_or_else(PoisonError::into_inner).peers);
    }
}

impl fmt::Debug for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Table")
    }
}

/// The trunks of one office. The operator's calls see those of the tenants too, because the record
/// that keeps a trunk registered is of no tenant.
#[derive(Debug)]
pub(crate) struct View {
    table: Table,
    tenant: Option<String>,
    number: Option<String>,
    plan: Plan,
    plan_of_operator: Plan,
}

impl View {
    /// A tenant shows its own number and never the operator's, and dials by its own plan.
    fn of_calls(&self, entry: &Entry) -> Option<Arc<call::trunk::Trunk>> {
        let Some(tenant) = &self.tenant else { return Some(entry.of_calls.clone()) };
        if !entry.peer.serves.has(Some(tenant)) {
            return None;
        }
        let mut trunk = call::trunk::Trunk::clone(&entry.of_calls);
        if entry.section.shared {
            trunk.number = None;
            trunk.numbers = Arc::default();
        }
        trunk.number = trunk.number.or_else(|| self.number.clone());
        trunk.format = trunk.format.map(|(format, _)| (format, self.plan));
        Some(Arc::new(trunk))
    }
}

impl call::trunk::Trunks for View {
    fn is_empty(&self) -> bool {
        let offices = &self.table.read().of_offices;
        match &self.tenant {
            Some(tenant) => {
                !offices.contains_key(Serves::All.key()) && !offices.contains_key(tenant)
            }
            None => offices.is_empty(),
        }
    }

    fn named(&self, name: &str) -> Option<Arc<call::trunk::Trunk>> {
        self.of_calls(self.table.read().trunks.get(name)?)
    }

    fn at(&self, address: SocketAddr) -> Option<Arc<call::trunk::Trunk>> {
        let lists = self.table.read();
        let offices = Serves::keys_for(self.tenant.as_deref()).map(|key| lists.of_offices.get(key));
        let usable = offices.into_iter().flatten().flatten().map(|(_, name)| &lists.trunks[name]);
        let there = usable.filter(|entry| entry.of_calls.carrier.is_at(address));
        self.of_calls(there.min_by_key(|entry| entry.rank)?)
    }
}

impl TrunkDomains for View {
    fn domain_of(&self, trunk: &str) -> Option<Domain> {
        let lists = self.table.read();
        let entry = lists.trunks.get(trunk)?;
        entry.peer.serves.has(self.tenant.as_deref()).then(|| entry.domain.clone())
    }

    fn carries_emergency_calls(&self, trunk: &str) -> bool {
        self.table.read().trunks.get(trunk).is_some_and(|entry| {
            entry.peer.serves.has(self.tenant.as_deref()) && entry.section.carries_emergency_calls()
        })
    }

    fn is_abroad(&self, trunk: &str) -> bool {
        let lists = self.table.read();
        let entry = lists.trunks.get(trunk);
        entry.is_some_and(|entry| entry.section.is_abroad_for(self.plan, self.plan_of_operator))
    }
}
