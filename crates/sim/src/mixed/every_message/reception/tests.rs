//! What groups, queues, parking and recording do without a fault.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use applications::group::Groups;
use applications::lamp::Shown;
use applications::queue::Queues;
use applications::recording::Recordings;
use applications::team::Strategy;
use interface::host::Deployed;
use interface::{Value, json};
use office::switch::{Position, Switches};

use super::Step::{Answer, Bye, Connect, Dial, Is, Lamp, Pass, Refused, Ringing, Talk, Transfer};
use super::scenes::{ALICE_TALKS, add_lot, group};
use super::*;
use crate::mixed::every_message::{Flow, Trial};
use crate::mixed::faults::Script;
use crate::mixed::net::Net;
use crate::mixed::relays::Farm;
use crate::mixed::world::Simulation;
use crate::rng::Rng;

/// Plays the steps, and returns the label of each recording.
#[track_caller]
fn play(steps: &[&[Step]], prepare: impl FnOnce(&mut Setup)) -> Vec<String> {
    let mut rng = Rng::new(0);
    let layout = Trial { seed: 0, flow: Flow::Plain, blow: None }.layout(&mut rng);
    let farm = Rc::new(RefCell::new(Farm::default()));
    let recordings = Recordings { domain: Some(DOMAIN.into()), ..Recordings::default() };
    let mut setup = Setup { relays: Some(farm.clone()), recordings, ..Setup::default() };
    prepare(&mut setup);
    let steps = [steps.concat(), vec![Pass(5)]].concat();
    let reception = Box::new(Reception::new(&mut setup, Seat { number: 0, side: 0 }, &steps));
    let script = Script { story: "calm", episodes: Vec::new(), closing: OPENING };
    let net = Net::new(rng, layout, None, None);
    let outcome = Simulation::new(net, setup, vec![(reception, 0)], &script).run();
    assert!(outcome.complaints.is_empty(), "{:?}", outcome.complaints);
    let label = |key: &String| {
        let name = key.strip_prefix(&format!("recordings/{DOMAIN}/")).expect("it is the tenant's");
        name.split(['/', '-']).nth(4).expect("the label follows the time").to_owned()
    };
    farm.borrow().taps.files.keys().map(label).collect()
}

fn switches(on: &[&str]) -> Switches {
    let position = Position { on: true, ..Position::default() };
    let mut switches = Switches::default();
    switches.domain.push_str(DOMAIN);
    switches.positions = Arc::new(on.iter().map(|it| ((*it).into(), position.clone())).collect());
    switches
}

/// A queue with the number 700, and by default with alice, bob and carol.
fn add_queue(setup: &mut Setup, mut fields: Value, on: &[&str]) {
    fields["number"] = "700".into();
    if fields["agents"].is_null() {
        fields["agents"] = json!(NAMES[ALICE..=CAROL]);
    }
    setup.chain.push(Deployed::of(Queues {
        queues: vec![serde_json::from_value(fields).expect("they are a queue")],
        domain: DOMAIN.into(),
        switches: switches(on),
        recordings: setup.recordings.clone(),
        ..Queues::default()
    }));
}

/// The customer dials a number, and only this phone rings, which takes the call.
fn served(number: &'static str, only: &'static [usize; 1]) -> Vec<Step> {
    let [phone] = *only;
    let mut steps = vec![Dial(CUSTOMER, number), Pass(3), Ringing(only), Answer(phone)];
    steps.extend([Talk(phone, CUSTOMER), Pass(2), Bye(CUSTOMER), Pass(4)]);
    steps
}

#[test]
fn a_group_rings_in_order_without_answering_and_leaves_out_who_pauses() {
    let steps: &[&[Step]] = &[
        &[Dial(CUSTOMER, "600"), Pass(2), Ringing(&[ALICE]), Pass(12), Ringing(&[CAROL])],
        &[Is(CUSTOMER, &State::Calling), Answer(CAROL), Talk(CAROL, CUSTOMER), Bye(CAROL)],
        &served("600", &[ALICE]),
        &[Refused(CAROL, "600", 480)],
    ];
    let groups = Groups { switches: switches(&["pause.bob"]), ..group(Strategy::InOrder) };
    play(steps, |setup| setup.chain.push(Deployed::of(groups)));
}

#[test]
fn groups_and_queues_ring_who_has_been_idle_longest() {
    for number in ["600", "700"] {
        let steps: &[&[Step]] = &[
            &[Dial(OTHER_CUSTOMER, number), Answer(ALICE), Talk(ALICE, OTHER_CUSTOMER)],
            &served(number, &[BOB]),
            &served(number, &[CAROL]),
            &served(number, &[BOB]),
            &[Bye(ALICE), Pass(60)],
            &served(number, &[CAROL]),
            &served(number, &[BOB]),
            &served(number, &[ALICE]),
        ];
        play(steps, |setup| {
            setup.chain.push(Deployed::of(group(Strategy::LongestIdle)));
            add_queue(setup, json!({ "strategy": "longest_idle" }), &[]);
        });
    }
}

#[test]
fn a_call_is_transferred_after_consulting_a_group_or_a_queue() {
    for number in ["600", "700"] {
        let steps: &[&[Step]] = &[
            &ALICE_TALKS[1..],
            &[Dial(ALICE, number), Answer(BOB), Talk(ALICE, BOB), Pass(1), Connect(ALICE, number)],
            &[Talk(CUSTOMER, BOB), Is(ALICE, &State::Over), Bye(BOB)],
        ];
        play(steps, |setup| {
            setup.recordings.are_of_all_calls = number == "700";
            setup.chain.push(Deployed::of(group(Strategy::All)));
            add_queue(setup, json!({}), &[]);
        });
    }
}

