//! A new provider's way through the README, "Installing", "Three VMs" and "Your first customer",
//! on clean machines behind NAT. Each command must print what its page shows.

use std::process::Command;
use std::time::Duration;

use serde_json::json;

use super::RESTARTS;
use crate::deployment::SOON;
use crate::deployment::machine::Fault;
use crate::deployment::rented::cloud::{self, Account, Cloud, Recipe};
use crate::deployment::rented::{BILL_OFF_MAX, bills};
use crate::ear::Ear;
use crate::harness::process::PROGRAM;
use crate::harness::program::assert_has;
use crate::harness::stage::Stage;
use crate::harness::system::System;
use crate::harness::{let_pass, packages, page, try_wait_for, wait_until};
use crate::network::{CARRIER, Line, TRUNK};
use crate::office::{self, hear_each_other};
use crate::phone::{Call, Event, Kind, Phone};
use crate::script::{Script, node, sdk};

const README: &str = include_str!("../../../../../../README.md");
const THREE_VMS: &str = include_str!("../../../../../../docs/guide/three-machines.md");
const CUSTOMER: &str = include_str!("../../../../../../docs/guide/onboarding.md");
const SOFTPHONE: Account = Account::Udp(Kind::Baresip);
/// The page says to hang up so long after the loss.
const HANG_UP_AFTER: Duration = Duration::from_secs(3);
/// These commands only look, so a reader repeats them until they show what is due.
const LOOKS: [&str; 3] = ["rehome watch", "rehome calls", "rehome legs"];

fn rent(stage: &Stage) -> Cloud<'_> {
    packages::provide_new(stage);
    let mut cloud = Cloud::new(stage, Recipe::Dns);
    for host in &mut cloud.hosts {
        page::follow(host.boot_clean(stage), page::INSTALL, "Installing");
    }
    cloud
}

fn system<'a>(cloud: &'a Cloud<'_>, name: &str) -> &'a System {
    let host = cloud.hosts.iter().find(|host| host.name == name).expect("one of the three");
    host.system.as_ref().expect("it runs")
}

/// The last word of each line that begins so.
fn last_words(printed: &str, start: &str) -> Vec<String> {
    let lines = printed.lines().filter(|line| line.starts_with(start));
    lines.filter_map(|line| line.rsplit(' ').next()).map(String::from).collect()
}

/// Runs the commands below a heading, each at its hosts, and returns all that they print.
fn follow(cloud: &Cloud<'_>, text: &str, heading: &str) -> String {
    let mut all = String::new();
    for step in page::steps(text, heading) {
        let (command, names) = step.command.split_once("# at ").expect("it names its hosts");
        for name in names.split(" and ") {
            let token = last_words(&all, &format!("  at {name}:")).concat();
            let command = command.replace("TOKEN", &token);
            let only_looks = LOOKS.iter().any(|look| command.contains(look));
            let mut printed = String::new();
            try_wait_for(3 * SOON, || {
                printed = system(cloud, name).run(&command);
                if only_looks && !step.shows(&printed) {
                    let_pass(Duration::from_secs(1));
                    return None;
                }
                Some(())
            });
            println!("{name}$ {command}\n{printed}");
            step.assert_shows(&printed);
            all += &printed;
        }
    }
    all
}

fn connect(caller: &mut Phone, number: &str, callee: &mut Phone) -> [Call; 2] {
    let dialled = caller.call(number).expect("it dials");
    let taken = callee.new_call(Event::Incoming).expect("it rings");
    callee.tell("answer", taken).expect("it answers");
    caller.wait(Event::Talking, dialled).expect("it is connected");
    hear_each_other(caller, callee).expect("the call has sound");
    [dialled, taken]
}

fn hang_up(caller: &mut Phone, callee: &mut Phone, [dialled, taken]: [Call; 2]) {
    hear_each_other(caller, callee).expect("the call still has sound");
    caller.tell("hang up", dialled).expect("it hangs up");
    callee.wait(Event::Ended, taken).expect("the other phone is told");
}

fn power_on(cloud: &mut Cloud<'_>) {
    cloud.hosts[0].recover(Fault::Killed);
    wait_until("host a to rejoin", 4 * SOON, || {
        let_pass(Duration::from_secs(1));
        let seen = cloud.json(1, "watch --once");
        seen["sites"][0]["state"] == "healthy" && seen["findings"] == json!([])
    });
}

/// Makes the picture of the README, if `REHOME_SCREENSHOTS` names a folder for it.
fn take_picture(cloud: &Cloud<'_>) {
    if std::env::var_os("REHOME_SCREENSHOTS").is_some() {
        let token = system(cloud, "b").run("cat /var/lib/rehome/host/admin.token");
        let mut browser = node("test/failover-picture.mjs");
        cloud.hosts[1].run(browser.args(["https://10.2.0.1:8080", token.trim()])).succeeded();
    }
}

fn three_vms(cloud: &mut Cloud<'_>) {
    cloud.stage.write("tsig.key", &cloud.stage.read("rehome.key"));
    for heading in ["1. Prepare", "3. Start", "4. Run the drill"] {
        follow(cloud, THREE_VMS, heading);
    }
    let passwords = last_words(&follow(cloud, THREE_VMS, "5. Add two phones"), "password");
    let mut alice = cloud.log_in(SOFTPHONE, "alice", "example.net", &passwords[0]);
    let mut bob = cloud.log_in(SOFTPHONE, "bob", "example.net", &passwords[1]);
    let call = connect(&mut alice, "bob", &mut bob);
    follow(cloud, THREE_VMS, "6. Make a call");
    cloud.hosts[0].suffer(Fault::Killed);
    let_pass(HANG_UP_AFTER);
    follow(cloud, THREE_VMS, "7. Power a off");
    take_picture(cloud);
    hang_up(&mut alice, &mut bob, call);
    follow(cloud, THREE_VMS, "8. Hang up");
    power_on(cloud);
    // The two phones stay registered meanwhile.
    first_customer(cloud);
}

