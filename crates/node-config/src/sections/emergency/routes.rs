//! Follows each emergency number of each office through its routes, without dialling it.
//!
//! Deliberately absent: whether a trunk answers, which the drill asks the running sites.

use serde::Serialize;
use sip_message::Uri;

use crate::Office;
use crate::offices::{Catalog, NOWHERE};
use crate::sections::edition::Rule;
use crate::sections::{admission, country};

/// What an operator can do about an emergency number without a route.
pub(crate) const REMEDY: &str =
    "add a route to a trunk that carries it, or list others in `admission.emergency`";

/// `rehome check` prints so many routes; with `--json` it has all.
const LINES_MAX: usize = 20;

/// The way of some emergency numbers of one office.
#[derive(Clone, Debug, Serialize)]
pub struct Route {
    /// The domain of the callers.
    pub domain: String,
    /// The numbers, as they are dialled.
    pub numbers: Vec<String>,
    /// The operator's applications that get the call first, and may keep it.
    pub applications: Vec<String>,
    /// The trunks and next hops, in the order in which they are tried.
    pub via: Vec<String>,
    /// Other calls leave the office but these do not, and the edition does not let that pass.
    pub fails: bool,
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
            format!("{text}have no route: {REMEDY}")
        } else {
            format!("{text}leave by {}", self.via.join(", then "))
        }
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
        let Some(rules) = admission::resolved(self) else { return Vec::new() };
        let skipped = super::skipped_applications(self.file);
        let takers = super::takers_of_calls(self.file)
            .filter(|it| it.kind.deployed().is_none() || !skipped.contains(&it.name));
        let applications: Vec<_> = takers.map(|entry| entry.name.clone()).collect();
        let needs_route = self.has_way_out()
            && applications.is_empty()
            && self.file.follows(Rule::EmergencyNeedsRoute);
        let mut routes: Vec<Route> = Vec::new();
        for domain in &rules.domains {
            for number in rules.emergency_numbers() {
                let via = self.emergency_hops(number, domain);
                match routes.iter_mut().find(|it| it.domain == *domain && it.via == via) {
                    Some(route) => route.numbers.push(number.clone()),
                    None => routes.push(Route {
                        domain: domain.clone(),
                        numbers: vec![number.clone()],
                        applications: applications.clone(),
                        fails: needs_route && via.is_empty(),
                        via,
                    }),
                }
            }
        }
        routes
    }

    /// What an emergency call of a user in this domain tries, in order.
    pub(crate) fn emergency_hops(&self, number: &str, domain: &str) -> Vec<String> {
        let Some(b2bua) = &self.b2bua else { return Vec::new() };
        let place = country::table(self).find(&Uri::sip(Some(number), domain, None));
        let hop = place.map(|place| &b2bua.routes[place].next_hop).or(b2bua.next_hop.as_ref());
        let named = hop.iter().flat_map(|hop| hop.texts());
        let addresses = named.filter(|name| *name != NOWHERE && self.trunk(name).is_none());
        addresses.cloned().chain(self.emergency_trunks(number, domain)).collect()
    }
}
