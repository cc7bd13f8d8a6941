//! The world: one site or two, of any size. Engines and replicas run in processes of their own, all
//! on one thread.
//!
//! Every step takes the next event off the agenda, gives it to the host that it is for, and drains
//! that host.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use host::Input;
use replica::StoreAsk;
use tier_protocol::SlotMove;
use vocab::{Instant, ReplicaId, SiteId};

use crate::agenda::{Agenda, Next};
use crate::agent::Agent;
use crate::clock::Clock;
use crate::coordination::{Coordination, Fate, PATIENCE};
use crate::database::Database;
use crate::event::{Event, Node, Sleeper};
use crate::faults::Triggers;
use crate::homes::Homes;
use crate::links::Links;
use crate::network::Network;
use crate::outside::{Datagram, Outside};
use crate::planted::Planted;
use crate::process::{Process, StatePlace};
use crate::queue::Queue;
use crate::rng::Rng;
use crate::roles::Seen;
use crate::run::Survivor;
use crate::scenario::{Scenario, Sizes};
use crate::survey::Survey;
use crate::trace::Trace;
use crate::views::Views;
use crate::wan::Wan;
use crate::watch::Watch;

/// The way of a message to or from the coordination store, microseconds.
const STORE_WAY: (u64, u64) = (200, 4_000);

/// When every run begins.
pub(crate) const BEGAN: Instant = Instant(1_000_000_000);

/// Everything there is.
pub(crate) struct World {
    pub(crate) now: Instant,
    pub(crate) watch: Watch,
    pub(crate) views: Views,
    pub(crate) trace: Trace,
    pub(crate) survey: Survey,
    /// Of replicas that are no more: records that left memory, and that came back.
    pub(crate) spilled_before: [u64; 2],
    pub(crate) outside: Outside,
    pub(crate) agenda: Agenda,
    pub(crate) engines: Vec<Option<Process>>,
    pub(crate) places: Vec<StatePlace>,
    pub(crate) links: Links,
    /// A site's own.
    pub(crate) stores: BTreeMap<SiteId, Coordination>,
    /// What was seen of calls that change their site.
    pub(crate) homes: Homes,
    pub(crate) wan: Wan,
    /// A site's queue of what others send it.
    pub(crate) queues: BTreeMap<SiteId, Queue>,
    /// What operators want of a site's calls, until its gate says that it is so.
    pub(crate) wanted_steering: BTreeMap<SiteId, crate::operator::Wanted>,
    /// Calls that a fault may have lost, and of which nothing is promised from then on.
    pub(crate) unpromised: BTreeSet<usize>,
    /// Answered calls that had crossed when their site was lost.
    pub(crate) survivors: Vec<Survivor>,
    /// Marks that had gathered, and how long they took to cross.
    pub(crate) drained: Option<(u64, Duration)>,
    /// Batches that no engine could read.
    pub(crate) set_aside: u64,
    /// Where calls go that are steady for long, in some runs.
    pub(crate) database: Option<Database>,
    pub(crate) sizes: Sizes,
    pub(crate) triggers: Triggers,
    /// Slots that an operator wants moved, until they are.
    pub(crate) wanted_move: Option<SlotMove>,
    /// The last living complete member of a view may be killed.
    pub(crate) may_lose: bool,
    /// No datagram is lost or overtaken.
    pub(crate) fair_weather: bool,
    /// Nothing fails but the coordination store.
    pub(crate) only_store_fails: bool,
    /// All faults are over.
    pub(crate) healed_at: Option<Instant>,
    pub(crate) rng: Rng,
    pub(crate) lives: u64,
    pub(crate) diallings: u64,
    pub(crate) planted: Option<Planted>,
}

