//! Which parts of a deployment's hosts can do their job, judged over the paths that calls take.
//!
//! Both edges and the witnesses run this core. Ten times a second each sends the others a *beacon*
//! with what it observes, over its public *line* and over the private *link*. So all derive the
//! same table while any path joins them, also one through a third host.
//!
//! ```text
//! beacons ─► neighbour ─► line ──┐    ┌► lead, mover ─► BGP, `/v1/ready`, the `move` program
//! SIP ─► probing ─► parties ─────┼────┼► advice ─► pings ─► a site's edge, relay and doubt
//! the sites' lease ─► verdict ───┘    └► table ─► status, alarms
//! ```
//! Fitness is a preference. A part yields only to a strictly fitter one, so a fault that hits both
//! hosts, a silent prober and a probe that never worked change nothing. The crate `lease` keeps
//! two sites from acting in one call, and the beacons only carry its messages.

mod advice;
mod beacon;
mod beside_0_5;
mod further;
mod handover;
mod introductions;
mod isolation;
mod lead;
mod lease_mail;
mod line;
mod mover;
mod neighbour;
mod options;
mod parties;
mod party_path;
mod probing;
mod responder;
mod table;
mod times;
mod verdict;

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use vocab::{Instant, SiteId, TokenSecret};

pub use advice::{Advice, EdgeUse, HostAdvice, RelayAdvice, RelayChoice, RelayProof};
pub(crate) use beacon::Traffic;
use beacon::{Beacon, Parts, Report, Signed as _, Stamp, StreamTrunk};
pub use handover::Stopping;
pub use lead::{Announce, Shortfall};
use line::Line;
pub use mover::Move;
use mover::{Mover, Stance};
use neighbour::Neighbour;
pub(crate) use options::{is_of_edge, is_refusal};
pub(crate) use parties::{Owner, Seen, Stream, Terms};
pub use responder::Responder;
pub use table::{Grade, Row};
pub use times::Times;
pub use verdict::Verdict;

/// What is known of a party, or of a closed SIP port, is forgotten after this time.
const REMEMBERED_FOR: Duration = Duration::from_mins(10);
/// A request to drain or to hand over holds for so long, which covers the stop that follows it.
const DRAINS_FOR: Duration = Duration::from_secs(3);
/// The two edges are the first of [`Config::members`].
const EDGES: [usize; 2] = [0, 1];

/// What the core is told at its start.
#[derive(Clone, Debug)]
pub struct Config {
    /// The host of site 1's edge, the host of site 2's edge, and then the witnesses.
    pub members: Vec<Member>,
    /// The hosts that have a relay and no edge. The edges probe them, and they have no vote.
    pub further: Vec<Member>,
    /// The place of this host among the members.
    pub me: usize,
    /// Differs from one start to the next.
    pub incarnation: u64,
    /// Signs the beacons.
    pub secret: TokenSecret,
    /// Both edges take SIP at one address, which moves between them.
    pub shares_address: bool,
    /// A program of the operator moves that address, or else keeps the edges' DNS records.
    pub moves: bool,
    /// Resolvers may keep those DNS records for so long.
    pub dns_ttl: Duration,
    /// The relays are those of the hosts, and have their names.
    pub runs_relays: bool,
    /// Phones can connect by TCP, TLS or WebSocket.
    pub has_listeners: bool,
    /// The operator does not mind OPTIONS to registered phones.
    pub pings_phones: bool,
    /// A line that has failed gets no new calls until it has worked for so long.
    pub probation: Duration,
    /// The time from which all [`Times`] derive.
    pub failover_after: Duration,
    /// Where phones and carriers see this edge's SIP come from.
    pub sip: SocketAddr,
}

impl Config {
    /// This host.
    #[must_use]
    pub fn own(&self) -> &Member {
        &self.members[self.me]
    }
}

/// A host that sends beacons.
#[derive(Clone, Debug)]
pub struct Member {
    /// The name of the host, and of its relay.
    pub name: String,
    /// The host's site; 0 for a witness.
    pub site: SiteId,
    /// The socket for beacons at its public address.
    pub public: SocketAddr,
    /// The socket for beacons at its private address.
    pub private: SocketAddr,
    /// The address by which engines know its edge; `None` for a witness.
    pub edge: Option<SocketAddr>,
}

/// The way that a beacon takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Path {
    /// Between the public addresses, as RTP does.
    Public,
    /// Over the private link.
    Private,
}

