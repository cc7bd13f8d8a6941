//! The offices of a process: those of the file, with the objects of the directory laid over them
//! (decision 58). Each office is built by itself, so a change costs the same at any size.
//!
//! A merge can leave an object with a mistake. It is built as far as it goes, and its mistake is
//! kept for the alarm: one object never stops its tenant or the process.

mod adopting;
mod building;
mod dial_plan;
mod excerpt;
mod fields;
mod forwards;
mod judging;
mod open_names;
mod own_numbers;
mod rights;
mod roster;
mod trunks;
mod updates;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use office::{Address, Claim, Claims, Kind, Mistake, Model, OPERATOR, Office};

use crate::Config;
use crate::sections::tenant::Tenant;
use crate::sections::trunk::Trunk;
pub use building::Built;
pub(crate) use building::NOWHERE;
use dial_plan::Offer;
pub use fields::{Prompt, typed};
use forwards::Forwards;
pub use roster::{Holder, Roster};
use trunks::{Mentions, Trunks};
use updates::Outdated;
pub use updates::{Ready, Update};

/// The claimant of the names of the file's trunks, peers and groups.
const FILE: &str = "the file";

/// All offices.
pub struct Catalog {
    file: Arc<Config>,
    /// What every tenant takes from the file.
    common: toml::Table,
    /// The place of each tenant of the file.
    in_file: Arc<BTreeMap<String, usize>>,
    /// The entries of the file that objects could be.
    entries: Arc<office::file::Entries>,
    offices: BTreeMap<String, Arc<Office>>,
    claims: Arc<Claims>,
    /// The trunks of the offices that have any.
    trunks: HashMap<String, Trunks>,
    /// The same trunks by their names.
    trunks_by_name: BTreeMap<String, Arc<Trunk>>,
    /// The operator's routes and shared trunks, from which following tenants get their routes.
    offer: Arc<Offer>,
    mentions: Mentions,
    forwards: Forwards,
    /// The tenants that have used up their share of the storage.
    full: BTreeSet<String>,
    outdated: Outdated,
    /// Set if this is a copy with one tenant alone.
    excerpt: Option<excerpt::Excerpt>,
}

impl Catalog {
    /// The offices of a file, and the stored ones. It fills the file's [`Roster`].
    pub fn new(file: &Config, offices: Vec<Office>) -> Self {
        Self::with_shared(file, offices.into_iter().map(Arc::new).collect())
    }

    fn with_shared(file: &Config, offices: Vec<Arc<Office>>) -> Self {
        let mut catalog = Self::empty(Arc::new(file.clone()));
        catalog.set_file(file);
        catalog.take_shared(offices);
        catalog.outdated = Outdated::default();
        catalog
    }

    /// The same objects with another file, whose [`Roster`] it fills.
    pub fn with_file(&self, file: &Config) -> Self {
        Self::with_shared(file, self.offices.values().cloned().collect())
    }

    fn empty(file: Arc<Config>) -> Self {
        Self {
            file,
            common: toml::Table::new(),
            in_file: Arc::default(),
            entries: Arc::default(),
            offices: BTreeMap::new(),
            claims: Arc::default(),
            trunks: HashMap::new(),
            trunks_by_name: BTreeMap::new(),
            offer: Arc::default(),
            mentions: Mentions::default(),
            forwards: Forwards::default(),
            full: BTreeSet::new(),
            outdated: Outdated::default(),
            excerpt: None,
        }
    }

    /// Takes a changed file. Tenants that are objects are built anew only if it concerns them.
    pub fn set_file(&mut self, file: &Config) {
        let common = common_to_tenants(file);
        let mut all = if common == self.common { BTreeSet::new() } else { self.tenants() };
        all.extend(self.in_file.keys().cloned());
        all.extend(self.file.open_names.iter().chain(&file.open_names).map(|it| it.office.clone()));
        self.note_trunks_of(file);
        self.outdated.has_file_changed = true;
        self.file = Arc::new(file.clone());
        self.common = common;
        self.in_file = Arc::new(file.tenant.iter().map(|it| it.domain.clone()).zip(0..).collect());
        if file.role.has_engine() {
            self.entries =
                Arc::new(office::file::entries(file.source.values().unwrap_or_default()));
        }
        let names = (file.trunk.iter().map(|trunk| &trunk.name))
            .chain(file.next_hops.iter().map(|group| &group.name))
            .chain(file.peer.iter().map(|peer| &peer.name));
        all.extend(self.set_claims(FILE, names.map(|name| (Claim::trunk(name), 0)).collect()));
        all.extend(self.in_file.keys().cloned());
        all.insert(OPERATOR.into());
        self.settle(all);
    }

