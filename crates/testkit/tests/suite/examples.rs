//! The applications of the example `chain` do what they say, and keep all guarantees.

use std::time::Duration;

use rehome::{Body, json};
use testkit::usual::{Course, Opening};
use testkit::{Kit, Scene, Service};

use crate::chain::click::Click;
use crate::chain::consent::Consent;
use crate::chain::follow_me::FollowMe;
use crate::chain::prepaid::Prepaid;
use crate::chain::ring::Ring;
use crate::chain::screening::Screening;
use crate::{kit, seconds, short_call};

/// For the many usual scenarios, which mostly repeat the kills of the other tests.
const SOME_KILLS: usize = 15;

/// Screening, prepaid with a credit of one minute, and follow me for Carol.
fn chain() -> Kit {
    let mut credit = 60;
    let phones = ["sip:desk@192.0.2.7", "sip:mobile@carrier.example"];
    Kit::new()
        .with::<Screening>(json!({}))
        .with::<Prepaid>(json!({}))
        .with::<FollowMe>(json!({ "users": { "carol": phones } }))
        .service("billing", move |asked| {
            credit -= asked.body["seconds"].as_i64().unwrap_or(0);
            json!({ "seconds": credit })
        })
}

fn billed(scene: &Scene) -> Vec<String> {
    scene.heard("billing").into_iter().map(|asked| asked.name).collect()
}

#[test]
fn a_blocked_caller_is_declined_before_credit_is_reserved() {
    chain().check(|scene| {
        scene.call("mallory", "bob");
        scene.expect_status("mallory", 603);
        assert_eq!(scene.heard("billing"), []);
        assert_eq!(scene.accounts()[0].answered_at, None);
    });
}

#[test]
fn a_call_follows_its_callee_and_ends_with_the_credit() {
    chain().check(|scene| {
        scene.call("alice", "carol");
        scene.expect_ringing("desk");
        scene.advance(seconds(10));
        scene.expect_ended("desk");
        scene.answer("mobile");
        scene.advance(seconds(59));
        scene.expect_talking("alice", "mobile");
        scene.advance(seconds(1));
        scene.expect_ended("alice");
        scene.expect_ended("mobile");
        let account = &scene.accounts()[0];
        assert_eq!(account.talked(), seconds(60));
        assert_eq!(account.reached, "sip:mobile@carrier.example");
        assert_eq!(account.ended_by, "application:prepaid");
        scene.advance(seconds(2));
        scene.call("alice", "carol");
        scene.expect_status("alice", 402);
        assert_eq!(billed(scene), ["reserve", "charge", "reserve"]);
    });
}

#[test]
fn billing_that_is_slow_or_answers_twice_charges_once() {
    for behaviour in [Service::Slow(seconds(1)), Service::Twice] {
        chain().check(|scene| {
            scene.set_service("billing", behaviour);
            short_call(scene);
            assert_eq!(billed(scene), ["reserve", "charge"]);
            assert_eq!(scene.heard("billing")[1].body["seconds"], 10);
        });
    }
}

#[test]
fn a_grant_is_renewed_when_its_validity_ends_and_the_call_ends_without_one() {
    // The first second of the validity passes while the phone rings.
    for (behaviour, granted, talked, renewals) in
        [(Service::Well, 25, 25, 2), (Service::Well, 0, 9, 1), (Service::Away, 60, 19, 0)]
    {
        let kit = Kit::new().with::<Prepaid>(json!({})).service("billing", move |asked| {
            json!({ "seconds": if asked.name == "renew" { granted } else { 60 }, "valid_s": 10 })
        });
        kit.kills_max(SOME_KILLS).check(|scene| {
            scene.call("alice", "bob");
            scene.answer("bob");
            scene.set_service("billing", behaviour);
            scene.advance(seconds(30));
            scene.expect_ended("alice");
            scene.set_service("billing", Service::Well);
            scene.advance(seconds(30));
            assert_eq!(
                billed(scene).join(" "),
                format!("reserve {}charge", "renew ".repeat(renewals))
            );
            assert_eq!(scene.heard("billing")[renewals + 1].body["seconds"], talked);
        });
    }
}

