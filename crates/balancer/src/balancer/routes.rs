//! How a balancer's policy changes, and which site gets the messages of a home.

use edge::scan::{Kind, Scan};
use vocab::{Instant, SiteId};

use super::{Balancer, Before, Message, Output};
use crate::pins::Pin;
use crate::policy::RouteOrder;
use crate::{EdgeFrame, Planted, Policy, health};

/// So many first requests can wait for a round of pings.
const POSTPONED_MAX: usize = 256;

/// Why a [`RouteOrder`] is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RouteRefusal {
    /// It sends calls to a site that the balancer does not know.
    UnknownSite(SiteId),
    /// Its version is not above that of the policy in force.
    OldVersion {
        /// Of the order.
        version: u64,
        /// Of the policy.
        in_force: u64,
    },
}

impl Balancer {
    /// Takes an operator's order; drain [`Self::poll_output`] after it.
    ///
    /// # Errors
    /// When the order does not fit this balancer. Nothing is changed then.
    pub fn set_route(&mut self, now: Instant, order: RouteOrder) -> Result<(), RouteRefusal> {
        let named = order.serves.values().chain(order.weights.iter().flat_map(|all| all.keys()));
        if let Some(site) = named.into_iter().find(|site| !self.config.sites.contains_key(site)) {
            return Err(RouteRefusal::UnknownSite(*site));
        }
        let in_force = self.policy.version;
        if let Some(version) = order.version.filter(|version| *version <= in_force) {
            return Err(RouteRefusal::OldVersion { version, in_force });
        }
        self.judge(now, health::Input::Order(order));
        self.drain_edge(now);
        Ok(())
    }

    pub(super) fn set_policy(&mut self, now: Instant, policy: Policy) {
        self.put_in_force(now, policy.clone());
        self.judge(now, health::Input::Policy(policy));
    }

    pub(super) fn put_in_force(&mut self, now: Instant, policy: Policy) {
        self.outputs.push_back(Output::Keep(policy.clone()));
        self.engines.set_fenced(policy.failover.fences.keys().copied().collect());
        let before = std::mem::replace(&mut self.policy, policy);
        if before.version != self.policy.version {
            let (regions, forget_at) =
                (self.config.regions.clone(), now + self.config.route_memory);
            self.before = Some(Before { policy: before, regions, forget_at });
            self.changes += 1;
        }
        self.edge.hurry(now);
    }

    /// A datagram has come from outside. If it ends a silence while other sites seem dead, it may
    /// be this data centre that was cut off. A round of pings shows that.
    pub(super) fn note_outside(&mut self, now: Instant) {
        let silence = now.since(std::mem::replace(&mut self.outside_at, now));
        let (engines, health) = (&self.engines, &self.config.health);
        let hears_nobody = || !engines.sites().any(|site| engines.answers(site));
        if silence >= health.dead_after
            && health.auto_failover
            && (self.judge.doubts_any(now) || hears_nobody() || self.consulted.may_lack_policy)
        {
            self.asks_until = Some(now + 2 * self.config.ping_every);
        }
    }

    /// Whether engines may seem silent only because this host has stood still. Messages then wait,
    /// since each retransmission may meet a further pause.
    pub(super) fn has_just_resumed(&self, now: Instant) -> bool {
        let health = &self.config.health;
        health.auto_failover && self.resumed_at.is_some_and(|at| now.since(at) < health.dead_after)
    }

    /// Keeps a first request until that round is over. The edge repeats those of connections.
    pub(super) fn postpone(&mut self, message: Message) {
        if message.source.transport.is_stream() || self.postponed.len() >= POSTPONED_MAX {
            self.drops.no_engine += 1;
        } else {
            self.postponed.push(message);
        }
    }

    /// The site that can serve the calls of `home` at this moment, if one can.
    pub(super) fn server_of(&self, now: Instant, home: SiteId) -> Option<SiteId> {
        let routed = self.policy.runner_of(home);
        let may_live =
            || self.engines.is_healthy(home) || self.engines.is_first_pong_due(now, home);
        if routed != home && self.judge.may_be_undone(now, home) && may_live() {
            return None;
        }
        if self.engines.is_healthy(routed) {
            return (!self.judge.awaits_order(now, home)).then_some(routed);
        }
        // No message of a living site is routed to a dead one.
        if self.engines.is_healthy(home) && self.planted != Some(Planted::NeverRearms) {
            return Some(home);
        }
        self.judge.detour(now, routed).filter(|to| self.engines.is_healthy(*to))
    }

    pub(super) fn send_home(&mut self, now: Instant, home: SiteId, message: Message) {
        let server = self.server_of(now, home).filter(|_| self.asks_until.is_none());
        if message.bytes.starts_with(b"BYE ") && self.planted != Some(Planted::ByeNotDated) {
            self.byes.note(now, message.call, server);
            // Another site may forward it to the home, which may be dead already.
            if server.is_some_and(|site| site != home) && !self.policy.is_fenced(home) {
                self.byes.note_forwarded(now, message.call, home);
            }
        }
        if let Some(site) = server {
            self.detoured += u64::from(site != self.policy.runner_of(home));
            return self.send_to_server(now, site, message);
        }
        self.drops.no_engine += 1;
        // The edge repeats what came over a connection.
        if self.config.health.auto_failover && !message.source.transport.is_stream() {
            let missed = self.policy.runner_of(home);
            let is_missed = !self.engines.is_healthy(missed) && !self.has_just_resumed(now);
            let missed = is_missed.then_some(missed);
            self.waiting.keep(now, (home, missed), message.source, &message.bytes);
        }
    }

