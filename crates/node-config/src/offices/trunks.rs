//! The trunks that are objects. They are kept from one build of an office to the next, because a
//! trunk that is made anew registers anew.

use std::collections::BTreeMap;

use office::{Address, Claim, Kind, Mistake, OPERATOR, Object, Office};
use serde_json::json;

use super::{Catalog, fields};
use crate::check::notes_of;
use crate::secrets::Secret;
use crate::sections::country;
use crate::sections::trunk::{self, Trunk};

/// The trunks of one office.
#[derive(Default)]
pub(super) struct Trunks {
    /// The trunks that passed their checks, by name, each with the object that defines it.
    sound: BTreeMap<String, (Object, Trunk)>,
    pub(super) mistakes: Vec<Mistake>,
}

impl Trunks {
    pub(super) fn usable(&self) -> impl ExactSizeIterator<Item = &Trunk> {
        self.sound.values().map(|(_, trunk)| trunk)
    }

    fn objects(&self) -> impl Iterator<Item = (&String, &Object)> {
        self.sound.iter().map(|(name, (object, _))| (name, object))
    }
}

impl Catalog {
    /// Keeps the trunks of an office. Says whether they have changed.
    pub(super) fn renew_trunks(&mut self, office: &Office) -> bool {
        let new = self.trunks_of(office);
        let old = self.trunks.remove(&office.tenant).unwrap_or_default();
        let has_changed = !old.objects().eq(new.objects());
        if office.of_kind(Kind::Trunk).next().is_some() {
            self.trunks.insert(office.tenant.clone(), new);
        }
        has_changed
    }

    pub(super) fn trunks_of(&self, office: &Office) -> Trunks {
        let mut trunks = Trunks::default();
        let is_tenant =
            self.section(&office.tenant).is_some() || office.get(Kind::Tenant, "").is_some();
        // The calls of a trunk whose tenant is gone would count as the operator's.
        if office.tenant != OPERATOR && !is_tenant {
            return trunks;
        }
        for (name, object) in office.of_kind(Kind::Trunk) {
            let address = Address::new(&office.tenant, Kind::Trunk, name);
            let claim = Claim::trunk(name);
            let old = self.trunks.get(&office.tenant).and_then(|it| it.sound.get(name));
            if let Some(holder) = self.claims.earlier(&claim, &office.tenant) {
                trunks.mistakes.push(claim.lost_to(holder, &address));
            } else if let Some(same) = old.filter(|(made_of, _)| made_of == object) {
                trunks.sound.insert(name.clone(), same.clone());
            } else if let Some(new) = self.trunk(office, &address, object, &mut trunks.mistakes) {
                if let Some((before, old)) = old
                    && ["domain", "to"]
                        .iter()
                        .all(|it| before.fields.get(*it) == object.fields.get(*it))
                {
                    new.carrier.inherit_addresses(&old.carrier);
                }
                trunks.sound.insert(name.clone(), (object.clone(), new));
            }
        }
        trunks
    }

    fn trunk(
        &self,
        office: &Office,
        address: &Address,
        object: &Object,
        mistakes: &mut Vec<Mistake>,
    ) -> Option<Trunk> {
        let mut given = object.fields.clone();
        let password = given.remove("password");
        let mut alone = self.common.clone();
        if office.tenant != OPERATOR {
            given.insert("tenant".into(), json!(office.tenant));
        }
        let mut section: Trunk = fields::section(office, address, given, mistakes)?;
        section.password = password.map(|it| Secret(it.as_str().unwrap_or_default().into()));
        alone.trunk.push(section);
        let notes = notes_of(|findings| {
            country::read(&mut alone, findings);
            trunk::install(&mut alone, findings);
        });
        let known = mistakes.len();
        for note in
            notes.into_iter().filter(|note| note.path.first().is_some_and(|it| it == "trunk"))
        {
            let Some(remedy) = note.remedy else { continue };
            let field = note.path.get(2..).unwrap_or_default().join(".");
            let [field, what] =
                [field, note.what].map(|it| it.replace("password_file", "password"));
            mistakes.push(Mistake::new(address, &field, what, &remedy));
        }
        if mistakes.len() > known {
            return None;
        }
        alone.trunk.pop()
    }
}
