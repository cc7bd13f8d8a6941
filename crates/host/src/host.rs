//! The host: takes inputs, and lets its cores work until none has a message for another one.

use std::net::SocketAddr;

use bytes::Bytes;
use engine::Engine;
use replica::Congestion;
use site_gate::GateInput;
use tier_protocol::frame::TierFrame;
use tier_protocol::{Record, dictionary};
use vocab::{CallKey, Instant, SiteId};

use crate::LOG;
use crate::config::{Config, EdgeConfig, SiteConfig};
use crate::edges::Edges;
use crate::engine_side::{EngineCore, EngineSide};
use crate::expiry::without_expired;
use crate::input_output::{Input, LinkEvent, LinkId, Output};
use crate::pending::{CoreInput, Pending};
use crate::planted::Planted;
use crate::tier::Tier;
use crate::transit;

/// The cores of one process, and what it knows of its links.
pub struct Host<E = Engine> {
    pub(crate) site: SiteConfig,
    start: u64,
    pub(crate) engine: Option<EngineSide<E>>,
    pub(crate) tier: Option<Tier>,
    pub(crate) pending: Pending,
    /// The moment of the last input or order, at which the cores work.
    pub(crate) now: Instant,
    pub(crate) planted: Option<Planted>,
    /// `None` until the first [`Input::Wake`]: a driver may still fail to start, and is not ready.
    was_serving: Option<bool>,
}

impl<E: EngineCore> Host<E> {
    /// A process that has just started. Its first outputs wait to be taken.
    #[must_use]
    pub fn new(now: Instant, config: Config<E>) -> Self {
        let Config { site, start, engine, tier } = config;
        let mut pending = Pending::default();
        let own_engine = engine.as_ref().map(|engine| engine.id);
        let mut tier = tier.map(|tier| Tier::new(now, &site, tier, own_engine, &mut pending));
        if let Some(tier) = &mut tier
            && own_engine.is_some()
        {
            tier.replica.note_congestion(Congestion::Clear);
        }
        if tier.is_some() {
            // Its first messages say when it wants to be woken; the queue's may come late.
            pending.for_gate(GateInput::Wake);
            for engine in
                engine.iter().flat_map(|it| (0..it.core.count()).map(|nth| it.id.nth(nth)))
            {
                let dictionary = dictionary::NEWEST;
                pending.for_replica(replica::Input::EngineUp { engine });
                pending.for_gate(GateInput::EngineUp { engine, dictionary });
            }
        }
        let engine =
            engine.map(|engine| EngineSide::new(now, &site, engine, tier.is_some(), &mut pending));
        Self { site, start, engine, tier, pending, now, planted: None, was_serving: None }
    }

    /// Switches a bug on, for the simulator's proof of itself.
    #[doc(hidden)]
    pub fn plant(&mut self, planted: Planted) {
        self.planted = Some(planted);
        self.engine.iter_mut().for_each(|side| side.planted = Some(planted));
    }

    /// For tests whose links never fall silent: the pings of an engine to its state tier would be
    /// nearly all the work of a long call.
    #[doc(hidden)]
    pub fn trust_links(&mut self) {
        if let Some(uplinks) = self.engine.as_mut().and_then(|side| side.uplinks.as_mut()) {
            uplinks.pinged_at = None;
        }
    }

