//! What a balancer tells the [`Fitness`] of its host, and what it does with the result.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use edge::scan::{Kind, Scan, lines_called, parameter};
use edge::{Aim, Outgoing, Remote};
use vocab::{Instant, SiteId, Token, TokenKind, TokenSecret};

use super::{Balancer, Input};
use crate::fitness::{
    Advice, EdgeUse, Fitness, Owner, RelayChoice, RelayProof, Seen, Stream, Terms, Traffic,
    is_of_edge, is_refusal,
};
use crate::{LeaseMail, LeaseReport, Planted, health};

/// Connections that one consultation closes, so that the handshakes at the other edge are spread.
const SENT_AWAY_AT_ONCE: usize = 500;

/// What a balancer keeps from one consultation to the next.
#[derive(Debug, Default)]
pub(super) struct Consulted {
    traffic: Traffic,
    /// What the datagrams since the last consultation have shown of their parties.
    seen: Vec<(Instant, SocketAddr, Seen)>,
    /// The evidence from TCP and TLS connections since the last consultation.
    seen_on_streams: Vec<(Instant, Stream, Seen)>,
    /// The responses to requests of either edge since then.
    responses: Vec<(Instant, SocketAddr, Bytes)>,
    /// The public address of this host. SIP from there, as of a drill, has passed no router.
    own_ip: Option<IpAddr>,
    /// The site of this host.
    own_site: Option<SiteId>,
    /// The edge has just lost both other hosts, and passes only OPTIONS and the parties' ACKs.
    pub(super) is_muted: bool,
    /// When a party last sent a request, on any transport.
    requested_at: Instant,
    /// The private address of this host, while its link loses packets.
    lossy_link_at: Option<IpAddr>,
    /// What the pings pass on to the sites.
    pub(super) advice: Advice,
    /// The other edge reaches a site that can serve.
    peer_serves: bool,
    /// The other edge could also take this edge's address.
    pub(super) may_move: bool,
    /// The other edge is silent, and this one has an address of its own. When a cut ends, SIP can
    /// then arrive before the policy that the other edge has made meanwhile.
    pub(super) may_lack_policy: bool,
    /// When a site last said that calls still need the host that stops.
    pub(super) sites_busy_at: Option<Instant>,
    /// How many connections have yet to be closed for a cut link; `None` while there is no cut.
    to_send_away: Option<usize>,
    /// The lease's settings, which every ping carries. Each site's messages are added to a copy.
    pub(super) lease: Option<LeaseMail>,
    /// The messages of the lease that pongs have brought since the last consultation.
    mail_from_sites: Vec<lease::Message>,
    /// The engines whose last pong said that they hold a lease.
    leaseholders: BTreeSet<SocketAddr>,
    /// The messages that the next pings carry.
    pub(super) mail_for_sites: Vec<(SiteId, lease::Message)>,
}

/// Whether a message accepts a REGISTER, and leaves its user with a binding.
fn is_registration(bytes: &[u8]) -> bool {
    bytes.starts_with(b"SIP/2.0 200 ")
        && lines_called(bytes, b"cseq", b"cseq").next().is_some_and(|it| it.ends_with(b"REGISTER"))
        && lines_called(bytes, b"contact", b"m").next().is_some()
}

/// Classifies a message that a site sends. It counts as evidence if it accepts a registration, or
/// if its receiver has to answer at once (RFC 3261 §17.2.1).
fn seen_in_sent(bytes: &[u8]) -> Option<Seen> {
    if bytes.starts_with(b"INVITE ") {
        Some(Seen::Invite)
    } else if bytes.starts_with(b"OPTIONS ") {
        let via = lines_called(bytes, b"via", b"v").next().unwrap_or_default();
        // The answer to the probe for a second flow goes to the peer edge.
        parameter(via, b"maddr").is_none().then_some(Seen::Ping)
    } else {
        is_registration(bytes).then_some(Seen::Registration)
    }
}

/// Classifies a response by the kind of request that it answers, which its token names.
fn seen_in_response(bytes: &[u8], scan: &Scan<'_>, token: &Token) -> Seen {
    if token.kind == TokenKind::Probe && !is_of_edge(token) {
        let is_of_operator = token.ordinal == Token::OPERATORS_HOP;
        let owner = if is_of_operator { Owner::Operator } else { Owner::Tenant };
        Seen::TrunkPong(Terms { owner, watch_every: Duration::from_secs(token.salt.into()) })
    } else if is_refusal(bytes) {
        Seen::Refusal
    } else if is_of_edge(token) {
        Seen::ProbeAnswer
    } else if scan.cseq.is_some_and(|cseq| cseq == b"1 OPTIONS") {
        Seen::PhonePong
    } else {
        Seen::Response
    }
}

