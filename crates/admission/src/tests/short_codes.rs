//! Short numbers that may be a colleague, a public service or an emergency.

use telephone::Plan;

use super::*;

fn in_britain(home_prefixes: &[&str]) -> Office {
    let mut office = Office::new(Config {
        plan: Plan::of("GB").unwrap(),
        home_prefixes: home_prefixes.iter().map(|it| (*it).into()).collect(),
        internal: vec!["123".into()],
        ..config()
    });
    office.users = Some(vec!["alice", "locked", "111", "112"]);
    office
}

#[test]
fn a_public_short_code_leaves_unless_it_is_an_extension_or_barred() {
    for (bar, dialled, leaves) in [
        ("!09", "101", true),
        ("!09", "116123", true),
        ("!09", "111", false),
        ("!09", "123", false),
        ("!09", "118118", false),
        ("!09", "101;phone-context=+53", false),
        ("!10", "101", false),
        ("!helpline", "101", false),
    ] {
        let mut office = in_britain(&["+44", bar]);
        let text = office.request(&format!("INVITE sip:{dialled}@d.test"), "alice");
        let passes = office.send_as(DESK, &text, "alice", RIGHT) == PASSES;
        assert_eq!(passes && !office.identity().is_barred, leaves, "{dialled} with {bar}");
    }
    let mut office = in_britain(&["+44"]);
    let text = office.request("INVITE sip:101@d.test", "alice");
    assert_eq!(office.send(TRUNK, &text), PASSES);
    assert!(office.identity().is_barred, "a carrier dials nothing");
}

#[test]
fn another_call_makes_an_emergency_call_only_if_it_means_one() {
    const MEMBER: &str = "Reject-Contact: *;actor=\"msg-taker\"\n";
    const REFERRED: &str = "Referred-By: <sip:alice@d.test>\n";
    for (by, target, more, is_emergency) in [
        ("rehome.group", "911@d.test", MEMBER, false),
        ("rehome.queue", "911@d.test;rehome-to=user", MEMBER, false),
        ("rehome.group", "911@d.test;voicemail", "", false),
        ("rehome.group", "112@d.test", "", false),
        ("rehome.group", "911@d.test", "", true),
        ("rehome.group", "112@d.test;rehome-to=trunk:a", "", true),
        ("rehome.transfer", "112@d.test", REFERRED, true),
        // A failed transfer comes back to the colleague 112.
        ("rehome.transfer", "112@d.test", "", false),
        ("panic-button", "112@d.test", "", true),
    ] {
        let mut office = in_britain(&[]);
        let text = office.request(&format!("INVITE sip:{target}"), "alice");
        let text = format!("{text}{more}Rehome-Identity: dialled-by={by}\n");
        assert_eq!(office.send(&vocab::HAIRPIN.to_string(), &text), PASSES);
        assert_eq!(office.identity().is_emergency, is_emergency, "{by} dials {target}");
        assert_eq!(office.identity().is_barred, !is_emergency, "{by} dials {target}");
    }
}

#[test]
fn a_locked_user_is_known_beside_a_registered_colleague_and_nowhere_else() {
    let mut office = in_britain(&[]);
    office.register(DESK, "alice", RIGHT);
    let beside = format!("{}:5999", DESK.split_once(':').unwrap().0);
    for (source, user) in [(beside.as_str(), Some("sip:locked@d.test")), (ABROAD, None)] {
        let text = office.request("INVITE sip:112@d.test", "locked");
        assert_eq!(office.send(source, &text), PASSES);
        assert_eq!(office.identity().user.as_deref(), user);
    }
}
