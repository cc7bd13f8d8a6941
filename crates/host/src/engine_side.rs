//! The engine of a process: where its commands go, which gate it believes, and whether it serves.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use call::{Heard, NoticeKind};
use engine::Engine;
use site_gate::GateInput;
use tier_protocol::frame::TierFrame;
use tier_protocol::{Condition, Doubt, Fenced, GateMessage, Reply, SiteState};
use vocab::{EngineId, Instant, Peer, SiteId};

use crate::LOG;
use crate::config::{EngineConfig, SiteConfig};
use crate::doubt::HomeDoubt;
use crate::edges::Edges;
use crate::handover::Handover;
use crate::input_output::{LinkEvent, Output};
use crate::leasing::Lease;
use crate::pause::Hold;
use crate::pending::Pending;
use crate::planted::Planted;
use crate::transit;
use crate::trunks::Trunks;
use crate::uplinks::{News, Uplinks};

/// A site that runs has dialled one that starts, and has greeted it, within this time.
pub(crate) const GREETED_WITHIN: Duration = Duration::from_millis(1_500);

/// What a host takes for an engine: the real one, one on a thread of its own, or one that a test
/// plays.
pub trait EngineCore {
    /// Takes one input.
    fn handle_input(&mut self, now: Instant, input: engine::Input);
    /// The next output; `WakeAt` ends the drain.
    fn poll_output(&mut self) -> engine::Output;
    /// Whether a thread has left outputs, which [`engine::Input::Wake`] fetches.
    fn has_outputs(&self) -> bool {
        false
    }
    /// How many engines it stands for. Only a process with its own tier may have several.
    fn count(&self) -> usize {
        1
    }
    /// Takes a message of the replica or the gate for one of those engines.
    fn handle_at(&mut self, _nth: usize, now: Instant, input: engine::Input) {
        self.handle_input(now, input);
    }
    /// Which of them gave the last output.
    fn speaker(&self) -> usize {
        0
    }
}

impl EngineCore for Engine {
    fn handle_input(&mut self, now: Instant, input: engine::Input) {
        Self::handle_input(self, now, input);
    }

    fn poll_output(&mut self) -> engine::Output {
        Self::poll_output(self)
    }
}

/// An engine of this process.
pub(crate) struct EngineSide<E> {
    pub(crate) core: E,
    pub(crate) id: EngineId,
    /// The links to the state tier, where that is other processes.
    pub(crate) uplinks: Option<Uplinks>,
    pub(crate) edges: Option<Edges>,
    /// The gate said that this site serves, and the tier can be reached.
    pub(crate) is_serving: bool,
    pub(crate) is_draining: bool,
    /// The engine reaches no relay that works, although there is one.
    pub(crate) lacks_relay: bool,
    /// The new calls that the edges are to drop.
    pub(crate) shedding: Option<balancer::Shedding>,
    /// It had an input, and not all of its outputs are taken.
    pub(crate) is_busy: bool,
    /// The other sites of the configuration.
    configured: Vec<SiteId>,
    /// Other sites that are configured or were heard of, and whether the gate hears them now.
    pub(crate) peers: Vec<(SiteId, bool)>,
    /// Those that are heard, and do not serve yet.
    pub(crate) returning: Vec<SiteId>,
    /// Homes that pings have named, of which the replicas have yet to hear.
    pub(crate) routed: BTreeSet<SiteId>,
    pub(crate) trunks: Trunks,
    /// The same of silent sites that a balancer hears, and of fences.
    pub(crate) verdicts: (Vec<SiteId>, Vec<Fenced>),
    pub(crate) here: SiteId,
    pub(crate) backup_to: Option<SiteId>,
    /// What the gate last said; `None` until it has spoken.
    pub(crate) condition: Option<Box<Condition>>,
    pub(crate) is_refilling: bool,
    pub(crate) hold: Hold,
    pub(crate) handover: Handover,
    pub(crate) doubt: HomeDoubt,
    pub(crate) lease: Lease,
    /// Messages that left through another site, and that were sent for another one.
    pub(crate) detoured: [u64; 2],
    pub(crate) planted: Option<Planted>,
    /// Until then a process that has just started waits for the other sites, so that sites which
    /// start together do not all register a trunk. [`Instant::NEVER`] when the wait is over.
    pub(crate) greeted_by: Instant,
    wake_at: Instant,
}

