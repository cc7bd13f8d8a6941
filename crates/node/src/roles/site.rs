//! Drives the [`Host`] of a site process with real sockets, disks and clocks.
//!
//! In one turn, it gives the host what has arrived, carries out the host's outputs, and then writes
//! to all sockets at once. It decides nothing.

pub(crate) mod accounting;
mod answers;
mod backlog;
pub(crate) mod call_backs;
pub(crate) mod callbacks;
mod census;
mod coordination;
mod database;
pub(crate) mod engine_runner;
mod external_events;
mod load;
pub(crate) mod notices;
mod open_links;
mod protection;
mod quarantine;
mod registrations;
mod reload;
mod resources;
pub(crate) mod responders;
mod rotation;
mod search;
mod sending;
mod spending;
mod stores;
pub(crate) mod trunks;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use host::{Host, Input, Output};
use node_base::clock::Clock;
use node_config::Config;
use node_stores::registration_file::RegistrationFile;
use tier_protocol::frame::SiteFrame;
use vocab::{EngineId, Instant};

use crate::admin::{Ask, backup_service};
use crate::event::Event;
use crate::net::capture::Capture;
use crate::net::link::LinkMessage;
use crate::net::resolver::Names;
use crate::net::sip_transport::SipTransport;
use crate::refusals::RefusalLog;
use accounting::CdrFiles;
use callbacks::Callbacks;
pub(crate) use census::Census;
pub(crate) use coordination::{Store, new_replica_id};
use engine_runner::EngineCore;
use notices::Notices;
pub(crate) use open_links::OpenLinks;
use responders::Responders;
pub(crate) use stores::Stores;
use trunks::Trunks;

/// So many datagrams go through lock, step and put together. The group is small so that its memory
/// can stay in the processor's cache, and be used again by the next group.
const GROUP: usize = 8;
/// A turn that has taken so long leaves its further groups to the next one. Pings are answered
/// between turns, so a process that is short of CPU time would otherwise seem dead.
const TURN_MAX: Duration = Duration::from_millis(25);

/// The engine as the host drives it.
pub(crate) struct KeptEngine {
    pub(crate) core: EngineCore,
    /// Notes the registrations among the engine's commands.
    pub(crate) keep_file: Option<RegistrationFile>,
}

impl host::EngineCore for KeptEngine {
    fn handle_input(&mut self, now: Instant, input: engine::Input) {
        self.core.handle_input(now, input);
    }

    fn poll_output(&mut self) -> engine::Output {
        let output = self.core.poll_output();
        if let (Some(file), engine::Output::Command { command, .. }) =
            (&mut self.keep_file, &output)
        {
            file.note(command);
        }
        output
    }

    fn has_outputs(&self) -> bool {
        self.core.has_outputs()
    }

    fn count(&self) -> usize {
        if let EngineCore::Apart(pool, _) = &self.core { pool.count() } else { 1 }
    }

    fn handle_at(&mut self, nth: usize, now: Instant, input: engine::Input) {
        if let EngineCore::Apart(pool, _) = &mut self.core {
            pool.handle_at(nth, now, input);
        }
    }

    fn speaker(&self) -> usize {
        if let EngineCore::Apart(pool, _) = &self.core { pool.speaker() } else { 0 }
    }
}

/// What the engine of this process is connected to.
pub(crate) struct EngineShell {
    pub(crate) callbacks: Callbacks,
    pub(crate) id: EngineId,
    pub(crate) transport: SipTransport,
    pub(crate) names: Names,
    /// The groups of next hops that are no trunks, as the engine last told them.
    pub(crate) hops: BTreeMap<String, Vec<engine::next_hops::Seen>>,
    pub(crate) trunks: Trunks,
    /// The counters of admission are only shown where it is configured.
    pub(crate) has_admission: bool,
    pub(crate) responders: Responders,
    /// Where calls that ended are written down.
    pub(crate) cdrs: Option<CdrFiles>,
    pub(crate) events: Option<node_stores::events::EventStore>,
    /// Who gets a copy of each SIP message.
    pub(crate) capture: Option<Capture>,
    pub(crate) history: history::Log,
    pub(crate) transmitted: u64,
    pub(crate) refusals: RefusalLog,
    pub(crate) flood: engine::Flood,
}

