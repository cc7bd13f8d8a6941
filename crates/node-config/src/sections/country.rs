//! The key `country`, and the one place where the telephone numbers of a file are read.
//!
//! It runs before the other checks and leaves each number as its keys, so no section has to know
//! how people write them. What a released version accepted gets a warning at worst, so that an
//! upgrade stops no process from starting.

use std::collections::BTreeMap;

use applications::b2bua::{Match, Table};
use telephone::{Number, NumberError, Plan};

use super::b2bua::Route;
use super::trunk::Trunk;
pub(crate) use office::destination::tidy_target;

use crate::Office;
use crate::Resolved;
use crate::check::Findings;

pub(crate) fn read(config: &mut Resolved, findings: &mut Findings<'_>) {
    config.plan = plan(config, findings);
    let mut reader = Reader { plan: config.plan, findings };
    reader.of_admission(config);
    if !config.role.has_engine() {
        return;
    }
    reader.of_trunks(config);
    if let Some(voicemail) = &mut config.voicemail {
        reader.whole(&["voicemail", "number"], &mut voicemail.number);
    }
    let mut office = config.office();
    reader.of_applications(&mut office);
    reader.of_routes(&mut office);
    let Office { b2bua, ring, menu, ring_group, call_queue, parking, conference, .. } = office;
    config.b2bua = b2bua;
    config.ring = ring;
    config.menu = menu;
    config.ring_group = ring_group;
    config.call_queue = call_queue;
    config.conference = conference;
    config.parking = parking;
}

/// Reads the numbers of a tenant, or of an office that has objects.
pub(super) fn read_office(office: &mut Office<'_>, findings: &mut Findings<'_>) {
    let mut reader = Reader { plan: office.plan, findings };
    for (index, text) in office.emergency.iter_mut().flatten().enumerate() {
        reader.whole(&["admission", "emergency", &index.to_string()], text);
    }
    reader.destinations(&["users", "home_prefixes"], &mut office.home_prefixes);
    reader.of_applications(office);
    reader.of_routes(office);
}

/// Reads a list of destinations that is not among the keys of [`Resolved`].
pub(super) fn read_destinations(
    path: &[&str],
    list: &mut [String],
    plan: Plan,
    findings: &mut Findings<'_>,
) {
    Reader { plan, findings }.destinations(path, list);
}

/// Reads the numbers of a trunk that is an object.
pub(super) fn read_trunk(trunk: &mut Trunk, plan: Plan, findings: &mut Findings<'_>) {
    Reader { plan, findings }.of_trunk("0", trunk);
}

fn plan(config: &Resolved, findings: &mut Findings<'_>) -> Plan {
    let Some(country) = &config.country else { return Plan::default() };
    Plan::of(country).unwrap_or_else(|| {
        let what = format!("the dialling plan of {country:?} is not known");
        findings.mistake(&["country"], what, "write two letters of ISO 3166-1, like \"DE\"");
        Plan::default()
    })
}

/// Why a text that begins like a public number is none.
pub(super) fn why_no_number(text: &str) -> Option<NumberError> {
    let is_meant = text.starts_with(['+', '0', '(']) && !text.contains('@');
    Number::typed(text, Plan::default()).err().filter(|_| is_meant)
}

/// The warning for a prefix like `030*`. It is not read as `030`, because some carriers have
/// technical prefixes that end with this key.
pub(super) fn wildcard_warning(prefix: &str) -> Option<String> {
    let digits = telephone::trim(prefix).strip_suffix('*')?;
    digits.starts_with(|it: char| it.is_ascii_digit()).then(|| {
        format!("the `*` of {prefix:?} has to be dialled: write {digits:?} for all such numbers")
    })
}

/// The routing table of an office. A route without a condition matches nothing.
pub(super) fn table(office: &Office<'_>) -> Table {
    let condition = |route: &Route| match &route.user_prefix {
        Some(prefix) => Match::prefix(prefix),
        None => Match::Domain(route.domain.clone().unwrap_or_default()),
    };
    Table::new(office.b2bua.iter().flat_map(|it| &it.routes).map(condition), office.plan)
}

