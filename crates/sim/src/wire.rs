//! What `node` and the kernel do for the links of a host: they dial, carry frames, and give a
//! connection up when the machine at its other end answers nothing.
//!
//! A process that stands still keeps its connections, because its kernel answers for it. A message
//! on an old connection may arrive after one on the next.

use std::net::SocketAddr;
use std::time::Duration;

use host::{Input, LinkEvent, LinkId};
use tier_protocol::frame::TierFrame;
use vocab::{EngineId, Instant};

use crate::event::{Event, Message, Node};
use crate::links::{Dialling, Link};
use crate::world::World;

/// Way of a message within a site, microseconds.
const LAN: (u64, u64) = (30, 1_500);
const TICK: Duration = Duration::from_millis(100);
/// A connection is given up after its way has been cut for so long: within a site, and between two.
const SILENCE: [Duration; 2] = [Duration::from_secs(3), Duration::from_secs(6)];
/// So is one whose other end has not proven itself after this time.
const PROVE_WITHIN: Duration = Duration::from_secs(2);
const BACK_OFF_MIN: Duration = Duration::from_millis(50);
const BACK_OFF_MAX: Duration = Duration::from_secs(1);

impl World {
    pub(crate) fn begin_dialling(&mut self, node: Node, name: LinkId, address: SocketAddr) {
        self.diallings += 1;
        let place = self.places.iter().position(|place| place.address.ip() == address.ip());
        let to = Node::State(place.expect("only state processes are dialled"));
        let dialling = Dialling { number: self.diallings, to, back_off: BACK_OFF_MIN };
        if let Some(process) = self.process_mut(node) {
            process.dialling.insert(name, dialling);
        }
        self.agenda.add(self.now, Event::Dial { node, name, dialling: dialling.number });
    }

    /// One try to connect.
    pub(crate) fn dial(&mut self, node: Node, name: LinkId, dialling: u64) {
        let Some(process) = self.process(node) else { return };
        let wanted = process.dialling.get(&name).filter(|wanted| wanted.number == dialling);
        let (Some(Dialling { to, .. }), from) = (wanted.copied(), process.process) else { return };
        if let Some(until) = self.seen().paused_until(node) {
            return self.agenda.add(until, Event::Dial { node, name, dialling });
        }
        if self.cut_since(node, to).or(self.cut_since(to, node)).is_some() {
            return self.dial_again(node, name, false);
        }
        let Some(listening) = self.process(to).map(|process| process.process) else {
            self.dial_again(node, name, false);
            return self.tell_link(node, name, LinkEvent::Refused);
        };
        let link = self.links.make(self.now, name, (node, from), (to, listening));
        if let Some(process) = self.process_mut(node) {
            process.connections.insert(name, (link, 0));
        }
        self.carry(link, 1, Message::Dial);
    }

    fn dial_again(&mut self, node: Node, name: LinkId, has_lived: bool) {
        let wanted = self.process_mut(node).and_then(|process| process.dialling.get_mut(&name));
        let Some(wanted) = wanted else { return };
        wanted.back_off =
            if has_lived { BACK_OFF_MIN } else { (wanted.back_off * 2).min(BACK_OFF_MAX) };
        let Dialling { number: dialling, back_off, .. } = *wanted;
        self.agenda.add(self.now + back_off, Event::Dial { node, name, dialling });
    }

    /// Tells a host something of a link that is no frame.
    fn tell_link(&mut self, node: Node, name: LinkId, event: LinkEvent<()>) {
        fn of<F>(event: LinkEvent<()>) -> LinkEvent<F> {
            match event {
                LinkEvent::Up { named } => LinkEvent::Up { named },
                LinkEvent::Refused => LinkEvent::Refused,
                LinkEvent::Down | LinkEvent::Frame(()) => LinkEvent::Down,
            }
        }
        match name {
            LinkId::ToSite(..) | LinkId::FromSite(_) => {
                self.give(node, Input::Site(name, of(event)))
            }
            _ => self.give(node, Input::Tier(name, of(event))),
        }
    }

    fn connection(&self, node: Node, name: LinkId) -> Option<(u64, usize)> {
        self.process(node)?.connections.get(&name).copied()
    }

    /// A host sends on one of its links.
    pub(crate) fn send_on(&mut self, node: Node, name: LinkId, message: Message) {
        if let Some((link, end)) = self.connection(node, name)
            && self.links.all[&link].ends[end].is_up
        {
            self.carry(link, 1 - end, message);
        }
    }

    /// Since when nothing passes from one process to another.
    fn cut_since(&self, from: Node, to: Node) -> Option<Instant> {
        let sites = (self.seen().site_of(from), self.seen().site_of(to));
        if sites.0 == sites.1 { self.links.cut_since(from, to) } else { self.wan.cut_since(sites) }
    }

    /// Brings a message to the end that it is for, or keeps it on a way that is cut.
    fn carry(&mut self, link: u64, end: usize, message: Message) {
        let Some(of) = self.links.all.get(&link) else { return };
        let (from, to, joins_sites) = (of.ends[1 - end].node, of.ends[end].node, of.joins_sites());
        if self.cut_since(from, to).is_some() {
            return self.link_mut(link).waiting[end].push_back(message);
        }
        let slow = self.links.way_us(from, to);
        let way = if joins_sites { self.wan_way() } else { (LAN.0 + slow / 2, LAN.1 + slow) };
        let stream = link * 2 + u64::from(end == 1);
        let at = self.outside.network.stream(u64::MAX - 1, stream, self.now, way);
        self.agenda.add(at, Event::Message { link, end, message });
    }

