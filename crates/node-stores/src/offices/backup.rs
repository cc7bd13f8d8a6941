//! The objects of all offices outside a directory: in an export, or on their way from a lone node
//! into a deployment. It has their secrets, and not their history.

use std::collections::BTreeMap;

use node_base::clock::wall_time;
use office::history::{self, Author};
use office::life::Life;
use office::{Address, Kind, Object, Office};
use serde::{Deserialize, Serialize};

use crate::directory::Store;

/// The offices by their tenants.
#[derive(Default, Serialize, Deserialize)]
pub struct Backup(BTreeMap<String, Saved>);

#[derive(Serialize, Deserialize)]
struct Saved {
    life: Life,
    objects: Vec<(Kind, String, Object)>,
}

impl Store {
    /// Every office that the directory has anything of.
    pub fn offices(&self) -> Result<Vec<Office>, String> {
        self.read(|log| Office::read_all(log))
    }
}

impl Backup {
    /// The backup of these offices.
    pub fn of(offices: impl IntoIterator<Item = Office>) -> Self {
        let saved = |Office { tenant, life, objects, .. }| {
            let objects = objects.into_iter().map(|((kind, name), object)| (kind, name, object));
            (tenant, Saved { life, objects: objects.collect() })
        };
        let has_content = |office: &Office| office.life.number > 0 || !office.objects.is_empty();
        Self(offices.into_iter().filter(has_content).map(saved).collect())
    }

    /// Whether it has no office.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Its offices.
    pub fn offices(&self) -> Vec<Office> {
        let office = |(tenant, saved): (&String, &Saved)| Office {
            tenant: tenant.clone(),
            life: saved.life,
            objects: saved
                .objects
                .iter()
                .cloned()
                .map(|(kind, name, it)| ((kind, name), it))
                .collect(),
            ..Office::default()
        };
        self.0.iter().map(office).collect()
    }

    /// The offices `present` as they would be after [`Self::restore`].
    pub fn over(&self, present: Vec<Office>) -> Vec<Office> {
        let mut all: BTreeMap<_, _> =
            present.into_iter().map(|it| (it.tenant.clone(), it)).collect();
        for saved in self.offices() {
            match all.get_mut(&saved.tenant) {
                Some(office) if office.life.number > saved.life.number => {}
                Some(office) if office.life.number == saved.life.number => {
                    office.objects.extend(saved.objects);
                }
                Some(_) | None => drop(all.insert(saved.tenant.clone(), saved)),
            }
        }
        all.into_values().collect()
    }

    /// Writes its objects and these rows of users, in one transaction. It leaves out the tenants
    /// that were erased since, or whose domain has passed to another customer, and returns them.
    pub fn restore(
        &self,
        store: &Store,
        users: &[(String, String)],
    ) -> Result<Vec<String>, String> {
        let author = Author { by: crate::directory::offices::by_command(), at_ms: wall_time().0 };
        let mut all = Vec::new();
        for (tenant, saved) in &self.0 {
            all.extend(
                saved
                    .objects
                    .iter()
                    .map(|(kind, name, it)| (Address::new(tenant, *kind, name), it.clone())),
            );
        }
        for (user, row) in users {
            let (name, domain) = user.rsplit_once('@').unwrap_or_default();
            let mut fields: office::Fields =
                serde_json::from_str(row).map_err(|it| format!("{user}: {it}"))?;
            fields.remove("name");
            fields.remove("domain");
            all.push((
                Address::new(domain, Kind::User, name),
                Object { fields, ..Object::default() },
            ));
        }
        store.change(|log| {
            for (tenant, saved) in &self.0 {
                if Life::read(log, tenant)?.number < saved.life.number {
                    office::begin_life(log, author.at_ms, tenant, saved.life)?;
                }
            }
            let mut erased = std::collections::BTreeSet::new();
            for (address, object) in all {
                let life = self.0.get(&address.tenant).map_or(0, |saved| saved.life.number);
                if Life::read(log, &address.tenant)?.number > life {
                    erased.insert(address.tenant);
                } else if Object::read(log, &address)?.is_none_or(|it| it.fields != object.fields) {
                    history::write(log, &author, &address, Some(&object))?;
                }
            }
            Ok(erased.into_iter().collect())
        })
    }
}
