//! What an edge does when it loses both other hosts at once, so that its isolation costs users no
//! more than its death would (decision 79).
//!
//! | after | the edge |
//! |---|---|
//! | one tick | passes no SIP of calls, because the backup site would lack what its site does now |
//! | 1 s | passes SIP again if it has its own address, since the lease has ended |
//! | 5 s | lengthens its AS path, fails `/v1/ready` for 5 s, and closes its connections once |
//! | 5 s with BGP, else 10 s | passes SIP again once a request shows that the address is here |

use std::time::Duration;

use vocab::Instant;

use super::{Fitness, Path, Verdict, lags, peer_of};

/// The times at which this edge has had no sign of any other host.
#[derive(Debug, Default)]
pub(super) struct Silence {
    since: Option<Instant>,
    /// When the silence before the present one ended.
    last_ended_at: Option<Instant>,
}

impl Fitness {
    pub(super) fn judge_silence(&mut self) {
        let now = self.own.at;
        let is_in_touch = self.own.traffic.far_pong_at >= Some(self.ticked_at)
            || self.others().any(|other| self.has_just_exchanged(other));
        let has_started_alone = self.report(peer_of(self.config.me)).is_none();
        if is_in_touch || has_started_alone || self.needs_no_majority() || self.is_beside_0_5() {
            if self.silence.since.take().is_some() {
                self.silence.last_ended_at = Some(now);
            }
        } else {
            self.silence.since.get_or_insert(now);
        }
    }

    /// Whether a beacon of a member has come in this tick, and that member has just had one too.
    fn has_just_exchanged(&self, other: usize) -> bool {
        let me = self.config.me;
        let paths = [Path::Public, Path::Private];
        let came_at = paths.map(|path| self.arrival(other, me, path)).into_iter().max().flatten();
        let arrived_at =
            paths.map(|path| self.arrival(me, other, path)).into_iter().max().flatten();
        came_at >= Some(self.ticked_at) && !lags(arrived_at, came_at, self.times.tick / 2)
    }

    /// Whether the edge is to drop the SIP of calls. A call that began here now would be lost
    /// when the moving address leaves, whereas its retransmission reaches the other host.
    /// `requested_at` is when a party last sent this edge a request.
    pub(crate) fn is_muted(&self, requested_at: Instant) -> bool {
        let Some(since) = self.silence.since else { return false };
        let lasted = self.own.at.since(since);
        let longest = match (self.config.shares_address, self.own.parts.bgp) {
            (false, _) => self.times.down,
            (true, Some(_)) => self.times.lasting / 2,
            (true, None) => self.times.lasting,
        };
        // Paths that fail in bursts must not silence the edge in each of them.
        let is_burst = self.is_within(self.silence.last_ended_at, self.times.settled)
            && lasted < self.times.silent;
        let may_lack_address = self.config.shares_address && requested_at < since + longest;
        (lasted < longest || may_lack_address) && !is_burst
    }

    /// For how long the other hosts may have been serving in this one's place.
    fn replaced_for(&self) -> Option<Duration> {
        let since = self.silence.since?;
        (self.verdict == Verdict::CutOff).then(|| self.own.at.since(since))
    }

    /// Whether this host has been cut off for so long that it gives the moving address up.
    pub(super) fn has_given_up(&self) -> bool {
        self.replaced_for() >= Some(self.times.lasting / 2)
    }

    /// Whether `/v1/ready` is to fail because this host is cut off. It does so only for a while, or
    /// keepalived would take the address from the last host alive.
    #[must_use]
    pub fn is_giving_up(&self) -> bool {
        self.has_given_up() && self.replaced_for() < Some(self.times.lasting)
    }

    /// Whether the phones with a connection are to look for the other edge. They wait until no
    /// resolver names this one any more, or they would come straight back.
    pub(crate) fn have_phones_to_leave(&self) -> bool {
        let has_records = self.config.moves && !self.config.shares_address;
        let cached_for = if has_records { self.config.dns_ttl } else { Duration::ZERO };
        self.has_given_up() && self.replaced_for() >= Some(cached_for + self.times.settled)
    }
}
