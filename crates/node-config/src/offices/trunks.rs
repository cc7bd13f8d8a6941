//! The trunks that are objects, and the offices that a change of a trunk concerns.
//!
//! A trunk is kept from one build of its office to the next, because one that is made anew
//! registers anew.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use admission::Serves;
use office::{Address, Claim, Fields, Kind, Mistake, OPERATOR, Office};
use serde_json::json;

use super::{Catalog, fields};
use crate::Config;
use crate::check::notes_of;
use crate::secrets::Secret;
use crate::sections::office::StoredTrunks;
use crate::sections::trunk::Trunk;

/// The `watch_s` of a tenant's trunk that names none. At the usual pace, thousands of trunks would
/// cost more than their calls do.
const WATCH_S_OF_TENANTS: u64 = 30;

/// The trunks of one office.
#[derive(Clone, Default)]
pub(super) struct Trunks {
    /// The trunks that have passed their checks.
    pub(super) usable: StoredTrunks,
    /// The fields that each of those was made of.
    made_of: Arc<BTreeMap<String, Fields>>,
    pub(super) mistakes: Vec<Mistake>,
}

/// All that the checks of an office read of a trunk that it names. Calls look up the rest.
#[derive(PartialEq, Eq)]
pub(super) struct Outline {
    serves: Serves,
    pub(super) is_international: bool,
    carries_emergency_calls: bool,
    emergency: Option<bool>,
    number: Option<String>,
}

pub(super) fn outline(trunk: &Trunk) -> Outline {
    Outline {
        serves: trunk.serves(),
        is_international: trunk.is_international(),
        carries_emergency_calls: trunk.carries_emergency_calls(),
        emergency: trunk.emergency,
        number: trunk.number.clone(),
    }
}

/// All that a tenant without a route reads of a trunk; `None` if that trunk is of no use to it.
fn as_fallback(trunk: &Trunk) -> Option<(&String, &Option<String>)> {
    (trunk.shared && trunk.carries_emergency_calls()).then_some((&trunk.name, &trunk.number))
}

/// For each name that may be a trunk's, the offices whose objects have it.
#[derive(Default)]
pub(super) struct Mentions(BTreeMap<String, BTreeSet<String>>);

impl Mentions {
    pub(super) fn replace(&mut self, before: Option<&Office>, after: &Office) {
        let old = before.map(fields::next_hops).unwrap_or_default();
        let new = fields::next_hops(after);
        if old == new {
            return;
        }
        for name in old {
            let Some(offices) = self.0.get_mut(name) else { continue };
            offices.remove(&after.tenant);
            if offices.is_empty() {
                self.0.remove(name);
            }
        }
        for name in new {
            self.0.entry(name.into()).or_default().insert(after.tenant.clone());
        }
    }

    fn of(&self, trunk: &str) -> impl Iterator<Item = &String> + use<'_> {
        self.0.get(trunk).into_iter().flatten()
    }
}

impl Catalog {
    /// Whether a route or a destination may send calls to a trunk.
    pub fn routes_to(&self, trunk: &str) -> bool {
        self.file.routes_to(trunk) || self.mentions.of(trunk).next().is_some()
    }

    /// The offices that may depend on a trunk by their objects, or by an open name of the file.
    pub(super) fn offices_naming(&self, trunk: &str) -> Vec<String> {
        let in_file = self.file.open_names.iter().filter(|name| name.trunk() == Some(trunk));
        self.mentions.of(trunk).chain(in_file.map(|name| &name.office)).cloned().collect()
    }

    /// Notes what a new file changes of the trunks. The operator's objects are among those, because
    /// they show the file's `ring.numbers`.
    pub(super) fn note_trunks_of(&mut self, new: &Config) {
        for Trunk { name, .. } in self.file.trunk.iter().chain(&new.trunk) {
            let in_file =
                |file: &Config| file.trunk.iter().find(|it| it.name == *name).map(outline);
            if in_file(&self.file) != in_file(new) {
                self.outdated.offices.extend(self.offices_naming(name));
            }
            self.outdated.trunks.insert(name.clone());
        }
        let before = self.file.trunk.iter().filter_map(as_fallback);
        if !before.eq(new.trunk.iter().filter_map(as_fallback)) {
            self.outdated.offices.extend(self.file.roster.tenants_without_route());
        }
        let own = self.trunks.get(OPERATOR).into_iter().flat_map(|trunks| trunks.usable.keys());
        self.outdated.trunks.extend(own.cloned());
    }

