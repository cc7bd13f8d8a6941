//! The built-in application that rings the phones of users, with the real registrar.

use applications::ring::Ring;
use interface::{Body, USERS, Value, json};
use testkit::{Kit, Message, Scene, Service};

use crate::seconds;

/// `users` has the entry of each user, and `settings` what differs from the usual.
fn office(users: Value, mut settings: Value) -> Kit {
    (settings["domains"], settings["ring_s"]) = (json!(["example.com"]), json!(20));
    Kit::new().with::<Ring>(settings).kills_max(12).service(USERS, move |asked| {
        let uri = asked.body["user"].as_str().expect("a user is asked for");
        let name = uri.trim_start_matches("sip:").split('@').next().unwrap_or_default();
        let mut entry = users[name].clone();
        entry["known"] = json!(!entry.is_null());
        entry
    })
}

#[track_caller]
fn last(scene: &Scene, phone: &str, method: &str) -> Message {
    scene.messages(phone).into_iter().rfind(|it| it.method == method).expect("it got one")
}

#[track_caller]
fn expect_refusal(scene: &mut Scene, phone: &str, status: u16, reason: &str) {
    scene.expect_status(phone, status);
    let text = scene.messages(phone).pop().expect("it got an answer").text;
    assert_eq!(text.lines().next(), Some(&*format!("SIP/2.0 {status} {reason}")));
}

#[test]
fn all_phones_ring_and_those_that_lose_show_no_missed_call() {
    office(json!({ "bob": {} }), json!({})).kills_max(100).check(|scene| {
        for phone in ["desk", "mobile", "laptop"] {
            scene.register("bob", phone);
        }
        scene.call("alice", "bob");
        scene.refuse("laptop", 486);
        scene.answer("mobile");
        scene.expect_talking("alice", "mobile");
        scene.expect_ended("desk");
        assert_eq!(last(scene, "desk", "INVITE").header("To"), Some("<sip:bob@example.com>"));
        assert!(last(scene, "desk", "CANCEL").text.contains("Reason: SIP;cause=200"));
        assert_eq!(scene.state("rehome.ring"), Value::Null);
        scene.advance(seconds(60));
        scene.expect_talking("alice", "mobile");
    });
}

#[test]
fn phones_ring_in_the_order_of_q_and_the_caller_hears_that_nobody_answered() {
    office(json!({ "bob": { "ring": "in_order", "ring_s": 10 } }), json!({})).check(|scene| {
        for (phone, q) in [("second", "0.5"), ("first", "0.9"), ("third", "0.1")] {
            let contact = format!("<sip:{phone}@203.0.113.1>;q={q}");
            scene.request("bob", "REGISTER", "bob", Body::default().header("Contact", &contact));
            scene.expect_status("bob", 200);
        }
        scene.call("alice", "bob");
        for phone in ["first", "second", "third"] {
            scene.expect_ringing(phone);
            assert_eq!(scene.ringing(), [phone]);
            scene.advance(seconds(10));
        }
        expect_refusal(scene, "alice", 480, "No Answer");
        assert_eq!(last(scene, "first", "CANCEL").header("Reason"), None);
    });
}

#[test]
fn sixteen_phones_of_each_of_three_users_ring() {
    let users = json!({ "a": { "forward": ["b", "c"] }, "b": {}, "c": {} });
    office(users, json!({})).kills_max(0).check(|scene| {
        for user in ["a", "b", "c"] {
            (0..16).for_each(|number| scene.register(user, &format!("{user}{number}")));
        }
        scene.call("alice", "a");
        for (user, wait) in [("a", 20), ("b", 20), ("c", 0)] {
            (0..16).for_each(|number| scene.expect_ringing(&format!("{user}{number}")));
            scene.advance(seconds(wait));
        }
        let phone = scene.ringing().pop().expect("they ring");
        scene.answer(&phone);
        scene.expect_talking("alice", &phone);
        assert_eq!(scene.ringing(), [""; 0]);
    });
}

