//! The path from this host to one trunk, or to its phones, compared with that of the peer edge.
//!
//! ```text
//!   Works ── no answer ──► Suspect ── the peer gets answers ──► Cut
//!     ▲                    │  │ ▲                                │
//!     ├──── answers ───────┘  ▼ │ the peer gets an answer        │
//!     ├──── an answer ────── Silent                              │
//!     └──── answers for the probation, or the peer's path fails ─┘
//! ```
//! Each edge judges only its own path, and tells the peer. So both give the same advice.

use std::net::SocketAddr;
use std::ops::Range;
use std::time::Duration;

use vocab::Instant;
use wire::{choice, message};

use super::{REMEMBERED_FOR, Times, lags};

/// Each lost probe adds this much to the loss of a path, and each answer takes one away.
const LOSS_PER_PROBE: u8 = 3;
/// A path with this loss counts as cut, if the peer's loses nothing.
const LOSS_MAX: u8 = 3 * LOSS_PER_PROBE + 1;
/// So many probes may leave in a burst. Carriers block a sender that floods them.
const BURST_MAX: u32 = 30;

choice! {
    /// What an edge makes of its path to a party.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum PathState {
        /// The party answers, or nothing speaks against that.
        #[default]
        Works = 0,
        /// An answer is missing, so both edges probe the party.
        Suspect = 1,
        /// The party answers neither edge.
        Silent = 2,
        /// The party answers only the peer edge, whose host its calls use.
        Cut = 3,
    }
}

/// What an edge tells its peer of one path.
#[derive(Clone, Copy, Debug)]
pub(super) struct PathReport {
    /// The trunk, or the phone that has answered last.
    pub(super) address: SocketAddr,
    pub(super) is_phone: bool,
    pub(super) state: PathState,
    pub(super) answered_at: Option<Instant>,
    /// No probe was lost for the time of a probation.
    pub(super) is_clean: bool,
    /// The receiver's path is cut. This outlasts a restart of the receiver.
    pub(super) relieves: bool,
    /// When a site last pinged that address.
    pub(super) pinged_at: Instant,
    /// The trunk belongs to no tenant.
    pub(super) is_of_operator: bool,
    /// The phone has just taken a beacon for the receiver, and has not sent it back.
    pub(super) is_introduced: bool,
    /// The pause between two pings of the trunk.
    pub(super) watch_every: Duration,
}

message! {
    impl struct PathReport {
        address: SocketAddr = 1,
        is_phone: bool = 2,
        state: PathState = 3,
        answered_at: Option<Instant> = 4,
        is_clean: bool = 5,
        relieves: bool = 6,
        pinged_at: Instant = 7,
        is_of_operator: bool = 8,
        is_introduced: bool = 9,
        watch_every: Duration = 10,
    }
}

#[derive(Debug, Default)]
pub(super) struct PartyPath {
    pub(super) state: PathState,
    changed_at: Instant,
    /// The newest answer; `None` for a path that has never worked, which is not judged.
    pub(super) answered_at: Option<Instant>,
    /// When the first request left that has had no answer.
    unanswered_since: Option<Instant>,
    loss: u8,
    /// When an answer last lowered `loss`, and whether the next one may. Answers count at the pace
    /// of probes, or those of a hundred phones would hide each gap.
    credited_at: Instant,
    has_credit: bool,
    /// The gaps that began before this time are in `loss` already, or do not count.
    counted_until: Instant,
    /// When an answer was last overdue.
    missed_at: Option<Instant>,
    /// The newest report of the peer edge about the same party, and when that came.
    of_peer: Option<(PathReport, Instant)>,
    /// Since when the peer edge has been getting the answers that this one lacks.
    outdone_since: Option<Instant>,
    pub(super) probed_at: Instant,
    /// The probes so far are paid off at this time, at the pace of those for a cut path.
    paid_off_at: Instant,
    /// When a beacon last told of this path.
    pub(super) told_at: Instant,
}

impl PartyPath {
    pub(super) fn note_request(&mut self, at: Instant) {
        self.unanswered_since.get_or_insert(at);
    }

    pub(super) fn note_answer(&mut self, at: Instant) {
        self.answered_at = Some(at);
        self.unanswered_since = None;
        if std::mem::take(&mut self.has_credit) {
            self.credited_at = at;
            self.loss = self.loss.saturating_sub(1);
        }
    }

