//! The examples of the guide that make sound, all in one chain, and the built-in queue behind them.
//! Programs speak to site 2, while the calls of phones live at site 1.

use std::process::Command;

use serde_json::{Value, json};

use super::{SOON, dial, hang_up, hears, pick_up, press, script};
use crate::ear::has_tone;
use crate::harness::admin::Admin;
use crate::harness::stage::Stage;
use crate::harness::wait_for;
use crate::network::Line::Open;
use crate::office::{self, hear_each_other};
use crate::phone::Event::{Ended, Incoming};
use crate::phone::Kind::{Baresip, Pjsip};
use crate::phone::{DOMAIN, Outcome, Phone};
use crate::script::{Script, example, node, sdk};

const MUSIC: u32 = 500;
const VOICE: u32 = 700;

#[test]
fn the_examples_work_with_real_phones() {
    office::test("authors", |stage| play(stage).expect("the examples work"));
}

fn play(stage: &Stage) -> Outcome {
    let mut build = Command::new("npm");
    build.args(["run", "--silent", "--no-update-notifier", "build"]).current_dir(sdk("typescript"));
    assert!(build.status().expect("npm is installed").success());
    let at = stage.address();
    let services = Script::serve(stage, "services", script("services.py").env("HERTZ", "700"), at);
    let mut more = format!(
        "[media.speech]\nurl = \"http://{at}/say\"\n[service.log]\nurl = \"http://{at}/\"\n\
         [voicemail]\n[[call_queue]]\nnumber = \"700\"\nagents = [\"absent\", \"bob\"]\n\
         welcome = \"say:Welcome\"\nmusic = \"tone:500/1000\"\nwrap_up_s = 0\n"
    );
    let _servers = ["call_queue", "reminder", "warm_transfer", "recording", "rest"].map(|name| {
        let at = stage.address();
        more += &format!("[application.{name}]\nurl = \"http://{at}/\"\nwithin_ms = 20000\n");
        let mut command = if name == "rest" {
            node("build/examples/rest.js")
        } else {
            example(&format!("{name}.py"))
        };
        Script::serve(stage, name, command.env("SIP_DOMAIN", DOMAIN), at)
    });
    let users = ["alice", "bob", "carol", "absent"].map(|name| (name, ""));
    let (mut office, mut relays) = super::office(stage, &users, &more);
    let phones = &mut office::phones(
        stage,
        [(Pjsip, "alice", Open), (Baresip, "bob", Open), (Pjsip, "carol", Open)],
    );
    phones.iter_mut().for_each(|phone| phone.patience = SOON / 2);
    let [one, two] = [office.sites.one.admin(), office.sites.two.admin()];
    recording(stage, phones, (&one, &two))?;
    reminder(phones, &two)?;
    warm_transfer(phones)?;
    rest(stage, phones, &two)?;
    queue(phones, "601", || {})?;
    queue(phones, "700", || {
        assert_eq!(services.count("Welcome"), 1, "speech is cached");
        office.lose_site_1();
        relays[0].kill();
    })
}

fn ask(admin: &Admin, target: &str, body: &Value) -> Outcome<Value> {
    admin.post(&format!("/v1/applications/{target}?wait=25"), body)
}

fn wait_state(admin: &Admin, target: &str, field: &str, value: &Value) {
    let read = || admin.get::<Value>(&format!("/v1/applications/{target}")).ok();
    wait_for(field, SOON, || read().filter(|it| it["state"][field] == *value));
}

fn queue([alice, bob, carol]: &mut [Phone; 3], number: &str, fault: impl FnOnce()) -> Outcome {
    let first = dial(alice, number)?;
    hears(alice, MUSIC)?;
    let second = dial(carol, number)?;
    let taken = pick_up(bob)?;
    hear_each_other(alice, bob)?;
    fault();
    carol.ear.forget();
    carol.ear.wait(MUSIC, 55)?;
    hang_up(bob, taken)?;
    alice.wait(Ended, first)?;
    let taken = pick_up(bob)?;
    hear_each_other(carol, bob)?;
    hang_up(carol, second)?;
    bob.wait(Ended, taken)
}

