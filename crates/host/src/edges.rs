//! The edges in front of an engine, and the choice among them.
//!
//! A datagram leaves through the edge that its peer speaks with, because a NAT lets no other
//! one in. If that edge is silent or not known, another one that was heard recently is used.
//! So it is when the edges of a deployment advise against that one, as after the loss of its line.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use balancer::fitness::{Advice, EdgeUse, HostAdvice, RelayProof, Times};
use balancer::{EdgeFrame, SitesSeen, StreamFrame, Verdict};
use bytes::Bytes;
use edge::Outgoing;
use vocab::{Instant, Mark, Peer, SiteId, TokenSecret};

use crate::config::EdgeConfig;
use crate::lost_edges::LostEdges;

/// What an engine knows of its edges.
pub struct Edges {
    pub(crate) secret: TokenSecret,
    all: Vec<EdgeSeen>,
    near: Option<SocketAddr>,
    ours: Bytes,
    /// An edge and its advice count for so long after its last ping.
    timeout: Duration,
    /// The advice that the relays have been told.
    told: Advice,
    /// Peers can tell the edges apart.
    have_own_addresses: bool,
    lost: LostEdges,
    pub(crate) bad_frames: u64,
    /// When this process started or last went on after a pause. It could hear nobody before.
    pub(crate) awake_at: Instant,
}

struct EdgeSeen {
    address: SocketAddr,
    heard_at: Option<Instant>,
    /// When it last pinged without saying that it misses this engine.
    in_touch_at: Option<Instant>,
    /// Its last verdict about the sites, and when that came.
    verdict: Option<(SitesSeen, Instant)>,
    /// For each site, when a ping of this edge last named it as heard.
    sites_heard_at: BTreeMap<SiteId, Instant>,
    /// The sites that it heard by its last ping, while this one did not.
    vouched: Vec<SiteId>,
}

fn is_within(at: Option<Instant>, span: Duration, now: Instant) -> bool {
    at.is_some_and(|at| now.since(at) <= span)
}

/// The phones of a drill run on a host, at its private address if the public one is behind NAT.
fn runs_on(host: &HostAdvice, peer: Peer) -> bool {
    [host.public.ip(), host.edge.ip()].contains(&peer.addr.ip())
}

fn cuts_in(hosts: &[HostAdvice]) -> Vec<call::CutPath> {
    let mut cuts = Vec::new();
    for host in hosts {
        // All calls leave a relay that fails, whichever trunk they use.
        let relay = if host.relay_proof == RelayProof::Fails { None } else { host.relay.clone() };
        for &trunk in &host.cut_trunks {
            cuts.push(call::CutPath { trunk, edge: host.edge, relay: relay.clone() });
        }
    }
    cuts
}

impl EdgeSeen {
    fn new(address: SocketAddr) -> Self {
        Self {
            address,
            heard_at: None,
            in_touch_at: None,
            verdict: None,
            sites_heard_at: BTreeMap::new(),
            vouched: Vec::new(),
        }
    }

    fn said_within(&self, span: Duration, now: Instant) -> Option<&SitesSeen> {
        self.verdict.as_ref().filter(|(_, at)| now.since(*at) <= span).map(|(seen, _)| seen)
    }
}

impl Edges {
    pub(crate) fn new(
        now: Instant,
        EdgeConfig { secret, edges, near, have_own_addresses, ours }: EdgeConfig,
    ) -> Self {
        let all = edges.into_iter().map(EdgeSeen::new).collect();
        Self {
            secret,
            all,
            near,
            ours,
            timeout: Times::default().down,
            told: Advice::default(),
            have_own_addresses,
            lost: LostEdges::default(),
            bad_frames: 0,
            awake_at: now,
        }
    }

    /// Takes the addresses of the same edges after a host has been replaced.
    pub(crate) fn readdress(&mut self, config: EdgeConfig) {
        for (seen, address) in self.all.iter_mut().zip(config.edges) {
            if seen.address != address {
                *seen = EdgeSeen::new(address);
            }
        }
        self.near = config.near;
        self.ours = config.ours;
    }

