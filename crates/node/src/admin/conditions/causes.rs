//! Folds the findings of a deployment under their causes, so that one fault is one alarm.
//!
//! No finding is dropped, and a fault is as grave as the worst of its findings. A finding that no
//! rule explains is a fault of its own, so a new condition needs no rule to be seen.

use std::cmp::Reverse;

use admin_api::{DeploymentOverview, Fault, Finding, Level};

use super::Condition as C;

/// A finding is explained only by one that stands before it here. Those not listed come last.
const DEEPEST_FIRST: &[C] = &[
    C::HostDown,
    C::ClockWrong,
    C::LinkDown,
    C::LineDown,
    C::DiskShort,
    C::DiskFails,
    C::FilesShort,
    C::CoordinationAway,
    C::NotServing,
    C::EdgeDown,
    C::SiteUnfit,
    C::RelayUnfit,
    C::HostFails,
    C::SiteDead,
    C::PacketLoss,
    C::DiskSlow,
    C::Crashes,
    C::Blackout,
    C::SiteRecovering,
    C::PeerAway,
    C::QueueAway,
    C::Unprotected,
    C::HostAway,
    C::SiteSuspected,
];

/// What the others say of a host that they do not reach.
const HOST_IS_MISSED: &[C] =
    &[C::HostAway, C::HostFails, C::BalancerAway, C::WitnessAway, C::RelayDown, C::PacketLoss];
/// What is said of a site that lacks a process.
const SITE_IS_MISSED: &[C] = &[
    C::SiteUnfit,
    C::SiteDead,
    C::SiteSuspected,
    C::ProcessDown,
    C::NotSeenInFull,
    C::EngineWithoutState,
    C::ReplicasShort,
    C::CoordinationAway,
    C::QueueAway,
];
const SITE_RETURNS: &[C] = &[C::SiteRecovering, C::SiteSuspected, C::TrafficElsewhere];
/// What the remaining site says without its partner.
const PARTNER_IS_MISSED: &[C] =
    &[C::PeerAway, C::EngineDown, C::RecordingsAtRisk, C::TakeoverWouldNotFit];
const COPIES_LAG: &[C] = &[C::Unprotected, C::CallsAtRisk, C::CdrsNotCopied];
const COPIES_LAGGED: &[C] = &[C::ProtectionIncomplete, C::ProtectionLapses];
const CALLS_SUFFER: &[C] = &[C::CallsFail, C::SetUpSlow];
const CARRIERS_ARE_MISSED: &[C] = &[C::NoNextHop, C::NextHopDown, C::TrunkNotRegistered];
const WRITES_FAIL: &[C] = &[
    C::DiskShort,
    C::DiskFails,
    C::HostFails,
    C::HostAway,
    C::Crashes,
    C::QueueAway,
    C::QueueDamaged,
    C::AccountingFails,
    C::EventsNotStored,
    C::RecordsNotSaved,
    C::RecordingsLost,
    C::UsersStale,
];
/// What the service says of a program that it restarts.
const PROGRAM_FAILS: &[C] = &[C::HostFails, C::Crashes];
/// The drill checks each of these parts, those of a witness too.
const FAIL_A_DRILL: &[C] =
    &[C::HostDown, C::LinkDown, C::LineDown, C::EdgeDown, C::SiteUnfit, C::RelayUnfit];

/// The conditions that a cause explains, by whom they are about.
#[derive(Default)]
struct Effects {
    at_its_host: &'static [&'static [C]],
    at_its_site: &'static [&'static [C]],
    /// The fault of a witness has none of these.
    anywhere: &'static [&'static [C]],
}

