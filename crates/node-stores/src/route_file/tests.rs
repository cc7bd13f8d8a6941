//! A policy outlives a restart, but neither a new configuration nor damage.

use test_support::scratch::Scratch;

use super::*;

#[test]
fn the_kept_policy_counts_until_the_configured_one_changes() {
    let scratch = Scratch::new("route_file");
    let (folder, listen) = (scratch.path().join("new"), "[::1]:5060".parse().unwrap());
    let configured = Policy::own_calls([SiteId(1), SiteId(2)]);
    let file = RouteFile::new(&folder, listen, &configured);
    assert_eq!(file.read(), None);
    let (one, two) = (SiteId(1), SiteId(2));
    let failover = Failover {
        revision: 3,
        takeovers: [(one, two)].into(),
        manual: Some(Routes { serves: [(one, one)].into(), weights: [(one, 4)].into() }),
        fences: [(one, Fence { by: two, id: u64::MAX })].into(),
        overruled: [two].into(),
        returned: [two].into(),
    };
    let away = Policy { version: 7, serves: [(one, two)].into(), failover, ..configured.clone() };
    file.keep(&away);
    assert_eq!(file.read().as_ref(), Some(&away));

    fs::write(&file.path, "{\"configured\":").unwrap();
    assert_eq!(file.read(), None, "it is damaged");
    file.keep(&away);
    assert_eq!(RouteFile::new(&folder, listen, &Policy::own_calls([SiteId(1)])).read(), None);
    assert_eq!(file.read(), None, "it was replaced for good");
}

#[test]
fn a_file_from_before_fences_is_read() {
    let scratch = Scratch::new("route_file_older");
    let configured = Policy::own_calls([SiteId(1)]);
    let file = RouteFile::new(scratch.path(), "[::1]:5060".parse().unwrap(), &configured);
    let older = r#"{"configured":{"version":1,"serves":{"1":1},"weights":{"1":1}},
        "in_force":{"version":2,"serves":{"1":2},"weights":{"2":1}}}"#;
    fs::write(&file.path, older).unwrap();
    assert_eq!(file.read(), Some(Policy::new(2, sites([(1, 2)].into()), shares([(2, 1)].into()))));
}

#[tokio::test]
async fn a_hanging_disk_holds_nobody_up_and_gets_the_newest_policy_afterwards() {
    let (begin, begun) = std::sync::mpsc::channel();
    let (disk, hanging) = std::sync::mpsc::channel::<()>();
    let write = move |policy: &Policy| {
        begin.send(policy.version).unwrap();
        hanging.recv().unwrap_err();
    };
    let writer = RouteWriter::writing_by(write).unwrap();
    let policy = |version| Policy { version, ..Policy::default() };
    writer.keep(policy(1));
    assert_eq!(begun.recv(), Ok(1));
    (2..=100).for_each(|version| writer.keep(policy(version)));
    assert!(tokio::time::timeout(std::time::Duration::ZERO, writer.flushed()).await.is_err());

    drop(disk);
    writer.flushed().await;
    assert_eq!(Vec::from_iter(begun.try_iter()), [100]);
}
