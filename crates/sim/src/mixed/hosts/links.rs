//! The TCP connections between the processes of the sites, over the private links.
//!
//! Bytes wait behind a short cut for their next retransmission, and a connection breaks behind a
//! longer one. The kernel of a hung process takes bytes, but no new connection gets through its
//! handshake.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use host::{Input, LinkEvent, LinkId};
use tier_protocol::SiteMessage;
use tier_protocol::frame::TierFrame;

use super::net::{Mail, Net, RETRANSMIT_AFTER};
use super::plan::{Part, Unit};
use crate::mixed::links::{BACK_OFF, UNANSWERED_MAX};

/// TCP, TLS and the proof of the secret each take a round trip.
const HANDSHAKE_WAYS: u32 = 6;

/// What arrives at one end of a connection.
pub(super) enum Segment {
    Up,
    Tier(Box<TierFrame>),
    Site(Box<SiteMessage>),
    Down,
}

/// One end of a connection, until its process closes it.
struct End {
    name: LinkId,
    far: Unit,
    /// What this end has sent into a cut.
    unsent: Vec<Segment>,
    /// When the last segment of this end arrives. No later one overtakes it.
    arrives_at: Duration,
    stalled_since: Option<Duration>,
    /// When `unsent` is tried again, and the timeout that has led to that (RFC 6298 §5.5).
    retransmission: Option<(Duration, Duration)>,
}

struct Dialling {
    to: Unit,
    pause: Duration,
}

#[derive(Default)]
pub(super) struct Links {
    /// The open ends, by their process and the number of their connection.
    ends: BTreeMap<(Unit, u64), End>,
    /// The connections that their process has been told of.
    standing: BTreeMap<(Unit, LinkId), u64>,
    dialling: BTreeMap<(Unit, LinkId), Dialling>,
    made: u64,
}

impl Links {
    pub(super) fn dial(&mut self, net: &mut Net, from: Unit, name: LinkId, address: SocketAddr) {
        let way = net.plan.way_to(address.ip()).expect("only hosts are dialled");
        let to = Part::Site.at(way.host);
        self.dialling.insert((from, name), Dialling { to, pause: BACK_OFF[0] });
        self.connect(net, from, name);
    }

    /// Tries once to connect.
    pub(super) fn connect(&mut self, net: &mut Net, from: Unit, name: LinkId) {
        if self.number_of(from, name).is_some() {
            return;
        }
        let Some(dialling) = self.dialling.get_mut(&(from, name)) else { return };
        let to = dialling.to;
        let is_linked = net.damage.are_linked(from.host, to.host);
        let way = net.delay(from.host, to.host);
        if !is_linked || !net.runs(to) {
            if is_linked && !net.exists(to) {
                net.give_site(2 * way, from, news(name, LinkEvent::Refused, LinkEvent::Refused));
            }
            net.give(2 * way + dialling.pause, from, Mail::Dial(name));
            dialling.pause = BACK_OFF[1].min(2 * dialling.pause);
            return;
        }
        dialling.pause = BACK_OFF[0];
        self.made += 1;
        let number = self.made;
        let accepted =
            if joins_sites(name) { LinkId::FromSite(number) } else { LinkId::Engine(number) };
        let arrives_at = net.now + HANDSHAKE_WAYS * way;
        for (process, name, far) in [(from, name, to), (to, accepted, from)] {
            let end = End {
                name,
                far,
                unsent: Vec::new(),
                arrives_at,
                stalled_since: None,
                retransmission: None,
            };
            self.ends.insert((process, number), end);
            net.give(arrives_at - net.now, process, Mail::Link(number, Segment::Up));
        }
    }

    pub(super) fn send(&mut self, net: &mut Net, from: Unit, name: LinkId, segment: Segment) {
        if let Some(&number) = self.standing.get(&(from, name))
            && let Some(end) = self.ends.get_mut(&(from, number))
        {
            end.unsent.push(segment);
            end.flush(net, from, number);
        }
    }