impl Consulted {
    /// Notes a datagram from outside.
    pub(super) fn note_sip(
        &mut self,
        now: Instant,
        source: Remote,
        bytes: &Bytes,
        scan: &Scan<'_>,
        token: Option<Token>,
    ) {
        if source.transport.is_stream() || !self.is_party(source.addr) {
            return;
        }
        self.traffic.sip_at = Some(now);
        if matches!(scan.kind, Kind::Request { .. }) {
            self.requested_at = now;
        }
        let (Kind::Response, Some(token)) = (scan.kind, token) else { return };
        self.traffic.response_at = Some(now);
        if is_of_edge(&token) {
            return self.responses.push((now, source.addr, bytes.clone()));
        }
        self.seen.push((now, source.addr, seen_in_response(bytes, scan, &token)));
    }

    /// Notes a message that has just been read from a connection. `server` is where that
    /// connection leads, if the edge could open it again.
    pub(super) fn note_stream_sip(
        &mut self,
        now: Instant,
        source: Remote,
        server: Option<&Aim>,
        bytes: &[u8],
        secret: &TokenSecret,
    ) {
        if !self.is_party(source.addr) {
            return;
        }
        self.traffic.stream_at = Some(now);
        if !bytes.starts_with(b"SIP/") {
            self.requested_at = now;
            return;
        }
        let scan = Scan::of(bytes);
        let Some(token) = scan.token(secret) else { return };
        let stream = server.cloned().map_or(Stream::FromPhone(source), Stream::ToServer);
        self.seen_on_streams.push((now, stream, seen_in_response(bytes, &scan, &token)));
    }

    /// Notes a message of a site for a connection.
    pub(super) fn note_stream_sent(&mut self, now: Instant, outgoing: &Outgoing) {
        let Outgoing { to, name, bytes, .. } = outgoing;
        if !self.is_party(to.addr) {
            return;
        }
        let Some(seen) = seen_in_sent(bytes) else { return };
        // An app that is woken by a push must not be kept awake by probes (RFC 8599).
        let mut contacts = lines_called(bytes, b"contact", b"m");
        if contacts.any(|contact| memchr::memmem::find(contact, b";pn-prid=").is_some()) {
            return;
        }
        let stream = match to.connection {
            Some(_) => Stream::FromPhone(*to),
            None => {
                Stream::ToServer(Aim { transport: to.transport, addr: to.addr, name: name.clone() })
            }
        };
        self.seen_on_streams.push((now, stream, seen));
    }

    /// Notes a datagram of a site.
    pub(super) fn note_sent(&mut self, now: Instant, to: SocketAddr, bytes: &[u8]) {
        if self.is_party(to)
            && let Some(seen) = seen_in_sent(bytes)
        {
            self.seen.push((now, to, seen));
        }
    }

    /// Takes the messages out of a pong of `site`, and notes how its lease stands.
    pub(super) fn note_lease(&mut self, now: Instant, site: SiteId, report: &mut LeaseReport) {
        let Some(own_site) = self.own_site else { return };
        self.mail_from_sites.append(&mut report.messages);
        if site != own_site {
            self.traffic.far_pong_at = Some(now);
        }
        if report.needs_no_vote {
            self.traffic.needs_no_vote_at = Some(now);
        }
    }

    /// Returns whether a pong ends a time in which its engine had no lease.
    pub(super) fn ends_lapse(&mut self, engine: SocketAddr, report: &LeaseReport) -> bool {
        if report.holds_own || report.holds_other {
            return self.leaseholders.insert(engine);
        }
        self.leaseholders.remove(&engine);
        false
    }

    /// Whether the way to an engine passes a link that loses packets.
    pub(super) fn is_behind_loss(&self, engine: SocketAddr) -> bool {
        self.lossy_link_at.is_some_and(|own| own != engine.ip())
    }

    /// Nothing is noted outside a deployment, where no consultation would take it.
    fn is_party(&self, address: SocketAddr) -> bool {
        self.own_ip.is_some_and(|own| own != address.ip())
    }
}

