//! Presence, busy lamps, pick-up and the voicemail lamp, before and after the death of a site.
//!
//! baresip and linphone show a colleague's call by `presence`. None of the real phones subscribes
//! to `dialog`, so a [`Desk`] does, and baresip dials with the `Replaces` that it was told.

pub(crate) mod desk;
mod example;

use std::time::Duration;

use serde_json::json;

use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::wait_for;
use crate::network::Line::{BehindNat, Open};
use crate::office::{self, Office, hear_each_other};
use crate::phone::Event::{Calling, Ended, Incoming, Presence, Registered, Talking, Voicemail};
use crate::phone::Kind::{Baresip, BaresipProgram, Linphone, Pjsip};
use crate::phone::{Call, Outcome, Phone};
use crate::scenarios::{self, People, hang_up};
use crate::{sites, voice};
use desk::{Desk, Lamp, between};

const SECTIONS: &str = r#"
[notifier]
lamp_s = 15
[ring]
ring_s = 170
[voicemail]
message_max_s = 2
message_min_ms = 100
wait_s = 120
sounds = { greeting = "" }
"#;
const PATIENCE: Duration = Duration::from_secs(60);
const RINGS: &str = "remote-tag=";
const TALKS: &str = "<state>confirmed<";
const IDLE: &str = "<state>terminated<";

struct Colleagues {
    alice: Phone,
    bob: Phone,
    carol: Phone,
    dave: Phone,
    /// The busy lamps of Alice, Bob and Carol.
    lamps: [Lamp; 3],
}

#[test]
fn lamps_and_pickup_outlive_their_site() {
    office::test("lamps", |stage| play(stage).expect("the lamps show what is"));
}

fn play(stage: &Stage) -> Outcome {
    let users = ["alice", "bob", "carol", "dave", "erin", "frank"].map(|name| (name, ""));
    let (mut office, _relays) = voice::office(stage, &users, SECTIONS);
    let (mut erin, mut frank) = (Desk::new("erin", 20), Desk::new("frank", 21));
    let lamps = ["alice", "bob", "carol"].map(|user| erin.watch("dialog", user));
    let [alice, bob] =
        [(BaresipProgram, "alice", "bob"), (Linphone, "bob", "alice")].map(|(kind, user, of)| {
            office::phone(stage, (kind, user, Open), &json!({"friends": [of]}))
        });
    let [carol, dave] =
        office::phones(stage, [(Pjsip, "carol", BehindNat), (Baresip, "dave", Open)]);
    let mut all = Colleagues { alice, bob, carol, dave, lamps };
    all.alice.shows(Registered)?;
    all.bob.shows(Registered)?;
    all.see_each_other()?;
    all.pick_up_by_code()?;
    all.transfer()?;
    all.leave_message("1/0")?;

    // One call talks when the site dies, and another one rings and is lost.
    let [his, daves] = all.pick_up_by_lamp()?;
    let lost = ["erin", "frank"].map(|user| erin.watch("dialog", user));
    erin.ask("REGISTER", "erin", "Expires: 3600", "");
    sites::wait_crossed(&mut office.sites);
    frank.ask("INVITE", "erin", "Max-Forwards: 70", "");
    lost[0].shows("display=\"R&amp;D &lt;frank&gt;\"")?;
    lost[1].shows("direction=\"initiator\"><state>early<")?;
    lose_site_1(&mut office);
    for lamp in &lost {
        lamp.shows(IDLE)?;
    }
    all.lamps[1].shows(TALKS)?;
    hang_up((&mut all.dave, daves), (&mut all.bob, his))?;

    all.see_each_other()?;
    all.pick_up_by_code()?;
    let [his, daves] = all.pick_up_by_lamp()?;
    hang_up((&mut all.bob, his), (&mut all.dave, daves))?;
    all.empty_the_box(&office.sites.two)?;
    let notices = all.lamps.iter().map(versions_grow).sum::<usize>();
    stage.say(&format!("6 calls picked up, 3 after the site died; {notices} NOTIFYs to 3 lamps"));
    Ok(())
}

/// Does not wait for the call that rings, which never crosses.
fn lose_site_1(Office { sites }: &mut Office) {
    sites.one.wait_until("has only that call at risk", PATIENCE, |status| {
        status.at_risk.values().map(|risk| risk.calls + risk.in_set_up).sum::<u64>() <= 1
    });
    sites.lose_site_1();
}

/// A phone drops a document whose version is not higher than the last one (RFC 4235 §4.3).
fn versions_grow(lamp: &Lamp) -> usize {
    let all = lamp.all();
    assert!(all.iter().all(|it| !it.contains("to-tag")), "no real dialog is told: {all:?}");
    let version = |it| between(between(it, "<dialog-info", ">"), "version=\"", "\"").parse().ok();
    let versions: Vec<u32> = all.iter().map(String::as_str).filter_map(version).collect();
    assert!(versions[0] == 0 && versions.is_sorted_by(|one, next| one < next), "{versions:?}");
    versions.len()
}

