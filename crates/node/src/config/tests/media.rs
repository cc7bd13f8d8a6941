//! `[media]`, and what routes say about sound.

use call::media::order::Profile;
use interface::Relay;

use super::*;
use crate::servers::rtpengine::Rtpengine;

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
    let media = crate::setting::media(&parse("site.toml", &text, None).unwrap().0).unwrap();
    let routes: Vec<_> = media
        .routes
        .iter()
        .map(|route| (&*route.user_prefix, route.relay, route.profile))
        .collect();
    assert_eq!(routes, [("+49", Some(Relay::Always), Some(Profile::WebRtc)), ("", None, None)]);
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
    crate::servers::wait_for("no warning", Duration::from_secs(30), || !warns());
    relay.kill();
    assert!(warns());
}
