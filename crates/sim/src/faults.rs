//! The faults within a site: those that a put triggers, cut, slow and flapping links, and
//! operators' orders.

use std::time::Duration;

use admin_api::MoveOrder;
use host::{Input, LinkEvent, LinkId};
use tier_protocol::Command;
use tier_protocol::frame::TierFrame;
use vocab::{EngineId, PartitionId, SiteId};

use crate::coordination::Coordination;
use crate::event::{Event, Node};
use crate::lines;
use crate::rng::Rng;
use crate::roles::{Operators, Seen};
use crate::scenario::{AtPut, Role, Shard};
use crate::world::World;

/// Faults that wait for a put.
#[derive(Debug, Default)]
pub(crate) struct Triggers {
    /// The n-th put from now on, and what then.
    at_puts: Vec<(u64, AtPut)>,
    /// Puts that engines send, one by one to each replica, until one of them dies in the midst.
    engine_in: Option<u64>,
}

impl Triggers {
    pub(crate) fn set(&mut self, puts: u64, at: AtPut) {
        match at {
            AtPut::EngineSends => self.engine_in = Some(puts),
            AtPut::Before(_)
            | AtPut::After(_)
            | AtPut::EngineBefore
            | AtPut::EngineAfter
            | AtPut::Site(_) => self.at_puts.push((puts, at)),
        }
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }

    /// A site is dead: what was to kill it has come too late.
    pub(crate) fn forget_site(&mut self, site: SiteId) {
        self.at_puts.retain(|(_, at)| *at != AtPut::Site(site));
    }

    /// An engine has sent one message of a put; whether it dies with the others unsent.
    pub(crate) fn engine_dies(&mut self, rng: &mut Rng) -> bool {
        self.engine_in = self.engine_in.map(|left| left.saturating_sub(1));
        let dies = self.engine_in == Some(0) && rng.chance(600);
        if dies {
            self.engine_in = None;
        }
        dies
    }

    /// A put arrives at a replica of this site and role: the faults that are due.
    fn arrives(&mut self, site: SiteId, role: Role) -> Vec<AtPut> {
        let mut due = Vec::new();
        self.at_puts.retain_mut(|(left, at)| {
            let counts = match at {
                AtPut::Before(of) | AtPut::After(of) => *of == Role::Any || *of == role,
                AtPut::EngineBefore | AtPut::EngineAfter => true,
                AtPut::Site(of) => *of == site,
                AtPut::EngineSends => false,
            };
            if !counts {
                return true;
            }
            *left = left.saturating_sub(1);
            if *left == 0 {
                due.push(*at);
            }
            *left > 0
        });
        due
    }
}

impl World {
    /// An engine's command arrives at a replica, which may die of it.
    pub(crate) fn command_arrives(
        &mut self,
        place: usize,
        (link, engine): (LinkId, EngineId),
        partition: PartitionId,
        command: Command,
        sent_us: u64,
    ) {
        let Some(process) = &self.places[place].process else { return };
        let (site, me) = (self.places[place].site, process.replica().id());
        self.watch.delivered(self.now, (site, me), &command);
        self.homes.delivered(site, &command);
        let text = lines::command(&command);
        let view = command.view().0;
        self.trace.note(self.now, format_args!("  r{me} <- e{engine} [{view}]  {text}"));
        let due = match (lines::is_put(&command), self.seen().role_of(place)) {
            (true, Some(role)) => self.triggers.arrives(site, role),
            (_, _) => Vec::new(),
        };
        let before = due.iter().filter(|at| matches!(at, AtPut::Before(_) | AtPut::EngineBefore));
        for at in before.copied().collect::<Vec<_>>() {
            self.at_put(place, engine, at);
        }
        let frame = LinkEvent::Frame(TierFrame::Command { partition, command, sent_us });
        self.give(Node::State(place), Input::Tier(link, frame));
        let is_after =
            |at: &&AtPut| matches!(at, AtPut::After(_) | AtPut::EngineAfter | AtPut::Site(_));
        let after = due.iter().filter(is_after);
        for at in after.copied().collect::<Vec<_>>() {
            self.at_put(place, engine, at);
        }
    }