    /// What the engine is to hear of lost edges after a ping. An edge is lost while its messages
    /// leave through another one, so never all of them are.
    pub(crate) fn review_edges(&mut self, now: Instant) -> Vec<engine::Input> {
        if now.since(self.awake_at) <= self.timeout {
            return Vec::new();
        }
        let advice = self.advice(now);
        let is_useless = |seen: &&EdgeSeen| {
            !is_within(seen.in_touch_at, self.timeout, now)
                || advice.iter().any(|it| {
                    it.edge == seen.address && (it.is_left || it.edge_use == EdgeUse::Nothing)
                })
        };
        let useless: Vec<_> = self.all.iter().filter(is_useless).map(|it| it.address).collect();
        if useless.len() == self.all.len() {
            return Vec::new();
        }
        // A trunk has no other edge to go to while one is useless.
        let cuts = if useless.is_empty() { cuts_in(advice) } else { Vec::new() };
        let still_works = |seen: &&EdgeSeen| {
            is_within(seen.in_touch_at, self.timeout, now)
                && advice.iter().any(|it| {
                    it.edge == seen.address && it.is_stopping && it.edge_use != EdgeUse::Nothing
                })
        };
        let stopping = self.all.iter().find(still_works).map(|seen| seen.address);
        // In a deployment, calls also have to leave the connections of an edge that shares its
        // address.
        let is_told = self.have_own_addresses || self.near.is_some();
        let lost = if is_told { useless } else { Vec::new() };
        self.lost.review(now, lost, stopping, cuts)
    }

    /// Whether the edges say that `site` is about to stop.
    pub(crate) fn is_stopping(&self, now: Instant, site: SiteId) -> bool {
        self.believed(now).is_some_and(|advice| advice.stopping_site == Some(site))
    }

    /// Whether the last ping of each edge has said that all voters know the lease.
    pub(crate) fn enforce_lease(&self) -> bool {
        let mut verdicts = self.all.iter().filter_map(|seen| seen.verdict.as_ref());
        verdicts.all(|(said, _)| said.lease.as_ref().is_some_and(|mail| !mail.is_beside_0_5))
    }

    /// Whether the edges confirm that the host of the other site is gone.
    pub(crate) fn is_survivor(&self, now: Instant) -> bool {
        self.believed(now).is_some_and(|advice| advice.is_survivor)
    }

    /// Whether the edges hear each other, so that either would tell this site of a takeover.
    pub(crate) fn are_together(&self, now: Instant) -> bool {
        self.believed(now).is_some_and(|advice| advice.is_together)
    }

    /// Whether an edge wants `site` to leave its calls to the other one. Either edge counts, since
    /// the starved one is out of date after each pause. The advice outlasts a brief pause.
    pub(crate) fn is_starved(&self, now: Instant, site: SiteId) -> bool {
        let is_just_awake = now.since(self.awake_at) < self.timeout / 3;
        let span = if is_just_awake { 5 * self.timeout } else { self.timeout };
        let mut fresh = self.all.iter().filter_map(|seen| seen.said_within(span, now));
        fresh.any(|said| said.advice.starved_site == Some(site))
    }

    /// Whether nobody hears this site of a deployment. `is_alone` says that the other site is
    /// silent, and `was_isolated` is the last result.
    pub(crate) fn is_isolated(&self, now: Instant, is_alone: bool, was_isolated: bool) -> bool {
        let Some(advice) = self.believed(now) else {
            let mut verdicts = self.all.iter().filter_map(|seen| seen.verdict.as_ref());
            let is_deployed = verdicts.any(|(said, _)| !said.advice.hosts.is_empty());
            return is_alone && (was_isolated || is_deployed && self.is_cut_off(now));
        };
        advice.is_isolated || was_isolated && advice.hears_nobody
    }