fn reminder([_, bob, _]: &mut [Phone; 3], admin: &Admin) -> Outcome {
    ask(admin, "reminder/dentist", &json!({ "to": "bob", "text": "Tomorrow." }))?;
    let call = pick_up(bob)?;
    bob.ear.wait(VOICE, 30)?;
    press(bob, call, "1")?;
    bob.ear.wait(VOICE, 30)?;
    bob.wait(Ended, call)?;
    wait_state(admin, "reminder/dentist", "confirmed", &json!(true));
    Ok(())
}

fn warm_transfer([alice, bob, carol]: &mut [Phone; 3]) -> Outcome {
    let (call, agent) = (alice.call("602")?, pick_up(bob)?);
    hear_each_other(alice, bob)?;
    press(bob, agent, "*")?;
    let expert = pick_up(carol)?;
    hears(alice, MUSIC)?;
    hear_each_other(bob, carol)?;
    hang_up(bob, agent)?;
    hear_each_other(alice, carol)?;
    hang_up(carol, expert)?;
    alice.wait(Ended, call)
}

fn recording(
    stage: &Stage,
    [alice, bob, _]: &mut [Phone; 3],
    (home, other): (&Admin, &Admin),
) -> Outcome {
    let call = dial(alice, "603")?;
    let taken = bob.new_call(Incoming)?;
    assert!(alice.ear.heard(VOICE).packets > 25, "the announcement comes before the ringing");
    bob.tell("answer", taken)?;
    hear_each_other(alice, bob)?;
    // A key from before the hidden `collect` is no part of the card's number.
    press(alice, call, "9")?;
    hear_each_other(alice, bob)?;
    let calls = home.get::<admin_api::CallsReply>("/v1/calls")?.calls;
    let listed =
        calls.iter().find(|it| it.id.is_some() && it.to.is_some()).ok_or("no call is listed")?;
    let target = format!("recording/{}", listed.key);
    assert_eq!(ask(other, &target, &json!({}))?["answer"], json!({ "paused": true }));
    hear_each_other(alice, bob)?;
    press(alice, call, "471#")?;
    wait_state(other, &target, "card_ends_with", &json!("471"));
    hear_each_other(alice, bob)?;
    assert!(!bob.ear.keys().contains(['4', '7', '1', '#']), "the agent got a hidden key");
    hear_each_other(alice, bob)?;
    hang_up(alice, call)?;
    stage.wait_logged("recording.log", "ms: leg_ended", SOON);
    let file =
        stage.path(&format!("recordings1/calls/{}.wav", listed.id.as_deref().unwrap_or_default()));
    let samples: Vec<i16> =
        hound::WavReader::open(file).expect("it is stored").samples().flatten().collect();
    let story = samples.chunks_exact(320).map(|both| {
        let has = |side, hertz| {
            has_tone(&Vec::from_iter(both.iter().skip(side).step_by(2).copied()), hertz)
        };
        match (has(0, alice.tone) && has(1, bob.tone), both.iter().all(|it| *it == 0)) {
            (true, _) => 'T',
            (_, true) => '_',
            _ => '?',
        }
    });
    let story = String::from_iter(story);
    assert!(
        story.trim_matches(['?', '_']).contains(&"_".repeat(40)),
        "both talk, pause, and talk: {story}"
    );
    bob.wait(Ended, taken)
}

fn rest(stage: &Stage, [alice, bob, _]: &mut [Phone; 3], admin: &Admin) -> Outcome {
    let begun = ask(admin, "rest/order-1", &json!({ "from": "alice", "to": "bob" }))?;
    let calls = [pick_up(alice)?, pick_up(bob)?];
    hear_each_other(alice, bob)?;
    ask(admin, "rest/order-1", &json!({ "keys": "11#" }))?;
    wait_for("the keys", SOON, || (bob.ear.keys() == "11#").then_some(()));
    hear_each_other(alice, bob)?;
    ask(admin, "rest/order-1", &json!({ "say": "Hello" }))?;
    hears(bob, VOICE)?;
    let path = format!("/v1/calls/{}", begun["call"].as_str().unwrap_or_default());
    admin.exchange("DELETE", &path, "").map_err(|error| error.to_string())?;
    stage.wait_logged("services.log", r#""type":"ended""#, SOON);
    alice.wait(Ended, calls[0]).and(bob.wait(Ended, calls[1]))
}
