//! Which faults a soak plays, in which order, and for how long.

use std::hash::{Hash as _, Hasher as _};
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use siphasher::sip::SipHasher;

use super::faults::{FAULTS, Fault};

pub(super) struct Plan {
    pub(super) seed: u64,
    /// No fault begins after this time. Without it, each fault comes once.
    pub(super) length: Option<Duration>,
    /// Where the report is stored as JSON.
    pub(super) json: Option<PathBuf>,
    /// The faults that were asked for, in their order.
    named: Option<Vec<&'static Fault>>,
}

impl Plan {
    pub(super) fn from_environment() -> Self {
        Self {
            seed: told("SEED").unwrap_or(1),
            length: told("SECONDS").map(Duration::from_secs),
            json: told("JSON"),
            named: told::<String>("FAULTS").map(|names| names.split(',').map(find).collect()),
        }
    }

    /// Every fault comes once before any comes again.
    pub(super) fn faults(&self) -> impl Iterator<Item = &'static Fault> {
        let rounds = if self.length.is_some() { u64::MAX } else { 1 };
        (0..rounds).flat_map(|round| self.named.clone().unwrap_or_else(|| self.shuffled(round)))
    }

    fn shuffled(&self, round: u64) -> Vec<&'static Fault> {
        let mut all: Vec<_> = FAULTS.iter().collect();
        all.sort_by_key(|fault| {
            let mut hasher = SipHasher::new_with_keys(self.seed, round);
            fault.name.hash(&mut hasher);
            hasher.finish()
        });
        all
    }
}

fn find(name: &str) -> &'static Fault {
    FAULTS.iter().find(|fault| fault.name == name).unwrap_or_else(|| {
        let names: Vec<_> = FAULTS.iter().map(|fault| fault.name).collect();
        panic!("there is no fault {name:?}; these are known:\n  {}", names.join("\n  "))
    })
}

fn told<T: FromStr>(name: &str) -> Option<T> {
    let text = std::env::var(format!("REHOME_SOAK_{name}")).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("REHOME_SOAK_{name}={text} cannot be read")))
}
