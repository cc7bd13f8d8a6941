//! The prepaid example charges at freeDiameter, and its site dies with calls in every phase.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Instant;

use sip_message::Method;

use super::{Call, Calls, PATIENCE};
use crate::billing::faults::wait_crossed;
use crate::harness::charging::{Charging, INITIAL, TERMINATION, is_connected};
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::{example, sized};

/// Calls that are begun or ended at a time, so that no socket overflows.
const BATCH: usize = 20;
/// More credit than the test takes time.
const PLENTY: u64 = 3_600;

impl Calls {
    /// Dials calls from the accounts `CREDIT-NUMBER`.
    fn dial(&mut self, count: usize, credit: u64) {
        for number in self.all.len()..self.all.len() + count {
            self.dial_from(&format!("{credit}-{number}"), credit);
        }
    }

    /// Dials a batch at a time, and after each waits until the reservations are booked.
    fn reserve(&mut self, charging: &Charging, count: usize, credit: u64) -> Range<usize> {
        let first = self.all.len();
        for batch in vec![(); count].chunks(BATCH) {
            self.dial(batch.len(), credit);
            self.talk_until("reservations", |all| charging.booked(INITIAL).len() == all.len());
        }
        first..self.all.len()
    }
}

#[test]
fn every_second_is_charged_once_at_freediameter_when_the_site_dies() {
    let mut stage = Stage::new("diameter_disaster");
    let (charging, quarter) = (Charging::start(&stage), sized(10, 250));
    // The questions that get no answer keep their places, so the port needs more of them.
    let service = charging.service("").replace("\nurl", "\nin_flight_max = 2048\nurl");
    let prepaid = "[applications]\norder = ['prepaid']\n\
                   [application.prepaid]\nwithin_ms = 170000\nearly = true\n";
    stage.run_as("site", &example::program());
    stage.configure("site", format!("\n{prepaid}{service}"));
    let callee_at = stage.address();
    let mut sites = TwoSites::start(&stage, callee_at);
    for site in [&mut sites.one, &mut sites.two] {
        site.wait_until("has both peers", PATIENCE, is_connected);
    }
    let mut calls = Calls::new(&stage, callee_at, sites.edge);
    let wait_charges = |calls: &mut Calls, count: usize| {
        calls.talk_until("charges", |all| {
            all[..count].iter().all(Call::is_over) && charging.booked(TERMINATION).len() == count
        });
    };

    // A quarter is over and charged. Another is charged, and the answers do not come.
    calls.reserve(&charging, quarter, 1);
    wait_charges(&mut calls, quarter);
    charging.books.switch("mute-3", true);
    let unconfirmed = calls.reserve(&charging, quarter, 2);
    wait_charges(&mut calls, 2 * quarter);
    // A quarter talks. The last has its credit reserved, and the answers do not come.
    let talking = calls.reserve(&charging, quarter, PLENTY);
    calls.talk_until("all set up", |all| all[talking.clone()].iter().all(|it| it.is_acknowledged));
    let set_up_at = Instant::now();
    charging.books.switch("mute-1", true);
    let waiting = calls.reserve(&charging, quarter, 3);
    wait_crossed(&mut sites);
    sites.two.wait_until("keeps the open calls", PATIENCE, |status| {
        status.calls_dormant.get(&1).is_some_and(|kept| *kept >= 3 * quarter as u64)
    });
    sites.one.kill();
    charging.books.switch("mute-1", false);
    charging.books.switch("mute-3", false);
    sites.balancer.admin().route(1, 2, &[(1, 0), (2, 1)]);

    calls.talk_until("the last quarter", |all| all[waiting.clone()].iter().all(Call::is_over));
    let talked_least = set_up_at.elapsed().as_secs();
    for batch in talking.clone().collect::<Vec<_>>().chunks(BATCH) {
        for number in batch {
            calls.caller.ask_in(&mut calls.all[*number].dialog, Method::Bye);
        }
        calls.talk_until("their ends", |all| batch.iter().all(|number| all[*number].is_over()));
    }
    wait_charges(&mut calls, 4 * quarter);
    sites.two.wait_until("has told all", PATIENCE, |status| {
        status.ports[0].questions["replied"] >= 4 * quarter as u64 && status.ports[0].in_flight == 0
    });
    let seconds = assert_charged(&charging, &calls, talked_least);
    let repeated = assert_flagged(&charging, unconfirmed, waiting);
    stage.say(&format!(
        "{} calls, {seconds} s charged, each once; {} duplicates, {repeated} of them from site 2",
        4 * quarter,
        charging.duplicates()
    ));
}

/// The number of the call that an account belongs to.
fn number_of(user: &str) -> usize {
    user.split(['-', '@']).nth(1).and_then(|number| number.parse().ok()).expect("it is our user")
}

/// Compares the books with what the phones saw, and gives the sum.
fn assert_charged(charging: &Charging, calls: &Calls, talked_least: u64) -> u64 {
    let [reserved, charged] = [INITIAL, TERMINATION].map(|kind| charging.booked(kind));
    let sessions: BTreeMap<_, _> = reserved.iter().map(|it| (&it.user, &it.session)).collect();
    let seconds: BTreeMap<_, _> =
        charged.iter().map(|it| (number_of(&it.user), it.seconds)).collect();
    assert_eq!(
        [reserved.len(), sessions.len(), charged.len(), seconds.len()],
        [calls.all.len(); 4]
    );
    assert!(charged.iter().all(|entry| *sessions[&entry.user] == entry.session));
    for (number, call) in calls.all.iter().enumerate() {
        let (from, to) = (call.answered_at, call.bye_at.into_iter().max().flatten());
        let talked_most = (to.expect("it is over") - from.expect("it was answered")).as_secs() + 2;
        let right = match call.credit.as_secs() {
            PLENTY => talked_least..=talked_most,
            all => all..=all,
        };
        assert!(
            right.contains(&seconds[&number]),
            "call {number}: {} s, {right:?}",
            seconds[&number]
        );
    }
    seconds.values().sum()
}

/// Site 2 has repeated each request that had no answer, always with the T flag. Gives
/// the number of duplicates from site 2.
fn assert_flagged(charging: &Charging, unconfirmed: Range<usize>, waiting: Range<usize>) -> usize {
    let mut copies: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for entry in charging.books.journal() {
        let is_of_site_2 = entry.peer == "site2.as.example.net";
        assert!(entry.has_t_flag || !is_of_site_2, "{entry:?}");
        let key = (entry.kind, number_of(&entry.user));
        copies.entry(key).or_default().push((entry.has_t_flag, is_of_site_2));
    }
    assert!(copies.values().any(|copies| copies[0] == (false, false)), "all have the T flag");
    let terminations = unconfirmed.map(|number| (TERMINATION, number));
    for key in terminations.chain(waiting.map(|number| (INITIAL, number))) {
        let copies = &copies[&key];
        assert!(copies[1..].contains(&(true, true)), "{key:?}: {copies:?}");
    }
    copies.values().map(|copies| copies[1..].iter().filter(|copy| copy.1).count()).sum()
}