    /// Returns whether the ping came from an edge of the configuration.
    pub(crate) fn note_ping(&mut self, now: Instant, from: SocketAddr, verdict: &Verdict) -> bool {
        let Some(seen) = self.all.iter_mut().find(|seen| seen.address == from) else {
            self.bad_frames += 1;
            return false;
        };
        seen.heard_at = Some(now);
        if !verdict.is_missed {
            seen.in_touch_at = Some(now);
        }
        if let Some(sites) = verdict.sites.clone() {
            seen.sites_heard_at.extend(sites.heard.iter().map(|site| (*site, now)));
            if !sites.advice.valid_for.is_zero() {
                self.timeout = sites.advice.valid_for;
            }
            seen.verdict = Some((sites, now));
        }
        true
    }

    pub(crate) fn note_vouched(&mut self, from: SocketAddr, sites: Vec<SiteId>) {
        if let Some(seen) = self.all.iter_mut().find(|seen| seen.address == from) {
            seen.vouched = sites;
        }
    }

    /// Whether an edge has just said that it hears a site which was silent here.
    pub(crate) fn vouch_for(&self, now: Instant, site: SiteId) -> bool {
        let mut fresh = self.all.iter().filter(|it| is_within(it.heard_at, self.timeout, now));
        fresh.any(|seen| seen.vouched.contains(&site))
    }

    /// How long the least patient edge waits for a silent site; `None` until one has said so.
    pub(crate) fn dead_after(&self) -> Option<Duration> {
        self.all.iter().filter_map(|seen| Some(seen.verdict.as_ref()?.0.dead_after)).min()
    }

    pub(crate) fn is_fenced(&self, now: Instant, site: SiteId) -> bool {
        let fresh = self.all.iter().filter_map(|seen| seen.said_within(self.timeout, now));
        fresh.flat_map(|seen| &seen.fences).any(|(fenced, _)| *fenced == site)
    }

    /// Whether an edge is that of another host, and has not been in touch for a while.
    pub(crate) fn is_far_and_out_of_touch(&self, now: Instant, edge: SocketAddr) -> bool {
        let its = self.all.iter().find(|seen| seen.address == edge);
        Some(edge) != self.near
            && its.is_some_and(|seen| !is_within(seen.in_touch_at, self.timeout, now))
    }

    /// How many edges hear this engine, and how many there are.
    pub(crate) fn in_touch(&self, now: Instant) -> (usize, usize) {
        let all = self.all.iter().filter(|it| is_within(it.in_touch_at, self.timeout, now));
        (all.count(), self.all.len())
    }

    /// Whether only one edge may send to `peer`, and that one does not hear this engine.
    pub(crate) fn misses_edge_of(&self, now: Instant, peer: Peer) -> bool {
        let connected_at = peer.flow.filter(|flow| flow.connection.is_some()).map(|flow| flow.edge);
        let Some(edge) = connected_at.or_else(|| self.holder_for(now, peer)) else { return false };
        let its = self.all.iter().find(|seen| seen.address == edge);
        its.is_some_and(|seen| !is_within(seen.in_touch_at, self.timeout, now))
    }

    /// Whether an edge has just said that it hears `site`.
    pub(crate) fn hears(&self, now: Instant, site: SiteId) -> bool {
        let mut fresh = self.all.iter().filter_map(|seen| seen.said_within(self.timeout, now));
        fresh.any(|seen| seen.heard.contains(&site))
    }

    /// Whether a ping with this verdict ends a silence of its edge, or the edge's of this
    /// engine, that was long enough for a takeover.
    pub(crate) fn is_return(&self, now: Instant, from: SocketAddr, verdict: &Verdict) -> bool {
        let Some(seen) = self.all.iter().find(|seen| seen.address == from) else { return false };
        let last = if verdict.is_missed { seen.heard_at } else { seen.in_touch_at };
        self.dead_after().zip(last).is_some_and(|(span, at)| now.since(at) > span)
    }

    /// Whether the edges have just said that phones may hear `site`.
    pub(crate) fn lets_speak(&self, now: Instant, site: SiteId) -> bool {
        self.all.iter().any(|seen| seen.said_within(self.timeout, now).is_some())
            && !self.is_fenced(now, site)
    }

