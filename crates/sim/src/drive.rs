//! Drives the host of each process, as `node` does, and shows the invariants what passes between
//! its cores.

use std::time::Duration;

use host::{CoreInput, Input, Output, QueueOrder};
use replica::PeerNews;
use site_gate::GateInput;
use tier_protocol::frame::TierFrame;
use tier_protocol::{SiteInput, SiteMessage};
use vocab::{EngineId, Instant, ReplicaId, SiteId};

use crate::event::{Event, Message, Node, Sleeper};
use crate::lines;
use crate::outside::Outside;
use crate::queue::QueueWork;
use crate::roles::Seen;
use crate::trace::Trace;
use crate::views::Views;
use crate::watch::Watch;
use crate::world::World;

/// Takes note of the inputs of the cores of one process.
struct Witness<'w> {
    now: Instant,
    site: SiteId,
    /// The id of its engine, or of its replica.
    me: u64,
    watch: &'w mut Watch,
    views: &'w Views,
    trace: &'w mut Trace,
    outside: &'w mut Outside,
    /// Agents whose messages its engine was given.
    heard: &'w mut Vec<std::net::SocketAddr>,
}

impl World {
    /// Gives an input to the host of a process, and carries out what follows.
    pub(crate) fn give(&mut self, node: Node, input: Input) {
        let now = self.now;
        let Some(process) = self.process_mut(node) else { return };
        process.host.handle_input(process.clock.shows(now), input);
        self.drain(node);
    }

    /// Carries out the outputs of a host, after an input or an order.
    pub(crate) fn drain(&mut self, node: Node) {
        while let Some(output) = self.next_output(node) {
            match (output, node) {
                (Output::WakeAt(at), _) => {
                    let at = self.process(node).map_or(at, |process| process.clock.moment(at));
                    return self.agenda.wake_at(Sleeper::Process(node), at);
                }
                (Output::Dial(name, address), _) => self.begin_dialling(node, name, address),
                (Output::Close(name), _) => self.close_named(node, name),
                (Output::HangUp(name), _) => {
                    self.process_mut(node).map(|process| process.dialling.remove(&name));
                    self.close_named(node, name);
                }
                (output, Node::Engine(place)) => self.serve_engine(place, output),
                (output, Node::State(place)) => self.serve_state(place, output),
            }
        }
    }

    /// `None` when the process is dead.
    fn next_output(&mut self, node: Node) -> Option<Output> {
        let (now, site, mut heard) = (self.now, self.seen().site_of(node), Vec::new());
        let process = match node {
            Node::Engine(place) => self.engines[place].as_mut()?,
            Node::State(place) => self.places[place].process.as_mut()?,
        };
        let me = process.host.tier().map_or(process.process, |tier| tier.replica.id().0);
        let Self { watch, views, trace, outside, homes, .. } = self;
        let mut witness =
            Witness { now, site, me, watch, views, trace, outside, heard: &mut heard };
        let output = process.host.poll_output_seen(|input| witness.see(input));
        for command in process.host.engine_mut().into_iter().flat_map(|it| it.commands.drain(..)) {
            watch.commanded(now, (site, EngineId(me)), &command);
            homes.commanded(&command);
        }
        if let Node::Engine(place) = node {
            heard.into_iter().for_each(|agent| self.note_behind_cut(place, agent));
        }
        Some(output)
    }

    fn serve_engine(&mut self, place: usize, output: Output) {
        let (node, here) = (Node::Engine(place), self.sizes.edge_addr(place));
        let Some(process) = &self.engines[place] else { return };
        match output {
            Output::Engine(engine::Output::Transmit { to, name, bytes }) => {
                self.watch.transmitted(self.now, process.id(), &bytes);
                let now = process.clock.shows(self.now);
                let frame = process.host.edges().and_then(|all| all.frame(now, to, name, bytes));
                if let Some((to, frame)) = frame {
                    self.outside.send(self.now, &mut self.agenda, (here, to), &frame);
                }
            }
            // These worlds have no services, users or programs.
            Output::Engine(_) => {}
            Output::Edge { to, bytes } => {
                self.outside.send(self.now, &mut self.agenda, (here, to), &bytes);
            }
            Output::Tier(name, frame) => {
                let is_put =
                    matches!(&frame, TierFrame::Command { command, .. } if lines::is_put(command));
                self.send_on(node, name, Message::Tier(frame));
                if is_put && self.triggers.engine_dies(&mut self.rng) {
                    self.kill_engine(place);
                    self.agenda.add(self.now + Duration::from_millis(500), Event::Start(node));
                }
            }
            other => unreachable!("a process without a tier said {other:?}"),
        }
    }