#[test]
fn credit_is_given_back_after_silence() {
    let kit = Kit::new().with::<Prepaid>(json!({}));
    kit.service("billing", |_| json!({ "seconds": 60 })).check(|scene| {
        scene.set_service("billing", Service::Slow(Duration::from_secs(5)));
        scene.call("alice", "bob");
        scene.advance(Duration::from_secs(2));
        scene.expect_status("alice", 503);
        scene.advance(Duration::from_secs(10));
        let heard: Vec<_> = scene.heard("billing").into_iter().map(|asked| asked.name).collect();
        assert_eq!(heard, ["reserve", "release"]);
        assert_eq!(scene.messages("bob"), []);
    });
}

#[test]
fn a_reply_after_the_caller_gave_up_rings_nobody() {
    chain().check(|scene| {
        scene.set_service("billing", Service::Slow(seconds(3) / 2));
        scene.call("alice", "bob");
        scene.hang_up("alice");
        scene.expect_status("alice", 487);
        scene.advance(seconds(5));
        assert_eq!(billed(scene), ["reserve", "release"]);
        assert_eq!(scene.messages("bob"), []);
    });
}

#[test]
fn a_charge_waits_until_billing_is_back() {
    chain().check(|scene| {
        scene.call("alice", "bob");
        scene.answer("bob");
        scene.set_service("billing", Service::Away);
        scene.hang_up("bob");
        scene.advance(seconds(40));
        assert_eq!(billed(scene), ["reserve"]);
        scene.set_service("billing", Service::Well);
        scene.advance(seconds(60));
        assert_eq!(billed(scene), ["reserve", "charge"]);
    });
}

#[test]
fn a_call_crosses_once_somebody_consents() {
    let by_key = |scene: &mut Scene| {
        scene.send("bob", "INFO", Body::new("application/dtmf-relay", "Signal=1\r\n"));
    };
    let by_program =
        |scene: &mut Scene| scene.tell("consent", &scene.call_id(), json!({ "consent": true }));
    for consent in [by_key, by_program] {
        kit::<Consent>().check(|scene| {
            scene.call("alice", "bob");
            scene.answer("bob");
            scene.advance(seconds(10));
            assert!(!scene.has_crossed());
            consent(scene);
            scene.advance(seconds(1));
            assert!(scene.has_crossed());
        });
    }
}

#[test]
fn all_registered_phones_ring() {
    kit::<Ring>().check(|scene| {
        scene.register("bob", "desk");
        scene.register("bob", "laptop");
        scene.call("alice", "bob");
        scene.expect_ringing("desk");
        scene.answer("laptop");
        scene.expect_ended("desk");
        scene.expect_talking("alice", "laptop");
    });
}

#[test]
fn a_user_without_phones_is_left_to_the_registrar() {
    kit::<Ring>().check(|scene| {
        scene.call("alice", "bob");
        scene.expect_status("alice", 404);
    });
}

#[test]
fn a_click_connects_two_phones() {
    kit::<Click>().check(|scene| {
        scene.tell("click", "7", json!({ "a": "sip:alice@192.0.2.7", "b": "sip:bob@192.0.2.8" }));
        assert_eq!(scene.ringing(), ["alice"]);
        assert!(scene.messages("alice")[0].header("from").unwrap().contains("sip:bob@"));
        scene.answer("alice");
        scene.answer("bob");
        scene.expect_talking("alice", "bob");
        assert_eq!(scene.state("click")["b"], "sip:bob@192.0.2.8");
        scene.tell("click", "7", json!({ "hang_up": true }));
        scene.expect_ended("alice");
        scene.expect_ended("bob");
        assert_eq!(scene.accounts().len(), 1);
    });
}

#[test]
fn the_usual_scenarios_go_along_with_a_hunt() {
    let (desk, mobile) = ("talks with desk", "talks with mobile");
    let stories = [desk, desk, "got 486", mobile, "got 408", "got 487", desk];
    let opening = Opening::new("alice", "carol").unwrap();
    for (course, story) in Course::ALL.iter().zip(stories) {
        let kit = chain().kills_max(SOME_KILLS);
        kit.check(|scene| assert_eq!(course.play(scene, &opening), format!("alice {story}")));
    }
}

#[test]
fn the_usual_scenarios_go_along_with_a_click() {
    let mut opening = Opening::new("alice", "bob").unwrap();
    let order = json!({ "a": "sip:one@192.0.2.7", "b": "sip:two@192.0.2.8" });
    opening.told = Some(("click".into(), order));
    for course in Course::ALL {
        let kit = kit::<Click>().kills_max(SOME_KILLS);
        kit.check(|scene| assert!(course.play(scene, &opening).contains("one ")));
    }
}
