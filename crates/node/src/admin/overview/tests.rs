//! Sums and findings in the cases that the test in a browser does not reach.

use admin_api::{
    AtRisk, BackupReply, DormantOfSite, Level, ProtectedLink, ProtectionStatus, SitesReply,
    Unprotected, ViewStatus, Work,
};

use super::*;

fn process(partition: u16, number: u64, role: &str, calls_active: u64) -> ProcessOverview {
    let view = Some(ViewStatus { partition, number, role: role.into(), ..Default::default() });
    let risk = AtRisk { calls: 1, oldest_ms: calls_active, ..Default::default() };
    let at_risk = [(2, risk)].into();
    let status = Some(StatusReply { view, calls_active, at_risk, ..Default::default() });
    ProcessOverview { status, ..Default::default() }
}

fn judged(processes: Vec<ProcessOverview>, partitions: u64) -> Overview {
    let sites = Some(SitesReply { partitions, ..Default::default() });
    let mut site = SiteOverview { site: 1, processes, sites, ..Default::default() };
    site.numbers = sum(&primaries(&site));
    let mut overview = Overview { sites: vec![site], ..Default::default() };
    conditions::add(&mut overview, &Last::new(), None);
    overview
}

#[test]
fn each_partition_is_counted_once_by_its_newest_primary() {
    let processes = vec![
        process(0, 1, "primary", 999),
        process(0, 2, "primary", 10),
        process(0, 2, "member", 10),
        process(1, 1, "primary", 5),
    ];
    let overview = judged(processes, 2);
    let numbers = overview.sites[0].numbers.unwrap();
    assert_eq!((numbers.active, numbers.at_risk, numbers.at_risk_oldest_ms), (15, 2, 10));
    assert_eq!(numbers.talking, None, "an older process does not count them");
    assert_eq!((overview.level, overview.headline.as_str()), (Level::Good, "All is well"));
}

#[test]
fn a_site_that_is_seen_in_part_is_not_called_well() {
    for processes in [vec![], vec![process(0, 1, "primary", 1), process(1, 1, "member", 1)]] {
        assert_eq!(judged(processes, 2).headline, "Site 1 is not seen in full");
    }
}

#[test]
fn an_alarm_comes_before_a_warning() {
    let overview = judged(vec![process(0, 1, "primary", 5_001)], 2);
    assert_eq!(overview.headline, "Site 1 has calls without a copy");
    assert_eq!((overview.sites[0].level, overview.findings.len()), (Level::Alarm, 2));
}

#[test]
fn copies_are_work_only_while_they_are_being_woken() {
    let kept = |activating| DormantOfSite { calls: 7, activating, ..Default::default() };
    let kept = [(1, kept(true)), (3, kept(false))].into();
    let backup = Some(BackupReply { kept, ..Default::default() });
    let site = SiteOverview { site: 2, backup, ..Default::default() };
    let title = "Site 2 wakes the calls of site 1".into();
    assert_eq!(work::of(&site), [Work { title, left: 7 }]);
}

/// A primary that has been unprotected for 3 s, if there is a reason.
fn protecting(partition: u16, level: &str, reason: Option<&str>, age_s: u64) -> ProcessOverview {
    let unprotected =
        reason.map(|it| Unprotected { reason: it.into(), why: it.into(), for_ms: 3_000 });
    let link = Some(ProtectedLink { unprotected, ..Default::default() });
    let mut process = process(partition, 1, "primary", 0);
    let status = process.status.as_mut().unwrap();
    status.protection = Some(ProtectionStatus { level: level.into(), link, ..Default::default() });
    status.uptime_ms = age_s * 1_000;
    process
}

#[test]
fn the_worst_partition_raises_the_alarm_unless_it_has_just_started() {
    for (first, second, age_s, level) in [
        (None, None, 60, Level::Good),
        (None, Some("away"), 3, Level::Good),
        (None, Some("refill"), 60, Level::Warning),
        (Some("slow"), Some("refill"), 60, Level::Alarm),
    ] {
        let both = [(0, first), (1, second)];
        let both = both.map(|(id, reason)| protecting(id, "acknowledged", reason, age_s));
        let overview = judged(both.into(), 2);
        assert_eq!(overview.level, level, "{:?}", overview.findings);
        assert!(overview.findings.iter().all(|it| it.detail.starts_with("For 3 s: ")));
    }
}

#[test]
fn a_process_with_another_level_is_found() {
    let both = vec![protecting(0, "acknowledged", None, 60), protecting(1, "steady", None, 60)];
    assert_eq!(judged(both, 2).headline, "Site 1 has two levels of protection");
}