impl EngineShell {
    pub(crate) fn new(
        callbacks: Callbacks,
        id: EngineId,
        transport: SipTransport,
        (names, responders): (Names, Responders),
        cdrs: Option<CdrFiles>,
    ) -> Self {
        Self {
            callbacks,
            id,
            transport,
            names,
            hops: BTreeMap::new(),
            responders,
            cdrs,
            events: None,
            has_admission: false,
            capture: None,
            history: history::Log::default(),
            trunks: Trunks::default(),
            transmitted: 0,
            refusals: RefusalLog::default(),
            flood: engine::Flood::default(),
        }
    }
}

/// The cores of one process and all that they are connected to.
pub(crate) struct Site {
    pub(crate) config: Config,
    pub(crate) clock: Clock,
    pub(crate) start: u64,
    /// By how much `start` exceeds the number of starts.
    pub(crate) skipped_starts: u64,
    pub(crate) engine: Option<EngineShell>,
    pub(crate) host: Host<KeptEngine>,
    pub(crate) stores: Option<Stores>,
    pub(crate) links: OpenLinks,
    pub(crate) way_in: external_events::ExternalEvents,
    pub(crate) notices: Notices,
    meter: load::Meter,
    watch: protection::Watch,
    rotation: rotation::Count,
    backlog: backlog::Backlog,
    /// What the backlog has given to this turn.
    arrived: VecDeque<engine::Input>,
    /// The last turn has left some of `arrived` to this one.
    was_cut_short: bool,
    /// SIP wakes the process.
    is_transport_watched: bool,
}

impl Site {
    pub(crate) fn new(
        config: Config,
        clock: Clock,
        start: u64,
        host: Host<KeptEngine>,
        (engine, stores, links): (Option<EngineShell>, Option<Stores>, OpenLinks),
    ) -> Self {
        Self {
            way_in: external_events::ExternalEvents::new(&config),
            notices: Notices::default(),
            rotation: rotation::Count::of(&config),
            meter: load::Meter::default(),
            watch: protection::Watch::default(),
            backlog: backlog::Backlog::default(),
            config,
            clock,
            start,
            skipped_starts: 0,
            engine,
            host,
            stores,
            links,
            arrived: VecDeque::new(),
            was_cut_short: false,
            is_transport_watched: true,
        }
    }

    /// Carries out the first outputs of the host.
    ///
    /// # Errors
    /// When a state process that is alone cannot open its queue.
    pub(crate) fn begin(&mut self) -> std::io::Result<()> {
        let now = self.clock.now();
        self.keep_trunks(now, &self.config.trunks.entries(), Vec::new());
        self.run(now);
        self.flush(now);
        self.stores.as_mut().and_then(|stores| stores.not_opened.take()).map_or(Ok(()), Err)
    }

    pub(crate) fn core(&self) -> Option<&EngineCore> {
        self.host.engine().map(|engine| &engine.core)
    }