impl World {
    pub(crate) fn new(
        rng: &mut Rng,
        scenario: &Scenario,
        keep: bool,
        planted: Option<Planted>,
    ) -> Self {
        let now = BEGAN;
        let sizes = scenario.sizes;
        let engines = |site| sizes.engines_of(site).map(|place| sizes.edge_addr(place)).collect();
        let table: BTreeMap<_, _> = sizes.all_sites().map(|site| (site, engines(site))).collect();
        let network = Network::new(scenario.weather, rng.fork());
        let partitions = scenario.places.iter().enumerate();
        let mut world = Self {
            now,
            watch: Watch::default(),
            views: Views::default(),
            trace: Trace::new(keep),
            survey: Survey::default(),
            spilled_before: [0; 2],
            outside: Outside::new(now, table, network),
            agenda: Agenda::default(),
            engines: (0..sizes.all_engines()).map(|_| None).collect(),
            places: partitions.map(|(index, of)| StatePlace::new(index, *of)).collect(),
            links: Links::default(),
            stores: sizes
                .all_sites()
                .map(|site| (site, Coordination::new(site, rng.fork())))
                .collect(),
            homes: Homes::default(),
            wan: Wan::default(),
            queues: BTreeMap::new(),
            wanted_steering: BTreeMap::new(),
            unpromised: BTreeSet::new(),
            survivors: Vec::new(),
            drained: None,
            set_aside: 0,
            database: scenario.database.clone().map(Database::new),
            sizes,
            triggers: Triggers::default(),
            wanted_move: None,
            may_lose: scenario.may_lose,
            fair_weather: scenario.weather.is_fair(),
            only_store_fails: scenario.only_store_fails,
            healed_at: None,
            rng: rng.fork(),
            lives: 0,
            diallings: 0,
            planted,
        };
        for site in sizes.all_sites() {
            world.queues.insert(site, Queue::new(sizes.queue_batches_max, rng.fork()));
        }
        world.outside.drain_balancer(now, &mut world.agenda);
        world.outside.add_calls(&scenario.calls);
        for (index, (at, _)) in scenario.steps.iter().enumerate() {
            world.agenda.add(*at, Event::Step(index));
        }
        for place in 0..world.places.len() {
            let at = now + world.rng.between_us(0, 50_000);
            world.agenda.add(at, Event::Start(Node::State(place)));
        }
        for engine in 0..world.engines.len() {
            world.start_engine(engine);
        }
        world.agenda.add(now, Event::Tick);
        world
    }

