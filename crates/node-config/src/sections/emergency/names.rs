//! The emergency numbers of one office, and the warnings about names that collide with them.
//!
//! Deliberately absent: mistakes. Offices that were valid have such names, and have to stay valid.

use std::collections::BTreeMap;

use office::Kind;
use office::destination::Destination;

use super::REMEDY;
use crate::check::Findings;
use crate::offices::Roster;
use crate::sections::tenant::Tenant;
use crate::sections::users::account::Account;
use crate::{Office, Resolved};

/// The emergency numbers of one office, by what becomes of an extension that has one.
#[derive(Clone)]
pub struct Numbers {
    /// Whoever dials one of these reaches the emergency service.
    pub(crate) listed: Vec<String>,
    /// An extension keeps such a number of the country, but `rehome check` refuses that extension.
    pub(crate) reserved: Vec<String>,
    /// An extension keeps such a number of the country, with a warning.
    pub(crate) further: Vec<String>,
}

impl Numbers {
    fn of(country: Option<&String>, listed: Option<&Vec<String>>) -> Self {
        let mut further = Vec::new();
        if listed.is_none()
            && let Some(country) = country
        {
            further.extend(telephone::further_emergency_numbers(country).map(String::from));
        }
        Self {
            listed: listed.cloned().unwrap_or_else(|| admission::Config::default().emergency),
            reserved: super::of_country(country, listed),
            further,
        }
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &String> {
        self.listed.iter().chain(&self.reserved).chain(&self.further)
    }

    /// What the owner of an extension has to know, if that is an emergency number.
    pub fn warning(&self, extension: &str) -> Option<String> {
        let number = self.all().find(|number| *number == extension)?;
        Some(if self.listed.contains(number) {
            format!("whoever dials {number} makes an emergency call: choose another extension")
        } else {
            format!("{number} reaches this extension, and not the emergency service: {REMEDY}")
        })
    }

    /// What the writer of a destination has to know, if that is a plain emergency number.
    pub fn warning_of_destination(&self, text: &str) -> Option<String> {
        let number = self.all().find(|number| *number == text)?;
        Some(format!(
            "callers can be sent to the emergency service while no extension is {number}: for a \
             colleague, write \"user:{number}\""
        ))
    }
}

impl Office<'_> {
    /// The emergency numbers of this office.
    pub fn emergency_numbers(&self) -> Numbers {
        Numbers::of(self.country.as_ref(), self.emergency.as_ref())
    }

    /// Maps foreign emergency numbers to the national one, unless the office lists its own numbers.
    pub(crate) fn emergency_aliases(&self) -> BTreeMap<String, String> {
        let mut aliases = BTreeMap::new();
        if self.emergency.is_some() {
            return aliases;
        }
        let Some(country) = &self.country else { return aliases };
        for dialled in self.emergency_numbers().listed {
            if let Some(national) = telephone::national_emergency_number(country, &dialled) {
                aliases.insert(dialled, national.into());
            }
        }
        aliases
    }
}

/// Finds the emergency numbers of a user's office, which may be the file's or an object.
pub struct NumbersByDomain {
    country: Option<String>,
    listed: Option<Vec<String>>,
    /// The tenants of the file that have a country or a list of their own.
    in_file: BTreeMap<String, Numbers>,
    roster: Roster,
}

impl NumbersByDomain {
    /// Reads the emergency numbers of a configuration. Tenants made by API are looked up at each
    /// use, because they change while the process runs.
    pub fn of(config: &Resolved) -> Self {
        let mut all = Self {
            country: config.country.clone(),
            listed: super::listed(config).cloned(),
            in_file: BTreeMap::new(),
            roster: config.roster.clone(),
        };
        for tenant in &config.tenant {
            if tenant.country.is_some() || tenant.emergency.is_some() {
                all.in_file.insert(tenant.domain.clone(), all.of_tenant(tenant));
            }
        }
        all
    }

    fn of_tenant(&self, tenant: &Tenant) -> Numbers {
        let home = self.country.as_ref();
        let mut listed = tenant.emergency.as_ref();
        if !tenant.is_abroad(home) {
            listed = listed.or(self.listed.as_ref());
        }
        Numbers::of(tenant.country.as_ref().or(home), listed)
    }

    fn in_domain(&self, domain: &str) -> Numbers {
        if let Some(tenant) = self.roster.tenant(domain) {
            return self.of_tenant(&tenant);
        }
        match self.in_file.get(domain) {
            Some(numbers) => numbers.clone(),
            None => Numbers::of(self.country.as_ref(), self.listed.as_ref()),
        }
    }

