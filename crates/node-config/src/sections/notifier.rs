//! The `[notifier]` section: which event packages are served, to whom, and how the calls of users
//! appear on busy lamps.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use applications::lamp::Shown;
use applications::lines::Lines;
use applications::notifier::Notifier;
use applications::packages::{self, UPDATE, dialog, presence, reg};
use applications::ring::Address;
use interface::{Body, Intervals, Package};
use serde::Deserialize;

use super::applications::Compiled;
use crate::Office;
use crate::Resolved;
use crate::check::Findings;
use crate::mistake::nearest;

const YEAR_S: u32 = 365 * 86_400;

/// `[notifier]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
pub struct Section {
    /// The packages that are served, which the answer to OPTIONS names; any other
    /// gets 489. Default: all.
    pub packages: Option<Vec<String>>,
    /// Packages of which whoever may call can watch every resource. Default: none; `["update"]`
    /// without `[users]`.
    pub open: Option<Vec<String>>,
    /// Names of `[[peer]]` entries that may watch and publish for everybody.
    pub trusted: Vec<String>,
    /// A shorter subscription or publication gets 423; at most 3600. Default: `60`.
    pub expires_min_s: Option<u32>,
    /// A longer subscription or publication is shortened. Default: an hour; a week for `update` and
    /// `ua-profile`.
    pub expires_max_s: Option<u32>,
    /// What is dialled in front of a name to pick up a call; `""` turns all pick-up off.
    pub pickup: String,
    /// How long a busy lamp (BLF) stays on after its call was lost; 3 to 86400.
    pub lamp_s: u32,
    /// Subscriptions of one user at once; 0 for no bound, as for boxes that share a login.
    pub subscriptions_max: u32,
    /// Phones are told of voicemail (MWI) without a subscription, when they register and when it
    /// changes.
    pub unsolicited_mwi: bool,
}

impl Default for Section {
    fn default() -> Self {
        Self {
            packages: None,
            open: None,
            trusted: Vec::new(),
            expires_min_s: None,
            expires_max_s: None,
            pickup: "**".into(),
            lamp_s: 600,
            unsolicited_mwi: false,
            subscriptions_max: 1_000,
        }
    }
}

/// The event packages of a process.
#[derive(Clone, Default)]
pub struct Packages(pub Vec<Arc<dyn Package>>);

impl Packages {
    fn names(&self) -> Vec<&str> {
        self.0.iter().map(|package| package.name()).collect()
    }
}

impl fmt::Debug for Packages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.names().fmt(f)
    }
}

/// Whether the notifier serves this package.
pub(crate) fn serves(config: &Resolved, package: &str) -> bool {
    config.notifier.is_some() && config.packages.names().contains(&package)
}

/// The application that takes subscriptions; `None` without the section.
pub(crate) fn application(office: &Office<'_>) -> Option<Notifier> {
    let section = office.file.notifier.as_ref()?;
    let own =
        office.file.sip.as_ref().and_then(|sip| Address::of(&format!("sip:{}", sip.advertise)));
    let usual = || office.file.users.is_none().then(|| UPDATE.to_owned()).into_iter().collect();
    Some(Notifier {
        packages: office.file.packages.names().into_iter().map(str::to_owned).collect(),
        open: section.open.clone().unwrap_or_else(usual),
        trusted: section.trusted.clone(),
        domains: office.domains.clone(),
        host: own.map(|own| own.domain).unwrap_or_default(),
        voicemail: office.file.voicemail.as_ref().map(|voicemail| voicemail.number.clone()),
    })
}

/// The application that shows the calls of users; `None` if nobody could see them.
pub(crate) fn lines(office: &Office<'_>) -> Option<Lines> {
    let section = office.file.users.as_ref().and(office.file.notifier.as_ref())?;
    let [in_dialog, in_presence] = [dialog::NAME, presence::NAME].map(|it| serves(office.file, it));
    let for_pickup = in_dialog && !section.pickup.is_empty();
    (in_dialog || in_presence).then(|| Lines {
        shown: Shown { lamp_s: section.lamp_s, in_dialog, in_presence, for_pickup },
        recordings: super::recording::of_office(office),
        pickup: for_pickup.then(|| section.pickup.clone()),
        domains: office.domains.clone(),
    })
}

