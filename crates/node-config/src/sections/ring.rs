//! The `[ring]` section: how long the phones of a user ring, and where a call goes after that.

pub mod slips;

use std::collections::BTreeMap;
use std::sync::Arc;

use applications::ring::{self, Address, VOICEMAIL};
use serde::Deserialize;

use crate::Office;
use crate::check::Findings;

/// What `last` says where calls are refused although there is voicemail.
const REFUSE: &str = "refuse";
const RING_S_MAX: u32 = 3_600;

/// `[ring]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
pub struct Ring {
    /// How long a target rings, unless the user has a `ring_s`. 1 to 3600.
    pub ring_s: u32,
    /// Who gets a call that no target of the user has taken: any destination,
    /// `"voicemail"` or `"refuse"`. Default: `"voicemail"` if there is `[voicemail]`, else
    /// `"refuse"`.
    pub last: Option<String>,
    /// Inbound numbers (DIDs) in any spelling, each with the user who is rung for it.
    pub numbers: BTreeMap<String, String>,
    /// The service that wakes mobile apps with a push notification (RFC 8599).
    pub push: Option<String>,
}

impl Default for Ring {
    fn default() -> Self {
        Self { ring_s: 30, last: None, numbers: BTreeMap::new(), push: None }
    }
}

/// The application; `None` without users.
pub fn application(office: &Office<'_>) -> Option<ring::Ring> {
    office.file.users.as_ref().and(office.file.registrar.as_ref())?;
    let Ring { ring_s, last, numbers, push } = office.ring.clone().unwrap_or_default();
    let domains = office.domains.clone();
    let own =
        office.file.sip.as_ref().and_then(|sip| Address::of(&format!("sip:{}", sip.advertise)));
    let routes = office.b2bua.iter().flat_map(|b2bua| &b2bua.routes);
    let routed = routes.filter_map(|route| match &route.domain {
        Some(domain) => domains.contains(&domain.to_ascii_lowercase()).then(String::new),
        None => route.user_prefix.clone(),
    });
    // A servlet may take any name.
    let has_servlet = office.file.installed.0.iter().any(|entry| entry.kind.deployed().is_none());
    let admission = super::admission::resolved(office)?;
    let pbxs = office.pbxs().into_iter().map(|pbx| ring::Pbx {
        trunk: pbx.name,
        blocks: pbx.blocks,
        user: pbx.user.map(|user| user.name),
        format: pbx.format,
    });
    let ring = ring::Ring {
        pbxs: pbxs.collect(),
        plan: office.plan,
        routed: routed.chain(has_servlet.then(String::new)).collect(),
        domains,
        host: own.map(|own| own.domain).unwrap_or_default(),
        ring_s,
        last: last.or(Some(VOICEMAIL.into())).filter(|last| last != REFUSE),
        numbers,
        resolver: super::destinations::resolver(office),
        push,
        switches: office.switches.clone(),
        emergency_calls: office.emergency_calls.clone(),
        emergency_notice: super::emergency::location::notice(office),
        has_voicemail: office.file.voicemail.is_some(),
        recordings: super::recording::of_office(office),
        has_relays: office.file.media.is_some(),
        shown: super::notifier::lines(office).map(|lines| lines.shown),
        may_dial: Some(Arc::new(move |dial, uri| {
            uri.parse().is_ok_and(|uri| admission.may_dial(dial, &uri))
        })),
    };
    Some(ring.indexed())
}

pub(crate) fn check(office: &Office<'_>, findings: &mut Findings<'_>) {
    let ring = application(office);
    if let Some((ring, rules)) = ring.as_ref().zip(super::admission::resolved(office)) {
        slips::warn(office, (ring, &rules), findings);
    }
    let Some(section) = &office.ring else { return };
    let Some(ring) = ring else {
        let what = "there are no users whose phones could ring".into();
        return findings.mistake(&["ring"], what, "add [registrar] and [users], or remove [ring]");
    };
    if !(1..=RING_S_MAX).contains(&section.ring_s) {
        let what = format!("ring_s = {} is not from 1 to {RING_S_MAX}", section.ring_s);
        findings.mistake(&["ring", "ring_s"], what, "30 is the default");
    }
    if let Some(name) =
        section.push.as_ref().filter(|name| !office.file.service.contains_key(*name))
    {
        let remedy = format!("add [service.{name}] with the `url` of your push gateway");
        findings.mistake(&["ring", "push"], format!("there is no service `{name}`"), &remedy);
    }
    let Some(domain) = ring.domains.first() else { return };
    let user = Address { name: "user".into(), domain: domain.clone() };
    // A domain that is no host is a mistake of `[registrar]`, and makes every target look wrong.
    if Address::of(&user.uri()).as_ref() != Some(&user) {
        return;
    }
    if let Some(last) = section.last.as_ref().filter(|last| ring.target(last, &user).is_none()) {
        let remedy = match last.as_str() {
            VOICEMAIL => "add [voicemail]",
            _ => "write a user, a number, a `sip:` URI, \"voicemail\" or \"refuse\"",
        };
        findings.mistake(&["ring", "last"], format!("no call can be sent to `{last}`"), remedy);
    } else if let Some(last) = &section.last
        && let Some(remedy) = super::destinations::lack(office, &ring.resolver, last)
    {
        findings.mistake(&["ring", "last"], format!("no call can be sent to `{last}`"), &remedy);
    }
    for (number, target) in &section.numbers {
        let uri = ring.target(target, &user).unwrap_or_default();
        let address = Address::of(&uri);
        if target == VOICEMAIL
            || uri.contains(interface::identity::KIND)
            || target.starts_with("voicemail:")
            || !address.is_some_and(|it| ring.domains.contains(&it.domain))
        {
            findings.mistake(
                &["ring", "numbers", number],
                format!("`{target}` cannot be a user of `registrar.domains`"),
                &format!("write a name like \"alice\" or \"alice@{domain}\""),
            );
        }
    }
}

#[cfg(test)]
mod tests;