    fn serve_state(&mut self, place: usize, output: Output) {
        let (node, site) = (Node::State(place), self.places[place].site);
        let Some(process) = &self.places[place].process else { return };
        let (life, id) = (process.life, process.replica().id());
        match output {
            Output::Tier(name, TierFrame::Gate(message)) => {
                self.send_on(
                    node,
                    name,
                    Message::Gate(message, process.replica().view().led_since),
                );
            }
            Output::Tier(name, frame) => {
                let to = process.connections.get(&name).map(|(link, _)| &self.links.all[link]);
                if let (TierFrame::Reply { view, reply, .. }, Some(link)) = (&frame, to) {
                    let who = (site, id, process.replica().leads());
                    let engine = EngineId(link.ends[0].process);
                    self.watch.replied(self.now, &self.views, who, (engine, *view), reply);
                    self.homes.replied(self.now, who, reply);
                }
                self.send_on(node, name, Message::Tier(frame));
            }
            Output::Site(name, message) => {
                self.wan.batches += u64::from(matches!(message, SiteMessage::Batch { .. }));
                if let Some(text) = lines::site(&message) {
                    self.trace.note(self.now, format_args!("  gate {site} => {name:?}  {text}"));
                }
                self.send_on(node, name, Message::Site(message));
            }
            Output::Queue(QueueOrder::Open { opening }) => self.open_queue(place, opening),
            Output::Queue(QueueOrder::Close) => self.close_queue(place),
            Output::Queue(QueueOrder::Append(batch)) => {
                self.order_queue(place, QueueWork::Append(batch));
            }
            Output::Queue(QueueOrder::Remove(row)) => {
                self.order_queue(place, QueueWork::Remove(row))
            }
            Output::Queue(QueueOrder::SetAside(row)) => {
                self.set_aside += 1;
                self.order_queue(place, QueueWork::Remove(row));
            }
            Output::Store(ask) => self.ask_store(place, life, id, ask),
            Output::Database(ask) => self.ask_database(place, ask),
            Output::Expelled => self.reborn(place),
            other => unreachable!("a process without an engine said {other:?}"),
        }
    }
}

impl Witness<'_> {
    fn see(&mut self, input: &CoreInput) {
        let (now, me) = (self.now, self.me);
        match input {
            CoreInput::Engine(engine::Input::Datagram { source, bytes, .. }) => {
                self.outside.note_heard(now, source.addr, bytes);
                self.heard.push(source.addr);
            }
            CoreInput::Engine(engine::Input::Reply { from, view, reply }) => {
                self.watch.replied_to(self.views, EngineId(me), *from, *view, reply);
                let (number, text) = (view.0, lines::reply(reply));
                self.trace.note(now, format_args!("  e{me} <- r{from} [{number}]  {text}"));
            }
            CoreInput::Engine(engine::Input::Gate(message)) => {
                self.watch.gate_heeded(now, EngineId(me));
                self.trace.note(now, format_args!("  e{me} <- gate  {}", lines::gate(message)));
            }
            CoreInput::Engine(engine::Input::TierUp { replica }) => {
                self.trace.note(now, format_args!("  e{me} is linked to r{replica}"));
            }
            CoreInput::Engine(engine::Input::TierDown { replica }) => {
                self.trace.note(now, format_args!("  e{me} lost r{replica}"));
            }
            CoreInput::Replica(
                replica::Input::EngineDown { engine } | replica::Input::EngineSilent { engine, .. },
            ) => {
                self.trace.note(now, format_args!("  r{me} lost its link to e{engine}"));
                self.watch.engine_gone(ReplicaId(me), *engine);
            }
            CoreInput::Replica(replica::Input::Peer { replica, news }) => {
                let text = match news {
                    PeerNews::Message(message) => lines::peer(message),
                    news => Some(format!("{news:?}")),
                };
                if let Some(text) = text {
                    self.trace.note(now, format_args!("  r{me} <- r{replica}  {text}"));
                }
            }
            CoreInput::Replica(replica::Input::Site(input)) => {
                self.note_site_input(self.site, input)
            }
            CoreInput::Gate(GateInput::FromEngine { engine, message }) => {
                let text = lines::engine(message);
                self.trace.note(now, format_args!("  gate r{me} <- e{engine}  {text}"));
            }
            CoreInput::Gate(input @ (GateInput::LinkUp { .. } | GateInput::LinkDown { .. })) => {
                self.trace.note(now, format_args!("  gate r{me}: {input:?}"));
            }
            CoreInput::Engine(_)
            | CoreInput::Pooled(..)
            | CoreInput::Replica(_)
            | CoreInput::Gate(_) => {}
        }
    }

    /// What was put of the calls here before may give way to what another site says of them.
    fn note_site_input(&mut self, site: SiteId, input: &SiteInput) {
        match input {
            SiteInput::Superseded(calls) => {
                calls.iter().for_each(|call| self.watch.forget(site, call.key));
            }
            SiteInput::KeysetPage { entries, .. } => {
                entries.iter().for_each(|entry| self.watch.forget(site, entry.key));
            }
            SiteInput::Pulled { key, .. } => self.watch.forget(site, *key),
            SiteInput::Status { .. }
            | SiteInput::BatchStored { .. }
            | SiteInput::BatchRefused { .. }
            | SiteInput::LinkDown { .. }
            | SiteInput::MovedAsk { .. }
            | SiteInput::KeysetAsk { .. }
            | SiteInput::Pull { .. }
            | SiteInput::Read { .. }
            | SiteInput::Settled { .. }
            | SiteInput::Order(_)
            | SiteInput::Sweep { .. }
            | SiteInput::GatekeeperAsk { .. }
            | SiteInput::ProgressAsk => {}
        }
    }
}

impl Seen<'_> {
    /// Whether the process at a place takes itself for the one that keeps its site's gate.
    pub(crate) fn keeps_gate(&self, place: usize) -> bool {
        self.places[place].process.as_ref().is_some_and(|process| process.tier().gate.is_open())
    }
}