    /// Takes offices that have changed.
    pub fn take(&mut self, offices: Vec<Office>) {
        if self.excerpt.is_some() {
            return self.take_into_excerpt(offices);
        }
        self.take_shared(offices.into_iter().map(Arc::new).collect());
    }

    fn take_shared(&mut self, offices: Vec<Arc<Office>>) {
        let tenants = offices.iter().map(|office| office.tenant.clone()).collect();
        for office in offices {
            if self.file.role.has_engine() {
                self.mentions.replace(self.offices.get(&office.tenant).map(Arc::as_ref), &office);
            }
            if self.office(&office.tenant).life.number != office.life.number {
                self.forwards.forget(&office.tenant);
            }
            self.offices.insert(office.tenant.clone(), office);
        }
        self.settle(tenants);
    }

    /// Excerpts share the claims, so these are copied only if they change.
    fn set_claims(&mut self, tenant: &str, claims: BTreeMap<Claim, u64>) -> BTreeSet<String> {
        if self.claims.are_of(tenant, &claims) {
            return BTreeSet::new();
        }
        Arc::make_mut(&mut self.claims).set(tenant, claims)
    }

    /// Decides what these tenants and their rivals own now.
    fn settle(&mut self, mut tenants: BTreeSet<String>) {
        for tenant in tenants.clone() {
            let mut claims = self.office(&tenant).claims();
            if let Some(section) = self.section(&tenant) {
                claims.extend(section.numbers.iter().map(|prefix| (Claim::numbers(prefix), 0)));
                claims.extend(section.token_sha256.iter().map(|hash| (Claim::token(hash), 0)));
            }
            tenants.extend(self.set_claims(&tenant, claims));
        }
        tenants.remove(FILE);
        let has_operator = tenants.contains(OPERATOR);
        if has_operator {
            self.outdated.offices.extend(self.forwards.to_trunks.iter().cloned());
        }
        for tenant in tenants {
            let office = self.office(&tenant);
            let stored = self.stored_tenant(&office, &mut Vec::new());
            if self.file.roster.set(&tenant, office.life, stored) {
                self.outdated.users.insert(tenant.clone());
            }
            self.file.roster.set_named_tokens(&tenant, self.tokens_of(&office, &mut Vec::new()));
            if self.file.role.has_engine() {
                self.renew_trunks(&tenant);
            }
            self.outdated.offices.insert(tenant);
        }
        if has_operator && self.file.role.has_engine() && self.renew_offer() {
            self.outdated.offices.extend(self.followers());
        }
    }

    /// Notes which tenants have used up their share of the storage.
    pub fn set_full(&mut self, full: BTreeSet<String>) {
        self.outdated.offices.extend(self.full.symmetric_difference(&full).cloned());
        self.full = full;
    }

    /// Whether a tenant has used up its share of the storage.
    pub fn is_full(&self, tenant: &str) -> bool {
        self.full.contains(tenant)
    }

    /// The configuration of the file alone.
    pub fn file(&self) -> &Config {
        &self.file
    }

    /// Who has which number, token and name of a trunk.
    pub fn claims(&self) -> &Claims {
        &self.claims
    }

    /// The entries of the file, as the objects that could take their place.
    pub fn entries_of_file(&self) -> &office::file::Entries {
        &self.entries
    }

    /// The offices that the directory has anything of, by their tenants.
    pub fn stored(&self) -> &BTreeMap<String, Arc<Office>> {
        &self.offices
    }

    /// The stored objects of a tenant, of which there may be none.
    pub fn office(&self, tenant: &str) -> Arc<Office> {
        match self.offices.get(tenant) {
            Some(office) => office.clone(),
            None => Arc::new(Office { tenant: tenant.into(), ..Office::default() }),
        }
    }

