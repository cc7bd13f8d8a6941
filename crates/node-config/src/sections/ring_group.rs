//! `[[ring_group]]`: users who ring together or in turn.

use std::collections::BTreeSet;
use std::time::Duration;

use applications::group::{Group, Groups, MEMBERS_MAX};
use applications::team::Strategy;
use office::Kind;
use office::destination::{Destination, Extension, Resolver};
use serde::Deserialize;

use super::destinations;
use super::services::Texts;
use crate::Office;
use crate::check::Findings;

/// A call that was handed to the group rings for 180 s in all.
const RING_S_MAX: u32 = 170;

/// One `[[ring_group]]`. Its caller is not answered before a member is, so it needs no relay.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Section {
    /// What the destination `group:NAME` calls the group.
    pub(crate) name: String,
    /// What callers dial: one number or several.
    #[serde(default)]
    pub(super) number: Texts,
    /// Who rings: 1 to 12 users or outside numbers. A user's mailbox does not answer.
    pub(super) members: Vec<String>,
    /// A member with a public number has to press 1, so that no mobile's mailbox takes the call.
    /// Users' forwards to outside numbers are skipped. This needs a relay.
    #[serde(default)]
    confirm: bool,
    /// The members ring at once, or one at a time: from the top of the list, or by who has been
    /// idle longest.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "crate::foreign::Strategy"))]
    strategy: Strategy,
    /// How long a member rings, 1 to 170.
    #[serde(default = "ring_s")]
    ring_s: u32,
    /// The destination of a call that no member takes. Default: the call is refused.
    pub(super) otherwise: Option<String>,
}

fn ring_s() -> u32 {
    20
}

impl Section {
    pub(super) fn extension(&self) -> Extension {
        let numbers = self.number.0.clone();
        Extension { kind: Kind::Group, name: self.name.clone(), numbers, domain: None }
    }

    /// How long it takes until all members have rung.
    fn round_s(&self) -> usize {
        let turns = if self.strategy == Strategy::All { 1 } else { self.members.len() };
        turns * self.ring_s as usize
    }
}

pub(crate) fn application(office: &Office<'_>) -> Groups {
    let uri = |text: &String| Some(Destination::parse(text)?.uri(office.domains.first()?));
    let group = |section: &Section| Group {
        numbers: section.number.0.clone(),
        members: section.members.iter().filter_map(uri).collect(),
        confirms: section.confirm,
        strategy: section.strategy,
        ring: Duration::from_secs(section.ring_s.into()),
        otherwise: section.otherwise.as_ref().and_then(uri),
    };
    let groups = office.ring_group.iter().map(|section| (section.name.clone(), group(section)));
    Groups {
        groups: groups.collect(),
        plan: office.plan,
        language: super::hearing::language(office),
        domain: office.domains.first().cloned().unwrap_or_default(),
        switches: office.switches.clone(),
    }
}

pub(super) fn check(office: &Office<'_>, findings: &mut Findings<'_>) {
    if office.ring_group.is_empty() {
        return;
    }
    if office.file.users.is_none() {
        let what = "a ring group needs users as its members".into();
        return findings.mistake(&["ring_group", "0"], what, "add [registrar] and [users]");
    }
    let resolver = destinations::resolver(office);
    let mut names = BTreeSet::new();
    for (index, group) in office.ring_group.iter().enumerate() {
        let mut wrong = |key: &str, what: String, remedy: &str| {
            findings.mistake(&["ring_group", &index.to_string(), key], what, remedy);
        };
        let name = &group.name;
        if !names.insert(name) {
            wrong("name", format!("two ring groups are called `{name}`"), "rename one");
        }
        check_numbers(&resolver, group, &mut wrong);
        check_members(office, &resolver, &group.members, &mut wrong);
        if !(1..=RING_S_MAX).contains(&group.ring_s) {
            let what = format!("ring_s = {} is not from 1 to {RING_S_MAX}", group.ring_s);
            wrong("ring_s", what, "20 is the default");
        } else if group.round_s() > RING_S_MAX as usize {
            let what = format!("the members would ring for {} s in all", group.round_s());
            let remedy = format!("let each ring shorter, so that {RING_S_MAX} s are enough");
            wrong("ring_s", what, &remedy);
        }
        if group.confirm && office.file.media.is_none() {
            let what = "asking a member to press 1 needs a relay".into();
            wrong("confirm", what, "add [[media.relays]], or leave `confirm` out");
        }
        if let Some(text) = &group.otherwise
            && let Some(remedy) = destinations::lack(office, &resolver, text)
        {
            wrong("otherwise", format!("no caller can be sent to `{text}`"), &remedy);
        }
    }
}

fn check_numbers(resolver: &Resolver, group: &Section, wrong: &mut impl FnMut(&str, String, &str)) {
    let is_other = |owner: &&Extension| owner.kind != Kind::Group || owner.name != group.name;
    for number in &group.number.0 {
        if Destination::parse(number) != Some(Destination::Dialled(number)) {
            let what = format!("`{number}` cannot be dialled");
            wrong("number", what, "write one number, or a name without spaces");
        } else if let Some(Extension { kind, name, .. }) = resolver.owners_of(number).find(is_other)
        {
            let what = format!("{number} is the number of the {} `{name}`", kind.word());
            wrong("number", what, "give each its own number");
        }
    }
}

fn check_members(
    office: &Office<'_>,
    resolver: &Resolver,
    members: &[String],
    wrong: &mut impl FnMut(&str, String, &str),
) {
    if !(1..=MEMBERS_MAX).contains(&members.len()) {
        let remedy = format!("name 1 to {MEMBERS_MAX}; a queue takes more");
        return wrong("members", format!("the group has {} members", members.len()), &remedy);
    }
    let domain = office.domains.first().map_or("", String::as_str);
    for (place, text) in members.iter().enumerate() {
        let is_person = match Destination::parse(text).and_then(|it| resolver.resolve(it, domain)) {
            Some(Destination::Object(kind, _)) => kind == Kind::User,
            Some(Destination::Mailbox(_) | Destination::Application { .. }) | None => false,
            Some(Destination::Dialled(_) | Destination::Address(_) | Destination::Trunk { .. }) => {
                true
            }
        };
        if !is_person {
            let remedy = "name users and outside numbers; `otherwise` takes any destination";
            wrong("members", format!("`{text}` is nobody who could ring"), remedy);
        } else if let Some(remedy) = destinations::lack(office, resolver, text) {
            wrong("members", format!("`{text}` cannot be rung"), &remedy);
        } else if members[..place].contains(text) {
            wrong("members", format!("`{text}` is named twice"), "remove one");
        }
    }
}
