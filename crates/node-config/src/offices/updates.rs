//! What an engine is told of the offices: all of them at its start, and then what has changed.
//!
//! A large change goes in several updates. Trunks come before the offices that name them, and go
//! after those have ceased to, so no call meets a route without its trunk.

use std::collections::BTreeSet;
use std::sync::Arc;

use office::OPERATOR;
use vocab::EngineId;

use super::Catalog;
use crate::cores::{self, StirShaken};
use crate::sections::trunk::table::Entry;
use crate::{Config, Office};

/// The most trunks, and the most tenants, that one update hands to the running process. All trunks
/// of a configuration file fit into one update.
const AT_ONCE_MAX: usize = 64;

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
            update.file = Some(self.file.clone());
        }
        if self.outdated.offices.remove(OPERATOR) {
            // A running engine keeps its id, its start and its views.
            update.own = Some(Box::new(self.own(EngineId(0), 0, stir)));
        }
        for domain in take_some(&mut self.outdated.offices) {
            update.tenants.push(self.tenant(domain, stir));
        }
        if self.outdated.offices.is_empty() {
            update.gone_trunks = take_some(&mut self.outdated.gone_trunks);
        }
        Some(update)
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
        let told = self.built_for_use(&domain).and_then(|office| cores::tenant(&office, stir));
        told.unwrap_or(engine::Tenant { domain, office: None })
    }

    /// Builds an office that is about to be put in force, and keeps its mistakes for the alarm.
    fn built_for_use(&self, tenant: &str) -> Option<Office<'_>> {
        let mut built = self.built(tenant);
        if let Some(office) = &built.office {
            built.mistakes.extend(self.dangling_forwards(office));
        }
        self.file.roster.set_mistakes(tenant, built.mistakes);
        let routes = built.office.as_ref().map(Office::emergency_routes);
        self.file.roster.set_emergency_routes(tenant, routes.unwrap_or_default());
        let calls = built.office.as_ref().map(|office| office.emergency_calls.clone());
        self.file.roster.set_emergency_calls(tenant, calls.unwrap_or_default());
        let duties = built.office.as_ref().map(crate::sections::switch::duties);
        self.file.roster.set_duties(tenant, duties.unwrap_or_default());
        built.office
    }
}

fn take_some(names: &mut BTreeSet<String>) -> Vec<String> {
    std::iter::from_fn(|| names.pop_first()).take(AT_ONCE_MAX).collect()
}
