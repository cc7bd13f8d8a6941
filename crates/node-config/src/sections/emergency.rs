//! What a file comes to for emergency calls: the numbers that follow from `country`, the extensions
//! that are in their way, and the applications that get such calls.

pub mod location;
pub mod names;
pub mod routes;

use std::collections::{BTreeMap, BTreeSet};

use telephone::Number;

use super::applications::Entry;
use super::users::Users;
use super::users::account::Account;
use super::users::domains::Domains;
use crate::Office;
use crate::Resolved;
use crate::check::Findings;

/// What an operator can do about an extension that has an emergency number.
pub const REMEDY: &str =
    "give it another number, or list your emergency numbers in `admission.emergency`";

/// The emergency numbers that `country` adds to the default ones, and where they count.
#[derive(Clone, Debug, Default)]
pub struct CountryNumbers {
    numbers: Vec<String>,
    /// The tenants that have other ones, by their domains.
    of_tenants: BTreeMap<String, Vec<String>>,
    of_anybody: BTreeSet<String>,
}

impl CountryNumbers {
    /// Those of a configuration. It has none if it lists its numbers itself.
    pub fn of(config: &Resolved) -> Self {
        let numbers = of_country(config.country.as_ref(), listed(config));
        let mut of_tenants = BTreeMap::new();
        for tenant in &config.tenant {
            if tenant.emergency.is_some() || tenant.is_abroad(config.country.as_ref()) {
                let own = of_country(tenant.country.as_ref(), tenant.emergency.as_ref());
                of_tenants.insert(tenant.domain.clone(), own);
            }
        }
        Self {
            of_anybody: of_tenants.values().flatten().chain(&numbers).cloned().collect(),
            numbers,
            of_tenants,
        }
    }

    /// The numbers for the users of one office.
    pub fn of_office(office: &Office<'_>) -> Self {
        let numbers = of_country(office.country.as_ref(), office.emergency.as_ref());
        Self { of_anybody: numbers.iter().cloned().collect(), numbers, of_tenants: BTreeMap::new() }
    }

    /// The numbers of all offices, as they are dialled.
    pub fn all(&self) -> &BTreeSet<String> {
        &self.of_anybody
    }

    fn in_domain(&self, domain: &str) -> &[String] {
        self.of_tenants.get(domain).unwrap_or(&self.numbers)
    }

    /// Says what is wrong if `alias`, an address by which `owner` is dialled, hides a number.
    pub fn hidden_by_alias(&self, alias: &str, owner: &str) -> Option<String> {
        let (name, domain) = alias.rsplit_once('@')?;
        let hides = self.in_domain(domain).iter().any(|it| it == name);
        hides.then(|| hidden(name, &format!("the user {owner}")))
    }

    /// Says what is wrong if the name, the login name or an extension of a user hides a number.
    pub fn hidden_by_user(&self, address: &str, account: &Account) -> Option<String> {
        let mut aliases = account.aliases(address).chain([address.to_owned()]);
        aliases.find_map(|alias| self.hidden_by_alias(&alias, address))
    }

    /// Why this user is refused, with the remedy.
    pub fn refusal(&self, address: &str, account: &Account) -> Option<String> {
        Some(format!("{}: {REMEDY}", self.hidden_by_user(address, account)?))
    }
}

fn hidden(number: &str, owner: &str) -> String {
    format!("{number} reaches {owner}, and not the emergency service")
}

fn listed(config: &Resolved) -> Option<&Vec<String>> {
    config.admission.as_ref()?.emergency.as_ref()
}

fn all_of_country(country: Option<&String>) -> impl Iterator<Item = String> {
    country.into_iter().flat_map(|it| telephone::emergency_numbers(it)).map(String::from)
}

/// The numbers that count beside 112 and 911, unless an office has its own list.
fn of_country(country: Option<&String>, listed: Option<&Vec<String>>) -> Vec<String> {
    if listed.is_some() {
        return Vec::new();
    }
    let usual = admission::Config::default().emergency;
    all_of_country(country).filter(|number| !usual.contains(number)).collect()
}

/// Whether a number calls for help in the office of a tenant, or else in the operator's.
pub(super) fn is_number_in(config: &Resolved, tenant: Option<&str>, number: &str) -> bool {
    let usual = listed(config).cloned().unwrap_or(admission::Config::default().emergency);
    let countries = CountryNumbers::of(config);
    let mut all = usual.iter().chain(countries.in_domain(tenant.unwrap_or_default()));
    all.any(|it| Number::is_same(it, number, config.plan))
}

/// An extension that has an emergency number of the country.
pub struct Collision {
    /// Where the file has the extension, with dots between the words.
    key: String,
    /// What is wrong.
    pub what: String,
}

