//! Follows each emergency number of each office through its routes, without dialling it.
//!
//! Deliberately absent: whether a trunk answers, which the drill asks the running sites.

use std::collections::BTreeMap;
use std::sync::Arc;

use applications::b2bua::{B2bua, put_foreign_trunks_last};
use serde::Serialize;
use sip_message::Uri;

use crate::offices::{Catalog, NOWHERE};
use crate::sections::trunk::Trunk;
use crate::{Office, cores};

/// What an operator can do about an emergency number without a route.
pub(crate) const REMEDY: &str =
    "add a route to a trunk that carries it, or list others in `admission.emergency`";

const WRONG_COUNTRY: &str = "would reach another country: add a route to a trunk in the tenant's \
    country, or set `emergency = true` on a trunk whose carrier serves that country too";
const NO_NUMBER: &str = "would show no number to call back: give the tenant `numbers`";

/// `rehome check` prints so many routes; with `--json` it has all.
const LINES_MAX: usize = 20;

/// A tenant without a route tries at most so many shared trunks.
const FALLBACK_MAX: usize = 16;

/// The way of some emergency numbers of one office.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Route {
    /// The domain of the callers.
    pub domain: String,
    /// The numbers, as they are dialled.
    pub numbers: Vec<String>,
    /// The operator's applications that get the call first, and may keep it.
    pub applications: Vec<String>,
    /// The trunks and next hops, in the order in which they are tried.
    pub via: Vec<String>,
    /// Other calls leave the office but these do not, so `rehome check` fails.
    pub fails: bool,
    /// The national number that each foreign one leaves as.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub leave_as: BTreeMap<String, String>,
    /// Why the calls would not bring help although they have a route, with the remedy.
    #[serde(skip)]
    defect: Option<&'static str>,
    /// No sound route takes these calls, although their office is a tenant's or makes other calls.
    #[serde(skip)]
    pub(crate) is_lost: bool,
    /// The missing route fails the drill. The office stays valid.
    #[serde(skip)]
    pub(crate) fails_drill: bool,
    /// The office is a tenant's and has no route for them, so they depend on the shared trunks.
    #[serde(skip)]
    pub(crate) needs_fallback: bool,
}

impl Route {
    /// The route in one sentence.
    pub fn sentence(&self) -> String {
        let mut text =
            format!("emergency calls of {} to {} ", self.domain, self.numbers.join(", "));
        if !self.applications.is_empty() {
            text += &format!("first reach `{}`, and ", self.applications.join("`, `"));
        }
        if self.via.is_empty() {
            return format!("{text}have no route: {REMEDY}");
        }
        text += &format!("leave by {}", self.via.join(", then "));
        if let Some(defect) = self.defect {
            return format!("{text}, and {defect}");
        }
        for (dialled, national) in &self.leave_as {
            text += &format!("; {dialled} is sent as {national}");
        }
        text
    }
}

/// The routes of all offices, of which the missing ones come first.
#[derive(Debug, Default, Serialize)]
pub struct Routes(pub Vec<Route>);

impl Routes {
    /// Those of the file's offices and of the stored ones.
    pub fn of(catalog: &Catalog) -> Self {
        if !catalog.file().role.has_engine() {
            return Self::default();
        }
        let names = [office::OPERATOR.to_owned()].into_iter().chain(catalog.tenants());
        let offices = names.filter_map(|name| catalog.built(&name).office);
        let mut all: Vec<_> = offices.flat_map(|office| office.emergency_routes()).collect();
        all.sort_by_key(|route| (!route.fails, !route.via.is_empty()));
        Self(all)
    }

    /// Whether `rehome check` fails because of one of them.
    pub fn fail(&self) -> bool {
        self.0.iter().any(|route| route.fails)
    }

    /// The lines that `rehome check` prints.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for route in self.0.iter().take(LINES_MAX) {
            text.extend([if route.fails { "FAILED: " } else { "" }, &route.sentence(), "\n"]);
        }
        if self.0.len() > LINES_MAX {
            text += &format!("--json lists {} more emergency routes\n", self.0.len() - LINES_MAX);
        }
        text
    }
}

