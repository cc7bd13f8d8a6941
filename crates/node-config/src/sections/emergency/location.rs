//! `[[admission.location]]` and a tenant's `location`: the number that an emergency call shows, and
//! the service that is told of the call.

use admission::{Name, Network};
use applications::ring::EmergencyNotice;
use serde::Deserialize;
use telephone::Number;

use crate::Office;
use crate::check::Findings;

/// One place from which emergency calls are made.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Location {
    /// What a notice calls it, such as `"Berlin, 2nd floor"`.
    pub name: String,
    /// The public number that its emergency calls show. Your carrier has its street address.
    pub number: String,
    /// The names of the users who sit there.
    #[serde(default)]
    pub users: Vec<String>,
    /// The addresses or networks from which its phones reach Rehome. They count before `users`. A
    /// location with neither key is that of all other callers.
    #[serde(default)]
    pub networks: Vec<String>,
}

impl Location {
    /// The number with its `+`, if it is one that the office may show.
    fn number_in(&self, office: &Office<'_>) -> Option<String> {
        let number = Number::typed(&self.number, office.plan).ok().filter(Number::is_public)?;
        let number = number.canonical().into_owned();
        let is_own = (office.tenant.as_ref())
            .is_none_or(|tenant| tenant.numbers.iter().any(|block| number.starts_with(block)));
        (is_own && !number.contains(['*', '#'])).then_some(number)
    }

    fn is_default(&self) -> bool {
        self.users.is_empty() && self.networks.is_empty()
    }
}

fn user_in(office: &Office<'_>, text: &str) -> Option<Name> {
    let text = telephone::trim(text);
    let (name, domain) = text.rsplit_once('@').unwrap_or((text, office.domains.first()?));
    let domain = office.domains.iter().find(|own| own.eq_ignore_ascii_case(domain))?;
    Some(Name { name: name.into(), domain: domain.clone() })
}

impl Office<'_> {
    fn locations(&self) -> &[Location] {
        match &self.tenant {
            Some(tenant) => &tenant.location,
            None => self.file.admission.as_ref().map_or(&[], |section| &section.location),
        }
    }

    fn own_emergency_notify(&self) -> Option<&String> {
        match &self.tenant {
            Some(tenant) => tenant.emergency_notify.as_ref(),
            None => self.file.admission.as_ref()?.emergency_notify.as_ref(),
        }
    }
}

/// The locations for the admission stage. One with a mistake is left out.
pub(crate) fn resolved(office: &Office<'_>) -> Vec<admission::Location> {
    let resolve = |location: &Location| {
        Some(admission::Location {
            number: location.number_in(office)?,
            users: location.users.iter().map(|it| user_in(office, it)).collect::<Option<_>>()?,
            networks: location.networks.iter().map(|it| it.parse().ok()).collect::<Option<_>>()?,
        })
    };
    office.locations().iter().filter_map(resolve).collect()
}

/// Who is told of the office's emergency calls.
pub(crate) fn notice(office: &Office<'_>) -> Option<EmergencyNotice> {
    let of_operator = || office.file.admission.as_ref()?.emergency_notify.as_ref();
    let service = office.own_emergency_notify().or_else(of_operator)?.clone();
    let named = |it: &Location| Some((it.number_in(office)?, it.name.clone()));
    Some(EmergencyNotice {
        service,
        locations: office.locations().iter().filter_map(named).collect(),
    })
}

pub(crate) fn check(office: &Office<'_>, findings: &mut Findings<'_>) {
    if let Some(name) = office.own_emergency_notify() {
        let path = ["admission", "emergency_notify"];
        if !office.file.service.contains_key(name) {
            let remedy = format!("add [service.{name}] with the `url` that is to be told");
            findings.mistake(&path, format!("there is no service `{name}`"), &remedy);
        } else if office.file.users.is_none() {
            let what = "only an office with users tells of emergency calls".into();
            findings.mistake(&path, what, "add [users] and [registrar], or remove the key");
        }
    }
    let all = office.locations();
    for (index, location) in all.iter().enumerate() {
        let mut wrong = |key: &str, what: String, remedy: &str| {
            findings.mistake(&["admission", "location", &index.to_string(), key], what, remedy);
        };
        check_one(office, location, &all[..index], &mut wrong);
    }
}

/// `wrong` gets key, mistake and remedy.
fn check_one(
    office: &Office<'_>,
    location: &Location,
    earlier: &[Location],
    wrong: &mut impl FnMut(&str, String, &str),
) {
    let number = location.number_in(office);
    if number.is_none() {
        let what = format!("{:?} is no public number of this office", location.number);
        wrong("number", what, "write it like \"+4930123456\"; a tenant needs it in its `numbers`");
    } else if let Some(other) = earlier.iter().find(|it| it.number_in(office) == number) {
        let what = format!("{:?} has this number too", other.name);
        wrong("number", what, "give each location its own number, or make one of the two");
    }
    if location.is_default() && earlier.iter().any(Location::is_default) {
        let what = "two locations are for all other callers".into();
        wrong("name", what, "give this one `users` or `networks`");
    }
    for text in &location.users {
        let user = user_in(office, text);
        let has_user = |it: &&Location| it.users.iter().any(|it| user_in(office, it) == user);
        if user.as_ref().is_none_or(|user| is_nobody(office, user)) {
            wrong(
                "users",
                format!("{text:?} is no user of this office"),
                "write the user's `name`",
            );
        } else if let Some(other) = earlier.iter().find(has_user) {
            wrong("users", format!("{text:?} is in {:?} too", other.name), "list each user once");
        }
    }
    for text in &location.networks {
        let has_all_of_it = |it: &Location| it.users.is_empty() && it.networks.contains(text);
        if text.parse::<Network>().is_err() {
            let remedy = "write it like \"192.0.2.7\" or \"192.0.2.0/28\"";
            wrong("networks", format!("{text:?} is no address or network"), remedy);
        } else if location.users.is_empty() && earlier.iter().any(has_all_of_it) {
            let what = format!("two locations have {text}");
            wrong("networks", what, "tell them apart by `users`");
        }
    }
}

/// Only a file that lists all users itself shows that a name is misspelt.
fn is_nobody(office: &Office<'_>, user: &Name) -> bool {
    let listed = office.listed_users();
    let are_all = office.file.member.is_none()
        && office.file.users.as_ref().is_some_and(|it| it.file.is_none() && it.url.is_none());
    are_all && !listed.is_empty() && listed.iter().all(|it| it.name != user.name)
}