impl<E> EngineSide<E> {
    pub(crate) fn does_gate_hear_backup(&self) -> bool {
        self.backup_to.is_some_and(|site| self.peers.contains(&(site, true)))
    }

    /// Whether what the gate last said still holds.
    pub(crate) fn is_gate_heard(&mut self, now: Instant) -> bool {
        self.uplinks.as_mut().is_none_or(|uplinks| uplinks.hears_gate(now))
    }

    /// An engine of a large site clears the record of the other site's absence only while the gate
    /// hears that site. So the record is valid while the gate reports that site as silent.
    fn review_siblings(&mut self, now: Instant) {
        if self.uplinks.is_some() {
            let may_clear_record = self.does_gate_hear_backup() || !self.is_gate_heard(now);
            self.lease.note_siblings(now, may_clear_record);
        }
    }
}

impl<E: EngineCore> EngineSide<E> {
    pub(crate) fn new(
        now: Instant,
        site: &SiteConfig,
        EngineConfig { core, id, name, connect, edge }: EngineConfig<E>,
        has_tier: bool,
        pending: &mut Pending,
    ) -> Self {
        let is_of_deployment = edge.as_ref().is_some_and(|edge| edge.near.is_some());
        Self {
            core,
            id,
            lease: Lease::new(is_of_deployment && site.backup_to.is_some()),
            uplinks: (!has_tier).then(|| Uplinks::new(now, id, name, &connect, pending)),
            edges: edge.map(|edge| Edges::new(now, edge)),
            is_serving: false,
            is_draining: false,
            lacks_relay: false,
            shedding: None,
            is_busy: false,
            configured: site.peers.keys().copied().collect(),
            peers: Vec::new(),
            returning: Vec::new(),
            routed: BTreeSet::new(),
            trunks: Trunks::default(),
            verdicts: Default::default(),
            here: site.here,
            backup_to: site.backup_to,
            condition: None,
            is_refilling: false,
            hold: Hold::default(),
            handover: Handover::default(),
            doubt: HomeDoubt::default(),
            detoured: [0; 2],
            planted: None,
            greeted_by: now + GREETED_WITHIN,
            // An engine watches its next hops before it has had any input.
            wake_at: now,
        }
    }

    /// Takes what the driver has for the engine.
    pub(crate) fn take(&mut self, input: engine::Input, pending: &mut Pending) {
        let Some(input) = self.hold.admit(input) else { return };
        match input {
            // An engine that has not heard the gate would not ask the other sites for the call,
            // and a fenced one may have an old copy of it.
            engine::Input::Told(told) if !self.is_serving || self.hold.refuses_events() => {
                let heard = engine::Output::Heard { ticket: told.ticket, heard: Heard::NotNow };
                pending.say(Output::Engine(heard));
            }
            engine::Input::Changed(config) => {
                if let Some(edges) = &mut self.edges {
                    edges.secret.clone_from(&config.setting.secret);
                }
                pending.for_engine(engine::Input::Changed(config));
            }
            input => pending.for_engine(input),
        }
    }

    pub(crate) fn drain(&mut self, pending: &mut Pending) {
        self.is_draining = true;
        if self.edges.is_none() {
            pending.for_engine(engine::Input::Drain(true));
        }
    }

    /// An inquiry about a trunk may make it register, which is as good as a deadline.
    fn may_inquire(&self) -> bool {
        // A site that is cut off would take the record from one that can still reach the carrier.
        self.is_serving
            && !self.doubt.is_cut_off()
            && !self.hold.is_active()
            && self.greeted_by == Instant::NEVER
    }

    pub(crate) fn wake_at(&self) -> Instant {
        let own =
            self.wake_at.min(self.trunks.wake_at(self.may_inquire())).min(self.hold.wake_at());
        own.min(self.greeted_by).min(self.uplinks.as_ref().map_or(Instant::NEVER, Uplinks::wake_at))
    }