impl Office<'_> {
    /// Whether any number has a route. An office without one is no telephone service.
    pub(super) fn has_way_out(&self) -> bool {
        let Some(b2bua) = &self.b2bua else { return false };
        b2bua.next_hop.is_some() || b2bua.routes.iter().any(|route| route.user_prefix.is_some())
    }

    /// The ways of the emergency calls of this office's users.
    pub(crate) fn emergency_routes(&self) -> Vec<Route> {
        if self.file.users.is_none() {
            return Vec::new();
        }
        let skipped = super::skipped_applications(self.file);
        let takers = super::takers_of_calls(self.file)
            .filter(|it| it.kind.deployed().is_none() || !skipped.contains(&it.name));
        let applications: Vec<_> = takers.map(|entry| entry.name.clone()).collect();
        let is_expected = applications.is_empty() && (self.has_way_out() || self.tenant.is_some());
        let table = B2bua::new(cores::routes_of(self));
        let numbers = self.emergency_numbers();
        let mut routes: Vec<Route> = Vec::new();
        for domain in &self.domains {
            for number in numbers.all() {
                let via = self.emergency_hops(&table, number, domain);
                let known = routes.iter().position(|it| it.domain == *domain && it.via == via);
                let place = known.unwrap_or(routes.len());
                if known.is_none() {
                    let defect = self.defect_of(&via).filter(|_| is_expected);
                    routes.push(Route {
                        domain: domain.clone(),
                        applications: applications.clone(),
                        is_lost: is_expected && via.is_empty() || defect.is_some(),
                        defect,
                        via,
                        ..Route::default()
                    });
                }
                let route = &mut routes[place];
                route.numbers.push(number.clone());
                route.fails_drill |= route.is_lost && !numbers.further.contains(number);
                route.fails = route.fails_drill && self.has_way_out();
                route.needs_fallback |=
                    self.tenant.is_some() && self.own_hops(&table, number, domain).is_empty();
                if let Some(national) = table.config().emergency_aliases.get(number) {
                    route.leave_as.insert(number.clone(), national.clone());
                }
            }
        }
        routes
    }

    /// What an emergency call of a user in this domain tries, in order.
    pub(crate) fn emergency_hops(&self, table: &B2bua, number: &str, domain: &str) -> Vec<String> {
        let own = self.own_hops(table, number, domain);
        if own.is_empty() { table.config().emergency_fallback.clone() } else { own }
    }

    /// The next hops that the office's own routes give an emergency call: an address, then trunks.
    fn own_hops(&self, table: &B2bua, number: &str, domain: &str) -> Vec<String> {
        let Some(b2bua) = &self.b2bua else { return Vec::new() };
        let place = table.place_of(&Uri::sip(Some(number), domain, None));
        let hop = b2bua.routes.get(place).map(|route| &route.next_hop).or(b2bua.next_hop.as_ref());
        let mut hops = hop.map(|hop| hop.texts().to_vec()).unwrap_or_default();
        hops.retain(|name| name != NOWHERE && self.trunk(name).is_none());
        let may_carry = |name: &str| self.trunk(name).is_some_and(Trunk::carries_emergency_calls);
        let mut choice = table.config().emergency_choice(place, may_carry);
        put_foreign_trunks_last(&mut choice, |name| self.is_abroad(name));
        hops.extend(choice.listed.into_iter().map(|trunk| trunk.name));
        hops.extend(choice.spare);
        hops
    }

    /// What is wrong with a tenant's emergency calls that leave by these hops.
    fn defect_of(&self, via: &[String]) -> Option<&'static str> {
        let tenant = self.tenant.as_ref().filter(|_| !via.is_empty())?;
        let is_shared = |hop: &String| self.trunk(hop).is_some_and(|trunk| trunk.shared);
        if via.iter().all(|hop| self.is_abroad(hop)) {
            Some(WRONG_COUNTRY)
        } else if tenant.shown_number().is_none() && via.iter().all(is_shared) {
            Some(NO_NUMBER)
        } else {
            None
        }
    }

    fn is_abroad(&self, hop: &str) -> bool {
        self.trunk(hop).is_some_and(|trunk| trunk.is_abroad_for(self.plan, self.file.plan))
    }

    /// The shared trunks that take a tenant's emergency calls if its routes do not. The tenant has
    /// to be in the operator's country and have a number there, or help would go to another place.
    pub(crate) fn emergency_fallback(&self) -> Vec<String> {
        let Some(tenant) = &self.tenant else { return Vec::new() };
        if !self.plan.has_country() || self.plan.code() != self.file.plan.code() {
            return Vec::new();
        }
        let country = format!("+{}", self.plan.code());
        let shown = tenant.number.as_ref().map_or(&tenant.numbers[..], std::slice::from_ref);
        if !shown.iter().any(|number| number.starts_with(&country)) {
            return Vec::new();
        }
        let is_foreign = |number: &String| number.starts_with('+') && !number.starts_with(&country);
        let stored = self.stored_trunks.iter().flat_map(|all| all.values()).map(Arc::as_ref);
        let mut names = Vec::new();
        for trunk in self.file.trunk.iter().chain(stored) {
            if trunk.shared
                && trunk.carries_emergency_calls()
                && !trunk.number.as_ref().is_some_and(is_foreign)
                && names.len() < FALLBACK_MAX
            {
                names.push(trunk.name.clone());
            }
        }
        names
    }
}
