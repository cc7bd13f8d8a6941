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
    sibling: Option<Sibling>,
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

/// A second holder of the first site, which takes turns with the one in [`World::sites`].
#[derive(Clone, Debug)]
struct Sibling {
    holder: Holder,
    asks_at: Instant,
    /// Whether the site's gate tells each holder that the other one may be clearing the record.
    is_told: bool,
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
    /// A site asks the witness to clear its record of the other one's absence.
    PeerCaughtUp(Site),
    /// The sibling gets its turn.
    Swap,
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
            sibling: None,
            witness: Witness::new(now, timing, 0),
            clocks: [now; 3],
            asks_at: [now; 2],
            sent: Vec::new(),
            delayed: Vec::new(),
            budget,
        };
        world.run_without_loss(&Site::BOTH);
        assert!(world.acts(A, A) && world.acts(B, B));
        world
    }

    /// A deployment whose first site has two holders, which both have the other site on record as
    /// absent.
    fn with_siblings(timing: Timing, budget: Budget, is_told: bool) -> Self {
        let mut world = Self::running(timing, budget);
        let now = world.now(Some(A));
        let [first, second] = [1, 2].map(|incarnation| {
            let config = Config { site: A, incarnation, has_witness: true, is_sole: false, timing };
            Holder::new(now, config)
        });
        world.sites[A] = first;
        world.sibling = Some(Sibling { holder: second, asks_at: now, is_told });
        for _ in 0..2 {
            world.apply(Action::Swap);
            world.run_without_loss(&[A]);
        }
        world.sites[B] = start(world.now(Some(B)), B, 1, true, timing);
        assert!(world.sites[A].has_record);
        assert!(world.sibling.as_ref().is_some_and(|sibling| sibling.holder.has_record));
        world
    }

    fn run_without_loss(&mut self, askers: &[Site]) {
        for _ in 0..8 {
            self.apply(Action::Tick(None));
            for site in askers {
                self.apply(Action::Ask(*site));
                while !self.sent.is_empty() {
                    self.apply(Action::Deliver);
                }
            }
        }
    }

    fn tell_siblings(&mut self, may_clear_record: bool) {
        let (now, input) = (self.now(Some(A)), Input::Siblings { may_clear_record });
        let Some(sibling) = &mut self.sibling else { return };
        if sibling.is_told || !may_clear_record {
            sibling.holder.handle_input(now, input);
            self.sites[A].handle_input(now, input);
        }
    }

    fn now(&self, end: End) -> Instant {
        self.clocks[clock_of(end)]
    }

    fn acts(&self, site: Site, home: Site) -> bool {
        let now = self.now(Some(site));
        let does_sibling_act = |it: &Sibling| site == A && it.holder.may_act(now, home);
        self.sites[site].may_act(now, home) || self.sibling.as_ref().is_some_and(does_sibling_act)
    }

    fn input(&mut self, site: Site, input: Input) {
        let now = self.now(Some(site));
        self.sites[site].handle_input(now, input);
        self.sent.extend(std::iter::from_fn(|| self.sites[site].poll_output()));
        if self.sibling.is_some() {
            // The record is the witness's, and a third holder leaves no room for more states.
            self.sent.retain(|message| message.receiver().is_none());
        }
    }

    fn ask(&mut self, site: Site, has_peer_caught_up: bool) {
        self.asks_at[site] = self.now(Some(site)) + TICK;
        self.input(site, Input::Ask { has_peer_caught_up });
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
                self.tell_siblings(false);
            }
            Action::Ask(site) => self.ask(site, false),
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
                self.tell_siblings(site == A);
                self.ask(site, true);
            }
            Action::Swap => {
                let sibling = self.sibling.as_mut().expect("the first site has two holders");
                std::mem::swap(&mut self.sites[A], &mut sibling.holder);
                std::mem::swap(&mut self.asks_at[A], &mut sibling.asks_at);
            }
        }
    }
}

struct Scenario {
    first: World,
    /// The highest epoch that is explored, for the calls of each site.
    epochs_max: [u64; 2],
}

impl Model for Scenario {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        vec![self.first.clone()]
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
            let may_ask = world.now(Some(site)) >= world.asks_at[site];
            offer(Action::Ask(site), may_ask);
            offer(Action::Restart(Some(site)), budget.site_restarts > 0);
            offer(Action::HandOver(site), budget.handovers > 0 && holder.votes.owner(A) == site);
            let has_record = holder.has_record || holder.witness_has_record;
            offer(Action::PeerCaughtUp(site), may_ask && budget.returns > 0 && has_record);
        }
        offer(Action::Swap, world.sibling.is_some());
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
    explore(Scenario { first: World::running(TIMING, budget), epochs_max }).assert_properties();
}

fn assert_unsafe(timing: Timing, budget: Budget) {
    let first = World::running(timing, budget);
    explore(Scenario { first, epochs_max: [1, 0] }).assert_any_discovery(ONE_ACTOR);
}

#[test]
fn takeovers_in_both_directions_split_no_call() {
    let budget = Budget { returns: 1, ..Budget::default() };
    let epochs_max = if is_full() { [2, 1] } else { [1, 1] };
    explore(Scenario { first: World::running(TIMING, budget), epochs_max }).assert_properties();
}

#[test]
fn a_record_that_one_of_two_holders_clears_splits_no_call() {
    let budget = Budget { returns: 1, delays: is_full().into(), ..Budget::default() };
    let first = World::with_siblings(TIMING, budget, true);
    explore(Scenario { first, epochs_max: [1, 2] }).assert_properties();
}

#[test]
fn a_holder_that_is_not_told_of_a_cleared_record_splits_a_call() {
    let first = World::with_siblings(TIMING, Budget { returns: 1, ..Budget::default() }, false);
    explore(Scenario { first, epochs_max: [1, 2] }).assert_any_discovery(ONE_ACTOR);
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