    pub(crate) fn wake(&mut self, now: Instant, pending: &mut Pending) {
        let silent = self.uplinks.as_mut().map(|uplinks| uplinks.ping(now, pending));
        silent.into_iter().flatten().for_each(|news| self.take_news(news, pending));
        self.review_siblings(now);
        if self.wake_at <= now || self.core.has_outputs() {
            pending.for_engine(engine::Input::Wake);
        }
        if self.greeted_by <= now {
            self.greeted_by = Instant::NEVER;
        }
        self.trunks.wake(now, self.may_inquire(), pending);
    }

    pub(crate) fn run(
        &mut self,
        now: Instant,
        nth: usize,
        mut input: engine::Input,
        pending: &mut Pending,
    ) {
        // No ping will ever route a dead home to an engine without balancers. So an event that a
        // program posts here must wake its call, as a SIP message does.
        if let engine::Input::Reply { reply: Reply::Granted { doubt: Some(doubt), .. }, .. } =
            &mut input
            && self.edges.is_none()
        {
            *doubt = Doubt::SeemsDead;
        }
        match &input {
            engine::Input::Gate(GateMessage::Sites {
                here,
                alive,
                is_refilling,
                condition,
                ..
            }) => {
                self.is_serving = *here == SiteState::Serving;
                if let Some(old) = &self.condition
                    && let Some(new) = condition
                    && new.takeovers_commanded > old.takeovers_commanded
                {
                    self.lease.take_over(now);
                }
                (self.is_refilling, self.condition) = (*is_refilling, condition.clone());
                self.note_alive(alive);
                self.review_siblings(now);
                self.renew_doubt(now, pending);
                if self.awaits_merge(now) {
                    self.hold.begin(now);
                }
            }
            engine::Input::Gate(GateMessage::Forwarded { from, message })
                if self.send_for(now, *from, message, pending) =>
            {
                return;
            }
            // A message may follow a call that is being handed back, and would find the old state.
            // An event may have been repeated at the other site, and been overtaken since.
            engine::Input::Gate(GateMessage::Forwarded { message, .. })
                if self.hold.is_stale()
                    && matches!(
                        message.telling.as_deref(),
                        None | Some(tier_protocol::Telling::Told { .. })
                    ) =>
            {
                return self.hold.keep_forwarded(input, pending);
            }
            _ => {}
        }
        if let Some(leases) = self.lease.change(now) {
            self.core.handle_input(now, engine::Input::Leases(leases));
        }
        match nth {
            0 => self.core.handle_input(now, input),
            _ => self.core.handle_at(nth, now, input),
        }
        self.is_busy = true;
    }

    /// A site of which nothing was ever heard, and that is no peer, is not told of: silence would
    /// be taken for its death.
    fn note_alive(&mut self, alive: &[(SiteId, SiteState)]) {
        self.returning = alive
            .iter()
            .filter(|(_, state)| *state == SiteState::Returning)
            .map(|(site, _)| *site)
            .collect();
        let heard = alive.iter().map(|(site, _)| *site);
        for site in self.configured.iter().copied().chain(heard.clone()) {
            if self.peers.iter().all(|(known, _)| *known != site) {
                self.peers.push((site, false));
            }
        }
        for (site, is_heard) in &mut self.peers {
            *is_heard = heard.clone().any(|heard| heard == *site);
        }
        if self.peers.iter().all(|(_, is_heard)| *is_heard) {
            self.greeted_by = Instant::NEVER;
        }
    }