    /// What a process hears of a segment.
    pub(super) fn receive(
        &mut self,
        net: &mut Net,
        at: Unit,
        number: u64,
        segment: Segment,
    ) -> Option<Input> {
        let name = self.ends.get(&(at, number))?.name;
        Some(match segment {
            Segment::Up => {
                self.standing.insert((at, name), number);
                news(name, LinkEvent::Up { named: None }, LinkEvent::Up { named: None })
            }
            Segment::Tier(frame) => Input::Tier(name, LinkEvent::Frame(*frame)),
            Segment::Site(message) => Input::Site(name, LinkEvent::Frame(*message)),
            Segment::Down => {
                self.close(net, at, name);
                news(name, LinkEvent::Down, LinkEvent::Down)
            }
        })
    }

    pub(super) fn close(&mut self, net: &mut Net, at: Unit, name: LinkId) {
        self.standing.remove(&(at, name));
        if let Some(number) = self.number_of(at, name)
            && let Some(mut end) = self.ends.remove(&(at, number))
        {
            end.unsent.push(Segment::Down);
            end.flush(net, at, number);
            // The far end must get its reset even if the cut ends before the next tick.
            if !end.unsent.is_empty()
                && let Some(far) = self.ends.get_mut(&(end.far, number))
            {
                far.stalled_since.get_or_insert(net.now);
            }
            net.give(BACK_OFF[0], at, Mail::Dial(name));
        }
    }

    pub(super) fn hang_up(&mut self, net: &mut Net, at: Unit, name: LinkId) {
        self.dialling.remove(&(at, name));
        self.close(net, at, name);
    }

    /// Closes the connections of a process that has ended.
    pub(super) fn bury(&mut self, net: &mut Net, process: Unit) {
        self.dialling.retain(|(from, _), _| *from != process);
        let names: Vec<LinkId> = self.ends_of(process).map(|(_, end)| end.name).collect();
        for name in names {
            self.close(net, process, name);
        }
    }

    /// Sends what has waited, and breaks the connections that have stalled for too long.
    pub(super) fn tick(&mut self, net: &mut Net) {
        let mut healed = Vec::new();
        for (&(process, number), end) in &mut self.ends {
            end.flush(net, process, number);
            if net.damage.are_linked(process.host, end.far.host) && end.unsent.is_empty() {
                if end.stalled_since.take().is_some() {
                    healed.push((process, number, end.far));
                }
            } else if *end.stalled_since.get_or_insert(net.now) + UNANSWERED_MAX <= net.now {
                net.give(Duration::ZERO, process, Mail::Link(number, Segment::Down));
            }
        }
        for (process, number, far) in healed {
            if !self.ends.contains_key(&(far, number)) {
                let round_trip = 2 * net.delay(process.host, far.host);
                net.give(round_trip, process, Mail::Link(number, Segment::Down));
            }
        }
    }

    fn ends_of(&self, process: Unit) -> impl Iterator<Item = (u64, &End)> {
        self.ends.range((process, 0)..(process, u64::MAX)).map(|((_, number), end)| (*number, end))
    }

    fn number_of(&self, process: Unit, name: LinkId) -> Option<u64> {
        self.ends_of(process).find(|(_, end)| end.name == name).map(|(number, _)| number)
    }
}

impl End {
    fn flush(&mut self, net: &mut Net, from: Unit, number: u64) {
        if self.unsent.is_empty() || self.retransmission.is_some_and(|(at, _)| net.now < at) {
            return;
        }
        if !net.damage.are_linked(from.host, self.far.host) {
            let timeout = match self.retransmission {
                Some((_, before)) => 2 * before,
                None => RETRANSMIT_AFTER + 2 * net.delay(from.host, self.far.host),
            };
            self.retransmission = Some((net.now + timeout, timeout));
            return;
        }
        self.retransmission = None;
        for segment in self.unsent.drain(..) {
            let delay = net.stream_delay(from.host, self.far.host);
            self.arrives_at = self.arrives_at.max(net.now + delay);
            net.give(self.arrives_at - net.now, self.far, Mail::Link(number, segment));
        }
    }
}

fn joins_sites(name: LinkId) -> bool {
    matches!(name, LinkId::ToSite(..) | LinkId::FromSite(_))
}

fn news(name: LinkId, of_site: LinkEvent<SiteMessage>, of_tier: LinkEvent<TierFrame>) -> Input {
    if joins_sites(name) { Input::Site(name, of_site) } else { Input::Tier(name, of_tier) }
}