    /// Sends a message of a call to the site that serves it, with the delay of the call's BYE.
    fn send_to_server(&mut self, now: Instant, site: SiteId, message: Message) {
        let Some(delay) = self.byes.delay(now, message.call) else {
            return self.send_to_site(site, None, message);
        };
        let Message { source, bytes, call, copy } = message;
        let Some(addr) = self.engines.pick(site, call, copy) else {
            self.drops.no_engine += 1;
            return;
        };
        let bytes = EdgeFrame::encode_delayed(source, bytes, delay, &self.config.secret);
        self.outputs.push_back(Output::ToEngine { addr, bytes });
    }

    pub(super) fn review_byes(&mut self, now: Instant) {
        let lossy = self.engines.take_lossy(self.config.ping_every);
        let engines = &self.engines;
        // Any site may have forwarded a BYE to the engine that is gone.
        let is_in_doubt = self.byes.has_lost_engine(now, engines.count_up());
        let may_have_missed =
            |site: &SiteId| is_in_doubt || lossy.contains(site) || !engines.is_healthy(*site);
        let silent: Vec<_> = engines.sites().filter(may_have_missed).collect();
        self.byes.review(now, &silent, self.config.down_after + 3 * self.config.ping_every);
    }

    /// Sends the datagrams that waited to the sites that can serve them by now.
    pub(super) fn send_waiting(&mut self, now: Instant) {
        if self.asks_until.take_if(|until| *until <= now).is_some() {
            self.edge.hurry(now);
            for message in std::mem::take(&mut self.postponed) {
                let bytes = message.bytes.clone();
                self.begin(now, message, &Scan::of(&bytes));
            }
        } else if self.asks_until.is_some() {
            return;
        }
        let mut waiting = std::mem::take(&mut self.waiting);
        for datagram in waiting.take(now, |home| self.server_of(now, home).is_some()) {
            // A site that is back gets the repetitions of the phones. A 2xx or a BYE cannot wait
            // for that, because the ring time or the session timer of its call runs on.
            let missed = datagram.missed.filter(|_| !crate::races_timer(&datagram.bytes));
            let server = self.server_of(now, datagram.home);
            let Some(site) = server.filter(|site| Some(*site) != missed) else { continue };
            let (source, bytes) = (datagram.source, datagram.bytes);
            let scan = Scan::of(&bytes);
            let call = self.call_of(&scan, scan.token(&self.config.secret), &bytes);
            self.rerouted += 1;
            self.send_to_server(now, site, Message { source, bytes: bytes.clone(), call, copy: 0 });
        }
        self.waiting = waiting;
    }

    /// Where an INVITE or a CANCEL must go because of an INVITE before it. `first` is the site
    /// that the policy prefers for it.
    pub(super) fn pin_of(
        &self,
        now: Instant,
        message: &Message,
        kind: Kind<'_>,
        first: Option<SiteId>,
    ) -> Option<Pin> {
        let is_cancel = match kind {
            _ if self.planted == Some(Planted::NoPin) => return None,
            Kind::Request { method: b"INVITE", .. } => false,
            Kind::Request { method: b"CANCEL", .. } => true,
            Kind::Request { .. } | Kind::Response | Kind::KeepAlive | Kind::NotSip => return None,
        };
        // A call may ring for longer than its pin lasts.
        let likely = first.filter(|site| is_cancel && self.engines.is_silent(*site));
        let likely = likely.map(|site| Pin { site, offered_by: None, changes: self.changes });
        let pin = self.pins.get(message.call).or(likely)?;
        if self.engines.is_healthy(pin.site) {
            // After a change, the request is offered to the site of the policy before.
            return (pin.changes == self.changes).then_some(pin);
        }
        // A CANCEL that waits does no harm, and one that gets 481 is not repeated. A site
        // that another one hears may have begun the call, and will answer through that one.
        let is_alive = self.judge.peer_that_hears(now, pin.site).is_some();
        let patience = self.config.health.dead_after * if is_cancel || is_alive { 2 } else { 1 };
        let may_be_stalled = self.engines.is_silent(pin.site)
            && self.policy.serves(pin.site) == pin.site
            && self.judge.missed_for(now, pin.site) < patience;
        may_be_stalled.then_some(pin)
    }

    /// The backup of the silent site that may have begun what this retransmission or CANCEL belongs
    /// to. A third site has no copy, and would begin it again. `first` is as for [`Self::pin_of`].
    pub(super) fn heir_of(
        &self,
        message: &Message,
        kind: Kind<'_>,
        first: Option<SiteId>,
    ) -> Option<SiteId> {
        if message.copy == 0 && !matches!(kind, Kind::Request { method: b"CANCEL", .. }) {
            return None;
        }
        let site = self.pins.get(message.call).map(|pin| pin.site).or(first)?;
        let takes = |site: &SiteId| self.engines.is_healthy(*site);
        self.config.health.backups.get(&site).copied().filter(|it| !takes(&site) && takes(it))
    }

    /// A silent site gets the request all the same: it may be stalled, or hear without being heard.
    pub(super) fn send_pinned(&mut self, pin: Pin, message: Message) {
        if self.engines.is_healthy(pin.site) {
            return self.send_to_site(pin.site, pin.offered_by, message);
        }
        self.pinned += 1;
        let engine = self.engines.pick_silent(pin.site, message.call);
        self.send_to(engine, message.source, pin.offered_by, message.bytes, true);
    }
}