    /// Takes one output of the engine; gives what the driver is to do about it.
    pub(crate) fn poll(&mut self, now: Instant, pending: &mut Pending) -> Option<Output> {
        let edge = |(to, bytes): (SocketAddr, Bytes)| Output::Edge { to, bytes };
        let output = self.core.poll_output();
        let engine = self.id.nth(self.core.speaker());
        match output {
            engine::Output::Command { to, partition, command } => match &self.uplinks {
                Some(uplinks) => {
                    let mut frame = TierFrame::Command { partition, command, sent_us: 0 };
                    transit::stamp(now, &mut frame);
                    return uplinks.to(to, frame);
                }
                None => pending.for_replica(replica::Input::Command { engine, command }),
            },
            engine::Output::Gate(message) => match &self.uplinks {
                Some(up) => return up.to(up.gatekeeper()?, TierFrame::Engine(message)),
                None => pending.for_gate(GateInput::FromEngine { engine, message }),
            },
            engine::Output::Taken { source, mark } if self.edges.is_some() => {
                return self.edges.as_ref()?.taken(now, source, mark).map(edge);
            }
            // Nothing is offered to an engine without balancers.
            engine::Output::Bounce { source, bytes, to, is_of_dialog } => {
                let edges = self.edges.as_ref()?;
                if !is_of_dialog || edges.vouch_for(now, to) {
                    return edges.bounce(now, source, to, bytes).map(edge);
                }
                let offered_by = Some(self.here);
                pending.for_engine(engine::Input::Datagram { source, bytes, offered_by });
            }
            engine::Output::Heard { ticket, heard } if self.trunks.has_asked(ticket) => {
                self.trunks.withholds_registrar = self.planted == Some(Planted::RegistrarIgnored);
                self.trunks.hear(now, ticket, &heard, pending);
            }
            engine::Output::Transmit { to, name, bytes } => {
                if !self.send_by_detour(now, (to, &name, &bytes), pending) {
                    return Some(self.transmit(now, to, name, bytes, pending));
                }
            }
            engine::Output::Notice(notice) if notice.kind == NoticeKind::NeedsStoppingEdge => {
                self.handover.note_edge_needed(now);
            }
            engine::Output::WakeAt(at, _) => (self.wake_at, self.is_busy) = (at, false),
            output => return Some(Output::Engine(output)),
        }
        None
    }

    /// The output for a SIP message. An urgent one leaves twice if its edge is behind a lossy link.
    fn transmit(
        &self,
        now: Instant,
        to: Peer,
        name: Option<Bytes>,
        bytes: Bytes,
        pending: &mut Pending,
    ) -> Output {
        let edges = self.edges.as_ref();
        let is_behind_loss = edges.is_some_and(|it| it.is_behind_loss(now, self.here, to));
        if is_behind_loss && balancer::is_urgent(&bytes) {
            let copy = engine::Output::Transmit { to, name: name.clone(), bytes: bytes.clone() };
            pending.say(Output::Engine(copy));
        }
        Output::Engine(engine::Output::Transmit { to, name, bytes })
    }

    /// Of a link that this engine dialled.
    pub(crate) fn take_link(
        &mut self,
        now: Instant,
        link: u64,
        event: LinkEvent<TierFrame>,
        pending: &mut Pending,
    ) {
        let Some(uplinks) = &mut self.uplinks else { return };
        if let Some(news) = uplinks.take(now, link, event, pending) {
            self.take_news(news, pending);
        }
    }

    fn take_news(&mut self, news: News, pending: &mut Pending) {
        let Some(uplinks) = &mut self.uplinks else { return };
        let input = match news {
            News::Up(replica) => engine::Input::TierUp { replica },
            News::Down(replica) => {
                self.is_serving &= uplinks.any_up();
                engine::Input::TierDown { replica }
            }
            News::Message(from, TierFrame::Reply { view, reply, .. }) => {
                engine::Input::Reply { from, view, reply }
            }
            News::Message(from, TierFrame::Gate(message)) => {
                // A process that keeps the gate no more may not have heard of that.
                if uplinks.gatekeeper() != Some(from)
                    && self.planted != Some(Planted::DeposedGatekeeperBelieved)
                {
                    return;
                }
                engine::Input::Gate(message)
            }
            News::Message(_, TierFrame::View(view)) => {
                uplinks.note_view(&view);
                engine::Input::NewView(view)
            }
            News::Message(from, TierFrame::Seats(seats)) => {
                let lost = uplinks.note_seats(from, &seats, pending);
                return lost.into_iter().for_each(|news| self.take_news(news, pending));
            }
            News::Message(
                replica,
                TierFrame::Hello { .. }
                | TierFrame::Command { .. }
                | TierFrame::Engine(_)
                | TierFrame::Replica { .. }
                | TierFrame::Peer(_)
                | TierFrame::Routed { .. }
                | TierFrame::Verdict { .. }
                | TierFrame::Load { .. }
                | TierFrame::Ping { .. }
                | TierFrame::Pong { .. }
                | TierFrame::ToPartition(_)
                | TierFrame::ToGate { .. },
            ) => {
                tracing::warn!(
                    target: LOG,
                    %replica,
                    "the state tier sent a message that is not for engines"
                );
                return;
            }
        };
        pending.for_engine(input);
    }
}
