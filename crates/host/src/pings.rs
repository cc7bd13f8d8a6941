//! Takes the frames of balancers, and answers their pings with what the gate has last reported
//! about this site and others.

use std::net::SocketAddr;

use balancer::{EdgeFrame, Fence, LeaseReport, SiteReport, SitesSeen, StreamFrame};
use bytes::Bytes;
use edge::Remote;
use tier_protocol::Fenced;
use vocab::{Instant, SiteId};

use crate::engine_side::EngineSide;
use crate::input_output::Output;
use crate::leasing::Claimant;
use crate::pending::Pending;
use crate::planted::Planted;

impl<E> EngineSide<E> {
    /// Gives the SIP of a frame to `take`, or answers a ping.
    pub(crate) fn unframe(
        &mut self,
        now: Instant,
        from: SocketAddr,
        frame: &Bytes,
        mut take: impl FnMut(engine::Input),
        pending: &mut Pending,
    ) {
        let Some(edges) = &mut self.edges else { return };
        // When a partition heals, a message can arrive before the first ping that names its site.
        let ends_cut = edges.is_far_and_out_of_touch(now, from);
        let mut inbound = |source, offered_by, bytes: Bytes| {
            if ends_cut {
                self.lease.suspect_running_peer(now);
            }
            if EdgeFrame::is_repeated(frame) {
                if let Some(by) = EdgeFrame::delay(frame) {
                    take(engine::Input::Delayed { bytes: bytes.clone(), by });
                }
                take(engine::Input::Repeats);
            }
            take(engine::Input::Datagram { source, bytes, offered_by });
        };
        match EdgeFrame::decode(frame, &edges.secret) {
            Ok(EdgeFrame::Inbound { source, offered_by, bytes }) => {
                inbound(Remote::from(source).by(from), offered_by, bytes);
            }
            Ok(EdgeFrame::Stream(StreamFrame::Inbound(source, offered_by, bytes))) => {
                inbound(source.by(from), offered_by, bytes);
            }
            Ok(EdgeFrame::Ping { nonce, routed, verdict }) => {
                if edges.is_return(now, from, &verdict) {
                    if self.doubt.is_alone() && !edges.are_together(now) {
                        self.hold.come_back(now);
                    }
                    self.doubt.note_missed(pending);
                }
                if !edges.note_ping(now, from, &verdict) {
                    return;
                }
                self.handover.is_asked = edges.is_stopping(now, self.here);
                for input in edges.review_edges(now) {
                    // The calls have yet to be nudged, and to say whether they need that edge.
                    if matches!(input, engine::Input::EdgeStops(Some(_))) {
                        self.handover.note_edge_needed(now);
                    }
                    if let Some(input) = self.hold.admit(input) {
                        pending.for_engine(input);
                    }
                }
                self.note_verdict(now, from, routed, verdict.sites.as_ref());
                let lease = self.exchange_votes(now, nonce, verdict.sites.as_ref());
                self.answer_ping(now, from, nonce, lease, pending);
            }
            Ok(
                EdgeFrame::Outbound { .. }
                | EdgeFrame::Pong { .. }
                | EdgeFrame::Bounce { .. }
                | EdgeFrame::Stream(_)
                | EdgeFrame::Report(_),
            )
            | Err(_) => edges.bad_frames += 1,
        }
    }

    /// Notes what the state tier must hear of a ping. That is nothing while all is well.
    ///
    /// A balancer may miss a dead site one ping later than this site does. So a route withdraws
    /// what was passed on before, and is passed on only if no other balancer vouches for that home.
    fn note_verdict(
        &mut self,
        now: Instant,
        from: SocketAddr,
        mut routed: Vec<SiteId>,
        seen: Option<&SitesSeen>,
    ) {
        let Some(edges) = &mut self.edges else { return };
        let (heard, fences) = &mut self.verdicts;
        let is_news = |site: &SiteId| {
            self.peers.contains(&(*site, false)) && self.planted != Some(Planted::HeardHomeIgnored)
        };
        let vouched: Vec<SiteId> =
            seen.iter().flat_map(|it| &it.heard).copied().filter(is_news).collect();
        heard.retain(|site| !vouched.contains(site));
        heard.extend(&vouched);
        edges.note_vouched(from, vouched);
        routed.retain(|home| !edges.vouch_for(now, *home));
        heard.retain(|site| !routed.contains(site));
        self.routed.extend(routed);
        for (site, Fence { by, id }) in seen.iter().flat_map(|it| &it.fences).copied() {
            if !fences.contains(&Fenced { site, by, id }) {
                fences.push(Fenced { site, by, id });
            }
        }
    }

    /// Gives the lease what a ping has for it, and returns what the pong is to carry.
    fn exchange_votes(
        &mut self,
        now: Instant,
        nonce: u64,
        seen: Option<&SitesSeen>,
    ) -> Option<LeaseReport> {
        let does_gate_hear_peer = self.does_gate_hear_backup() && self.is_gate_heard(now);
        let edges = self.edges.as_ref()?;
        if !edges.enforce_lease() {
            self.lease.suspend();
        }
        let claimant = Claimant {
            engine: self.id,
            here: self.here,
            peer: self.backup_to?,
            is_sole: self.uplinks.is_none(),
            does_gate_hear_peer,
        };
        // Only the gate's condition makes a pong carry a report.
        self.condition.as_ref()?;
        Some(self.lease.exchange(now, claimant, edges, seen?.lease.as_ref()?, nonce))
    }

    fn answer_ping(
        &mut self,
        now: Instant,
        to: SocketAddr,
        nonce: u64,
        lease: Option<LeaseReport>,
        pending: &mut Pending,
    ) {
        let Some(edges) = &self.edges else { return };
        let lacks_replicas = self.uplinks.as_mut().is_some_and(|uplinks| uplinks.is_stuck(now));
        let report = self.condition.as_ref().map(|condition| {
            let (misses_balancer, heard_by_others) = edges.others(now, to);
            SiteReport {
                is_whole: !self.is_refilling && !condition.evacuates,
                is_return_paused: condition.is_return_paused,
                misses_balancer,
                is_stuck: lacks_replicas || self.lacks_relay,
                is_slow: self.uplinks.as_ref().is_some_and(|uplinks| uplinks.is_slow(now)),
                is_stopping: self.handover.evacuates,
                is_handing_over: self.handover.is_busy(now),
                heard_by_others,
                merged: condition.merged.clone(),
                returned: condition.returned.clone(),
                shedding: self.shedding.clone(),
                lease,
            }
        });
        // A site that has restarted may wait in vain for its backup, while a third one hears it.
        let is_empty = |site| self.peers.len() > 1 && self.returning.contains(site);
        let pong = EdgeFrame::Pong {
            nonce,
            engine: self.id,
            serving: self.is_serving
                && !self.is_draining
                && !self.hold.is_stale()
                && !self.is_starved(now),
            peers: self
                .peers
                .iter()
                .map(|(site, is_heard)| (*site, *is_heard && !is_empty(site)))
                .collect(),
            report,
        };
        pending.say(Output::Edge { to, bytes: pong.encode(&edges.secret) });
    }
}
