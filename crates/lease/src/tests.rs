//! The three voters with the shipped timing, on a network whose paths can be cut.

mod model;

use std::time::Duration;

use Site::{First as A, Second as B};
use vocab::Instant;

use super::*;

const STEP_MS: u64 = 10;

/// The end of a path: a site, or the witness.
type End = Option<Site>;
const W: End = None;

struct Network {
    now: Instant,
    sites: [Holder; 2],
    witness: Witness,
    has_witness: bool,
    starts: u64,
    /// The paths that lose everything, each from its sender to its receiver.
    cuts: Vec<(End, End)>,
}

fn ready_site(now: Instant, config: Config) -> Holder {
    let mut holder = Holder::new(now, config);
    holder.handle_input(now, Input::Ready(true));
    holder
}

impl Network {
    /// Returns when each site acts in its own calls.
    fn new(has_witness: bool) -> Self {
        let (now, timing) = (Instant(0), Timing::default());
        let start = |site| ready_site(now, Config { site, incarnation: 0, has_witness, timing });
        let (sites, witness) = (Site::BOTH.map(start), Witness::new(now, timing, 0));
        let mut network = Self { now, sites, witness, has_witness, starts: 0, cuts: Vec::new() };
        network.pass(2_000);
        assert_eq!(network.actors(), [Some(A), Some(B)]);
        network
    }

    fn input(&mut self, site: Site, input: Input) {
        self.sites[site].handle_input(self.now, input);
        loop {
            let (here, there) = (Some(site), Some(site.other()));
            match self.sites[site].poll_output() {
                Output::Request(Voter::Peer, request) if self.passes(here, there) => {
                    self.input(site.other(), Input::Request(request));
                }
                Output::Request(Voter::Witness, request) if self.passes(here, W) => {
                    let reply = self.witness.handle_request(self.now, &request);
                    if self.passes(W, here) {
                        self.input(site, Input::Reply(Voter::Witness, reply));
                    }
                }
                Output::Reply(reply) if self.passes(here, there) => {
                    self.input(site.other(), Input::Reply(Voter::Peer, reply));
                }
                Output::Request(..) | Output::Reply(_) => {}
                Output::Timeout(_) => return,
            }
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
        let (incarnation, has_witness, timing) = (self.starts, self.has_witness, Timing::default());
        match end {
            Some(site) => {
                let config = Config { site, incarnation, has_witness, timing };
                self.sites[site] = ready_site(self.now, config);
            }
            None => self.witness = Witness::new(self.now, timing, incarnation),
        }
    }

    /// The site that acts in the calls of each home.
    fn actors(&self) -> [Option<Site>; 2] {
        Site::BOTH.map(|home| {
            let acts = |site: &Site| self.sites[*site].acting_epoch(self.now, home).is_some();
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
            for site in Site::BOTH {
                self.input(site, Input::Timeout);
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
    assert_eq!(network.sites[A].known_epoch(A), Epoch(1));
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
    assert!(network.ms_until_all_are_at(B) <= 1_700);
}

#[test]
fn a_short_lapse_is_resumed_in_the_same_epoch() {
    let mut network = Network::new(true);
    network.isolate(Some(A));
    network.cut(Some(B), W);
    network.pass(1_050);
    assert_eq!(network.actors(), [None, None]);
    network.cuts.clear();
    network.pass(300);
    assert_eq!(network.actors(), [Some(A), Some(B)]);
    assert_eq!(network.sites[A].acting_epoch(network.now, A), Some(Epoch(0)));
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
    network.input(B, Input::PeerCaughtUp);
    assert_eq!(network.pass(500), []);
    network.isolate(Some(B));
    assert!(network.ms_until_all_are_at(A) <= 1_200);
}

#[test]
fn without_the_witness_a_site_takes_over_only_when_sip_reaches_it() {
    for has_witness in [true, false] {
        let mut network = Network::new(has_witness);
        network.isolate(W);
        assert_eq!(network.pass(2_000), []);
        assert!(network.sites[B].is_witness_away());
        network.input(B, Input::SipArrived);
        assert_eq!(network.actors(), [Some(A), Some(B)], "the peer is still heard");

        network.isolate(Some(A));
        network.input(A, Input::Ready(false));
        network.pass(2_000);
        assert_eq!(network.actors(), [None, Some(B)]);
        network.input(B, Input::SipArrived);
        assert_eq!(network.actors(), [Some(B); 2]);
    }
}

#[test]
fn after_two_voters_fail_together_only_a_command_resumes_the_calls() {
    let mut network = Network::new(true);
    network.isolate(Some(A));
    network.isolate(W);
    network.pass(5_000);
    network.input(B, Input::SipArrived);
    assert_eq!(network.actors(), [None, None]);
    network.input(B, Input::TakeOverByCommand);
    assert_eq!(network.actors(), [Some(B); 2]);
    network.cuts.clear();
    assert_eq!(network.pass(5_000), []);
}