    /// Takes a time in which a party has missed probes. A single gap, however long and however many
    /// phones it has hit, is an outage that is over.
    pub(super) fn note_gap(&mut self, gap: Range<Instant>, lost: u8) {
        if gap.start >= self.counted_until {
            self.counted_until = gap.end;
            self.loss = (self.loss + lost.min(3) * LOSS_PER_PROBE).min(2 * LOSS_MAX);
        }
    }

    /// A probe that was counted as lost has its answer after all.
    pub(super) fn take_back_loss(&mut self) {
        self.loss = self.loss.saturating_sub(LOSS_PER_PROBE);
    }

    pub(super) fn note_peer(&mut self, now: Instant, report: PathReport) {
        if report.relieves && self.answered_at.is_none() && self.of_peer.is_none() {
            self.missed_at = Some(now);
            self.enter(now, PathState::Cut);
        }
        self.of_peer = Some((report, now));
    }

    /// Drops what was measured, because this host has stood still or has lost its whole line.
    pub(super) fn forget_misses(&mut self, now: Instant) {
        self.unanswered_since = None;
        self.forget_loss(now);
    }

    pub(super) fn forget_loss(&mut self, now: Instant) {
        self.counted_until = now;
        self.loss = 0;
    }

    /// Ends a cut that no answer could end: a party may answer nothing but the moving address, and
    /// no phone connects to an edge that the DNS does not name.
    pub(super) fn end_unprovable_cut(&mut self, now: Instant) {
        let is_unproven = self.state == PathState::Cut && self.answered_at.is_none();
        if is_unproven && now.since(self.changed_at) >= REMEMBERED_FOR {
            self.enter(now, PathState::Works);
        }
    }

    /// Ends the probation of a path that has been getting its answers again.
    pub(super) fn end_probation(&mut self, now: Instant, times: &Times) {
        if self.state == PathState::Cut && self.is_clean(now, times.settled) {
            self.enter(now, PathState::Works);
        }
    }

    /// Whether the peer edge has said that its own path is cut, and has not taken that back.
    pub(super) fn is_cut_at_peer(&self) -> bool {
        self.of_peer.is_some_and(|(report, _)| report.state == PathState::Cut)
    }

    /// Whether the peer edge lacks answers, and has not yet found out why.
    pub(super) fn is_in_doubt_at_peer(&self, now: Instant, times: &Times) -> bool {
        let peer = self.fresh_of_peer(now, times.late);
        peer.is_some_and(|it| matches!(it.state, PathState::Suspect | PathState::Silent))
    }

    fn fresh_of_peer(&self, now: Instant, span: Duration) -> Option<PathReport> {
        let (report, at) = self.of_peer?;
        (now.since(at) < span).then_some(report)
    }

    /// `has_line` says that the whole line has had no gap just now, which would be judged first.
    pub(super) fn judge(
        &mut self,
        now: Instant,
        times: &Times,
        probation: Duration,
        has_line: bool,
    ) {
        self.has_credit = now.since(self.credited_at) >= times.tick;
        let is_overdue = self.answered_at.is_some()
            && self.unanswered_since.is_some_and(|since| now.since(since) >= times.hiccup);
        if is_overdue || self.state == PathState::Cut && self.answered_at.is_none() {
            self.missed_at = Some(now);
        }
        let peer = self.fresh_of_peer(now, times.settled);
        let peer_answered_at = peer.and_then(|it| it.answered_at);
        let peer_works = peer.is_some_and(|it| it.state == PathState::Works);
        let is_outdone = is_overdue && peer_answered_at > Some(self.changed_at);
        if is_outdone && self.state == PathState::Suspect {
            self.outdone_since.get_or_insert(now);
        } else {
            self.outdone_since = None;
        }
        // The peer has to get answers for a while, since the party may have only just returned. If
        // a trunk allows it no second probe, the retransmissions of a call have to fail instead.
        let fails = self.outdone_since.is_some_and(|since| {
            let is_confirmed = peer_answered_at > Some(since);
            now.since(since) >= if is_confirmed { 2 * times.retry } else { 2 * times.down }
        });
        // An overdue answer stands for two lost probes, which count for good when the gap ends.
        let pending = if is_overdue { 2 * LOSS_PER_PROBE } else { 0 };
        let is_lossy = self.loss + pending >= LOSS_MAX
            && peer.is_some_and(|it| it.is_clean)
            && peer_answered_at > Some(self.changed_at);
        let is_over = now.since(self.changed_at) >= times.settled;
        // The probes go on for a moment after a gap, so that they measure the next one whole.
        let has_calmed = self.is_clean(now, times.down) && (self.loss == 0 || is_over);
        let next = match self.state {
            PathState::Works if is_overdue => PathState::Suspect,
            PathState::Suspect if has_line && peer_works && (fails || is_lossy) => PathState::Cut,
            PathState::Suspect if is_overdue && is_over && !is_outdone => PathState::Silent,
            PathState::Suspect if has_calmed => PathState::Works,
            PathState::Silent if !is_overdue => PathState::Works,
            PathState::Silent if is_outdone && peer_works => PathState::Suspect,
            PathState::Cut if self.is_clean(now, probation) => PathState::Works,
            PathState::Cut if !peer_works && self.has_outlasted(peer, times) => PathState::Works,
            state => state,
        };
        if next != self.state {
            self.enter(now, next);
        }
    }

