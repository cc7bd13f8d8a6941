//! One run of one seed: the scenario with its faults, then healing, then hanging up, then quiet.

use std::time::Duration;

use sip_message::Method;
use vocab::Instant;

use crate::event::{Event, Node};
use crate::invariants::{self, Violation};
use crate::outside::{addr_of, caller_addr};
use crate::planted::{Planted, Size};
use crate::rng::Rng;
use crate::scenario::{Action, Scenario, Shard};
use crate::trace::Trace;
use crate::world::{Advance, BEGAN, World};

/// Time between two looks at the replicas.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The longest time in which a healed site must have whole views: the longest pause before a
/// replica joins, twice, and its copy.
const WHOLE_WITHIN: Duration = Duration::from_secs(200);
/// The longest time in which replicas of a whole view must be equal: a few comparisons.
const EQUAL_WITHIN: Duration = Duration::from_secs(40);
/// The longest time in which a healed world must become quiet: a session's interval and all
/// transactions after it, several times over.
const QUIET_WITHIN: Duration = Duration::from_secs(900);
/// The longest time in which two whole sites that hear each other must have told each other all: a
/// keyset whose site is waited for, a batch that is sent again, and what is refilled after both.
const SETTLED_WITHIN: Duration = Duration::from_secs(150);

/// An answered call that had crossed when its site was killed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Survivor {
    /// The call's number.
    pub(crate) call: usize,
    /// When its site was killed.
    pub(crate) killed_at: Instant,
}

/// What a run came to.
#[derive(Debug)]
pub struct Outcome {
    /// The first invariant that did not hold.
    pub violation: Option<Violation>,
    /// What happened.
    pub trace: Trace,
    /// Calls of the scenario.
    pub calls: usize,
    /// Calls that both parties saw answered.
    pub answered: usize,
    /// Calls that had crossed when their site, or partition, was lost.
    pub survivors: usize,
    /// Calls that a loss took, or may have.
    pub unpromised: usize,
    /// Calls that both sites owned at a time, behind a cut link, or that began at both.
    pub split: usize,
    /// Views that were written.
    pub views: u64,
    /// Puts that everybody of a view acknowledged.
    pub acknowledged: u64,
    /// Grants by cause: asked, due, resumed, activated, handed back, quarantined.
    pub grants: [u64; 6],
    /// Grants whose effects were resumed.
    pub resumed: u64,
    /// Partitions that lost every complete member.
    pub lost: usize,
    /// Records that left the memory of a replica for the database, and records that came back.
    pub spilled: [u64; 2],
    /// Batches that left a site.
    pub batches: u64,
    /// Of a scene in which something gathers: how many marks, and how long they took to cross.
    pub drained: Option<(u64, Duration)>,
    /// Virtual time that passed.
    pub lasted: Duration,
}

/// Runs a seed in a world of a size, to its end or to the first violation.
#[must_use]
pub fn run(size: Size, seed: u64, keep_trace: bool, planted: Option<Planted>) -> Outcome {
    let mut rng = Rng::new(seed);
    let scenario = match size {
        Size::Sites => Scenario::draw_sites(&mut rng),
        Size::Tier => Scenario::draw(&mut rng, &mut Rng::new(!seed)),
        Size::Wide => Scenario::draw_wide(&mut rng),
    };
    let mut world = World::new(&mut rng, &scenario, keep_trace, planted);
    let violation = go(&mut world, &scenario).err();
    outcome(world, &scenario, violation)
}

pub(crate) fn outcome(
    mut world: World,
    scenario: &Scenario,
    violation: Option<Violation>,
) -> Outcome {
    if let Some(violation) = &violation {
        world.trace.note(world.now, format_args!("VIOLATION {violation}"));
    }
    Outcome {
        violation,
        calls: scenario.calls.len(),
        answered: world.outside.answered(),
        survivors: world.survivors.len(),
        unpromised: world.unpromised.len(),
        split: world.homes.owned.split.union(&world.homes.owned.begun_twice).count(),
        views: world.views.written.values().sum(),
        acknowledged: world.watch.acknowledged,
        grants: world.watch.grants,
        resumed: world.watch.resumed,
        lost: world.views.lost.len(),
        spilled: world.seen().spilled(),
        batches: world.wan.batches,
        drained: world.drained,
        lasted: world.now.since(BEGAN),
        trace: world.trace,
    }
}

pub(crate) fn go(world: &mut World, scenario: &Scenario) -> Result<(), Violation> {
    until(world, scenario, scenario.heal_at)?;
    world.operators().heal();
    let pauses_end = world.seen().pauses_end();
    until(world, scenario, pauses_end)?;
    become_whole(world, scenario)?;
    become_settled(world, scenario)?;
    become_equal(world, scenario)?;
    // Calls that go on show what was lost before; each is refreshed once.
    let talks_until = world.now + scenario.sizes.session * 3 / 5;
    until(world, scenario, talks_until)?;
    hang_up_all(world, scenario)?;
    invariants::at_the_end(world, scenario)
}

