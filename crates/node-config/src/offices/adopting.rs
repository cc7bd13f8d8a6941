//! Says which entries of the file can become objects, and with which fields.

use std::collections::BTreeSet;
use std::path::Path;

use office::adoption::{Adoption, Stays, Survey};
use office::dial_plan::{Route, names_in};
use office::{Address, Fields, Kind, OPERATOR, file};
use serde_json::Value;

use super::Catalog;
use crate::check::split_host_port;
use crate::sections::next_hops::{is_hop, watch_s};
use crate::sections::users::domains::Domains;

const LISTS_HOSTS: &str = "a route lists hosts, of which you have to make a trunk first";

struct Surveyor<'a> {
    catalog: &'a Catalog,
    /// The names of the operator's routes that no call reaches.
    hidden: BTreeSet<String>,
    /// The domains whose users stay in a file.
    with_filed_users: BTreeSet<String>,
}

impl Catalog {
    /// Plans to move the file's entries into objects. A single server keeps its users in files.
    pub fn adoption(&self) -> Adoption {
        let mut entries = (*self.entries).clone();
        if self.file.member.is_some() && self.file.users.iter().all(|users| users.is_own()) {
            entries.extend(file::users(&self.file.source.values().unwrap_or_default()));
        }
        let mut with_filed_users = BTreeSet::new();
        for file in self.file.users.iter().flat_map(|users| users.files()) {
            let users = file.read(&Domains::of(&self.file)).unwrap_or_default();
            with_filed_users.extend(users.keys().map(|user| Address::of_user(user).tenant));
        }
        let routes = self.routes(OPERATOR).into_iter();
        let hidden = routes.filter(|(_, by)| by.is_some()).map(|(route, _)| route.name).collect();
        let surveyor = Surveyor { catalog: self, hidden, with_filed_users };
        let mut adoption = Adoption::of(&entries, |tenant| self.model(tenant), &surveyor);
        // The entries may be all that makes phones log in.
        if entries.keys().any(|address| address.kind == Kind::User)
            && self.file.source.values().is_some_and(|values| !values.contains_key("users"))
        {
            let keys = Fields::from_iter([("users".into(), Fields::new().into())]);
            let address = Address::new(OPERATOR, Kind::Tenant, "");
            adoption.removals.push(file::Edit { address, keys: Some(keys) });
        }
        adoption
    }
}

impl Survey for Surveyor<'_> {
    fn as_object(&self, address: &Address, fields: &Fields) -> Result<Fields, Stays> {
        if !has_path(address) {
            return Err(Stays("no object can have its name".into()));
        }
        match address.kind {
            Kind::Trunk => return self.trunk(address, fields.clone()),
            Kind::Tenant => self.check_tenant(&address.tenant)?,
            Kind::Route if lists_hosts(fields) => return Err(Stays(LISTS_HOSTS.into())),
            Kind::Menu => return Ok(self.menu(address, fields.clone())),
            _ => {}
        }
        Ok(fields.clone())
    }

    fn is_hidden(&self, route: &Route) -> bool {
        self.hidden.contains(&route.name)
    }
}

impl Surveyor<'_> {
    fn check_tenant(&self, domain: &str) -> Result<(), Stays> {
        if self.with_filed_users.contains(domain) {
            return Err(Stays("it has users in a file".into()));
        }
        let model = self.catalog.model(domain);
        if model.routes().iter().any(|route| lists_hosts(&route.fields)) {
            return Err(Stays(LISTS_HOSTS.into()));
        }
        for (_, kind) in file::LISTS {
            if model.of_kind(kind).keys().any(|name| !has_path(&model.address(kind, name))) {
                return Err(Stays("an entry within it stays".into()));
            }
        }
        Ok(())
    }

    /// A menu of the file finds what was recorded by phone by itself, and an object names it.
    fn menu(&self, address: &Address, mut fields: Fields) -> Fields {
        let stored = self.catalog.office(&address.tenant);
        if fields.contains_key("recorded_by") {
            for (field, prompt) in
                crate::sections::menu::recorded::recordings(&address.name, &stored)
            {
                fields.insert(field.into(), format!("prompt:{prompt}").into());
            }
        }
        fields
    }

    fn trunk(&self, address: &Address, mut fields: Fields) -> Result<Fields, Stays> {
        let file = &self.catalog.file;
        let signs = file.stir_shaken.as_ref().is_some_and(|section| section.sign.is_some());
        if signs && (fields.contains_key("number") || fields.contains_key("numbers")) {
            return Err(Stays("[stir_shaken] attests its numbers".into()));
        }
        // The file's order says which of a carrier's accounts gets a call that fits several.
        let domain = fields.get("domain").and_then(Value::as_str);
        let of_carrier = file.trunk.iter().filter(|trunk| domain == Some(&trunk.domain));
        if !of_carrier.map(|trunk| &trunk.name).is_sorted() {
            return Err(Stays("the order of this carrier's trunks would change".into()));
        }
        if let Some(Value::String(path)) = fields.remove("password_file") {
            let text = connector::text_file::read(Path::new(&path));
            let text = text.map_err(|error| Stays(format!("{path} cannot be read: {error}")))?;
            fields.insert("password".into(), text.trim_end_matches(['\r', '\n']).into());
        }
        if address.tenant != OPERATOR {
            fields.entry("watch_s").or_insert(watch_s().into());
            fields.remove("shared");
        }
        Ok(fields)
    }
}

fn has_path(address: &Address) -> bool {
    Address::parse(&address.to_string()).as_ref() == Some(address)
}

/// Whether a route needs a group of next hops that only a file can make.
fn lists_hosts(route: &Fields) -> bool {
    let Some(next_hop) = route.get("next_hop") else { return false };
    let is_plain = next_hop.as_str().and_then(split_host_port).is_some();
    !is_plain && names_in(next_hop).into_iter().any(is_hop)
}