fn first_customer(cloud: &mut Cloud<'_>) {
    let _spare = cloud::start_carrier(cloud.stage, "spare", TRUNK, cloud::EDGES);
    let at_carrier = Ear::at(CARRIER.ip());
    let at_spare = Ear::at(TRUNK.ip());
    follow(cloud, CUSTOMER, "1. Add a second carrier");
    let password = last_words(&follow(cloud, CUSTOMER, "2. Add the customer"), "password").concat();
    let mut desk = cloud.log_in(SOFTPHONE, "11", "acme.example", &password);

    let mut caller = cloud.outsider("+49405551235");
    let call = connect(&mut caller, "+493055500", &mut desk);
    hang_up(&mut caller, &mut desk, call);

    let settings = json!({ "proxy": TRUNK });
    let mut far =
        office::phone(cloud.stage, (Kind::Baresip, "+49405551236", Line::Open), &settings);
    far.shows(Event::Registered).expect("it logs in");
    // The first carrier is silent for this call's INVITE, which is longer than an OPTIONS.
    let invites = format!("ip daddr {} udp length > 700", CARRIER.ip());
    cloud.hosts.iter().for_each(|host| host.block(&[&invites]));
    let call = connect(&mut desk, "0405551236", &mut far);
    hang_up(&mut desk, &mut far, call);
    cloud.hosts.iter().for_each(|host| host.block(&[]));
    assert_has(&cloud.hosts[2].rehome("drill --move").succeeded(), &["has left the records"]);

    let mut callee = cloud.outsider("+49405551234");
    let call = connect(&mut desk, "0405551234", &mut callee);
    cloud.hosts[0].suffer(Fault::Killed);
    let_pass(HANG_UP_AFTER);
    hang_up(&mut desk, &mut callee, call);
    assert_eq!(cloud.hosts[1].rehome("legs --from 1h").status.code(), Some(3));
    power_on(cloud);

    let bill = follow(cloud, CUSTOMER, "3. Write the bill");
    assert_billed(&bill, &caller.user, "carrier", &at_carrier);
    assert_billed(&bill, &far.user, "spare", &at_spare);
    assert_billed(&bill, &callee.user, "carrier", &at_carrier);
}

/// The bill has one answered leg with this number, as long as the carrier's packets say.
fn assert_billed(bill: &str, number: &str, trunk: &str, carrier: &Ear) {
    let rows: Vec<Vec<&str>> = bill.lines().map(|line| line.split(',').collect()).collect();
    let head = rows.iter().find(|row| row[0] == "begun").expect("the columns are named");
    let column = |name: &str| head.iter().position(|it| *it == name).expect("it is a column");
    let is_billed = |row: &&Vec<&str>| row.contains(&number) && !row[column("answered")].is_empty();
    let legs: Vec<_> = rows.iter().filter(is_billed).collect();
    assert_eq!(legs.len(), 1, "{number} in\n{bill}");
    assert_eq!(legs[0][column("trunk")], trunk);
    let billed = Duration::from_millis(legs[0][column("duration_ms")].parse().expect("a number"));
    let carried = bills::carried(carrier, number).expect("the carrier has seen the call");
    println!("{number}: {billed:?} billed, {carried:?} carried");
    assert!(billed.abs_diff(carried) <= BILL_OFF_MAX);
}

#[test]
#[ignore = "needs a clean Debian: from `cargo xtask test --full`, or in REHOME_DEBIAN"]
fn three_vms_lead_to_a_customer_with_two_carriers_a_lost_host_and_a_right_bill() {
    office::test("packaged_guide", |stage| {
        let mut cloud = rent(stage);
        three_vms(&mut cloud);
        for system in cloud.hosts.iter().flat_map(|host| &host.system) {
            assert_eq!(system.run(RESTARTS), "0\n");
            assert_eq!(system.run("find /var/lib/rehome -not -user rehome"), "");
        }
    });
}

/// The commands of cargo are left out, because they would build Rehome and start these tests.
#[test]
#[ignore = "needs a clean Debian: from `cargo xtask test --full`, or in REHOME_DEBIAN"]
fn the_readme_works_as_printed() {
    office::test("packaged_readme", |stage| {
        let cloud = rent(stage);
        for step in page::steps(README, "Rehome") {
            if !step.command.starts_with("cargo ") {
                step.assert_shows(&system(&cloud, "w").run(&step.command));
            }
        }
        let file = README.split("```").find_map(|block| block.strip_prefix("toml"));
        stage.write("office.toml", file.expect("the README has a file"));
        follow(&cloud, README, "An office");

        packages::output(Command::new("mkdir").arg(stage.path("sdk")));
        packages::output(Command::new("cp").arg("-r").arg(sdk("python")).arg(stage.path("sdk")));
        let line = page::steps(README, "An application").remove(0).command;
        let mut shell = Command::new("sh");
        shell.args(["-c", &line.replacen("rehome", "exec \"$0\"", 1), PROGRAM]);
        shell.env("PYTHONPATH", sdk("python/src"));
        let mut dev = Script::start(stage, "dev", shell.current_dir(stage.folder()));
        wait_until("its page", SOON, || dev.has_said("http://127.0.0.1:3000/"));
    });
}
