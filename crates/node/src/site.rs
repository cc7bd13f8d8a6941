//! The owner of those cores of a site that this process has: engine, replica and gate, or some of
//! them.
//!
//! In one turn, it takes what has arrived, lets the cores work until none of them has a message for
//! another one, and sends what is left. Messages between cores of this process go through a queue
//! in memory, and those to other processes over links. The owner decides nothing.

mod answers;
mod backlog;
mod census;
mod change;
mod database;
mod load;
pub(crate) mod partitions;
mod peers;
mod quarantine;
mod registrations;
mod resources;
mod routed;
mod search;
mod sending;
mod shared;
mod site_links;
pub(crate) mod steer;
mod tier_shell;
mod uplinks;
mod way_in;

use std::collections::VecDeque;

use site_gate::GateInput;
use tier_protocol::frame::TierFrame;
use tier_protocol::{GateMessage, SiteState, dictionary};
use vocab::{EngineId, Instant, SiteId};

use crate::accounting::Ledger;
use crate::admin::Ask;
use crate::callbacks::Callbacks;
use crate::capture::Capture;
use crate::clock::Clock;
use crate::config::Config;
use crate::engine_core::EngineCore;
use crate::event::Event;
use crate::hops::Hops;
use crate::keep_file::KeepFile;
use crate::link::LinkId;
use crate::names::Names;
use crate::notices::Notices;
use crate::ports::Ports;
use crate::refusals::RefusalLog;
use crate::sip_transport::SipTransport;
use crate::trunks::Trunks;

pub(crate) use census::Census;
pub(crate) use peers::{Myself, Peers};
pub(crate) use shared::{Shared, new_replica_id};
pub(crate) use site_links::SiteLinks;
pub(crate) use tier_shell::TierShell;
use uplinks::News;
pub(crate) use uplinks::Uplinks;

/// So many datagrams go through lock, step and put together. The group is small so that its memory
/// can stay in the processor's cache, and be used again by the next group.
const GROUP: usize = 8;

/// A message on its way to a core of this process.
pub(crate) enum CoreInput {
    Engine(engine::Input),
    Replica(replica::Input),
    Gate(GateInput),
}

/// An engine of this process.
pub(crate) struct EngineShell {
    pub(crate) core: EngineCore,
    pub(crate) callbacks: Callbacks,
    pub(crate) id: EngineId,
    pub(crate) name: String,
    pub(crate) transport: SipTransport,
    pub(crate) names: Names,
    pub(crate) hops: Hops,
    pub(crate) trunks: Trunks,
    /// Who is told asserted identities; `None` without admission, where everybody is.
    pub(crate) trusted: Option<admission::Peers>,
    pub(crate) ports: Ports,
    /// Where calls that ended are written down.
    pub(crate) ledger: Option<Ledger>,
    /// Who gets a copy of each SIP message.
    pub(crate) capture: Option<Capture>,
    /// The gate said that this site serves, and the tier can be reached.
    pub(crate) is_serving: bool,
    /// Other sites that are configured or were heard of, and whether the gate hears them now.
    peers: Vec<(SiteId, bool)>,
    pub(crate) transmitted: u64,
    /// Requests that had nowhere to go.
    pub(crate) unreachable: u64,
    pub(crate) refusals: RefusalLog,
    wake_at: Instant,
}

impl EngineShell {
    pub(crate) fn new(
        (core, callbacks): (EngineCore, Callbacks),
        id: EngineId,
        name: String,
        transport: SipTransport,
        (names, hops, ports): (Names, Hops, Ports),
        ledger: Option<Ledger>,
    ) -> Self {
        Self {
            core,
            callbacks,
            id,
            name,
            transport,
            names,
            hops,
            ports,
            ledger,
            is_serving: false,
            peers: Vec::new(),
            trusted: None,
            capture: None,
            trunks: Trunks::default(),
            transmitted: 0,
            unreachable: 0,
            refusals: RefusalLog::default(),
            wake_at: Instant::NEVER,
        }
    }

    /// A site of which nothing was ever heard, and that is no peer, is not told of: silence would
    /// be taken for its death.
    fn note_alive(
        &mut self,
        configured: impl Iterator<Item = SiteId>,
        alive: &[(SiteId, SiteState)],
    ) {
        let heard = alive.iter().map(|(site, _)| *site);
        for site in configured.chain(heard.clone()) {
            if self.peers.iter().all(|(known, _)| *known != site) {
                self.peers.push((site, false));
            }
        }
        for (site, is_heard) in &mut self.peers {
            *is_heard = heard.clone().any(|heard| heard == *site);
        }
    }
}

