//! The events of calls behind admission: refusals, proxies, transfers and privacy.

use std::collections::BTreeSet;
use std::time::Duration;

use admission::Name;
use call::events::Event;

use super::office::{ANN, BEN, CARRIER, End, Office, STRANGER, text};
use super::{OUTSIDE, office};

impl Office {
    /// Each event in a few words.
    fn story(&self) -> Vec<String> {
        let events = self.world.events.iter().flat_map(|events| &events.list);
        let words = events.map(|event| match event {
            Event::Admitted(caller) => format!("{} calls {}", caller.from, caller.to),
            Event::Attempt(callee) => format!("try {}", callee.to),
            Event::Rang { .. } => "rang".into(),
            Event::Answered { .. } => "answered".into(),
            Event::Transferred { to, replaces, .. } => format!("to {to} {replaces:?}"),
            Event::Ended(end) => format!("{}: {}", end.by, end.reason.as_deref().unwrap_or("-")),
            other => format!("{other:?}"),
        });
        words.collect()
    }

    pub(super) fn conversations(&self) -> usize {
        let all = self.world.events.iter().map(|events| events.subject.conversation);
        all.collect::<BTreeSet<_>>().len()
    }
}

#[test]
fn a_call_has_the_same_story_through_the_b2bua_and_through_a_proxy() {
    for way in ["", "Way: proxy\n"] {
        let mut office = office();
        let (mut ann, _) = office.talk(&mut End::calling(CARRIER, "sip:ann@a.test"), ANN, way);
        office.world.advance(Duration::from_secs(7));
        office.ask(&mut ann, "BYE", "");
        let bye = office.request_at(CARRIER).expect("the caller is told");
        office.answer(CARRIER, &bye, 200, "");
        let expected =
            ["+4969111111 calls ann", "try ann", "answered", "answered", "callee: -", "callee: -"];
        assert_eq!(office.story(), expected, "{way}");
        let last = office.world.events.last().unwrap();
        let billed = last.ends().find(|end| end.bill.is_some()).expect("a trunk has called");
        assert!(billed.bill.as_ref().unwrap().is_inbound);
        assert_eq!((last.age_ms - billed.times.answered_ms.unwrap()) / 1_000, 7);
    }
}

#[test]
fn a_callee_rings_once_and_its_refusal_keeps_its_words() {
    let mut office = office();
    office.ask(&mut End::calling(ANN, OUTSIDE), "INVITE", "");
    let invite = office.request_at(CARRIER).unwrap();
    for (status, more) in [(180, ""), (183, ""), (486, "Reason: Q.850;cause=17")] {
        office.answer(CARRIER, &invite, status, more);
    }
    let busy = "callee: Busy Here (Q.850;cause=17)";
    assert_eq!(office.story(), ["ann calls 030555555", "try 030555555", "rang", busy, busy]);
    let earlier: Vec<_> = office.world.events.iter().map(|events| events.earlier).collect();
    assert_eq!(earlier, [0, 2, 3]);
}

#[test]
fn a_refusal_is_told_only_if_its_sender_is_proven() {
    for (sender, expected) in [
        (ANN, &["ann calls +49900123456", "rehome: Destination Not Allowed"][..]),
        (
            CARRIER,
            &["+4969111111 calls +49900123456", "rehome: Not Found Here And Not Allowed Outside"],
        ),
        (STRANGER, &[]),
    ] {
        let mut office = office();
        office.ask(&mut End::calling(sender, "sip:+49900123456@a.test"), "INVITE", "");
        let number = Name { name: "+49900123456".into(), domain: "a.test".into() };
        office.world.input(1, engine::Input::Is(number, None));
        assert_eq!(office.story(), expected);
    }
}

#[test]
fn a_phone_that_follows_a_refer_stays_in_the_conversation_unless_it_changes_the_token() {
    for (is_changed, expected) in [(false, 1), (true, 2)] {
        let mut office = office();
        let mut ann = End::calling(ANN, "sip:ben@a.test");
        office.talk(&mut ann, BEN, "");
        let order = "Refer-To: <sip:pbx@a.test?Replaces=c%401%3Bto-tag%3D1>\n\
                     Referred-By: <sip:ann@a.test>\n";
        office.ask(&mut ann, "REFER", order);
        let refer = office.request_at(BEN).unwrap();
        assert_eq!(office.story().last().unwrap(), "answered");
        office.answer(BEN, &refer, 202, "");
        assert_eq!(office.story().last().unwrap(), r#"to pbx Some("c@1")"#);
        let mut referrer = text(&refer.headers, "Referred-By");
        if is_changed {
            referrer.replace_range(referrer.len() - 8.., "00000000");
        }
        let more = format!("Referred-By: {referrer}\n");
        office.ask(&mut End::calling(BEN, "sip:pbx@a.test"), "INVITE", &more);
        assert_eq!(office.story().last().unwrap(), "try pbx");
        assert_eq!(office.conversations(), expected);
    }
}

#[test]
fn only_an_outside_caller_is_withheld_from_the_tenant() {
    for (caller, expected) in [(CARRIER, true), (BEN, false)] {
        let mut office = office();
        office.talk(&mut End::calling(caller, "sip:ann@a.test"), ANN, "Privacy: id\n");
        let marks: Vec<_> = office.world.events.iter().map(|it| it.subject.is_withheld).collect();
        assert_eq!(marks, [expected; 2]);
    }
}

#[test]
fn a_redirect_that_is_kept_from_the_carrier_is_told_as_the_phone_sent_it() {
    let mut office = office();
    office.ask(&mut End::calling(CARRIER, "sip:ann@a.test"), "INVITE", "");
    let invite = office.request_at(ANN).unwrap();
    office.answer(ANN, &invite, 302, "Contact: <sip:+49900123456@elsewhere.test>");
    assert_eq!(office.story()[2..], ["callee: Moved Temporarily", "callee: Redirect Not Allowed"]);
}
