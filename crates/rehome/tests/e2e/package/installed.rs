//! The package in a clean Debian system, by the commands of the manual.
//! The upgrade is from the last release.

use std::fs;
use std::net::SocketAddr;
use std::time::Duration;

use crate::harness::sipp::{Load, Sipp};
use crate::harness::stage::Stage;
use crate::harness::system::System;
use crate::harness::{netns, packages, page, wait_for, wait_until};

const PACKAGE: &str = include_str!("../../../../../docs/operating/package.md");
const PATIENCE: Duration = Duration::from_secs(60);
/// All that is named after Rehome, or belongs to its user.
const TRACES: &str = "find / -xdev '(' -path /run -o -path /srv ')' -prune -o \
    '(' -name '*rehome*' -o -user rehome ')' -print";

#[test]
#[ignore = "needs a clean Debian: from `cargo xtask test --full`, or in REHOME_DEBIAN"]
fn it_is_installed_serves_is_upgraded_under_load_and_is_removed() {
    let stage = Stage::new("package_installed");
    packages::provide_old(&stage);
    packages::provide_new(&stage);
    netns::enter_empty();
    let system = System::boot(&stage, "all");

    page::follow(&system, page::INSTALL, "Installing");
    assert_eq!(system.run("dpkg --verify rehome"), "");
    let units = "systemd-analyze verify --man=no rehome.service rehome@site1.service";
    assert_eq!(system.run(units), "");
    one_machine(&stage, &system);
    system.run("apt-get purge --yes rehome");
    system.install("old.deb");
    two_sites(&stage, &system);

    system.run("apt-get remove --yes rehome; test -s /etc/rehome/site1.toml");
    assert_eq!(system.run("grep -slx rehome /proc/[0-9]*/comm || true"), "", "a process is left");
    system.run("apt-get purge --yes rehome");
    assert_eq!(system.run(TRACES), "");
    assert_eq!(system.run("systemctl list-units --plain --no-legend 'rehome*.service'"), "");
}

fn calls(system: &System, admin: &str) -> u64 {
    let status = system.run(&format!("rehome status --json --admin {admin}"));
    let status: admin_api::StatusReply = serde_json::from_str(&status).expect("a status");
    status.calls_active
}

fn one_machine(stage: &Stage, system: &System) {
    system.run("ip address add 192.0.2.1/32 dev lo");
    page::follow(system, PACKAGE, "A single server under systemd");
    let main = "/proc/$(systemctl show --value -p MainPID rehome)";
    assert_eq!(system.run(&format!("stat -c %U {main}")), "rehome\n");
    system.run("rehome users add carol --generate --config /etc/rehome/rehome.toml");
    let checked =
        system.run("runuser -u rehome -- rehome check -c /etc/rehome/rehome.toml --reach");
    assert!(!checked.contains("chmod"), "{checked}");
    let id = system.run(&format!("echo {main}"));
    system.run("systemctl reload rehome");
    wait_until("the users and the signal", PATIENCE, || {
        let log = system.run("journalctl -u rehome");
        log.contains("signal=SIGHUP") && log.contains("users=3")
    });
    assert_eq!(system.run(&format!("echo {main}")), id);
    assert_eq!(system.run("find /var/lib/rehome -perm /077"), "");

    let [callee_at, caller_at] = stage.addresses();
    let trunk = format!(
        "[[peer]]\nname = 'trunk'\naddress = '{caller_at}'\ndial = ['*']\n[b2bua]\n\
         routes = [{{ user_prefix = 'service', next_hop = '{callee_at}' }}]\n"
    );
    system.run(&format!("echo \"{trunk}\" >> /etc/rehome/rehome.toml; systemctl restart rehome"));
    let mut callee = Sipp::callee(stage, "uas_patient", callee_at, 1);
    // Longer than `TimeoutStopSec`, so that the process must ask systemd for more time.
    let load = Load { calls: 1, per_second: 10, hold: Duration::from_secs(20) };
    let edge = SocketAddr::from(([192, 0, 2, 1], 5060));
    let mut caller = Sipp::caller_named(stage, "one", "uac_hold_logged", [caller_at, edge], &load);
    wait_until("the call", PATIENCE, || !caller.tags().is_empty());
    system.run("systemctl stop rehome");
    assert_eq!([caller.finish(PATIENCE).successful, callee.finish(PATIENCE).successful], [1, 1]);
    assert!(system.run("journalctl -u rehome").contains("draining"));
}