#[test]
fn busy_away_and_unanswered_targets_are_passed_and_the_forwarder_pays() {
    let users = json!({
        "bob": { "forward": ["carol", "never-reached"] },
        "carol": { "forward": ["nobody", "dave", "0301", "0302", "tel:0303"] },
        "dave": {},
    });
    office(users, json!({})).kills_max(40).check(|scene| {
        scene.register("bob", "desk");
        scene.register("dave", "daves");
        scene.call("alice", "bob");
        scene.refuse("desk", 486);
        for phone in ["daves", "0301"] {
            scene.expect_ringing(phone);
            scene.advance(seconds(20));
        }
        scene.refuse("0302", 404);
        scene.answer("0303");
        let invite = last(scene, "0303", "INVITE");
        assert_eq!(invite.header("Diversion"), Some("<sip:carol@example.com>;reason=user-busy"));
        scene.advance(seconds(60));
        scene.expect_talking("alice", "0303");
        scene.hang_up("alice");
        assert_eq!(scene.accounts()[0].payer, "sip:carol@example.com");
    });
}

#[test]
fn a_declined_call_stops_all_phones_and_goes_to_the_last_target() {
    for (target, uri, payer) in [
        ("sip:night@203.0.113.9", "sip:night@203.0.113.9", "sip:bob@example.com"),
        ("voicemail", "sip:bob@example.com;voicemail", "sip:alice@example.com"),
    ] {
        let settings = json!({ "last": target, "has_voicemail": true });
        office(json!({ "bob": { "forward": ["carol"] }, "carol": {} }), settings).check(|scene| {
            scene.register("bob", "desk");
            scene.register("bob", "mobile");
            scene.call("alice", "bob");
            scene.refuse("desk", 603);
            scene.expect_ended("mobile");
            let phone = scene.ringing().pop().expect("the last target rings");
            assert!(last(scene, &phone, "INVITE").text.starts_with(&format!("INVITE {uri} ")));
            scene.answer(&phone);
            scene.expect_talking("alice", &phone);
            scene.hang_up("alice");
            assert_eq!(scene.accounts()[0].payer, payer);
        });
    }
}

#[test]
fn a_refusal_comes_at_once_and_says_why() {
    let users = json!({
        "alice": {}, "away": {}, "bob": {},
        "ping": { "forward": ["pong"] }, "pong": { "forward": ["sip:p%69ng@EXAMPLE.com"] },
        "back": { "forward": ["alice"] },
    });
    office(users, json!({})).check(|scene| {
        scene.register("alice", "hers");
        scene.register("bob", "desk");
        for (callee, status, reason) in [
            ("nobody", 404, "No Such User"),
            ("away", 480, "No Phone Registered"),
            ("ping", 482, "Forwarding Loop"),
            ("back", 482, "Forwarding Loop"),
            ("alice", 482, "Phone Calls Itself"),
        ] {
            scene.call("alice", callee);
            expect_refusal(scene, "alice", status, reason);
        }
        // A phone can neither ask the caller for a password, nor send a trunk elsewhere.
        for (said, status) in
            [(486, 486), (603, 603), (488, 488), (420, 420), (407, 480), (302, 480)]
        {
            scene.call("alice", "bob");
            scene.refuse("desk", said);
            scene.expect_status("alice", status);
        }
    });
}

#[test]
fn users_who_name_each_other_by_their_kind_ring_once_and_pay_under_their_own_address() {
    let users = json!({
        "bob": { "forward": ["user:carol"] },
        "carol": { "forward": ["user:bob", "user:21", "0301"] },
    });
    office(users, json!({})).kills_max(20).check(|scene| {
        scene.register("bob", "desk");
        scene.register("carol", "hers");
        scene.call("alice", "bob");
        scene.refuse("desk", 486);
        scene.refuse("hers", 486);
        assert_eq!(scene.ringing(), ["0301"]);
        scene.answer("0301");
        let invite = last(scene, "0301", "INVITE");
        assert!(invite.header("Diversion").unwrap().starts_with("<sip:carol@example.com>;"));
        scene.hang_up("alice");
        assert_eq!(scene.accounts()[0].payer, "sip:carol@example.com");
    });
}

