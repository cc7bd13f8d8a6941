//! Faults of whole sites, the orders that operators give to sites, and which calls must still
//! survive after each fault or order.

use std::time::Duration;

use admin_api::{ActivateOrder, EvacuateOrder, ReturnAction, ReturnOrder};
use host::{Host, Input, Ordered};
use replica::CallStory;
use tier_protocol::Return;
use vocab::{CallKey, Instant, SiteId};

use crate::agent::Standing;
use crate::event::Node;
use crate::outside::{callee_addr, caller_addr};
use crate::process::{StatePlace, Watched};
use crate::roles::{Operators, Seen};
use crate::run::Survivor;
use crate::scenario::Shard;
use crate::world::World;

/// A sweep has found a lost copy by then, and it has crossed.
const SWEPT_WITHIN: Duration = Duration::from_secs(30);

/// What an operator wants of a site's calls; repeated until its gate says that it is so.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Wanted {
    pub(crate) evacuate_to: Option<SiteId>,
    pub(crate) returning: Return,
}

impl World {
    /// An operator gives an order to a state process, which may refuse it.
    pub(crate) fn order(
        &mut self,
        place: usize,
        order: impl FnOnce(&mut Host<Watched>, Instant) -> Ordered,
    ) {
        let Some(process) = &mut self.places[place].process else { return };
        let said = order(&mut process.host, process.clock.shows(self.now));
        self.trace.note(self.now, format_args!("{} answers {said:?}", self.places[place].name));
        self.drain(Node::State(place));
    }

    /// Messages of a call come to a site that hears nothing of the call's home. What has not
    /// crossed is unknown there, and denied, as after the loss of the home.
    pub(crate) fn note_behind_cut(&mut self, engine: usize, agent: std::net::SocketAddr) {
        let site = self.sizes.site_of_engine(engine);
        let Some(home) = self.sizes.other(site).filter(|home| !self.seen().hears_site(site, *home))
        else {
            return;
        };
        let is_of = |call: &usize| [caller_addr(*call), callee_addr(*call)].contains(&agent);
        let Some(call) = (0..self.outside.calls()).find(is_of) else { return };
        let lives = |key| self.homes.owned.home(key) == Some(home);
        let is_there = self.outside.key_of_call(agent).is_some_and(lives);
        // A call that was given back into the cut has this site's epoch, but has not arrived.
        let is_underway = self.seen().is_on_its_way(home, call);
        if (is_there || is_underway) && !self.seen().has_crossed(home, call) {
            self.unpromised.insert(call);
        }
    }
}

