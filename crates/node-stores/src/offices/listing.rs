//! Shows objects and their history as the admin API does: in pages, and without secrets.

use std::collections::BTreeMap;

use admin_api::{
    ObjectChange, ObjectChanges, ObjectSource, ObjectsPage, OfficeObject, RouteInForce,
};
use office::history::{self, Change};
use office::{Address, Entry, Kind, OPERATOR, Object, Source};

use super::Offices;

/// An entry as it is shown.
pub fn shown(address: &Address, Entry { source, fields, version }: Entry<'_>) -> OfficeObject {
    let secrets = address.kind.secrets().iter().filter(|field| fields.contains_key(**field));
    let mut secrets: Vec<_> = secrets.map(|field| (*field).to_owned()).collect();
    if fields.contains_key("password_file") && secrets.is_empty() {
        secrets.push("password".into());
    }
    OfficeObject {
        path: address.to_string(),
        etag: version.filter(|version| !version.is_empty()).map(Into::into),
        source: match source {
            Source::Directory => ObjectSource::Directory,
            Source::File => ObjectSource::File,
        },
        fields: address.kind.shown(fields),
        secrets,
    }
}

/// The first `limit` of some items, and the cursor for the rest.
fn page<T>(mut all: impl Iterator<Item = (String, T)>, limit: usize) -> (Vec<T>, Option<String>) {
    let (mut cursors, items): (Vec<_>, Vec<_>) = all.by_ref().take(limit).unzip();
    (items, all.next().and(cursors.pop()))
}

impl Offices {
    /// The operator's office can be named by any of its domains. Its users are always under theirs.
    pub fn canonical(&self, mut address: Address) -> Address {
        if address.kind == Kind::User && address.tenant == OPERATOR {
            address.tenant = self.own_domains().next().unwrap_or_default();
        } else if address.kind != Kind::User && self.catalog.is_own(&address.tenant) {
            address.tenant = OPERATOR.into();
        }
        address
    }

    pub(super) fn own_domains(&self) -> impl Iterator<Item = String> {
        let domains = self.catalog.file().registrar.iter().flat_map(|it| &it.domains);
        domains.map(|domain| domain.to_ascii_lowercase())
    }

    /// Whether there is an office of this name.
    pub fn has(&self, tenant: &str) -> bool {
        tenant == OPERATOR || self.catalog.is_own(tenant) || self.catalog.has_tenant(tenant)
    }

    /// One object, or the entry of the file with its address.
    pub fn get(&self, address: &Address) -> Result<Option<OfficeObject>, String> {
        match &self.store {
            Some(store) if address.kind == Kind::User => Ok(store
                .read(|log| Object::read(log, address))?
                .map(|it| shown(address, it.entry()))),
            Some(_) | None => Ok(self.in_catalog(address)),
        }
    }

    fn in_catalog(&self, address: &Address) -> Option<OfficeObject> {
        if address.kind == Kind::Tenant && address.tenant == OPERATOR {
            return None;
        }
        let model = self.catalog.model(&address.tenant);
        Some(shown(address, model.get(address.kind, &address.name)?))
    }

    /// The trunks of all offices.
    pub fn trunks(&self) -> Vec<OfficeObject> {
        let mut all = Vec::new();
        for tenant in [OPERATOR.to_owned()].into_iter().chain(self.catalog.tenants()) {
            let model = self.catalog.model(&tenant);
            for (name, entry) in model.of_kind(Kind::Trunk) {
                all.push(shown(&model.address(Kind::Trunk, name), entry));
            }
        }
        all
    }

    /// The routes of an office in their order.
    pub fn routes(&self, tenant: &str) -> Vec<RouteInForce> {
        let address = |name: &str| Address::new(tenant, Kind::Route, name);
        let is_following = self.catalog.model(tenant).followed.is_some();
        let mut all = Vec::new();
        for (route, hidden_by) in self.catalog.routes(tenant) {
            all.push(RouteInForce {
                route: shown(&address(&route.name), route.entry()),
                hidden_by: hidden_by.map(|name| address(&name).to_string()),
                followed: is_following && route.is_in_table(),
            });
        }
        all
    }

    /// The tenants whose domains follow `cursor`.
    pub fn tenants(&self, cursor: &str, limit: usize) -> ObjectsPage {
        let domains = self.catalog.tenants().into_iter().filter(|domain| domain.as_str() > cursor);
        let all = domains.filter_map(|domain| {
            self.in_catalog(&Address::new(&domain, Kind::Tenant, "")).map(|tenant| (domain, tenant))
        });
        let (objects, next) = page(all, limit);
        ObjectsPage { objects, next }
    }

    /// The objects of the same tenant and kind as `after`, whose names follow its name.
    pub fn list(&self, after: &Address, limit: usize) -> Result<ObjectsPage, String> {
        let Address { tenant, kind, name: cursor } = after;
        let users = match &self.store {
            Some(store) if *kind == Kind::User => store.read(|log| Object::users(log, tenant))?,
            Some(_) | None => BTreeMap::new(),
        };
        let model = self.catalog.model(tenant);
        let mut all = model.of_kind(*kind);
        all.extend(users.iter().map(|(name, user)| (name.as_str(), user.entry())));
        all.retain(|name, _| *name > cursor.as_str());
        let all = all.into_iter();
        let all = all.map(|(name, it)| (name.to_owned(), shown(&model.address(*kind, name), it)));
        let (objects, next) = page(all, limit);
        Ok(ObjectsPage { objects, next })
    }

    /// The changes of an office that are wanted, the newest first.
    pub fn changes(
        &self,
        tenant: &str,
        is_wanted: impl Fn(&Change) -> bool,
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<ObjectChanges, String> {
        let Some(store) = &self.store else { return Ok(ObjectChanges::default()) };
        let mut names = vec![tenant.to_owned()];
        if tenant == OPERATOR {
            names.extend(self.own_domains());
        }
        let mut all = BTreeMap::new();
        for name in names {
            let changes = store.read(|log| history::of_tenant(log, &name))?;
            for change in changes.into_iter().filter(&is_wanted) {
                let Change { author, object, version, .. } = &change;
                all.insert(format!("{:013}-{object}-{version}", author.at_ms), change);
            }
        }
        let older =
            all.into_iter().rev().filter(|(place, _)| cursor.is_none_or(|it| place.as_str() < it));
        let (changes, next) = page(older, limit);
        Ok(ObjectChanges { changes: changes.into_iter().map(told).collect(), next })
    }
}

/// A change as it is shown.
pub fn told(change: Change) -> ObjectChange {
    let is_outside = change.is_outside();
    ObjectChange {
        path: change.object.to_string(),
        at_ms: change.author.at_ms,
        by: change.author.by,
        source: if is_outside { ObjectSource::File } else { ObjectSource::Directory },
        etag: if is_outside { String::new() } else { change.version },
        before: change.before,
        after: change.after,
        secrets: change.secrets,
        overruled: change.is_overruled,
    }
}