pub(crate) fn hang_up_all(world: &mut World, scenario: &Scenario) -> Result<(), Violation> {
    let give_up_at = world.now + QUIET_WITHIN;
    while world.now < give_up_at {
        for call in 0..scenario.calls.len() {
            world.outside.hang_up(world.now, &mut world.agenda, call);
        }
        let next = world.now + Duration::from_secs(5);
        until(world, scenario, next)?;
        if world.outside.is_quiet() && world.seen().leftovers().is_empty() {
            break;
        }
    }
    Ok(())
}

/// Replicas that were lost or went astray join again.
pub(crate) fn become_whole(world: &mut World, scenario: &Scenario) -> Result<(), Violation> {
    let give_up_at = world.now + WHOLE_WITHIN;
    while let Some(why) = world.seen().not_whole() {
        if world.now >= give_up_at {
            return Err(Violation { invariant: "joins_complete", seen: why });
        }
        let next = world.now + LOOK_EVERY;
        until(world, scenario, next)?;
    }
    Ok(())
}

/// Both sites serve, hear each other, have applied what was sent, and have sent what is to cross:
/// each of these at some moment, as calls go on.
pub(crate) fn become_settled(world: &mut World, scenario: &Scenario) -> Result<(), Violation> {
    if world.sizes.sites == 1 {
        return Ok(());
    }
    let give_up_at = world.now + SETTLED_WITHIN;
    let mut unsettled = world.seen().unsettled();
    while !unsettled.is_empty() {
        if world.now >= give_up_at {
            let seen: Vec<String> = unsettled.values().cloned().collect();
            return Err(Violation { invariant: "sites_settle", seen: seen.join("; ") });
        }
        let next = world.now + Duration::from_millis(97);
        until(world, scenario, next)?;
        let now = world.seen().unsettled();
        unsettled = now.into_iter().filter(|(what, _)| unsettled.contains_key(what)).collect();
    }
    Ok(())
}

/// Each partition's replicas hold the same at some moment: calls go on, and puts are on their way.
pub(crate) fn become_equal(world: &mut World, scenario: &Scenario) -> Result<(), Violation> {
    let give_up_at = world.now + EQUAL_WITHIN;
    let mut unequal = world.seen().unequal();
    while !unequal.is_empty() {
        if world.now >= give_up_at {
            let seen = format!("the replicas of partitions {unequal:?} never held the same");
            return Err(Violation { invariant: "replicas_are_equal", seen });
        }
        let next = world.now + Duration::from_millis(97);
        until(world, scenario, next)?;
        let now = world.seen().unequal();
        unequal.retain(|partition| now.contains(partition));
    }
    Ok(())
}

pub(crate) fn until(world: &mut World, scenario: &Scenario, end: Instant) -> Result<(), Violation> {
    while world.now < end {
        let stop = (world.now + LOOK_EVERY).min(end);
        loop {
            match world.advance(stop) {
                Advance::Over => break,
                Advance::Went => {}
                Advance::Step(index) => act(world, &scenario.steps[index].1),
            }
            invariants::always(world)?;
        }
        world.look();
        invariants::often(world)?;
    }
    Ok(())
}