/// The cores of one process and all that they are connected to.
pub(crate) struct Site {
    pub(crate) config: Config,
    pub(crate) clock: Clock,
    pub(crate) start: u64,
    pub(crate) engine: Option<EngineShell>,
    pub(crate) tier: Option<TierShell>,
    /// The links to the state tier, where that is other processes.
    pub(crate) uplinks: Option<Uplinks>,
    pub(crate) keep_file: Option<KeepFile>,
    pub(crate) way_in: way_in::WayIn,
    pub(crate) notices: Notices,
    meter: load::Meter,
    backlog: backlog::Backlog,
    /// What the backlog has given to this turn.
    arrived: VecDeque<engine::Input>,
    messages: VecDeque<CoreInput>,
    pub(crate) was_serving: bool,
    is_draining: bool,
    /// SIP wakes the process.
    is_transport_watched: bool,
}

impl Site {
    pub(crate) fn new(
        config: Config,
        clock: Clock,
        start: u64,
        engine: Option<EngineShell>,
        tier: Option<TierShell>,
        uplinks: Option<Uplinks>,
    ) -> Self {
        Self {
            keep_file: None,
            way_in: way_in::WayIn::new(&config),
            notices: Notices::default(),
            meter: load::Meter::default(),
            backlog: backlog::Backlog::default(),
            config,
            clock,
            start,
            engine,
            tier,
            uplinks,
            arrived: VecDeque::new(),
            messages: VecDeque::new(),
            was_serving: false,
            is_draining: false,
            is_transport_watched: true,
        }
    }

    /// What every process says to its cores before anything else.
    pub(crate) fn begin(&mut self) {
        let engine = self.engine.as_ref().map(|shell| shell.id);
        if self.tier.is_some() {
            // Its first messages say when it wants to be woken; the queue's may come late.
            self.messages.push_back(CoreInput::Gate(GateInput::Wake));
            if let Some(engine) = engine {
                let dictionary = dictionary::NEWEST;
                self.messages.push_back(CoreInput::Replica(replica::Input::EngineUp { engine }));
                self.messages.push_back(CoreInput::Gate(GateInput::EngineUp {
                    engine,
                    dictionary,
                    schema: call::SCHEMA,
                }));
            }
        }
        let now = self.clock.now();
        self.run(now);
        self.flush(now);
    }

    /// Completes when datagrams or outputs of the engine wait; never for a process without SIP.
    pub(crate) async fn datagrams(&self) {
        match &self.engine {
            Some(shell) => tokio::select! {
                biased;
                () = shell.transport.ready(), if self.is_transport_watched => {}
                () = shell.core.ready() => {}
            },
            None => std::future::pending().await,
        }
    }

    /// Says whether SIP is to wake the process. Replies of replicas, applications and services
    /// always do.
    pub(crate) fn watch_transport(&mut self, is_watched: bool) {
        self.is_transport_watched = is_watched;
        self.engine.iter_mut().for_each(|shell| shell.transport.watch(is_watched));
    }

    /// Takes datagrams that wait; says how many.
    pub(crate) fn receive(&mut self, now: Instant) -> usize {
        let Some(shell) = &mut self.engine else { return 0 };
        self.messages.extend(shell.take_refusals(now).into_iter().map(CoreInput::Engine));
        let is_on = !crate::setting::backlog_max(&self.config).is_zero();
        let mut count = 0;
        for _ in 0..backlog::Backlog::reads_max(is_on) {
            let read = if self.backlog.has_room() { self.read(now) } else { 0 };
            count += read;
            if read < crate::udp::BATCH {
                break;
            }
        }
        count.max(self.backlog.hand_on(now, is_on, |input| self.arrived.push_back(input)))
    }

    /// Reads one batch of datagrams into the backlog; says how many.
    fn read(&mut self, now: Instant) -> usize {
        let Some(shell) = &mut self.engine else { return 0 };
        let (came_at, backlog) = (self.backlog.came_at(now), &mut self.backlog);
        let serving = shell.is_serving && !self.is_draining;
        let EngineShell { transport, peers, hops, capture, .. } = shell;
        let mut taken = Vec::new();
        let count = transport.receive(now, serving, peers, |input| {
            if let engine::Input::Datagram { source, bytes, .. } = &input {
                capture.iter().for_each(|capture| capture.came(*source, bytes));
                if hops.hear(now, *source, bytes) {
                    let mark = source.connection().map(|_| (*source, vocab::Mark::of(bytes)));
                    return taken.extend(mark);
                }
            }
            backlog.push(input, came_at);
        });
        // The engine never sees the answers of next hops to our questions, so it cannot say this.
        taken.into_iter().for_each(|(source, mark)| transport.taken(now, source, mark));
        count
    }

