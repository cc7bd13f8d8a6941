//! The [`Balancer`] itself: for each datagram that comes in, at most one goes out. The token in the
//! message, the policy and the health of the engines decide where it goes.
//!
//! ```text
//! outside ─► has a token? ─yes─► serves[site] ─► of its healthy engines the call's
//!                 │no
//!                 └─► offered to the site of the previous policy (64*T1 long), which may return it
//!                     └─► the site of its region, or that of (policy, source, Call-ID),
//!                         or a stand-in
//! ```
//! Deliberately absent: any table that must be right. Whatever depends on an earlier message is
//! found in the token of a later one, or computed from what a CANCEL and a retransmission repeat.
//! One table ([`Copies`]) recognises retransmissions, and may forget them; so may another
//! ([`Waiting`]) that saves phones a retransmission when their site is given up, and a third
//! ([`Pins`]) that keeps an INVITE with a site that stalls.

mod config;
mod connections;
mod fitness;
mod observers;
mod overload;
mod regions;
mod routes;

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use edge::refusal::{self, Refusal};
use edge::scan::{Kind, Scan};
use edge::{Edge, Remote, SocketOrder};
use vocab::{CallKey, Connection, Instant, SiteId, Token, TokenKind, TokenSecret};

pub use config::Config;

use crate::byes::Byes;
use crate::copies::Copies;
use crate::edge_frame::{EdgeFrame, MESSAGE_BYTES_MAX};
use crate::engines::{Engines, Pong};
use crate::health::{self, Judge, SiteHealth};
use crate::pins::{Pin, Pins};
use crate::planted::Planted;
use crate::policy::Policy;
use crate::probe;
use crate::regions::{Region, of_request};
use crate::resends::{Resends, is_urgent};
use crate::stats::{Drops, Stats};
use crate::stream_frame::StreamFrame;
use crate::waiting::Waiting;

pub use routes::RouteRefusal;

/// What comes in.
#[derive(Clone, Debug)]
pub enum Input {
    /// A datagram on the outer socket.
    Outside {
        /// Its source.
        source: SocketAddr,
        /// Its content.
        bytes: Bytes,
    },
    /// A datagram on the inner socket.
    Engine {
        /// Its source.
        from: SocketAddr,
        /// Its content, which should be an [`EdgeFrame`].
        bytes: Bytes,
    },
    /// The operating system says that nobody listens at this edge port (ICMP).
    EngineUnreachable {
        /// The edge port.
        addr: SocketAddr,
    },
    /// For the edge: the event of a socket, or the order to leave.
    Edge(edge::Input),
    /// A whole policy, such as that of the last [`Output::Keep`] before a restart. Ignored unless
    /// it is newer than the one in force.
    SetPolicy(Policy),
    /// The policy of another balancer, which is taken if it ranks above this one's.
    Peer(Policy),
    /// The regions of a configuration that was read again.
    SetRegions(Vec<Region>),
    /// The secret after a step of its rotation.
    SetSecret(Box<TokenSecret>),
    /// What became of [`Output::Activate`]: calls it is about, or why not.
    Activation {
        /// The dead site.
        home: SiteId,
        /// The answer.
        answer: Result<u64, String>,
    },
    /// The moment of [`Output::WakeAt`] has come.
    Wake,
}

/// What goes out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send on the inner socket.
    ToEngine {
        /// The edge port.
        addr: SocketAddr,
        /// An encoded [`EdgeFrame`].
        bytes: Bytes,
    },
    /// Send on the outer socket.
    ToOutside {
        /// The destination.
        to: SocketAddr,
        /// The datagram.
        bytes: Bytes,
    },
    /// The same, with a refusal of the balancer's own: no engine has counted it.
    Refuse {
        /// The destination.
        to: SocketAddr,
        /// The response.
        bytes: Bytes,
    },
    /// This policy is in force: write it down for a restart. No output waits for that.
    Keep(Policy),
    /// Do this with a connection.
    Socket(Connection, SocketOrder),
    /// Order `at` to wake the calls that it keeps for `home`, which is dead. Only with
    /// [`health::Config::auto_failover`].
    Activate {
        /// The dead site.
        home: SiteId,
        /// Who keeps its copies.
        at: SiteId,
    },
    /// Nothing more to do before this moment, unless something comes in.
    WakeAt(Instant, Reason),
}

