//! `[media]`, and what routes say about sound.

use call::media::order::Profile;
use interface::Relay;
use test_support::servers::rtpengine::Rtpengine;

use super::*;

const RELAY: &str = "[[media.relays]]\nname = \"edge\"\ncontrol = \"127.0.0.1:2223\"\n";

fn with_route(words: &str) -> String {
    whole().replace("5081\" }", &format!("5081\", {words} }}"))
}

#[test]
fn mistakes_about_sound_are_told_with_line_and_remedy() {
    check_golden("media_none", &with_route("relay = \"always\""), None);
    let text = with_route("relay = \"nat\", profile = \"srtp\"")
        + "[media]\nsounds = \"no-such-folder\"\ndead_after_ms = 10\n"
        + RELAY
        + RELAY
        + "[[media.relays]]\nname = \"a b\"\ncontrol = \"0.0.0.0:2223\"\n";
    check_golden("media_wrong", &text, None);
    check_golden(
        "media_odd",
        &format!("{}[media]\nsounds = \".\"\n{RELAY}site = 3", whole()),
        None,
    );
}

#[test]
fn a_route_with_a_profile_is_always_relayed() {
    let text = with_route("profile = \"webrtc\"") + RELAY;
    let media = crate::cores::media(&parse("site.toml", &text, None).unwrap().0.office()).unwrap();
    let routes: Vec<_> = media.routes.iter().map(|route| (route.relay, route.profile)).collect();
    assert_eq!(routes, [(Some(Relay::Always), Some(Profile::WebRtc)), (None, None)]);
    assert_eq!(media.relay, Relay::Nat);
}

#[test]
fn check_warns_of_a_relay_that_does_not_answer() {
    let scratch = Scratch::new("config-relay");
    let mut relay = Rtpengine::start(scratch.path(), "r");
    let text = whole() + &relay.section();
    let warns = || {
        let found = examine_text("site.toml", &text, None, &Compiled::default(), &|_, _| vec![]);
        found.unwrap().1.iter().any(|warning| warning.what.contains("`r` does not answer"))
    };
    test_support::servers::wait_for("no warning", Duration::from_secs(30), || !warns());
    relay.kill();
    assert!(warns());
}

#[test]
fn check_warns_of_a_closed_mixer_and_refuses_a_sound_with_which_a_server_still_starts() {
    let scratch = Scratch::new("config-sounds");
    let folder = scratch.path();
    std::fs::write(folder.join("good.wav"), node_base::audio_file::tone("440/100").unwrap())
        .unwrap();
    std::fs::write(folder.join("memo.wav"), "OggS").unwrap();
    let mixer = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let relay = Rtpengine::start(folder, "r");
    let text = format!(
        "{}[media]\nsounds = {folder:?}{}tap = \"127.0.0.1:2226\"\n\
         [[media.mixers]]\nname = \"m\"\nurl = \"ws://{}\"\n\
         [[menu]]\nname = \"a\"\nprompt = [\"good.wav\", \"memo.wav\"]\n\
         [[conference]]\nnumber = \"7\"\nask_pin = \"good.wav\"\nwelcome = \"absent.wav\"\n",
        whole(),
        relay.section(),
        mixer.local_addr().unwrap(),
    );
    let warnings = || {
        let found = examine_text("site.toml", &text, None, &Compiled::default(), &crate::look_up);
        format!("{:?}", found.unwrap().1)
    };
    let said = warnings();
    assert!(said.contains("`memo.wav` cannot be played: it is no WAV, MP3 or M4A"), "{said}");
    assert!(said.contains("`absent.wav` cannot be played: put the file"), "{said}");
    assert!(!said.contains("good.wav") && !said.contains("mixer"), "{said}");

    let text = format!("{text}[admission]\npeers_only = true\n");
    let file = scratch.write("site.toml", &text);
    let source = || crate::source::Source::open(&file, None, None, &Compiled::default()).unwrap();
    let mistakes = crate::examine_source(source()).unwrap_err();
    assert!(matches!(&mistakes[..], [only] if only.what.contains("memo.wav")), "{mistakes:?}");
    assert!(text.lines().nth(mistakes[0].line - 1).unwrap().starts_with("prompt"));
    crate::load_source(source()).unwrap();
    crate::examine_running(source()).unwrap();

    drop(mixer);
    test_support::servers::wait_for("the warning", Duration::from_secs(30), || {
        warnings().contains("mixer `m` does not answer")
    });
}