    /// What is to be told of the user `name@domain`, if an extension or a forward of it is an
    /// emergency number.
    pub fn warning(&self, address: &str, account: &Account) -> Option<String> {
        let (name, domain) = address.rsplit_once('@')?;
        let numbers = self.in_domain(domain);
        let mut aliases = account.numbers.iter().chain(&account.login);
        let what = numbers.warning(name).or_else(|| aliases.find_map(|it| numbers.warning(it)));
        let mut forwards = account.forward.iter();
        let what = what.or_else(|| forwards.find_map(|it| numbers.warning_of_destination(it)))?;
        Some(format!("{address}: {what}"))
    }

    /// Whether a number is an emergency number in the office with this domain.
    pub fn is_emergency(&self, number: &str, domain: &str) -> bool {
        self.in_domain(domain).all().any(|known| known == number)
    }
}

/// Warns of the numbers, members and destinations of an office that are emergency numbers.
pub(crate) fn warn(office: &Office<'_>, findings: &mut Findings<'_>) {
    if office.file.users.is_none() {
        return;
    }
    warn_of_listed_users(office, findings);
    let mut warner = Warner { numbers: office.emergency_numbers(), findings };
    for (index, menu) in office.menu.iter().enumerate() {
        let index = index.to_string();
        warner.of_extensions(&["menu", &index, "number"], &menu.number.0);
        for (key, target) in menu.targets_by_key() {
            warner.of_destinations(&["menu", &index, key], [target]);
        }
    }
    for (index, group) in office.ring_group.iter().enumerate() {
        let index = index.to_string();
        warner.of_extensions(&["ring_group", &index, "number"], &group.number.0);
        warner.of_members(&["ring_group", &index, "members"], &group.members);
        warner.of_destinations(&["ring_group", &index, "otherwise"], &group.otherwise);
    }
    for (index, queue) in office.call_queue.iter().enumerate() {
        let index = index.to_string();
        warner.of_extensions(&["call_queue", &index, "number"], [&queue.number]);
        warner.of_members(&["call_queue", &index, "agents"], &queue.agents);
        warner.of_destinations(&["call_queue", &index, "otherwise"], &queue.otherwise);
    }
    for (index, lot) in office.parking.iter().enumerate() {
        let index = index.to_string();
        warner.of_extensions(&["parking", &index, "number"], lot.numbers());
        warner.of_destinations(&["parking", &index, "otherwise"], &lot.otherwise);
    }
    for (index, room) in office.conference.iter().enumerate() {
        warner.of_extensions(&["conference", &index.to_string(), "number"], [&room.number]);
    }
    if let Some(ring) = &office.ring {
        warner.of_extensions(&["ring", "numbers"], ring.numbers.keys());
        warner.of_destinations(&["ring", "numbers"], ring.numbers.values());
        warner.of_destinations(&["ring", "last"], &ring.last);
    }
}

fn warn_of_listed_users(office: &Office<'_>, findings: &mut Findings<'_>) {
    if office.listed_users().is_empty() {
        return;
    }
    let all = NumbersByDomain::of(office.file);
    for (index, user) in office.listed_users().iter().enumerate() {
        let index = index.to_string();
        let domain = user.domain.as_deref().unwrap_or_default().to_ascii_lowercase();
        let mut warner = Warner { numbers: all.in_domain(&domain), findings };
        warner.of_extensions(&["user", &index, "name"], [&user.name]);
        warner.of_extensions(&["user", &index, "numbers"], &user.numbers);
        warner.of_destinations(&["user", &index, "forward"], &user.forward);
    }
}

struct Warner<'a, 'f> {
    numbers: Numbers,
    findings: &'a mut Findings<'f>,
}

impl Warner<'_, '_> {
    fn of_extensions<'t>(&mut self, path: &[&str], all: impl IntoIterator<Item = &'t String>) {
        for extension in all {
            // Other checks tell of the reserved numbers.
            if !self.numbers.reserved.contains(extension)
                && let Some(what) = self.numbers.warning(extension)
            {
                self.findings.warning(path, &what);
            }
        }
    }

    fn of_members(&mut self, path: &[&str], members: &[String]) {
        for member in members {
            if let Some(Destination::Dialled(name) | Destination::Object(Kind::User, name)) =
                Destination::parse(member)
                && self.numbers.all().any(|number| number == name)
            {
                let what =
                    format!("{name} is an emergency number, but here only a user {name} rings");
                self.findings.warning(path, &what);
            }
        }
    }

    fn of_destinations<'t>(&mut self, path: &[&str], all: impl IntoIterator<Item = &'t String>) {
        for text in all {
            if let Some(what) = self.numbers.warning_of_destination(text) {
                self.findings.warning(path, &what);
            }
        }
    }
}
