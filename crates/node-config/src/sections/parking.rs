//! `[[parking]]`: the lots in which users park calls.

use std::collections::BTreeSet;

use applications::parking::{Lot, Parking, SLOTS_MAX};
use office::Kind;
use office::destination::{Destination, Extension, Resolver};

use super::destinations;
use crate::Office;
use crate::check::{Findings, prompts};

/// A longer number would be taken for a public one.
const DIGITS_MAX: usize = 6;

pub(crate) fn application(office: &Office<'_>) -> Parking {
    Parking {
        lots: office.parking.clone(),
        domains: office.domains.clone(),
        music: super::hearing::music(office),
        language: super::hearing::language(office),
        shown: super::notifier::lines(office).map(|lines| lines.shown),
        recordings: super::recording::of_office(office),
    }
}

pub(super) fn extension(lot: &Lot) -> Extension {
    let numbers = lot.numbers().cloned().collect();
    Extension { kind: Kind::Parking, name: lot.number.clone(), numbers, domain: None }
}

pub(super) fn check(office: &Office<'_>, findings: &mut Findings<'_>) {
    if office.parking.is_empty() {
        return;
    }
    if office.file.media.is_none() || office.file.users.is_none() {
        let what = "parking needs a relay for its music, and users who park".into();
        findings.mistake(&["parking", "0"], what, "add [[media.relays]], and [users]");
    }
    let resolver = destinations::resolver(office);
    let repeated = repeated_numbers(&resolver);
    for (index, lot) in office.parking.iter().enumerate() {
        let place = index.to_string();
        let path = |key| ["parking", place.as_str(), key];
        if !(1..=SLOTS_MAX).contains(&lot.slots.len()) {
            let what = format!("the lot has {} slots", lot.slots.len());
            let remedy = format!("name 1 to {SLOTS_MAX}, like [\"71\", \"72\"]");
            findings.mistake(&path("slots"), what, &remedy);
            continue;
        }
        let slots = lot.slots.iter().map(|slot| ("slots", slot));
        for (key, number) in slots.chain([("number", &lot.number)]) {
            if let Some((what, remedy)) = mistake_in_number(number, &resolver, &repeated) {
                findings.mistake(&path(key), what, remedy);
                break;
            }
        }
        if lot.recall_s == 0 {
            let what = "nobody could fetch a call in 0 seconds".into();
            findings.mistake(&path("recall_s"), what, "120 is the default");
        }
        if let Some(text) = &lot.otherwise
            && let Some(remedy) = destinations::lack(office, &resolver, text)
        {
            let what = format!("no caller can be sent to `{text}`");
            findings.mistake(&path("otherwise"), what, &remedy);
        }
        if let Some(sound) = &lot.music {
            prompts::check(office.file, &path("music"), sound, findings);
        }
    }
}

/// The numbers that the office has more than once.
fn repeated_numbers(resolver: &Resolver) -> BTreeSet<&str> {
    let mut seen = BTreeSet::new();
    let mut repeated = BTreeSet::new();
    for number in resolver.extensions().iter().flat_map(|extension| &extension.numbers) {
        if !seen.insert(number) {
            repeated.insert(number.as_str());
        }
    }
    repeated
}

fn mistake_in_number(
    number: &str,
    resolver: &Resolver,
    repeated: &BTreeSet<&str>,
) -> Option<(String, &'static str)> {
    if !(1..=DIGITS_MAX).contains(&number.len()) || !number.bytes().all(|it| it.is_ascii_digit()) {
        return Some((
            format!("{number:?} is no extension"),
            "write 1 to 6 digits; list each slot",
        ));
    }
    if !repeated.contains(number) {
        return None;
    }
    let Destination::Object(kind, name) = resolver.resolve(Destination::Dialled(number), "")?
    else {
        return None;
    };
    let what = match kind {
        Kind::Parking => format!("{number} is used twice"),
        _ => format!("{number} is the number of the {} `{name}`", kind.word()),
    };
    Some((what, "give each its own number"))
}