    /// When a core wants to be woken.
    pub(crate) fn wake_at(&self) -> Instant {
        let engine = self.engine.as_ref();
        let edge = engine
            .and_then(|shell| shell.transport.own_edge())
            .filter(|_| self.is_transport_watched);
        let edge = edge.map_or(Instant::NEVER, |edge| edge.wake_at());
        let engine = engine.map_or(Instant::NEVER, |shell| shell.wake_at.min(shell.hops.wake_at()));
        let tier = self.tier.as_ref().map_or(Instant::NEVER, TierShell::wake_at);
        let uplinks = self.uplinks.as_ref().map_or(Instant::NEVER, Uplinks::wake_at);
        let trunks = self.engine.as_ref().map_or(Instant::NEVER, |shell| shell.trunks.wake_at());
        engine.min(edge).min(tier).min(uplinks).min(trunks).min(self.meter.wake_at())
    }

    /// Wakes the cores whose moment has come, and lets all speak until they are quiet.
    pub(crate) fn turn(&mut self, now: Instant) {
        while !self.arrived.is_empty() {
            let group = self.arrived.drain(..GROUP.min(self.arrived.len()));
            self.messages.extend(group.map(CoreInput::Engine));
            self.run(now);
        }
        let silent = self.uplinks.as_mut().map(|uplinks| uplinks.ping(now)).unwrap_or_default();
        silent.into_iter().for_each(|news| self.take_uplink_news(news));
        if self
            .engine
            .as_ref()
            .is_some_and(|shell| shell.wake_at <= now || shell.core.has_outputs())
        {
            self.messages.push_back(CoreInput::Engine(engine::Input::Wake));
        }
        if let Some(shell) = &mut self.engine {
            let may_have_moved = shell.hops.wake_at() <= now;
            shell.watch_hops(now);
            if may_have_moved {
                shell.trunks.note_addresses(now, &shell.hops);
            }
            let inquiries = shell.trunks.wake(now, shell.is_serving);
            self.messages.extend(inquiries.into_iter().map(CoreInput::Engine));
        }
        self.pass_routes_on();
        if let Some(shell) = &self.tier {
            shell.wake(now, &mut self.messages);
        }
        self.run(now);
        // After the gate has spoken: a site closes a link that begins without its greeting.
        self.measure(now);
        self.flush(now);
        self.tell_serving();
        self.backlog.note_turn(now, self.clock.now());
    }

    fn run(&mut self, now: Instant) {
        while let Some(message) = self.messages.pop_front() {
            match message {
                CoreInput::Engine(input) => self.run_engine(now, input),
                CoreInput::Replica(input) => {
                    if let Some(shell) = &mut self.tier {
                        shell.run_replica(now, input, &mut self.messages);
                    }
                }
                CoreInput::Gate(input) => {
                    if let Some(shell) = &mut self.tier {
                        shell.run_gate(now, input, &mut self.messages);
                    }
                }
            }
        }
        // The ring begins at its start again, which is still in the processor's cache.
        self.messages.clear();
    }

