//! When alarms are raised and cleared, and their bounds.

use admin_api::Level;

use super::*;

fn finding(title: &str, level: Level) -> Finding {
    Finding { level, site: 1, title: title.into(), ..Finding::default() }
}

/// What is told after one more look.
fn told(alarms: &mut Alarms, findings: &[Finding]) -> Vec<String> {
    alarms.look(findings.to_vec());
    let words = |notice| match notice {
        Notice::Started => "started".into(),
        Notice::Raised(it) => format!("{} {} {:?}", it.number, it.finding.title, it.finding.level),
        Notice::Cleared(it) => format!("{} cleared", it.number),
    };
    std::iter::from_fn(|| alarms.next_notice()).map(words).collect()
}

#[test]
fn an_alarm_is_raised_once_and_cleared_once_and_a_moment_changes_nothing() {
    let alarms = &mut Alarms::default();
    let (bad, worse) = ([finding("down", Level::Warning)], [finding("down", Level::Alarm)]);
    let looks: [(&[Finding], &[&str]); 13] = [
        (&bad, &["started"]),
        (&[], &[]),
        (&bad, &[]),
        (&bad, &["1 down Warning"]),
        (&bad, &[]),
        (&[], &[]),
        (&bad, &[]),
        (&worse, &["1 down Alarm"]),
        (&[], &[]),
        (&[], &["1 cleared"]),
        (&[], &[]),
        (&bad, &[]),
        (&bad, &["2 down Warning"]),
    ];
    for (at, (findings, expected)) in looks.into_iter().enumerate() {
        assert_eq!(told(alarms, findings), expected, "look {at}");
    }
}

#[test]
fn alarms_and_waiting_notifications_are_bounded_and_what_is_left_out_is_counted() {
    let mut alarms = Alarms::default();
    let many: Vec<_> = (0..300).map(|at| finding(&at.to_string(), Level::Alarm)).collect();
    (0..3).for_each(|_| alarms.look(many.clone()));
    assert_eq!((alarms.raised().count(), alarms.left_out, alarms.dropped), (256, 44, 1));
    (0..2).for_each(|_| alarms.look(Vec::new()));
    assert_eq!((alarms.raised().count(), alarms.left_out, alarms.dropped), (0, 0, 257));
    assert!(alarms.notices.iter().all(|notice| matches!(notice, Notice::Cleared(_))));
}
