//! A site of one state process and its engines, each a [`Host`] as in production.
//!
//! Their links lose nothing and take no time. [`Hosts::poll_output`] gives the caller what leaves a
//! process, and [`Hosts::carry`] brings it to the process that it is for.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;

use engine::Engine;
use host::{
    EngineConfig, EngineCore, Host, Input, LinkEvent, LinkId, QueueNews, QueueOrder, SiteConfig,
    TierConfig,
};
use replica::Replica;
use site_gate::QueuedBatch;
use tier_protocol::SiteMessage;
use tier_protocol::frame::TierFrame;
use vocab::{EngineId, Instant, SiteId};

/// Every link is dialled to this address, which nobody looks at.
const SOMEWHERE: SocketAddr = crate::ALICE;
/// The only link of an engine.
const UPLINK: LinkId = LinkId::State(1);

/// What leaves a process.
#[derive(Debug)]
pub enum Said {
    /// By an engine, for the world outside.
    Outside(EngineId, engine::Output),
    /// By an engine, for the state process.
    ToState(EngineId, TierFrame),
    /// By the state process, for an engine.
    ToEngine(EngineId, TierFrame),
    /// By the state process, for another site.
    ToSite(SiteId, SiteMessage),
}

/// The processes of one site.
pub struct Hosts<E = Engine> {
    /// The present, which the caller sets.
    pub now: Instant,
    /// The durable queue of what other sites send, by row.
    pub queue: BTreeMap<u64, QueuedBatch>,
    site: SiteConfig,
    state: Host,
    engines: BTreeMap<EngineId, Host<E>>,
    /// The state process works at once, and what it says waits here.
    said: VecDeque<Said>,
}

impl<E: EngineCore> Hosts<E> {
    /// A site without engines, whose gate has read what is on the queue.
    #[must_use]
    pub fn new(now: Instant, tier: TierConfig, queue: BTreeMap<u64, QueuedBatch>) -> Self {
        let peers = tier.gate.peers.iter().map(|site| (*site, vec![SOMEWHERE])).collect();
        let site = SiteConfig { here: tier.gate.here, peers, backup_to: tier.replica.backup_to };
        let (start, tier) = (tier.gate.start, Some(tier));
        let state = Host::new(now, host::Config { site: site.clone(), start, engine: None, tier });
        let mut hosts =
            Self { now, queue, site, state, engines: BTreeMap::new(), said: VecDeque::new() };
        hosts.give_state(Input::Wake);
        hosts
    }

    /// The only replica of the only partition.
    ///
    /// # Panics
    /// Never: the state process has a tier.
    #[must_use]
    pub fn replica(&self) -> &Replica {
        &self.state.tier().expect("it was made with one").replica
    }

    /// Does something to the state process that is no input, such as an operator's order.
    pub fn with_state<T>(&mut self, act: impl FnOnce(&mut Host, Instant) -> T) -> T {
        let done = act(&mut self.state, self.now);
        self.give_state(Input::Wake);
        done
    }

    /// The engines that live.
    pub fn engines(&self) -> impl Iterator<Item = (EngineId, &E)> {
        self.engines.iter().filter_map(|(id, host)| Some((*id, host.engine()?)))
    }

    /// An engine, if it lives.
    pub fn engine_mut(&mut self, id: EngineId) -> Option<&mut E> {
        self.engines.get_mut(&id)?.engine_mut()
    }

    /// An engine's process starts, and is linked to the state process.
    pub fn add_engine(&mut self, id: EngineId, core: E) {
        let connect = vec![SOMEWHERE];
        let engine = Some(EngineConfig { core, id, name: String::new(), connect, edge: None });
        let config = host::Config { site: self.site.clone(), start: 0, engine, tier: None };
        self.engines.entry(id).or_insert(Host::new(self.now, config)).trust_links();
        self.give_state(Input::Tier(LinkId::Engine(id.0), LinkEvent::Up { named: None }));
        self.give_engine(id, Input::Tier(UPLINK, LinkEvent::Up { named: None }));
    }

    /// An engine dies: the state process notices its broken link.
    pub fn kill_engine(&mut self, id: EngineId) {
        self.engines.remove(&id);
        self.give_state(Input::Tier(LinkId::Engine(id.0), LinkEvent::Down));
    }

