//! Phones that log in: they ring and hear each other, before and after the death of their site,
//! and with the configuration that the guide shows.

use std::fs::File;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::json;

use crate::ear::Ear;
use crate::first_office;
use crate::harness::process::{Node, PROGRAM};
use crate::harness::sipp::Sipp;
use crate::harness::stage::Stage;
use crate::harness::{program, try_wait_for};
use crate::network::{CARRIER, EDGE, Line, sip_at};
use crate::office::{self, Office, hear_each_other};
use crate::phone::Event::{Ended, Incoming, Registered, Rejected, Talking, Text};
use crate::phone::Kind::{Baresip, Linphone, Pjsip};
use crate::phone::{Outcome, Phone};
use crate::scenarios::{self, People, hang_up, talk};

const PATIENCE: Duration = Duration::from_secs(30);

#[test]
fn real_phones_log_in_and_ring_each_other() {
    office::test("real_phones_log_in", |stage| two_sites(stage).expect("the phones do as told"));
}

fn two_sites(stage: &Stage) -> Outcome {
    let file = stage.write("users.toml", "");
    let edge = Ear::at(EDGE.ip());
    let more = format!("file = {file:?}\n[admission]\nalgorithms = ['SHA-256', 'MD5']");
    let mut office = Office::two_sites(stage, &[], |_| more.clone());
    for user in ["alice", "bob", "carol", "dave"] {
        change_users(stage, "add", user);
    }
    wait_users(&mut office.sites.one, 4);
    let [mut a, mut b, mut c, mut desk, mut mobile] = office::phones(
        stage,
        [
            (Baresip, "alice", Line::Open),
            (Linphone, "bob", Line::Open),
            (Pjsip, "carol", Line::Open),
            (Baresip, "dave", Line::Open),
            (Pjsip, "dave", Line::BehindNat),
        ],
    );
    for phone in [&a, &b, &c] {
        let register = edge.wait_sip(&["REGISTER sip:", &format!("username={:?}", phone.user)])?;
        assert!(register.contains("algorithm=SHA-256"), "{register}");
    }
    strangers_are_refused(stage, &mut office.sites.one)?;
    let packets = every_pair([&mut a, &mut b, &mut c])?;
    ring_together(&mut b, &mut mobile, &mut desk)?;
    calls_its_own_user(&mut desk, &mut mobile)?;
    is_refused(&mut c, "carol", "482 Phone Calls Itself")?;
    is_refused(&mut a, "nobody", "404 No Such User")?;
    calls_outside(stage, &mut c, "030123456")?;
    b.text("carol", "lunch?")?;
    assert_eq!(c.shows(Text)?.trim(), "lunch?");
    scenarios::blind_transfer(&mut People { a: &mut a, b: &mut c, c: &mut b })?;

    let calls = scenarios::consult(&mut People { a: &mut b, b: &mut a, c: &mut c })?;
    edge.forget();
    office.lose_site_1();
    hear_each_other(&b, &c)?;
    scenarios::connect(&mut People { a: &mut b, b: &mut a, c: &mut c }, calls)?;
    let after = every_pair([&mut a, &mut b, &mut c])?;
    ring_together(&mut c, &mut desk, &mut mobile)?;
    change_users(stage, "remove", "dave");
    wait_users(&mut office.sites.two, 3);
    is_refused(&mut a, "dave", "404 No Such User")?;
    // Whom an engine has let in is known there for two more seconds.
    let refused = try_wait_for(PATIENCE, || is_refused(&mut mobile, "nobody", "403").ok());
    refused.ok_or("a user who was removed still calls")?;
    assert_eq!(edge.sip(&["REGISTER sip:"]), [""; 0], "no phone has registered again");
    stage.say(&format!(
        "3 kinds logged in by SHA-256; packets with the other's tone at each end of 6 pairs: at \
         least {packets}, and {after} through site 2 without a new REGISTER"
    ));
    Ok(())
}

/// `rehome users add` or `remove`, on the file that both sites read.
fn change_users(stage: &Stage, verb: &str, user: &str) {
    let mut command = Command::new(PROGRAM);
    command.args(["users", verb, user, "--no-wait", "--config"]).arg(stage.path("site2.toml"));
    if verb == "add" {
        let password = File::open(stage.write("password", &office::password(user)));
        command.arg("--password-stdin").stdin(password.expect("it was just written"));
    }
    program::run(&mut command).succeeded();
}

fn wait_users(site: &mut Node, count: u64) {
    site.wait_until("has read the users", PATIENCE, |status| {
        status.directory.iter().map(|source| source.users).sum::<u64>() == count
    });
}

fn strangers_are_refused(stage: &Stage, site: &mut Node) -> Outcome {
    for (kind, user, counter) in
        [(Pjsip, "alice", "admission_wrong_passwords"), (Baresip, "eve", "admission_unknown_users")]
    {
        assert_eq!(site.wait_serving().counters[counter], 0, "{counter}");
        let mut phone =
            office::phone(stage, (kind, user, Line::Open), &json!({ "password": "no" }));
        assert!(phone.shows(Rejected)?.contains("403"));
        site.wait_until(counter, PATIENCE, |status| status.counters[counter] > 0);
    }
    Ok(())
}

