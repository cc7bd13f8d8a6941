//! Processes start, die, stand still and start again.

use std::time::Duration;

use host::Input;
use tier_protocol::SiteMap;
use vocab::{Instant, ReplicaId};

use crate::event::{Event, Node, Sleeper};
use crate::planted::Planted;
use crate::roles::Seen;
use crate::world::World;

/// Links that break before anything is read, when a process goes on after a pause, of 1,000.
const BREAKS_FIRST: u64 = 250;

impl World {
    /// Starts a process in the place of a replica, empty and under an id that none had before.
    pub(crate) fn start_state(&mut self, place: usize) {
        if self.places[place].process.is_some() {
            return;
        }
        self.lives += 1;
        let life = self.lives;
        let replica = match (self.planted, self.places[place].last) {
            (Some(Planted::RestartedAsOldSelf), Some(last)) => last,
            (_, _) => ReplicaId(life),
        };
        let clock = self.new_clock(Node::State(place));
        self.places[place].starts += 1;
        let mut process = self.new_state(place, replica, clock);
        process.plant(self.planted);
        let name = &self.places[place].name;
        self.trace.note(self.now, format_args!("{name} starts as r{replica}"));
        self.places[place].process = Some(process);
        self.places[place].last = Some(replica);
        if self.sizes.has_fixed_views() {
            self.begin_alone(place);
        }
        self.tell_database_away(place);
        self.give(Node::State(place), Input::Wake);
    }

    /// The checks find the fixed view of a process where they find those of other sites.
    fn begin_alone(&mut self, place: usize) {
        let site = self.places[place].site;
        let view = self.places[place].process.as_ref().map(|one| one.replica().view().clone());
        self.store_mut(site)
            .found(SiteMap { partitions: view.into_iter().collect(), ..SiteMap::default() });
        self.note_views(site);
    }

    /// Kills a replica's process, unless the calls of its partition would be lost with it.
    pub(crate) fn kill_state(&mut self, place: usize) -> bool {
        let Some(replica) = self.places[place].process.as_ref().map(|one| one.replica().id())
        else {
            return false;
        };
        if self.seen().is_last_copy(replica) && !self.may_lose {
            let name = &self.places[place].name;
            self.trace.note(self.now, format_args!("{name} has the last copy, and lives on"));
            return false;
        }
        self.keep_counts(place);
        self.places[place].process = None;
        self.agenda.forget(Sleeper::Process(Node::State(place)));
        self.watch.replica_died(replica);
        let name = &self.places[place].name;
        self.trace.note(self.now, format_args!("{name} is killed (r{replica})"));
        self.drop_links(Node::State(place));
        true
    }

    /// The others went on without it: the process lives on with a replica that is empty.
    pub(crate) fn reborn(&mut self, place: usize) {
        self.lives += 1;
        let (now, life, id) = (self.now, self.lives, ReplicaId(self.lives));
        self.keep_counts(place);
        let Some(process) = &mut self.places[place].process else { return };
        let old = process.replica().id();
        process.life = life;
        process.host.handle_input(process.clock.shows(now), Input::Reborn(id));
        process.plant(self.planted);
        self.places[place].last = Some(id);
        let name = &self.places[place].name;
        self.trace.note(now, format_args!("{name} is expelled (r{old}) and reborn as r{id}"));
        self.watch.replica_died(old);
    }

    pub(crate) fn start_engine(&mut self, place: usize) {
        if self.engines[place].is_some() {
            return;
        }
        self.lives += 1;
        let id = self.lives;
        let clock = self.new_clock(Node::Engine(place));
        let site = self.sizes.site_of_engine(place);
        let mut process = self.new_engine(site, clock);
        process.plant(self.planted);
        self.engines[place] = Some(process);
        self.trace.note(self.now, format_args!("engine {place} starts as e{id}"));
        self.give(Node::Engine(place), Input::Wake);
    }

    pub(crate) fn kill_engine(&mut self, place: usize) {
        let Some(process) = self.engines[place].take() else { return };
        let id = process.id();
        self.agenda.forget(Sleeper::Process(Node::Engine(place)));
        self.watch.engine_died(id);
        self.trace.note(self.now, format_args!("engine {place} is killed (e{id})"));
        self.drop_links(Node::Engine(place));
    }

    /// Stops a process for a while, as SIGSTOP does: what arrives waits.
    pub(crate) fn pause(&mut self, node: Node, for_: Duration) {
        let (now, until) = (self.now, self.now + for_);
        let Some(process) = self.process_mut(node) else { return };
        process.run.paused_until = process.run.paused_until.max(until);
        let (life, until) = (process.life, process.run.paused_until);
        self.trace.note(now, format_args!("{node:?} stands still for {for_:?}"));
        self.agenda.add(until, Event::Resume { node, life });
    }

    /// A process goes on. Its timers may fire before it reads what has come.
    pub(crate) fn resumed(&mut self, node: Node, life: u64) {
        if self.process(node).map(|process| process.life) != Some(life)
            || self.seen().paused_until(node).is_some()
        {
            return;
        }
        self.trace.note(self.now, format_args!("{node:?} goes on"));
        for (link, end) in self.links.ends_of(node) {
            if self.rng.chance(BREAKS_FIRST) {
                self.close(link, end);
            }
        }
    }
}

impl Seen<'_> {
    /// Whether no other complete member of a view that names the replica as one is alive.
    fn is_last_copy(&self, replica: ReplicaId) -> bool {
        let Some(place) = self.place_of(replica) else { return false };
        let views = self.store(self.places[place].site).map().partitions.iter();
        let mut views = views.filter(|view| view.members.contains(&replica));
        views.any(|view| {
            let mut others = view.members.iter().filter(|other| **other != replica);
            others.all(|other| self.place_of(*other).is_none())
        })
    }

    /// When the last pause ends.
    pub(crate) fn pauses_end(&self) -> Instant {
        let nodes = (0..self.engines.len()).map(Node::Engine);
        let nodes = nodes.chain((0..self.places.len()).map(Node::State));
        nodes.filter_map(|node| self.paused_until(node)).max().unwrap_or(self.now)
    }
}
