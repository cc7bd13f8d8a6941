//! Checks exhaustively that no two sites act in one call, on the shipped code of all three voters.
//!
//! Time passes in ticks. A lease lasts two ticks, and a promise three. In every scenario, any
//! message may be lost, and any process may pause for any time while its clock runs. Each scenario
//! adds further faults, because all of them together would have too many states. The short form
//! explores one takeover, and `REHOME_TEST_SIZE=full` also the return of the calls.

mod fingerprint;

use std::time::Duration;

use stateright::{Checker, HasDiscoveries, Model, Property};
use vocab::Instant;

use super::*;
use crate::holder::PeerRecord;

const TICK: Duration = Duration::from_secs(1);
const TIMING: Timing = Timing {
    lease: Duration::from_secs(2),
    takeover_after: Duration::from_secs(3),
    // A longer time would only leave some of the claims out.
    settle: Duration::ZERO,
};
const ONE_ACTOR: &str = "no two sites act in one call";
const TAKEN_OVER: &str = "a site acts in the other one's calls";

/// How many faults and commands of each kind may still happen.
#[derive(Clone, Copy, Debug, Default, Hash)]
struct Budget {
    /// Messages that arrive late, and perhaps out of order.
    delays: u8,
    /// Restarts of a site, which forgets everything.
    site_restarts: u8,
    /// Restarts of the witness. It stores nothing, so a reverted disk is the same fault.
    witness_restarts: u8,
    /// Ticks that the clock of one voter misses.
    missed_ticks: u8,
    handovers: u8,
    /// Times that a site clears its record of the other one's absence.
    returns: u8,
}

#[derive(Clone, Debug)]
struct World {
    sites: [Holder; 2],
    witness: Witness,
    /// The clocks of the two sites and of the witness.
    clocks: [Instant; 3],
    /// When each site may ask again, which is once in a tick.
    asks_at: [Instant; 2],
    /// The messages that have just been sent, and whose fate is chosen next.
    sent: Vec<Message>,
    delayed: Vec<Message>,
    budget: Budget,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Action {
    /// A tick passes, which the clock of one voter may miss.
    Tick(Option<End>),
    Ask(Site),
    Deliver,
    Lose,
    Delay,
    DeliverDelayed(usize),
    Restart(End),
    /// A site hands the first site's calls over, if it owns them.
    HandOver(Site),
    PeerCaughtUp(Site),
}

fn clock_of(end: End) -> usize {
    end.map_or(2, |site| site as usize)
}

impl World {
    /// A deployment in which each site holds the lease on its own calls.
    fn running(timing: Timing, budget: Budget) -> Self {
        let now = Instant(0);
        let mut world = Self {
            sites: Site::BOTH.map(|site| start(now, site, 0, true, timing)),
            witness: Witness::new(now, timing, 0),
            clocks: [now; 3],
            asks_at: [now; 2],
            sent: Vec::new(),
            delayed: Vec::new(),
            budget,
        };
        for _ in 0..8 {
            world.apply(Action::Tick(None));
            for site in Site::BOTH {
                world.apply(Action::Ask(site));
                while !world.sent.is_empty() {
                    world.apply(Action::Deliver);
                }
            }
        }
        assert!(world.acts(A, A) && world.acts(B, B));
        world
    }

    fn now(&self, end: End) -> Instant {
        self.clocks[clock_of(end)]
    }

    fn acts(&self, site: Site, home: Site) -> bool {
        self.sites[site].may_act(self.now(Some(site)), home)
    }

    fn input(&mut self, site: Site, input: Input) {
        let now = self.now(Some(site));
        self.sites[site].handle_input(now, input);
        self.sent.extend(std::iter::from_fn(|| self.sites[site].poll_output()));
    }

    fn deliver(&mut self, message: Message) {
        match message.receiver() {
            Some(site) => self.input(site, Input::Message(message)),
            None => self.sent.extend(self.witness.answer(self.now(W), &message)),
        }
    }

    fn restart(&mut self, end: End) {
        let (now, timing) = (self.now(end), self.witness.votes.timing);
        if let Some(site) = end {
            self.budget.site_restarts -= 1;
            let incarnation = self.sites[site].votes.incarnation + 1;
            self.sites[site] = start(now, site, incarnation, true, timing);
            self.asks_at[site] = now;
        } else {
            self.budget.witness_restarts -= 1;
            self.witness = Witness::new(now, timing, self.witness.votes.incarnation + 1);
        }
    }

