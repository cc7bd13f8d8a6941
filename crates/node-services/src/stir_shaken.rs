//! STIR/SHAKEN: signs who calls, and verifies what others have signed (RFC 8224, RFC 8588).
//!
//! ```text
//! INVITE ─► application ─► question ─► verifier ─► repositories (cache, HTTPS) ─► verstat
//! a call marks its INVITE (attestation) ─► signer, as the message leaves ─► Identity header
//! ```
//!
//! Keys, clocks and the network are here, so that the cores have none. Deliberately absent:
//! revocation lists, and PASSporTs of other kinds than `shaken`, which pass as they came.

mod application;
mod attestation;
mod chain;
mod numbers;
mod passport;
mod repositories;
mod signer;
mod verifier;
mod watched;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use node_config::Config;

pub(crate) use application::application;
pub(crate) use attestation::attests;
pub(crate) use signer::Signer;
pub(crate) use verifier::Verifier;

/// The name of the built-in application, and of the service that it asks.
pub(crate) const NAME: &str = "rehome.stir_shaken";
/// Calls of one engine that wait for their verification.
pub(crate) const WAITING_MAX: usize = 4_096;

/// The parts of an engine's process that are configured.
pub struct StirShaken {
    /// `None` without `[stir_shaken.sign]`.
    pub signer: Option<Signer>,
    pub(crate) verifier: Option<Arc<Verifier>>,
    counts: Arc<Counts>,
}

impl StirShaken {
    /// Reads the files of a checked configuration.
    pub(crate) fn open(config: &Config) -> Result<Self, String> {
        let (section, counts) = (config.stir_shaken.clone().unwrap_or_default(), Arc::default());
        let signer = section.sign.map(|sign| Signer::open(config, sign, Arc::clone(&counts)));
        let signer = signer.transpose().map_err(|why| format!("[stir_shaken.sign]: {why}"))?;
        let verifier = section.verify.map(|it| Verifier::open(&it, Arc::clone(&counts)));
        let verifier =
            verifier.transpose().map_err(|why| format!("[stir_shaken.verify]: {why}"))?;
        Ok(Self { signer, verifier: verifier.map(Arc::new), counts })
    }

    /// Adds its counters to those of a status.
    pub fn count(&self, counters: &mut BTreeMap<String, u64>) {
        let counts = lock(&self.counts.0);
        counters.extend(counts.iter().map(|(name, count)| (format!("stir_{name}"), *count)));
    }
}

#[derive(Default)]
struct Counts(Mutex<BTreeMap<&'static str, u64>>);

impl Counts {
    /// Shows these counters from the start, so that a rate has its zero.
    fn show(&self, names: &[&'static str]) {
        lock(&self.0).extend(names.iter().map(|name| (*name, 0)));
    }

    fn add(&self, name: &'static str) {
        *lock(&self.0).entry(name).or_default() += 1;
    }
}

/// What is kept behind locks here is valid after each statement, so also after a panic.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What the engine of a process needs for signing and verifying.
pub fn of_engine(config: &Config) -> node_config::cores::StirShaken {
    node_config::cores::StirShaken { attests: attests(config), verification: application(config) }
}

#[cfg(test)]
mod tests;
