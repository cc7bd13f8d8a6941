//! Applications with the mistakes that authors make, and what the kit says about each.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::UNIX_EPOCH;

use rehome::{Application, Begin, CALLER, Call, Event, NEXT, Refused, Request, json};
use serde::{Deserialize, Serialize};
use testkit::{Guarantee, Miss, Scene};

use crate::{application, kit, seconds, short_call};

/// The first miss of the report, which must be of this guarantee and have these words.
#[track_caller]
fn caught<A: Application>(scenario: fn(&mut Scene), guarantee: Guarantee, words: &str) -> Miss {
    let report = kit::<A>().run(scenario);
    println!("{report}");
    let miss = report.misses.into_iter().next().expect("a guarantee is missed");
    assert_eq!(miss.guarantee, guarantee);
    assert!(miss.what.contains(words));
    assert!(miss.ladder.contains("-> INVITE"));
    miss
}

fn answered(scene: &mut Scene) {
    scene.call("alice", "bob");
    scene.answer("bob");
}

#[test]
fn a_refusal_that_is_ignored() {
    application! { Deaf, (), |call, event| Begin::Next,
        if event == Event::Answered(NEXT) {
            let _ignored = call.header(CALLER, "Call-ID", Some("mine"));
        }
    }
    caught::<Deaf>(short_call, Guarantee::NothingRefused, "Call-ID");
    kit::<Deaf>().waive(Guarantee::NothingRefused).kills_max(5).check(short_call);
}

#[test]
fn a_panic_that_only_a_take_over_brings() {
    application! { Surprised, (), |_, event| Begin::Next,
        if event == Event::TakenOver {
            std::panic::resume_unwind(Box::new("no such event"));
        }
    }
    let miss = caught::<Surprised>(short_call, Guarantee::NothingRefused, "no such event");
    assert!(miss.when.starts_with("the site was killed"));
}

#[test]
fn a_counter_of_the_process() {
    static CALLS: AtomicU64 = AtomicU64::new(0);
    application! { Counting, u64, |call, event| Begin::Next,
        if event == Event::Answered(NEXT) {
            *call.state() = CALLS.fetch_add(1, Ordering::Relaxed);
        }
    }
    caught::<Counting>(short_call, Guarantee::Pure, "twice with the same state");
}

#[test]
fn calls_in_a_global_variable() {
    thread_local!(static ANSWERED: RefCell<BTreeSet<String>> = RefCell::default());
    application! { Global, (), |call, event| Begin::Next,
        match event {
            Event::Answered(NEXT) => ANSWERED.with_borrow_mut(|all| all.extend([call.id().into()])),
            Event::Ended(CALLER, _) if ANSWERED.with_borrow(|all| all.contains(call.id())) => {
                call.tell("charge", "log", json!({}))?;
            }
            _ => {}
        }
    }
    caught::<Global>(short_call, Guarantee::NothingOutside, "with no action if not");
}

#[test]
fn a_field_that_is_not_stored() {
    #[derive(Default, Serialize, Deserialize)]
    struct State {
        #[serde(skip)]
        is_answered: bool,
    }
    application! { Skipping, State, |call, event| Begin::Next,
        match event {
            Event::Answered(NEXT) => call.state().is_answered = true,
            Event::Ended(CALLER, _) if call.state().is_answered => {
                call.tell("charge", "log", json!({}))?;
            }
            _ => {}
        }
    }
    caught::<Skipping>(short_call, Guarantee::Storable, "after it was stored as {}");
}

#[test]
fn states_that_json_cannot_hold() {
    application! { Infinite, Vec<f64>, |call, _| Begin::Next, call.state().push(f64::INFINITY) }
    application! { Pairs, BTreeMap<(u8, u8), u8>, |call, _| Begin::Next,
        call.state().insert((1, 2), 3)
    }
    application! { Large, String, |call, _| Begin::Next, *call.state() = "x".repeat(9_000) }
    caught::<Infinite>(short_call, Guarantee::Storable, "cannot be read");
    caught::<Pairs>(short_call, Guarantee::Storable, "cannot be written");
    caught::<Large>(short_call, Guarantee::Storable, "9002 bytes");
}

#[test]
fn a_caller_who_is_left_alone() {
    application! { Dropping, (), |call, event| Begin::Next,
        match event {
            Event::Answered(NEXT) => call.timer("limit", seconds(1))?,
            Event::Timer(_) => call.drop_leg(NEXT)?,
            Event::Ended(NEXT, _) => call.decide(Begin::Hold)?,
            _ => {}
        }
    }
    caught::<Dropping>(answered, Guarantee::NoLegLeft, "alice is in a call and talks with nobody");
}

#[test]
fn a_charge_that_is_named_by_the_time() {
    application! { Stamping, (), |call, event| Begin::Next,
        if let Event::Ended(CALLER, _) = event {
            let now = call.now().duration_since(UNIX_EPOCH).unwrap().as_millis();
            call.tell(&format!("charge-{now}"), "log", json!({ "at": now }))?;
        }
    }
    caught::<Stamping>(short_call, Guarantee::ToldOnce, "twice");
}

#[test]
fn a_charge_that_is_forgotten_at_the_other_site() {
    application! { Resetting, bool, |call, event| Begin::Next,
        match event {
            Event::Ended(CALLER, _) if *call.state() => call.tell("charge", "log", json!({}))?,
            Event::Ended(..) => {}
            _ => *call.state() = event == Event::Answered(NEXT),
        }
    }
    caught::<Resetting>(short_call, Guarantee::ToldOnce, "never told `charge`");
}

#[test]
fn a_hint_that_is_never_taken_back() {
    application! { Restless, (), |call, _| Begin::Next, call.steady(false)? }
    caught::<Restless>(answered, Guarantee::Steady, "`Restless` said steady(false) at ringing");
}

#[test]
fn questions_without_end() {
    application! { Curious, (), |call, event| Begin::Next,
        if matches!(event, Event::Answered(_) | Event::Replied(..)) {
            call.ask("more", "log", json!({}), seconds(1))?;
        }
    }
    caught::<Curious>(answered, Guarantee::Steady, "in a loop");
}

#[test]
fn a_limit_that_begins_anew_at_the_other_site() {
    application! { Generous, (), |call, event| Begin::Next,
        match event {
            Event::Answered(_) | Event::TakenOver => call.timer("limit", seconds(60))?,
            Event::Timer(_) => call.end()?,
            _ => {}
        }
    }
    let to_the_limit = |scene: &mut Scene| {
        answered(scene);
        scene.advance(seconds(60));
        scene.expect_ended("alice");
    };
    caught::<Generous>(to_the_limit, Guarantee::Survives, "but alice talks with bob");
}