    /// Completes when datagrams or outputs of the engine wait; never for a process without SIP.
    pub(crate) async fn datagrams(&self) {
        match self.engine.as_ref().zip(self.core()) {
            Some((shell, core)) => tokio::select! {
                biased;
                () = shell.transport.ready(), if self.is_transport_watched => {}
                () = core.ready() => {}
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
        shell.transport.refusals(|at| give(&mut self.host, now, [engine::Input::Refused(at)]));
        let is_on = !node_config::cores::backlog_max(&self.config).is_zero();
        let mut count = 0;
        for _ in 0..backlog::Backlog::reads_max(is_on) {
            let read = if self.backlog.has_room() { self.read(now) } else { 0 };
            count += read;
            if read < crate::net::udp::BATCH {
                break;
            }
        }
        if self.was_cut_short {
            return count;
        }
        count.max(self.backlog.hand_on(now, is_on, |input| self.arrived.push_back(input)))
    }

    /// Reads one batch of datagrams into the backlog; says how many.
    fn read(&mut self, now: Instant) -> usize {
        let Some(shell) = &mut self.engine else { return 0 };
        let (came_at, backlog) = (self.backlog.came_at(now), &mut self.backlog);
        let EngineShell { transport, capture, history, .. } = shell;
        transport.receive(now, &mut self.host, |input| {
            if let engine::Input::Datagram { source, bytes, .. } = &input {
                capture.iter().for_each(|capture| capture.came(*source, bytes));
                history.note(crate::admin::history::now_us(), source.addr, true, bytes);
            }
            backlog.push(input, came_at);
        })
    }

    /// When a core wants to be woken.
    pub(crate) fn wake_at(&self) -> Instant {
        let engine = self.engine.as_ref();
        let edge = engine
            .and_then(|shell| shell.transport.own_edge())
            .filter(|_| self.is_transport_watched);
        let edge = edge.map_or(Instant::NEVER, |edge| edge.wake_at());
        let trunks = self.engine.as_ref().map_or(Instant::NEVER, |shell| shell.trunks.wake_at());
        let users = engine.map_or(Instant::NEVER, |shell| shell.responders.directory.wake_at());
        edge.min(self.host.wake_at())
            .min(trunks)
            .min(users)
            .min(engine.map_or(Instant::NEVER, |shell| shell.flood.wake_at()))
            .min(engine.map_or(Instant::NEVER, |shell| shell.transport.wake_at()))
            .min(self.meter.wake_at())
            .min(self.rotation.wake_at)
    }

    /// Wakes the cores whose moment has come, and lets all speak until they are quiet.
    pub(crate) fn turn(&mut self, now: Instant) {
        self.host.note_congestion(self.congestion());
        while !self.arrived.is_empty() {
            let group = self.arrived.drain(..GROUP.min(self.arrived.len()));
            give(&mut self.host, now, group);
            self.run(now);
            if !self.arrived.is_empty() && self.clock.now().since(now) >= TURN_MAX {
                break;
            }
        }
        self.was_cut_short = !self.arrived.is_empty();
        self.tell_trunks(now);
        if let Some(shell) =
            self.engine.as_mut().filter(|it| it.responders.directory.wake_at() <= now)
        {
            give(&mut self.host, now, shell.responders.directory.revocations(now));
            if let Some(services) = &shell.responders.of_objects {
                services.forget(shell.responders.directory.take_removed());
            }
            if let Some(call_backs) = &shell.responders.call_backs {
                call_backs.end_revoked(&shell.responders.directory);
            }
        }
        self.advise_relays(now);
        self.host.handle_input(now, Input::Wake);
        self.run(now);
        // After the gate has spoken: a site closes a link that begins without its greeting.
        self.measure(now);
        self.count_second_secret(now);
        self.filter_flood(now);
        self.flush(now);
        self.backlog.note_turn(now, self.clock.now());
    }

    fn filter_flood(&mut self, now: Instant) {
        let Some((shell, engine)) = self.engine.as_mut().zip(self.host.engine()) else { return };
        if let Some((share, emergency)) = shell.flood.look(now, || engine.core.stats()) {
            shell.transport.shed(&mut self.host, balancer::Shedding::new(share, emergency));
        }
    }

    fn advise_relays(&mut self, now: Instant) {
        let media = self.engine.as_ref().and_then(|shell| shell.responders.media.as_ref());
        let Some(media) = media else { return };
        self.host.note_relays(media.is_stranded());
        if let Some(advice) = self.host.relay_advice(now) {
            give(&mut self.host, now, media.advise(&advice).into_iter().map(engine::Input::Nudge));
        }
        self.tell_lost_relays(now);
    }

    fn tell_lost_relays(&mut self, now: Instant) {
        let media = self.engine.as_ref().and_then(|shell| shell.responders.media.as_ref());
        let lost = media.and_then(|media| media.changed_losses());
        give(&mut self.host, now, lost.map(engine::Input::RelaysLost));
    }

    fn congestion(&self) -> replica::Congestion {
        let media = self.engine.as_ref().and_then(|shell| shell.responders.media.as_ref());
        if media.is_some_and(|media| media.is_congested()) {
            replica::Congestion::Relay
        } else if self.backlog.is_behind() {
            replica::Congestion::Messages
        } else {
            replica::Congestion::Clear
        }
    }

    fn tell_trunks(&mut self, now: Instant) {
        let trunks = self.engine.as_mut().and_then(|shell| shell.trunks.wake(now));
        trunks.into_iter().for_each(|input| self.host.handle_input(now, input));
    }

    /// Carries out the outputs of the host until it has none.
    fn run(&mut self, now: Instant) {
        loop {
            match self.host.poll_output() {
                Output::Engine(output) => self.serve_engine(now, output),
                Output::Edge { to, bytes } => {
                    if let Some(shell) = &mut self.engine {
                        shell.transport.send_frame(now, to, bytes);
                    }
                }
                Output::Dial(link, address) => self.links.dial(link, address),
                Output::Close(link) => self.links.close(link),
                Output::HangUp(link) => self.links.hang_up(link),
                Output::Tier(link, frame) => self.links.send(link, |to| frame.encode_into(to)),
                Output::Site(link, message) => {
                    self.links.send(link, |to| SiteFrame(message).encode_into(to));
                }
                Output::Queue(order) => {
                    if let Some(stores) = &mut self.stores {
                        stores.order_queue(order);
                    }
                }
                Output::Store(ask) => {
                    let store = self.stores.as_mut().and_then(|it| it.coordination.as_mut());
                    if let Some(refused) = store.and_then(|store| store.ask(ask)) {
                        self.host.handle_input(now, Input::Store(refused));
                    }
                }
                Output::Database(ask) => {
                    let database = self.stores.as_ref().and_then(|it| it.database.as_ref());
                    if let Some(refused) = database.and_then(|it| database::ask(it, ask)) {
                        self.host.handle_input(now, Input::Database(refused));
                    }
                }
                Output::Disk(ask) => {
                    if let Some(file) = self.stores.as_ref().and_then(|it| it.lasting.as_ref()) {
                        file.ask(ask);
                    }
                }
                Output::Expelled => self.host.handle_input(now, Input::Reborn(new_replica_id())),
                Output::WakeAt(_) => return,
            }
        }
    }

    /// Does what the engine wants of the world outside.
    fn serve_engine(&mut self, now: Instant, output: engine::Output) {
        let (Some(shell), host) = (&mut self.engine, &mut self.host) else { return };
        match output {
            engine::Output::LookUp { query, had_srv } => shell.names.look_up(query, had_srv),
            engine::Output::NextHops(picture) => shell.note_hops(now, *picture),
            engine::Output::Transmit { to, name, bytes } => {
                shell.transmit(now, host.edges(), to, name, bytes);
            }
            engine::Output::Cdr { account, epoch } => {
                if let Some(cdrs) = &shell.cdrs {
                    cdrs.own.write(&account, epoch, host.may_share_syncs());
                }
            }
            engine::Output::Events { events, epoch } => {
                shell.capture.iter().for_each(|capture| capture.learn(&events, epoch));
                if let Some(store) = &shell.events {
                    store.append(events, epoch, host.may_share_syncs());
                }
            }
            engine::Output::CdrCopies { batch, cdrs, events } => {
                shell.write_copies(batch, &cdrs, events, self.links.of_sites.events.clone());
            }
            engine::Output::Heard { ticket, heard } => self.way_in.heard(ticket, heard),
            engine::Output::WhoIs(name) => give(host, now, shell.responders.directory.who_is(name)),
            engine::Output::Verify(login) => {
                give(host, now, shell.responders.directory.verify(login))
            }
            engine::Output::Notice(notice) if shell.trunks.counts(now, &notice) => {}
            engine::Output::Notice(notice) => self.notices.note(now, *notice),
            engine::Output::Ask(question) if shell.responders.directory.is_asked(&question) => {
                give(host, now, shell.responders.directory.reply(&question));
            }
            engine::Output::Ask(question) if backup_service::is_asked(&question) => {
                let (reports, order) =
                    (shell.responders.reports.clone(), backup_service::Order::of(&question));
                let tried = order.map(|order| (order, self.answer(now, order.ask())));
                backup_service::reply(&self.config, reports, &question, tried);
            }
            engine::Output::Ask(question) => shell.responders.ask(question),
            engine::Output::Taken { source, mark } => {
                shell.transport.taken(now, None, source, mark)
            }
            engine::Output::Bounce { .. }
            | engine::Output::Command { .. }
            | engine::Output::Gate(_)
            | engine::Output::WakeAt(..) => debug_assert!(false, "the host carries that"),
        }
    }

    /// Carries an event to the cores. What it causes happens in the next [`Self::turn`].
    pub(crate) fn take(&mut self, now: Instant, event: Event) {
        if let Event::Tier(_, LinkMessage::Up(_)) | Event::Site(_, LinkMessage::Up(_)) = event {
            // Outputs that wait may be for the link's connection before this one.
            self.run(now);
        }
        let host = &mut self.host;
        match event {
            Event::Tier(link, message) => {
                if let Some(event) = self.links.take(link, message, |frame| frame) {
                    host.handle_input(now, Input::Tier(link, event));
                }
            }
            Event::Site(link, message) => {
                if let Some(event) = self.links.take(link, message, |frame| frame.0) {
                    host.handle_input(now, Input::Site(link, event));
                }
            }
            Event::Coordination(told) => {
                let store = self.stores.as_mut().and_then(|it| it.coordination.as_mut());
                let said = store.map(|store| store.told(told)).unwrap_or_default();
                said.into_iter().for_each(|message| host.handle_input(now, Input::Store(message)));
            }
            Event::Queue(node_stores::queue::Told { opening, answer }) => {
                let is_used = host.tier().is_some_and(|tier| tier.uses_queue(opening));
                let stores = self.stores.as_mut().filter(|_| is_used);
                if let Some(news) = stores.and_then(|stores| stores.take_queue(answer)) {
                    host.handle_input(now, Input::Queue { opening, news });
                }
            }
            Event::Database(answer) => {
                if let Some(message) = database::message_of(answer) {
                    host.handle_input(now, Input::Database(message));
                }
            }
            Event::Disk(message) => host.handle_input(now, Input::Disk(message)),
            Event::Replied { key, replied } => {
                give(host, now, [engine::Input::Replied { key, replied }]);
            }
            Event::CdrCopiesWritten { batch } => {
                give(host, now, [engine::Input::CdrCopiesWritten { batch }]);
            }
            Event::Nudge(label) => {
                // The calls of a relay that is back must not take it for lost.
                self.tell_lost_relays(now);
                give(&mut self.host, now, [engine::Input::Nudge(label)]);
            }
            Event::Resolved { name: query, found: servers, is_partial } => {
                give(host, now, [engine::Input::Found { query, servers, is_partial }]);
            }
            Event::Changed(config, done) => {
                self.change(*config);
                // Nobody waits while the process ends.
                let _ended = done.send(());
            }
            Event::Offices(update, done) => {
                self.update(now, *update);
                let _ended = done.send(());
            }
            Event::Users(answer) => {
                let directory = self.engine.as_ref().map(|shell| &shell.responders.directory);
                drop(answer.send(directory.and_then(|it| it.readings())));
            }
            Event::Ordered { .. } => debug_assert!(false, "a site gives no orders"),
            Event::Admin(Ask::Tell(tell), answer) if self.engine.is_some() => {
                give(host, now, self.way_in.tell(now, *tell, answer));
            }
            Event::Admin(Ask::Resource(access), answer) if self.engine.is_some() => {
                give(host, now, self.way_in.access(&self.config, *access, answer));
            }
            Event::Admin(Ask::End(order), answer) if self.engine.is_some() => {
                give(host, now, self.way_in.end(&self.config, *order, answer));
            }
            Event::Admin(ask, answer) => {
                let said = self.answer(now, ask);
                // A client that went away needs no answer.
                drop(answer.send(said));
            }
        }
    }

    fn flush(&mut self, now: Instant) {
        self.host
            .engine_mut()
            .iter_mut()
            .flat_map(|it| &mut it.keep_file)
            .for_each(RegistrationFile::flush);
        if let Some(shell) = &mut self.engine {
            shell.transport.flush(now);
        }
        self.core().into_iter().for_each(EngineCore::flush);
        self.links.flush(|input| self.host.handle_input(now, input));
    }

    /// This process is about to end.
    pub(crate) fn drain(&mut self) {
        let now = self.clock.now();
        self.host.handle_input(now, Input::Drain);
        if let Some(shell) = &mut self.engine {
            shell.responders.services.diameter().for_each(|port| port.leave());
            shell.transport.leave(now);
        }
    }

    /// Whether messages wait for the next turn: a backlog, or a link that broke while it was
    /// written to.
    pub(crate) fn has_messages(&self) -> bool {
        self.host.has_work() || self.was_cut_short || !self.backlog.is_empty()
    }
}

fn give(
    host: &mut Host<KeptEngine>,
    now: Instant,
    inputs: impl IntoIterator<Item = engine::Input>,
) {
    inputs.into_iter().for_each(|input| host.handle_input(now, Input::Engine(input)));
}

#[cfg(test)]
mod tests;
