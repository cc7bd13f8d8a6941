//! One office: the operator's own, or a tenant's (decision 51).
//!
//! Whatever decides the calls of an office is checked and built from an [`Office`]. That has what
//! each office has for itself, and borrows the rest from the file.

use std::collections::BTreeMap;
use std::sync::Arc;

use applications::conference::Room;
use applications::menu::Menus;
use applications::queue::Queue;
use interface::call_back::EmergencyCall;
use office::life::Life;
use telephone::Plan;

use super::b2bua::B2bua;
use super::ring::Ring;
use super::tenant::Tenant;
use super::trunk::Trunk;
use super::users::User;
use super::{call_queue, country, hearing, menu, next_hops, ring, ring_group, tap};
use crate::Resolved;
use crate::check::Findings;

/// The trunks of one office that are objects, by their names.
pub(crate) type StoredTrunks = Arc<BTreeMap<String, Arc<Trunk>>>;

/// See the module.
pub struct Office<'a> {
    /// What all offices share, such as relays and timers. The routes and menus in there are the
    /// operator's, and do not count for this office.
    pub(crate) file: &'a Resolved,
    /// The tenant, without what has moved into the other fields; `None` for the operator.
    pub tenant: Option<Tenant>,
    /// The domains of the users, in lower case.
    pub(crate) domains: Vec<String>,
    pub(crate) country: Option<String>,
    pub(crate) plan: Plan,
    pub(crate) home_prefixes: Vec<String>,
    /// The emergency numbers, if they are listed.
    pub(crate) emergency: Option<Vec<String>>,
    /// The routes.
    pub b2bua: Option<B2bua>,
    pub(crate) ring: Option<Ring>,
    pub(crate) menu: Vec<menu::Section>,
    /// What the checks have made of `menu`.
    pub(crate) menus: Option<Menus>,
    pub(crate) ring_group: Vec<ring_group::Section>,
    pub(crate) call_queue: Vec<Queue>,
    pub(crate) parking: Vec<applications::parking::Lot>,
    pub(crate) conference: Vec<Room>,
    /// The office's own trunks that are objects, and the operator's.
    pub(crate) stored_trunks: Vec<StoredTrunks>,
    pub(crate) switch: Vec<super::switch::Section>,
    /// How its switches stand.
    pub switches: office::switch::Switches,
    /// The emergency calls that await their call-back.
    pub(crate) emergency_calls: Arc<[EmergencyCall]>,
    pub(crate) life: Life,
    /// The office has used up its share of the storage.
    pub(crate) is_full: bool,
    /// The office has only the file's entries so far, so a name that it lacks may be an object's.
    pub(crate) awaits_objects: bool,
    /// The numbers that the tenant has chosen as destinations, and may not dial any more.
    pub(crate) withdrawn: Vec<String>,
}