fn effects(cause: C, level: Level) -> Effects {
    let none = Effects::default();
    match cause {
        C::HostDown => Effects {
            at_its_host: &[HOST_IS_MISSED],
            at_its_site: &[SITE_IS_MISSED, SITE_RETURNS, &[C::NotServing]],
            anywhere: &[PARTNER_IS_MISSED, COPIES_LAG, COPIES_LAGGED, CALLS_SUFFER],
        },
        // Carriers and the witness speak to the moving address, which one of the sites has lost.
        C::LinkDown => Effects {
            at_its_host: &[HOST_IS_MISSED, &[C::LineInDoubt]],
            at_its_site: &[SITE_IS_MISSED, SITE_RETURNS, &[C::NotServing]],
            anywhere: &[
                PARTNER_IS_MISSED,
                COPIES_LAG,
                COPIES_LAGGED,
                CALLS_SUFFER,
                CARRIERS_ARE_MISSED,
                SITE_RETURNS,
            ],
        },
        C::LineDown => Effects {
            at_its_host: &[&[C::HostFails, C::RelayUnfit, C::RelayDown, C::WitnessAway]],
            at_its_site: &[CARRIERS_ARE_MISSED, SITE_RETURNS],
            anywhere: &[CALLS_SUFFER],
        },
        // Each process of a host reports the same disk, which still has room at this level.
        C::DiskShort if level == Level::Warning => {
            Effects { at_its_host: &[&[C::DiskShort]], ..none }
        }
        C::DiskShort | C::DiskFails => Effects {
            at_its_host: &[WRITES_FAIL],
            anywhere: &[COPIES_LAG, COPIES_LAGGED, &[C::RecordingsAtRisk, C::SettingsDiffer]],
            ..none
        },
        C::FilesShort => Effects { at_its_host: &[WRITES_FAIL, &[C::NoRelay]], ..none },
        C::EdgeDown => Effects {
            at_its_host: &[PROGRAM_FAILS, &[C::BalancerAway, C::RelayDown]],
            at_its_site: &[CARRIERS_ARE_MISSED, SITE_RETURNS],
            anywhere: &[CALLS_SUFFER],
        },
        C::SiteUnfit | C::SiteDead | C::NotServing => Effects {
            at_its_host: &[PROGRAM_FAILS],
            at_its_site: &[SITE_IS_MISSED, SITE_RETURNS],
            anywhere: &[PARTNER_IS_MISSED, COPIES_LAG, COPIES_LAGGED, CALLS_SUFFER],
        },
        C::CoordinationAway => Effects { at_its_site: &[SITE_IS_MISSED], ..none },
        C::RelayUnfit => Effects { at_its_host: &[PROGRAM_FAILS, &[C::RelayDown]], ..none },
        C::PacketLoss => Effects {
            at_its_host: &[&[C::HostAway, C::BalancerAway, C::WitnessAway, C::LineInDoubt]],
            at_its_site: &[&[C::ProcessDown, C::NotSeenInFull]],
            anywhere: &[
                COPIES_LAG,
                COPIES_LAGGED,
                &[C::SiteSuspected, C::SetUpSlow, C::RelayDown, C::RecordingsAtRisk],
            ],
        },
        C::Blackout => Effects { anywhere: &[SITE_RETURNS, COPIES_LAGGED], ..none },
        C::Crashes | C::SiteRecovering | C::SiteSuspected => {
            Effects { at_its_site: &[SITE_RETURNS], anywhere: &[COPIES_LAGGED], ..none }
        }
        C::PeerAway => {
            Effects { anywhere: &[PARTNER_IS_MISSED, COPIES_LAG, COPIES_LAGGED], ..none }
        }
        C::DiskSlow | C::QueueAway => Effects { anywhere: &[COPIES_LAG, COPIES_LAGGED], ..none },
        C::Unprotected => Effects { at_its_site: &[COPIES_LAG, COPIES_LAGGED], ..none },
        // The services carry the orders to the far relay, in both directions.
        C::HostAway => {
            Effects { at_its_host: &[&[C::HostAway]], anywhere: &[&[C::RelayDown]], ..none }
        }
        // Both sites keep the same files, and sweep them by the same shares.
        C::StorageShort => Effects { anywhere: &[&[C::StorageShort]], ..none },
        C::ShareShort => Effects { anywhere: &[&[C::ShareShort]], ..none },
        C::EventsShort => Effects { anywhere: &[&[C::EventsShort]], ..none },
        C::ProbeNeverWorked => Effects { anywhere: &[&[C::ProbeNeverWorked]], ..none },
        _ => none,
    }
}

