//! What scenes can do besides what the examples need, and what the kit must not take for a mistake.

use std::collections::HashSet;
use std::time::UNIX_EPOCH;

use rehome::{Begin, CALLER, Call, Event, Refused, Reply, Request, json};
use servlet::{Cx, Decision};
use sip_message::StatusCode;
use testkit::{Guarantee, Kit, Service};

use crate::{application, kit, seconds, short_call};

#[test]
fn a_plain_call_is_killed_before_and_after_it_has_crossed() {
    let all = Kit::new().run(short_call);
    assert!(all.misses.is_empty(), "{all}");
    // INVITE, 180, 200, ACK, BYE and 200 are a put each.
    assert!(all.engine_kills >= 3 * 6, "{all}");
    assert!(all.not_crossed > 0 && all.site_kills >= all.not_crossed + 3, "{all}");
    let some = Kit::new().kills_max(7).run(short_call);
    assert_eq!(some.engine_kills + some.site_kills, 7);
    assert_eq!(some.kills_left_out + 7, all.engine_kills + all.site_kills);
}

#[test]
fn an_expectation_that_fails_names_its_line() {
    let report = Kit::new().run(|scene| {
        scene.call("alice", "bob");
        scene.refuse("bob", 486);
        scene.expect_talking("alice", "bob");
    });
    let what = &report.miss(Guarantee::AsWritten).unwrap().what;
    assert!(what.starts_with("alice should talk with bob, but alice got 486"), "{what}");
    assert!(what.contains(&format!("scenes.rs:{}:", line!() - 4)), "{what}");
}

#[test]
#[should_panic(expected = "bob    <- INVITE")]
fn an_assertion_of_the_scenario_fails_the_test_with_the_ladder() {
    Kit::new().check(|scene| {
        scene.call("alice", "bob");
        assert_eq!(scene.ringing(), ["carol"]);
    });
}

#[test]
fn hash_sets_ids_and_word_of_a_take_over_are_no_mistakes() {
    application! { Fine, HashSet<char>, |call, event| Begin::Next,
        match event {
            Event::TakenOver => call.tell("moved", "log", json!({}))?,
            Event::Ended(CALLER, _) => call.tell("ended", "log", json!({}))?,
            _ => *call.state() = call.id().chars().collect(),
        }
    }
    kit::<Fine>().check(short_call);
}

#[test]
fn the_clock_and_a_rejection_reach_the_application() {
    application! { Asking, (), |call, event| {
            let now = call.now().duration_since(UNIX_EPOCH).unwrap().as_secs();
            call.header(CALLER, "X-Time", Some(&now.to_string()))?;
            call.ask("who", "log", json!({}), seconds(9))?;
            Begin::Hold
        },
        if let Event::Replied(_, Err(_)) = event {
            call.answer(CALLER, Reply::new(403))?;
        }
    }
    kit::<Asking>().begins_at(UNIX_EPOCH + seconds(1_000)).check(|scene| {
        scene.set_service("log", Service::Rejecting);
        scene.advance(seconds(7));
        scene.call("alice", "bob");
        scene.expect_status("alice", 403);
        assert_eq!(scene.messages("alice").last().unwrap().header("X-Time"), Some("1007"));
    });
}

#[test]
fn phones_talk_through_a_proxy_and_past_it() {
    fn proxy(stay: bool) -> Begin {
        Begin::Proxy { to: vec!["sip:bob@192.0.2.7".into()], stay }
    }
    application! { Staying, (), |_, _| proxy(true), {} }
    application! { Leaving, (), |_, _| proxy(false), {} }
    for (kit, is_past) in [(kit::<Staying>(), false), (kit::<Leaving>(), true)] {
        kit.check(|scene| {
            short_call(scene);
            assert_eq!(scene.ladder().contains("BYE, past Rehome"), is_past);
        });
    }
}

#[test]
fn a_servlet_takes_the_place_of_the_routes() {
    struct Closed;
    impl servlet::Application for Closed {
        fn name(&self) -> &str {
            "closed"
        }

        fn on_initial_request(&self, _: &mut Cx<'_>, _: &sip_message::Request) -> Decision {
            Decision::Respond(servlet::Reply::new(StatusCode::NOT_FOUND))
        }
    }
    Kit::new().with_servlet(Closed).check(|scene| {
        scene.call("alice", "bob");
        scene.expect_status("alice", 404);
    });
}
