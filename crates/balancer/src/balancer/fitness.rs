//! What a balancer tells the [`Fitness`] of its host, and what it does with the result.

use std::net::{IpAddr, SocketAddr};

use edge::Remote;
use vocab::Instant;

use super::line_check::LineCheck;
use super::{Balancer, Input};
use crate::fitness::{Advice, EdgeUse, Fitness, RelayChoice, RelayProof, Traffic};
use crate::{Planted, health};

/// Connections that one consultation closes, so that the handshakes at the other edge are spread.
const SENT_AWAY_AT_ONCE: usize = 500;

/// What a balancer keeps from one consultation to the next.
#[derive(Debug, Default)]
pub(super) struct Consulted {
    traffic: Traffic,
    line_check: LineCheck,
    /// The public address of this host. SIP from there, as of a drill, has passed no router.
    own_ip: Option<IpAddr>,
    /// What the pings pass on to the sites.
    pub(super) advice: Advice,
    /// The other edge reaches a site that can serve.
    peer_serves: bool,
    /// The other edge could also take this edge's address.
    pub(super) may_move: bool,
    /// The other edge is silent, and this one has an address of its own. When a cut ends, SIP can
    /// then arrive before the policy that the other edge has made meanwhile.
    pub(super) may_lack_policy: bool,
}

impl Consulted {
    /// Notes a message from outside. A connection says nothing of where the address is now.
    pub(super) fn note_sip(&mut self, now: Instant, source: Remote, is_response: bool) {
        if source.transport.is_stream() || self.own_ip == Some(source.addr.ip()) {
            return;
        }
        self.traffic.sip_at = Some(now);
        if is_response {
            self.traffic.response_at = Some(now);
            self.line_check.note_response(source.addr);
        }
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
        fitness.tick(now, self.consulted.traffic.clone());

        let peer = fitness.peer_traffic();
        self.consulted.own_ip = Some(fitness.config().own().public.ip());
        self.consulted.peer_serves = peer.is_some_and(|peer| !peer.serving().is_empty());
        self.consulted.may_move = self.consulted.peer_serves && fitness.config().shares_address;
        self.consulted.may_lack_policy = peer.is_none() && !fitness.config().shares_address;
        self.consulted.advice = self.with_planted(fitness.advice());
        self.judge(now, health::Input::ServedElsewhere(fitness.served_elsewhere()));
        if let Some(policy) = peer.and_then(|peer| peer.policy.clone()) {
            self.handle_input(now, Input::Peer(policy));
        }
        if fitness.has_handed_over() {
            self.edge.send_away(now, SENT_AWAY_AT_ONCE);
        }
        self.check_line(now, fitness);
        self.drain_edge(now);
    }

    fn check_line(&mut self, now: Instant, fitness: &Fitness) {
        let Some(unproven_for) = fitness.own_address_unproven_for() else { return };
        let name = self.config.own_name.as_ref().or(self.config.common_name.as_ref());
        let Some(own_name) = name.cloned() else { return };
        let site = fitness.config().own().site;
        for peer in self.consulted.line_check.take_due(now, unproven_for) {
            let request =
                self.consulted.line_check.request(peer, site, &own_name, &self.config.secret);
            self.send_outside(peer, request);
        }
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
        let edge = self.edge.stats();
        traffic.has_connections = edge.open.values().sum::<usize>() > edge.outward;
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