/// The collisions of menus, rooms, queues and other numbers that are no users.
pub fn collisions_of_applications(config: &Resolved) -> Vec<Collision> {
    let all = CountryNumbers::of(config);
    let mut found = Vec::new();
    let mut look = |numbers: &[String], key: &str, owner: &str, extension: &str| {
        if let Some(number) = numbers.iter().find(|it| Number::is_same(it, extension, config.plan))
        {
            found.push(Collision { key: key.into(), what: hidden(number, owner) });
        }
    };
    for (key, extension) in super::admission::internal_numbers(&config.office()) {
        look(&all.numbers, key, &format!("an entry of `{key}`"), extension);
    }
    for (index, tenant) in config.tenant.iter().enumerate() {
        let numbers = all.in_domain(&tenant.domain);
        // Every tenant has these extensions of the operator's, whatever its country is.
        if numbers != all.numbers {
            let listed = config.admission.iter().flat_map(|section| &section.internal);
            for extension in listed.chain(config.voicemail.iter().map(|it| &it.number)) {
                let owner = format!("voicemail or `admission.internal` at {}", tenant.domain);
                look(numbers, &format!("tenant.{index}.country"), &owner, extension);
            }
        }
        for (key, extension) in tenant.internal_numbers() {
            let owner = format!("a `{key}` of {}", tenant.domain);
            look(numbers, &format!("tenant.{index}.{key}"), &owner, extension);
        }
    }
    found
}

/// The collisions of all that the file itself names.
fn collisions(config: &Resolved) -> Vec<Collision> {
    let numbers = CountryNumbers::of(config);
    if numbers.all().is_empty() {
        return Vec::new();
    }
    let domains = Domains::of(config);
    let mut found = collisions_of_applications(config);
    for (index, user) in config.user.iter().enumerate() {
        if let Ok((address, account)) = user.clone().account(&domains)
            && let Some(what) = numbers.hidden_by_user(&address, &account)
        {
            found.push(Collision { key: format!("user.{index}"), what });
        }
    }
    found
}

fn collisions_in_file_of_users(config: &Resolved) -> Vec<Collision> {
    let numbers = CountryNumbers::of(config);
    let Some(file) = config.users.as_ref().and_then(Users::own_file) else { return Vec::new() };
    if numbers.all().is_empty() || !config.role.has_engine() {
        return Vec::new();
    }
    // The check of the users tells why a file cannot be read.
    let accounts = file.read(&Domains::of(config)).unwrap_or_default();
    let sorted: BTreeSet<_> = accounts
        .iter()
        .filter_map(|(address, account)| numbers.hidden_by_user(address, account))
        .collect();
    sorted.into_iter().map(|what| Collision { key: "users.file".into(), what }).collect()
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    if !config.role.has_engine() {
        return;
    }
    for Collision { key, what } in collisions(config) {
        let path: Vec<_> = key.split('.').collect();
        findings.flaw(&path, what, REMEDY);
    }
    let office = config.office();
    location::check(&office, findings);
    names::warn(&office, findings);
    warn_of_omissions(config, listed(config), &["admission", "emergency"], findings);
    for (index, tenant) in config.tenant.iter().enumerate() {
        let own = tenant.emergency.as_ref();
        if own != listed(config) && !tenant.is_abroad(config.country.as_ref()) {
            warn_of_omissions(config, own, &["tenant", &index.to_string(), "emergency"], findings);
        }
    }
}

fn warn_of_omissions(
    config: &Resolved,
    list: Option<&Vec<String>>,
    path: &[&str],
    findings: &mut Findings<'_>,
) {
    let Some(list) = list else { return };
    let omitted: Vec<_> =
        all_of_country(config.country.as_ref()).filter(|it| !list.contains(it)).collect();
    if !omitted.is_empty() {
        let what = format!("`emergency` lacks numbers of the country: add {}", omitted.join(", "));
        findings.warning(path, &what);
    }
}

/// Finds what only `rehome check` tells, and what keeps no process from starting.
pub(crate) fn examine(config: &Resolved, findings: &mut Findings<'_>) {
    for Collision { what, .. } in collisions_in_file_of_users(config) {
        findings.flaw(&["users", "file"], what, REMEDY);
    }
    for entry in takers_of_calls(config) {
        let why =
            if entry.common.takes_emergency_calls == Some(true) || entry.common.numbers.is_some() {
                continue;
            } else if entry.kind.deployed().is_none() {
                "a servlet takes the place of the routes"
            } else if !super::admission::is_configured(config) {
                "only a file with [admission] tells them from other calls"
            } else {
                continue;
            };
        let what = format!(
            "`{}` can swallow emergency calls, because {why}: if it handles them, say so with \
             `takes_emergency_calls = true`",
            entry.name
        );
        findings.warning(&["application", &entry.name], &what);
    }
}

/// The operator's applications that hear a call begin.
fn takers_of_calls(config: &Resolved) -> impl Iterator<Item = &Entry> {
    config.installed.0.iter().filter(|entry| entry.hears_calls() && !entry.is_retired)
}

/// The names of the applications that emergency calls pass by.
pub(crate) fn skipped_applications(config: &Resolved) -> BTreeSet<String> {
    takers_of_calls(config)
        .filter(|entry| entry.common.takes_emergency_calls != Some(true))
        .map(|entry| entry.name.clone())
        .collect()
}

#[cfg(test)]
mod tests;
