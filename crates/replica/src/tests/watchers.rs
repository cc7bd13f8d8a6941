//! Watchers are handed for the newest version of their resource, wherever their records are and
//! whoever leads.

use tier_protocol::resource::{Edition, Role, Topic, epoch_of, resource_id};

use super::spill::Disk;
use super::spill_pair::Tier;
use super::*;
use crate::DatabaseMessage;

const BOXES: CallKey = CallKey([0xb0; 16]);
const LAMP: CallKey = CallKey([0xc0; 16]);
const V1: u64 = 1_000 << 16;
const V2: u64 = 2_000 << 16;

fn topic(role: Role, of: CallKey, version: u64) -> Option<Topic> {
    Some(Topic { role, resource: resource_id(of), version, name: "update:it".into() })
}

fn watch(bench: &mut Bench, of: CallKey, numbers: std::ops::Range<u32>) {
    for key in numbers.map(wide_key) {
        bench.turn(key, BOUNDARY, |record| record.header.set_topic(topic(Role::Watches, of, 0)));
    }
}

fn publish(bench: &mut Bench, version: u64) {
    bench.turn(BOXES, UNRELEASED, |record| {
        record.header.stamp.epoch = epoch_of(version, HERE);
        record.header.set_topic(topic(Role::Holds, BOXES, version));
    });
}

fn copy(key: CallKey, role: Role, version: u64) -> Record {
    let mut record = record(key, stamp(epoch_of(version, THERE).n, THERE, 1), THERE);
    record.header.set_topic(topic(role, BOXES, version));
    record.trimmed()
}

fn announce(of: CallKey, version: u64) -> Input {
    let editions = vec![Edition { resource: resource_id(of), version }];
    Input::Command { engine: A, command: Command::Announce { view: VIEW, key: key(0), editions } }
}

/// Plays an engine that answers at once, from the last input on. Who was told which version.
fn tell(bench: &mut Bench, disk: &mut Disk, time_ms: u64) -> Vec<(CallKey, u64)> {
    let (mut notified, mut open) = (Vec::new(), grants(&bench.said));
    for _ in 0..time_ms / 5 {
        open.extend(grants(&bench.pass_with(disk, ms(5))));
        while let Some(Grant { engine, key, token, cause, record, .. }) = open.pop() {
            let (Cause::News { version }, Some(mut record)) = (cause, record) else { panic!() };
            let (base, before) = (record.header.stamp, record.header.topic().unwrap());
            record.header.stamp = Stamp { token, epoch: base.epoch.woken_at(HERE), ..base };
            record.header.set_topic(Some(Topic { role: Role::Watches, version, ..before }));
            let put =
                Command::Put { view: VIEW, record, base: Some(base), flags: BOUNDARY, cdrs: None };
            for command in [put, Command::Unlock { view: VIEW, key, token }] {
                open.extend(grants(bench.input(Input::Command { engine, command })));
            }
            notified.push((key, version));
        }
    }
    notified
}

fn notified(bench: &mut Bench, time_ms: u64) -> Vec<(CallKey, u64)> {
    tell(bench, &mut Disk::default(), time_ms)
}