    fn at_put(&mut self, place: usize, engine: EngineId, at: AtPut) {
        let again = self.now + self.rng.between_us(200_000, 6_000_000);
        match at {
            AtPut::Before(_) | AtPut::After(_) => {
                self.kill_state(place);
                self.agenda.add(again, Event::Start(Node::State(place)));
            }
            AtPut::EngineBefore | AtPut::EngineAfter | AtPut::EngineSends => {
                let is_it = |one: &Option<crate::process::Process>| {
                    one.as_ref().is_some_and(|process| process.id() == engine)
                };
                if let Some(index) = self.engines.iter().position(is_it) {
                    self.kill_engine(index);
                    self.agenda.add(again, Event::Start(Node::Engine(index)));
                }
            }
            AtPut::Site(site) => self.operators().kill_site(site),
        }
    }
}

impl Seen<'_> {
    fn role_of(&self, place: usize) -> Option<Role> {
        let replica = self.places[place].process.as_ref()?.replica();
        Some(match replica.leads() {
            true => Role::Primary,
            false if replica.view().joining.contains(&replica.id()) => Role::Joiner,
            false => Role::Follower,
        })
    }

    /// The place of the primary of the newest view.
    pub(crate) fn primary_place(&self, (site, partition): Shard) -> Option<usize> {
        let view = self.store(site).map().view(PartitionId(partition))?;
        self.place_of(view.primary()?)
    }

    /// The other processes of the same site.
    pub(crate) fn others(&self, node: Node) -> Vec<Node> {
        let others = (0..self.engines.len()).map(Node::Engine);
        let others = others.chain((0..self.places.len()).map(Node::State));
        let site = self.site_of(node);
        others.filter(|other| *other != node && self.site_of(*other) == site).collect()
    }
}

impl Operators<'_> {
    pub(crate) fn cut(&mut self, from: Node, to: Node, for_: Duration) {
        let world = &mut *self.0;
        world.trace.note(world.now, format_args!("{from:?} -> {to:?} is cut for {for_:?}"));
        let cut = world.links.cut(world.now, from, to);
        world.agenda.add(world.now + for_, Event::Heal { from, to, cut });
    }

    /// Cuts all ways to and from a node.
    pub(crate) fn isolate(&mut self, node: Node, for_: Duration) {
        let world = &mut *self.0;
        for other in world.seen().others(node) {
            world.operators().cut(node, other, for_);
            world.operators().cut(other, node, for_);
        }
    }

    pub(crate) fn slow_down(&mut self, from: Node, to: Node, way: Duration, for_: Duration) {
        let world = &mut *self.0;
        world.trace.note(world.now, format_args!("{from:?} -> {to:?} is slow: {way:?}"));
        let way_us = u64::try_from(way.as_micros()).unwrap_or(u64::MAX);
        world.links.slow_down(from, to, way_us);
        world.agenda.add(world.now + for_, Event::SpeedUp { from, to });
    }

    /// An operator repeats an order until it is carried out.
    pub(crate) fn operator(&mut self) {
        let world = &mut *self.0;
        let Some(wanted) = world.wanted_move else { return };
        let map = world.seen().store(crate::process::HERE).map().clone();
        if map.view(wanted.to).is_some() {
            world.wanted_move = None;
            return;
        }
        let is_planned = map.moves.iter().any(|of| of.to == wanted.to);
        // The order is given about once in two seconds.
        if is_planned || !world.rng.chance(50) {
            return;
        }
        let Some(view) = map.view(wanted.from) else { return };
        let members: Vec<usize> =
            view.members.iter().filter_map(|member| world.seen().place_of(*member)).collect();
        let index = usize::try_from(world.rng.below(members.len() as u64)).unwrap_or(0);
        if let Some(place) = members.get(index).copied()
            && world.seen().paused_until(Node::State(place)).is_none()
        {
            world.trace.note(world.now, format_args!("an operator orders slots to move"));
            // Without named slots the upper half moves, which is what every scenario wants.
            let (from, to, replicas) = (wanted.from.0, wanted.to.0, wanted.replicas);
            let order = MoveOrder { from, to, replicas, ..MoveOrder::default() };
            world.order(place, |host, now| host.move_slots(now, &order));
        }
    }

    /// Removes every fault, and starts what is dead.
    pub(crate) fn heal(&mut self) {
        let world = &mut *self.0;
        world.trace.note(world.now, format_args!("all faults are removed"));
        world.outside.network.weather = crate::network::Weather::FAIR;
        world.triggers.clear();
        world.stores.values_mut().for_each(Coordination::be_there);
        world.heal_database();
        world.links.speed_up_all();
        for (from, to, cut) in world.links.cut_ways() {
            world.heal_way(from, to, cut);
        }
        world.operators().heal_sites();
        for place in 0..world.places.len() {
            world.start_state(place);
        }
        for engine in 0..world.engines.len() {
            world.start_engine(engine);
        }
        world.healed_at = Some(world.now);
    }
}
