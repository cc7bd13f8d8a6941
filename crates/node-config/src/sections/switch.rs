//! The fields of a switch. No file has switches, because phones change them.

use std::collections::BTreeMap;

use applications::ring::{Address, VOICEMAIL};
use applications::switch::lamps::Panel;
use applications::switch::{Code, Codes};
use office::Kind;
use office::destination::{Destination, Extension, FORMS, Resolver};
use office::switch::{FORWARD, PERSONAL, personal};
use serde::Deserialize;

use super::{destinations, feature_codes};
use crate::Office;
use crate::check::Findings;

/// One switch. That of a user is named `FEATURE.USER`, such as `forward.11`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Section {
    /// What `closed_by` calls it.
    pub(crate) name: String,
    /// Whether the switch is on.
    #[serde(default)]
    on: bool,
    /// What users dial to toggle a switch of the office, and what its BLF keys watch, such as
    /// `"*28"`.
    number: Option<String>,
    /// The names of the users who may dial its number. Default: all.
    #[serde(default)]
    users: Vec<String>,
    /// The destination of a switch `forward.USER`.
    to: Option<String>,
    /// When the switch turns itself off, in milliseconds since 1970.
    until_ms: Option<u64>,
}

/// What a host has to do for the switches of one office.
#[derive(Debug, Default)]
pub struct Duties {
    /// The lamps that it publishes.
    pub panel: Panel,
    /// When it turns the next switch off.
    pub until_ms: Option<u64>,
}

impl Section {
    pub(super) fn extension(&self) -> Option<Extension> {
        let numbers = vec![self.number.clone()?];
        Some(Extension { kind: Kind::Switch, name: self.name.clone(), numbers, domain: None })
    }
}

/// The users with these names, which need a domain only if that is not the office's first one.
pub(super) fn users(office: &Office<'_>, names: &[String]) -> Vec<Address> {
    let address = |text: &String| {
        let first = office.domains.first()?.as_str();
        // The members of groups and queues can be written so too.
        let text = text.strip_prefix("user:").unwrap_or(text);
        let (name, domain) = text.split_once('@').unwrap_or((text, first));
        Some(Address { name: name.into(), domain: domain.to_ascii_lowercase() })
    };
    names.iter().filter_map(address).collect()
}

/// All feature codes of an office, and the numbers of its switches.
pub(super) fn dialled(office: &Office<'_>) -> Vec<String> {
    let numbers = office.switch.iter().filter_map(|section| section.number.clone());
    feature_codes::of(office).into_values().map(str::to_owned).chain(numbers).collect()
}

/// The application; `None` if the office has no code.
pub(crate) fn application(office: &Office<'_>) -> Option<Codes> {
    let mut codes = BTreeMap::new();
    for (word, keys) in feature_codes::of(office) {
        if let Some(feature) = PERSONAL.iter().find(|feature| feature.word == word) {
            codes.insert(keys.to_owned(), Code::Toggle(*feature));
        } else if word == feature_codes::FORWARD_OFF {
            codes.insert(keys.to_owned(), Code::Off(FORWARD));
        }
    }
    for section in &office.switch {
        if let Some(number) = &section.number {
            let users = users(office, &section.users);
            codes.insert(number.clone(), Code::Office { switch: section.name.clone(), users });
        }
    }
    if codes.is_empty() {
        return None;
    }
    let mailbox = office.file.voicemail.as_ref().map(|voicemail| voicemail.number.clone());
    Some(Codes { codes, mailbox, ring: super::ring::application(office)? })
}

pub(crate) fn duties(office: &Office<'_>) -> Duties {
    if office.switch.is_empty() {
        return Duties::default();
    }
    Duties {
        panel: application(office).map(|codes| codes.panel()).unwrap_or_default(),
        until_ms: office.switch.iter().filter_map(|section| section.until_ms).min(),
    }
}

pub(super) fn check(office: &Office<'_>, findings: &mut Findings<'_>) {
    if office.switch.is_empty() {
        return;
    }
    let resolver = destinations::resolver(office);
    for (index, section) in office.switch.iter().enumerate() {
        let mut wrong = |key: &str, what: String, remedy: &str| {
            findings.mistake(&["switch", &index.to_string(), key], what, remedy);
        };
        let feature = personal(&section.name).map(|(feature, _)| feature);
        if feature.is_none() && section.name.contains('.') {
            let names: Vec<_> = PERSONAL.iter().map(|it| format!("{}.USER", it.word)).collect();
            let remedy = format!("leave the dot out, or write one of: {}", names.join(", "));
            wrong("", "only the switch of a user has a dot in its name".into(), &remedy);
        }
        if feature.is_some() && (section.number.is_some() || !section.users.is_empty()) {
            let what = "the switch of a user is dialled by its feature code".into();
            wrong("number", what, "remove `number` and `users`");
        } else if let Some(number) = &section.number {
            check_number(office, number, &mut wrong);
        }
        if feature != Some(FORWARD) && section.to.is_some() {
            let what = "only a switch `forward.USER` has a destination".into();
            wrong("to", what, "name this switch in `closed_by` of a schedule or a menu");
        } else if feature == Some(FORWARD) && section.on {
            check_forward(office, &resolver, section.to.as_deref(), &mut wrong);
        }
    }
}

fn check_number(office: &Office<'_>, number: &str, wrong: &mut impl FnMut(&str, String, &str)) {
    let mut codes = feature_codes::of(office).into_values();
    if !feature_codes::is_code(number) {
        wrong("number", format!("`{number}` is no feature code"), feature_codes::REMEDY);
    } else if feature_codes::meets_pickup(office.file, number)
        || codes.any(|code| feature_codes::overlap(code, number))
    {
        let what = format!("`{number}` cannot be told from another feature code");
        wrong("number", what, "choose another, like \"*28\"");
    }
}

fn check_forward(
    office: &Office<'_>,
    resolver: &Resolver,
    to: Option<&str>,
    wrong: &mut impl FnMut(&str, String, &str),
) {
    let Some(to) = to else { return wrong("to", "a forward needs a destination".into(), FORMS) };
    let is_own_box = Destination::parse(to) == Some(Destination::Dialled(VOICEMAIL));
    let remedy = if is_own_box && office.file.voicemail.is_none() {
        Some("add [voicemail]".into())
    } else {
        destinations::lack(office, resolver, to)
    };
    if let Some(remedy) = remedy {
        wrong("to", format!("no call can be forwarded to `{to}`"), &remedy);
    }
}