    /// Gives an input to an engine, if it lives.
    pub fn to_engine(&mut self, id: EngineId, input: engine::Input) {
        self.give_engine(id, Input::Engine(input));
    }

    /// The links to and from another site stand.
    pub fn link(&mut self, site: SiteId) {
        for link in links_of(site) {
            self.give_state(Input::Site(link, LinkEvent::Up { named: None }));
        }
    }

    /// The links to and from another site break.
    pub fn cut(&mut self, site: SiteId) {
        for link in links_of(site) {
            self.give_state(Input::Site(link, LinkEvent::Down));
        }
    }

    /// A message of another site arrives.
    pub fn hear(&mut self, site: SiteId, message: SiteMessage) {
        let [from, _] = links_of(site);
        self.give_state(Input::Site(from, LinkEvent::Frame(message)));
    }

    fn give_engine(&mut self, id: EngineId, input: Input) {
        if let Some(host) = self.engines.get_mut(&id) {
            host.handle_input(self.now, input);
        }
    }

    fn give_state(&mut self, input: Input) {
        self.state.handle_input(self.now, input);
        loop {
            match self.state.poll_output() {
                host::Output::Tier(LinkId::Engine(id), frame) => {
                    self.said.push_back(Said::ToEngine(EngineId(id), frame));
                }
                host::Output::Site(LinkId::ToSite(site, _), message) => {
                    self.said.push_back(Said::ToSite(site, message));
                }
                host::Output::Queue(order) => self.obey(order),
                host::Output::Dial(..) => {}
                host::Output::WakeAt(_) => return,
                other => panic!("a state process that is alone said {other:?}"),
            }
        }
    }

    fn obey(&mut self, order: QueueOrder) {
        let news = match order {
            QueueOrder::Open { .. } => QueueNews::Loaded(self.queue.values().cloned().collect()),
            QueueOrder::Append(batch) => {
                let row = batch.row;
                self.queue.insert(row, batch);
                QueueNews::Appended(row)
            }
            QueueOrder::Remove(row) => return drop(self.queue.remove(&row)),
            QueueOrder::SetAside(_) | QueueOrder::Close => panic!("a lone gate said {order:?}"),
        };
        self.state.handle_input(self.now, Input::Queue { opening: 1, news });
    }

    /// The next thing that leaves a process; `None` when all of them are at rest. An engine says
    /// all that it has before the state process is heard.
    ///
    /// # Panics
    /// When an engine gives up its link.
    pub fn poll_output(&mut self) -> Option<Said> {
        for (id, host) in &mut self.engines {
            loop {
                match host.poll_output() {
                    host::Output::Engine(output) => return Some(Said::Outside(*id, output)),
                    host::Output::Tier(_, frame) => return Some(Said::ToState(*id, frame)),
                    host::Output::Dial(..) => {}
                    host::Output::WakeAt(_) => break,
                    other => panic!("an engine whose link is perfect said {other:?}"),
                }
            }
        }
        self.said.pop_front()
    }

    /// Brings a frame to the process that it is for. What is for nobody at this site is dropped:
    /// the caller has seen it.
    pub fn carry(&mut self, said: Said) {
        match said {
            Said::ToState(id, frame) => {
                self.give_state(Input::Tier(LinkId::Engine(id.0), LinkEvent::Frame(frame)));
            }
            Said::ToEngine(id, frame) => {
                self.give_engine(id, Input::Tier(UPLINK, LinkEvent::Frame(frame)));
            }
            Said::Outside(..) | Said::ToSite(..) => {}
        }
    }

    /// Carries frames until all processes are at rest, for a caller who need not see them.
    pub fn settle(&mut self) {
        while let Some(said) = self.poll_output() {
            self.carry(said);
        }
    }

    /// When a core wants to be woken next.
    #[must_use]
    pub fn wake_at(&self) -> Instant {
        self.engines.values().map(Host::wake_at).fold(self.state.wake_at(), Instant::min)
    }

    /// Wakes every core that is due.
    pub fn wake(&mut self) {
        self.engines.values_mut().for_each(|host| host.handle_input(self.now, Input::Wake));
        self.give_state(Input::Wake);
    }
}

/// The link on which a site speaks to this one, and the one on which it hears.
fn links_of(site: SiteId) -> [LinkId; 2] {
    [LinkId::FromSite(site.0.into()), LinkId::ToSite(site, 0)]
}
