//! Machines that take the place of hosts, and have other addresses.

use node_stores::directory::Store;
use serde_json::Value;

use super::SOON;
use super::machine::{Fault, Machine};
use super::upkeep::read;
use crate::harness::program::assert_has;
use crate::harness::wait_until;
use crate::lamps::desk::Desk;
use crate::office;

pub(super) const FILE: &str = "
users = {}
registrar.domains = ['x.test']
deployment.hosts = [
  { name = 'a', site = 1, address = '127.0.1.1' },
  { name = 'b', site = 2, address = '127.0.2.1' },
  { name = 'w', address = '127.0.3.1' },
]
";

pub(super) fn join(machine: &Machine, name: &str, inviting: &Machine) {
    let command = inviting.rehome(&format!("invite {name}")).succeeded();
    machine.rehome(&command.replace("rehome ", "")).succeeded();
}

/// How many events the site of a host has stored.
fn stored(machine: &Machine, address: &str) -> usize {
    let status = machine.rehome(&format!("status --json --admin https://{address}:8081"));
    let status: admin_api::StatusReply = serde_json::from_str(&status.succeeded()).expect("JSON");
    status.counters["feed_written"] as usize
}

/// Makes a call through the edge of a host. A drill makes none while the other host is away.
fn call_an_absent_user(machine: &Machine) {
    let added = machine.rehome("users add alice --generate --json").succeeded();
    let added: Value = serde_json::from_str(&added).expect("JSON");
    let mut desk = Desk::behind((machine.host.ip, 5060).into(), "alice", 20);
    desk.domain = "x.test".into();
    desk.password = added["password"].as_str().expect("it is printed").into();
    assert_has(&desk.ask("INVITE", "alice", "Max-Forwards: 70", ""), &["SIP/2.0 480"]);
}

#[test]
fn a_host_at_a_new_address_passes_the_drill_without_a_restart_of_the_others() {
    office::test("deployment_replaced", |stage| {
        let all = [("a", 1), ("b", 2), ("w", 3), ("new", 4)];
        let [mut a, mut b, w, mut new] =
            all.map(|(name, number)| Machine::on_loopback(stage, name, number));
        let file = format!("accounting.file = 'calls.jsonl'{FILE}");
        stage.write("d.toml", &file);
        a.rehome("init d.toml --host a").succeeded();
        join(&b, "b", &a);
        join(&w, "w", &a);
        let drill_passes = || w.rehome("drill").status.success();
        wait_until("a drill with the first hosts", 3 * SOON, drill_passes);
        let processes = || {
            let all = [(&b, "edge"), (&b, "site"), (&w, "witness")];
            all.map(|(host, name)| host.child(name).expect("it runs"))
        };
        let before = processes();
        let past = a.rehome("events --json").succeeded();
        assert_has(&past, &[r#""site":1"#, r#""site":2"#]);
        wait_until("the events of a at b", SOON, || {
            stored(&b, "127.0.2.1") >= past.lines().count()
        });

        a.wipe();
        stage.write("d.toml", &file.replace("127.0.1.1", "127.0.4.1"));
        assert_has(&b.rehome("apply d.toml --wait-s 60").out, &["b: serves", "w: serves"]);
        join(&new, "a", &b);
        wait_until("a drill with the new host", 3 * SOON, drill_passes);
        assert_eq!(processes(), before);

        let at_b = stored(&b, "127.0.2.1");
        wait_until("the past at the new host", SOON, || stored(&new, "127.0.4.1") >= at_b);
        new.rehome("cdrs --from 1h").succeeded();
        b.wipe();
        let alone = new.rehome("events --json");
        assert_has(&alone.out, &Vec::from_iter(past.lines()));
        assert_has(&alone.err, &["events of site 2 may be missing"]);

        join(&b, "b", &new);
        wait_until("all events", SOON, || b.rehome("events --from 1h").status.success());
        let directory = Store::open(&w.home).expect("a host has one");
        let is_unshared = || directory.unshared_since_ms(1).expect("it can be read").is_some();
        wait_until("that both sites have all", SOON, || !is_unshared());
        let short = b.rehome("cdrs --from 1h");
        assert_eq!(short.status.code(), Some(3));
        assert_has(&short.err, &["calls before", "site 1 has got a new disk, and site 2"]);

        // The calls that site 1 has while it is alone are lost with its disk.
        b.stop();
        call_an_absent_user(&new);
        wait_until("the note that only site 1 has that call", SOON, is_unshared);
        new.wipe();
        b.recover(Fault::Killed);
        wait_until("host b", SOON, || {
            Store::open(&b.home).and_then(|it| it.unshared_since_ms(1)).is_ok_and(|it| it.is_some())
        });
        join(&new, "a", &b);
        wait_until("the gap", SOON, || {
            b.rehome("events --from 1h").err.contains("site 1 has lost a disk while it was alone")
        });
    });
}

#[test]
fn an_export_is_restored_onto_machines_that_are_all_new() {
    office::test("deployment_restored", |stage| {
        let old = Machine::on_loopback(stage, "old", 1);
        let new = Machine::on_loopback(stage, "new", 4);
        stage.write("d.toml", &format!("country = 'DE'{FILE}"));
        old.rehome("init d.toml --host a --no-start").succeeded();
        old.rehome("export all.json").succeeded();
        stage.write("hosts.toml", &FILE.replace("127.0.", "127.1."));
        let said = new.rehome("restore all.json --hosts hosts.toml --host a --no-start");
        assert_has(&said.succeeded(), &["rehome join 127.1.1.1 "]);
        let file = read(&new, "deployment.toml");
        assert_has(&file, &["country = 'DE'", "127.1.2.1"]);
        assert!(!file.contains("127.0."), "{file}");
    });
}