    /// Takes the next event, if it comes at or before `until`.
    pub(crate) fn advance(&mut self, until: Instant) -> Advance {
        let Some((at, next)) = self.agenda.next(until) else {
            self.now = until;
            return Advance::Over;
        };
        self.now = self.now.max(at);
        match next {
            Next::Event(Event::Step(step)) => return Advance::Step(step),
            Next::Event(event) => self.happen(event),
            Next::Wake(sleeper) => self.wake(sleeper),
        }
        Advance::Went
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Datagram(datagram) => self.deliver(datagram),
            Event::Message { link, end, message } => self.receive(link, end, message),
            Event::Dial { node, name, dialling } => self.dial(node, name, dialling),
            Event::StoreAsk { place, life, replica, ask } => {
                self.store_asked(place, life, replica, ask);
            }
            Event::StoreLate { site, ask } => {
                let wrote = self.store_mut(site).carry_out(ask).1;
                self.tell_written(site, wrote);
            }
            Event::StoreMessages { place, life, replica, messages } => {
                self.store_answers(place, life, replica, messages);
            }
            Event::DatabaseAsk { place, process, ask } => self.database_asked(place, process, ask),
            Event::DatabaseMessage { place, process, message } => {
                self.database_answers(place, process, message);
            }
            Event::DatabaseBack { place } => self.database_back(place),
            Event::WanHeal { from, to, cut } => self.heal_wan(from, to, Some(cut)),
            Event::Queue { place, process, opening, work } => {
                self.order_arrives(place, process, opening, work);
            }
            Event::QueueAnswer { place, process, opening, told } => {
                self.queue_answers(place, process, opening, told);
            }
            Event::Resume { node, life } => self.resumed(node, life),
            Event::Tick => self.tick(),
            Event::Step(_) => {}
            Event::Start(Node::Engine(place)) => self.start_engine(place),
            Event::Start(Node::State(place)) => self.start_state(place),
            Event::Heal { from, to, cut } => self.heal_way(from, to, cut),
            Event::SpeedUp { from, to } => self.links.speed_up(from, to),
        }
    }

    fn wake(&mut self, sleeper: Sleeper) {
        let node = match sleeper {
            Sleeper::Outside(outsider) => {
                return self.outside.wake(self.now, &mut self.agenda, outsider);
            }
            Sleeper::Process(node) => node,
        };
        match self.seen().paused_until(node) {
            Some(until) => self.agenda.wake_at(sleeper, until),
            None => self.give(node, Input::Wake),
        }
    }

    pub(crate) fn process(&self, node: Node) -> Option<&Process> {
        match node {
            Node::Engine(place) => self.engines.get(place)?.as_ref(),
            Node::State(place) => self.places.get(place)?.process.as_ref(),
        }
    }

    pub(crate) fn process_mut(&mut self, node: Node) -> Option<&mut Process> {
        match node {
            Node::Engine(place) => self.engines.get_mut(place)?.as_mut(),
            Node::State(place) => self.places.get_mut(place)?.process.as_mut(),
        }
    }

    // ---- datagrams -------------------------------------------------------------------------

    fn deliver(&mut self, datagram: Datagram) {
        let mut places = 0..self.engines.len();
        let place = places.find(|place| self.sizes.edge_addr(*place) == datagram.to);
        let Some(place) = place else {
            let (agenda, trace) = (&mut self.agenda, &mut self.trace);
            return self.outside.deliver(self.now, agenda, trace, datagram);
        };
        match self.seen().paused_until(Node::Engine(place)) {
            Some(until) => self.agenda.add(until, Event::Datagram(datagram)),
            None => self.give(
                Node::Engine(place),
                Input::Edge { from: datagram.from, bytes: datagram.bytes },
            ),
        }
    }

    pub(crate) fn with_agent(&mut self, addr: SocketAddr, act: impl FnOnce(&mut Agent, Instant)) {
        let now = self.now;
        self.outside.with_agent(now, &mut self.agenda, addr, |agent| act(agent, now));
    }

    // ---- the coordination store ------------------------------------------------------------

    pub(crate) fn ask_store(&mut self, place: usize, life: u64, replica: ReplicaId, ask: StoreAsk) {
        let at = self.now + self.rng.between_us(STORE_WAY.0, STORE_WAY.1);
        self.agenda.add(at, Event::StoreAsk { place, life, replica, ask });
    }

    fn store_asked(&mut self, place: usize, life: u64, replica: ReplicaId, ask: StoreAsk) {
        let (now, site) = (self.now, self.places[place].site);
        let fate = self.store_mut(site).fate(now, place, &ask);
        if fate != Fate::Answered {
            self.trace
                .note(self.now, format_args!("the store does not answer {replica}: {fate:?}"));
        }
        let (messages, wrote, after) = match fate {
            Fate::Answered => {
                let (messages, wrote) = self.store_mut(site).carry_out(ask);
                (messages, wrote, self.rng.between_us(STORE_WAY.0, STORE_WAY.1))
            }
            Fate::Refused => {
                let away = replica::StoreMessage::Away { may_have_happened: false };
                (vec![away], false, Duration::from_millis(1))
            }
            Fate::Unanswered(happens) => {
                let mut wrote = false;
                match happens {
                    Some(Duration::ZERO) => wrote = self.store_mut(site).carry_out(ask).1,
                    Some(after) => {
                        self.agenda.add(self.now + after, Event::StoreLate { site, ask });
                    }
                    None => {}
                }
                (vec![replica::StoreMessage::Away { may_have_happened: true }], wrote, PATIENCE)
            }
        };
        self.tell_written(site, wrote);
        self.agenda.add(self.now + after, Event::StoreMessages { place, life, replica, messages });
    }

    /// Everybody watches the map; the news come late to some.
    fn tell_written(&mut self, site: SiteId, wrote: bool) {
        if !wrote {
            return;
        }
        self.note_views(site);
        for place in 0..self.places.len() {
            if self.places[place].site != site {
                continue;
            }
            let Some(process) = &self.places[place].process else { continue };
            let (life, replica) = (process.life, process.replica().id());
            let is_late = self.rng.chance(self.sizes.late_news);
            let longest = if is_late { 3_000_000 } else { 15_000 };
            let mut from = self.now;
            if let Some(back) = self.seen().store(site).away_until(self.now, place) {
                from = back;
            }
            let stream = u64::try_from(place).unwrap_or(u64::MAX);
            let way = (300, longest);
            let at = self.outside.network.stream(u64::MAX, u64::MAX - stream, from, way);
            let messages = vec![self.seen().store(site).told(false)];
            self.agenda.add(at, Event::StoreMessages { place, life, replica, messages });
        }
    }

    fn store_answers(
        &mut self,
        place: usize,
        life: u64,
        replica: ReplicaId,
        messages: Vec<replica::StoreMessage>,
    ) {
        if let Some(at) = self.seen().paused_until(Node::State(place)) {
            return self.agenda.add(at, Event::StoreMessages { place, life, replica, messages });
        }
        for message in messages {
            let process = self.places[place].process.as_ref();
            if process.is_none_or(|one| one.life != life || one.replica().id() != replica) {
                return;
            }
            self.give(Node::State(place), Input::Store(message));
        }
    }

    pub(crate) fn store_mut(&mut self, site: SiteId) -> &mut Coordination {
        self.stores.get_mut(&site).expect("every site has one from the start")
    }

    /// The clock of a process that starts now.
    pub(crate) fn new_clock(&mut self, node: Node) -> Clock {
        if self.sizes.sites == 1 {
            return Clock::WORLD;
        }
        // Drawn in any case: the dice fall alike with such clocks and without.
        let ahead = Duration::from_millis(self.rng.below(7_200_000));
        let ahead = if self.sizes.is_skewed { ahead } else { Duration::ZERO };
        let rate = if self.sizes.fast == Some(node) { 2 } else { 1 };
        Clock::new(self.now, ahead, rate)
    }
}

