//! The destinations and sounds that a tenant may choose: when it writes them, and in each call.

use std::collections::{BTreeMap, BTreeSet};

use office::destination::{self, Destination, tidy_target};
use office::{Address, Kind, Mistake, Office as Stored, Proposal, Step};
use telephone::Number;

use super::Built;
use super::fields::SOUNDS;
use crate::Office;
use crate::sections::admission;

/// Judges the destinations of a tenant by what its users may dial now, and returns the warnings.
/// Only those that the tenant has chosen are withdrawn.
pub(super) fn withdraw(office: &mut Office<'_>, stored: &Stored) -> Vec<Mistake> {
    let mut warnings = Vec::new();
    let Some(tenant) = &office.tenant else { return warnings };
    let rules = std::cell::LazyCell::new(|| admission::resolved(office));
    let mut withdrawn = BTreeSet::new();
    for ((kind, name), object) in &stored.objects {
        if matches!(kind, Kind::Switch | Kind::Trunk) {
            continue;
        }
        for (field, text) in destination::all_in(&object.fields) {
            let dialled = text.strip_prefix("tel:").unwrap_or(text);
            let Ok(number) = Number::typed(dialled, office.plan) else { continue };
            let is_chosen = object.chosen_by_tenant.contains(text);
            let canonical = number.canonical().into_owned();
            let is_outside = number.is_public()
                && !tenant.numbers.iter().any(|block| canonical.starts_with(block));
            let is_allowed = |rules| may_dial(rules, number.keys(), &stored.tenant);
            if !is_chosen && !is_outside || rules.as_ref().is_none_or(is_allowed) {
                continue;
            }
            let what = if is_chosen {
                withdrawn.insert(canonical);
                format!("no call reaches {text} from here, because the users may not dial it")
            } else {
                format!("the users may not dial {text}, but from here only a bar with `!` stops it")
            };
            let address = Address::new(&stored.tenant, *kind, name);
            warnings.push(Mistake::new(&address, field, what, ""));
        }
    }
    drop(rules);
    office.withdrawn = Vec::from_iter(withdrawn);
    warnings
}

fn may_dial(rules: &::admission::Config, number: &str, domain: &str) -> bool {
    Destination::Dialled(number).uri(domain).parse().is_ok_and(|uri| rules.may_dial(&[], &uri))
}

/// The mistakes of all steps that a tenant's token may not take. `built` has their offices.
pub(super) fn steps_beyond_rights(
    proposal: &Proposal,
    built: &BTreeMap<String, Built<'_>>,
) -> Vec<Mistake> {
    let mut mistakes = Vec::new();
    for (tenant, built) in built {
        let Some(rules) = built.office.as_ref().and_then(admission::resolved) else { continue };
        for step in proposal.steps.iter().filter(|step| step.address.tenant == *tenant) {
            mistakes.extend(beyond_rights(step, &rules));
        }
    }
    mistakes
}

/// What a tenant's token may not write. A menu calls without the bars of a user, and other sounds
/// than prompts are the operator's files and servers, or the voicemail of other tenants.
fn beyond_rights(step: &Step, rules: &::admission::Config) -> Option<Mistake> {
    let is_own_sound = |sound: &str| {
        sound.is_empty() || ["prompt:", "tone:"].iter().any(|it| sound.starts_with(it))
    };
    let may_reach = |text: &str| match Destination::parse(text) {
        Some(Destination::Object(..)) => true,
        Some(Destination::Mailbox(user)) => !user.contains('@'),
        Some(Destination::Dialled("hang_up")) => {
            !matches!(step.address.kind, Kind::Queue | Kind::Group | Kind::Parking)
        }
        Some(Destination::Dialled(number)) => may_dial(rules, number, &step.address.tenant),
        Some(
            Destination::Address(_) | Destination::Trunk { .. } | Destination::Application { .. },
        )
        | None => false,
    };
    // Each call through a forward is checked against the rights of its user.
    let is_forward = step.address.kind == Kind::Switch;
    for (field, value) in &step.after.as_ref()?.fields {
        let old = step.before.as_ref().and_then(|object| object.fields.get(field));
        let known = BTreeSet::from_iter(old.map(destination::texts).unwrap_or_default());
        for text in destination::texts(value).into_iter().filter(|text| !known.contains(text)) {
            let mut target = text.clone();
            tidy_target(&mut target);
            let remedy = if SOUNDS.contains(&field.as_str()) && !is_own_sound(text) {
                "upload a prompt, and write \"prompt:NAME\""
            } else if Destination::parse(&target).is_some_and(Destination::is_operators_choice) {
                "ask the operator, who chooses trunks and applications"
            } else if destination::FIELDS.contains(&field.as_str())
                && !is_forward
                && !may_reach(&target)
            {
                "name its kind, like \"user:11\", or a number that all users may dial"
            } else {
                continue;
            };
            let what = format!("the token of a tenant cannot write `{text}` here");
            return Some(Mistake::new(&step.address, field, what, remedy));
        }
    }
    None
}