impl Resolved {
    /// The operator's office, as the file has it.
    pub fn office(&self) -> Office<'_> {
        let domains = self.registrar.iter().flat_map(|registrar| &registrar.domains);
        Office {
            file: self,
            tenant: None,
            domains: domains.map(|domain| domain.to_ascii_lowercase()).collect(),
            country: self.country.clone(),
            plan: self.plan,
            home_prefixes: self.home_prefixes(),
            emergency: self.emergency(),
            b2bua: self.b2bua.clone(),
            ring: self.ring.clone(),
            menu: self.menu.clone(),
            menus: self.menus.clone(),
            ring_group: self.ring_group.clone(),
            call_queue: self.call_queue.clone(),
            parking: self.parking.clone(),
            conference: self.conference.clone(),
            stored_trunks: Vec::new(),
            switch: Vec::new(),
            switches: office::switch::Switches::default(),
            emergency_calls: Arc::default(),
            life: Life::default(),
            is_full: false,
            awaits_objects: self.why_no_objects().is_none(),
            withdrawn: Vec::new(),
        }
    }

    /// The office of a tenant, with the operator's values for what that tenant leaves out.
    pub fn office_of(&self, mut tenant: Tenant) -> Office<'_> {
        let mut emergency = tenant.emergency.take();
        if !tenant.is_abroad(self.country.as_ref()) {
            emergency = emergency.or_else(|| self.emergency());
        }
        let mut ring = tenant.ring.take().unwrap_or_default();
        ring.push = ring.push.or_else(|| self.ring.as_ref()?.push.clone());
        Office {
            file: self,
            domains: vec![tenant.domain.clone()],
            country: tenant.country.clone().or_else(|| self.country.clone()),
            plan: tenant.plan(self.plan),
            home_prefixes: tenant.home_prefixes.take().unwrap_or_else(|| self.home_prefixes()),
            emergency,
            b2bua: tenant.b2bua.take(),
            ring: Some(ring),
            menu: std::mem::take(&mut tenant.menu),
            menus: tenant.menus.take(),
            ring_group: std::mem::take(&mut tenant.ring_group),
            call_queue: std::mem::take(&mut tenant.call_queue),
            parking: std::mem::take(&mut tenant.parking),
            conference: std::mem::take(&mut tenant.conference),
            tenant: Some(tenant),
            stored_trunks: Vec::new(),
            switch: Vec::new(),
            switches: office::switch::Switches::default(),
            emergency_calls: Arc::default(),
            life: Life::default(),
            is_full: false,
            awaits_objects: self.why_no_objects().is_none(),
            withdrawn: Vec::new(),
        }
    }

    /// The offices of the file's tenants.
    pub fn offices(&self) -> impl Iterator<Item = Office<'_>> {
        self.tenant.iter().map(|tenant| self.office_of(tenant.clone()))
    }

    fn home_prefixes(&self) -> Vec<String> {
        self.users.as_ref().map(|users| users.home_prefixes.clone()).unwrap_or_default()
    }

    fn emergency(&self) -> Option<Vec<String>> {
        self.admission.as_ref()?.emergency.clone()
    }
}

impl Office<'_> {
    /// The domain of the tenant; `None` for the operator.
    pub fn tenant_domain(&self) -> Option<&str> {
        self.tenant.as_ref().map(|tenant| tenant.domain.as_str())
    }

    /// The `[[user]]` entries that are checked with this office.
    pub(crate) fn listed_users(&self) -> &[User] {
        if self.tenant.is_none() { &self.file.user } else { &[] }
    }

    /// The trunk of this name, if this office may use it.
    pub(crate) fn trunk(&self, name: &str) -> Option<&Trunk> {
        let stored = || self.stored_trunks.iter().find_map(|all| all.get(name)).map(Arc::as_ref);
        let trunk = self.file.trunk.iter().find(|trunk| trunk.name == name).or_else(stored)?;
        // A PBX that registers is reached by its numbers alone.
        (trunk.serves().has(self.tenant_domain()) && trunk.registers_as.is_none()).then_some(trunk)
    }

    /// Whether only the objects can tell if this is a trunk of the office.
    pub(crate) fn awaits_trunk(&self, name: &str) -> bool {
        self.awaits_objects && self.file.lacks_name(name)
    }

    /// Reads the numbers of the office, checks all that it has for itself, and makes its menus.
    pub(crate) fn check(&mut self, findings: &mut Findings<'_>) {
        country::read_office(self, findings);
        self.menus = menu::install(self, findings);
        next_hops::check_routes(self, findings);
        ring::check(self, findings);
        super::emergency::location::check(self, findings);
        super::emergency::names::warn(self, findings);
        super::switch::check(self, findings);
        tap::conferences(self, findings);
        call_queue::check(self, findings);
        ring_group::check(self, findings);
        super::parking::check(self, findings);
        super::recording::check(self, findings);
        if let Some(tenant) = &self.tenant {
            hearing::check(self.file, &["media"], [&tenant.music, &tenant.language], findings);
        }
    }

    /// The tenant with all that [`Self::check`] has read, so that it need not be read again.
    pub(crate) fn into_tenant(self) -> Option<Tenant> {
        Some(Tenant {
            home_prefixes: Some(self.home_prefixes),
            emergency: self.emergency,
            b2bua: self.b2bua,
            ring: self.ring,
            menu: self.menu,
            menus: self.menus,
            ring_group: self.ring_group,
            call_queue: self.call_queue,
            parking: self.parking,
            conference: self.conference,
            ..self.tenant?
        })
    }
}