    /// Whether this path gets answers after those of the peer have ceased.
    fn has_outlasted(&self, peer: Option<PathReport>, times: &Times) -> bool {
        peer.is_some_and(|peer| {
            self.unanswered_since.is_none() && lags(peer.answered_at, self.answered_at, times.late)
        })
    }

    pub(super) fn enter(&mut self, now: Instant, state: PathState) {
        self.state = state;
        self.changed_at = now;
    }

    pub(super) fn is_clean(&self, now: Instant, probation: Duration) -> bool {
        self.missed_at.is_none_or(|at| now.since(at) >= probation)
    }

    /// Whether either edge waits for answers to decide.
    pub(super) fn is_urgent(&self, now: Instant, times: &Times) -> bool {
        let peer = self.fresh_of_peer(now, times.late);
        self.state == PathState::Suspect || peer.is_some_and(|it| it.state == PathState::Suspect)
    }

    /// Returns whether a probe is to leave now, and counts that probe.
    pub(super) fn take_probe(&mut self, now: Instant, times: &Times) -> bool {
        let has_burst = self.paid_off_at.since(now) < BURST_MAX * times.settled;
        let is_urgent = self.is_urgent(now, times);
        if !is_urgent && self.state != PathState::Cut {
            return false;
        }
        let pause = if is_urgent && has_burst { times.retry } else { times.settled };
        if now.since(self.probed_at) < pause {
            return false;
        }
        if is_urgent && has_burst {
            self.paid_off_at = self.paid_off_at.max(now) + times.settled;
        }
        true
    }

    /// Whether the peer edge needs to hear of this path.
    pub(super) fn is_news(&self, now: Instant, times: &Times) -> bool {
        let peer = self.fresh_of_peer(now, times.late);
        self.state != PathState::Works
            || now.since(self.changed_at) < times.down
            || self.is_cut_at_peer()
            || peer.is_some_and(|it| it.state != PathState::Works || it.relieves)
    }

    /// The report about this path, which leads to a trunk unless the caller says otherwise.
    pub(super) fn report(
        &self,
        now: Instant,
        address: SocketAddr,
        pinged_at: Instant,
        probation: Duration,
    ) -> PathReport {
        PathReport {
            address,
            is_phone: false,
            state: self.state,
            answered_at: self.answered_at,
            is_clean: self.is_clean(now, probation),
            relieves: self.is_cut_at_peer(),
            pinged_at,
            is_of_operator: false,
            is_introduced: false,
            watch_every: Duration::ZERO,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// When a path that is down for 0.6 s of each second is cut, if so many phones answer in each
    /// tick of the rest.
    fn stutter_is_proven_after(answers: u32) -> Option<Duration> {
        let times = Times::default();
        let probation = Duration::from_secs(30);
        let phone = SocketAddr::from(([198, 18, 0, 1], 5060));
        let start = Instant(1 << 50);
        let mut own = PartyPath::default();
        let mut peer = PartyPath::default();
        own.note_answer(start);
        for tick in 0..100 {
            let now = start + times.tick * tick;
            peer.note_answer(now);
            own.note_peer(now, peer.report(now, phone, now, probation));
            own.judge(now, &times, probation, true);
            if own.state == PathState::Cut {
                return Some(now.since(start));
            }
            own.note_request(now);
            if tick % 10 == 6 {
                own.note_gap(now - times.late..now, 2);
            }
            if tick % 10 >= 6 {
                (0..answers).for_each(|_| own.note_answer(now));
            }
        }
        None
    }

    #[test]
    fn the_answers_of_many_phones_hide_no_stutter() {
        let with_one = stutter_is_proven_after(1);
        assert!(with_one.is_some_and(|it| it < Duration::from_secs(3)), "{with_one:?}");
        assert_eq!(stutter_is_proven_after(100), with_one);
    }
}