struct Reader<'a, 'f> {
    plan: Plan,
    findings: &'a mut Findings<'f>,
}

impl Reader<'_, '_> {
    fn of_admission(&mut self, config: &mut Resolved) {
        if let Some(section) = &mut config.admission {
            let emergency = section.emergency.as_deref_mut().unwrap_or_default();
            let lists = [("emergency", emergency), ("internal", &mut section.internal[..])];
            for (key, list) in lists {
                for (index, text) in list.iter_mut().enumerate() {
                    self.whole(&["admission", key, &index.to_string()], text);
                }
            }
        }
        if let Some(users) = &mut config.users {
            self.destinations(&["users", "home_prefixes"], &mut users.home_prefixes);
        }
        for (index, peer) in config.peer.iter_mut().enumerate() {
            let dial = peer.dial.as_deref_mut().unwrap_or_default();
            self.destinations(&["peer", &index.to_string(), "dial"], dial);
        }
        config.user.iter_mut().for_each(super::users::User::tidy_numbers);
    }

    fn of_trunk(&mut self, index: &str, trunk: &mut Trunk) {
        trunk.read_blocks(self.plan);
        let dial = trunk.dial.as_deref_mut().unwrap_or_default();
        self.destinations(&["trunk", index, "dial"], dial);
        if let Some(number) = &mut trunk.number {
            self.whole(&["trunk", index, "number"], number);
        }
        for (user, number) in &mut trunk.numbers {
            self.whole(&["trunk", index, "numbers", user], number);
        }
    }

    fn of_trunks(&mut self, config: &mut Resolved) {
        for (index, trunk) in config.trunk.iter_mut().enumerate() {
            self.of_trunk(&index.to_string(), trunk);
        }
        let sign = config.stir_shaken.iter_mut().flat_map(|section| &mut section.sign);
        for text in sign.flat_map(|sign| sign.customers.values_mut()).flatten() {
            if let Ok(prefix) = Number::prefix(text, self.plan) {
                *text = prefix.canonical().into_owned();
            }
        }
    }

    fn of_applications(&mut self, office: &mut Office<'_>) {
        let mut seen = BTreeMap::new();
        for (index, menu) in office.menu.iter_mut().enumerate() {
            menu.targets().for_each(tidy_target);
            for number in &mut menu.number.0 {
                self.called(&["menu", &index.to_string(), "number"], number, &mut seen);
            }
        }
        for (index, group) in office.ring_group.iter_mut().enumerate() {
            group.members.iter_mut().chain(&mut group.otherwise).for_each(tidy_target);
            for number in &mut group.number.0 {
                self.called(&["ring_group", &index.to_string(), "number"], number, &mut seen);
            }
        }
        for (index, room) in office.conference.iter_mut().enumerate() {
            self.called(&["conference", &index.to_string(), "number"], &mut room.number, &mut seen);
        }
        for (index, queue) in office.call_queue.iter_mut().enumerate() {
            self.called(
                &["call_queue", &index.to_string(), "number"],
                &mut queue.number,
                &mut seen,
            );
            queue.agents.iter_mut().chain(&mut queue.otherwise).for_each(tidy_target);
        }
        office.parking.iter_mut().flat_map(|lot| &mut lot.otherwise).for_each(tidy_target);
        let Some(ring) = &mut office.ring else { return };
        ring.last.iter_mut().chain(ring.numbers.values_mut()).for_each(tidy_target);
        for written in ring.numbers.keys().cloned().collect::<Vec<_>>() {
            let mut tidy = written.clone();
            self.called(&["ring", "numbers", &written], &mut tidy, &mut seen);
            // A trunk shows this number as the caller's, if it is international.
            let key = match Number::typed(&tidy, self.plan) {
                Ok(number) if self.plan.has_country() => number.canonical().into_owned(),
                Ok(number) => number.keys().into(),
                Err(_) => tidy.clone(),
            };
            if !ring.numbers.contains_key(&key)
                && let Some(target) = ring.numbers.remove(&written)
            {
                ring.numbers.insert(key, target);
            }
        }
    }