impl Seen<'_> {
    // ---- look-ups --------------------------------------------------------------------------

    pub(crate) fn paused_until(&self, node: Node) -> Option<Instant> {
        let run = self.process(node)?.run;
        run.is_paused(self.now).then_some(run.paused_until)
    }

    /// Whether an agent's call was lost with every complete member of its view, or may have been.
    pub(crate) fn is_exempt(&self, addr: SocketAddr) -> bool {
        if self.sizes.sites > 1 {
            return self.is_unpromised(addr);
        }
        match self.outside.key_of_call(addr) {
            Some(key) => self.views.is_lost(key),
            None => !self.views.lost.is_empty(),
        }
    }

    pub(crate) fn store(&self, site: SiteId) -> &Coordination {
        self.stores.get(&site).expect("every site has one from the start")
    }

    pub(crate) fn site_of(&self, node: Node) -> SiteId {
        match node {
            Node::Engine(place) => self.sizes.site_of_engine(place),
            Node::State(place) => self.places[place].site,
        }
    }

    pub(crate) fn place_of(&self, replica: ReplicaId) -> Option<usize> {
        self.places.iter().position(|place| {
            place.process.as_ref().is_some_and(|process| process.replica().id() == replica)
        })
    }
}

/// What [`World::advance`] did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Advance {
    /// One event happened.
    Went,
    /// The scenario's step of this number is due.
    Step(usize),
    /// Nothing more happens before the given instant.
    Over,
}