    fn apply(&mut self, action: Action) {
        match action {
            Action::Tick(missed_by) => {
                self.budget.missed_ticks -= u8::from(missed_by.is_some());
                for end in [Some(A), Some(B), W].into_iter().filter(|end| Some(*end) != missed_by) {
                    self.clocks[clock_of(end)] = self.now(end) + TICK;
                }
            }
            Action::Ask(site) => {
                self.asks_at[site] = self.now(Some(site)) + TICK;
                self.input(site, Input::Ask);
            }
            Action::Deliver => {
                let message = self.sent.pop().expect("a message was sent");
                self.deliver(message);
            }
            Action::Lose => self.sent.truncate(self.sent.len() - 1),
            Action::Delay => {
                self.budget.delays -= 1;
                self.delayed.extend(self.sent.pop());
            }
            Action::DeliverDelayed(index) => {
                let message = self.delayed.remove(index);
                self.deliver(message);
            }
            Action::Restart(end) => self.restart(end),
            Action::HandOver(site) => {
                self.budget.handovers -= 1;
                self.input(site, Input::HandOver(A));
            }
            Action::PeerCaughtUp(site) => {
                self.budget.returns -= 1;
                self.input(site, Input::PeerCaughtUp);
            }
        }
    }
}

struct Scenario {
    timing: Timing,
    budget: Budget,
    /// The highest epoch that is explored, for the calls of each site.
    epochs_max: [u64; 2],
}

impl Model for Scenario {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        vec![World::running(self.timing, self.budget)]
    }

    fn actions(&self, world: &World, actions: &mut Vec<Action>) {
        let budget = world.budget;
        let mut offer = |action, is_possible: bool| actions.extend(is_possible.then_some(action));
        if !world.sent.is_empty() {
            offer(Action::Deliver, true);
            offer(Action::Lose, true);
            return offer(Action::Delay, budget.delays > 0);
        }
        offer(Action::Tick(None), true);
        for end in [Some(A), Some(B), W] {
            offer(Action::Tick(Some(end)), budget.missed_ticks > 0);
        }
        for site in Site::BOTH {
            let holder = &world.sites[site];
            offer(Action::Ask(site), world.now(Some(site)) >= world.asks_at[site]);
            offer(Action::Restart(Some(site)), budget.site_restarts > 0);
            offer(Action::HandOver(site), budget.handovers > 0 && holder.votes.owner(A) == site);
            let has_record = holder.peer_record == PeerRecord::Absent;
            offer(Action::PeerCaughtUp(site), budget.returns > 0 && has_record);
        }
        offer(Action::Restart(W), budget.witness_restarts > 0);
        for index in 0..world.delayed.len() {
            offer(Action::DeliverDelayed(index), true);
        }
    }

    fn next_state(&self, world: &World, action: Action) -> Option<World> {
        let mut next = world.clone();
        next.apply(action);
        Some(next)
    }

    /// Once a site has the witness on record as away, safety is not promised.
    fn within_boundary(&self, world: &World) -> bool {
        let all = world.sites.iter().map(|it| &it.votes).chain([&world.witness.votes]);
        let mut epochs = all.map(|votes| votes.epochs);
        epochs.all(|it| Site::BOTH.iter().all(|home| it[*home].0 <= self.epochs_max[*home]))
            && !world.sites.iter().any(Holder::is_witness_away)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(ONE_ACTOR, |_, world: &World| {
                !Site::BOTH.iter().any(|home| world.acts(A, *home) && world.acts(B, *home))
            }),
            Property::sometimes(TAKEN_OVER, |_, world: &World| world.acts(B, A)),
        ]
    }
}

fn is_full() -> bool {
    std::env::var("REHOME_TEST_SIZE").is_ok_and(|size| size == "full")
}

fn explore(scenario: Scenario) -> impl Checker<Scenario> {
    let checker = scenario.checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    eprintln!("{} states", checker.unique_state_count());
    checker
}

fn assert_safe(budget: Budget) {
    let epochs_max = if is_full() { [2, 0] } else { [1, 0] };
    explore(Scenario { timing: TIMING, budget, epochs_max }).assert_properties();
}

fn assert_unsafe(timing: Timing, budget: Budget) {
    explore(Scenario { timing, budget, epochs_max: [1, 0] }).assert_any_discovery(ONE_ACTOR);
}

#[test]
fn takeovers_in_both_directions_split_no_call() {
    let budget = Budget { returns: 1, ..Budget::default() };
    let epochs_max = if is_full() { [2, 1] } else { [1, 1] };
    explore(Scenario { timing: TIMING, budget, epochs_max }).assert_properties();
}

#[test]
fn a_late_message_splits_no_call() {
    assert_safe(Budget { delays: 1, returns: is_full().into(), ..Budget::default() });
}

#[test]
fn a_restart_of_a_site_splits_no_call() {
    assert_safe(Budget { site_restarts: 1, ..Budget::default() });
}

#[test]
fn a_restart_of_the_witness_splits_no_call() {
    assert_safe(Budget { witness_restarts: 1, ..Budget::default() });
}

#[test]
fn drift_within_the_margin_splits_no_call() {
    assert_safe(Budget { missed_ticks: 1, ..Budget::default() });
}

#[test]
fn a_handover_splits_no_call() {
    assert_safe(Budget { handovers: 1, ..Budget::default() });
}

#[test]
fn a_lease_that_outlasts_the_promise_splits_a_call() {
    assert_unsafe(Timing { lease: 4 * TICK, ..TIMING }, Budget::default());
}

#[test]
fn a_clock_that_stops_for_longer_than_the_margin_splits_a_call() {
    assert_unsafe(TIMING, Budget { missed_ticks: 2, ..Budget::default() });
}