/// A date that is so wrong that TLS fails costs what a lost link does.
pub(super) fn felt_as(condition: C, level: Level) -> C {
    if condition == C::ClockWrong && level == Level::Alarm { C::LinkDown } else { condition }
}

fn explains(cause: &Finding, effect: &Finding, deployment: &DeploymentOverview) -> bool {
    let Some(of_cause) = C::named(&cause.condition) else { return false };
    let of_cause = felt_as(of_cause, cause.level);
    let Some(of_effect) = C::named(&effect.condition) else { return false };
    if of_effect == C::DrillFails {
        return FAIL_A_DRILL.contains(&of_cause);
    }
    if of_cause == C::HostFails && of_effect == C::Crashes {
        return cause.host == effect.host && name_the_same_program(cause, effect);
    }
    let is_among = |lists: &[&[C]]| lists.iter().any(|list| list.contains(&of_effect));
    let host = deployment.hosts.iter().find(|host| Some(&host.name) == cause.host.as_ref());
    let site = host.map_or(cause.site, |host| host.site);
    let Effects { at_its_host, at_its_site, anywhere } = effects(of_cause, cause.level);
    // To a host without its link, all the others seem to be gone.
    let is_cut_off = of_cause == C::LinkDown && cause.host.as_ref() == Some(&deployment.seen_from);
    let is_same_host = match &effect.host {
        Some(_) => effect.host == cause.host,
        // "No witness reports" names none.
        None => of_effect == C::WitnessAway && site == 0,
    };
    if (is_same_host || is_cut_off) && is_among(at_its_host) {
        return true;
    }
    let is_same_site = effect.site == site || is_cut_off;
    if host.is_some_and(|host| host.only_media || host.has_further_relay && of_cause == C::LineDown)
    {
        return of_effect == C::TakeoverWouldNotFit && FAIL_A_DRILL.contains(&of_cause);
    }
    let is_witness = host.is_some_and(|host| host.site == 0);
    !is_witness && (is_same_site && is_among(at_its_site) || is_among(anywhere))
}

/// A host has other faults than those of its programs, and these explain no crash. The service
/// writes the name of a program in backticks.
fn name_the_same_program(fault: &Finding, crashes: &Finding) -> bool {
    let mut programs = crashes.detail.split('`').skip(1).step_by(2);
    programs.any(|program| fault.detail.contains(&format!("`{program}`")))
}

/// The gravest fault comes first, and of equally grave ones the deepest that is not over.
pub(super) fn fold(findings: &[Finding], deployment: &DeploymentOverview) -> Vec<Fault> {
    let depth = |finding: &&Finding| {
        let listed = DEEPEST_FIRST.iter().position(|it| it.name() == finding.condition);
        listed.unwrap_or(DEEPEST_FIRST.len())
    };
    let mut ordered: Vec<&Finding> = findings.iter().collect();
    ordered.sort_by_key(depth);
    let mut faults: Vec<Fault> = Vec::new();
    for finding in ordered {
        let explaining = faults.iter_mut().find(|fault| {
            let mut causes = std::iter::once(&fault.cause).chain(&fault.consequences);
            causes.any(|cause| explains(cause, finding, deployment))
        });
        if let Some(fault) = explaining {
            fault.level = fault.level.max(finding.level);
            fault.consequences.push(finding.clone());
        } else {
            faults.push(Fault { level: finding.level, cause: finding.clone(), ..Fault::default() });
        }
    }
    let is_over =
        |it: &Fault| matches!(C::named(&it.cause.condition), Some(C::Crashes | C::Blackout));
    faults.sort_by_key(|fault| (Reverse(fault.level), is_over(fault)));
    faults
}

#[cfg(test)]
pub(super) mod tests;
