//! What a soak does: its sizes, and the faults that follow from its seed.

use std::fmt::{self, Display};
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use super::faults::{Fault, Kind};
use crate::harness::sized;

/// The seed of the suite's own runs. Its first faults are of different sorts, a site among them.
const SEED: u64 = 2_205;

pub(super) struct Plan {
    pub(super) seed: u64,
    /// For how long calls are placed, at least.
    pub(super) length: Duration,
    /// From one fault to the next, unless the sites take longer to be whole again.
    pub(super) every: Duration,
    /// New calls of SIPp a second.
    pub(super) rate: u32,
    /// Each site is one process of role `all`.
    pub(super) is_one_process: bool,
    /// Where the report is stored as JSON.
    pub(super) json: Option<PathBuf>,
    /// The short form of the suite: other tests take the processors away at any moment.
    pub(super) is_beside_others: bool,
}

impl Plan {
    pub(super) fn from_environment() -> Self {
        let seconds = told("SECONDS");
        Self {
            seed: told("SEED").unwrap_or(SEED),
            length: Duration::from_secs(seconds.unwrap_or(sized(30, 1_800))),
            every: Duration::from_secs(told("EVERY").unwrap_or(sized(8, 60))),
            rate: told("RATE").unwrap_or(sized(5, 20)),
            is_one_process: told("ONE_PROCESS").unwrap_or(false),
            json: told("JSON"),
            is_beside_others: seconds.is_none() && sized(true, false),
        }
    }

    /// Each fault, and when it is due. Every kind comes once before any comes again.
    pub(super) fn faults(&self) -> Vec<(Duration, Fault)> {
        let mut dice = Dice(self.seed);
        let mut left = Vec::new();
        let count = u32::try_from(self.length.as_secs() / self.every.as_secs()).expect("a few");
        let draw = |number| {
            if left.is_empty() {
                left = if self.is_one_process { &Kind::OF_WHOLE_SITES[..] } else { &Kind::ALL }
                    .to_vec();
            }
            let kind = left.remove(dice.below(left.len()));
            let (site, which) = (dice.below(2), dice.below(2));
            let fault = Fault { kind, site: if kind == Kind::SiteLost { 0 } else { site }, which };
            (self.every * number + self.every / 2, fault)
        };
        (0..count).map(draw).collect()
    }

    /// How long a fault lasts: longer than replicas and sites wait for one that is silent, and
    /// shorter than a phone repeats a request.
    pub(super) fn outage(&self) -> Duration {
        (self.every / 4).clamp(Duration::from_millis(2_500), Duration::from_secs(15))
    }

    /// How long a call is held before its re-INVITE, and again after it.
    pub(super) fn hold(&self) -> Duration {
        (self.every / 2).clamp(Duration::from_secs(2), Duration::from_secs(15))
    }

    /// T1 of the engines. The last record goes 64 of it after the last call.
    pub(super) fn t1_ms(&self) -> u64 {
        if self.is_beside_others { 250 } else { 500 }
    }

    /// How long a caller waits for an answer: until the engines have given up too.
    pub(super) fn patience(&self) -> Duration {
        Duration::from_millis(64 * self.t1_ms()) + Duration::from_secs(4)
    }

    /// The session interval. Its refresh ends the copy of a call whose end was lost with its site;
    /// calls that go well are over before it.
    pub(super) fn session_s(&self) -> u32 {
        u32::try_from(self.hold().as_secs() * 6 + 20).expect("a hold is short")
    }

    /// The session interval of the calls that last for the whole soak.
    pub(super) fn long_session(&self) -> Duration {
        Duration::from_secs(if self.is_beside_others {
            24
        } else {
            self.session_s().min(90).into()
        })
    }

    /// The balancer gives a site up after this, and finds it healthy again after as long.
    pub(super) fn dead_after(&self) -> Duration {
        Duration::from_millis(if self.is_beside_others { 4_200 } else { 1_500 })
    }

    /// The age at which a process holds as much as it ever will: calls, what lingers of them, and
    /// a minute for the allocator.
    pub(super) fn plateau(&self) -> Duration {
        2 * self.hold() + self.patience() + Duration::from_secs(60)
    }
}

impl Display for Plan {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, length, every, rate, .. } = self;
        let (faults, talk) = (self.faults().len(), 2 * self.hold());
        let processes = if self.is_one_process { "one process" } else { "many processes" };
        write!(
            out,
            "sites of {processes}, seed {seed}: {faults} faults in {length:?}, one every \
             {every:?}; {rate} calls of {talk:?} a second"
        )
    }
}

fn told<T: FromStr>(name: &str) -> Option<T> {
    let text = std::env::var(format!("REHOME_SOAK_{name}")).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("REHOME_SOAK_{name}={text} cannot be read")))
}

/// SplitMix64: the same numbers from a seed, whatever version of a library is built.
struct Dice(u64);

impl Dice {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % bound as u64) as usize
    }
}