/// What a balancer waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// The next round of pings.
    Ping,
    /// An engine has been silent for too long.
    Silence,
    /// The policy before is forgotten.
    RouteMemory,
    /// A site may have to be judged anew.
    Health,
    /// The edge repeats a message, or looks at a connection.
    Edge,
}

/// The balancer of one edge. See the module.
#[derive(Debug)]
pub struct Balancer {
    config: Config,
    engines: Engines,
    policy: Policy,
    before: Option<Before>,
    ping_at: Instant,
    /// When this balancer last went on after standing still, so that its engines seemed silent.
    resumed_at: Option<Instant>,
    /// Until then its sockets hold the SIP of a long pause, which another balancer may have passed
    /// on long ago. Whoever still waits for an answer retransmits.
    stale_until: Instant,
    /// When the last datagram came from outside.
    outside_at: Instant,
    /// Until then the messages of calls wait for a round of pings.
    asks_until: Option<Instant>,
    /// The first requests that wait for that round. At a quiet edge each retransmission would
    /// begin another round, so they cannot be left to their senders.
    postponed: Vec<Message>,
    waiting: Waiting,
    byes: Byes,
    resends: Resends,
    not_sip: Window,
    judge: Judge,
    judge_at: Instant,
    consulted: fitness::Consulted,
    /// Of each witness: the life and the number of its newest report.
    reports: BTreeMap<String, (u64, u64)>,
    copies: Copies,
    edge: Edge,
    edge_at: Instant,
    pins: Pins,
    /// Of the policy's version and of the regions.
    changes: u64,
    planted: Option<Planted>,
    outputs: VecDeque<Output>,
    outside_in: u64,
    repeated: u64,
    outside_out: u64,
    offered: u64,
    bounced: u64,
    refused: u64,
    probes: u64,
    rerouted: u64,
    detoured: u64,
    pinned: u64,
    /// By the name of a region: its requests that went home, and those that went elsewhere.
    by_region: BTreeMap<String, [u64; 2]>,
    drops: Drops,
}

/// The policy and the regions that were in force before.
#[derive(Debug)]
struct Before {
    policy: Policy,
    regions: Vec<Region>,
    forget_at: Instant,
}

/// A message from outside on its way to an engine.
#[derive(Clone, Debug)]
struct Message {
    source: Remote,
    bytes: Bytes,
    /// The call it belongs to, or what stands for one where it names none.
    call: CallKey,
    /// Copies of it that came before.
    copy: usize,
}

/// Counts what came within the current second.
#[derive(Debug)]
struct Window {
    opened_at: Instant,
    count: u32,
}

impl Balancer {
    /// A balancer that has heard of no engine yet; its first output is a round of pings.
    #[must_use]
    pub fn new(now: Instant, config: Config) -> Self {
        let mut balancer = Self {
            engines: Engines::new(now, &config.sites, config.down_after),
            policy: config.policy.clone(),
            before: None,
            ping_at: now,
            resumed_at: None,
            stale_until: now,
            outside_at: now,
            asks_until: None,
            postponed: Vec::new(),
            waiting: Waiting::default(),
            byes: Byes::default(),
            resends: Resends::default(),
            not_sip: Window { opened_at: now, count: 0 },
            judge: Judge::new(
                now,
                config.health.clone(),
                config.sites.keys().copied(),
                config.policy.clone(),
            ),
            judge_at: Instant::NEVER,
            consulted: fitness::Consulted::default(),
            reports: BTreeMap::new(),
            copies: Copies::new(),
            edge: Edge::new(config.edge.clone()),
            edge_at: Instant::NEVER,
            pins: Pins::default(),
            changes: 0,
            planted: None,
            outputs: VecDeque::new(),
            outside_in: 0,
            repeated: 0,
            outside_out: 0,
            offered: 0,
            bounced: 0,
            refused: 0,
            probes: 0,
            rerouted: 0,
            detoured: 0,
            pinned: 0,
            by_region: BTreeMap::new(),
            drops: Drops::default(),
            config,
        };
        balancer.wake(now);
        balancer
    }

