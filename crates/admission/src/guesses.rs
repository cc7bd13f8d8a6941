//! Counts wrong passwords, and says who has to wait before it may try again.
//!
//! Each wait is twice as long as the one before. No count is kept by user name alone, because a
//! stranger could then lock that user out.

use std::fmt;
use std::net::IpAddr;
use std::time::Duration;

use vocab::Instant;

use crate::recent::Recent;

/// Counts that are always remembered.
const COUNTS_LEAST: usize = 25_000;
/// A wait doubles at most so often.
const DOUBLINGS_MAX: u32 = 6;

/// A source that has just been made to wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Guesser {
    /// The address from which the wrong passwords came.
    pub source: IpAddr,
    /// How long the source waits.
    pub wait: Duration,
    /// Whether a ban of the address would also hit a peer or a registered phone.
    pub is_shared: bool,
}

/// The shipped filter of fail2ban reads this text, so it has nothing that a sender can choose.
impl fmt::Display for Guesser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.is_shared { "the shared address " } else { "" };
        let wait_s = self.wait.as_secs();
        write!(f, "too many wrong passwords from {kind}{} (waits {wait_s} s)", self.source)
    }
}

pub(crate) struct Guesses {
    max: usize,
    first_wait: Duration,
    counts: Recent<Count>,
}

#[derive(Default)]
struct Count {
    /// Hashes of the wrong guesses since the last wait, so that a repeated one counts once.
    wrong: Vec<u64>,
    forgiven_at: Instant,
    waits_until: Instant,
    /// How often the next wait is doubled.
    doublings: u32,
}

impl Guesses {
    pub(crate) fn new(max: usize, first_wait: Duration) -> Self {
        Self { max, first_wait, counts: Recent::new(COUNTS_LEAST) }
    }

    /// For how much longer a guesser waits, if it does.
    pub(crate) fn wait_of(&self, now: Instant, who: u64) -> Option<Duration> {
        let until = self.counts.get(who)?.waits_until;
        (now < until).then(|| until.since(now))
    }

    /// Counts a wrong guess, and returns the wait that begins with it.
    pub(crate) fn note_wrong(&mut self, now: Instant, who: u64, guess: u64) -> Option<Duration> {
        let mut count = self.counts.take(who).unwrap_or_default();
        // Guesses count for as long as the longest wait, so that slow guessing gains nothing.
        let longest = self.first_wait * (1 << DOUBLINGS_MAX);
        if count.wrong.is_empty() || now >= count.forgiven_at {
            count.wrong.clear();
            count.forgiven_at = now + longest;
        }
        // A pause that brings the short waits back costs as many guesses as those waits allow.
        if now >= count.waits_until + longest * DOUBLINGS_MAX {
            count.doublings = 0;
        }
        if !count.wrong.contains(&guess) {
            count.wrong.push(guess);
        }
        let wait = (count.wrong.len() >= self.max).then(|| count.begin_wait(now, self.first_wait));
        self.counts.put(who, count);
        wait
    }
}

impl Count {
    fn begin_wait(&mut self, now: Instant, first_wait: Duration) -> Duration {
        let wait = first_wait * (1 << self.doublings);
        self.wrong = Vec::new();
        self.waits_until = now + wait;
        self.doublings = DOUBLINGS_MAX.min(self.doublings + 1);
        wait
    }
}
