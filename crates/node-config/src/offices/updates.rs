//! What an engine is told of the offices: all of them at its start, and then what has changed.
//!
//! A large change goes in several updates. Trunks come before the offices that name them, and go
//! after those have ceased to, so no call meets a route without its trunk.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use interface::call_back::EmergencyCall;
use office::{Mistake, OPERATOR};
use vocab::EngineId;

use super::Catalog;
use crate::cores::{self, StirShaken};
use crate::sections::emergency::routes::Route;
use crate::sections::switch::{self, Duties};
use crate::sections::trunk::table::Entry;
use crate::{Config, Office};

/// The most trunks, and the most tenants, that one update hands to the running process. All trunks
/// of a configuration file fit into one update.
const AT_ONCE_MAX: usize = 64;
/// A tenant whose objects have more bytes is built from an excerpt, so that it holds no other up.
const SMALL_BYTES_MAX: usize = 16 << 10;

/// What the process has yet to be told.
#[derive(Debug, Default)]
pub(super) struct Outdated {
    pub(super) has_file_changed: bool,
    /// The names of the trunks that are new, have changed or are gone.
    pub(super) trunks: BTreeSet<String>,
    /// The names of the trunks that have turned out to be gone.
    gone_trunks: BTreeSet<String>,
    pub(super) offices: BTreeSet<String>,
    pub(super) users: BTreeSet<String>,
    /// The outdated tenants that are built from excerpts.
    large: BTreeMap<String, Large>,
    /// Rises with each excerpt, and with each change of a large tenant.
    serial: u64,
}

/// The state of a large tenant, in the numbers of [`Outdated::serial`].
#[derive(Debug)]
struct Large {
    /// An earlier excerpt is older than what the engine has.
    told: u64,
    /// An earlier excerpt lacks the last change.
    changed: u64,
}

impl Outdated {
    pub(super) fn next_serial(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }
}

/// A large tenant that was built from an excerpt.
pub struct Ready {
    serial: u64,
    tenant: engine::Tenant,
    facts: Facts,
}

/// What the roster keeps of an office that is in force.
#[derive(Default)]
struct Facts {
    mistakes: Vec<Mistake>,
    emergency_routes: Vec<Route>,
    emergency_calls: Arc<[EmergencyCall]>,
    duties: Duties,
}

/// What a process puts in force between two messages.
#[derive(Debug, Default)]
pub struct Update {
    /// The file, if that has changed.
    pub file: Option<Config>,
    /// The trunks that are new or may have changed.
    pub trunks: Vec<Arc<Entry>>,
    /// The names of the trunks that are gone.
    pub gone_trunks: Vec<String>,
    /// The operator's office, if that may have changed.
    pub own: Option<Box<engine::Config>>,
    /// The tenants that are new, may have changed or are gone.
    pub tenants: Vec<engine::Tenant>,
}

impl Catalog {
    /// What an engine starts with. The trunks that are objects enter the file's table by this.
    pub fn engine(&self, id: EngineId, start: u64, stir: &StirShaken) -> engine::Config {
        for entry in self.trunks_by_name.keys().filter_map(|name| self.entry(name)) {
            self.file.trunks.insert(entry);
        }
        let mut engine = self.own(id, start, stir);
        for tenant in self.tenants() {
            engine.set_tenant(self.tenant(tenant, stir));
        }
        engine
    }

    /// The tenants whose users have to be read again, because those depend on a tenant's numbers.
    pub fn take_outdated_users(&mut self) -> BTreeSet<String> {
        std::mem::take(&mut self.outdated.users)
    }

    /// The next part of what has changed; `None` if the engine knows all, or there is none.
    pub fn next_update(&mut self, stir: &StirShaken) -> Option<Update> {
        if !self.file.role.has_engine() {
            self.outdated = Outdated::default();
        }
        // A trunk goes only after the offices that have named it.
        if !self.outdated.trunks.is_empty() {
            self.outdated.offices.extend(std::mem::take(&mut self.outdated.large).into_keys());
        }
        let Outdated { trunks, gone_trunks, offices, .. } = &self.outdated;
        if trunks.is_empty() && gone_trunks.is_empty() && offices.is_empty() {
            return None;
        }
        let mut update = Update::default();
        for name in take_some(&mut self.outdated.trunks) {
            if let Some(entry) = self.entry(&name) {
                update.trunks.push(entry);
            } else {
                self.outdated.gone_trunks.insert(name);
            }
        }
        if !self.outdated.trunks.is_empty() {
            return Some(update);
        }
        if std::mem::take(&mut self.outdated.has_file_changed) {
            update.file = Some(self.file().clone());
        }
        if self.outdated.offices.remove(OPERATOR) {
            // A running engine keeps its id, its start and its views.
            update.own = Some(Box::new(self.own(EngineId(0), 0, stir)));
        }
        for domain in take_some(&mut self.outdated.offices) {
            self.outdated.large.remove(&domain);
            update.tenants.push(self.tenant(domain, stir));
        }
        if self.outdated.offices.is_empty() {
            update.gone_trunks = take_some(&mut self.outdated.gone_trunks);
        }
        Some(update)
    }