/// What comes in.
#[derive(Clone, Debug)]
pub enum Input {
    /// A datagram at one of the two sockets.
    Beacon {
        /// The socket.
        path: Path,
        /// The source.
        from: SocketAddr,
        /// The content, which anybody may have sent.
        bytes: Bytes,
    },
    /// Whether this host's relay answers, and has its sessions.
    Relay(bool),
    /// Whether this host's tap answers.
    Tap(bool),
    /// Whether this host's BGP session stands; `None` while that is unknown.
    Bgp(Option<bool>),
    /// The run of [`Fitness::wanted_move`] has ended, with success or without.
    Moved(bool),
    /// For so long this edge yields to one that has no fault, as a drill asks.
    StandBack(Duration),
    /// This host's relay is about to stop, so calls are to leave it if [`Fitness::can_drain`].
    Drain,
    /// This host's edge or site is about to stop, so the other host is to take over its work. The
    /// host's service repeats this request while [`Fitness::is_handing_over`].
    HandOver(Stopping),
    /// The moment of [`Output::WakeAt`] has come. An edge calls [`crate::Balancer::consult`].
    Wake,
}

/// What goes out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a beacon.
    Send {
        /// The socket.
        path: Path,
        /// The destination.
        to: SocketAddr,
        /// The datagram.
        bytes: Bytes,
    },
    /// Nothing more to do before this moment, unless something comes in.
    WakeAt(Instant),
}

/// One host's view of all members. See the module.
#[derive(Debug)]
pub struct Fitness {
    config: Config,
    times: Times,
    /// What this host said in its last beacons. Its time is that of all judgements.
    own: Report,
    /// One entry for each member. That of this host stays empty.
    neighbours: Vec<Neighbour>,
    /// The public line of each edge.
    lines: [Line; 2],
    further: further::Hosts,
    parties: parties::Parties,
    probing: probing::Probing,
    mail: lease_mail::Mail,
    reflection: beside_0_5::Reflection,
    verdict: Verdict,
    verdict_since: Instant,
    silence: isolation::Silence,
    /// The time of the tick before the present one.
    ticked_at: Instant,
    started_at: Instant,
    /// When this process started or last went on after a pause.
    awake_at: Instant,
    /// When its last three long pauses ended, the oldest first.
    stalls: [Option<Instant>; 3],
    /// When either edge was last silent. No line could be proven against the other before.
    apart_at: Instant,
    /// When the public path between the edges was last silent in both directions.
    parted_at: Instant,
    /// When neither edge last reached a site. The second gets its time to follow the first.
    unserved_at: Instant,
    /// When this edge last had a reason to yield.
    unfit_at: Option<Instant>,
    /// When SIP for the moving address last arrived only at this edge.
    held_address_at: Option<Instant>,
    /// Since when SIP for the moving address should have been arriving at this edge.
    expects_sip_since: Instant,
    /// When this edge last waited for that SIP in vain.
    missed_sip_at: Option<Instant>,
    stands_back_until: Instant,
    drains_until: Instant,
    handover: Option<handover::Handover>,
    /// When a site last said that calls still need the host that stops.
    sites_busy_at: Option<Instant>,
    mover: Mover,
    tick_at: Instant,
    /// The datagrams that were no beacons of this deployment.
    refused: u64,
    outputs: VecDeque<Output>,
}

impl Fitness {
    /// A core that has heard nobody yet.
    #[must_use]
    pub fn new(now: Instant, config: Config) -> Self {
        let own = Report {
            member: config.me as u64,
            incarnation: config.incarnation,
            number: 0,
            at: now,
            hearing: Vec::new(),
            parts: Parts { knows_lease: true, ..Parts::default() },
            traffic: Traffic::default(),
            stance: Stance::default(),
        };
        Self {
            own,
            neighbours: config.members.iter().map(Neighbour::new).collect(),
            lines: Default::default(),
            further: further::Hosts::new(now, &config.further),
            times: Times::of(config.failover_after),
            parties: Default::default(),
            probing: Default::default(),
            mail: lease_mail::Mail::new(now, &config),
            reflection: Default::default(),
            verdict: Verdict::Together,
            verdict_since: now,
            silence: Default::default(),
            ticked_at: now,
            started_at: now,
            awake_at: now,
            stalls: [None; 3],
            apart_at: now,
            parted_at: now,
            unserved_at: now,
            unfit_at: None,
            held_address_at: None,
            expects_sip_since: now,
            missed_sip_at: None,
            stands_back_until: now,
            drains_until: now,
            handover: None,
            sites_busy_at: None,
            mover: Mover::default(),
            tick_at: now,
            refused: 0,
            outputs: VecDeque::new(),
            config,
        }
    }

