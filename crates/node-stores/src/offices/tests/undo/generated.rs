//! Generated histories of two hosts that are cut apart and merge, and the ways back from them.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

const DOMAINS: [&str; 2] = ["a.test", "b.test"];
const BLOCKS: [&str; 3] = ["+4930111", "+4930222", "+4930333"];

/// Which host acts, on which tenant, what it does, and with which value.
type Move = (usize, usize, u8, usize);

fn history() -> impl Strategy<Value = Vec<Move>> {
    prop::collection::vec((0..2_usize, 0..2_usize, 0..12_u8, 0..3_usize), 15..30)
}

/// Many of the changes are refused, and others meet a contrary one of the other host.
fn play(hosts: &mut [Host; 2], moves: &[Move]) {
    for &(here, tenant, what, value) in moves {
        let domain = DOMAINS[tenant];
        let user = format!("{domain}/users/1{value}");
        let queue = format!("{domain}/queues/70{value}");
        let menu = format!("{domain}/menus/main");
        let edits = match what {
            0 | 1 => json!({ domain: { "numbers": [BLOCKS[value]] } }),
            2 => {
                let password = format!("sesame number {}", moves.len());
                json!({ user: { "password": password, "display_name": domain } })
            }
            3 => json!({ user: { "numbers": [format!("{}1{value}", BLOCKS[value])] } }),
            4 => json!({ user: null }),
            5 | 6 => json!({ queue: { "agents": [format!("user:1{tenant}")] } }),
            7 => json!({ queue: null }),
            8 => json!({ menu: { "keys": { value.to_string(): format!("queue:70{value}") } } }),
            9 => json!({ menu: null }),
            _ => {
                meet(hosts);
                continue;
            }
        };
        next_ms();
        drop(hosts[here].ask(None, &edits));
    }
    meet(hosts);
}

fn meet([one, other]: &mut [Host; 2]) {
    one.meet(other);
}

fn pair(names: [&'static str; 2]) -> [Host; 2] {
    let mut hosts = names.map(Host::new);
    hosts[0].make(json!({ "a.test": { "numbers": [BLOCKS[0]] }, "b.test": {} }));
    meet(&mut hosts);
    hosts
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 16,
        rng_seed: RngSeed::Fixed(76),
        failure_persistence: None,
        max_shrink_iters: 0,
        ..ProptestConfig::default()
    })]

    #[test]
    fn every_backup_restores_to_an_equal_state(moves in history()) {
        let mut hosts = pair(["undo-equal-a", "undo-equal-b"]);
        play(&mut hosts, &moves);
        let export = hosts[0].export();
        let mut empty = Host::new("undo-equal-empty");
        export.objects.install(empty.store()).unwrap();
        for (user, row) in &export.users {
            empty.store().write(vec![(format!("user/{user}"), Some(row.clone()))]).unwrap();
        }
        empty.offices.catch_up().unwrap();
        prop_assert_eq!(json!(empty.export().objects), json!(export.objects));
        for domain in DOMAINS {
            prop_assert_eq!(empty.all_fields(domain), hosts[1].all_fields(domain));
        }
        prop_assert_eq!(hosts[1].restore(&export, "", ALL).unwrap().changes, []);

        let mut copied = Host::new("undo-equal-copied");
        copied.store().copy_from(hosts[0].store(), |_| true).unwrap();
        copied.offices.catch_up().unwrap();
        for domain in DOMAINS {
            prop_assert_eq!(copied.objects(domain), hosts[1].objects(domain));
            let changes = |host: &Host| host.store().read(|log| history::of_tenant(log, domain));
            prop_assert_eq!(json!(changes(&copied).unwrap()), json!(changes(&hosts[0]).unwrap()));
        }
    }

    #[test]
    fn going_back_with_one_tenant_changes_no_other(early in history(), late in history()) {
        let mut hosts = pair(["undo-apart-a", "undo-apart-b"]);
        play(&mut hosts, &early);
        let export = hosts[0].export();
        let saved = hosts[0].objects("a.test");
        let since_ms = next_ms();
        play(&mut hosts, &late);
        let other = hosts[0].objects("b.test");
        for (host, is_from_backup) in hosts.iter_mut().zip([false, true]) {
            let before = host.objects("a.test");
            let outcome = match is_from_backup {
                true => host.restore(&export, "a.test", ALL).map(|done| done.left.concat()),
                false => host.try_undo("a.test", &Point::Since(since_ms), ALL),
            };
            prop_assert_eq!(&host.objects("b.test"), &other);
            let after = host.objects("a.test");
            let Ok(left) = outcome else {
                prop_assert_eq!(after, before);
                continue;
            };
            let is_left = |path: &String| left.contains(&format!("{path}:"));
            for (path, object) in saved.iter().filter(|(path, _)| !is_left(path)) {
                let fields = after.get(path).map(|now| &now.fields);
                prop_assert_eq!(fields, Some(&object.fields), "{}", path);
            }
            if !is_from_backup {
                prop_assert!(after.keys().all(|path| saved.contains_key(path) || is_left(path)));
            }
        }
        meet(&mut hosts);
        prop_assert_eq!(hosts[1].objects("b.test"), other);
    }
}
