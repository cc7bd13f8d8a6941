//! Real phones and a real carrier against Rehome: what a person does with a phone, done with
//! baresip, linphone and PJSIP, through one site, through two, and after one of them has died.
//!
//! Phones, sites and carrier are started once, for all scenarios. The table at the end has each
//! scenario with each order of phones. The tests in which phones log in and hear each other
//! build on `office` and `ear`.

#[allow(dead_code, reason = "the tests in `e2e` use the rest of it")]
#[path = "../e2e/harness"]
mod harness {
    pub(crate) mod admin;
    pub(crate) mod agent;
    pub(crate) mod child;
    pub(crate) mod config;
    pub(crate) mod kamailio;
    pub(crate) mod messages;
    pub(crate) mod netns;
    pub(crate) mod older;
    pub(crate) mod packages;
    pub(crate) mod page;
    pub(crate) mod process;
    pub(crate) mod program;
    pub(crate) mod sipp;
    pub(crate) mod stage;
    pub(crate) mod stream;
    pub(crate) mod system;
    pub(crate) mod two_sites;
    pub(crate) mod waiting;
    pub(crate) mod wall_clock;

    pub(crate) use test_support::{certificates, disk, servers};
    pub(crate) use waiting::{let_pass, try_wait_for, wait_for, wait_until};
}
mod carrier;
mod conference;
mod connected;
mod deployment;
mod ear;
mod faults;
mod first_office;
mod lamps;
mod network;
mod office;
mod phone;
mod reception;
mod relayed;
mod scenarios;
#[allow(dead_code, reason = "the tests in `e2e` use the rest of it")]
#[path = "../e2e/sdk/script.rs"]
mod script;
mod sites;
mod table;
mod trio;
mod users;
mod voice;

use std::thread;

use harness::stage::Stage;
use table::Table;
use trio::Trio;

#[test]
fn real_phones() {
    office::test("real_phones", run);
}

fn run(stage: &Stage) {
    let mut trios = Trio::all(stage);
    let mut table = Table::default();

    let one = sites::one(stage);
    thread::scope(|scope| {
        let through_carrier = scope.spawn(|| carrier::calls_through(stage));
        table.add("one site", trio::each(&mut trios, Trio::daily_life));
        let played = through_carrier.join().expect("the carrier's machines start");
        table.add("carrier asks each time", played);
    });
    drop(one);

    let mut two = sites::two(stage);
    table.add("two sites", trio::each(&mut trios, Trio::daily_life));
    trio::each(&mut trios, Trio::consult);
    sites::lose_site_1(&mut two);
    table.add("site 1 has died", trio::each(&mut trios, Trio::connect));
    drop(two);

    let mut two = sites::acknowledged(stage);
    trio::each(&mut trios, Trio::ring);
    sites::lose_site_1(&mut two);
    table.add("site 1 has died", trio::each(&mut trios, Trio::pick_up));

    stage.say(&table.summary());
    println!("{table}");
    table.judge();
}