impl Seen<'_> {
    /// The places whose processes keep their site's gate.
    pub(crate) fn gatekeepers(&self, site: SiteId) -> Vec<usize> {
        let places = 0..self.places.len();
        places.filter(|place| self.places[*place].site == site && self.keeps_gate(*place)).collect()
    }

    /// Whether the site gave a call away, and has not heard that it came.
    fn is_on_its_way(&self, site: SiteId, call: usize) -> bool {
        let Some(key) = self.outside.key_of_call(caller_addr(call)) else { return false };
        self.story_at(site, key).is_some_and(|story| {
            let is_given = story.summary.stamp.is_some_and(|stamp| stamp.epoch.is_given());
            is_given && story.summary.is_dormant && !story.marks.is_empty()
        })
    }

    /// Whether an answered call of a site has crossed: the promise that it survives the site.
    fn has_crossed(&self, site: SiteId, call: usize) -> bool {
        let is_up = |addr| self.outside.standing(addr) == Some(Standing::Up);
        let key = self.outside.key_of_call(caller_addr(call));
        let (Some(key), Some(other)) = (key, self.sizes.other(site)) else { return false };
        is_up(caller_addr(call))
            && is_up(callee_addr(call))
            && !self.may_lack_copy(key)
            && self.story_at(site, key).is_some_and(|story| {
                let lives = !story.summary.is_dormant && !story.summary.is_stub;
                let stamp = story.summary.stamp;
                // Where the other site lost something before, what it acknowledged may be gone.
                let is_kept = !self.homes.lost_at.iter().any(|(_, lost)| *lost == other)
                    || stamp.is_some_and(|stamp| self.is_kept_at(other, key, stamp).is_ok());
                story.marks.is_empty() && lives && story.lock.is_none() && is_kept
            })
    }

    /// What the primary of a site's newest view knows of a call.
    pub(crate) fn story_at(&self, site: SiteId, key: CallKey) -> Option<CallStory> {
        let place = self.place_of(self.views.newest(site, key)?.primary()?)?;
        let process = self.places[place].process.as_ref()?;
        process.replica().get(process.clock.shows(self.now), key)
    }

    /// Whether the copy of a call was lost, and no sweep had to have found that yet.
    fn may_lack_copy(&self, key: CallKey) -> bool {
        self.homes.copies_lost.get(&key).is_some_and(|lost_at| {
            self.now.since(*lost_at) < SWEPT_WITHIN || self.wan.apart_at >= *lost_at
        })
    }

    /// Whether nothing is promised of the call of an agent: it was lost, or two sites had it.
    pub(crate) fn is_unpromised(&self, addr: std::net::SocketAddr) -> bool {
        let call = (0..self.outside.calls())
            .find(|call| caller_addr(*call) == addr || callee_addr(*call) == addr);
        if call.is_some_and(|call| self.unpromised.contains(&call)) {
            return true;
        }
        let key = self.outside.key_of_call(addr);
        self.was_split(addr)
            || key.is_some_and(|key| {
                self.homes.owned.split.contains(&key) || self.homes.condemned.contains(&key)
            })
    }

    /// Whether both sites owned the call of an agent at a time, as they may when they are cut
    /// apart, or it began at both.
    pub(crate) fn was_split(&self, addr: std::net::SocketAddr) -> bool {
        self.outside.key_of_call(addr).is_some_and(|key| {
            let owned = &self.homes.owned;
            (self.wan.cuts > 0 && owned.split.contains(&key)) || owned.begun_twice.contains(&key)
        })
    }

    /// Whether an agent may hear twice, or out of order, what its call's sites send by themselves.
    /// Where sites have one replica each, the loss of a call is no reason for that.
    pub(crate) fn may_hear_twice(&self, addr: std::net::SocketAddr) -> bool {
        match self.sizes.has_fixed_views() {
            true => self.was_split(addr),
            false => self.is_exempt(addr),
        }
    }

    /// Whether the call of the agent changed its home, or lost its site, within the time given.
    pub(crate) fn moved_between(
        &self,
        addr: std::net::SocketAddr,
        from: Instant,
        to: Instant,
    ) -> bool {
        let within = |at: &Instant| from <= *at && *at <= to;
        let moves =
            self.outside.key_of_call(addr).and_then(|key| self.homes.owned.moved_at.get(&key));
        moves.is_some_and(|moves| moves.iter().any(within))
            || self.homes.lost_at.iter().any(|(at, _)| within(at))
    }
}