    /// Whether no edge has been in touch for as long as one waits before it takes a detour.
    pub(crate) fn is_cut_off(&self, now: Instant) -> bool {
        let span = self.dead_after().unwrap_or(self.timeout);
        now.since(self.awake_at) > span
            && !self.all.iter().any(|seen| is_within(seen.in_touch_at, span, now))
    }

    /// Whether an edge other than `asker` is silent, and which sites the others hear.
    ///
    /// Both answers keep the asker from a takeover, so both err towards doubt. An edge counts as
    /// silent after half of `dead_after`, because the asker may be the one that is cut off. A site
    /// counts as heard for most of that time, because the asker may have missed it for long and
    /// would otherwise give it up during a brief pause.
    pub(crate) fn others(&self, now: Instant, asker: SocketAddr) -> (bool, Vec<SiteId>) {
        let span = self.dead_after().unwrap_or(self.timeout);
        let (mut is_any_silent, mut heard) = (false, Vec::new());
        for seen in self.all.iter().filter(|seen| seen.address != asker) {
            is_any_silent |= !is_within(seen.in_touch_at, span / 2, now);
            let lately =
                seen.sites_heard_at.iter().filter(|(_, at)| now.since(**at) <= span * 3 / 4);
            heard.extend(lately.map(|(site, _)| *site));
            heard.extend(seen.said_within(span, now).into_iter().flat_map(|it| &it.heard));
        }
        heard.sort_unstable();
        heard.dedup();
        (is_any_silent, heard)
    }

    fn advice(&self, now: Instant) -> &[HostAdvice] {
        self.believed(now).map_or(&[], |advice| &advice.hosts)
    }

    /// One edge is believed at a time, because two may differ for a moment.
    fn believed(&self, now: Instant) -> Option<&Advice> {
        let advising = self.all.iter().filter_map(|seen| {
            let (said, at) = seen.verdict.as_ref()?;
            if said.advice.hosts.is_empty() || now.since(*at) > self.timeout {
                return None;
            }
            let is_near = Some(seen.address) == self.near;
            let rank = if is_near { *at + self.timeout / 3 } else { *at };
            Some((rank, &said.advice))
        });
        advising.max_by_key(|(rank, _)| *rank).map(|(_, advice)| advice)
    }

    pub(crate) fn changed_advice(&mut self, now: Instant) -> Option<Advice> {
        let none = Advice::default();
        let advice = self.believed(now).unwrap_or(&none);
        if *advice == self.told {
            return None;
        }
        self.told = advice.clone();
        Some(self.told.clone())
    }

    /// The edge that has the moving address, if `peer` gets datagrams or a new connection from that
    /// address.
    ///
    /// No other edge may send them. The holder gives up a site that it does not hear, and whatever
    /// that site said meanwhile would contradict its backup.
    fn holder_for(&self, now: Instant, peer: Peer) -> Option<SocketAddr> {
        let hosts = self.advice(now);
        let other = hosts.iter().find(|host| host.edge_use == EdgeUse::Connections)?;
        if peer.connection().is_some() || runs_on(other, peer) {
            return None;
        }
        hosts.iter().find(|host| host.edge_use < EdgeUse::Connections).map(|host| host.edge)
    }

    /// The edge through which a message for `peer` should leave in place of its usual one.
    fn fitter_edge(&self, now: Instant, peer: Peer) -> Option<SocketAddr> {
        let hosts = self.advice(now);
        let usual = peer.flow.map(|flow| flow.edge).or(self.near)?;
        let usual = hosts.iter().find(|host| host.edge == usual)?;
        // A connection exists only at its own edge, so the engine decides who leaves one.
        if self.have_own_addresses
            && peer.connection().is_none()
            && usual.cut_trunks.iter().any(|trunk| trunk.ip() == peer.addr.ip())
        {
            return hosts.iter().map(|host| host.edge).find(|edge| *edge != usual.edge);
        }
        let stays = match usual.edge_use {
            EdgeUse::All | EdgeUse::Connections => true,
            EdgeUse::Flows => peer.flow.is_some(),
            EdgeUse::Nothing => false,
        };
        if stays || runs_on(usual, peer) {
            return None;
        }
        hosts.iter().find(|host| host.edge_use < usual.edge_use).map(|host| host.edge)
    }

