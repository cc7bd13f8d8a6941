//! Callers leave their tones for Bob, who hears them before and after the death of a site.

use std::time::Duration;

use admin_api::{VoicemailMessage, VoicemailReply};

use super::{PACKETS, SOON, dial, hang_up, hears, press};
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::{let_pass, wait_for};
use crate::network::Line::{BehindNat, Open};
use crate::office;
use crate::phone::Event::{Ended, Incoming};
use crate::phone::Kind::{Baresip, Linphone, Pjsip};
use crate::phone::{Outcome, Phone};

const SECTION: &str = r#"
[voicemail]
messages_max = 2
message_max_s = 5
message_min_ms = 100
wait_s = 120
sounds = { greeting = "tone:600/2000", beep = "tone:1000/1500" }
"#;
const GREETING: u32 = 600;
const BEEP: u32 = 1000;
const FULL: u32 = 300;
const NO_MORE: u32 = 400;
const BOX: &str = "/v1/voicemail/bob";

#[test]
fn callers_leave_messages_that_outlive_their_site() {
    office::test("voicemail", |stage| play(stage).expect("voicemail works"));
}

#[test]
fn a_caller_is_told_that_a_full_storage_would_keep_no_message() {
    office::test("voicemail_full", |stage| {
        std::fs::write(stage.subfolder("recordings1").join("filler"), [0; 990]).expect("it is new");
        let more = format!("bytes_max = 1000\n{SECTION}");
        let _office = super::office(stage, &[("alice", ""), ("bob", "")], &more);
        let [alice] = &mut office::phones(stage, [(Baresip, "alice", Open)]);
        let call = alice.call("bob").expect("she dials");
        hears(alice, FULL).expect("she is told");
        alice.wait(Ended, call).expect("the call ends");
        assert!(alice.ear.heard(BEEP).packets < PACKETS);
    });
}

fn play(stage: &Stage) -> Outcome {
    let users = [("alice", ""), ("bob", "ring_s = 2"), ("carol", "")];
    let (mut office, mut relays) = super::office(stage, &users, SECTION);
    let all = [(Baresip, "alice", BehindNat), (Pjsip, "bob", Open), (Linphone, "carol", Open)];
    let [alice, bob, carol] = &mut office::phones(stage, all);

    // Alice speaks until the time is over.
    let call = dial(alice, "bob")?;
    let missed = bob.new_call(Incoming)?;
    bob.wait(Ended, missed)?;
    hears(alice, GREETING)?;
    hears(alice, BEEP)?;
    let first = messages(&office.sites.one, |all| all.len() == 1 && !all[0].at_risk).remove(0);
    assert_eq!((&*first.from, first.heard), ("alice", false));
    alice.wait(Ended, call)?;

    let call = dial(bob, "*97")?;
    messages(&office.sites.two, |all| all[0].heard);
    let before = bob.ear.wait(alice.tone, 50)?.packets;
    press(bob, call, "#")?;
    hears(bob, NO_MORE)?;
    press(bob, call, "0")?;
    hears(bob, BEEP)?;
    wait_box(&office.sites.two, |it| it.has_greeting);
    hears(bob, NO_MORE)?;
    hang_up(bob, call)?;

    super::lose_site_1(&mut office, &mut relays[0], 3);
    let two = &office.sites.two;
    leave_and_hang_up(carol, bob)?;
    let second = messages(two, |all| all.len() == 2).remove(1);
    assert_eq!((&*second.from, second.at_risk), ("carol", true));
    let call = dial(alice, "bob")?;
    hears(alice, FULL)?;
    alice.wait(Ended, call)?;

    // The new message comes first.
    let call = dial(bob, "*97")?;
    hears(bob, carol.tone)?;
    assert!(bob.ear.heard(alice.tone).packets < PACKETS);
    press(bob, call, "#")?;
    let after = bob.ear.wait(alice.tone, before / 2)?.packets;
    press(bob, call, "7")?;
    hears(bob, NO_MORE)?;
    press(bob, call, "#")?;
    bob.wait(Ended, call)?;
    relays[1].wait_sessions(0);
    stage.say(&format!(
        "a message of 5 s: {before} packets of its tone; after its site died, {after} until deleted"
    ));

    office.sites.one.start_again();
    messages(&office.sites.one, |all| all.len() == 1 && all[0].id == second.id);
    messages(&office.sites.two, |all| !all[0].at_risk);
    by_http(&office.sites.one, &office.sites.two, &second);
    Ok(())
}

/// The caller hears the greeting that Bob has recorded.
fn leave_and_hang_up(caller: &mut Phone, bob: &Phone) -> Outcome {
    let call = dial(caller, "bob")?;
    hears(caller, bob.tone)?;
    hears(caller, BEEP)?;
    let_pass(Duration::from_secs(4));
    // On a very busy machine the time of the message is over first, and the call has ended.
    let _ended = caller.tell("hang up", call);
    caller.wait(Ended, call)
}

fn by_http(site: &Node, other: &Node, message: &VoicemailMessage) {
    let ask = |method, path: &str, statuses: &[&str]| {
        let answer = wait_for(path, SOON, || site.admin().exchange(method, path, "").ok());
        let text = String::from_utf8_lossy(&answer);
        assert!(statuses.contains(&&text[9..12]), "{method} {path}: {text}");
        answer
    };
    let path = format!("{BOX}/{}", message.id);
    let answer = ask("GET", &path, &["200"]);
    assert!(answer[answer.len() - message.bytes as usize..].starts_with(b"RIFF"));
    ask("GET", &format!("/v1/voicemail/alice/{}", message.id), &["404"]);
    ask("GET", "/v1/voicemail/bob@elsewhere.example", &["404"]);
    for (method, heard) in [("PUT", true), ("DELETE", false)] {
        ask(method, &format!("{path}/heard"), &["204"]);
        messages(other, |all| all[0].heard == heard);
    }
    // A request whose answer came late is repeated, and finds nothing then.
    ask("DELETE", &path, &["204", "404"]);
    wait_box(other, |it| it.messages.is_empty() && it.has_greeting);
    ask("DELETE", BOX, &["204"]);
    wait_for("an empty folder in the metrics", SOON, || {
        other.admin().metrics().ok()?.find("\nrehome_storage_objects 0\n")
    });
}

#[track_caller]
fn messages(site: &Node, fit: impl Fn(&[VoicemailMessage]) -> bool) -> Vec<VoicemailMessage> {
    wait_box(site, |it| fit(&it.messages)).messages
}

#[track_caller]
fn wait_box(site: &Node, fits: impl Fn(&VoicemailReply) -> bool) -> VoicemailReply {
    let what = format!("Bob's box at {}", std::panic::Location::caller());
    wait_for(&what, SOON, || site.admin().get(BOX).ok().filter(&fits))
}
