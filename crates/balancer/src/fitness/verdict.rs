//! The one verdict on whether this host may act in place of the peer edge's host.
//!
//! ```text
//!              the peer falls silent          the witness confirms that, or is on record as away
//!   Together ────────────────────────► CutOff ─────────────────────────────────────► Survivor
//!      ▲                                                                                │
//!      └──────────────────────────── the peer is heard ─────────────────────────────────┘
//! ```
//! The move of calls to this host's relay, the `move` program and the end of a site's doubt follow
//! from it. A wrong verdict splits no call, because a site also needs its lease.

use vocab::{Instant, SiteId};

use super::beacon::Traffic;
use super::line::State;
use super::{Fitness, Shortfall, lags, peer_of};

/// What an edge concludes from the silence of its peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Verdict {
    /// The peer is heard, so the two hosts are compared part by part.
    #[default]
    Together,
    /// Nobody has reached this host since the peer fell silent, or the peer may be together with
    /// the witness. So this host takes nothing over, and removes nobody from the DNS.
    CutOff,
    /// This host serves alone.
    Survivor,
}

impl Fitness {
    /// What this edge has last concluded.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        self.verdict
    }

    pub(super) fn judge_peer(&mut self) {
        let next = self.next_verdict();
        if next != self.verdict || self.awake_at == self.own.at {
            self.verdict = next;
            self.verdict_since = self.own.at;
        }
    }

    fn next_verdict(&self) -> Verdict {
        let peer = peer_of(self.config.me);
        if self.heard(peer).is_some() {
            return Verdict::Together;
        }
        if self.has_majority_without_peer() && self.has_outlived_peer() {
            return Verdict::Survivor;
        }
        let sip_at = self.own.traffic.any_sip_at().max(self.parties.answered_at);
        if self.needs_no_majority() && self.is_reached_since_silence(sip_at) {
            Verdict::Survivor
        } else {
            Verdict::CutOff
        }
    }

    /// Whether a voter was on record as away before this host lost the other one too.
    pub(super) fn needs_no_majority(&self) -> bool {
        if self.is_beside_0_5() {
            return self.is_last_beside_0_5();
        }
        self.is_within(self.own.traffic.needs_no_vote_at, self.times.late)
    }

    /// Whether a verdict has stood for a while. When a cut ends, parties and witnesses may be heard
    /// a moment before the peer.
    pub(super) fn is_firmly(&self, verdict: Verdict) -> bool {
        self.verdict == verdict && !self.is_within(Some(self.verdict_since), self.times.late)
    }

    /// Witnesses pass on each report that they hear, so they miss a silent peer too.
    pub(super) fn has_majority_without_peer(&self) -> bool {
        let in_touch = 1 + self.witnesses().filter(|it| self.heard(*it).is_some()).count();
        2 * in_touch > self.config.members.len()
    }

    /// Whether anybody has reached this edge since the peer fell silent. Otherwise this edge may be
    /// the one that is cut off, or may have started without its link.
    pub(super) fn has_outlived_peer(&self) -> bool {
        let me = self.config.me;
        let silent_since = self.report(peer_of(me)).map(|report| report.at);
        let reached_at = self.proof_by_beacon(me).max(self.own.traffic.any_sip_at());
        lags(silent_since, reached_at, self.times.hiccup)
    }

    /// Whether SIP that last came at `sip_at` has outlasted the other hosts, and has not ceased.
    fn is_reached_since_silence(&self, sip_at: Option<Instant>) -> bool {
        let silent = self.others().filter(|other| self.heard(*other).is_none());
        let heard_at = silent.filter_map(|other| Some(self.report(other)?.at)).max();
        lags(heard_at, sip_at, self.times.hiccup)
            && (self.own.parts.is_answered || self.is_within(sip_at, self.times.lasting))
    }

    /// Whether running calls are to stay at the relays of silent hosts. The re-INVITEs of a host
    /// that is cut off would reach the phones when the other site has taken over.
    pub(super) fn keeps_silent_relays(&self) -> bool {
        match self.verdict {
            Verdict::Together | Verdict::Survivor => false,
            Verdict::CutOff if self.others().any(|other| self.heard(other).is_some()) => false,
            Verdict::CutOff if self.own.parts.bgp == Some(false) => true,
            // An edge whose phones all have connections has no party to ask.
            Verdict::CutOff => {
                let has_router = self.own.parts.bgp == Some(true)
                    && !self.is_within(Some(self.verdict_since), self.times.gone);
                !has_router && !self.needs_no_majority()
            }
        }
    }

    /// Whether a witness confirms that no other host speaks for this one's calls.
    pub(super) fn is_confirmed_survivor(&self) -> bool {
        let is_confirmed =
            self.has_majority_without_peer() || self.is_beside_0_5() && self.has_reflector();
        self.is_firmly(Verdict::Survivor) && !self.parties.is_standby && is_confirmed
    }

    /// Whether no message has come on any transport since the peer fell silent. `outside_at` is
    /// when the last one came.
    pub(crate) fn hears_nobody(&self, outside_at: Instant) -> bool {
        self.verdict == Verdict::CutOff && outside_at <= self.verdict_since
    }

    /// Whether this host hears nobody, after it has asked its parties or has lost its line.
    pub(crate) fn is_isolated(&self, outside_at: Instant) -> bool {
        let has_asked = !self.own.parts.is_answered && !self.parties.likeliest().is_empty();
        let has_lost_line = self.lines[self.config.me].state == State::Down;
        self.hears_nobody(outside_at) && (has_asked || has_lost_line)
    }

    /// The sites that phones may be using through the peer edge; `None` if nobody can tell. This
    /// edge must not give such a site up.
    pub(crate) fn served_elsewhere(&self) -> Option<Vec<SiteId>> {
        let me = self.config.me;
        let peer = self.report(peer_of(me));
        if !self.config.shares_address {
            let serving = peer?.traffic.serving();
            let serves_alone = self.is_firmly(Verdict::Survivor) || self.has_only_line();
            if serves_alone {
                return Some(Vec::new());
            }
            // Where no public beacon has ever passed, only a witness's probes of the sites can
            // tell.
            let is_left_to_witness = self.verdict != Verdict::Together
                && self.has_majority_without_peer()
                && self.proof_by_beacon(me).is_none();
            return if is_left_to_witness { None } else { Some(serving) };
        }
        // A holder without a site is about to yield, and must not undo the other edge's takeover.
        let is_outdone = self.own.traffic.reached.is_empty()
            && self.peer_traffic().is_some_and(|peer| !peer.serving().is_empty());
        let is_fittest = self.yields().is_none() && !is_outdone;
        // The address cannot go to a fitter edge whose host has no BGP session.
        let keeps_address = is_fittest || self.shortfall(peer_of(me)) == Some(Shortfall::NoBgp);
        if self.holder() == Some(me) && keeps_address && self.verdict != Verdict::CutOff {
            return Some(Vec::new());
        }
        self.peer_traffic().map(Traffic::serving)
    }

    /// Whether the peer's own reports show that no phone reaches it, while this line works. A peer
    /// that is gone may have its line back, and may have taken over.
    fn has_only_line(&self) -> bool {
        let own = self.lines[self.config.me];
        let peer = peer_of(self.config.me);
        let Some(report) = self.report(peer) else { return false };
        own.state == State::Fit
            && self.is_within(own.proven_at, self.times.late)
            && self.lines[peer].state == State::Down
            && self.is_within(Some(report.at), self.times.gone)
            && lags(report.traffic.any_sip_at(), Some(report.at), self.times.down)
    }
}