impl Operators<'_> {
    pub(crate) fn wanted(&mut self, site: SiteId) -> &mut Wanted {
        let world = &mut *self.0;
        world.wanted_steering.entry(site).or_default()
    }

    /// Operators look at each gate, and repeat what is not so.
    pub(crate) fn steer_sites(&mut self) {
        let world = &mut *self.0;
        for (site, wanted) in world.wanted_steering.clone() {
            for place in world.seen().gatekeepers(site) {
                world.operators().steer_gate(place, wanted);
            }
        }
    }

    fn steer_gate(&mut self, place: usize, wanted: Wanted) {
        let world = &mut *self.0;
        if world.seen().paused_until(Node::State(place)).is_some() {
            return;
        }
        let gate = world.places[place].process.as_ref().map(|one| &one.tier().gate);
        let now = world.seen().shown_at(place);
        let Some(stats) = gate.map(|gate| gate.stats(now)) else { return };
        let name = world.places[place].name.clone();
        if stats.steering.evacuate_to != wanted.evacuate_to {
            let to = wanted.evacuate_to;
            world.trace.note(world.now, format_args!("{name} is told to evacuate to {to:?}"));
            let order = EvacuateOrder { from: world.places[place].site.0, to: to.map(|to| to.0) };
            world.order(place, |host, now| host.evacuate(now, order));
        }
        // One that is returning takes no call while it is stopped, so that is left alone.
        let may = stats.is_serving || wanted.returning == Return::Runs;
        if stats.steering.returning != wanted.returning && may {
            let returning = wanted.returning;
            world
                .trace
                .note(world.now, format_args!("{name} is told of the return: {returning:?}"));
            let order = match returning {
                Return::Runs => ReturnAction::Start,
                Return::Paused => ReturnAction::Pause,
                Return::Aborted => ReturnAction::Abort,
            };
            let order = ReturnOrder { order, without_keyset: false };
            world.order(place, |host, now| host.steer_return(now, order));
        }
    }

    /// An operator orders the calls of a site to be woken at the other.
    pub(crate) fn activate_all(&mut self, site: SiteId) {
        let world = &mut *self.0;
        let Some(other) = world.sizes.other(site) else { return };
        for place in world.seen().gatekeepers(other) {
            let order = ActivateOrder { site: site.0, force: false };
            world.order(place, |host, now| host.activate(now, order));
        }
    }

    pub(crate) fn route(&mut self, home: SiteId, to: SiteId) {
        let world = &mut *self.0;
        world
            .trace
            .note(world.now, format_args!("route: the calls of site {home} go to site {to}"));
        world.outside.route(world.now, home, to);
        world.outside.drain_balancer(world.now, &mut world.agenda);
    }

    // ---- whole sites -----------------------------------------------------------------------

    /// Kills every process of a site at once. Its queue and its coordination store stay.
    pub(crate) fn kill_site(&mut self, site: SiteId) {
        let world = &mut *self.0;
        let is_alive = |place: &StatePlace| place.site == site && place.process.is_some();
        if !world.places.iter().any(is_alive) {
            return;
        }
        world.triggers.forget_site(site);
        world.trace.note(world.now, format_args!("site {site} is killed"));
        world.operators().note_promises(site, None);
        world.operators().lose_places(site, None);
        for engine in world.sizes.engines_of(site) {
            world.kill_engine(engine);
        }
    }

    pub(crate) fn start_site(&mut self, site: SiteId) {
        let world = &mut *self.0;
        world.trace.note(world.now, format_args!("site {site} starts"));
        for place in 0..world.places.len() {
            if world.places[place].site == site {
                world.start_state(place);
            }
        }
        for engine in world.sizes.engines_of(site) {
            world.start_engine(engine);
        }
    }

    /// Kills every replica of a partition.
    pub(crate) fn kill_partition(&mut self, shard: Shard) {
        let world = &mut *self.0;
        if world.sizes.sites > 1 {
            world.operators().note_promises(shard.0, Some(shard.1));
        }
        world.operators().lose_places(shard.0, Some(shard.1));
    }

    fn lose_places(&mut self, site: SiteId, partition: Option<u16>) {
        let world = &mut *self.0;
        world.homes.lost(world.now, site);
        let before = world.may_lose;
        world.may_lose |= world.sizes.sites > 1;
        for place in 0..world.places.len() {
            let of = &world.places[place];
            if of.site == site && partition.is_none_or(|partition| of.partition.0 == partition) {
                world.kill_state(place);
            }
        }
        world.may_lose = before;
    }

    /// Calls that live at what is lost, and that have not crossed, are not promised any more.
    fn note_promises(&mut self, site: SiteId, partition: Option<u16>) {
        let world = &mut *self.0;
        for call in 0..world.outside.calls() {
            let Some(standing) = world.outside.standing(caller_addr(call)) else { continue };
            if standing == Standing::Idle || world.unpromised.contains(&call) {
                continue;
            }
            let key = world.outside.key_of_call(caller_addr(call));
            let home = key.and_then(|key| world.homes.owned.home(key));
            let is_elsewhere =
                home.is_some_and(|home| home != site) && !world.seen().is_on_its_way(site, call);
            let is_of_another = key.zip(partition).is_some_and(|(key, partition)| {
                let view = world.views.newest(site, key);
                view.is_some_and(|view| view.partition.0 != partition)
            });
            if is_elsewhere || is_of_another || world.seen().has_crossed(site, call) {
                if !is_elsewhere && !is_of_another {
                    world.survivors.push(Survivor { call, killed_at: world.now });
                }
                continue;
            }
            world.unpromised.insert(call);
        }
    }

    /// A site loses every copy that it keeps of a call that lives at the other one.
    pub(crate) fn lose_copies(&mut self, site: SiteId) {
        let world = &mut *self.0;
        let Some(home) =
            world.sizes.other(site).filter(|other| world.seen().see_each_other(*other))
        else {
            return;
        };
        let lives_there = |key| {
            let story = world.seen().story_at(home, key);
            story.is_some_and(|story| !story.summary.is_dormant && !story.summary.is_stub)
        };
        let mut lost = Vec::new();
        for (place, of) in world.places.iter().enumerate().filter(|(_, of)| of.site == site) {
            let Some(process) = &of.process else { continue };
            let copies = process.replica().calls(None, usize::MAX).into_iter().filter(|line| {
                let is_copy = line.is_dormant && !line.is_stub && line.locked_by.is_none();
                is_copy && lives_there(line.key)
            });
            lost.extend(copies.map(|line| (place, line.key)));
        }
        world.trace.note(world.now, format_args!("site {site} loses {} copies", lost.len()));
        for (place, key) in lost {
            if let Some(tier) =
                world.places[place].process.as_mut().and_then(|it| it.host.tier_mut())
            {
                tier.replica.lose_copy(key);
                world.watch.copy_lost(tier.replica.id(), key);
            }
            // A site that has begun the call itself has now lost those puts too.
            world.watch.forget(site, key);
            world.homes.copies_lost.insert(key, world.now);
            world.give(Node::State(place), Input::Wake);
        }
    }

    // ---- queues ----------------------------------------------------------------------------

    pub(crate) fn queue_away(&mut self, site: SiteId, for_: Duration) {
        let world = &mut *self.0;
        let until = world.now + for_;
        world.trace.note(world.now, format_args!("the queue of site {site} is away for {for_:?}"));
        if let Some(queue) = world.queues.get_mut(&site) {
            queue.away_until = until;
        }
    }

    pub(crate) fn queue_slow(&mut self, site: SiteId, for_: Duration) {
        let world = &mut *self.0;
        let until = world.now + for_;
        world.trace.note(world.now, format_args!("the queue of site {site} is slow for {for_:?}"));
        if let Some(queue) = world.queues.get_mut(&site) {
            queue.slow_until = until;
        }
    }

    pub(crate) fn queue_again(&mut self, site: SiteId, copies: u64) {
        let world = &mut *self.0;
        let now = world.now;
        world.trace.note(now, format_args!("{copies} old batches come to site {site} again"));
        if let Some(queue) = world.queues.get_mut(&site) {
            queue.come_again(now, copies);
        }
    }

    /// Removes every fault that is of whole sites.
    pub(crate) fn heal_sites(&mut self) {
        let world = &mut *self.0;
        if world.sizes.sites == 1 {
            return;
        }
        for site in world.sizes.all_sites() {
            if let Some(queue) = world.queues.get_mut(&site) {
                queue.away_until = Instant(0);
                queue.slow_until = Instant(0);
            }
            if let Some(other) = world.sizes.other(site) {
                world.heal_wan(site, other, None);
            }
            world.wanted_steering.insert(site, Wanted::default());
            world.operators().route(site, site);
        }
    }
}