    /// Keeps the trunks of an office, and notes those that have changed.
    pub(super) fn renew_trunks(&mut self, tenant: &str) {
        let new = self.trunks_of(&self.office(tenant));
        let old = self.trunks.remove(tenant).unwrap_or_default();
        let added = new.usable.keys().filter(|name| !old.usable.contains_key(*name));
        for name in old.usable.keys().chain(added) {
            let before = old.usable.get(name);
            let after = new.usable.get(name);
            if is_same(before, after) {
                continue;
            }
            if before.map(|it| outline(it)) != after.map(|it| outline(it)) {
                self.outdated.offices.extend(self.offices_naming(name));
            }
            if before.and_then(|it| as_fallback(it)) != after.and_then(|it| as_fallback(it)) {
                self.outdated.offices.extend(self.file.roster.tenants_without_route());
            }
            self.outdated.trunks.insert(name.clone());
            if let Some(trunk) = after {
                self.trunks_by_name.insert(name.clone(), trunk.clone());
            } else if is_same(before, self.trunks_by_name.get(name)) {
                // Otherwise the name has passed to another office already.
                self.trunks_by_name.remove(name);
            }
        }
        if !new.usable.is_empty() || !new.mistakes.is_empty() {
            self.trunks.insert(tenant.into(), new);
        }
    }

    pub(super) fn trunks_of(&self, office: &Office) -> Trunks {
        let mut trunks = Trunks::default();
        let is_tenant =
            self.section(&office.tenant).is_some() || office.get(Kind::Tenant, "").is_some();
        if office.tenant != OPERATOR && !is_tenant {
            return trunks;
        }
        for (name, object) in office.of_kind(Kind::Trunk) {
            let address = Address::new(&office.tenant, Kind::Trunk, name);
            match self.trunk(office, &address, &object.fields) {
                Ok(trunk) => {
                    Arc::make_mut(&mut trunks.usable).insert(name.clone(), trunk);
                    Arc::make_mut(&mut trunks.made_of).insert(name.clone(), object.fields.clone());
                }
                Err(mistakes) => trunks.mistakes.extend(mistakes),
            }
        }
        trunks
    }

    /// The trunk that is in force if it has these fields, and else a new one.
    fn trunk(
        &self,
        office: &Office,
        address: &Address,
        given: &Fields,
    ) -> Result<Arc<Trunk>, Vec<Mistake>> {
        let name = &address.name;
        let claim = Claim::trunk(name);
        if let Some(holder) = self.claims.earlier(&claim, &office.tenant) {
            return Err(vec![claim.lost_to(holder, address)]);
        }
        let known = self.trunks.get(&office.tenant);
        let known = known.and_then(|trunks| trunks.made_of.get(name).zip(trunks.usable.get(name)));
        if let Some((_, same)) = known.filter(|(made_of, _)| *made_of == given) {
            return Ok(same.clone());
        }
        let new = self.read_trunk(office, address, given.clone())?;
        if let Some((made_of, old)) = known
            && ["domain", "to"].iter().all(|field| made_of.get(*field) == given.get(*field))
        {
            new.carrier.inherit_addresses(&old.carrier);
        }
        Ok(Arc::new(new))
    }

    fn read_trunk(
        &self,
        office: &Office,
        address: &Address,
        mut given: Fields,
    ) -> Result<Trunk, Vec<Mistake>> {
        let password = given.remove("password");
        if office.tenant != OPERATOR {
            given.insert("tenant".into(), json!(office.tenant));
            given.entry("watch_s").or_insert(WATCH_S_OF_TENANTS.into());
        }
        let mut mistakes = Vec::new();
        let Some(mut trunk) = fields::section::<Trunk>(office, address, given, &mut mistakes)
        else {
            return Err(mistakes);
        };
        trunk.password = password.map(|it| Secret(it.as_str().unwrap_or_default().into()));
        for note in notes_of(|findings| trunk.install(&self.file, findings)) {
            let Some(remedy) = note.remedy else { continue };
            let as_in_object = |text: &str| text.replace("password_file", "password");
            let field = as_in_object(&note.path.get(2..).unwrap_or_default().join("."));
            mistakes.push(Mistake::new(address, &field, as_in_object(&note.what), &remedy));
        }
        if mistakes.is_empty() { Ok(trunk) } else { Err(mistakes) }
    }
}

fn is_same(one: Option<&Arc<Trunk>>, other: Option<&Arc<Trunk>>) -> bool {
    one.zip(other).is_some_and(|(one, other)| Arc::ptr_eq(one, other))
}
