//! Each real phone, with its own codecs and timeouts, steers a menu, leaves a long message, and
//! waits on hold for as long.

use std::net::SocketAddr;
use std::time::Duration;

use admin_api::VoicemailReply;
use serde_json::json;

use super::{SOON, dial, hang_up, hears, pick_up};
use crate::ear::has_tone;
use crate::harness::certificates::Authority;
use crate::harness::process::Node;
use crate::harness::servers::rtpengine::Rtpengine;
use crate::harness::stage::Stage;
use crate::harness::{let_pass, wait_for};
use crate::network::{EDGE, Line};
use crate::office;
use crate::phone::Event::{Holding, Registered, Talking};
use crate::phone::Kind::{self, Baresip, Browser, Linphone, Pjsip};
use crate::phone::{DOMAIN, Outcome, Phone};

const LONG: Duration = Duration::from_secs(100);
/// The spoken greeting and the beep take less.
const GREETING: Duration = Duration::from_secs(15);
/// A person listens for so long before pressing a key.
const LISTENS: Duration = Duration::from_secs(3);
const MUSIC: u32 = 400;

#[test]
fn baresip() {
    run("patient_baresip", Baresip);
}

#[test]
fn pjsip() {
    run("patient_pjsip", Pjsip);
}

#[test]
fn linphone() {
    run("patient_linphone", Linphone);
}

#[test]
fn chromium() {
    run("patient_chromium", Browser);
}

fn run(name: &'static str, kind: Kind) {
    office::test(name, |stage| play(stage, kind).expect("the phone stays"));
}

fn play(stage: &Stage, kind: Kind) -> Outcome {
    let here = EDGE.ip();
    let keys = [&format!("--dtmf-log-dest={here}:2226"), "--dtmf-no-suppress"];
    let relay = Rtpengine::start_at(stage.folder(), "here", here, &keys);
    let files = Authority::new("office").issue(stage.folder(), &here.to_string());
    let user =
        |name| format!("[[user]]\nname = '{name}'\npassword = '{}'\n", office::password(name));
    let text = format!(
        "site = {{ id = 1, data_dir = {:?} }}\nadmin.listen = '127.0.0.1:8080'\n\
         sip = {{ listen = '{EDGE}', advertise = '{EDGE}' }}\nregistrar.domains = ['{DOMAIN}']\n\
         storage.folder = {:?}\ntap = {{ listen = '{here}:2226', relay = '{}' }}\n[voicemail]\n\
         [media]\ndead_after_ms = 20000\nmusic = 'tone:{MUSIC}/20000'\n{}tap = '{here}:2226'\n\
         [[menu]]\nname = 'main'\nnumber = '100'\nwait_s = 60\n\
         keys = {{ 11 = 'voicemail:bob', 2 = 'bob' }}\n\
         [[listener]]\ntransport = 'wss'\nlisten = '{here}:8443'\nadvertise = '{here}:8443'\n\
         certificate = {:?}\nkey = {:?}\n{}",
        stage.path("data"),
        stage.path("recordings"),
        relay.control,
        relay.section(),
        files.cert_file,
        files.key_file,
        ["alice", "bob"].map(user).concat(),
    );
    let site =
        Node::start(stage, "office", &text, SocketAddr::from(([127, 0, 0, 1], 8080))).serving();
    let mut settings = json!({ "defaults": true, "certificate": files.cert_file });
    if kind == Browser {
        settings["speaker"] = true.into();
        settings["edges"] = json!([format!("wss://{here}:8443")]);
    }
    let alice = &mut office::phone(stage, (kind, "alice", Line::BehindNat), &settings);
    alice.patience = SOON;
    alice.wait_ready()?;
    alice.shows(Registered)?;
    let spoken_s = leave_message(alice, &site)?;
    let [bob] = &mut office::phones(stage, [(Pjsip, "bob", Line::Open)]);
    bob.patience = SOON;
    wait_on_hold(alice, bob)?;
    stage.say(&format!("{kind} has left {spoken_s} s of its tone, and had music for {LONG:?}"));
    Ok(())
}

/// Gives the seconds of the message that have the phone's tone.
fn leave_message(phone: &mut Phone, site: &Node) -> Outcome<u64> {
    let call = dial(phone, "100")?;
    let_pass(LISTENS);
    phone.digits(call, "11")?;
    let_pass(GREETING + LONG);
    hang_up(phone, call)?;
    let path = "/v1/voicemail/bob";
    let message = wait_for("the message", SOON, || {
        site.admin().get::<VoicemailReply>(path).ok()?.messages.pop()
    });
    let answer =
        site.admin().exchange("GET", &format!("{path}/{}", message.id), "").expect("it is served");
    let (pairs, _) = answer[answer.len() - message.bytes as usize..].as_chunks();
    let samples: Vec<i16> = pairs.iter().copied().map(i16::from_le_bytes).collect();
    let spoken_s = samples.chunks(160).filter(|it| has_tone(it, phone.tone)).count() as u64 / 50;
    assert!(spoken_s >= LONG.as_secs(), "{spoken_s} s of {} s", samples.len() / 8_000);
    Ok(spoken_s)
}

fn wait_on_hold(phone: &mut Phone, holder: &mut Phone) -> Outcome {
    let hears_now = |phone: &mut Phone, hertz| {
        phone.ear.forget();
        if phone.kind == Browser { phone.plays(hertz) } else { hears(phone, hertz) }
    };
    let ours = dial(phone, "100")?;
    let_pass(LISTENS);
    phone.digits(ours, "2")?;
    let theirs = pick_up(holder)?;
    hears_now(phone, holder.tone)?;
    holder.tell("hold", theirs)?;
    holder.wait(Holding, theirs)?;
    hears_now(phone, MUSIC)?;
    let_pass(LONG);
    hears_now(phone, MUSIC)?;
    holder.tell("resume", theirs)?;
    holder.wait(Talking, theirs)?;
    hears_now(phone, holder.tone)?;
    hears_now(holder, phone.tone)?;
    hang_up(phone, ours)
}
