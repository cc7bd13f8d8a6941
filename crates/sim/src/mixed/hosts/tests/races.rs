//! Races of one call with a failover. A first run tells when a message passes, and the second one
//! aims a fault at that moment. Each test fails unless its story has happened.

use std::time::Duration;

use crate::mixed::hosts::Scenario;
use crate::mixed::hosts::calls::{Call, Kind};
use crate::mixed::hosts::net::Net;
use crate::mixed::hosts::scenario::FAULTS_FROM;
use crate::mixed::hosts::world::World;
use crate::mixed::story::{find, follow};
use crate::mixed::talk::Course;
use crate::rng::Rng;

const CONNECTED_BY_SITE_2: &str = "spare1 < site 2: 200 OK | CSeq: 1 INVITE";

/// Call 1 goes from `spare1` to `user1`, whose NAT has another port for each edge, or from that
/// user to 112. Like all times here, those of the call are in seconds from the first fault.
#[derive(Clone, Copy)]
struct Race {
    kind: Kind,
    answers_at: f64,
    holds_at: Option<f64>,
    hangs_up_at: f64,
}

struct Trace(Vec<String>);

fn at(seconds: f64) -> Duration {
    Duration::from_secs_f64(FAULTS_FROM.as_secs_f64() + seconds)
}

fn answered_at(answers_at: f64) -> Race {
    Race { kind: Kind::Inbound, answers_at, holds_at: None, hangs_up_at: 30.0 }
}

impl Race {
    /// All runs have the same draws, so two of them agree until their faults differ.
    fn under(self, name: &str) -> Trace {
        let scenario: Scenario = name.parse().unwrap();
        let mut rng = Rng::new(0);
        let mut calls = Vec::new();
        for (number, ends_at) in [at(-1.0), at(self.hangs_up_at)].into_iter().enumerate() {
            let holds = self.holds_at.iter().map(|seconds| (at(*seconds), 1)).collect();
            let course = Course { begins_at: at(-4.0), ends_at, holds, hangs_up: 0 };
            calls.push(Call::new(&mut rng, number, self.kind, scenario.shape, course));
        }
        calls[1].talk.lines[1].manner.rings_for = Some(at(self.answers_at) - at(-4.0));
        let net = Net::new(rng, scenario.shape.plan(), None, Some(Default::default()));
        let outcome = World::new(net, &scenario, calls).run();
        let trace = Trace(outcome.trace.lines().to_vec());
        println!("{}", trace.0.join("\n"));
        assert_eq!(outcome.complaints, []);
        trace.tells(&["no COMPLAINT"]);
        trace
    }
}

impl Trace {
    #[track_caller]
    fn tells(&self, story: &[&str]) {
        assert_eq!(follow(&self.0, story), Ok(()));
    }

    #[track_caller]
    fn time_of(&self, pattern: &str) -> f64 {
        let line = &self.0[find(&self.0, pattern).expect("the first run has the message")];
        line.split_whitespace().next().unwrap().parse::<f64>().unwrap() - FAULTS_FROM.as_secs_f64()
    }
}

#[test]
fn a_move_that_meets_a_phones_own_offer_is_repeated_in_time() {
    let race = answered_at(-3.0);
    let name = "plain/a.relay.dies";
    let moves_at = race.under(name).time_of("user1 < .. INVITE | CSeq: 2 ");
    Race { holds_at: Some(moves_at - 0.001), ..race }.under(name).tells(&[
        "user1 > 491",
        "no user1 > INVITE",
        "user1 > 200 OK .. INVITE",
    ]);
}

#[test]
fn a_call_that_rings_is_saved_if_its_edge_is_lost_only_after_the_takeover() {
    answered_at(4.0).under("dns/a.site.hangs,a.service.dies@2+35").tells(&[
        "spare1 < site 2: 180",
        "no CANCEL",
        "FAULT begins: a.service.dies",
        "user1 < site 2: CANCEL",
        CONNECTED_BY_SITE_2,
    ]);
}

#[test]
fn a_call_goes_on_whose_caller_acknowledges_to_the_dead_edge() {
    let race = answered_at(1.0);
    let acknowledges_at = race.under("dns/").time_of("spare1 > ACK");
    race.under(&format!("dns/a.host.hangs@{}+40", acknowledges_at - 0.001)).tells(&[
        "FAULT begins",
        "spare1 < site 1: 200 OK",
        "no user1 < site 1: ACK",
        "user1 < site 2: ACK",
        "user1 < site 2: BYE",
    ]);
}

#[test]
fn a_callee_rings_again_whose_answer_comes_after_our_bye() {
    let race = answered_at(0.5);
    let asked_at = race.under("dns/a.host.dies").time_of("user1 < site 2: INVITE");
    race.under(&format!("dns/a.host.dies,b.phones.cut@{}+1.2", asked_at - 0.001)).tells(&[
        "FAULT ends",
        "user1 > 200 OK .. INVITE",
        "no spare1 < .. 200 OK",
        "user1 > 180",
        CONNECTED_BY_SITE_2,
    ]);
}

#[test]
fn a_late_bye_of_the_first_ring_does_not_end_the_second() {
    let race = answered_at(3.0);
    let refuses_at = race.under("dns/a.host.dies").time_of("user1 > 481");
    race.under(&format!("dns/a.host.dies,b.phones.mute@{refuses_at}+0.8")).tells(&[
        "FAULT ends",
        "user1 > 180",
        "user1 > 481 .. BYE",
        CONNECTED_BY_SITE_2,
    ]);
}

#[test]
fn only_one_site_connects_an_emergency_call_that_is_answered_as_a_partition_begins() {
    for name in ["dns/a.hosts.cut@0+2.5", "dns/a.hosts.cut@0+20", "tls-dns/a.hosts.cut@0+20"] {
        for answers_at in [0.3, 0.5, 0.8, 1.1] {
            Race { kind: Kind::Emergency, ..answered_at(answers_at) }.under(name).tells(&[
                "FAULT begins",
                "no user1 < site 1: 200 OK .. INVITE",
                "user1 < site 2: 200 OK .. INVITE",
                "user1 < site 2: INVITE",
            ]);
        }
    }
}

#[test]
fn an_emergency_call_keeps_its_sound_if_the_isolated_site_has_just_taken_the_answer() {
    // The longer cut outlasts the 32 s for which the isolated site waits for an ACK.
    let race = Race { kind: Kind::Emergency, hangs_up_at: 60.0, ..answered_at(1.0) };
    let answers_at = race.under("dns/").time_of("#1 carrier1 > 200 OK");
    for seconds in [2.5, 45.0] {
        race.under(&format!("dns/a.hosts.cut@{}+{seconds}", answers_at - 0.001));
    }
}

#[test]
fn a_register_that_is_repeated_through_the_other_edge_gets_its_200() {
    let race = answered_at(-3.0);
    let refresh = "user1 > REGISTER | CSeq: 4 ";
    let refreshes_at = race.under("dns/").time_of(refresh);
    race.under(&format!("dns/a.line.cut@{}+40", refreshes_at + 0.001)).tells(&[
        refresh,
        "no user1 < .. REGISTER",
        "ADDRESS at b",
        "user1 < .. 200 OK | CSeq: 4 REGISTER",
    ]);
}
