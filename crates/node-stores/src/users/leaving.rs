//! Types the plain destinations that name a user, before that user is removed or renumbered.
//!
//! A destination is typed when it is written. It is still plain if it was written before its user
//! existed, or by release 0.5.

use std::collections::{BTreeMap, BTreeSet};

use office::history::Author;
use office::typing::{self, Meanings};
use office::{Address, Kind, OPERATOR, Office, Step};
use telephone::Number;

use super::Manager;
use super::aftermath::office_of;
use super::judging::lost_extensions;
use super::lookup::Lookup;
use crate::directory::Tables;

/// The objects whose destinations have to be typed, each with their meanings.
#[derive(Default)]
pub(super) struct Leaving(BTreeMap<Address, Meanings>);

impl Leaving {
    /// Finds the objects that name an extension which these steps take from a user.
    pub(super) fn of(
        users: &mut Manager,
        steps: &[Step],
        loses_nothing: impl Fn(&Step) -> bool,
    ) -> Self {
        let mut lost: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for step in steps.iter().filter(|step| !loses_nothing(step)) {
            let domain = step.address.tenant.as_str();
            for extension in lost_extensions(step) {
                if extension == step.address.name || !is_public(users, extension, domain) {
                    lost.entry(domain).or_default().insert(extension);
                }
            }
        }
        let mut leaving = Self::default();
        for (domain, extensions) in lost {
            leaving.add(users, domain, &extensions);
        }
        // The objects of the same batch are typed by their own edits.
        for step in steps {
            leaving.0.remove(&step.address);
        }
        leaving
    }

    fn add(&mut self, users: &mut Manager, domain: &str, lost: &BTreeSet<&str>) {
        let tenant = office_of(&users.domains, domain);
        let first_domain = match users.domains.first() {
            Some(first) if tenant == OPERATOR => first.clone(),
            Some(_) | None => tenant.into(),
        };
        let Some(store) = &users.replicated else { return };
        // A directory that cannot be read has its own alarm.
        let Ok(office) = store.read(|log| Office::read(log, tenant)) else { return };
        let plan = users.domains.plan(domain);
        let mut colleagues = Lookup::new(users);
        for ((kind, name), object) in &office.objects {
            let address = Address::new(tenant, *kind, name);
            if typing::domain_of(&address, &object.fields, &first_domain) != domain {
                continue;
            }
            let mut plain = BTreeMap::new();
            for (_, text) in typing::destinations(*kind, &object.fields) {
                plain.extend(typing::plain_name(text, domain).map(|name| (text.clone(), name)));
            }
            if !plain.values().any(|name| lost.contains(name.as_str())) {
                continue;
            }
            // Its other users are typed too. Another host may remove one of them at the same time,
            // and only one of the two new versions of the object wins.
            let meanings = self.0.entry(address).or_default();
            for (text, name) in plain {
                let is_public = Number::dialled(&name, plan).is_some_and(|it| it.is_public());
                if lost.contains(name.as_str())
                    || !is_public && colleagues.has_extension(&name, domain)
                {
                    meanings.insert(text, typing::typed(Kind::User, &name));
                }
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The form in which a destination of an object is stored afterwards, if that is another one.
    pub(super) fn meaning(&self, object: &Address, text: &str) -> Option<&String> {
        self.0.get(object)?.get(text)
    }

    pub(super) fn write(&self, log: &mut Tables<'_>, author: &Author) -> rusqlite::Result<()> {
        for (address, meanings) in &self.0 {
            typing::store(log, author, address, meanings)?;
        }
        Ok(())
    }
}

fn is_public(users: &Manager, extension: &str, domain: &str) -> bool {
    Number::typed(extension, users.domains.plan(domain)).is_ok_and(|number| number.is_public())
}
