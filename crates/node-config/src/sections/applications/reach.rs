//! The keys `numbers` and `tenant`, which lead only some calls to an application.

use std::collections::BTreeMap;

use call::Reach;
use serde::Deserialize;
use telephone::Number;

use super::section::Section;
use super::{Common, Compiled, Entry};
use crate::check::Findings;
use crate::sections::emergency;
use crate::{Office, Resolved};

#[derive(Deserialize)]
struct Numbers {
    numbers: Vec<String>,
}

#[derive(Deserialize)]
struct Tenant {
    tenant: String,
}

/// Moves the two keys from the section into `common`.
pub(super) fn take(
    section: &mut Section<'_>,
    common: &mut Common,
    compiled: &Compiled,
    config: &Resolved,
    findings: &mut Findings<'_>,
) {
    if section.table.get_ref().contains_key("numbers") && !compiled.reads(section, "numbers") {
        common.numbers = section.read::<Numbers>(findings).map(|keys| keys.numbers);
        section.table.get_mut().remove("numbers");
    }
    if section.table.get_ref().contains_key("tenant") && !compiled.reads(section, "tenant") {
        common.tenant = section.read::<Tenant>(findings).map(|keys| keys.tenant.to_lowercase());
        section.table.get_mut().remove("tenant");
    }
    for number in common.numbers.iter().flatten() {
        let is_name = number.starts_with(char::is_alphabetic) && is_plain(number);
        if !is_name && Number::typed(number, config.plan).is_err() {
            let what = format!("`{number}` cannot be dialled");
            let remedy = r#"write for example `numbers = ["600", "+493012345"]`"#;
            findings.mistake(&section.path("numbers"), what, remedy);
        } else if common.takes_emergency_calls != Some(true)
            && emergency::is_number_in(config, common.tenant.as_deref(), number)
        {
            let what = format!("{number} is an emergency number");
            findings.mistake(&section.path("numbers"), what, emergency::REMEDY);
        }
    }
    if let Some(tenant) = &common.tenant {
        let mut own = config.registrar.iter().flat_map(|registrar| registrar.resolved().domains);
        if !is_plain(tenant) || config.users.is_none() || own.any(|domain| domain == *tenant) {
            let what = format!("`{tenant}` cannot be the domain of a tenant here");
            let remedy = "write a tenant's domain, or leave the key out for your own domains";
            findings.mistake(&section.path("tenant"), what, remedy);
        }
    }
    if common.numbers.is_some() || common.tenant.is_some() {
        common.takes_emergency_calls.get_or_insert(false);
    }
}

fn is_plain(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_.".contains(&it))
}

fn belongs_to(entry: &Entry, office: &Office<'_>) -> bool {
    entry.common.tenant.as_deref() == office.tenant_domain()
}

/// The numbers that applications have in an office.
pub(crate) fn numbers_in<'a>(office: &'a Office<'a>) -> impl Iterator<Item = &'a String> {
    let entries = office.file.installed.0.iter();
    let own = entries.filter(move |entry| !entry.is_retired && belongs_to(entry, office));
    own.flat_map(|entry| entry.common.numbers.iter().flatten())
}

/// Which calls of an office each application gets that has one of the two keys.
pub(crate) fn of(office: &Office<'_>) -> BTreeMap<String, Reach> {
    let mut reaches = BTreeMap::new();
    for entry in &office.file.installed.0 {
        let Common { numbers, tenant, .. } = &entry.common;
        if numbers.is_none() && tenant.is_none() {
            continue;
        }
        let numbers = if belongs_to(entry, office) { numbers.clone() } else { Some(Vec::new()) };
        reaches.insert(
            entry.name.clone(),
            Reach { numbers, plan: office.plan, tenant: tenant.clone() },
        );
    }
    reaches
}
