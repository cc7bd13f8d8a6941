//! The clock, the two networks, and the processes as their kernels see them.
//!
//! A packet for a private address passes the links of both hosts. Any other one passes their lines.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use vocab::{Instant, SiteId};

use super::Bug;
use super::damage::{ALL_LOST, Damage, Direction};
use super::links::Segment;
use super::parties::Far;
use super::plan::{HOSTS, Part, Plan, Unit};
use super::planted::Mend;
use super::scenario::{Fault, Harm};
use crate::mixed::Report;
use crate::mixed::layout::EDGE;
use crate::mixed::net::Datagram;
use crate::mixed::sites::EPOCH_MS;
use crate::mixed::timetable::Timetable;
use crate::rng::Rng;
use crate::trace::Trace;

/// The time of a packet between a phone and a host.
pub(super) const TO_PHONE: Duration = Duration::from_millis(5);
/// The time of a packet within a site.
const NEARBY: Duration = Duration::from_micros(200);
/// TCP repeats a lost segment after this time.
pub(super) const RETRANSMIT_AFTER: Duration = Duration::from_millis(200);

/// What arrives at a process.
pub(super) enum Mail {
    Datagram(Datagram),
    /// A party has written on its connection.
    Stream(Datagram),
    Host(Box<host::Input>),
    Balancer(Box<balancer::Input>),
    /// Something arrives on the connection of this number, between two processes.
    Link(u64, Segment),
    /// The pause before the next try to connect is over.
    Dial(host::LinkId),
    /// An edge orders calls to wake.
    Activate(Activation),
    /// An edge takes its order to the next process of the site.
    AskNext(Activation),
    Wake,
}

/// An edge's order that a site wake the calls of a dead one.
#[derive(Clone, Copy)]
pub(super) struct Activation {
    pub(super) by: Unit,
    pub(super) home: SiteId,
    pub(super) at: SiteId,
    /// How many processes of the site have been asked.
    pub(super) asked: usize,
}

pub(super) enum Event {
    /// Mail for this life of a process.
    Arrive(Unit, u64, Mail),
    AtPhone(Datagram),
    /// A phone learns that its connection is gone.
    Reset(SocketAddr),
    WakeCall(usize),
    /// A process that its service has started begins to work.
    Start(Unit),
    Begin(Fault),
    End(Fault),
    /// The disk of this host is saved, to be brought back later.
    Snapshot(usize),
    /// The witness dies for good.
    LoseWitness,
    /// The carrier of a call may have to send its INVITE to the next address.
    NextAddress(usize, SocketAddr),
    /// Services, routers, stores and the judge look around.
    Tick,
}

#[derive(Clone, Copy, Default)]
pub(super) struct Process {
    /// How often the process has been started.
    pub(super) life: u64,
    pub(super) exists: bool,
    pub(super) is_hung: bool,
    pub(super) wake_at: Option<Duration>,
}

/// What all parts of the world share.
pub(super) struct Net {
    pub(super) now: Duration,
    pub(super) rng: Rng,
    pub(super) plan: &'static Plan,
    pub(super) damage: Damage,
    /// The hosts that starve stand still at this moment.
    pub(super) is_in_stall: bool,
    pub(super) clock_errors_ms: [i64; HOSTS.len()],
    pub(super) bug: Option<Bug>,
    pub(super) report: Report,
    pub(super) trace: Trace,
    /// When the trace shows each input of the sites' cores.
    pub(super) inputs_during: Range<Duration>,
    pub(super) processes: [Process; Unit::COUNT],
    /// The host that gets what is for the moving address, or else the first one in the DNS.
    pub(super) holder: Option<usize>,
    /// The process that has each UDP port of each host.
    ports: BTreeMap<(usize, u16), Unit>,
    /// The time of a packet between two data centres.
    distance: Duration,
    timetable: Timetable<Event>,
}

impl Net {
    pub(super) fn new(
        mut rng: Rng,
        plan: &'static Plan,
        bug: Option<Bug>,
        shown: Option<Range<Duration>>,
    ) -> Self {
        Self {
            now: Duration::ZERO,
            distance: rng.between_us(1_000, 20_000),
            rng,
            plan,
            damage: Damage::default(),
            is_in_stall: false,
            clock_errors_ms: [0; HOSTS.len()],
            bug,
            report: Report::default(),
            trace: Trace::new(shown.is_some()),
            inputs_during: shown.unwrap_or_default(),
            processes: [Process::default(); Unit::COUNT],
            holder: None,
            ports: BTreeMap::new(),
            timetable: Timetable::new(),
        }
    }

    pub(super) fn at(&mut self, at: Duration, event: Event) {
        self.timetable.add(at.max(self.now), event);
    }

    /// Moves the clock to the next event.
    pub(super) fn next(&mut self) -> Option<Event> {
        let (at, event) = self.timetable.next()?;
        self.now = at;
        self.damage.set_time(at);
        Some(event)
    }

    pub(super) fn life(&self, process: Unit) -> u64 {
        self.processes[process.index()].life
    }

    pub(super) fn exists(&self, process: Unit) -> bool {
        self.processes[process.index()].exists
    }

    pub(super) fn runs(&self, process: Unit) -> bool {
        let is_starved =
            self.is_in_stall && self.damage.has(Part::Cpu.at(process.host), Harm::Starves);
        self.exists(process)
            && !self.processes[process.index()].is_hung
            && !self.damage.has(Part::Host.at(process.host), Harm::Hangs)
            && !is_starved
    }

    /// Gives something to the present life of a process, after a time.
    pub(super) fn give(&mut self, after: Duration, to: Unit, mail: Mail) {
        self.at(self.now + after, Event::Arrive(to, self.life(to), mail));
    }