    fn run_engine(&mut self, now: Instant, input: engine::Input) {
        let Some(shell) = &mut self.engine else { return };
        if let engine::Input::Gate(GateMessage::Sites { here, alive, .. }) = &input {
            shell.is_serving = *here == SiteState::Serving;
            let configured = self.config.sites.iter().flat_map(|sites| &sites.peer);
            shell.note_alive(configured.map(|peer| SiteId(peer.id)), alive);
        }
        shell.core.handle_input(now, input);
        loop {
            match shell.core.poll_output() {
                engine::Output::Transmit { to, bytes } => {
                    self.messages.extend(shell.send(now, to, bytes).map(CoreInput::Engine));
                }
                engine::Output::Account { account, epoch } => {
                    if let Some(ledger) = &shell.ledger {
                        ledger.write(&account, epoch, now);
                    }
                }
                engine::Output::Heard { ticket, heard }
                    if shell.trunks.hears(now, ticket, &heard) => {}
                engine::Output::Heard { ticket, heard } => self.way_in.heard(ticket, heard),
                engine::Output::WhoIs(name) => {
                    self.messages.extend(shell.ports.directory.who_is(name).map(CoreInput::Engine));
                }
                engine::Output::Notice(notice) if shell.trunks.counts(now, &notice) => {}
                engine::Output::Notice(notice) => self.notices.note(now, *notice),
                engine::Output::Ask(question) if shell.ports.directory.is_asked(&question) => {
                    let reply = shell.ports.directory.reply(&question);
                    self.messages.extend(reply.map(CoreInput::Engine));
                }
                engine::Output::Ask(question) => shell.ports.ask(question),
                engine::Output::Taken { source, mark } => shell.transport.taken(now, source, mark),
                engine::Output::Bounce { source, bytes, to } => {
                    shell.transport.bounce(now, source, to, bytes);
                }
                engine::Output::Command { to, partition, command } => {
                    self.keep_file.iter_mut().for_each(|file| file.note(&command));
                    if self.tier.is_some() {
                        let input = replica::Input::Command { engine: shell.id, command };
                        self.messages.push_back(CoreInput::Replica(input));
                    } else if let Some(uplinks) = &mut self.uplinks {
                        uplinks.tell(to, &TierFrame::Command { partition, command });
                    }
                }
                engine::Output::Gate(message) => {
                    if self.tier.is_some() {
                        let input = GateInput::FromEngine { engine: shell.id, message };
                        self.messages.push_back(CoreInput::Gate(input));
                    } else if let Some(uplinks) = &mut self.uplinks {
                        uplinks.tell_gate(&TierFrame::Engine(message));
                    }
                }
                engine::Output::WakeAt(at, _) => {
                    shell.wake_at = at;
                    return;
                }
            }
        }
    }

    /// Carries an event to the cores. What it causes happens in the next [`Self::turn`].
    pub(crate) fn take(&mut self, now: Instant, event: Event) {
        match event {
            Event::Tier(LinkId::State(link), message) => {
                let news = self.uplinks.as_mut().and_then(|up| up.take(now, link, message));
                news.into_iter().for_each(|news| self.take_uplink_news(news));
            }
            Event::Tier(LinkId::Peer(replica), message) => {
                if let Some(shell) = &mut self.tier {
                    shell.take_peer_link(replica, message, &mut self.messages);
                }
            }
            Event::Coordination(told) => {
                if let Some(shell) = &mut self.tier {
                    shell.take_told(told, &mut self.messages);
                }
            }
            Event::Tier(LinkId::Engine(link), message) => {
                if let Some(shell) = &mut self.tier {
                    shell.take_engine_link(link, message, &mut self.messages);
                }
            }
            Event::Site(link, message) => {
                if let Some(shell) = &mut self.tier {
                    shell.sites.take(link, message, &mut self.messages);
                }
            }
            Event::Tier(LinkId::ToSite(..) | LinkId::FromSite(_), _) => {
                debug_assert!(false, "site links carry site frames");
            }
            Event::Queue(told) => {
                let input = self.tier.as_mut().and_then(|shell| shell.take_queue(told));
                self.messages.extend(input.map(CoreInput::Gate));
            }
            Event::Database(answer) => {
                let message = database::message_of(answer).map(replica::Input::Database);
                self.messages.extend(message.map(CoreInput::Replica));
            }
            Event::Replied { key, replied } => {
                self.messages.push_back(CoreInput::Engine(engine::Input::Replied { key, replied }));
            }
            Event::Nudge(label) => {
                self.messages.push_back(CoreInput::Engine(engine::Input::Nudge(label)));
            }
            Event::Resolved { name, found } => {
                let heard = self.engine.as_mut().map(|shell| shell.found(now, &name, found));
                self.messages.extend(heard.into_iter().flatten().map(CoreInput::Engine));
            }
            Event::Changed(config, done) => {
                self.change(now, *config);
                // Nobody waits while the process ends.
                let _ended = done.send(());
            }
            Event::Ordered { .. } => debug_assert!(false, "a site gives no orders"),
            Event::Admin(Ask::Tell(tell), answer) if self.engine.is_some() => {
                // An engine that has not heard the gate would not ask the other sites for the call.
                let is_serving = self.engine.as_ref().is_some_and(|shell| shell.is_serving);
                match self.way_in.tell(now, *tell, answer) {
                    Some(engine::Input::Told(told)) if !is_serving => {
                        self.way_in.heard(told.ticket, call::Heard::NotNow);
                    }
                    input => self.messages.extend(input.map(CoreInput::Engine)),
                }
            }
            Event::Admin(Ask::Resource(access), answer) if self.engine.is_some() => {
                let is_serving = self.engine.as_ref().is_some_and(|shell| shell.is_serving);
                let input = self.way_in.access(&self.config, *access, answer, is_serving);
                self.messages.extend(input.map(CoreInput::Engine));
            }
            Event::Admin(ask, answer) => {
                let said = self.answer(now, ask);
                // A client that went away needs no answer.
                drop(answer.send(said));
            }
        }
    }