/// The picker takes a call that rings at the callee. Returns the calls of caller and picker.
fn pick_up([caller, callee, picker]: [&mut Phone; 3], lamp: &Lamp) -> Outcome<[Call; 2]> {
    lamp.shows(IDLE)?;
    let (first, missed) = scenarios::ring(caller, callee)?;
    let told = lamp.shows(RINGS)?;
    assert!(told.contains(&format!(">sip:{}@", caller.user)), "{told}");
    let [id, to, from] = ["call-id=\"", "remote-tag=\"", "local-tag=\""]
        .map(|attribute| between(&told, attribute, "\""));
    picker.press(&match picker.kind {
        Baresip => json!({
            "do": "call",
            "to": between(&told, "<target uri=\"sip:", "@"),
            "headers": { "Replaces": format!("{id};to-tag={to};from-tag={from}") },
        }),
        _ => json!({ "do": "call", "to": format!("**{}", callee.user) }),
    })?;
    let (ours, theirs) = (picker.new_call(Calling)?, caller.new_call(Incoming)?);
    // linphone answers by itself only what replaces an answered call.
    if caller.kind == Linphone {
        caller.tell("answer", theirs)?;
    }
    picker.wait(Talking, ours)?;
    caller.wait(Talking, theirs)?;
    caller.wait(Ended, first)?;
    callee.wait(Ended, missed)?;
    hear_each_other(caller, picker)?;
    lamp.shows(IDLE).map(|_| [theirs, ours])
}

impl Colleagues {
    fn see_each_other(&mut self) -> Outcome {
        self.alice.ends_with(Presence, "bob is online")?;
        self.bob.ends_with(Presence, "alice is online")?;
        for state in ["offline", "online"] {
            self.alice.press(&json!({ "do": state }))?;
            self.bob.ends_with(Presence, &format!("alice is {state}"))?;
        }
        Ok(())
    }

    /// baresip and linphone each take a call of the other one, and see that the other one talks.
    fn pick_up_by_code(&mut self) -> Outcome {
        let Self { alice, bob, carol, lamps, .. } = self;
        let [carols, hers] = pick_up([carol, bob, alice], &lamps[1])?;
        bob.ends_with(Presence, "alice is on the phone")?;
        lamps[0].shows(TALKS)?;
        lamps[2].shows(TALKS)?;
        hang_up((carol, carols), (alice, hers))?;
        bob.ends_with(Presence, "alice is online")?;

        let [carols, his] = pick_up([carol, alice, bob], &lamps[0])?;
        alice.ends_with(Presence, "bob is busy")?;
        hang_up((bob, his), (carol, carols))?;
        alice.ends_with(Presence, "bob is online")?;
        let call = carol.call("**alice")?;
        assert_eq!(carol.why_ended(call)?, "404 No Call Rings There");
        lamps[2].shows(IDLE).map(drop)
    }

    fn pick_up_by_lamp(&mut self) -> Outcome<[Call; 2]> {
        let calls = pick_up([&mut self.bob, &mut self.alice, &mut self.dave], &self.lamps[0])?;
        self.alice.ends_with(Presence, "bob is busy").map(|()| calls)
    }

    /// Bob connects Dave with Carol, whose lamp stays on although no phone of hers has rung.
    fn transfer(&mut self) -> Outcome {
        let people = &mut People { a: &mut self.bob, b: &mut self.dave, c: &mut self.carol };
        let calls = scenarios::consult(people)?;
        let before = self.lamps[2].shows(TALKS)?;
        let [his, hers] = scenarios::hand_over(people, calls)?;
        let old = between(&before, "<dialog id=", " ");
        wait_for("the end of the old call", PATIENCE, || {
            self.lamps[2].all().pop().filter(|last| !last.contains(old))
        });
        self.lamps[2].shows(TALKS)?;
        hang_up((people.b, his), (people.c, hers))
    }

    fn leave_message(&mut self, counts: &str) -> Outcome {
        let call = self.carol.call("alice")?;
        let hers = self.alice.new_call(Incoming)?;
        self.alice.tell("hang up", hers)?;
        self.alice.ends_with(Voicemail, "Messages-Waiting: yes")?;
        self.alice.ends_with(Voicemail, &format!("Voice-Message: {counts}"))?;
        self.carol.wait(Ended, call)
    }

    /// The lamp goes off when the message is heard, and when the next one is deleted over HTTP.
    fn empty_the_box(&mut self, site: &Node) -> Outcome {
        let call = self.alice.call("*97")?;
        self.alice.ends_with(Voicemail, "Messages-Waiting: no")?;
        self.alice.tell("hang up", call)?;
        self.alice.wait(Ended, call)?;
        self.leave_message("1/1")?;
        wait_for("an empty box", PATIENCE, || {
            let answer = site.admin().exchange("DELETE", "/v1/voicemail/alice", "");
            answer.ok().filter(|answer| answer.starts_with(b"HTTP/1.1 204"))
        });
        self.alice.ends_with(Voicemail, "Voice-Message: 0/0")
    }
}