/// Each phone calls each other one. Returns the fewest packets that any end has heard.
fn every_pair<const N: usize>(mut phones: [&mut Phone; N]) -> Outcome<usize> {
    let mut fewest = usize::MAX;
    for pair in (0..N).flat_map(|one| (0..N).map(move |other| [one, other])) {
        let Ok([caller, callee]) = phones.get_disjoint_mut(pair) else { continue };
        let [ours, theirs] = talk(caller, callee)?;
        let [here, there] = hear_each_other(caller, callee)?;
        fewest = fewest.min(here.packets).min(there.packets);
        hang_up((caller, ours), (callee, theirs))?;
    }
    Ok(fewest)
}

fn ring_together(caller: &mut Phone, winner: &mut Phone, loser: &mut Phone) -> Outcome {
    loser.ear.forget();
    let ours = caller.call(&winner.user)?;
    let (theirs, lost) = (winner.new_call(Incoming)?, loser.new_call(Incoming)?);
    winner.tell("answer", theirs)?;
    caller.wait(Talking, ours)?;
    winner.wait(Talking, theirs)?;
    loser.wait(Ended, lost)?;
    loser.ear.wait_sip(&["CANCEL sip:", "Reason: SIP;cause=200"])?;
    scenarios::hold_and_resume((winner, theirs), (caller, ours))?;
    hang_up((caller, ours), (winner, theirs))
}

/// Only the other phone of the user rings.
fn calls_its_own_user(caller: &mut Phone, other: &mut Phone) -> Outcome {
    caller.ear.forget();
    let [ours, theirs] = talk(caller, other)?;
    assert_eq!(caller.ear.sip(&["INVITE sip:", "To: <sip:dave@example.net>\r"]), [""; 0]);
    hang_up((caller, ours), (other, theirs))
}

fn is_refused(caller: &mut Phone, callee: &str, answer: &str) -> Outcome {
    let call = caller.call(callee)?;
    let why = caller.why_ended(call)?;
    why.contains(answer).then_some(()).ok_or(format!("{caller} shows {why}, not {answer}"))
}

fn calls_outside(stage: &Stage, caller: &mut Phone, number: &str) -> Outcome {
    // The phones speak PCMU alone.
    let scenario = read("interop/sipp/uas.xml").replace("AVP 8", "AVP 0");
    stage.write("trunk.xml", &scenario.replace("8 PCMA", "0 PCMU"));
    let mut trunk = Sipp::callee(stage, &stage.path("trunk").to_string_lossy(), CARRIER, 1);
    let line = Ear::at(CARRIER.ip());
    let call = caller.call(number)?;
    caller.wait(Talking, call)?;
    let identity = format!("P-Asserted-Identity: <sip:{}@", caller.user);
    line.wait_sip(&[&format!("INVITE sip:{number}@"), &identity])?;
    caller.tell("hang up", call)?;
    caller.wait(Ended, call)?;
    assert_eq!(trunk.finish(PATIENCE).successful, 1);
    Ok(())
}

#[test]
fn the_office_of_the_readme_works() {
    office::test("office_toml", |stage| example(stage).expect("the phones do as told"));
}

fn read(file: &str) -> String {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    std::fs::read_to_string(root.join(file)).expect("the repository has it")
}

fn example(stage: &Stage) -> Outcome {
    let here = EDGE.ip().to_string();
    let mut site = first_office::start(stage, sip_at(99).ip(), "");
    let start = |kind, user| {
        let settings = json!({ "domain": here, "password": format!("change-me-{user}") });
        office::phone(stage, (kind, user, Line::Open), &settings)
    };
    let (mut alice, mut bob) = (start(Pjsip, "alice"), start(Baresip, "bob"));
    alice.shows(Registered)?;
    bob.shows(Registered)?;
    every_pair([&mut alice, &mut bob])?;
    // A phone without a password, at the address of the trunk.
    let settings = json!({ "domain": here, "tone": 450 });
    let mut outsider = Phone::start(stage, (Pjsip, "+4940654321"), (99, Line::Open), &settings);
    outsider.wait_ready()?;
    let [ours, theirs] = talk(&mut alice, &mut outsider)?;
    hang_up((&mut alice, ours), (&mut outsider, theirs))?;

    // The secret and the registrations outlive the process.
    let secret = || std::fs::read(stage.path("office/secret.hex")).expect("the start has made it");
    let before = secret();
    site.replace(Path::new(PROGRAM), "-TERM");
    first_office::wait_serving();
    assert_eq!(secret(), before);
    let theirs = outsider.call("+4930123456")?;
    let hers = alice.new_call(Incoming)?;
    alice.tell("refuse", hers)?;
    let his = bob.new_call(Incoming)?;
    bob.tell("answer", his)?;
    bob.wait(Talking, his)?;
    hear_each_other(&outsider, &bob)?;
    hang_up((&mut outsider, theirs), (&mut bob, his))
}
