//! Hosts that run the Debian package under systemd, with the user and the limits of its unit.

mod application;
mod guide;

use std::time::Duration;

use super::outage::{Moment, Pair};
use super::world::{Recipe, World};
use crate::harness::program::assert_has;
use crate::harness::{let_pass, packages};
use crate::office::{self, hear_each_other};

/// Longer than the unit's watchdog, which the last release has to feed under the new unit.
const RESTARTED_AFTER: Duration = Duration::from_secs(70);
const SILENCE_MAX: Duration = Duration::from_secs(5);
const RESTARTS: &str = "systemctl show --value -p NRestarts rehome-host";

#[test]
#[ignore = "needs a clean Debian: from `cargo xtask test --full`, or in REHOME_DEBIAN"]
fn a_call_outlives_the_upgrade_with_bgp() {
    upgrade("packaged_upgrade_bgp", Recipe::MovingAddress);
}

#[test]
#[ignore = "needs a clean Debian: from `cargo xtask test --full`, or in REHOME_DEBIAN"]
fn a_call_outlives_the_upgrade_with_two_addresses() {
    upgrade("packaged_upgrade_dns", Recipe::Dns);
}

/// Takes the steps of `docs/guide/upgrade.md` from the last release.
fn upgrade(name: &'static str, recipe: Recipe) {
    office::test(name, |stage| {
        packages::provide_old(stage);
        packages::provide_new(stage);
        let mut world = World::new(stage, recipe);
        for host in &mut world.hosts {
            host.boot(stage, "old.deb");
        }
        world.run_commands();
        let mut pairs = [Moment::Talking, Moment::Incoming].map(|it| Pair::new(&world, it, "udp"));
        pairs.iter_mut().for_each(|pair| pair.talk().expect("the last release connects calls"));
        for system in world.hosts.iter().flat_map(|host| &host.system) {
            assert_has(&system.install("new.deb"), &["the earlier program: rehome-host"]);
        }
        let_pass(RESTARTED_AFTER);
        for (index, host) in world.hosts.iter().enumerate() {
            let system = host.system.as_ref().expect("it was booted");
            assert_eq!(system.run(RESTARTS), "0\n");
            pairs.iter().for_each(|pair| pair.callee.ear.forget());
            system.run("systemctl restart rehome-host");
            host.rehome("drill").succeeded();
            world.wait(index, "watch --once", |seen| {
                (0..2).all(|site| seen["sites"][site]["state"] == "healthy")
            });
            for Pair { caller, callee, .. } in &pairs {
                let silence = callee.ear.heard(caller.tone).longest_gap;
                stage.say(&format!("{} is upgraded: {silence:.1?} of silence", host.name));
                assert!(silence < SILENCE_MAX);
                hear_each_other(caller, callee).expect("the call goes on");
            }
        }
        for pair in &mut pairs {
            pair.hang_up().expect("the old call ends");
            pair.talk().and_then(|()| pair.hang_up()).expect("a new call works");
        }
    });
}
