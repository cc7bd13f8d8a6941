//! Programs of a host that hang: `docs/guide/hosts.md`. The crate `supervision` proves the times.

use std::process::Command;

use super::SOON;
use super::world::{Recipe, World};
use crate::harness::program::{self, assert_has};
use crate::harness::wait_until;
use crate::office;

#[test]
fn each_program_that_hangs_is_told_and_replaced() {
    office::test("deployment_hangs", |stage| {
        let world = World::as_printed(stage, Recipe::MovingAddress);
        let [a, b, w] = &world.hosts;
        let healthy = a.child("site");
        let all = [(b, "edge"), (b, "site"), (b, "rtpengine"), (a, "bird"), (w, "witness")];
        for (machine, name) in all {
            let pid = machine.child(name).expect("the program runs");
            program::run(Command::new("kill").args(["-STOP", &pid])).succeeded();
        }
        wait_until("b to withdraw the address", SOON, || b.child("bird").is_none());
        wait_until("`hosts` to fail", SOON, || {
            let hosts = w.rehome("hosts");
            let is_told = |name| hosts.out.contains(&format!("`{name}` does not answer"));
            all.iter().all(|(_, name)| is_told(name)) && hosts.status.code() == Some(1)
        });
        let mut told = String::new();
        wait_until("new processes", 2 * SOON, || {
            let hosts = w.rehome("hosts");
            told = hosts.out;
            hosts.status.success()
        });
        for (_, name) in all {
            assert_has(&told, &[&format!("lately, `{name}` has hung")]);
        }
        assert_eq!(a.child("site"), healthy);
    });
}

#[test]
fn a_hung_service_keeps_neither_the_address_nor_its_engine_from_the_other_host() {
    office::test("deployment_hung_service", |stage| {
        let world = World::as_printed(stage, Recipe::MovingAddress);
        let a = &world.hosts[0];
        let edge = a.child("edge").expect("the edge runs");
        let service = std::fs::read_to_string(a.home.join("service.pid")).expect("it runs");
        let signal = |name| {
            program::run(Command::new("kill").args([name, service.trim(), &edge])).succeeded();
        };
        signal("-STOP");
        world.wait(1, "status", |it| it["balancer"]["fitness"][1]["holds_address"] == true);
        assert!(a.child("bird").is_some(), "host a still announces the address");
        let site = world.json(0, "status --admin https://10.1.0.1:8081");
        assert_eq!(site["relays"][1]["state"], "alive", "{site}");
        signal("-CONT");
    });
}