/// The sites are not `auto_failover`, so the test alone says where calls go.
fn configure_two_sites(system: &System, callee: SocketAddr) {
    let write = |name: &str, text: String| {
        fs::write(system.root.join("etc/rehome").join(name), text).expect("the system is ours");
    };
    write("secret.hex", crate::harness::config::SECRET.into());
    let secret = "secret_file = '/etc/rehome/secret.hex'";
    let mut balancer = format!(
        "role = 'balancer'\nsite = {{ {secret} }}\nadmin = {{ listen = '127.0.9.1:8080' }}\n\
         [balancer]\nlisten = '127.0.9.1:5060'\ninner = '127.0.9.1:6060'\ndown_after_ms = 2000\n"
    );
    for (id, other) in [(1, 2), (2, 1)] {
        balancer += &format!("[[balancer.site]]\nid = {id}\nengines = ['127.0.{id}.1:6060']\n");
        let text = format!(
            "site = {{ id = {id}, data_dir = 'data', {secret} }}\n\
             admin = {{ listen = '127.0.{id}.1:8080' }}\nb2bua = {{ next_hop = '{callee}' }}\n\
             [sip]\nadvertise = '127.0.9.1:5060'\n\
             edge = {{ listen = '127.0.{id}.1:6060', balancers = ['127.0.9.1:6060'] }}\n\
             [sites]\nlisten = '127.0.{id}.1:9100'\nbackup_to = {other}\n\
             peer = [{{ id = {other}, address = '127.0.{other}.1:9100' }}]\n"
        );
        write(&format!("site{id}.toml"), text);
    }
    write("balancer.toml", balancer);
}

fn two_sites(stage: &Stage, system: &System) {
    let [callee_at, caller_at] = stage.addresses();
    configure_two_sites(system, callee_at);
    let units = "rehome@site1 rehome@site2 rehome@balancer";
    system.run(&format!("systemctl enable --now {units}"));
    let both_are_up = || {
        wait_for("both sites at the balancer", PATIENCE, || {
            let status = system.run("rehome status --json --admin 127.0.9.1:8080");
            let status: admin_api::StatusReply = serde_json::from_str(&status).ok()?;
            let mut engines = status.balancer?.engines.into_iter();
            engines.all(|engine| engine.health == admin_api::route::Health::Up).then_some(())
        });
    };
    both_are_up();
    // Each evacuation waits 32 s for the calls that have ended at its site.
    let load = Load { calls: 2_400, per_second: 20, hold: Duration::from_secs(10) };
    let mut callee = Sipp::callee(stage, "uas_patient", callee_at, load.calls);
    let edge = SocketAddr::from(([127, 0, 9, 1], 5060));
    let mut caller = Sipp::caller(stage, "uac_hold_logged", caller_at, edge, &load);
    wait_until("calls", PATIENCE, || calls(system, "127.0.1.1:8080") > 50);

    let said = system.install("new.deb");
    assert!(said.contains("still run the earlier program: rehome@balancer"), "{said}");
    let programs = format!(
        "for id in $(systemctl show --value -p MainPID {units}); do readlink /proc/$id/exe; done"
    );
    assert_eq!(system.run(&programs).matches("(deleted)").count(), 3);
    system.run("systemctl restart rehome@balancer");
    for (id, other) in [(1, 2), (2, 1)] {
        system.run(&format!(
            "rehome route set 1=1 2=2 --weights {id}=0,{other}=1 --admin 127.0.9.1:8080
             timeout 100 rehome evacuate --from {id} --to {other} --wait --admin 127.0.{id}.1:8080
             systemctl restart rehome@site{id}"
        ));
        both_are_up();
    }
    system.run("rehome route set 1=1 2=2 --weights 1=1,2=1 --admin 127.0.9.1:8080");
    assert_eq!(system.run(&programs), "/usr/bin/rehome\n".repeat(3));
    let placed = caller.steps().len();
    let (heard, reached) = (caller.finish(load.placing() + PATIENCE), callee.finish(PATIENCE));
    stage.say(&format!(
        "a balancer and two sites upgraded by their package, {placed} calls placed by then; {} \
         succeeded, {} failed",
        heard.successful,
        heard.failed + reached.failed
    ));
    assert!(placed < load.calls as usize, "the load ended before the upgrade");
    assert_eq!([heard.successful, reached.successful], [u64::from(load.calls); 2]);
}
