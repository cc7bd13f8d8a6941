//! The example of an office with sound, as a caller from the trunk and a browser meet it.

use std::net::SocketAddr;

use serde_json::json;

use super::menu::takes;
use super::{SOON, dial, hang_up, hears, press};
use crate::harness::certificates::Authority;
use crate::harness::process::Node;
use crate::harness::servers::janus::Janus;
use crate::harness::servers::rtpengine::Rtpengine;
use crate::harness::stage::Stage;
use crate::network::{EDGE, Line, sip_at};
use crate::office;
use crate::phone::Event::{Ended, Incoming, Registered, Talking};
use crate::phone::Kind::{Baresip, Browser, Pjsip};
use crate::phone::{Outcome, Phone};

const EXAMPLE: &str = include_str!("../../../../../docs/operating/examples/office-with-sound.toml");
const TRUNK: u8 = 99;

#[test]
fn the_office_with_sound_serves_its_trunk_also_without_its_relay() {
    office::test("office_with_sound", |stage| play(stage).expect("the example works"));
}

fn play(stage: &Stage) -> Outcome {
    let (here, trunk) = (EDGE.ip().to_string(), sip_at(TRUNK).ip().to_string());
    let keys = [&format!("--dtmf-log-dest={here}:2226"), "--dtmf-no-suppress"];
    let mut relay = Rtpengine::start_at(stage.folder(), "here", EDGE.ip(), &keys);
    let changes = [
        ("127.0.0.1:2223", relay.control.to_string()),
        ("127.0.0.1:2225", relay.control.to_string()),
        ("127.0.0.1:8080", "ADMIN".into()),
        ("127.0.0.1", here.clone()),
        ("ADMIN", "127.0.0.1:8080".into()),
        ("127.0.8.1", trunk.clone()),
        ("\"data/", format!("\"{}/", stage.folder().display())),
        ("[[media.relays]]", "[media]\ndead_after_ms = 20000\n[[media.relays]]".into()),
        ("tone:700/600", "tone:700/60000".into()),
        ("[voicemail]", "[voicemail]\nsounds.greeting = \"tone:600/1000\"".into()),
        ("keys = {", format!("keys = {{ 4 = \"+4940\", 5 = \"sip:+4940@{trunk}\",")),
    ];
    let text = changes.iter().fold(EXAMPLE.to_owned(), |text, (old, new)| text.replace(old, new));
    let mixer = Janus::start(stage.folder(), "m");
    let files = Authority::new("office").issue(stage.folder(), &here);
    let text = format!(
        "{text}{}[[conference]]\nnumber = \"700\"\npin = \"42\"\nask_pin = \"tone:300/60000\"\n\
         [[listener]]\ntransport = \"wss\"\nlisten = \"{here}:8443\"\n\
         advertise = \"{here}:8443\"\ncertificate = {:?}\nkey = {:?}\n",
        mixer.section(),
        files.cert_file,
        files.key_file,
    );
    let mut site = Node::start(stage, "office", &text, SocketAddr::from(([127, 0, 0, 1], 8080)));
    site.wait_serving();
    let settings = json!({ "domain": here, "password": "change-me-alice", "digits": "info" });
    let alice = &mut office::phone(stage, (Baresip, "alice", Line::Open), &settings);
    let settings = json!({ "domain": here, "tone": 2950 });
    let outsider = &mut Phone::start(stage, (Pjsip, "+4940"), (TRUNK, Line::Open), &settings);
    alice.shows(Registered)?;
    outsider.wait_ready()?;

    let call = outsider.call("*97")?;
    outsider.wait(Ended, call)?;
    outsider.ear.wait_sip(&["SIP/2.0 403"])?;

    // Bob has no phone, so his box answers.
    let call = dial(outsider, "100")?;
    hears(outsider, 700)?;
    press(outsider, call, "2")?;
    hears(outsider, 600)?;
    hang_up(outsider, call)?;

    for key in ["4", "5"] {
        let call = dial(alice, "100")?;
        hears(alice, 700)?;
        press(alice, call, key)?;
        takes(outsider, (alice, call))?;
    }

    let settings = json!({
        "domain": here, "password": "change-me-bob", "edges": [format!("wss://{here}:8443")],
        "certificate": files.cert_file,
    });
    let browser = office::phone(stage, (Browser, "bob", Line::BehindNat), &settings);
    browses(browser, outsider, &mut relay)?;

    // The caller waits on hold until Alice answers.
    relay.kill();
    let call = outsider.call("100")?;
    takes(alice, (outsider, call)).map(drop)
}

/// A browser hears prompts and presses keys: it passes the menu, and enters a conference.
fn browses(mut browser: Phone, other: &mut Phone, relay: &mut Rtpengine) -> Outcome {
    browser.patience = SOON;
    browser.wait_ready()?;
    browser.shows(Registered)?;
    let hear_each_other = |browser: &mut Phone, other: &Phone| {
        other.ear.forget();
        hears(other, browser.tone).and_then(|()| browser.plays(other.tone))
    };

    let ours = dial(&mut browser, "100")?;
    browser.plays(700)?;
    browser.digits(ours, "4")?;
    let theirs = other.new_call(Incoming)?;
    other.tell("answer", theirs)?;
    other.wait(Talking, theirs)?;
    hear_each_other(&mut browser, other)?;
    hang_up(other, theirs)?;
    browser.wait(Ended, ours)?;

    let ours = dial(&mut browser, "700")?;
    browser.plays(300)?;
    browser.digits(ours, "42#")?;
    let theirs = dial(other, "700")?;
    hears(other, 300)?;
    press(other, theirs, "42#")?;
    hear_each_other(&mut browser, other)?;

    // Both keep their seats while the only relay starts again.
    other.ear.forget();
    relay.kill();
    other.ear.wait_sip(&["INVITE sip:"])?;
    relay.start_again();
    hear_each_other(&mut browser, other)?;
    hang_up(other, theirs)?;
    hang_up(&mut browser, ours)
}
