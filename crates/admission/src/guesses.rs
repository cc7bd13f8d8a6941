//! Counts wrong passwords, and says which source has to wait before it may try again.
//!
//! No count is kept by user name alone, because a stranger could then lock that user out.

use std::time::Duration;

use vocab::Instant;

use crate::recent::Recent;

/// Guessers that are always remembered.
const GUESSERS_LEAST: usize = 25_000;

pub(crate) struct Guesses {
    max: usize,
    wait: Duration,
    guessers: Recent<Guesser>,
}

#[derive(Default)]
struct Guesser {
    /// Hashes of the wrong credentials, so that a request which is repeated counts once.
    wrong: Vec<u64>,
    /// When they are forgiven.
    until: Instant,
}

impl Guesses {
    pub(crate) fn new(max: usize, wait: Duration) -> Self {
        Self { max, wait, guessers: Recent::new(GUESSERS_LEAST) }
    }

    /// For how much longer a guesser waits, if it does.
    pub(crate) fn wait_of(&self, now: Instant, who: u64) -> Option<Duration> {
        let Guesser { wrong, until } = self.guessers.get(who)?;
        (wrong.len() >= self.max && now < *until).then(|| until.since(now))
    }

    /// The time runs from the first wrong password, and anew from the one that makes it wait. So a
    /// phone that tries an old password now and then never makes its office wait.
    pub(crate) fn note_wrong(&mut self, now: Instant, who: u64, guess: u64) {
        let mut guesser = self.guessers.take(who).filter(|it| now < it.until).unwrap_or_default();
        if guesser.wrong.len() < self.max && !guesser.wrong.contains(&guess) {
            guesser.wrong.push(guess);
            if [1, self.max].contains(&guesser.wrong.len()) {
                guesser.until = now + self.wait;
            }
        }
        self.guessers.put(who, guesser);
    }
}
