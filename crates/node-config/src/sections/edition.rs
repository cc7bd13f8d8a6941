//! The key `edition`, by which a file chooses safer defaults than the first releases had.
//!
//! A file without it keeps its meaning, and a key that is written wins over the edition. To add a
//! rule:
//! 1. name it in [`Rule`] and in `RULES`, with the function that finds what it changes in a file;
//! 2. ask [`Resolved::follows`] where the default is chosen, so that no core knows of editions;
//! 3. give it a row in `docs/operating/older-releases.md`.

use crate::Resolved;
use crate::check::{Findings, Warning};
use crate::sections::emergency;

/// The newest edition that this release knows.
pub const NEWEST: u16 = 2027;

/// A choice that an edition makes otherwise than a file without it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// A party that a user holds hears music.
    MusicOnHold,
    /// Relays convert codecs and DTMF between parties that have no form in common.
    Transcoding,
    /// An application's linked `dial` waits for the prompts that were named before it.
    DialsAfterPrompts,
    /// A call ends after four hours.
    LongestCall,
    /// An application chooses only those outside numbers that every user may dial, and no
    /// destination of an office leads to a barred one.
    ApplicationsAreBarred,
    /// A call tries its next trunk after other failures of a carrier than 503, too.
    MoreStatusesMoveOn,
    /// Voicemail and queues speak English in place of tones.
    SpokenPrompts,
    /// Users set their switches by codes such as `*72`.
    FeatureCodes,
    /// No user gets a password that is easy to guess.
    WeakPasswordsAreRefused,
    /// The peer of a tenant calls out only with that tenant's numbers.
    TenantPeersAreChecked,
    /// A user's phone is probed while it talks with the outside without a relay.
    DirectCallsAreProbed,
    /// An emergency call skips each application that has not asked for it.
    EmergencySkipsApplications,
    /// A stranger's emergency call is challenged like any other call.
    EmergencyNeedsKnownCaller,
    /// No extension may have an emergency number of the country.
    EmergencyNumbersAreReserved,
    /// `rehome check` and the drill fail if an office has routes, but none for an emergency number.
    EmergencyNeedsRoute,
    /// Premium rates and other costly classes of numbers are barred, and helplines are allowed.
    CostlyNumbersAreBarred,
    /// The operator's bars hold for a tenant with `home_prefixes` of its own.
    TenantsInheritBars,
    /// Every country's numbers are read by the data of libphonenumber.
    CurrentDiallingPlans,
    /// A UDP phone is probed, so that its NAT admits the other edge too.
    SecondFlow,
    /// A further host of a deployment runs a relay, if phones can reach it.
    FurtherHostsRelay,
    /// A UDP phone is pinged even if it shows no sign of a NAT.
    AllPhonesArePinged,
}

/// What a rule would change at one place of a file.
pub(crate) struct Change {
    /// The words of the key, with dots between them.
    pub(crate) key: String,
    /// It continues the sentence "With this edition, ...".
    pub(crate) what: String,
}

struct Entry {
    rule: Rule,
    /// The first edition that has the rule.
    since: u16,
    /// Finds what the rule would change in a file that does not follow it.
    changes: fn(&Resolved) -> Vec<Change>,
}

const RULES: &[Entry] = &[
    Entry { rule: Rule::MusicOnHold, since: 2027, changes: super::hearing::changes_for_music },
    Entry { rule: Rule::Transcoding, since: 2027, changes: super::hearing::changes_for_codecs },
    Entry {
        rule: Rule::LongestCall,
        since: 2027,
        changes: super::spending::changes_for_longest_call,
    },
    Entry {
        rule: Rule::ApplicationsAreBarred,
        since: 2027,
        changes: super::spending::changes_for_applications,
    },
    Entry {
        rule: Rule::MoreStatusesMoveOn,
        since: 2027,
        changes: super::trunk::outbound::changes_for_statuses,
    },
    Entry {
        rule: Rule::DialsAfterPrompts,
        since: 2027,
        changes: super::hearing::changes_for_dials,
    },
    Entry { rule: Rule::SpokenPrompts, since: 2027, changes: super::hearing::changes_for_words },
    Entry { rule: Rule::FeatureCodes, since: 2027, changes: super::feature_codes::changes },
    Entry {
        rule: Rule::WeakPasswordsAreRefused,
        since: 2027,
        changes: super::users::password::changes,
    },
    Entry {
        rule: Rule::TenantPeersAreChecked,
        since: 2027,
        changes: super::trunk::pbx::changes_for_peers,
    },
    Entry {
        rule: Rule::DirectCallsAreProbed,
        since: 2027,
        changes: super::hearing::changes_for_probes,
    },
    Entry {
        rule: Rule::EmergencySkipsApplications,
        since: 2027,
        changes: emergency::changes_for_applications,
    },
    Entry {
        rule: Rule::EmergencyNeedsKnownCaller,
        since: 2027,
        changes: emergency::changes_for_strangers,
    },
    Entry {
        rule: Rule::EmergencyNumbersAreReserved,
        since: 2027,
        changes: emergency::changes_for_extensions,
    },
    Entry { rule: Rule::EmergencyNeedsRoute, since: 2027, changes: emergency::changes_for_routes },
    Entry {
        rule: Rule::CostlyNumbersAreBarred,
        since: 2027,
        changes: super::bars::changes_for_costly_numbers,
    },
    Entry {
        rule: Rule::TenantsInheritBars,
        since: 2027,
        changes: super::bars::changes_for_tenants,
    },
    Entry {
        rule: Rule::CurrentDiallingPlans,
        since: 2027,
        changes: super::country::changes_for_plans,
    },
    Entry {
        rule: Rule::SecondFlow,
        since: 2027,
        changes: super::registrar::changes_for_second_flow,
    },
    Entry {
        rule: Rule::FurtherHostsRelay,
        since: 2027,
        changes: super::media::changes_for_further_hosts,
    },
    Entry {
        rule: Rule::AllPhonesArePinged,
        since: 2027,
        changes: super::registrar::changes_for_pings,
    },
];

impl Resolved {
    /// Whether the file's edition has this rule.
    #[must_use]
    pub fn follows(&self, rule: Rule) -> bool {
        let Some(edition) = self.edition else { return false };
        RULES.iter().any(|entry| entry.rule == rule && entry.since <= edition)
    }
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(edition) = config.edition else { return };
    if RULES.iter().all(|entry| entry.since != edition) {
        let what = format!("this release knows no edition {edition}");
        findings.mistake(&["edition"], what, &format!("write `edition = {NEWEST}`"));
    }
}

/// What newer editions would change in this file, for `rehome check`.
#[must_use]
pub fn preview(config: &Resolved) -> Vec<Warning> {
    if !config.role.has_engine() {
        return Vec::new();
    }
    let file = config.source.name();
    let lines = config.source.lines(&file);
    let mut warnings = Vec::new();
    for entry in RULES.iter().filter(|entry| !config.follows(entry.rule)) {
        for Change { key, what } in (entry.changes)(config) {
            warnings.push(Warning {
                line: lines.of(&key.split('.').collect::<Vec<_>>()),
                what: format!("with `edition = {}`, {what}", entry.since),
                remedy: None,
            });
        }
    }
    warnings
}

#[cfg(test)]
mod tests;