    /// The entries of an office, wherever they are kept.
    pub fn model(&self, tenant: &str) -> Model<'_> {
        let object = self.file.roster.tenant(tenant);
        let settings = object.as_deref().or(self.section(tenant));
        let plan = settings.map_or(self.file.plan, |tenant| tenant.plan(self.file.plan));
        let stored = self.office(tenant);
        let followed = settings.and_then(|tenant| self.followed_by(tenant, &stored, |_| true));
        Model { filed: &self.entries, stored, plan, followed }
    }

    /// The domains of all tenants, and of those that are gone.
    pub fn tenants(&self) -> BTreeSet<String> {
        let all = self.offices.keys().chain(self.in_file.keys());
        all.filter(|tenant| *tenant != OPERATOR).cloned().collect()
    }

    /// Whether a domain is a tenant's now.
    pub fn has_tenant(&self, tenant: &str) -> bool {
        self.in_file.contains_key(tenant) || self.office(tenant).get(Kind::Tenant, "").is_some()
    }

    /// The address of the trunk with this name, if that is an object.
    pub fn trunk_object(&self, name: &str) -> Option<Address> {
        let tenant = self.trunks_by_name.get(name)?.tenant.as_deref();
        Some(Address::new(tenant.unwrap_or(OPERATOR), Kind::Trunk, name))
    }

    fn section(&self, tenant: &str) -> Option<&Tenant> {
        self.in_file.get(tenant).map(|index| &self.file.tenant[*index])
    }

    /// Builds an office as it is stored.
    pub fn built(&self, tenant: &str) -> Built<'_> {
        self.build(&self.office(tenant), self.trunks.get(tenant), self.trunks.get(OPERATOR))
    }

    /// The mistakes that the offices have with the file of `next`, and do not have now.
    pub fn harm_of(&self, next: &Self) -> Vec<Mistake> {
        let tenants = next.joined_offices().into_iter();
        tenants.flat_map(|tenant| self.new_mistakes(tenant, &next.built(tenant))).collect()
    }

    /// The warnings that the offices have with the file of `next`, and do not have now.
    pub fn warnings_of(&self, next: &Self) -> Vec<Mistake> {
        let mut warnings = Vec::new();
        for tenant in next.in_file.keys().map(String::as_str).chain([OPERATOR]) {
            warnings.extend(self.new_warnings(tenant, next.built(tenant).warnings));
        }
        warnings
    }

    /// Leaves out the warnings that the office has now.
    pub fn new_warnings(&self, tenant: &str, mut warnings: Vec<Mistake>) -> Vec<Mistake> {
        if !warnings.is_empty() {
            let known = BTreeSet::from_iter(self.built(tenant).warnings);
            warnings.retain(|warning| !known.contains(warning));
        }
        warnings
    }

    /// The offices that the check of the file alone cannot judge.
    fn joined_offices(&self) -> BTreeSet<&String> {
        self.offices.keys().chain(self.file.open_names.iter().map(|name| &name.office)).collect()
    }

    /// The mistakes of `built` that the office does not have now.
    fn new_mistakes(&self, tenant: &str, built: &Built<'_>) -> Vec<Mistake> {
        if built.mistakes.is_empty() {
            return Vec::new();
        }
        let present = self.built(tenant).mistakes;
        let known: BTreeSet<_> =
            present.iter().map(|old| (&old.object, &old.field, &old.what)).collect();
        let is_known = |new: &Mistake| known.contains(&(&new.object, &new.field, &new.what));
        built.mistakes.iter().filter(|mistake| !is_known(mistake)).cloned().collect()
    }
}

/// The values of a file that each tenant is built with.
fn common_to_tenants(file: &Config) -> toml::Table {
    let mut values = file.source.values().unwrap_or_default();
    let lists = office::file::LISTS.map(|(list, _)| list);
    for key in lists.into_iter().chain(["b2bua", "peer", "tenant", "trunk", "user"]) {
        values.remove(key);
    }
    let tables: Vec<_> = file.route_table.iter().map(|table| table.digest.clone()).collect();
    values.insert("rows".into(), tables.into());
    values.insert("early".into(), file.b2bua.as_ref().is_some_and(|b2bua| b2bua.early).into());
    values
}
