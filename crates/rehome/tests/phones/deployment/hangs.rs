//! Programs of a host that hang: `docs/guide/hosts.md`. The crate `supervision` proves the times.

use std::fs;
use std::process::Command;

use super::SOON;
use super::machine::Machine;
use super::world::{Recipe, World};
use crate::harness::program::{self, assert_has};
use crate::harness::wait_until;
use crate::office;

/// The id of the service's child that has this word in its command line.
fn child(machine: &Machine, word: &str) -> Option<String> {
    let service = fs::read_to_string(machine.home.join("service.pid")).expect("the service runs");
    fs::read_dir("/proc").expect("it is mounted").flatten().find_map(|process| {
        let status = fs::read_to_string(process.path().join("status")).ok()?;
        let words = fs::read_to_string(process.path().join("cmdline")).ok()?;
        let is_child = status.contains(&format!("PPid:\t{service}"));
        let is_meant = is_child && words.split('\0').any(|it| it == word);
        is_meant.then(|| process.file_name().to_string_lossy().into_owned())
    })
}

#[test]
fn each_program_that_hangs_is_told_and_replaced() {
    office::test("deployment_hangs", |stage| {
        let world = World::as_printed(stage, Recipe::MovingAddress);
        let [a, b, w] = &world.hosts;
        let healthy = child(a, "site");
        let all = [(b, "edge"), (b, "site"), (b, "rtpengine"), (a, "bird"), (w, "witness")];
        for (machine, name) in all {
            let pid = child(machine, name).expect("the program runs");
            program::run(Command::new("kill").args(["-STOP", &pid])).succeeded();
        }
        wait_until("b to withdraw the address", SOON, || child(b, "bird").is_none());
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
        assert_eq!(child(a, "site"), healthy);
    });
}
