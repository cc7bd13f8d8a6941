//! `docs/guide/deploy-application.md` as it is printed, with the application of the README.

use std::process::Command;

use super::super::SOON;
use super::super::machine::Fault;
use super::super::world::{Recipe, World};
use crate::harness::admin::Admin;
use crate::harness::process::PROGRAM;
use crate::harness::program::{self, assert_has};
use crate::harness::stage::Stage;
use crate::harness::system::System;
use crate::harness::{packages, wait_until};
use crate::office::{self, hear_each_other};
use crate::phone::{Call, Event, Kind, Phone};
use crate::script::{Script, sdk};

const PAGE: &str = include_str!("../../../../../../docs/guide/deploy-application.md");
const README: &str = include_str!("../../../../../../README.md");
const APP: &str = "greeting/app.py";

/// The first block of this kind below a heading.
fn block(text: &'static str, heading: &str, kind: &str) -> &'static str {
    let (_, below) = text.split_once(&format!("## {heading}")).expect("the page has the heading");
    below.split("```").find_map(|block| block.strip_prefix(kind)).expect("it has such a block")
}

fn system<'a>(world: &'a World<'_>, name: &str) -> &'a System {
    let host = world.hosts.iter().find(|host| host.name == name).expect("one of the three");
    host.system.as_ref().expect("it was booted")
}

/// Runs the commands below a heading, each at its hosts. They must print what the page shows.
fn follow(world: &World<'_>, heading: &str) -> String {
    let mut printed = String::new();
    for line in block(PAGE, heading, "console\n").lines() {
        let Some(line) = line.strip_prefix("$ ") else {
            assert_has(&printed, &[line]);
            continue;
        };
        let (command, hosts) = line.split_once("# at ").expect("a command and its hosts");
        let command = command.replace("KEY", printed.split_whitespace().last().unwrap_or(""));
        if command.contains("--number") {
            try_under_dev(world.stage);
        }
        for name in hosts.split(" and ") {
            printed += &system(world, name).run(&command);
        }
    }
    world.stage.say(&format!("{heading}:\n{printed}"));
    printed
}

/// The very folder takes a step under `rehome dev`, which leaves its own files there.
fn try_under_dev(stage: &Stage) {
    assert_has(&stage.read(APP), &[block(README, "An application", "python\n")]);
    let mut command = Command::new("env");
    command.args(["-C", "greeting", PROGRAM, "dev", "app.py"]);
    let mut dev = Script::start(stage, "dev", &mut command);
    wait_until("its welcome", SOON, || dev.has_said("its own pages"));
    let pages = Admin { address: ([127, 0, 0, 1], 3020).into(), host: None };
    wait_until("a step", SOON, || {
        pages.exchange("GET", "/app/", "").is_ok() && dev.has_said("state")
    });
}

/// Makes the application say goodbye by a tone, after this statement. The tone needs the state.
fn edit(stage: &Stage, hertz: u32, statement: &str) {
    let first = block(README, "An application", "python\n");
    let goodbye = first.lines().find(|line| line.contains("Goodbye")).expect("it says so");
    let lines = format!(
        "    {statement}\n    print(call.state['who'], 'has pressed', event.digits)\n    \
         call.play(CALLER, 'tone:{hertz}/1500')"
    );
    stage.write(APP, &first.replace(goodbye, &lines));
}

fn call_in(phone: &mut Phone) -> Call {
    let call = phone.call("600").expect("it dials");
    phone.wait(Event::Talking, call).expect("the application answers");
    // The greeting also shows that the ACK has arrived, which baresip sends only once.
    phone.ear.forget();
    wait_until("the spoken greeting", SOON, || phone.ear.loud_packets() >= 25);
    call
}

#[track_caller]
fn hears_goodbye(phone: &mut Phone, call: Call, hertz: u32) {
    phone.ear.forget();
    phone.digits(call, "7").expect("the call lives");
    phone.ear.wait(hertz, 25).expect("the right version takes the key");
    phone.wait(Event::Ended, call).expect("the application hangs up");
}

fn reaches_emergency(world: &World<'_>, phone: &mut Phone) {
    let calls = || world.stage.read("carrier.log").matches("call: sip:112@").count();
    let before = calls();
    let call = phone.call("112").expect("it dials");
    wait_until("112 at the carrier", SOON, || calls() > before);
    phone.tell_now("hang up", call).expect("it hangs up");
}

#[track_caller]
fn both_run(world: &World<'_>, version: u32) {
    world.wait(2, "hosting", |all| {
        ["a", "b"]
            .iter()
            .all(|it| all["applications"]["greeting"]["hosts"][it]["version"] == version)
    });
}

#[track_caller]
fn is_refused(world: &World<'_>, line: &str, why: &str) {
    let ran = world.hosts[0].rehome(line);
    assert_eq!(ran.status.code(), Some(1), "{}", ran.printed());
    assert_has(&ran.printed(), &[why]);
}

/// The deployment of the manual under systemd, with a checkout's SDK and the phones of its users.
fn boot(stage: &Stage) -> (World<'_>, [Phone; 2]) {
    packages::provide_new(stage);
    let mut copy = Command::new("cp");
    copy.args(["-r", "--parents", "sdk/python/src", "sdk/python/examples"]).arg(stage.folder());
    program::run(copy.current_dir(sdk(".."))).succeeded();
    let mut world = World::new(stage, Recipe::MovingAddress);
    for host in &mut world.hosts {
        host.boot(stage, "new.deb");
    }
    world.run_commands();
    let phones = ["alice", "bob"].map(|user| {
        let mut phone = world.phone((Kind::Baresip, "udp"), user, &format!("change-me-{user}"));
        phone.shows(Event::Registered).expect("it logs in");
        phone
    });
    (world, phones)
}

#[test]
#[ignore = "needs a clean Debian: from `cargo xtask test --full`, or in REHOME_DEBIAN"]
fn the_page_takes_calls_through_an_upgrade_a_rollback_and_the_death_of_a_host() {
    office::test("packaged_application", |stage| {
        let (mut world, [mut alice, mut bob]) = boot(stage);
        is_refused(&world, "deploy sdk", "does not allow applications");
        follow(&world, "Allow it");
        follow(&world, "Deploy it");
        reaches_emergency(&world, &mut bob);

        let call = call_in(&mut alice);
        edit(stage, 1_000, "pass");
        follow(&world, "Change it");
        hears_goodbye(&mut alice, call, 1_000);

        break_it(&world, &mut alice);

        edit(stage, 1_400, "pass");
        follow(&world, "Change it");
        let call = call_in(&mut alice);
        follow(&world, "Go back");
        hears_goodbye(&mut alice, call, 1_000);

        lose_a_host(&mut world, &mut alice, &mut bob);
        serve_a_page(&world, &mut alice, &mut bob);
        confine(&world);
        forbid_at_a(&world, &mut alice);
    });
}

fn break_it(world: &World<'_>, phone: &mut Phone) {
    let call = call_in(phone);
    world.stage.write(APP, "import no_such_library");
    is_refused(world, "deploy greeting", "the Python module `no_such_library`");
    is_refused(world, "deploy greeting -- ruby app.rb", "`ruby` is not installed");
    edit(world.stage, 1_200, "call.state['missing']");
    follow(world, "Change it");
    hears_goodbye(phone, call, 1_000);
    both_run(world, 2);
    let shown = ["before took: KeyError", "v5 KeyError: 'missing'", "v2 alice has pressed 7"];
    assert_has(&follow(world, "See it"), &shown);
    world.wait(2, "watch --once", |it| it["findings"].to_string().contains("was rolled back"));
}

fn lose_a_host(world: &mut World<'_>, alice: &mut Phone, bob: &mut Phone) {
    let call = call_in(alice);
    world.hosts[0].suffer(Fault::Killed);
    world.wait(1, "route show", |it| it["health"]["1"]["state"] == "dead");
    reaches_emergency(world, bob);
    hears_goodbye(alice, call, 1_000);

    let call = call_in(alice);
    edit(world.stage, 1_600, "pass");
    let ran = world.hosts[1].rehome("deploy greeting");
    assert_has(&ran.printed(), &["a: it is away", "b: runs it"]);
    world.hosts[0].recover(Fault::Killed);
    both_run(world, 7);
    hears_goodbye(alice, call, 1_600);
    world.wait(2, "drill", |it| it["passed"] == true);
}

fn serve_a_page(world: &World<'_>, alice: &mut Phone, bob: &mut Phone) {
    follow(world, "Serve a page");
    world.stage.write("web.toml", block(PAGE, "Serve a page", "toml"));
    let file = "/var/lib/rehome/host/deployment.toml";
    system(world, "a").run(&format!("cat web.toml >> {file}; rehome apply {file} --wait-s 180"));
    let fetch = |host: &str, method: &str, path: &str| {
        let mut curl = Command::new("curl");
        curl.args(["-sSf", "--noproxy", "*", "-u", "click:change-me-click", "-X", method]);
        curl.args(["--resolve", &format!("sip.example.net:443:{host}"), "--cacert"]).arg(&world.ca);
        program::run(curl.arg(format!("https://sip.example.net/click/{path}"))).succeeded()
    };
    let [a, b] = ["192.0.2.1", "203.0.113.1"];
    assert_has(&fetch(b, "GET", ""), &["<h1>Click to call"]);
    let session = fetch(a, "PUT", "call?a=Alice&b=Bob").replace('"', "");
    let calls = [&mut *alice, &mut *bob].map(|phone| {
        let call = phone.new_call(Event::Incoming).expect("it rings");
        phone.tell("answer", call).expect("it answers");
        call
    });
    hear_each_other(alice, bob).expect("they talk");
    let path = format!("call?session={session}");
    assert_has(&fetch(b, "GET", &path), &["connected"]);
    fetch(b, "DELETE", &path);
    bob.wait(Event::Ended, calls[1]).expect("the page hangs up");
}

fn confine(world: &World<'_>) {
    let a = system(world, "a");
    a.run("mkdir confined; cp -r greeting/rehome confined");
    world.stage.write("confined/app.py", include_str!("confined.py"));
    a.run("rehome deploy confined");
    let log = "hosting log confined --lines 200";
    world.wait(0, log, |it| it.to_string().matches("version 1 answers").count() == 2);
    let log = world.hosts[0].rehome(log).succeeded();
    for refused in ["token", "key", "other code", "own code", "relay", "service"] {
        assert_has(&log, &[&format!("a v1 {refused}: refused")]);
    }
    assert_has(&log, &["file: works", "name server: works", "CapBnd: 0000000000000000"]);

    world.stage.write("confined/app.py", "b'x' * (300 << 20); print('it has got all')");
    // Python says "MemoryError" under a limit of data, and Rehome "memory" after the kernel's kill.
    is_refused(world, "deploy confined", "emory");
    assert!(!a.run("rehome hosting log confined").contains("v2 it has got all"));
    a.run("rehome hosting remove confined");
    wait_until("the end of its units", SOON, || {
        !a.run("systemctl list-units").contains("confined")
    });
    assert_eq!(a.run("find /var/lib/rehome -not -user rehome"), "");
}

/// New calls begin at a, which then has no application, and later only the key of somebody else.
fn forbid_at_a(world: &World<'_>, phone: &mut Phone) {
    let a = system(world, "a");
    let shows = |text: &str| world.wait(0, "hosting", |it| it.to_string().contains(text));
    a.run("rehome hosting forbid");
    shows("allows no applications");
    a.run(&format!("rehome hosting allow {}", "0".repeat(64)));
    shows("not deployed with the key");
    assert!(!a.run("systemctl list-units").contains("rehome-app-"));
    let call = call_in(phone);
    hears_goodbye(phone, call, 1_600);
}