    /// Keeps the large tenants that are outdated now out of [`Self::next_update`].
    pub fn set_large_aside(&mut self) {
        for tenant in self.outdated.offices.clone() {
            if tenant != OPERATOR && self.office(&tenant).bytes() > SMALL_BYTES_MAX {
                self.outdated.offices.remove(&tenant);
                let now = self.outdated.next_serial();
                let first = Large { told: now, changed: now };
                self.outdated.large.entry(tenant).or_insert(first).changed = now;
            }
        }
    }

    /// The large tenants that wait to be built.
    pub fn large_outdated(&self) -> Vec<String> {
        self.outdated.large.keys().cloned().collect()
    }

    /// Builds the tenant of an excerpt; `None` if this is the whole catalog.
    pub fn build_excerpt(&self, stir: &StirShaken) -> Option<Ready> {
        let excerpt = self.excerpt.as_ref()?;
        let (office, facts) = self.built_with_facts(&excerpt.tenant);
        let tenant = told(excerpt.tenant.clone(), office, stir);
        Some(Ready { serial: excerpt.serial, tenant, facts })
    }

    /// The update that a tenant from an excerpt comes to; `None` if the engine has a newer one.
    pub fn update_with(&mut self, Ready { serial, tenant, facts }: Ready) -> Option<Update> {
        let large = self.outdated.large.get_mut(&tenant.domain)?;
        if serial < large.told {
            return None;
        }
        large.told = serial;
        if serial > large.changed {
            self.outdated.large.remove(&tenant.domain);
        }
        self.publish(&tenant.domain, facts);
        Some(Update { tenants: vec![tenant], ..Update::default() })
    }

    fn entry(&self, name: &str) -> Option<Arc<Entry>> {
        let place = self.file.trunk.iter().position(|trunk| trunk.name == name);
        let section = match place {
            Some(place) => Arc::new(self.file.trunk[place].clone()),
            None => self.trunks_by_name.get(name)?.clone(),
        };
        Entry::new(&self.file, section, place)
    }

    fn own(&self, id: EngineId, start: u64, stir: &StirShaken) -> engine::Config {
        let office = self.built_for_use(OPERATOR).expect("the operator always has an office");
        cores::engine_without_tenants(&office, id, start, cores::view(&self.file, start), stir)
    }

    fn tenant(&self, domain: String, stir: &StirShaken) -> engine::Tenant {
        let office = self.built_for_use(&domain);
        told(domain, office, stir)
    }

    /// Builds an office that is about to be put in force, and keeps its mistakes for the alarm.
    fn built_for_use(&self, tenant: &str) -> Option<Office<'_>> {
        let (office, facts) = self.built_with_facts(tenant);
        self.publish(tenant, facts);
        office
    }

    fn built_with_facts(&self, tenant: &str) -> (Option<Office<'_>>, Facts) {
        let built = self.built(tenant);
        let mut facts = Facts { mistakes: built.mistakes, ..Facts::default() };
        if let Some(office) = &built.office {
            facts.mistakes.extend(self.dangling_forwards(office));
            facts.emergency_routes = office.emergency_routes();
            facts.emergency_calls = office.emergency_calls.clone();
            facts.duties = switch::duties(office);
        }
        (built.office, facts)
    }

    fn publish(&self, tenant: &str, facts: Facts) {
        let roster = &self.file.roster;
        roster.set_mistakes(tenant, facts.mistakes);
        roster.set_emergency_routes(tenant, facts.emergency_routes);
        roster.set_emergency_calls(tenant, facts.emergency_calls);
        roster.set_duties(tenant, facts.duties);
    }
}

fn told(domain: String, office: Option<Office<'_>>, stir: &StirShaken) -> engine::Tenant {
    let told = office.and_then(|office| cores::tenant(&office, stir));
    told.unwrap_or(engine::Tenant { domain, office: None })
}

fn take_some(names: &mut BTreeSet<String>) -> Vec<String> {
    std::iter::from_fn(|| names.pop_first()).take(AT_ONCE_MAX).collect()
}