fn act(world: &mut World, action: &Action) {
    let now = world.now;
    let primary = |world: &World, partition| world.seen().primary_place(partition).map(Node::State);
    match action {
        Action::Call(call) => {
            world.with_agent(caller_addr(*call), |agent, now| agent.invite(now, *call));
        }
        Action::Cancel(call) => {
            world.with_agent(caller_addr(*call), |agent, now| agent.cancel(now));
        }
        Action::Ask(call, party, method) => {
            world.with_agent(addr_of(*call, *party), |agent, now| {
                agent.ask_in_dialog(now, method.clone());
            });
        }
        Action::AskAt(call, party, Node::Engine(engine)) => {
            world.ask_at_engine(addr_of(*call, *party), Method::Info, *engine);
        }
        Action::AskAt(.., Node::State(_)) => unreachable!("phones speak to engines"),
        Action::Kill(Node::Engine(place)) => world.kill_engine(*place),
        Action::Kill(Node::State(place)) => {
            world.kill_state(*place);
        }
        Action::Start(Node::Engine(place)) => world.start_engine(*place),
        Action::Start(Node::State(place)) => world.start_state(*place),
        Action::KillPrimary(partition, back) => {
            if let Some(place) = world.seen().primary_place(*partition)
                && world.kill_state(place)
            {
                world.agenda.add(now + *back, Event::Start(Node::State(place)));
            }
        }
        Action::KillPartition(shard) => world.operators().kill_partition(*shard),
        Action::AtPut(puts, at) => world.triggers.set(*puts, *at),
        Action::Pause(node, for_) => world.pause(*node, *for_),
        Action::PausePrimary(partition, for_) => {
            if let Some(node) = primary(world, *partition) {
                world.pause(node, *for_);
            }
        }
        Action::Cut(from, to, for_) => world.operators().cut(*from, *to, *for_),
        Action::CutFromPrimary(partition, node, for_) => {
            if let Some(primary) = primary(world, *partition) {
                world.operators().cut(*node, primary, *for_);
                world.operators().cut(primary, *node, *for_);
            }
        }
        Action::Isolate(node, for_) => world.operators().isolate(*node, *for_),
        Action::IsolatePrimary(partition, for_) => isolate_primary(world, *partition, *for_),
        Action::Reset(one, other) => world.reset(*one, *other),
        Action::Slow(from, to, way, for_) => world.operators().slow_down(*from, *to, *way, *for_),
        Action::SlowButPrimary(partition, node, way, for_) => {
            keep_faithful(world, *partition, *node, (*way, *for_));
        }
        Action::StoreAway(site, client, hangs, for_) => {
            world.trace.note(now, format_args!("the store is away for {for_:?}: {client:?}"));
            world.store_mut(*site).be_away(*client, now + *for_, *hangs);
        }
        Action::StoreHangsAtWrite(site, for_) => world.store_mut(*site).hang_at_write(*for_),
        Action::DatabaseAway(client, for_) => world.database_away(*client, *for_),
        Action::DatabaseSlow(for_) => world.database_slow(*for_),
        Action::Move(of) => world.wanted_move = Some(*of),
        Action::KillSite(_)
        | Action::StartSite(_)
        | Action::CutSites(..)
        | Action::Route(..)
        | Action::ActivateAll(_)
        | Action::Evacuate(..)
        | Action::Return(..)
        | Action::QueueAway(..)
        | Action::QueueSlow(..)
        | Action::QueueAgain(..)
        | Action::LoseCopies(_) => act_on_sites(world, action),
    }
}

fn act_on_sites(world: &mut World, action: &Action) {
    match action {
        Action::KillSite(site) => world.operators().kill_site(*site),
        Action::StartSite(site) => world.operators().start_site(*site),
        Action::CutSites(from, to, for_) => world.cut_wan(*from, *to, Some(*for_)),
        Action::Route(home, to) => world.operators().route(*home, *to),
        Action::ActivateAll(site) => world.operators().activate_all(*site),
        Action::Evacuate(site, on) => {
            let to = world.sizes.other(*site).filter(|_| *on);
            world.operators().wanted(*site).evacuate_to = to;
        }
        Action::Return(site, returning) => world.operators().wanted(*site).returning = *returning,
        Action::QueueAway(site, for_) => world.operators().queue_away(*site, *for_),
        Action::QueueSlow(site, for_) => world.operators().queue_slow(*site, *for_),
        Action::QueueAgain(site, copies) => world.operators().queue_again(*site, *copies),
        Action::LoseCopies(site) => world.operators().lose_copies(*site),
        _ => {}
    }
}

/// Its engines go on reaching it; nobody tells it that it was removed.
fn isolate_primary(world: &mut World, shard: Shard, for_: Duration) {
    let Some(place) = world.seen().primary_place(shard) else { return };
    let places = (0..world.places.len()).filter(|other| world.places[*other].site == shard.0);
    for other in places.filter(|other| *other != place).collect::<Vec<_>>() {
        world.operators().cut(Node::State(place), Node::State(other), for_);
        world.operators().cut(Node::State(other), Node::State(place), for_);
    }
    let until = world.now + for_;
    world.store_mut(shard.0).be_away(Some(place), until, false);
}

/// Keeps the next view of a partition from a process. It still reaches the other partitions, whose
/// gatekeeper may have to confirm that a call is nowhere, so they must not know that view either.
fn keep_faithful(world: &mut World, shard: Shard, node: Node, (way, for_): (Duration, Duration)) {
    let primary = world.seen().primary_place(shard);
    let places = (0..world.places.len())
        .filter(|place| world.places[*place].site == shard.0 && Some(*place) != primary);
    let (followers, others): (Vec<usize>, Vec<usize>) =
        places.partition(|place| world.places[*place].partition.0 == shard.1);
    for follower in followers.into_iter().map(Node::State) {
        world.operators().slow_down(node, follower, way, for_);
        world.operators().slow_down(follower, node, way, for_);
        for other in &others {
            world.operators().cut(follower, Node::State(*other), for_);
        }
    }
    let until = world.now + for_;
    for other in others {
        world.store_mut(shard.0).be_away(Some(other), until, false);
    }
}
