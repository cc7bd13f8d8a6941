//! The example of a voice agent: a real phone talks with a bot while its servers die in turn.

use std::process::Command;

use super::{SOON, dial, hang_up, hears, pick_up, press, script};
use crate::harness::stage::Stage;
use crate::harness::try_wait_for;
use crate::network::Line;
use crate::office::{self, hear_each_other};
use crate::phone::Kind::{Baresip, Pjsip};
use crate::phone::{Call, DOMAIN, Outcome, Phone};
use crate::script::{Script, example, sdk};

#[test]
fn a_call_outlives_its_bot_its_application_and_its_site() {
    office::test("agent", |stage| play(stage, || script("plain_bot.py")).expect("it goes on"));
}

#[test]
#[ignore = "needs Pipecat, which `cargo xtask test --full` installs"]
fn pipecat_does_so_as_it_is() {
    let bot = || {
        let (mut bot, usual) = (script("pipecat_bot.py"), sdk("../target/tools/pipecat"));
        bot.env("PYTHONPATH", std::env::var_os("REHOME_PIPECAT").unwrap_or(usual.into()));
        bot
    };
    office::test("pipecat", |stage| play(stage, bot).expect("it goes on"));
}

fn play(stage: &Stage, bot: fn() -> Command) -> Outcome {
    let [server, first, second] = stage.addresses();
    let start_application = || {
        let mut command = example("voice_agent.py");
        command.env("SIP_DOMAIN", DOMAIN).env("BOT_URLS", format!("ws://{first} ws://{second}"));
        Script::serve(stage, "application", &mut command, server)
    };
    let mut application = start_application();
    let section = format!("[application.agent]\nurl = \"http://{server}/\"\nwithin_ms = 20000\n");
    let (mut office, mut relays) = super::office(stage, &[("alice", ""), ("bob", "")], &section);
    let admin = format!("http://{}", office.sites.two.admin().address);
    let token = office.sites.two.admin().token();
    let [mut one, two] =
        [("one", first, "1000"), ("two", second, "1600")].map(|(name, at, hertz)| {
            Script::serve(
                stage,
                &format!("bot-{name}"),
                bot().env("HERTZ", hertz).env("REHOME_ADMIN", &admin).env("REHOME_TOKEN", &token),
                at,
            )
        });
    let [alice, bob] = &mut office::phones(
        stage,
        [(Pjsip, "alice", Line::BehindNat), (Baresip, "bob", Line::Open)],
    );
    let gap = |phone: &Phone, hertz| phone.ear.wait(hertz, 25).map(|it| it.longest_gap.as_millis());

    let call = dial(alice, "600")?;
    hears(alice, 1000)?;
    let hears_alice = format!("hears {} Hz", alice.tone);
    stage.wait_logged("bot-one.log", &hears_alice, SOON);
    press(alice, call, "1")?;
    hears(alice, 1200)?;
    hands_over((alice, call), bob, 1200)?;
    assert_eq!((one.count("alice begins"), one.count("resumed false")), (1, 1));

    alice.ear.forget();
    one.kill();
    let of_bot = gap(alice, 1600)?;
    stage.wait_logged("bot-two.log", &hears_alice, SOON);

    alice.ear.forget();
    application.kill();
    let of_application = gap(alice, 1600)?;
    let _application = start_application();
    press(alice, call, "1")?;
    hears(alice, 1800)?;

    crate::sites::wait_crossed(&mut office.sites);
    alice.ear.forget();
    office.sites.one.signal("-STOP");
    relays[0].kill();
    office.sites.lose_site_1();
    let of_site = gap(alice, 1600)?;
    hands_over((alice, call), bob, 1800)?;
    assert_eq!((two.count("alice begins"), two.count("resumed true")), (2, 2));
    stage.say(&format!(
        "gaps in ms: bot {of_bot}, application {of_application}, site with relay and tap {of_site}"
    ));
    hang_up(alice, call)
}

/// The bot hands the call over, and has it again when the person hangs up.
fn hands_over((alice, call): (&mut Phone, Call), bob: &mut Phone, hertz: u32) -> Outcome {
    press(alice, call, "0")?;
    let taken = pick_up(bob)?;
    hear_each_other(alice, bob)?;
    hear_each_other(alice, bob)?;
    assert_eq!(alice.ear.heard(hertz).packets, 0, "the bot talks into the call");
    hang_up(bob, taken)?;
    // A key is lost while the phone moves back to the bot.
    let is_back = || {
        press(alice, call, "1").ok().and_then(|()| {
            try_wait_for(SOON / 30, || (alice.ear.heard(hertz).packets > 8).then_some(()))
        })
    };
    try_wait_for(SOON, is_back).ok_or("the bot does not speak again".to_owned())
}
