//! A new provider's way through the README, "Installing", "Three VMs" and "Your first customer",
//! on clean machines behind NAT. Each command must print what its page shows.

use std::process::Command;
use std::time::Duration;

use serde_json::json;

use super::RESTARTS;
use crate::deployment::SOON;
use crate::deployment::machine::Fault;
use crate::deployment::rented::cloud::{Cloud, Recipe};
use crate::deployment::rented::guide::{
    SOFTPHONE, connect, first_customer, follow, hang_up, last_words,
};
use crate::harness::process::PROGRAM;
use crate::harness::program::assert_has;
use crate::harness::stage::Stage;
use crate::harness::system::System;
use crate::harness::{let_pass, packages, page, wait_until};
use crate::office;
use crate::script::{Script, node, sdk};

const README: &str = include_str!("../../../../../../README.md");
const THREE_VMS: &str = include_str!("../../../../../../docs/guide/three-machines.md");
/// The page says to hang up so long after the loss.
const HANG_UP_AFTER: Duration = Duration::from_secs(3);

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

fn wait_until_all_is_well(cloud: &Cloud<'_>) {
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
    for heading in ["1. Prepare", "3. Start", "4. Add the carrier", "5. Run the drill"] {
        follow(cloud, THREE_VMS, heading);
    }
    let passwords = last_words(&follow(cloud, THREE_VMS, "6. Add two phones"), "password");
    let mut alice = cloud.log_in(SOFTPHONE, "alice", "example.net", &passwords[0]);
    let mut bob = cloud.log_in(SOFTPHONE, "bob", "example.net", &passwords[1]);
    let call = connect(&mut alice, "bob", &mut bob);
    follow(cloud, THREE_VMS, "7. Make a call");
    cloud.hosts[0].suffer(Fault::Killed);
    let_pass(HANG_UP_AFTER);
    follow(cloud, THREE_VMS, "8. Power a off");
    take_picture(cloud);
    hang_up(&mut alice, &mut bob, call);
    follow(cloud, THREE_VMS, "9. Hang up");
    cloud.hosts[0].recover(Fault::Killed);
    wait_until_all_is_well(cloud);
    assert_has(&cloud.hosts[2].rehome("drill --move").succeeded(), &["has left the records"]);
    // The two phones stay registered meanwhile.
    let _spare_carrier = first_customer(cloud, SOFTPHONE, 2);
    wait_until_all_is_well(cloud);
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
