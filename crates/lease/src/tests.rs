//! The three voters with the shipped timing, on a network whose paths can be cut.

mod model;

use std::time::Duration;

use Site::{First as A, Second as B};
use vocab::Instant;
use wire::Message as _;

use super::*;

const STEP_MS: u64 = 10;
const ASKS_EVERY_MS: u64 = 100;

/// The end of a path: a site, or the witness.
type End = Option<Site>;
const W: End = None;

struct Network {
    now: Instant,
    sites: [Holder; 2],
    witness: Witness,
    has_witness: bool,
    starts: u64,
    has_peer_caught_up: [bool; 2],
    /// The paths that lose everything, each from its sender to its receiver.
    cuts: Vec<(End, End)>,
}

fn start(now: Instant, site: Site, incarnation: u64, has_witness: bool, timing: Timing) -> Holder {
    Holder::new(now, Config { site, incarnation, has_witness, is_sole: true, timing })
}

fn timing() -> Timing {
    Timing::of(Duration::from_millis(1_500))
}

/// The message as its receiver reads it.
fn transmitted(message: Message) -> Message {
    let mut bytes = bytes::BytesMut::new();
    message.write(&mut wire::Writer::new(&mut bytes));
    Message::read_fields(&wire::Reader::new(&bytes.freeze().into())).unwrap()
}

impl Network {
    /// Returns when each site acts in its own calls.
    fn new(has_witness: bool) -> Self {
        let now = Instant(0);
        let sites = Site::BOTH.map(|site| start(now, site, 0, has_witness, timing()));
        let witness = Witness::new(now, timing(), 0);
        let mut network = Self {
            now,
            sites,
            witness,
            has_witness,
            starts: 0,
            has_peer_caught_up: [false; 2],
            cuts: Vec::new(),
        };
        network.pass(2_000);
        assert_eq!(network.actors(), [Some(A), Some(B)]);
        network
    }

    fn input(&mut self, site: Site, input: Input) {
        self.sites[site].handle_input(self.now, input);
        while let Some(message) = self.sites[site].poll_output() {
            self.send(Some(site), message);
        }
    }

    fn send(&mut self, from: End, message: Message) {
        if !self.passes(from, message.receiver()) {
            return;
        }
        let message = transmitted(message);
        if let Some(site) = message.receiver() {
            self.input(site, Input::Message(message));
        } else if let Some(reply) = self.witness.answer(self.now, &message) {
            self.send(W, reply);
        }
    }

    fn passes(&self, from: End, to: End) -> bool {
        !self.cuts.contains(&(from, to))
    }

    fn cut(&mut self, one: End, other: End) {
        self.cuts.extend([(one, other), (other, one)]);
    }

    fn isolate(&mut self, end: End) {
        for other in [Some(A), Some(B), W] {
            self.cut(end, other);
        }
    }

    fn restart(&mut self, end: End) {
        self.starts += 1;
        match end {
            Some(site) => {
                self.sites[site] = start(self.now, site, self.starts, self.has_witness, timing());
            }
            None => self.witness = Witness::new(self.now, timing(), self.starts),
        }
    }

    /// The site that acts in the calls of each home.
    fn actors(&self) -> [Option<Site>; 2] {
        Site::BOTH.map(|home| {
            let acts = |site: &Site| self.sites[*site].may_act(self.now, home);
            let mut acting = Site::BOTH.into_iter().filter(acts);
            let actor = acting.next();
            assert_eq!(acting.next(), None, "both sites act in the calls of {home:?}");
            actor
        })
    }

    /// Lets time pass, and returns the actors each time that they change.
    fn pass(&mut self, ms: u64) -> Vec<(u64, [Option<Site>; 2])> {
        let (mut changes, mut actors) = (Vec::new(), self.actors());
        for step in 1..=ms / STEP_MS {
            self.now = self.now + Duration::from_millis(STEP_MS);
            if (self.now.0 / 1_000_000).is_multiple_of(ASKS_EVERY_MS) {
                for site in Site::BOTH {
                    let has_peer_caught_up = self.has_peer_caught_up[site];
                    self.input(site, Input::Ask { has_peer_caught_up });
                }
            }
            if self.actors() != actors {
                actors = self.actors();
                changes.push((step * STEP_MS, actors));
            }
        }
        changes
    }

    /// The time until `site` acts in all calls.
    fn ms_until_all_are_at(&mut self, site: Site) -> u64 {
        let changes = self.pass(5_000);
        let (ms, actors) = *changes.last().expect("something changes");
        assert_eq!(actors, [Some(site); 2]);
        ms
    }
}

#[test]
fn a_site_that_is_cut_off_stops_and_the_other_one_takes_over() {
    let mut network = Network::new(true);
    network.isolate(Some(A));
    assert!(network.ms_until_all_are_at(B) <= 1_200);
    network.cuts.clear();
    assert_eq!(network.pass(5_000), [], "the calls stay until they are handed over");
    assert_eq!(network.sites[A].votes.epochs[A], Epoch(1));
}

#[test]
fn no_single_cut_and_no_restart_of_the_witness_changes_anything() {
    for (one, other) in [(Some(A), Some(B)), (Some(A), W), (Some(B), W)] {
        let mut network = Network::new(true);
        network.cut(one, other);
        assert_eq!(network.pass(5_000), []);
    }
    let mut network = Network::new(true);
    network.restart(W);
    assert_eq!(network.pass(5_000), []);
}