/// The packages of the program, and those of Rehome that it does not replace.
pub(crate) fn install(
    config: &Resolved,
    compiled: &Compiled,
    findings: &mut Findings<'_>,
) -> Packages {
    let mut all = Packages::default();
    for package in compiled.packages.iter().rev().cloned().chain(packages::all()) {
        if !all.names().contains(&package.name()) {
            all.0.push(package);
        }
    }
    let Some(section) = &config.notifier else {
        // An application may take subscriptions itself. Registrations are not to pay for that.
        all.0.retain(|package| package.name() != reg::NAME);
        return all;
    };
    // Another role may be run by a program that lacks the packages of the engines.
    let has_engine = config.role.has_engine();
    if let Some(chosen) = section.packages.as_ref().filter(|_| has_engine) {
        check_names(("packages", chosen), ("package", &all.names()), findings);
        all.0.retain(|package| chosen.iter().any(|name| name == package.name()));
    }
    if has_engine {
        check(config, section, &all.names(), findings);
    }
    Packages(all.0.into_iter().map(|package| timed(package, section)).collect())
}

fn check(config: &Resolved, section: &Section, served: &[&str], findings: &mut Findings<'_>) {
    let open = section.open.as_deref().unwrap_or_default();
    check_names(("open", open), ("package that is served", served), findings);
    let peers: Vec<&str> = config.peer.iter().map(|peer| peer.name.as_str()).collect();
    check_names(("trusted", &section.trusted), ("[[peer]]", &peers), findings);
    for (key, value, least, most) in [
        ("expires_min_s", section.expires_min_s, 1, 3_600),
        ("expires_max_s", section.expires_max_s, section.expires_min_s.unwrap_or(1), YEAR_S),
        ("lamp_s", Some(section.lamp_s), 3, 86_400),
    ] {
        if let Some(value) = value.filter(|value| !(least..=most).contains(value)) {
            let what = format!("{key} = {value} is not from {least} to {most}");
            findings.mistake(&["notifier", key], what, "change it, or remove the key");
        }
    }
    let code = &section.pickup;
    let is_code = code.starts_with(['*', '#']) && code.chars().all(|c| "*#0123456789".contains(c));
    let voicemail = config.voicemail.as_ref().map(|voicemail| &voicemail.number);
    if !code.is_empty() && (!is_code || voicemail.is_some_and(|it| it.starts_with(code))) {
        findings.mistake(
            &["notifier", "pickup"],
            format!("`{code}` is no feature code of its own"),
            "begin with `*` or `#` and differ from `voicemail.number`, like \"*8\"; \"\" is none",
        );
    }
    if config.users.is_none() && section.open.is_none() && served.contains(&UPDATE) {
        let what = "without [users], whoever may call can watch `update`, and no other package: \
                    say what is meant with `open = [\"update\"]` or `open = []`";
        findings.warning(&["notifier"], what);
    }
}

fn check_names(
    (key, names): (&str, &[String]),
    (kind, known): (&str, &[&str]),
    findings: &mut Findings<'_>,
) {
    for name in names.iter().filter(|name| !known.contains(&name.as_str())) {
        let remedy = match nearest(name, known) {
            Some(near) => format!("did you mean `{near}`?"),
            None if known.is_empty() => "add one, or remove the name".into(),
            None => format!("use one of: {}", known.join(", ")),
        };
        findings.mistake(&["notifier", key], format!("`{name}` is no {kind}"), &remedy);
    }
}

fn timed(package: Arc<dyn Package>, section: &Section) -> Arc<dyn Package> {
    let own = package.intervals();
    let time = |seconds: u32| Duration::from_secs(seconds.into());
    let min = section.expires_min_s.map_or(own.min, time);
    let max = section.expires_max_s.map_or(own.max.max(min), time);
    let intervals = Intervals { min: min.min(max), default: own.default.max(min).min(max), max };
    Arc::new(Timed(package, intervals))
}

/// A package with the operator's intervals.
struct Timed(Arc<dyn Package>, Intervals);

impl Package for Timed {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn body_types(&self) -> &[&str] {
        self.0.body_types()
    }

    fn intervals(&self) -> Intervals {
        self.1
    }

    fn check(&self, part: &Body) -> Result<(), String> {
        self.0.check(part)
    }

    fn merge(&self, name: &str, parts: &[&Body]) -> Body {
        self.0.merge(name, parts)
    }

    fn notice(&self, state: &Body, count: u32) -> Body {
        self.0.notice(state, count)
    }
}

#[cfg(test)]
mod tests;