    /// Takes one input.
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        match input {
            Input::Beacon { path, from, bytes } => self.take_beacon(now, path, from, &bytes),
            Input::Relay(answers) => self.own.parts.relay = Some(answers),
            Input::Tap(answers) => self.own.parts.tap = Some(answers),
            Input::Bgp(stands) => self.own.parts.bgp = stands,
            Input::Moved(has_succeeded) => self.end_move(has_succeeded),
            Input::StandBack(span) => self.stands_back_until = now + span,
            Input::Drain => self.drains_until = now + DRAINS_FOR,
            Input::HandOver(stopping) => self.ask_for_handover(now, stopping),
            Input::Wake if self.is_due(now) => self.tick(now, Traffic::default()),
            Input::Wake => {}
        }
    }

    /// The next output. The caller polls until it gets [`Output::WakeAt`].
    pub fn poll_output(&mut self) -> Output {
        self.outputs.pop_front().unwrap_or(Output::WakeAt(self.tick_at))
    }

    /// Takes the secret after a step of its rotation.
    pub fn set_secret(&mut self, secret: TokenSecret) {
        self.config.secret = secret;
    }

    /// Takes the addresses of the same members after a host has been replaced.
    pub fn readdress(&mut self, members: Vec<Member>) {
        let known = self.config.members.iter_mut().zip(&mut self.neighbours);
        for ((old, neighbour), new) in known.zip(members) {
            if old.public != new.public {
                neighbour.public_address = new.public;
            }
            *old = new;
        }
    }

    /// The counters of the status.
    #[must_use]
    pub fn counters(&self) -> [(&'static str, u64); 4] {
        [
            ("beacons_refused", self.refused),
            ("beacons_reflected", self.probing.introduced),
            ("parties_probed", self.probing.sent),
            ("trunks_not_compared", self.parties.untracked),
        ]
    }

    pub(crate) fn config(&self) -> &Config {
        &self.config
    }

    pub(crate) fn times(&self) -> &Times {
        &self.times
    }

    pub(crate) fn is_due(&self, now: Instant) -> bool {
        now >= self.tick_at
    }

    /// Judges all anew, and sends the beacons. `traffic` is what this host's balancer observes.
    pub(crate) fn tick(&mut self, now: Instant, traffic: Traffic) {
        self.ticked_at = std::mem::replace(&mut self.own.at, now);
        self.note_pause(now.since(self.tick_at));
        self.tick_at = now + self.times.tick;
        self.own.number += 1;
        self.own.traffic = traffic;
        self.own.parts.stands_back = now < self.stands_back_until;
        self.own.parts.drains = now < self.drains_until && self.can_drain();
        self.own.hearing = self.neighbours.iter().map(Neighbour::hearing).collect();
        if EDGES.contains(&self.config.me) {
            self.judge_handover();
            self.judge_parties();
            self.judge_lines();
            self.judge_peer();
            self.judge_silence();
            self.judge_lead();
            self.probe_further();
        }
        self.judge_move();
        for to in 0..self.neighbours.len() {
            if to != self.config.me {
                self.send_beacon(to);
            }
        }
        if EDGES.contains(&self.config.me) {
            self.reflect_beside_0_5();
            self.introduce_phones();
        }
    }

    fn note_pause(&mut self, pause: Duration) {
        if pause >= self.times.hiccup {
            self.awake_at = self.own.at;
        }
        if pause >= self.times.late {
            let [_, second, third] = self.stalls;
            self.stalls = [second, third, Some(self.own.at)];
        }
        let [oldest, _, newest] = self.stalls;
        let decisive = if self.own.parts.starves { newest } else { oldest };
        self.own.parts.starves = self.is_within(decisive, self.times.lasting);
    }

    /// A beacon with nothing but this host's report, which names no party and no other host.
    fn bare_beacon(&self, to: usize) -> Beacon {
        Beacon {
            stamp: Stamp { incarnation: self.own.incarnation, nanos: self.own.at.0 },
            echo: self.neighbours[to].echo,
            report: self.own.clone(),
            relayed: Vec::new(),
            sightings: Vec::new(),
            paths: Vec::new(),
            stream_trunks: Vec::new(),
            lease: Vec::new(),
        }
    }

    fn send_beacon(&mut self, to: usize) {
        let is_news = |report: &&Report| {
            let member = report.member as usize;
            let arrivals = [Path::Public, Path::Private].map(|path| self.arrival(member, to, path));
            member != to && !arrivals.into_iter().any(|at| self.is_within(at, self.times.hiccup))
        };
        let relayed = self.others().filter_map(|member| self.heard(member)).filter(is_news);
        let mut beacon = Beacon { relayed: relayed.cloned().collect(), ..self.bare_beacon(to) };
        let mail = self.mail.take(to);
        let mut bundles = mail.chunks(lease_mail::IN_ONE_BEACON).map(<[_]>::to_vec);
        beacon.lease = bundles.next().unwrap_or_default();
        if EDGES.contains(&to) {
            let is_standby = self.config.shares_address && !self.parties.is_standby;
            let probation = self.config.probation;
            beacon.sightings = self.further.sightings();
            beacon.paths =
                self.parties.take_reports(self.own.at, &self.times, probation, is_standby);
            let servers = beacon.paths.iter().filter_map(|it| self.parties.server_at(it.address));
            beacon.stream_trunks = servers.cloned().map(StreamTrunk::from).collect();
        }
        self.send_on_both_paths(to, &beacon);
        for lease in bundles {
            self.send_on_both_paths(to, &Beacon { lease, ..self.bare_beacon(to) });
        }
    }

    fn send_on_both_paths(&mut self, to: usize, beacon: &Beacon) {
        let bytes = beacon.seal(self.own.at, &self.config.secret);
        let public = self.neighbours[to].public_address;
        self.outputs.push_back(Output::Send {
            path: Path::Public,
            to: public,
            bytes: bytes.clone(),
        });
        let private = self.config.members[to].private;
        self.outputs.push_back(Output::Send { path: Path::Private, to: private, bytes });
    }

    fn take_beacon(&mut self, now: Instant, path: Path, from: SocketAddr, bytes: &Bytes) {
        let Some(beacon) = Beacon::open(now, bytes, &self.config.secret) else {
            match responder::Echo::open(now, bytes, &self.config.secret) {
                Some(echo) => self.take_echo(now, path, &echo),
                None => self.refused += u64::from(!self.take_response(now, from, bytes)),
            }
            return;
        };
        let is_fresh = self.is_echoed(now, &beacon);
        let Some(sender) = self.neighbour_mut(beacon.report.member) else { return };
        sender.note_stamp(beacon.stamp);
        if !is_fresh {
            return;
        }
        let member = beacon.report.member as usize;
        sender.note_clock(now, beacon.stamp);
        sender.note_beacon(now, path, from, beacon.report);
        if EDGES.contains(&member) {
            self.further.note_sightings(now, &beacon.sightings);
        }
        for report in beacon.paths {
            self.parties.note_peer(now, report);
        }
        for trunk in beacon.stream_trunks {
            self.parties.learn_server(trunk.into());
        }
        for message in beacon.lease {
            self.take_lease_message(now, member, message);
        }
        for report in beacon.relayed {
            if let Some(author) = self.neighbour_mut(report.member) {
                author.note_report(report);
            }
        }
    }

    /// Whether a beacon echoes a recent one of ours. So neither a replay nor what waited in a
    /// socket during a pause passes for a sign of life.
    fn is_echoed(&self, now: Instant, beacon: &Beacon) -> bool {
        beacon.echo.is_some_and(|echo| self.is_recent(now, echo))
    }

    fn is_recent(&self, now: Instant, own: Stamp) -> bool {
        own.incarnation == self.own.incarnation && now.since(Instant(own.nanos)) < self.times.gone
    }

    /// `None` for this host, and for a witness that only the sender's newer file has.
    fn neighbour_mut(&mut self, member: u64) -> Option<&mut Neighbour> {
        if member == self.own.member {
            return None;
        }
        self.neighbours.get_mut(usize::try_from(member).ok()?)
    }

    fn others(&self) -> impl Iterator<Item = usize> + use<> {
        self.others_than(self.config.me)
    }

    fn witnesses(&self) -> std::ops::Range<usize> {
        EDGES.len()..self.neighbours.len()
    }

    fn others_than(&self, member: usize) -> impl Iterator<Item = usize> + use<> {
        (0..self.neighbours.len()).filter(move |other| *other != member)
    }

    /// The newest report of a member, however old.
    fn report(&self, member: usize) -> Option<&Report> {
        if member == self.config.me {
            return Some(&self.own);
        }
        self.neighbours[member].report.as_ref()
    }

    /// The report of a member that is not silent.
    fn heard(&self, member: usize) -> Option<&Report> {
        self.report(member).filter(|report| self.is_within(Some(report.at), self.times.silent))
    }

    /// When a beacon of `from` last reached `to` on a path.
    fn arrival(&self, from: usize, to: usize, path: Path) -> Option<Instant> {
        self.report(to)?.hearing.get(from)?.on(path).at
    }

    /// When beacons last passed in both directions between two members.
    fn exchange(&self, one: usize, other: usize, path: Path) -> Option<Instant> {
        self.arrival(one, other, path).min(self.arrival(other, one, path))
    }

    fn is_within(&self, at: Option<Instant>, span: Duration) -> bool {
        at.is_some_and(|at| self.own.at.since(at) < span)
    }
}

/// The edge that is not `edge`.
fn peer_of(edge: usize) -> usize {
    usize::from(edge == 0)
}

/// Whether something has happened at `theirs`, and at `own` never or at least `span` earlier.
fn lags(own: Option<Instant>, theirs: Option<Instant>, span: Duration) -> bool {
    theirs.is_some_and(|theirs| own.is_none_or(|own| theirs.since(own) >= span))
}

#[cfg(test)]
mod tests;
