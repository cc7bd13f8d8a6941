//! The objects of all offices outside a directory: in an export, or on their way from a lone node
//! into a deployment. It has their secrets, and not their history.

use std::collections::BTreeMap;
use std::sync::Arc;

use node_base::clock::wall_time;
use office::history::{self, Author};
use office::life::Life;
use office::notes::{self, NOTE, Note};
use office::{Address, Kind, OPERATOR, Object, Office};
use serde::{Deserialize, Serialize};

use crate::directory::{Store, Tables};

/// The offices by their tenants.
#[derive(Default, Serialize, Deserialize)]
pub struct Backup(BTreeMap<String, Saved>);

#[derive(Default, Serialize, Deserialize)]
struct Saved {
    life: Life,
    objects: Vec<(Kind, String, Object)>,
    /// The operator's office has the notes of all users, by their keys.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    notes: BTreeMap<String, String>,
}

impl Store {
    /// Every office that the directory has anything of.
    pub fn offices(&self) -> Result<Vec<Office>, String> {
        self.read(|log| Office::read_all(log))
    }
}

impl super::Offices {
    /// The backup of these offices, with the notes of their users.
    pub fn backup(&self) -> Result<Backup, String> {
        let backup = Backup::of(self.catalog.stored().values().map(|it| Office::clone(it)));
        match &self.store {
            Some(store) => backup.with_notes(store),
            None => Ok(backup),
        }
    }
}

impl Backup {
    /// The backup of these offices.
    pub fn of(offices: impl IntoIterator<Item = Office>) -> Self {
        let saved = |Office { tenant, life, objects, .. }| {
            let mut saved = Saved { life, ..Saved::default() };
            for ((kind, name), object) in objects {
                saved.objects.push((kind, name, Arc::unwrap_or_clone(object)));
            }
            (tenant, saved)
        };
        let has_content = |office: &Office| office.life.number > 0 || !office.objects.is_empty();
        Self(offices.into_iter().filter(has_content).map(saved).collect())
    }

    /// Adds the labels of the users, and the notes that keep former users' voicemail from them.
    pub fn with_notes(mut self, store: &Store) -> Result<Self, String> {
        for (key, text) in store.list(NOTE)? {
            self.0.entry(OPERATOR.into()).or_default().notes.insert(format!("{NOTE}{key}"), text);
        }
        Ok(self)
    }

    /// Writes the notes that the directory lacks. A user who comes back gets its mailbox back.
    fn restore_notes(
        &self,
        log: &mut Tables<'_>,
        now_ms: u64,
        users: &[(String, String)],
    ) -> rusqlite::Result<()> {
        for (user, _) in users {
            let user = Address::of_user(user);
            let life = self.0.get(&user.tenant).map_or(0, |saved| saved.life.number);
            if Life::read(log, &user.tenant)?.number == life && Object::read(log, &user)?.is_none()
            {
                Note::Mailbox.write(log, now_ms, &user, None)?;
            }
        }
        for (key, text) in self.0.values().flat_map(|saved| &saved.notes) {
            if let Some((note, user)) = Note::of_key(key)
                && note.key(log, &user)? == *key
                && (note == Note::Label || note.read(log, &user)?.is_none())
            {
                note.write(log, now_ms, &user, Some(text))?;
            }
        }
        Ok(())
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
                .map(|(kind, name, it)| ((kind, name), Arc::new(it)))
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
            self.restore_notes(log, author.at_ms, users)?;
            let mut erased = std::collections::BTreeSet::new();
            for (address, mut object) in all {
                notes::add_label(log, &address, &mut object.fields)?;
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