    fn link_mut(&mut self, link: u64) -> &mut Link {
        self.links.all.get_mut(&link).expect("the caller found it")
    }

    pub(crate) fn heal_way(&mut self, from: Node, to: Node, cut: u64) {
        self.links.heal(from, to, cut);
        self.carry_waiting();
    }

    /// What has waited goes on, or waits again if its way is still cut.
    pub(crate) fn carry_waiting(&mut self) {
        for link in self.links.all.keys().copied().collect::<Vec<_>>() {
            for end in [0, 1] {
                for message in std::mem::take(&mut self.link_mut(link).waiting[end]) {
                    self.carry(link, end, message);
                }
            }
        }
    }

    /// A message arrives at an end of a link.
    pub(crate) fn receive(&mut self, link: u64, end: usize, message: Message) {
        let Some(of) = self.links.all.get(&link).filter(|link| link.ends[end].is_open) else {
            return;
        };
        let (me, other) = (of.ends[end], of.ends[1 - end]);
        if let Some(until) = self.seen().paused_until(me.node) {
            return self.agenda.add(until, Event::Message { link, end, message });
        }
        match (message, me.node) {
            (Message::Close, _) => self.close(link, end),
            (message @ (Message::Dial | Message::Accept), node) => {
                if let Message::Dial = message {
                    self.carry(link, 0, Message::Accept);
                }
                self.link_mut(link).ends[end].is_up = true;
                if let Some(process) = self.process_mut(node) {
                    process.connections.insert(me.name, (link, end));
                }
                self.tell_link(node, me.name, LinkEvent::Up { named: None });
            }
            (
                Message::Tier(TierFrame::Command { partition, command, sent_us }),
                Node::State(place),
            ) => {
                self.command_arrives(
                    place,
                    (me.name, EngineId(other.process)),
                    partition,
                    command,
                    sent_us,
                );
            }
            (Message::Tier(frame), node) => {
                self.give(node, Input::Tier(me.name, LinkEvent::Frame(frame)));
            }
            (Message::Gate(message, led_since), node) => {
                self.watch.gate_speaks.insert(EngineId(me.process), led_since);
                self.give(node, Input::Tier(me.name, LinkEvent::Frame(TierFrame::Gate(message))));
            }
            (Message::Site(message), node) => {
                self.give(node, Input::Site(me.name, LinkEvent::Frame(message)));
            }
        }
    }

    /// A host closes the connection of a link.
    pub(crate) fn close_named(&mut self, node: Node, name: LinkId) {
        if let Some((link, end)) = self.connection(node, name) {
            self.shut(link, end);
        }
    }

    /// Closes one end without a word to its host.
    fn shut(&mut self, link: u64, end: usize) {
        let of = self.link_mut(link);
        of.ends[end].is_open = false;
        let (me, made_at) = (of.ends[end], of.made_at);
        if of.ends[1 - end].is_open {
            self.carry(link, 1 - end, Message::Close);
        }
        if let Some(process) = self.process_mut(me.node) {
            process.connections.remove(&me.name);
        }
        self.dial_again(me.node, me.name, me.is_up && self.now.since(made_at) > BACK_OFF_MAX);
    }

    /// A connection breaks at one end, or that end notices that the other has closed it.
    pub(crate) fn close(&mut self, link: u64, end: usize) {
        let me = self.links.all.get(&link).map(|link| link.ends[end]);
        let Some(me) = me.filter(|me| me.is_open) else { return };
        self.shut(link, end);
        if me.is_up {
            self.trace.note(self.now, format_args!("  {:?} lost {:?}", me.node, me.name));
            self.tell_link(me.node, me.name, LinkEvent::Down);
        }
    }

    /// The process of a node is gone.
    pub(crate) fn drop_links(&mut self, node: Node) {
        for (link, end) in self.links.ends_of(node) {
            self.shut(link, end);
        }
    }

    /// Breaks every link between two places, at both ends at once. A process that stands still
    /// notices it when it goes on.
    pub(crate) fn reset(&mut self, one: Node, other: Node) {
        for (node, far) in [(one, other), (other, one)] {
            for (link, end) in self.links.ends_of(node) {
                if self.links.all[&link].ends[1 - end].node == far {
                    self.receive(link, end, Message::Close);
                }
            }
        }
    }

    pub(crate) fn tick(&mut self) {
        self.close_silent();
        self.links.prune();
        self.wan_tick();
        self.operators().operator();
        self.operators().steer_sites();
        self.agenda.add(self.now + TICK, Event::Tick);
    }

    fn close_silent(&mut self) {
        let mut silent = Vec::new();
        for (id, link) in &self.links.all {
            for end in [0, 1] {
                let (me, other) = (link.ends[end], link.ends[1 - end]);
                let is_over = match (me.is_up, self.cut_since(other.node, me.node)) {
                    (false, _) => self.now.since(link.made_at) >= PROVE_WITHIN,
                    (true, None) => false,
                    (true, Some(since)) => {
                        let patience = SILENCE[usize::from(link.joins_sites())];
                        self.now.since(since.max(link.made_at)) >= patience
                    }
                };
                if is_over && me.is_open && self.seen().paused_until(me.node).is_none() {
                    silent.push((*id, end));
                }
            }
        }
        for (link, end) in silent {
            self.close(link, end);
        }
    }
}
