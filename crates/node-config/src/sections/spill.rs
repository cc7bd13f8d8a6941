//! The `[spill]` section: when a call that nobody uses leaves memory for the database.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::Resolved;
use crate::check::Findings;
use crate::file::Role;

const REST_S_MAX: u64 = 30 * 86_400;
const WAIT_MS_MIN: u64 = 100;
/// A transaction without an answer ends after 32 s (RFC 3261 §17.1.1.2, Timer B).
const WAIT_MS_MAX: u64 = 30_000;
/// The applications that every program has.
const BUILT_IN: [&str; 2] = ["b2bua", "registrar"];

/// `[spill]`.
///
/// At most 200 bytes of each such call stay in memory, and its next message or timer brings it
/// back. A call in set-up never leaves, nor does one whose next timer is less than 10 s away. If
/// all replicas of a partition have died, these calls return from a replica's disk.
///
/// `rehome status` shows how many calls are in the database and whether it is away; `rehome calls`
/// marks them.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, default)]
pub struct Spill {
    /// Seconds without any use after which a call of this site leaves memory; or `"never"`. 1 s to
    /// 30 days. Default: `60`.
    pub after_s: Option<Rest>,
    /// As `after_s`, for a call that is kept for another site. Default: `60`.
    pub dormant_after_s: Option<Rest>,
    /// Calls that leave each second. The rest waits. Default: `2000`.
    pub per_s: Option<u32>,
    /// Calls in the database. Further ones stay in memory. Default: `10000000`.
    pub calls_max: Option<usize>,
    /// Time that a turn waits for its call to come back, also when the database is slow or away.
    /// Then the message is dropped, and the phone repeats it. 100 to 30000. Default: `2000`.
    pub wait_ms: Option<u64>,
    /// `after_s` for the calls of an application, by its name: `b2bua`, `registrar` or one of your
    /// own, as in `application.b2bua = "never"`. If a call has several, the longest time counts.
    /// Default: `after_s`; with `[users]`, `never` for `registrar`.
    pub application: BTreeMap<String, Rest>,
}

/// How long a call is left alone before it leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged, expecting = "a number of seconds, or \"never\"")]
pub enum Rest {
    /// In seconds.
    Seconds(u64),
    /// It stays.
    Word(Never),
}

/// `"never"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Never {
    /// The word.
    Never,
}

/// Checks that `spill.application` names applications.
fn check_names(config: &Resolved, findings: &mut Findings<'_>) {
    let own = config.application_names.iter().map(String::as_str);
    let known: Vec<&str> = BUILT_IN.into_iter().chain(own).collect();
    let named = config.spill.iter().flat_map(|spill| spill.application.keys());
    for name in named.filter(|name| !known.contains(&name.as_str())) {
        let path = ["spill", "application", name];
        if config.role.has_engine() {
            let remedy = format!("write one of: {}", known.join(", "));
            findings.mistake(&path, format!("there is no application `{name}`"), &remedy);
        } else {
            // The engines may be another program, with another file.
            let what = format!("`{name}` is not known here: the rule holds if the engines have it");
            findings.warning(&path, &what);
        }
    }
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(spill) = config.spill.as_ref() else { return };
    if config.role.has_tier() && config.database.is_none() {
        findings.mistake(
            &["spill"],
            "calls have nowhere to go: there is no [database]".into(),
            "add a [database] section, or remove [spill]",
        );
    }
    if matches!(config.role, Role::Engine | Role::Balancer | Role::Witness | Role::Tap) {
        let role = config.role.as_str();
        let what = format!("role `{role}` does not use [spill]: what keeps the calls does");
        findings.warning(&["spill"], &what);
    }
    let named = [("after_s", spill.after_s), ("dormant_after_s", spill.dormant_after_s)];
    let named = named.into_iter().filter_map(|(word, rest)| Some((vec!["spill", word], rest?)));
    let applications = spill.application.iter();
    let applications = applications.map(|(name, rest)| (vec!["spill", "application", name], *rest));
    for (path, rest) in named.chain(applications) {
        if let Rest::Seconds(rest @ (0 | REST_S_MAX..)) = rest {
            findings.mistake(
                &path,
                format!("{rest} s is no time that a call may be left alone before it leaves"),
                "write 1 to 2591999 seconds, or \"never\"; 60 is the default",
            );
        }
    }
    check_names(config, findings);
    let wait = spill.wait_ms.filter(|wait| !(WAIT_MS_MIN..=WAIT_MS_MAX).contains(wait));
    if let Some(wait) = wait {
        findings.mistake(
            &["spill", "wait_ms"],
            format!("wait_ms = {wait} is too short or too long"),
            "write 100 to 30000; 2000 is the default",
        );
    }
}
