//! Callers find their way through the built-in menus, and through the one in Python of the guide.

use std::net::{SocketAddr, UdpSocket};

use super::{PACKETS, SOON, dial, hang_up, hears, listener, press};
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::network::Line::{BehindNat, Open};
use crate::phone::Event::{Ended, Incoming, Talking};
use crate::phone::Kind::{Baresip, Linphone, Pjsip};
use crate::phone::{Call, Outcome, Phone};
use crate::script::{self, Script};
use crate::{office, scenarios};

const SECTIONS: &str = r#"
[voicemail]
sounds.greeting = "tone:600/20000"

[[menu]]
name = "main"
number = "100"
prompt = "tone:800/20000"
invalid = "tone:300/20000"
ringing = "tone:400/500"
busy = "tone:200/2000"
keys = { 1 = "alice", 2 = "bob", 3 = "carol", 41 = "menu:closed", 5 = "nobody", 6 = "SILENT" }
wait_s = 120

[[menu]]
name = "closed"
time_zone = "Europe/Berlin"
holidays = ["01-01..12-31"]
closed_prompt = "tone:900/2000"
closed = "voicemail:bob"

[[menu]]
name = "switch"
number = "10101"
otherwise = "bob"
"#;
const PROMPT: u32 = 800;
const INVALID: u32 = 300;
const RINGING: u32 = 400;
const BUSY: u32 = 200;
const CLOSED: u32 = 900;
const GREETING: u32 = 600;
const PYTHON_PROMPT: u32 = 700;

#[test]
fn callers_pass_menus_whose_server_or_site_dies() {
    office::test("menus", |stage| play(stage).expect("menus work"));
}

fn play(stage: &Stage) -> Outcome {
    let server = stage.address();
    let mut python = serve(stage, server);
    let (mut listener, listens_at) = listener::serve(stage);
    let silent_at = stage.address();
    let _silent = UdpSocket::bind(silent_at).expect("the port is free");
    let sections = SECTIONS.replace("SILENT", &format!("sip:silent@{silent_at}"));
    let mut more = format!("{sections}[applications]\norder = ['menu', 'listener']\n");
    for (name, at) in [("menu", server), ("listener", listens_at)] {
        more += &format!("[application.{name}]\nurl = 'http://{at}/'\nwithin_ms = 15000\n");
    }
    let users = [("alice", ""), ("bob", ""), ("carol", "")];
    let (mut office, mut relays) = super::office(stage, &users, &more);
    let all = [(Baresip, "alice", Open), (Pjsip, "bob", BehindNat), (Linphone, "carol", Open)];
    let [alice, bob, carol] = &mut office::phones(stage, all);

    let call = dial(alice, "500")?;
    hears(alice, PYTHON_PROMPT)?;
    python.kill();
    press(alice, call, "2")?;
    misses_its_server(&mut office.sites.one);
    let _python = serve(stage, server);
    let [there, back] = takes(bob, (alice, call))?;
    stage.say(&format!("after the restart of the menu in Python: {there} and {back} packets"));

    listener::hears_both(&mut listener, alice, bob)?;

    let call = choose(carol, "1")?;
    // More packets than one ringing tone has.
    carol.ear.wait(RINGING, 30)?;
    takes(alice, (carol, call))?;

    let call = choose(alice, "9")?;
    hears(alice, INVALID)?;
    press(alice, call, "41")?;
    hears(alice, CLOSED)?;
    // A target that has answered is not drowned by the menu's own ringback.
    alice.ear.wait(GREETING, 120)?;
    hang_up(alice, call)?;

    let call = choose(alice, "2")?;
    let refused = bob.new_call(Incoming)?;
    hears(alice, RINGING)?;
    bob.tell("refuse", refused)?;
    hears(alice, GREETING)?;
    hang_up(alice, call)?;

    let call = choose(alice, "5")?;
    hears(alice, BUSY)?;
    alice.wait(Ended, call)?;

    let call = alice.call("10101")?;
    takes(bob, (alice, call))?;
    relays[0].wait_sessions(0);

    let call = dial(bob, "100")?;
    hears(bob, PROMPT)?;
    super::lose_site_1(&mut office, &mut relays[0], 4);
    bob.ear.forget();
    hears(bob, PROMPT)?;
    press(bob, call, "3")?;
    takes(carol, (bob, call))?;
    relays[1].wait_sessions(0);

    // The silent target comes last, because its transaction keeps a record for 32 s.
    let call = choose(alice, "6")?;
    hears(alice, RINGING)?;
    hang_up(alice, call)
}

fn serve(stage: &Stage, at: SocketAddr) -> Script {
    Script::serve(stage, "menu.py", &mut script::example("menu.py"), at)
}

fn misses_its_server(site: &mut Node) {
    site.wait_until("has a key for a server that is away", SOON, |status| {
        status.ports.iter().any(|port| port.name == "menu" && port.questions["silent"] > 0)
    });
}

/// Calls the main menu, and presses keys during its prompt.
fn choose(phone: &mut Phone, keys: &str) -> Outcome<Call> {
    let call = dial(phone, "100")?;
    hears(phone, PROMPT)?;
    press(phone, call, keys).map(|()| call)
}

/// The callee answers, both hear each other, and the call ends. Gives the packets of their tones.
pub(super) fn takes(callee: &mut Phone, (caller, ours): (&mut Phone, Call)) -> Outcome<[usize; 2]> {
    let theirs = callee.new_call(Incoming)?;
    callee.tell("answer", theirs)?;
    callee.wait(Talking, theirs)?;
    office::hear_each_other(caller, callee)?;
    let heard = office::hear_each_other(caller, callee)?;
    assert!(caller.ear.heard(RINGING).packets < PACKETS, "{caller} still hears it ring");
    scenarios::hang_up((callee, theirs), (caller, ours))?;
    Ok(heard.map(|heard| heard.packets))
}
