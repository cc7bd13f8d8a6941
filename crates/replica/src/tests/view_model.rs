//! Checks every order in which real replicas can change their view through the coordination store.
//!
//! Only the store is a model. It carries a request out at one time and answers at another. A
//! request may time out before or after it was carried out, and a write that has timed out may
//! still be carried out at any later time. Replicas hear of new maps late, and may skip some.
//!
//! There are no calls here. The model of locks and puts (`protocol_model`) has millions of states,
//! which is too many for real replicas, and relies on the properties that this one checks.

mod process;
mod world;

use stateright::{Checker, HasDiscoveries, Model, Property};
use tier_protocol::SiteMap;

use super::shared::map_of;
use super::*;
use crate::Planted;

use world::{Action, World};

const COPIED: &str = "a joiner becomes a member only with its copy";

/// A run begins with this world.
struct Scenario(World);

impl Model for Scenario {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        vec![self.0.clone()]
    }

    fn actions(&self, world: &World, actions: &mut Vec<Action>) {
        actions.extend(world.work());
        actions.extend(world.faults());
    }

    fn next_state(&self, world: &World, action: Action) -> Option<World> {
        Some(world.after(action))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("only views that the store has written are served", |_, world| {
                serves_written_views(world)
            }),
            Property::always("each view follows from the one before", |_, world: &World| {
                world.views().is_sorted_by(|before, next| follows(before, next))
            }),
            Property::always(COPIED, |_, world| members_have_copies(world)),
            Property::always("when nothing is left to do, the view is settled", |_, world| {
                !World::work(world).is_empty() || is_settled(world)
            }),
            Property::sometimes("the view changes and settles", |_, world: &World| {
                world.maps.len() > 1 && world.work().is_empty()
            }),
        ]
    }
}

fn serves_written_views(world: &World) -> bool {
    let mut serving = world.living().filter(|process| process.view.names(process.id));
    serving.all(|process| world.views().any(|view| *view == process.view))
}

/// A new view has a higher number and a member that holds all calls. It voids the locks exactly if
/// it has another primary.
fn follows(before: &PartitionView, next: &PartitionView) -> bool {
    let led_since = if next.primary() == before.primary() { before.led_since } else { next.number };
    next == before
        || next.number > before.number
            && next.led_since == led_since
            && next.primary().is_some_and(|primary| before.members.contains(&primary))
            && next.members.iter().all(|member| before.names(*member))
}

fn members_have_copies(world: &World) -> bool {
    let mut lacking = world.processes.iter().filter(|process| !process.has_copy);
    lacking.all(|process| {
        let mut since_joined = world.views().skip_while(|view| !view.joining.contains(&process.id));
        since_joined.all(|view| !view.members.contains(&process.id))
    })
}

/// Every member answers engines in the newest view, and no other replica does. No member takes
/// another one for dead, and no write that has timed out can change the view any more.
fn is_settled(world: &World) -> bool {
    let Some(newest) = world.views().last() else { return false };
    let mut members = world.processes.iter().filter(|process| newest.names(process.id));
    let are_content = members.all(|process| {
        let suspects = process.suspects.iter().any(|other| newest.names(*other));
        process.view == *newest && !process.is_suspended && !process.is_expelled && !suspects
    });
    let is_ousted = |id, view: &PartitionView| view.names(id) && !newest.names(id);
    let serves_on = world.living().any(|process| is_ousted(process.id, &process.view));
    are_content && !serves_on && newest.joining.is_empty() && world.late_writes.is_empty()
}

/// Visits every state. They are at least `states_min`: a model that quietly stopped moving fails.
fn check(world: World, states_min: usize) {
    // A broken replica may never stop writing maps.
    let first_failure = HasDiscoveries::AnyFailures;
    let checker = Scenario(world).checker().finish_when(first_failure).spawn_bfs().join();
    checker.assert_properties();
    let states = checker.unique_state_count();
    eprintln!("{states} states, {} steps deep", checker.max_depth());
    assert!(states >= states_min, "only {states} states were visited");
}

/// Replicas 1 and 2 are members, and replica 3 joins.
fn map_with_joiner() -> SiteMap {
    let mut map = map_of(1, &[1, 2, 3]);
    let view = &mut map.partitions[0];
    view.joining.extend(view.members.pop());
    map
}

#[test]
fn two_replicas_found_the_partition_at_once() {
    check(World { timeouts: 2, ..World::new(SiteMap::default(), 2) }, 5_000);
}

#[test]
fn two_members_take_each_other_for_dead() {
    check(World { timeouts: 2, suspicions: 2, ..World::new(map_of(1, &[1, 2]), 2) }, 2_000);
}

#[test]
fn three_members_disagree_about_who_is_dead() {
    check(World { timeouts: 1, suspicions: 2, ..World::new(map_of(1, &[1, 2, 3]), 3) }, 20_000);
}

#[test]
fn a_replica_is_removed_while_another_joins() {
    check(World { timeouts: 1, suspicions: 1, ..World::new(map_with_joiner(), 3) }, 15_000);
}

#[test]
fn a_joiner_that_counts_itself_early_is_found() {
    let world = World::planted(map_with_joiner(), 3, Some(Planted::JoinerCountedEarly));
    Scenario(world).checker().spawn_bfs().join().assert_any_discovery(COPIED);
}