#[test]
fn the_last_of_twenty_agents_rings_at_once() {
    let mut agents: Vec<_> = (1..20).map(|number| format!("absent{number}")).collect();
    agents.push("bob".into());
    play(&[&served("700", &[BOB])], |setup| add_queue(setup, json!({ "agents": agents }), &[]));
}

#[test]
fn each_caller_has_an_agent_of_its_own_and_each_agent_gets_a_turn() {
    let steps: &[&[Step]] = &[
        &[Dial(CUSTOMER, "700"), Pass(2), Dial(OTHER_CUSTOMER, "700"), Pass(2)],
        &[Ringing(&[ALICE, BOB]), Answer(BOB), Talk(BOB, OTHER_CUSTOMER), Bye(BOB)],
        &[Pass(20), Ringing(&[BOB]), Pass(20), Ringing(&[CAROL]), Pass(20), Ringing(&[ALICE])],
        &[Bye(CUSTOMER)],
    ];
    play(steps, |setup| add_queue(setup, json!({ "strategy": "in_order" }), &[]));
}

#[test]
fn only_agents_ring_who_are_logged_in_and_do_not_pause() {
    let queue = json!({ "login": true, "otherwise": "user:alice" });
    for away in ["pause.bob", "dnd.bob"] {
        let on = ["login.bob", "login.carol", away];
        play(&[&served("700", &[CAROL])], |setup| add_queue(setup, queue.clone(), &on));
    }
    play(&[&served("700", &[ALICE])], |setup| add_queue(setup, queue, &[]));
}

#[test]
fn a_slot_has_one_call_and_only_users_fetch_it() {
    let steps: &[&[Step]] = &[
        ALICE_TALKS,
        &[Transfer(ALICE, "70"), Lamp(true), Refused(OTHER_CUSTOMER, SLOT, 403)],
        &[Dial(OTHER_CUSTOMER, "bob"), Answer(BOB), Talk(BOB, OTHER_CUSTOMER)],
        &[Transfer(BOB, SLOT), Pass(6), Talk(BOB, OTHER_CUSTOMER)],
        &[Transfer(BOB, "70"), Is(BOB, &State::Over), Refused(CAROL, "70", 486), Pass(60)],
        &[Dial(CAROL, "72"), Refused(BOB, "72", 404), Talk(CAROL, OTHER_CUSTOMER), Lamp(true)],
        // A caller who gives up frees the slot, and a call that was fetched can be parked again.
        &[Bye(CUSTOMER), Lamp(false), Transfer(CAROL, SLOT), Lamp(true), Pass(5)],
        &[Dial(ALICE, SLOT), Talk(ALICE, OTHER_CUSTOMER), Lamp(false), Bye(ALICE)],
    ];
    play(steps, |setup| add_lot(setup, 120, None));
}

#[test]
fn a_recall_that_nobody_answers_is_repeated_or_leads_on() {
    let parks = [Dial(ALICE, SLOT), Is(ALICE, &State::Up), Pass(2), Connect(ALICE, SLOT)];
    let missed = [Pass(15), Ringing(&[ALICE]), Pass(27)];
    let again = [Ringing(&[]), Lamp(true), Pass(10), Ringing(&[ALICE]), Dial(BOB, SLOT)];
    let ends = [Talk(BOB, CUSTOMER), Lamp(false), Bye(CUSTOMER)];
    play(&[ALICE_TALKS, &parks, &missed, &again, &ends], |setup| add_lot(setup, 10, None));
    let onward = [Ringing(&[BOB]), Answer(BOB)];
    play(&[ALICE_TALKS, &parks, &missed, &onward, &ends], |it| add_lot(it, 10, Some("user:bob")));
}

#[test]
fn a_tenant_a_queue_or_a_user_is_recorded_however_the_call_came() {
    let talks = [Talk(BOB, CUSTOMER), Pass(3), Bye(BOB), Pass(2)];
    let day: &[&[Step]] = &[
        &served("bob", &[BOB]),
        &served("700", &[CAROL]),
        &[Dial(BOB, "+4940555"), Answer(OTHER_CUSTOMER), Pass(3), Bye(BOB)],
        &[Refused(BOB, "999", 404)],
        &[Dial(CUSTOMER, "alice"), Pass(2), Dial(BOB, "**alice")],
        &talks,
        ALICE_TALKS,
        &[Pass(2), Transfer(ALICE, SLOT), Pass(5), Dial(BOB, SLOT)],
        &talks,
    ];
    let recorded = |of_tenant: bool, of_queue: bool, user: &str| {
        play(day, |setup| {
            setup.recordings.are_of_all_calls = of_tenant;
            setup.recorded_user = Some(user.into());
            setup.shown =
                Some(Shown { lamp_s: 600, in_dialog: true, in_presence: false, for_pickup: true });
            add_queue(setup, json!({ "agents": ["carol"], "record": of_queue }), &[]);
            add_lot(setup, 120, None);
        })
    };
    assert_eq!(recorded(false, true, ""), ["700"]);
    assert_eq!(recorded(false, false, "bob"), ["bob", "+4940555", "bob", "bob"]);
    assert_eq!(recorded(true, true, ""), ["bob", "carol", "+4940555", "bob", "alice", "bob"]);
}

#[test]
fn a_user_is_recorded_after_an_attended_transfer() {
    let steps: &[&[Step]] = &[
        &ALICE_TALKS[1..],
        &[Dial(ALICE, "bob"), Answer(BOB), Talk(ALICE, BOB), Pass(2), Connect(ALICE, "bob")],
        &[Answer(BOB), Talk(CUSTOMER, BOB), Bye(ALICE), Pass(4), Bye(BOB)],
    ];
    assert_eq!(play(steps, |setup| setup.recorded_user = Some("bob".into())), ["bob", "bob"]);
}