    /// Takes one input. What it causes happens in [`Self::poll_output`].
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        self.note_time(now);
        let pending = &mut self.pending;
        match (input, &mut self.engine, &mut self.tier) {
            (Input::Engine(input), Some(side), _) => side.take(input, pending),
            (Input::Edge { from, bytes }, Some(_), _) => {
                let mut came = Vec::new();
                self.unframe(now, from, &bytes, |input| came.push(input));
                self.pass_routes_on();
                self.hold(now);
                self.follow_handover(now);
                came.into_iter().for_each(|input| self.handle_input(now, Input::Engine(input)));
            }
            (Input::Tier(LinkId::State(link), event), Some(side), _) => {
                side.take_link(now, link, event, pending);
            }
            (Input::Trunks(trunks), Some(side), _) => side.trunks.change(now, trunks, pending),
            (Input::TrunksGone(names), Some(side), _) => side.trunks.remove(&names),
            (Input::Drain, Some(side), _) => side.drain(pending),
            (Input::Tier(LinkId::Engine(link), event), _, Some(tier)) => {
                tier.take_accepted(now, link, event, pending);
            }
            (Input::Tier(LinkId::Peer(replica), event), _, Some(tier)) => {
                tier.take_peer_link(replica, event, pending);
            }
            (Input::Site(link, event), _, Some(tier)) => tier.sites.take(now, link, event, pending),
            (Input::Queue { opening, news }, _, Some(tier)) => {
                tier.take_queue(opening, news, pending);
            }
            (Input::Store(message), _, Some(_)) => {
                pending.for_replica(replica::Input::Store(message));
            }
            (Input::Database(message), _, Some(_)) => {
                pending.for_replica(replica::Input::Database(message));
            }
            (Input::Disk(message), _, Some(_)) => {
                pending.for_replica(replica::Input::Disk(without_expired(
                    now,
                    self.site.here,
                    message,
                )));
            }
            (Input::Reborn(replica), _, Some(tier)) => tier.begin_again(now, replica, pending),
            (Input::Measured(load), ..) => self.take_load(now, *load),
            (Input::Wake, ..) => self.wake(now),
            (
                Input::Tier(link, LinkEvent::Up { .. }) | Input::Site(link, LinkEvent::Up { .. }),
                ..,
            ) => {
                pending.say(Output::Close(link));
            }
            // The process has no core for the others.
            (
                Input::Engine(_)
                | Input::Edge { .. }
                | Input::Tier(..)
                | Input::Site(..)
                | Input::Queue { .. }
                | Input::Store(_)
                | Input::Database(_)
                | Input::Disk(_)
                | Input::Reborn(_)
                | Input::Trunks(_)
                | Input::TrunksGone(_)
                | Input::Drain,
                ..,
            ) => {}
        }
    }

    /// As [`Input::Edge`], for a driver that lets messages wait before the engine gets them: `take`
    /// is given what is to come back as [`Input::Engine`]. An [`Input::Wake`] has to follow.
    pub fn unframe(
        &mut self,
        now: Instant,
        from: SocketAddr,
        bytes: &Bytes,
        take: impl FnMut(engine::Input),
    ) {
        self.note_time(now);
        if let Some(side) = &mut self.engine {
            side.unframe(now, from, bytes, take, &mut self.pending);
        }
    }

    fn wake(&mut self, now: Instant) {
        self.was_serving.get_or_insert(false);
        if let Some(side) = &mut self.engine {
            side.wake(now, &mut self.pending);
        }
        self.pass_routes_on();
        self.hold(now);
        self.follow_handover(now);
        if let Some(tier) = &mut self.tier {
            tier.wake(now, &mut self.pending);
        }
    }

    /// Pings name the homes whose calls a balancer routes here. Every replica is told.
    fn pass_routes_on(&mut self) {
        let Some(side) = self.engine.as_mut().filter(|side| !side.routed.is_empty()) else {
            return;
        };
        let homes: Vec<SiteId> = std::mem::take(&mut side.routed).into_iter().collect();
        if let Some(tier) = &self.tier {
            tier.take_routed(side.id, homes, &mut self.pending);
        } else if let Some(uplinks) = &side.uplinks {
            uplinks.tell_all(&TierFrame::Routed { homes }, &mut self.pending);
        }
    }

    /// The next output; [`Output::WakeAt`] ends the drain.
    pub fn poll_output(&mut self) -> Output {
        self.poll_output_seen(|_| {})
    }

    /// The same for a driver that checks the cores: `see` is shown each input before its core is.
    pub fn poll_output_seen(&mut self, mut see: impl FnMut(&CoreInput)) -> Output {
        let (now, pending) = (self.now, &mut self.pending);
        loop {
            if let Some(mut output) = pending.outputs.pop_front() {
                match &mut output {
                    Output::Tier(_, frame) => transit::stamp(now, frame),
                    Output::Site(_, message) => transit::stamp_for_site(now, message),
                    _ => {}
                }
                return output;
            }
            if let Some(side) = self.engine.as_mut().filter(|side| side.is_busy) {
                match side.poll(now, pending) {
                    Some(output) => return output,
                    None => continue,
                }
            }
            let Some(message) = pending.messages.front() else { break };
            see(message);
            // A message is matched as it leaves the ring, because each move copies all its bytes.
            match pending.messages.pop_front() {
                Some(CoreInput::Engine(input)) if let Some(side) = &mut self.engine => {
                    side.run(now, 0, input, pending)
                }
                Some(CoreInput::Pooled(nth, input)) if let Some(side) = &mut self.engine => {
                    side.run(now, nth, input, pending)
                }
                Some(CoreInput::Replica(input)) if let Some(tier) = &mut self.tier => {
                    tier.run_replica(now, input, pending);
                }
                Some(CoreInput::Gate(input)) if let Some(tier) = &mut self.tier => {
                    tier.run_gate(now, input, pending);
                }
                Some(_) | None => {}
            }
        }
        // The rings begin at their start again, which is still in the processor's cache.
        pending.messages.clear();
        pending.outputs.clear();
        self.tell_serving();
        Output::WakeAt(self.wake_at())
    }

    /// What the last [`Output::WakeAt`] said.
    #[must_use]
    pub fn wake_at(&self) -> Instant {
        let engine = self.engine.as_ref().map_or(Instant::NEVER, EngineSide::wake_at);
        engine.min(self.tier.as_ref().map_or(Instant::NEVER, Tier::wake_at))
    }

    /// Whether [`Self::poll_output`] has work: after an input, or after an order.
    #[must_use]
    pub fn has_work(&self) -> bool {
        !self.pending.messages.is_empty() || !self.pending.outputs.is_empty()
    }

    /// Whether the gate said that this site serves, and an engine's tier can be reached.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        match (&self.engine, &self.tier) {
            (Some(side), _) => side.is_serving,
            (None, Some(tier)) => tier.is_serving(),
            (None, None) => false,
        }
    }

    /// Says `ready` whenever this process begins to serve.
    fn tell_serving(&mut self) {
        let Some(was_serving) = self.was_serving else { return };
        let is_serving = self.is_serving();
        if is_serving && !was_serving {
            let role = match (&self.engine, &self.tier) {
                (Some(_), Some(_)) => "all",
                (Some(_), None) => "engine",
                (None, _) => "state",
            };
            tracing::info!(target: LOG, site = self.site.here.0, role, start = self.start, "ready");
        }
        self.was_serving = Some(is_serving);
    }

    /// Messages that left through another site, and messages that were sent for another one.
    #[must_use]
    pub fn detour_counters(&self) -> [(&'static str, u64); 2] {
        let [out, for_others] = self.engine.as_ref().map_or([0; 2], |side| side.detoured);
        [("sent_through_peer", out), ("sent_for_peer", for_others)]
    }

    /// In which calls the engine may act at this moment; `None` if it needs no vote for that.
    #[must_use]
    pub fn voted_leases(&self, now: Instant) -> Option<engine::Leases> {
        self.engine.as_ref()?.lease.voted(now)
    }

    /// Whether the engine reaches a replica.
    #[must_use]
    pub fn is_tier_up(&self) -> bool {
        let uplinks = self.engine.as_ref().and_then(|side| side.uplinks.as_ref());
        self.tier.is_some() || uplinks.is_some_and(|uplinks| uplinks.any_up())
    }

    /// The engine.
    #[must_use]
    pub fn engine(&self) -> Option<&E> {
        self.engine.as_ref().map(|side| &side.core)
    }

    /// The engine, for what is no input.
    pub fn engine_mut(&mut self) -> Option<&mut E> {
        self.engine.as_mut().map(|side| &mut side.core)
    }

    /// How the trunk of this name stands.
    #[must_use]
    pub fn trunk(&self, now: Instant, name: &str) -> Option<admin_api::TrunkStatus> {
        self.engine.as_ref()?.trunks.status(now, name)
    }

    /// The names of the trunks that should be registered, and are not.
    pub fn unregistered_trunks(&self) -> impl Iterator<Item = &str> {
        self.engine.iter().flat_map(|side| side.trunks.unregistered())
    }

    /// Takes the addresses of the same sites and balancers, of which some may have changed.
    pub fn readdress(&mut self, site: &SiteConfig, edge: Option<EdgeConfig>) {
        self.site.peers.clone_from(&site.peers);
        if let Some(tier) = &mut self.tier {
            tier.sites.readdress(site, &mut self.pending);
        }
        let edges = self.engine.as_mut().and_then(|side| side.edges.as_mut());
        if let Some((edges, edge)) = edges.zip(edge) {
            edges.readdress(edge);
        }
    }

    /// The balancers in front of the engine.
    #[must_use]
    pub fn edges(&self) -> Option<&Edges> {
        self.engine.as_ref()?.edges.as_ref()
    }

    /// What the edges advise, if that has changed. The driver asks in each turn, and passes it on
    /// to [`Relays::advise`](crate::relays::Relays::advise).
    pub fn relay_advice(&mut self, now: Instant) -> Option<balancer::fitness::Advice> {
        self.engine.as_mut()?.edges.as_mut()?.changed_advice(now)
    }

    /// Takes [`Relays::is_stranded`](crate::relays::Relays::is_stranded), which the pongs pass on.
    pub fn note_relays(&mut self, is_stranded: bool) {
        if let Some(side) = &mut self.engine {
            side.lacks_relay = is_stranded;
        }
    }

    /// Takes what waits in this process, to which the moving of records yields. The driver says it
    /// before each turn. It counts only where the engine and the replica share the process.
    pub fn note_congestion(&mut self, congestion: Congestion) {
        if self.engine.is_some()
            && let Some(tier) = &mut self.tier
            && tier.replica.note_congestion(congestion)
        {
            self.pending.for_replica(replica::Input::Wake);
        }
    }

    /// Takes what [`engine::Flood`] wants dropped, which the pongs pass on to the edges.
    pub fn note_shedding(&mut self, shedding: Option<balancer::Shedding>) {
        if let Some(side) = &mut self.engine {
            side.shedding = shedding;
        }
    }

    /// Replica and gate.
    #[must_use]
    pub fn tier(&self) -> Option<&Tier> {
        self.tier.as_ref()
    }

    /// Whether the CDRs and events of this process may wait for a shared sync, because the backup
    /// site holds them too. An engine without the site's only replica cannot know that.
    #[must_use]
    pub fn may_share_syncs(&self) -> bool {
        self.tier.as_ref().is_some_and(|tier| tier.replica.is_protected())
    }

    /// Replica and gate, for what is no input.
    pub fn tier_mut(&mut self) -> Option<&mut Tier> {
        self.tier.as_mut()
    }

    /// Reads one record, without its lock.
    pub fn record(&mut self, now: Instant, key: CallKey) -> Option<Record> {
        self.tier.as_mut()?.record(now, key, &mut self.pending)
    }
}

#[cfg(test)]
mod tests;