    fn of_routes(&mut self, office: &mut Office<'_>) {
        for route in office.b2bua.iter_mut().flat_map(|b2bua| &mut b2bua.routes) {
            for text in route.user_prefix.iter_mut().chain(&mut route.domain) {
                // A prefix of blanks must not become the empty one, which takes every call.
                if !telephone::trim(text).is_empty() {
                    *text = telephone::trim(text).into();
                }
            }
        }
        let Some(b2bua) = &office.b2bua else { return };
        let table = table(office);
        let written = |route: &Route| route.user_prefix.clone().or(route.domain.clone());
        for (place, route) in b2bua.routes.iter().enumerate() {
            let Some(text) = written(route) else { continue };
            let what = if let Some(earlier) = table.shadowing(place) {
                let wider = written(&b2bua.routes[earlier]).unwrap_or_default();
                Some(format!(
                    "the route for {text:?} is never used, because the one for {wider:?} comes \
                     first: move it up, or remove it"
                ))
            } else if route.user_prefix.is_none() {
                let is_host = sip_message::Host::parse(&text.clone().into()).is_some();
                (!is_host || text.contains('*')).then(|| {
                    format!("the route for {text:?} is never used: write a host, without a port")
                })
            } else if table.is_number(place) {
                wildcard_warning(&text)
            } else {
                pattern_warning(&text)
            };
            if let Some(what) = what {
                self.findings.warning(&["b2bua", "routes", &place.to_string()], &what);
            }
        }
    }

    /// Reads a text that has to be a number.
    fn whole(&mut self, path: &[&str], text: &mut String) {
        match Number::typed(text, self.plan) {
            Ok(number) => *text = number.keys().to_owned(),
            Err(cause) => self.findings.mistake(
                path,
                format!("{text:?} is no number: {cause}"),
                "write one whole number, like \"112\" or \"+49 30 123456\"",
            ),
        }
    }

    /// Reads the number or the name of something that takes calls. `seen` has the spellings of the
    /// earlier ones, by their canonical forms.
    fn called(&mut self, path: &[&str], text: &mut String, seen: &mut BTreeMap<String, String>) {
        if let Ok(number) = Number::typed(text, self.plan) {
            let first = seen.entry(number.canonical().into()).or_insert_with(|| text.clone());
            if first != text {
                let what = format!("{text:?} and {first:?} are the same number: keep one of them");
                self.findings.warning(path, &what);
            }
        }
        tidy_target(text);
        if let Some(cause) = why_no_number(text) {
            let what = format!("{text:?} is taken for a name, and not for a number: {cause}");
            self.findings.warning(path, &what);
        } else if text.starts_with(['+', '0']) && text.ends_with('*') {
            let what = format!("the `*` of {text:?} has to be dialled: list each number");
            self.findings.warning(path, &what);
        }
    }

    fn destinations(&mut self, path: &[&str], list: &mut [String]) {
        for (index, text) in list.iter_mut().enumerate() {
            let index = index.to_string();
            let path = [path, &[&index]].concat();
            match admission::read_destination(text) {
                Ok(plain) => *text = plain,
                Err(cause) => self.findings.mistake(
                    &path,
                    format!("{text:?} is no destination: {cause}"),
                    "write a prefix like \"+49\", a barred one like \"!0900\", a domain like \
                     \"@example.org\", or \"*\" for everything",
                ),
            }
            if let Some(what) = wildcard_warning(text) {
                self.findings.warning(&path, &what);
            }
        }
    }
}

/// The warning for a prefix that is neither a number nor the beginning of a name, such as the
/// patterns `_0900.` and `^\+49` of other servers.
fn pattern_warning(prefix: &str) -> Option<String> {
    let is_name = prefix.is_empty() || prefix.starts_with(char::is_alphabetic);
    let cause = match Number::prefix(prefix, Plan::default()) {
        _ if is_name || prefix.ends_with('-') => return None,
        Ok(_) => "it ends with a separator".to_owned(),
        Err(cause) => cause.to_string(),
    };
    Some(format!("the route for {prefix:?} takes only names that begin so, and no number: {cause}"))
}

#[cfg(test)]
mod tests;