    /// Puts a bug back, for the simulator's proof of itself.
    #[doc(hidden)]
    pub fn plant(&mut self, planted: Planted) {
        self.planted = Some(planted);
        self.judge.plant(planted);
    }

    /// Takes one input.
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        if now.since(self.ping_at) >= 2 * self.config.health.dead_after {
            self.stale_until = now + self.config.ping_every;
            self.judge(now, health::Input::MayBeOutdated(true));
            self.wake(now);
        }
        match input {
            Input::Outside { .. } if now < self.stale_until => self.drops.stale += 1,
            Input::Outside { source, bytes } => self.take_outside(now, source.into(), bytes),
            Input::Edge(input) => self.edge.handle_input(now, input),
            Input::Engine { from, bytes } => self.take_frame(now, from, &bytes),
            Input::EngineUnreachable { addr } => self.engines.note_unreachable(now, addr),
            Input::SetPolicy(policy) if policy.is_newer_than(&self.policy) => {
                self.judge(now, health::Input::MayBeOutdated(true));
                self.set_policy(now, policy);
                self.send_waiting(now);
            }
            Input::SetPolicy(_) => {}
            Input::Peer(theirs) => {
                if let Some(policy) = self.policy.following(theirs) {
                    self.set_policy(now, policy);
                }
                self.judge(now, health::Input::MayBeOutdated(false));
                self.send_waiting(now);
            }
            Input::SetSecret(secret) => self.config.secret = *secret,
            Input::SetRegions(regions) => self.set_regions(now, regions),
            Input::Activation { home, answer } => {
                self.judge(now, health::Input::Activation { home, answer });
                self.edge.hurry(now);
                self.send_waiting(now);
            }
            Input::Wake => self.wake(now),
        }
        self.drain_edge(now);
    }

    /// The next output. The caller polls until it gets [`Output::WakeAt`].
    pub fn poll_output(&mut self) -> Output {
        if let Some(output) = self.outputs.pop_front() {
            return output;
        }
        let mut wake = (self.ping_at, Reason::Ping);
        let silence = self.engines.next_silence().map(|at| (at, Reason::Silence));
        let memory = self.before.as_ref().map(|before| (before.forget_at, Reason::RouteMemory));
        let health = Some((self.judge_at, Reason::Health));
        for (at, reason) in
            [silence, memory, health, Some((self.edge_at, Reason::Edge))].into_iter().flatten()
        {
            if at < wake.0 {
                wake = (at, reason);
            }
        }
        Output::WakeAt(wake.0, wake.1)
    }

    /// Takes from `config` what changes when another host is replaced at a new address.
    pub fn readdress(&mut self, config: Config) {
        self.engines.readdress(&config.sites);
        self.config.sites = config.sites;
        self.config.own_name = config.own_name;
    }

    /// The policy in force.
    #[must_use]
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// The sites as they are judged.
    #[must_use]
    pub fn health(&self, now: Instant) -> Vec<SiteHealth> {
        self.judge.picture(now)
    }

    /// A picture of this balancer.
    #[must_use]
    pub fn stats(&self) -> Stats {
        Stats {
            policy_version: self.policy.version,
            remembers_policy: self.before.is_some(),
            fails_over: self.config.health.auto_failover,
            outside_in: self.outside_in,
            repeated: self.repeated,
            outside_out: self.outside_out,
            offered: self.offered,
            bounced: self.bounced,
            refused: self.refused,
            probes: self.probes,
            rerouted: self.rerouted,
            byes_undated: self.byes.forgotten,
            resent: self.resends.sent,
            not_resent: self.resends.skipped,
            detoured: self.detoured,
            pinned: self.pinned,
            takeovers: self.judge.takeovers(),
            drops: self.drops,
            sites: self.engines.stats(),
        }
    }

    fn wake(&mut self, now: Instant) {
        self.engines.expire(now);
        self.edge.handle_input(now, edge::Input::Wake);
        if self.before.as_ref().is_some_and(|before| now >= before.forget_at) {
            self.before = None;
        }
        if now >= self.ping_at {
            if now.since(self.ping_at) >= self.config.ping_every {
                self.resumed_at = Some(now);
            }
            self.ping_at = now + self.config.ping_every;
            self.ping(now);
            self.review_byes(now);
            self.send_waiting(now);
        }
        if now >= self.judge_at {
            self.judge(now, health::Input::Wake);
        }
    }

    fn take_outside(&mut self, now: Instant, source: Remote, bytes: Bytes) {
        self.outside_in += 1;
        self.note_outside(now);
        if bytes.len() > MESSAGE_BYTES_MAX {
            self.drops.too_long += 1;
            return;
        }
        let scan = Scan::of(&bytes);
        let token = scan.token(&self.config.secret);
        self.consulted.note_sip(now, source, &bytes, &scan, token);
        self.resends.note_received(source.addr, &scan);
        if token.as_ref().is_some_and(crate::fitness::is_of_edge) {
            return self.repeat_no_more(now, source, &bytes);
        }
        let probed = token.and_then(|token| probe::aim(&scan, &token, &self.config.secret));
        let asker = token.filter(|token| token.kind == TokenKind::Probe);
        if let Some(token) = asker
            && let Some(engine) = probe::asker(&scan, &token)
        {
            self.repeat_no_more(now, source, &bytes);
            let engine = self.engines.pick_by_id(token.site, engine.in_pool().0);
            return self.send_to(engine, source, None, bytes, false);
        }
        // One that is aimed at nothing is a request like any other.
        let token = token.filter(|token| token.kind != TokenKind::Probe);
        match scan.kind {
            Kind::KeepAlive => {
                self.drops.keep_alives += 1;
                return;
            }
            // §18.1.2: a response whose top Via is not ours "MUST be silently discarded".
            Kind::Response if token.is_none() => {
                self.drops.strange_responses += 1;
                self.repeat_no_more(now, source, &bytes);
                return;
            }
            Kind::NotSip if !self.not_sip.admits(now, self.config.not_sip_per_second_max) => {
                self.drops.not_sip += 1;
                return;
            }
            Kind::Response | Kind::NotSip | Kind::Request { .. } => {}
        }
        let call = self.call_of(&scan, token, &bytes);
        // An ACK begins nothing that the backup site would lack, and baresip sends it only once.
        let is_ack = matches!(scan.kind, Kind::Request { method: b"ACK", .. });
        if self.consulted.is_muted && !is_ack && !observers::is_of_options(&scan) {
            self.drops.fenced += 1;
            if bytes.starts_with(b"BYE ") {
                self.byes.note(now, call, None);
            }
            return;
        }
        let copy = self.copies.note(&bytes);
        self.repeated += u64::from(copy > 0);
        let message = Message { source, bytes: bytes.clone(), call, copy };
        match (probed, token) {
            (Some(site), _) => self.send_probe(site, message),
            (None, Some(token)) => self.send_home(now, token.site, message),
            (None, None) if let Some(site) = self.drilled(&scan) => {
                self.send_to_site(site, None, message)
            }
            (None, None) => self.begin(now, message, &scan),
        }
    }

    fn drilled(&self, scan: &Scan<'_>) -> Option<SiteId> {
        let rest =
            scan.call_id.filter(|_| self.config.aims_drills)?.strip_prefix(b"rehome-drill-")?;
        str::from_utf8(rest).ok()?.split_once('-')?.0.parse().ok().map(SiteId)
    }

    /// What decides which engine of a site gets a message.
    fn call_of(&self, scan: &Scan<'_>, token: Option<Token>, bytes: &Bytes) -> CallKey {
        let secret = &self.config.secret;
        let named = token.map(|token| token.key).or_else(|| scan.call(secret));
        // What names no call is refused, by any engine: it is spread.
        named.unwrap_or_else(|| secret.call_key(&[bytes]))
    }

    /// To the site that is probed, whoever serves its calls.
    fn send_probe(&mut self, site: SiteId, message: Message) {
        match self.engines.answers(site) {
            true => {
                self.probes += 1;
                self.send_to_site(site, None, message);
            }
            false => self.drops.probes += 1,
        }
    }

    /// A request without a token, or what an engine should answer with 400.
    fn begin(&mut self, now: Instant, message: Message, scan: &Scan<'_>) {
        let source = message.source;
        let ip = source.addr.ip();
        let region = of_request(&self.config.regions, ip, scan);
        let sites = self.sites_under(&self.policy, region, ip, scan);
        self.pins.expire(now);
        if let Some(pin) = self.pin_of(now, &message, scan.kind, sites.first().copied()) {
            return self.send_pinned(pin, message);
        }
        // Its first copy may have begun a call there, through this balancer's earlier life.
        if sites.first().is_some_and(|&site| self.engines.is_first_pong_due(now, site)) {
            self.drops.no_engine += 1;
            return;
        }
        // After a cut, the site beside this edge may have been replaced, and lack registrations.
        if self.asks_until.is_some() && self.consulted.may_lack_policy {
            return self.postpone(message);
        }
        let healthy = |engines: &Engines, sites: &[SiteId]| {
            sites.iter().copied().find(|&site| engines.is_healthy(site))
        };
        let heir = self.heir_of(&message, scan.kind, sites.first().copied());
        let chosen = heir.or_else(|| healthy(&self.engines, &sites)).or_else(|| {
            // A policy that gives new calls to nobody, or only to the dead, still serves: any
            // living site is better than silence.
            self.engines.sites().find(|&site| self.engines.is_healthy(site))
        });
        let Some(chosen) = chosen else {
            if self.has_just_resumed(now) && self.engines.may_be_stalled(now) {
                self.asks_until.get_or_insert(now);
                return self.postpone(message);
            }
            return self.refuse(now, &message, scan);
        };
        if let Some(region) = region.filter(|_| message.copy == 0) {
            let counts = self.by_region.entry(region.name.clone()).or_default();
            counts[usize::from(chosen != region.home)] += 1;
        }
        let before = self.before.as_ref().filter(|before| now < before.forget_at);
        let earlier = before.and_then(|before| {
            // The site that the policy before preferred may have been silent at the first copy.
            let pinned = self.pins.get(message.call).map(|pin| pin.site);
            if let Some(site) = healthy(&self.engines, pinned.as_slice()) {
                return Some(site);
            }
            let region = of_request(&before.regions, ip, scan);
            let sites = self.sites_under(&before.policy, region, ip, scan);
            healthy(&self.engines, sites.get(..1).unwrap_or_default())
        });
        let (site, offered_by) = match earlier {
            Some(earlier) if earlier != chosen && scan.kind != Kind::NotSip => {
                self.offered += 1;
                (earlier, Some(chosen))
            }
            Some(_) | None => (chosen, None),
        };
        // Only an INVITE does harm when it begins twice.
        if matches!(scan.kind, Kind::Request { method: b"INVITE", .. }) {
            self.pins.set(now, message.call, Pin { site, offered_by, changes: self.changes });
        }
        self.send_to_site(site, offered_by, message);
    }

    /// No engine is known to serve. A request that is dropped is repeated, and a 503 is final.
    fn refuse(&mut self, now: Instant, message: &Message, scan: &Scan<'_>) {
        let source = message.source;
        let is_stream = source.transport.is_stream();
        // After a 503 the phones of a dead edge may stay away for longer than their calls wait, so
        // their REGISTERs also outlast the restart of an engine.
        let registers = matches!(scan.kind, Kind::Request { method: b"REGISTER", .. });
        let is_too_soon = self.engines.may_be_stalled(now)
            || (registers && is_stream && self.engines.has_served_lately(now))
            || self.engines.may_answer_yet(now)
            || self.asks_until.is_some()
            // The repetition finds the other edge, once the address has moved there.
            || self.consulted.may_move
            // A fenced site that answers serves again as soon as the other one is judged dead.
            || self.policy.failover.fences.keys().any(|site| self.engines.answers(*site))
            || self.resumed_at.is_some_and(|at| now.since(at) < self.config.down_after);
        let answer = refusal::answer(Refusal::NoEngine, source.addr, &message.bytes, scan);
        match answer.filter(|_| !is_too_soon) {
            Some((_, bytes)) if is_stream => {
                self.refused += 1;
                self.send_by_edge(now, source, bytes);
            }
            Some((to, bytes)) => {
                self.refused += 1;
                self.outside_out += 1;
                self.outputs.push_back(Output::Refuse { to, bytes });
            }
            None => self.drops.no_engine += 1,
        }
    }

    fn send_to_site(&mut self, site: SiteId, offered_by: Option<SiteId>, message: Message) {
        let Message { source, bytes, call, copy } = message;
        let engine = self.engines.pick(site, call, copy);
        self.send_to(engine, source, offered_by, bytes, copy > 0);
    }

    fn send_to(
        &mut self,
        engine: Option<SocketAddr>,
        source: Remote,
        offered_by: Option<SiteId>,
        bytes: Bytes,
        is_repeated: bool,
    ) {
        let Some(addr) = engine else {
            self.drops.no_engine += 1;
            return;
        };
        let is_doubled = self.consulted.is_behind_loss(addr) && is_urgent(&bytes);
        let frame = EdgeFrame::inbound(source, offered_by, bytes);
        let encode = if is_repeated { EdgeFrame::encode_repeated } else { EdgeFrame::encode };
        let bytes = encode(&frame, &self.config.secret);
        if is_doubled {
            self.outputs.push_back(Output::ToEngine { addr, bytes: bytes.clone() });
        }
        self.outputs.push_back(Output::ToEngine { addr, bytes });
    }

    fn send_outside(&mut self, to: SocketAddr, bytes: Bytes) {
        self.outside_out += 1;
        self.outputs.push_back(Output::ToOutside { to, bytes });
    }

    fn send_for_site(&mut self, now: Instant, to: SocketAddr, bytes: Bytes) {
        let bytes = self.config.own_name.as_ref().map(|it| it.apply(&bytes)).unwrap_or(bytes);
        if self.edge.wants(&bytes) {
            return self.send_by_edge(now, to.into(), bytes);
        }
        self.consulted.note_sent(now, to, &bytes);
        self.resends.note_sent(now, to, &bytes);
        self.send_outside(to, bytes);
    }

    fn take_frame(&mut self, now: Instant, from: SocketAddr, bytes: &Bytes) {
        let frame = EdgeFrame::decode(bytes, &self.config.secret);
        // A witness is known by the secret alone: it stands anywhere.
        let is_known = self.engines.knows(from) || matches!(frame, Ok(EdgeFrame::Report(_)));
        let (true, Ok(frame)) = (is_known, frame) else {
            self.drops.bad_frames += 1;
            return;
        };
        match frame {
            EdgeFrame::Pong { nonce, engine, serving, peers, mut report } => {
                let is_stuck = report.as_ref().is_some_and(|report| report.is_stuck)
                    && self.planted != Some(Planted::StuckEngineServes);
                let serving = serving && !(is_stuck && self.has_fitter_engine(from));
                let shedding = report.as_ref().and_then(|report| report.shedding.clone());
                let is_slow = report.as_ref().is_some_and(|report| report.is_slow);
                let pong = Pong { engine, serving, is_stuck, is_slow, shedding };
                let healthy_before = self.count_healthy_sites();
                let site = self.engines.note_pong(now, from, Instant(nonce), pong);
                let mut is_back = self.count_healthy_sites() > healthy_before;
                if let Some(site) = site
                    && let Some(lease) = report.as_mut().and_then(|it| it.lease.as_mut())
                {
                    self.consulted.note_lease(now, site, lease);
                    is_back |= self.consulted.ends_lapse(from, lease);
                }
                if is_back {
                    self.repeat_after_gap(now);
                }
                // A site that returns, or an engine that has lost its state tier, hears nobody.
                if let Some(site) = site.filter(|_| serving) {
                    self.take_site_report(now, site, peers, report);
                }
            }
            EdgeFrame::Report(report) => self.take_report(now, report),
            EdgeFrame::Outbound { ref bytes, .. }
            | EdgeFrame::Stream(StreamFrame::Outbound(edge::Outgoing { ref bytes, .. }))
                if self.is_fenced_off(from, bytes) => {}
            EdgeFrame::Outbound { .. } | EdgeFrame::Stream(StreamFrame::Outbound(_))
                if now < self.stale_until =>
            {
                self.drops.stale += 1
            }
            EdgeFrame::Outbound { to, bytes } => {
                self.engines.note_from(from);
                self.send_for_site(now, to, bytes);
            }
            EdgeFrame::Stream(frame) => {
                self.engines.note_from(from);
                self.take_stream_frame(now, frame);
            }
            EdgeFrame::Bounce { source, to, bytes } => {
                self.engines.note_from(from);
                self.take_bounce(source.into(), to, bytes);
            }
            EdgeFrame::Inbound { .. } | EdgeFrame::Ping { .. } => self.drops.bad_frames += 1,
        }
    }

    /// Goes to the site that the policy in force chose, without an offer: no message bounces twice.
    fn take_bounce(&mut self, source: Remote, to: SiteId, bytes: Bytes) {
        self.bounced += 1;
        let scan = Scan::of(&bytes);
        let token = scan.token(&self.config.secret).filter(|it| it.kind != TokenKind::Probe);
        let call = self.call_of(&scan, token, &bytes);
        let message =
            Message { source, bytes: bytes.clone(), call, copy: self.copies.before(&bytes) };
        if let Some(token) = token {
            // Its call has moved to `to`. The offer keeps either site from giving it back again.
            let runner = self.policy.runner_of(to);
            let site = if self.engines.is_healthy(runner) { runner } else { token.site };
            return self.send_to_site(site, Some(site), message);
        }
        let region = of_request(&self.config.regions, source.addr.ip(), &scan);
        let sites = self.sites_under(&self.policy, region, source.addr.ip(), &scan);
        // As for a new request, any living site is better than silence.
        let takes = |site: &SiteId| self.engines.is_healthy(*site);
        let chosen = [to].into_iter().chain(sites).chain(self.engines.sites()).find(takes);
        match chosen {
            Some(site) => {
                self.pins.redirect(call, site);
                self.send_to_site(site, None, message);
            }
            None => self.drops.no_engine += 1,
        }
    }
}

impl Window {
    fn admits(&mut self, now: Instant, per_second_max: u32) -> bool {
        if now.since(self.opened_at) >= Duration::from_secs(1) {
            self.opened_at = now;
            self.count = 0;
        }
        self.count = self.count.saturating_add(1);
        self.count <= per_second_max
    }
}

#[cfg(test)]
mod tests;