#[test]
fn a_number_whose_user_is_gone_does_not_dial_that_extension_outside() {
    let settings = json!({ "numbers": { "+4930123": "21", "+4930124": "22" } });
    office(json!({ "22": {} }), settings).check(|scene| {
        scene.register("22", "desk");
        scene.call("alice", "+4930123");
        expect_refusal(scene, "alice", 404, "No Such User");
        scene.call("alice", "+4930124");
        scene.expect_ringing("desk");
    });
}

#[test]
fn a_call_tries_sixteen_targets_of_the_longest_kind() {
    let names: Vec<String> = (0..40).map(|number| format!("{number:u>235}")).collect();
    let users = names.iter().map(|name| (name.clone(), json!({ "forward": names[1..] })));
    office(users.collect(), json!({ "last": "0301" })).kills_max(0).check(|scene| {
        scene.call("alice", &names[0]);
        scene.expect_ringing("0301");
        assert_eq!(scene.heard(USERS).len(), 16 + 1);
    });
}

#[test]
fn numbers_reach_their_users_or_the_routes_also_while_the_directory_is_silent() {
    let settings = json!({ "host": "198.51.100.1", "numbers": { "+4930123": "bob" } });
    office(json!({ "bob": {} }), settings).check(|scene| {
        scene.register("bob", "desk");
        for (directory, wait) in [(Service::Well, 0), (Service::Away, 2)] {
            scene.set_service(USERS, directory);
            for (dialled, phone) in [
                ("sip:+4930123@198.51.100.1", "desk"),
                ("sip:+49-30-123@example.com;user=phone", "desk"),
                ("0301", "0301"),
            ] {
                scene.call("alice", dialled);
                scene.advance(seconds(wait));
                scene.refuse(phone, 486);
                scene.expect_status("alice", 486);
            }
        }
        scene.call("alice", "carol");
        scene.advance(seconds(2));
        expect_refusal(scene, "alice", 500, "User Cannot Be Looked Up Now");
    });
}

#[test]
fn a_call_that_is_forwarded_to_a_number_of_the_office_stays_within_it() {
    let users = json!({
        "bob": { "forward": ["12"] }, "carol": {}, "away": {},
        "ping": { "forward": ["00493002"] }, "pong": { "forward": ["tel:+493001"] },
    });
    let numbers = json!({ "12": "carol", "+493001": "ping", "+493002": "pong" });
    for (last, callee, rings) in
        [(None, "bob", true), (Some("12"), "away", true), (None, "ping", false)]
    {
        office(users.clone(), json!({ "numbers": numbers, "last": last })).check(|scene| {
            scene.register("carol", "hers");
            scene.call("alice", callee);
            match rings {
                true => scene.expect_ringing("hers"),
                false => expect_refusal(scene, "alice", 482, "Forwarding Loop"),
            }
        });
    }
}

#[test]
fn a_caller_who_gives_up_is_not_forwarded() {
    office(json!({ "bob": { "forward": ["0301"] } }), json!({})).check(|scene| {
        scene.register("bob", "desk");
        scene.call("alice", "bob");
        scene.expect_ringing("desk");
        scene.hang_up("alice");
        scene.expect_ended("desk");
        scene.advance(seconds(60));
        assert_eq!(scene.messages("0301"), []);
    });
}

#[test]
fn a_message_reaches_all_phones_or_its_sender_hears_why_not() {
    office(json!({ "bob": {}, "away": { "forward": ["bob"] } }), json!({})).check(|scene| {
        scene.register("bob", "desk");
        scene.register("bob", "mobile");
        for (user, status, reason) in [
            ("bob", 200, "OK"),
            ("away", 480, "No Phone Registered"),
            ("0301", 404, "No Such User"),
        ] {
            scene.request(
                "alice",
                "MESSAGE",
                user,
                Body::new("text/plain", format!("Grüß {user}")),
            );
            expect_refusal(scene, "alice", status, reason);
        }
        for phone in ["desk", "mobile"] {
            assert_eq!(last(scene, phone, "MESSAGE").body(), "Grüß bob");
        }
    });
}
