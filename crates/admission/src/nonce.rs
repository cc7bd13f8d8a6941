//! Nonces, which are signed and not stored, and the memory of credentials that were used
//! (RFC 7616 §3.3, §5.5).
//!
//! A nonce says when it was made and for which source address. So any engine can check it, and a
//! sender that presents a nonce has received it at that address. Used credentials are remembered to
//! detect replays, but only if their password was right.

use std::time::Duration;

use vocab::{Instant, TokenSecret};

use crate::recent::Recent;
use crate::verdict::Arrived;

/// Used credentials that are always remembered. So many come from 50,000 phones that refresh every
/// 20 s, in the ten minutes that a nonce lasts where each edge has its own address.
const USED_LEAST: usize = 1_600_000;
/// For how long a phone repeats a request (RFC 3261 §17.1.2.2).
pub(crate) const REPEATS_FOR: Duration = Duration::from_secs(32);

/// What a nonce says.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Nonce {
    /// Seconds since 1970.
    pub(crate) made_s: u64,
    /// The hash of the source that it was given to.
    pub(crate) source: u64,
    /// The request that was challenged, so that no two phones count on the same nonce.
    pub(crate) request: u64,
}

impl Nonce {
    fn signed(self) -> [[u8; 8]; 3] {
        [self.made_s, self.source, self.request].map(u64::to_be_bytes)
    }

    pub(crate) fn print(self, secret: &TokenSecret) -> String {
        let Self { made_s, source, request } = self;
        let signature = secret.sign(&[b"nonce", self.signed().as_flattened()]);
        let words = [signature, source, request, made_s].map(u64::to_be_bytes);
        crate::digest::hex(words.as_flattened())
    }

    /// `None` if it is not ours.
    pub(crate) fn read(text: &str, secret: &TokenSecret) -> Option<Self> {
        let word = |from: usize, to: usize| u64::from_str_radix(text.get(from..to)?, 16).ok();
        let nonce =
            Self { source: word(16, 32)?, request: word(32, 48)?, made_s: word(48, text.len())? };
        secret.verifies(&[b"nonce", nonce.signed().as_flattened()], word(0, 16)?).then_some(nonce)
    }
}

/// Which request has used which credentials.
pub(crate) struct Used {
    life: Duration,
    requests: Recent<u64>,
    forget_at: Instant,
    /// When the newest nonces were made: of the younger half of `requests`, of the older half, and
    /// of what was forgotten last.
    newest_s: [u64; 3],
}

impl Used {
    pub(crate) fn new(life: Duration) -> Self {
        Self { life, requests: Recent::new(USED_LEAST), forget_at: Instant(0), newest_s: [0; 3] }
    }

    /// Whether a nonce is young enough, and so young that no use of it was forgotten. The clock of
    /// its engine may be ahead of ours, and ours may have been set back.
    pub(crate) fn is_fresh(&self, nonce: Nonce, wall_s: u64) -> bool {
        let [.., forgotten_s] = self.newest_s;
        wall_s.abs_diff(nonce.made_s) <= self.life.as_secs()
            && (nonce.made_s > forgotten_s || forgotten_s >= wall_s)
    }

    pub(crate) fn by(&self, credentials: u64) -> Option<u64> {
        self.requests.get(credentials).copied()
    }

    /// Whether a request that was admitted with this nonce can still be repeated.
    pub(crate) fn may_repeat(&self, nonce: Nonce, wall_s: u64) -> bool {
        wall_s.abs_diff(nonce.made_s) <= (self.life + REPEATS_FOR).as_secs()
    }

    pub(crate) fn note(&mut self, arrived: &Arrived, nonce: Nonce, credentials: u64, request: u64) {
        if arrived.now >= self.forget_at || self.requests.is_full() {
            self.requests.forget_old();
            self.forget_at = arrived.now + self.life + REPEATS_FOR;
            self.newest_s = [0, self.newest_s[0], self.newest_s[1]];
        }
        self.newest_s[0] = self.newest_s[0].max(nonce.made_s);
        self.requests.put(credentials, request);
    }
}