impl Balancer {
    /// Wakes the fitness core of this edge, if it is due. Drain the outputs of both afterwards.
    pub fn consult(&mut self, now: Instant, fitness: &mut Fitness) {
        if !fitness.is_due(now) {
            return;
        }
        // The balancer must notice its own pause before it reports which engines answer.
        self.handle_input(now, Input::Wake);
        self.observe_traffic(now);
        for (at, party, seen) in self.consulted.seen.drain(..) {
            fitness.note_party(at, party, seen);
        }
        for (at, stream, seen) in self.consulted.seen_on_streams.drain(..) {
            fitness.note_stream_party(at, stream, seen);
        }
        fitness.keep_connected(|id| self.edge.has_connection(id));
        for (at, party, bytes) in self.consulted.responses.drain(..) {
            fitness.take_response(at, party, &bytes);
        }
        fitness.note_busy_sites(self.consulted.sites_busy_at);
        for message in self.consulted.mail_from_sites.drain(..) {
            fitness.pass_on(message, |site| self.engines.is_pinged_back(site));
        }
        fitness.tick(now, self.consulted.traffic.clone());

        let peer = fitness.peer_traffic();
        self.consulted.own_ip = Some(fitness.config().own().public.ip());
        self.consulted.own_site = Some(fitness.config().own().site);
        self.consulted.is_muted = fitness.is_muted(self.consulted.requested_at);
        self.consulted.peer_serves = peer.is_some_and(|peer| !peer.serving().is_empty());
        self.consulted.may_move = self.consulted.peer_serves && fitness.config().shares_address;
        self.consulted.may_lack_policy = peer.is_none() && !fitness.config().shares_address;
        self.consulted.advice = self.with_planted(fitness.advice());
        self.consulted.advice.is_isolated = fitness.is_isolated(self.outside_at);
        self.consulted.advice.hears_nobody = fitness.hears_nobody(self.outside_at);
        self.judge(now, health::Input::ServedElsewhere(fitness.served_elsewhere()));
        if let Some(policy) = peer.and_then(|peer| peer.policy.clone()) {
            self.handle_input(now, Input::Peer(policy));
        }
        if fitness.has_handed_over() {
            self.edge.send_away(now, SENT_AWAY_AT_ONCE);
        }
        self.send_phones_to_their_calls(now, fitness);
        self.edge.close_unanswered(now, &fitness.take_long_unreached());
        for (party, request) in fitness.take_requests() {
            self.send_outside(party, request);
        }
        for (stream, bytes) in fitness.take_stream_requests() {
            let (to, name) = match stream {
                Stream::ToServer(Aim { transport, addr, name }) => {
                    (Remote { transport, addr, connection: None }, name)
                }
                Stream::FromPhone(phone) => (phone, None),
            };
            let outgoing = Outgoing { to, name, ours: Bytes::new(), bytes };
            self.edge.handle_input(now, edge::Input::Send(outgoing));
        }
        self.make_up_for_loss(now, fitness);
        self.ping_with_mail(now, fitness);
        self.drain_edge(now);
    }

    /// Pings at once, so that the messages of the lease do not wait for another round. The usual
    /// round is put off a little, and so takes place only if the next consultation is late.
    fn ping_with_mail(&mut self, now: Instant, fitness: &mut Fitness) {
        self.consulted.lease = Some(LeaseMail {
            failover_after: fitness.config().failover_after,
            has_witness: fitness.has_witness(),
            is_beside_0_5: fitness.is_beside_0_5(),
            ..LeaseMail::default()
        });
        self.consulted.mail_for_sites = fitness.take_mail_for_sites();
        self.ping_at = self.ping_at.min(now);
        self.wake(now);
        self.ping_at = self.ping_at + self.config.ping_every / 4;
    }

    /// Notes which paths lose packets, and sends the copies that are due on them.
    fn make_up_for_loss(&mut self, now: Instant, fitness: &Fitness) {
        if self.planted == Some(Planted::NoResend) {
            return;
        }
        let private_ip = fitness.config().own().private.ip();
        self.consulted.lossy_link_at = fitness.has_lossy_link().then_some(private_ip);
        self.resends.lossy = fitness.lossy_paths();
        for (party, copy) in self.resends.take_due(now, fitness.times().tick) {
            self.send_outside(party, copy);
        }
    }

    /// Closes the connections that a cut parts from their calls, so that the phones connect to the
    /// other edge. It does so once, because a phone that comes back has no other edge.
    fn send_phones_to_their_calls(&mut self, now: Instant, fitness: &Fitness) {
        let running_at = self.policy.runner_of(fitness.config().members[0].site);
        let is_given_up = fitness.have_phones_to_leave();
        if self.consulted.traffic.reached.contains(&running_at) && !is_given_up {
            self.consulted.to_send_away = None;
        } else if is_given_up || fitness.is_cut_from_calls(running_at) {
            let left = self.consulted.to_send_away.unwrap_or_else(|| self.accepted_connections());
            let count = left.min(SENT_AWAY_AT_ONCE);
            self.consulted.to_send_away = Some(left - count);
            if count > 0 {
                self.edge.send_away(now, count);
            }
        }
    }

    fn accepted_connections(&self) -> usize {
        let edge = self.edge.stats();
        edge.open.values().sum::<usize>().saturating_sub(edge.outward)
    }

    fn observe_traffic(&mut self, now: Instant) {
        let traffic = &mut self.consulted.traffic;
        traffic.reached = self.engines.sites().filter(|site| self.engines.commits(*site)).collect();
        traffic.was_probed = self.probes > 0;
        traffic.policy = Some(self.policy.clone());
        if !traffic.serving().is_empty() {
            traffic.served_at = Some(now);
        }
        if self.engines.count_up() > 0 {
            traffic.engine_at = Some(now);
        }
        self.consulted.traffic.has_connections = self.accepted_connections() > 0;
    }

    /// Whether the calls of an engine that cannot commit have anywhere else to go.
    pub(super) fn has_fitter_engine(&self, engine: SocketAddr) -> bool {
        self.consulted.peer_serves
            || self.engines.another_commits(engine, self.config.health.auto_failover)
    }

    fn with_planted(&self, mut advice: Advice) -> Advice {
        for host in &mut advice.hosts {
            if self.planted == Some(Planted::EdgeWithoutLine) {
                host.edge_use = EdgeUse::All;
            }
            if self.planted == Some(Planted::RelayWithoutLine) {
                host.relay_choice = RelayChoice::Usual;
                host.relay_proof = RelayProof::None;
            }
        }
        advice
    }
}