    /// Datagrams that were not an edge's frames.
    #[must_use]
    pub fn bad_frames(&self) -> u64 {
        self.bad_frames
    }

    /// The edge through which a SIP message leaves, and the datagram for it. `name` is the host
    /// name that the address of `to` was found by.
    #[must_use]
    pub fn frame(
        &self,
        now: Instant,
        to: Peer,
        name: Option<Bytes>,
        bytes: Bytes,
    ) -> Option<(SocketAddr, Bytes)> {
        let frame = if to.transport.is_stream() {
            let outgoing = Outgoing { to: to.into(), name, ours: self.ours.clone(), bytes };
            EdgeFrame::Stream(StreamFrame::Outbound(outgoing))
        } else {
            EdgeFrame::Outbound { to: to.addr, bytes }
        };
        Some((self.edge_for(now, to)?, frame.encode(&self.secret)))
    }

    fn edge_for(&self, now: Instant, to: Peer) -> Option<SocketAddr> {
        self.holder_for(now, to).or_else(|| self.choose(now, to, self.fitter_edge(now, to)))
    }

    /// Whether the way to the edge of a peer may pass a link that loses packets.
    pub(crate) fn is_behind_loss(&self, now: Instant, here: SiteId, peer: Peer) -> bool {
        let Some(advice) = self.believed(now) else { return false };
        // In a site of several hosts, even the near edge is behind its own link.
        advice.is_link_lossy
            && (advice.lossy_edge == Some(here) || self.edge_for(now, peer) != self.near)
    }

    /// Gives an offered message back.
    pub(crate) fn bounce(
        &self,
        now: Instant,
        source: Peer,
        to: SiteId,
        bytes: Bytes,
    ) -> Option<(SocketAddr, Bytes)> {
        let frame = match source.transport.is_stream() {
            true => EdgeFrame::Stream(StreamFrame::Bounce(source.into(), to, bytes)),
            false => EdgeFrame::Bounce { source: source.addr, to, bytes },
        };
        Some((self.choose(now, source, None)?, frame.encode(&self.secret)))
    }

    /// Tells the edge of a connection that a message need not be repeated.
    #[must_use]
    pub fn taken(&self, now: Instant, source: Peer, mark: Mark) -> Option<(SocketAddr, Bytes)> {
        let frame = EdgeFrame::Stream(StreamFrame::Taken(source.into(), mark));
        Some((self.choose(now, source, None)?, frame.encode(&self.secret)))
    }

    /// The fitter edge, or else the peer's own or the near one, unless that is silent.
    fn choose(&self, now: Instant, peer: Peer, fitter: Option<SocketAddr>) -> Option<SocketAddr> {
        let is_in_touch = |seen: &EdgeSeen| is_within(seen.in_touch_at, self.timeout, now);
        // An edge that pings and gets no pong may get no SIP either.
        let has_choice = self.all.iter().any(is_in_touch);
        let heard = |seen: &&EdgeSeen| match has_choice {
            true => is_in_touch(seen),
            false => is_within(seen.heard_at, self.timeout, now),
        };
        let wanted = fitter.or(peer.flow.map(|flow| flow.edge)).or(self.near);
        let its = self.all.iter().filter(heard).find(|seen| Some(seen.address) == wanted);
        let alive = self.all.iter().filter(heard).count();
        // One peer keeps one edge while the set stays the same.
        let spread = usize::from(peer.addr.port());
        let chosen = its.or_else(|| match alive {
            0 => self.all.get(spread % self.all.len().max(1)),
            _ => self.all.iter().filter(heard).nth(spread % alive),
        })?;
        Some(chosen.address)
    }
}

#[cfg(test)]
mod tests;
