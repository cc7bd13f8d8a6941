//! Two applications in Python speak Ro, Rf and Sh with freeDiameter, over TCP and TLS, while one of
//! its two daemons is busy, frozen and killed.

use std::time::Duration;

use sip_message::Method;

use super::examples::sections;
use super::script::{PATIENCE, Script, example};
use super::site::{self, accept, dial, hear, status, wait_until};
use crate::harness::charging::{Charging, INITIAL, TERMINATION, is_connected};
use crate::harness::pair::{End, Pair};
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::wait_for;

const OWN_AVP: &str = "dictionary.Tariff = { code = 1, vendor = 32473, type = 'UTF8String' }\n";

/// A whole call of this user.
fn call(pair: &mut Pair, user: &str) {
    let dialog = dial(pair, user, "bob");
    let invite = hear(pair, End::Callee, &Method::Invite);
    let mut talk = pair.answer(dialog, &invite).expect("the call is connected");
    // A call that ends in the millisecond of its answer is charged nothing.
    pair.let_work(Duration::from_millis(20));
    pair.caller.ask_in(&mut talk.caller, Method::Bye);
    accept(pair, End::Callee, &Method::Bye);
}

/// Waits until a daemon has got a request of credit control.
fn wait_request(pair: &mut Pair, charging: &Charging, at: &str, user: &str, kind: u32) {
    let find = || {
        charging.books.journal().into_iter().find(|it| {
            (it.command, it.kind) == (272, kind) && it.server.contains(at) && it.user.contains(user)
        })
    };
    wait_until(pair, &format!("the request {kind} of {user} at {at}"), || find().is_some());
}

fn start(stage: &Stage, charging: &Charging) -> (Node, Pair, [Script; 2]) {
    let mut text = String::new();
    let scripts = ["subscriber.py", "prepaid.py"].map(|name| {
        let (at, mut command) = (stage.address(), example(name));
        text += sections(name, at).split("[service.billing]").next().expect("it has a beginning");
        Script::serve(stage, name, command.env("REHOME_APPLICATION_SECRET", name), at)
    });
    let identity = "ims.as.example.net";
    let files = charging.authority.issue(stage.folder(), identity);
    let (port, ca, cert, key) =
        (charging.peers[1].tls_port, &files.ca_file, &files.cert_file, &files.key_file);
    let text = text
        .replace(
            "\"aaa://127.0.0.1:3868\"",
            &format!("'aaas://127.0.0.1:{port}'\nca_file = {ca:?}"),
        )
        .replace(
            "\ninterfaces",
            &format!(
                "\nidentity = '{identity}'\ncert_file = {cert:?}\nkey_file = {key:?}\ninterfaces"
            ),
        );
    let billing = charging.service(&format!("watchdog_ms = 6000\nreconnect_ms = 500\n{OWN_AVP}"));
    let billing = billing.replace("\nCC-Request-Type", "\nTariff = 'night'\nCC-Request-Type");
    let (node, pair) = site::start(stage, 1, stage.address(), &(text + &billing));
    (node, pair, scripts)
}

#[test]
fn freediameter_answers_ro_rf_and_sh_and_one_of_its_two_daemons_may_fail() {
    let stage = Stage::new("sdk_diameter");
    let mut charging = Charging::start(&stage);
    let (mut node, mut pair, _scripts) = start(&stage, &charging);
    node.wait_until("has all peers", PATIENCE, is_connected);
    for (caller, refusal) in [("600-barred", 403), ("600-stranger", 403), ("0-poor", 402)] {
        dial(&mut pair, caller, "bob");
        assert_eq!(status(&mut pair, &Method::Invite), refusal, "{caller}");
    }

    // A daemon that was slow comes last for a while, and would not be asked while it is busy.
    node.wait_until("trusts all peers", PATIENCE, is_connected);
    charging.books.switch("busy-ocs1.example.net", true);
    call(&mut pair, "600-busy");
    wait_request(&mut pair, &charging, "ocs2", "busy", TERMINATION);
    charging.books.switch("busy-ocs1.example.net", false);
    node.wait_until("trusts the busy peer again", PATIENCE, is_connected);

    charging.peers[0].signal("-STOP");
    call(&mut pair, "600-frozen");
    wait_request(&mut pair, &charging, "ocs2", "frozen", INITIAL);
    wait_request(&mut pair, &charging, "ocs2", "frozen", TERMINATION);
    node.wait_until("suspects it", PATIENCE, |status| status.counters["diameter_suspected"] > 0);
    charging.peers[0].signal("-CONT");
    node.wait_until("trusts the frozen peer again", PATIENCE, is_connected);

    // It dies after it has booked a charge, and before it has said so.
    charging.books.switch("mute-3", true);
    call(&mut pair, "600-killed");
    wait_request(&mut pair, &charging, "ocs", "killed", TERMINATION);
    charging.books.switch("mute-3", false);
    charging.peers[0].kill();
    node.wait_until("misses the killed peer", PATIENCE, |status| !is_connected(status));
    wait_request(&mut pair, &charging, "ocs2", "killed", TERMINATION);
    charging.peers[0].start_again();
    node.wait_until("has the killed peer back", PATIENCE, is_connected);

    let records = |kind| {
        let booked = charging.books.booked().into_iter();
        booked.filter(|it| (it.command, it.kind) == (271, kind)).collect::<Vec<_>>()
    };
    wait_until(&mut pair, "START and STOP", || [records(2).len(), records(4).len()] == [3; 2]);
    let (starts, charges) = (records(2), charging.booked(TERMINATION));
    for stop in records(4) {
        assert!(starts.iter().any(|it| (&it.session, &it.user) == (&stop.session, &stop.user)));
        assert_eq!(stop.peer, "ims.as.example.net");
    }
    let charges: Vec<_> = charges.iter().filter(|it| !it.user.contains("poor")).collect();
    assert_eq!(charges.len(), 3);
    assert!(charges.iter().all(|it| it.tariff == "night" && it.seconds > 0), "{charges:?}");
    let counters = node.wait_serving().counters;
    assert!(counters["diameter_refused"] > 0 && counters["diameter_broken"] > 0, "{counters:?}");
    assert_eq!(counters["diameter_malformed"], 0);

    node.signal("-INT");
    wait_for("the disconnection", PATIENCE, || {
        charging.peers[1].log().contains("sent a DPR with cause: REBOOTING").then_some(())
    });
    let (failovers, duplicates) = (counters["diameter_failovers"], charging.duplicates());
    stage.say(&format!("{failovers} failovers, {duplicates} duplicates, each call charged once"));
}