    fn take_uplink_news(&mut self, news: News) {
        let input = match news {
            News::Up(replica) => engine::Input::TierUp { replica },
            News::Down(replica) => {
                let any_up = self.uplinks.as_ref().is_some_and(Uplinks::any_up);
                if let Some(shell) = self.engine.as_mut().filter(|_| !any_up) {
                    shell.is_serving = false;
                }
                engine::Input::TierDown { replica }
            }
            News::Message(from, TierFrame::Reply { partition: _, view, reply }) => {
                engine::Input::Reply { from, view, reply }
            }
            News::Message(from, TierFrame::Gate(message)) => {
                // One that keeps the gate no more may not have heard of it.
                if self.uplinks.as_ref().and_then(Uplinks::gatekeeper) != Some(from) {
                    return;
                }
                engine::Input::Gate(message)
            }
            News::Message(_, TierFrame::View(view)) => {
                if let Some(uplinks) = &mut self.uplinks {
                    uplinks.note_view(&view);
                }
                engine::Input::NewView(view)
            }
            News::Message(from, TierFrame::Seats(seats)) => {
                let uplinks = self.uplinks.as_mut();
                let lost = uplinks.map(|uplinks| uplinks.note_seats(from, &seats));
                lost.into_iter().flatten().for_each(|news| self.take_uplink_news(news));
                return;
            }
            News::Message(
                replica,
                TierFrame::Hello { .. }
                | TierFrame::Command { .. }
                | TierFrame::Engine(_)
                | TierFrame::Replica { .. }
                | TierFrame::Peer(_)
                | TierFrame::Routed { .. }
                | TierFrame::Load { .. }
                | TierFrame::Ping
                | TierFrame::Pong
                | TierFrame::ToPartition(_)
                | TierFrame::ToGate { .. },
            ) => {
                tracing::warn!(%replica, "the state tier sent a message that is not for engines");
                return;
            }
        };
        self.messages.push_back(CoreInput::Engine(input));
    }

    fn flush(&mut self, now: Instant) {
        self.keep_file.iter_mut().for_each(KeepFile::flush);
        if let Some(shell) = &mut self.engine {
            shell.transport.flush(now);
            shell.core.flush();
        }
        let lost = self.uplinks.as_mut().map(Uplinks::flush).unwrap_or_default();
        lost.into_iter().for_each(|news| self.take_uplink_news(news));
        if let Some(shell) = &mut self.tier {
            shell.flush(&mut self.messages);
        }
    }

    /// This process is about to end: balancers hear that it takes no traffic. What they send until
    /// they have heard is served like any other; without a balancer, calls that begin are refused.
    pub(crate) fn drain(&mut self) {
        self.is_draining = true;
        self.engine.iter().flat_map(|shell| shell.ports.diameter()).for_each(|port| port.leave());
        if let Some(shell) = self.engine.as_mut().filter(|shell| !shell.transport.is_framed()) {
            shell.transport.leave(self.clock.now());
            self.messages.push_back(CoreInput::Engine(engine::Input::Drain(true)));
        }
    }

    /// Whether messages wait for the next turn: a backlog, or a link that broke while it was
    /// written to.
    pub(crate) fn has_messages(&self) -> bool {
        !self.messages.is_empty() || !self.backlog.is_empty()
    }

    /// Says `ready` whenever this process begins to serve.
    fn tell_serving(&mut self) {
        let is_serving = match (&self.engine, &self.tier) {
            (Some(shell), _) => shell.is_serving,
            (None, Some(shell)) => shell.is_serving(),
            (None, None) => false,
        };
        if is_serving && !self.was_serving {
            tracing::info!(
                site = self.config.site.id,
                role = self.config.role.as_str(),
                start = self.start,
                "ready"
            );
        }
        self.was_serving = is_serving;
    }
}

#[cfg(test)]
mod tests;