/// The version that a reader gets, if any.
fn read(bench: &mut Bench) -> Option<u64> {
    match &bench.command(A, Command::Get { view: VIEW, key: BOXES, turn: 1 })[..] {
        [Reply::Got { record: Some(it), .. }] => Some(it.header.topic().unwrap().version),
        [Reply::Busy { .. }] => None,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_push_is_paced_skips_old_versions_and_holds_up_no_other() {
    let mut bench = Bench::new();
    watch(&mut bench, BOXES, 0..2_000);
    watch(&mut bench, LAMP, 5_000..5_001);
    publish(&mut bench, V1);
    let first = notified(&mut bench, 100).len();
    assert!((380..=460).contains(&first), "{first}");
    assert_eq!(bench.replica.resource(BOXES).unwrap().told, first as u64);
    bench.input(announce(LAMP, V1));
    assert!(notified(&mut bench, 30).contains(&(wide_key(5_000), V1)));
    publish(&mut bench, V2);
    let mut rest = notified(&mut bench, 1_000);
    rest.sort();
    assert!(rest.into_iter().eq((0..2_000).map(|number| (wide_key(number), V2))));
    assert_eq!(bench.stats().pushes, 0);
}

#[test]
fn a_busy_engine_gets_few_watchers_and_those_of_a_dead_one_are_handed_again() {
    let mut bench = Bench::new();
    watch(&mut bench, BOXES, 0..300);
    publish(&mut bench, V1);
    bench.pass(ms(1_000));
    assert_eq!(bench.stats().handed, 128);
    bench.input(Input::EngineDown { engine: A });
    bench.input(Input::EngineUp { engine: B });
    assert_eq!(notified(&mut bench, 1_000).len(), 300);
}

#[test]
fn spilled_watchers_are_told_at_the_same_pace_and_their_database_delays_no_other() {
    let (mut bench, mut disk) = (Bench::spilling(|_| {}), Disk::default());
    watch(&mut bench, BOXES, 0..1_000);
    bench.pass_with(&mut disk, ms(70_000));
    assert_eq!(bench.spilled(), 1_000);
    watch(&mut bench, BOXES, 1_000..1_001);
    bench.message(DatabaseMessage::Away);
    bench.input(announce(BOXES, V1));
    assert_eq!(tell(&mut bench, &mut disk, 100), [(wide_key(1_000), V1)]);
    bench.message(DatabaseMessage::Back);
    assert_eq!(tell(&mut bench, &mut disk, 270).len(), 1_000);
}

#[test]
fn a_version_is_neither_told_nor_read_before_it_has_crossed() {
    let mut bench = Bench::new();
    watch(&mut bench, BOXES, 0..1);
    bench.alive(&[THERE]);
    for (version, before) in [(V1, None), (V2, Some(V1))] {
        publish(&mut bench, version);
        let said = bench.pass(ms(60));
        assert_eq!((bench.stats().handed, read(&mut bench)), (0, before));
        let (site, id, _) = batches(&said).pop().expect("it does not wait to settle");
        bench.site(SiteInput::BatchStored { site, id });
        assert_eq!(notified(&mut bench, 5), [(wide_key(0), version)]);
        assert_eq!(read(&mut bench), Some(version));
    }
    publish(&mut bench, V2 * 2);
    assert_eq!(notified(&mut bench, 1_900), []);
    assert_eq!(notified(&mut bench, 200).len(), 1, "a site that stores nothing stops no push");
    assert_eq!(bench.stats().counts.versions_uncrossed, 1);
}

#[test]
fn a_copy_is_told_here_and_dormant_watchers_wake_for_it_once_their_home_is_routed_here() {
    let mut bench = Bench::linked();
    watch(&mut bench, BOXES, 0..1);
    bench.store_dormant(copy(key(1), Role::Watches, V1));
    bench.store_dormant(copy(key(2), Role::Watches, V2));
    bench.store_dormant(copy(BOXES, Role::Holds, V2));
    assert_eq!(notified(&mut bench, 100), [(wide_key(0), V2)]);
    bench.alive(&[]);
    assert_eq!(notified(&mut bench, 100), []);
    bench.input(Input::Routed { engine: A, homes: vec![THERE] });
    assert_eq!(notified(&mut bench, 100), [(key(1), V2)]);
    let counts = bench.stats().resources.subscriptions;
    assert_eq!(counts, [(None, 2), (Some(THERE), 1)].into());
}

#[test]
fn a_copy_is_not_read_while_the_last_batches_of_its_dead_home_wait() {
    let mut bench = Bench::new();
    bench.store_dormant(copy(BOXES, Role::Holds, V1));
    bench.site(gate_status(Vec::new(), vec![THERE], Steering::default()));
    assert_eq!(read(&mut bench), None);
    bench.alive(&[]);
    assert_eq!(read(&mut bench), Some(V1));
}

#[test]
fn a_version_is_announced_again_and_again_to_sites_that_get_no_copy() {
    let mut bench = Bench::new();
    bench.alive(&[THIRD]);
    publish(&mut bench, V1);
    let count = |said: &[Output]| {
        let is_one =
            |it: &&Output| matches!(it, Output::Reply { reply: Reply::Announce { .. }, .. });
        said.iter().filter(is_one).count()
    };
    assert_eq!(count(&bench.said), 1);
    assert_eq!([1_000, 10_000].map(|time| count(&bench.pass(ms(time)))), [1, 2]);
    bench.alive(&[THERE]);
    assert_eq!(count(&bench.pass(ms(10_000))), 0);
    bench.delete(BOXES);
    assert_eq!(bench.replica.resources(None, 10), (Vec::new(), None));
}

#[test]
fn a_joiner_that_comes_to_lead_goes_on_with_the_push_to_a_spilled_watcher() {
    let (mut tier, joiner) = (Tier::new(), ReplicaId(3));
    tier.begin(key(1), |record| record.header.set_topic(topic(Role::Watches, BOXES, V1)));
    tier.pass(ms(120_000), true);
    tier.join(joiner);
    assert_eq!(tier.spilled(joiner), 1);
    tier.replies.clear();
    tier.input(joiner, announce(BOXES, V2));
    for _ in 0..2 {
        assert_eq!(tier.replies, []);
        tier.lose_primary();
        tier.pass(ms(10), true);
    }
    let [(_, Reply::Granted { cause, .. })] = tier.replies[..] else { panic!() };
    assert_eq!(cause, Cause::News { version: V2 });
}
