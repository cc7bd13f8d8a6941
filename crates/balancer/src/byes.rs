//! Remembers when the BYEs came that a site or engine may have missed, as it has missed a ping too.
//! Their calls are billed until then, and not until the failover or the retransmission.
//!
//! A repetition alone proves no delay: a caller could have a BYE refused, talk on, and repeat it.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use vocab::{CallKey, Instant, SiteId};

/// BYEs in each of the tables.
const BYES_MAX: usize = 32_768;
/// A phone repeats a BYE for 64 T1 (RFC 3261 §17.1.2.2).
const REPEATED_FOR: Duration = Duration::from_secs(32);
/// A cut link between two sites has led to a fence within this time, if it does at all.
const CUT_SHOWS_WITHIN: Duration = Duration::from_secs(5);
/// Other sites forward to a dead site for this long, unless `sites.silent_after_ms` is raised.
const LOSS_SHOWS_WITHIN: Duration = Duration::from_secs(2);

type Sent = VecDeque<(Instant, CallKey, SiteId)>;

#[derive(Debug, Default)]
pub(crate) struct Byes {
    /// Those that were sent so lately that their site may have been dead already.
    sent: Sent,
    /// Those that another site may have forwarded to their home.
    forwarded: Sent,
    missed: BTreeMap<CallKey, Instant>,
    /// How many engines were up at the last review.
    engines_up: usize,
    doubts_until: Instant,
    /// Missed ones for which there was no room.
    pub(crate) forgotten: u64,
}

impl Byes {
    /// A BYE has come. `to` is the site that gets it, if any does.
    pub(crate) fn note(&mut self, now: Instant, call: CallKey, to: Option<SiteId>) {
        let Some(site) = to else { return self.miss(now, call) };
        push(&mut self.sent, (now, call, site));
    }

    pub(crate) fn note_forwarded(&mut self, now: Instant, call: CallKey, home: SiteId) {
        push(&mut self.forwarded, (now, call, home));
    }

    fn miss(&mut self, at: Instant, call: CallKey) {
        if let Some(first) = self.missed.get_mut(&call) {
            *first = at.min(*first);
        } else if self.missed.len() < BYES_MAX {
            self.missed.insert(call, at);
        } else {
            self.forgotten += 1;
        }
    }

    /// Takes the number of engines that are up, and says whether that has fallen lately.
    pub(crate) fn has_lost_engine(&mut self, now: Instant, up: usize) -> bool {
        if up < std::mem::replace(&mut self.engines_up, up) {
            self.doubts_until = now + LOSS_SHOWS_WITHIN;
        }
        now < self.doubts_until
    }

    /// Counts what was sent to the `silent` sites as missed. Silence shows within `shows_within`.
    pub(crate) fn review(&mut self, now: Instant, silent: &[SiteId], shows_within: Duration) {
        let mut lost = Vec::new();
        for (sent, kept_for) in
            [(&mut self.sent, shows_within), (&mut self.forwarded, CUT_SHOWS_WITHIN)]
        {
            sent.drain(..sent.partition_point(|(at, ..)| now.since(*at) > kept_for));
            for site in silent {
                lost.extend(sent.iter().copied().filter(|(.., to)| to == site));
                sent.retain(|(.., to)| to != site);
            }
        }
        lost.into_iter().for_each(|(at, call, _)| self.miss(at, call));
        self.missed.retain(|_, at| now.since(*at) <= REPEATED_FOR);
    }

    /// How long ago the first BYE of the call came, if a site has missed it.
    pub(crate) fn delay(&self, now: Instant, call: CallKey) -> Option<Duration> {
        self.missed.get(&call).map(|at| now.since(*at))
    }
}

fn push(sent: &mut Sent, bye: (Instant, CallKey, SiteId)) {
    if sent.len() >= BYES_MAX {
        sent.pop_front();
    }
    sent.push_back(bye);
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn only_a_bye_that_a_site_may_have_missed_is_delayed() {
        let (mut byes, at) = (Byes::default(), |s| Instant(0) + SECOND * s);
        let calls @ [old, lost, served, kept] = [1, 2, 3, 4].map(|it| CallKey([it; 16]));
        byes.note(at(1), old, Some(SiteId(1)));
        byes.note(at(4), lost, Some(SiteId(1)));
        byes.note(at(4), served, Some(SiteId(2)));
        byes.note(at(5), lost, None);
        byes.note(at(5), kept, None);
        byes.review(at(5), &[SiteId(1)], SECOND);
        let delays = calls.map(|call| byes.delay(at(7), call));
        assert_eq!(delays, [None, Some(3 * SECOND), None, Some(2 * SECOND)]);
        byes.review(at(38), &[], SECOND);
        assert!(byes.missed.is_empty() && byes.sent.is_empty());
        for call in 0..BYES_MAX as u128 + 2 {
            byes.note(at(40), CallKey(call.to_be_bytes()), None);
        }
        assert_eq!(byes.forgotten, 2);
    }
}