    pub(super) fn give_site(&mut self, after: Duration, to: Unit, input: host::Input) {
        self.give(after, to, Mail::Host(Box::new(input)));
    }

    pub(super) fn give_edge(&mut self, after: Duration, to: Unit, input: balancer::Input) {
        self.give(after, to, Mail::Balancer(Box::new(input)));
    }

    pub(super) fn bind(&mut self, process: Unit, address: SocketAddr) {
        self.ports.insert((process.host, address.port()), process);
    }

    /// Sends a datagram of a process.
    pub(super) fn send(&mut self, from: Unit, datagram: Datagram) {
        let to = datagram.to;
        let is_forged = datagram.from.ip() == EDGE.ip() && self.holder != Some(from.host);
        if is_forged && self.plan.shape.has_floating_address() {
            return;
        }
        if let Some(party) = Far::party_at(to.ip()) {
            if self.passes(Part::Line.at(from.host), party, Direction::Out) {
                self.at(self.now + TO_PHONE, Event::AtPhone(datagram));
            }
            return;
        }
        let way = if to.ip() == EDGE.ip() {
            self.holder.map(|host| Part::Line.at(host))
        } else {
            self.plan.way_to(to.ip())
        };
        let Some(way) = way else { return };
        if way.host != from.host {
            let leaves = self.passes(way.part.at(from.host), Far::Host(way.host), Direction::Out);
            if !leaves || !self.enters(way, Far::Host(from.host), to.port()) {
                return;
            }
        }
        let Some(&process) = self.ports.get(&(way.host, to.port())) else { return };
        let delay = self.delay(from.host, way.host);
        if self.exists(process) {
            self.give(delay, process, Mail::Datagram(datagram));
        } else if from.part == Part::Edge && matches!(process.part, Part::Site | Part::Engine) {
            self.give_edge(2 * delay, from, balancer::Input::EngineUnreachable { addr: to });
        }
    }

    /// Sends a datagram of a phone or a carrier to the moving address, or to that of one edge.
    pub(super) fn send_from_party(&mut self, datagram: Datagram) {
        if let Some(host) = self.plan.way_to(datagram.to.ip()).map(|way| way.host).or(self.holder)
            && let Some(party) = Far::party_at(datagram.from.ip())
            && self.enters(Part::Line.at(host), party, datagram.to.port())
        {
            self.give(TO_PHONE, Part::Edge.at(host), Mail::Datagram(datagram));
        }
    }

    fn enters(&mut self, way: Unit, from: Far, port: u16) -> bool {
        let is_closed = port == EDGE.port() && !self.damage.is_sound(Part::SipPort.at(way.host));
        !is_closed && self.passes(way, from, Direction::In)
    }

    fn passes(&mut self, way: Unit, far: Far, direction: Direction) -> bool {
        match self.damage.loss(way, far, direction) {
            0 => true,
            ALL_LOST => false,
            loss => !self.rng.chance(loss),
        }
    }

    pub(super) fn delay(&self, from: usize, to: usize) -> Duration {
        if self.plan.hosts[from].site == self.plan.hosts[to].site { NEARBY } else { self.distance }
    }

    /// How long TCP takes over the links of two hosts, which are not cut.
    pub(super) fn stream_delay(&mut self, from: usize, to: usize) -> Duration {
        if from == to {
            return NEARBY;
        }
        self.delay(from, to)
            + self.repairs(Part::Link.at(from), Far::Host(to))
            + self.repairs(Part::Link.at(to), Far::Host(from))
    }

    /// The time that TCP spends on repeating one segment over a line or a link.
    pub(super) fn repairs(&mut self, way: Unit, far: Far) -> Duration {
        let mut time = Duration::ZERO;
        let loss = self.damage.lasting_loss(way, far, Direction::Out);
        while (1..ALL_LOST).contains(&loss) && self.rng.chance(loss) {
            time += RETRANSMIT_AFTER;
        }
        time
    }

    /// Whether the bug of this run has taken a mend out.
    pub(super) fn lacks(&self, mend: Mend) -> bool {
        self.bug.is_some_and(|bug| bug.mend == mend)
    }

    /// What the wall clock of a host shows.
    pub(super) fn wall_ms(&self, host: usize) -> u64 {
        (EPOCH_MS + self.now.as_millis() as u64).saturating_add_signed(self.clock_errors_ms[host])
    }

    /// The age of the deployment by that clock.
    pub(super) fn age_s(&self, host: usize) -> u64 {
        self.wall_ms(host).saturating_sub(EPOCH_MS) / 1_000
    }

    /// What the clock of a process shows. No two lives of any processes count from one moment.
    pub(super) fn clock(&self, process: Unit) -> Instant {
        self.origin(process) + self.now
    }

    fn origin(&self, process: Unit) -> Instant {
        let number = self.life(process) * Unit::COUNT as u64 + process.index() as u64;
        Instant((1 << 50) + (number << 40))
    }

    /// A process wants to be woken then, by its own clock. An earlier wake does no harm.
    pub(super) fn wake_at(&mut self, process: Unit, at: Instant) {
        let wanted = at.since(self.origin(process)).max(self.now);
        let set = &mut self.processes[process.index()].wake_at;
        if at != Instant::NEVER && set.is_none_or(|set| wanted < set) {
            *set = Some(wanted);
            self.give(wanted - self.now, process, Mail::Wake);
        }
    }

    pub(super) fn note(&mut self, line: fmt::Arguments<'_>) {
        self.trace.note(Instant(0) + self.now, line);
    }
}