#[test]
fn a_witness_that_starts_during_a_cut_link_votes_for_the_owners() {
    let mut network = Network::new(true);
    network.cut(Some(A), Some(B));
    network.restart(W);
    network.pass(5_000);
    assert_eq!(network.actors(), [Some(A), Some(B)]);
}

#[test]
fn a_site_that_sends_but_hears_nothing_does_not_stay_in_charge() {
    let mut network = Network::new(true);
    network.cuts = vec![(Some(B), Some(A)), (W, Some(A))];
    assert!(network.ms_until_all_are_at(B) <= 1_800);
}

#[test]
fn a_short_lapse_is_resumed_in_the_same_epoch() {
    let mut network = Network::new(true);
    network.isolate(Some(A));
    network.cut(Some(B), W);
    network.pass(950);
    assert_eq!(network.actors(), [None, None]);
    network.cuts.clear();
    network.pass(300);
    assert_eq!(network.actors(), [Some(A), Some(B)]);
    assert_eq!(network.sites[A].votes.epochs[A], Epoch(0));
}

#[test]
fn a_handover_waits_for_no_promise() {
    let mut network = Network::new(true);
    network.input(A, Input::HandOver(A));
    assert!(network.ms_until_all_are_at(B) <= 200);
}

#[test]
fn a_survivor_outlives_the_witness_and_the_absent_site_cannot_take_over() {
    let mut network = Network::new(true);
    network.isolate(Some(A));
    network.pass(2_000);
    network.isolate(W);
    assert_eq!(network.pass(5_000), []);

    network.cuts.clear();
    network.isolate(Some(B));
    network.restart(W);
    network.restart(Some(A));
    assert_eq!(network.pass(5_000), []);

    network.cuts.clear();
    network.pass(500);
    network.has_peer_caught_up[B] = true;
    assert_eq!(network.pass(500), []);
    network.isolate(Some(B));
    assert!(network.ms_until_all_are_at(A) <= 1_200);
}

#[test]
fn without_the_witness_a_site_takes_over_only_from_a_silent_one_that_is_given_up() {
    for has_witness in [true, false] {
        let mut network = Network::new(has_witness);
        network.isolate(W);
        assert_eq!(network.pass(2_000), []);
        assert!(network.sites[B].is_witness_away());
        network.input(B, Input::PeerGivenUp);
        assert_eq!(network.actors(), [Some(A), Some(B)], "the peer is still heard");

        network.isolate(Some(A));
        network.restart(Some(A));
        network.pass(2_000);
        assert!(!network.sites[B].may_act(network.now, A));
        network.input(B, Input::PeerGivenUp);
        assert!(network.sites[B].may_act(network.now, A));
    }
}

#[test]
fn after_two_voters_fail_together_only_a_command_resumes_the_calls() {
    let mut network = Network::new(true);
    network.isolate(Some(A));
    network.isolate(W);
    network.pass(5_000);
    network.input(B, Input::PeerGivenUp);
    assert_eq!(network.actors(), [None, None]);
    network.input(B, Input::TakeOverByCommand);
    assert_eq!(network.actors(), [Some(B); 2]);
    network.cuts.clear();
    assert_eq!(network.pass(5_000), []);
}

#[test]
fn a_site_that_has_taken_over_alone_stays_in_charge_when_the_witness_returns() {
    let mut network = Network::new(true);
    network.isolate(W);
    network.pass(2_000);
    network.isolate(Some(A));
    network.restart(Some(A));
    network.pass(2_000);
    network.input(B, Input::PeerGivenUp);
    network.restart(W);
    network.cuts.retain(|cut| ![(Some(B), W), (W, Some(B))].contains(cut));
    assert_eq!(network.pass(5_000), []);
    assert_eq!(network.actors(), [Some(B); 2]);
}

#[test]
fn a_site_that_restarts_at_once_keeps_its_calls() {
    let mut network = Network::new(true);
    network.restart(Some(A));
    assert_eq!(network.pass(5_000), [(200, [Some(A), Some(B)])]);
}

#[test]
fn one_of_several_holders_of_a_site_gives_no_vote() {
    let mut network = Network::new(true);
    let config =
        Config { site: A, incarnation: 1, has_witness: true, is_sole: false, timing: timing() };
    network.sites[A] = Holder::new(network.now, config);
    network.cut(Some(B), W);
    network.pass(3_000);
    assert!(!network.sites[B].may_act(network.now, B));
}

#[test]
fn the_witness_tells_a_site_that_it_hears_the_other_one() {
    let mut network = Network::new(true);
    network.cut(Some(A), Some(B));
    network.pass(2_000);
    assert!(network.sites[B].is_peer_heard(network.now));
    network.cut(Some(A), W);
    network.pass(1_000);
    assert!(!network.sites[B].is_peer_heard(network.now));
}

#[test]
fn one_of_several_holders_forgets_the_record_when_it_hears_nothing_of_the_others() {
    let mut network = Network::new(true);
    let config =
        Config { site: A, incarnation: 1, has_witness: true, is_sole: false, timing: timing() };
    network.sites[A] = Holder::new(network.now, config);
    network.isolate(Some(B));
    let pass_with_siblings = |network: &mut Network| {
        for _ in 0..10 {
            network.input(A, Input::Siblings { may_clear_record: false });
            network.pass(250);
        }
    };
    pass_with_siblings(&mut network);
    network.isolate(W);
    pass_with_siblings(&mut network);
    assert_eq!(network.actors(), [Some(A); 2]);

    network.pass(1_000);
    assert_eq!(network.actors(), [None; 2]);
    pass_with_siblings(&mut network);
    assert_eq!(network.actors(), [None; 2], "a sibling may have cleared the record meanwhile");
}
