//! Verifies the Identity header of a call (RFC 8224 §6.2), with a cache of certificates.
//!
//! What needs no certificate is checked first, so that a stale or misplaced signature costs no
//! fetch. Calls that need the same certificate wait for one fetch.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use node_base::log::limiter::LogLimiter;
use node_clients::failure::{Verdict, shortened};
use node_config::sections::stir_shaken::Verify;
use node_tls::x509::now_s;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use serde::{Deserialize, Serialize};

use super::chain::{Credential, check};
use super::passport::Passport;
use super::repositories::{Repositories, Unfetched};
use super::watched::Watched;
use super::{Counts, lock};

/// URLs of which something is remembered.
pub(super) const CACHED_MAX: usize = 1_024;
/// A URL that has failed is left alone for this long.
const FAILED_FOR: Duration = Duration::from_secs(30);
/// A chain is checked again after this time, since its certificates end.
const CHECKED_FOR: Duration = Duration::from_secs(60);

const COUNTERS: [&str; 13] = [
    "passed",
    "missing",
    "retargeted",
    "unavailable",
    "untrusted",
    "invalid",
    "stale",
    "fetched",
    "fetch_failed",
    "fetch_forbidden",
    "fetch_full",
    "cache_evicted",
    "identities_skipped",
];

/// The question about a call. Its numbers are canonical.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Asked {
    /// The value of its first Identity header of SHAKEN.
    pub(super) identity: Option<String>,
    /// The values of further ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) further: Vec<String>,
    /// It has yet more of them, which are not verified.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_more: bool,
    pub(super) caller: Option<String>,
    /// The number in To.
    pub(super) callee: Option<String>,
    /// The number of the Request-URI, unless it is a short one.
    pub(super) target: Option<String>,
}

/// Why a call has not passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Fault {
    Missing,
    /// It was signed for another callee, who may have forwarded it, or replays it.
    Retargeted,
    /// The certificate cannot be fetched.
    Unavailable,
    /// The certificate is of no authority, has ended, or is not for this number.
    Untrusted,
    Invalid,
    Stale,
}

/// The reply: the attestation of a call that has passed.
pub(super) type Found = Result<String, Fault>;

#[derive(Default)]
struct Cached {
    chain: Vec<CertificateDer<'static>>,
    fetch_at: Option<Instant>,
    checked: Option<Checked>,
}

struct Checked {
    at: Instant,
    by: Arc<RootCertStore>,
    credential: Option<Arc<Credential>>,
}

/// When a URL was last asked for, and what is known of it, which is locked during a fetch.
type Slot = (Instant, Arc<tokio::sync::Mutex<Cached>>);

pub(crate) struct Verifier {
    authorities: Mutex<Watched<Arc<RootCertStore>>>,
    repositories: Repositories,
    cache: Mutex<BTreeMap<String, Slot>>,
    fresh_s: u64,
    cached_for: Duration,
    counts: Arc<Counts>,
    log: LogLimiter,
}

impl Verifier {
    pub(super) fn open(verify: &Verify, counts: Arc<Counts>) -> Result<Self, String> {
        counts.show(&COUNTERS);
        let (file, files) =
            (verify.authorities_file.clone(), vec![verify.authorities_file.clone()]);
        let read = Box::new(move || node_tls::roots("authorities_file", &file));
        Ok(Self {
            authorities: Mutex::new(Watched::new(files, read)?),
            repositories: Repositories::new(verify)?,
            cache: Mutex::default(),
            fresh_s: verify.fresh_s,
            cached_for: Duration::from_secs(verify.cache_s),
            counts,
            log: LogLimiter::default(),
        })
    }

    /// Replies to the question of the built-in application.
    pub(crate) async fn answer(&self, question: &[u8]) -> Verdict {
        let asked = serde_json::from_slice(question).map_err(|error| error.to_string())?;
        let found = self.verify(&asked).await;
        self.counts.add(match found {
            Ok(_) => "passed",
            Err(Fault::Missing) => "missing",
            Err(Fault::Retargeted) => "retargeted",
            Err(Fault::Unavailable) => "unavailable",
            Err(Fault::Untrusted) => "untrusted",
            Err(Fault::Invalid) => "invalid",
            Err(Fault::Stale) => "stale",
        });
        tracing::debug!(?asked, ?found, "a call is verified");
        serde_json::to_vec(&found).map(Into::into).map_err(|error| error.to_string())
    }

    /// One valid header suffices (RFC 8224 §6.2.1). Without one, the fault is that of the first.
    pub(super) async fn verify(&self, asked: &Asked) -> Found {
        if asked.has_more {
            self.counts.add("identities_skipped");
        }
        let identities = asked.identity.iter().chain(&asked.further);
        let all = join_all(identities.map(|identity| self.verify_one(identity, asked))).await;
        all.into_iter().min_by_key(Result::is_err).unwrap_or(Err(Fault::Missing))
    }

    async fn verify_one(&self, identity: &str, asked: &Asked) -> Found {
        let passport = Passport::read(identity).ok_or(Fault::Invalid)?;
        let claims = &passport.claims;
        let is = |signed: &String, number: &Option<String>| {
            number.as_deref() == Some(signed.trim_start_matches('+'))
        };
        let is_called = |number| claims.dest.tn.iter().any(|signed| is(signed, number));
        if !is(&claims.orig.tn, &asked.caller) || !is_called(&asked.callee) {
            return Err(Fault::Invalid);
        }
        if claims.iat.abs_diff(now_s()) > self.fresh_s {
            return Err(Fault::Stale);
        }
        let credential = self.credential(&passport.url).await?;
        if !passport.is_signed_by(&credential.key) {
            return Err(Fault::Invalid);
        }
        if !credential.lists.iter().all(|list| list.covers(claims.orig.tn.trim_start_matches('+')))
        {
            return Err(Fault::Untrusted);
        }
        if asked.target.is_some() && !is_called(&asked.target) {
            return Err(Fault::Retargeted);
        }
        Ok(claims.attest.clone())
    }

    async fn credential(&self, url: &str) -> Result<Arc<Credential>, Fault> {
        let mut cached = self.slot(url).lock_owned().await;
        if cached.fetch_at.is_none_or(|at| at <= Instant::now()) {
            self.fetch(url, &mut cached).await;
        }
        if cached.chain.is_empty() {
            return Err(Fault::Unavailable);
        }
        let by = lock(&self.authorities).current().clone();
        let holds = |it: &Checked| Arc::ptr_eq(&it.by, &by) && it.at.elapsed() < CHECKED_FOR;
        let checked = cached.checked.take().filter(holds).unwrap_or_else(|| {
            let credential = check(&cached.chain, &by);
            let credential = credential.map_err(|why| self.warn(url, "is not trusted", &why)).ok();
            Checked { at: Instant::now(), by: by.clone(), credential: credential.map(Arc::new) }
        });
        cached.checked.insert(checked).credential.clone().ok_or(Fault::Untrusted)
    }

    /// While a repository is away or gives a broken chain, its last good one is used until it ends.
    async fn fetch(&self, url: &str, cached: &mut Cached) {
        let (counter, pause) = match self.repositories.fetch(url).await {
            Ok(chain) => {
                let by = lock(&self.authorities).current().clone();
                let checked = check(&chain, &by);
                match &checked {
                    Err(why) if check(&cached.chain, &by).is_ok() => {
                        self.warn(url, "was replaced by one that is not trusted", why);
                    }
                    Ok(_) | Err(_) => (cached.chain, cached.checked) = (chain, None),
                }
                ("fetched", checked.map_or(self.cached_for.min(FAILED_FOR), |_| self.cached_for))
            }
            Err(Unfetched::Full) => ("fetch_full", Duration::ZERO),
            Err(Unfetched::Forbidden) => {
                let why = "it needs https, and a public address with port 443 or 8443, or an \
                           address in stir_shaken.verify.networks";
                self.warn(url, "is not fetched", why);
                ("fetch_forbidden", FAILED_FOR)
            }
            Err(Unfetched::Failed(why)) => {
                self.warn(url, "cannot be fetched", &why);
                ("fetch_failed", FAILED_FOR)
            }
        };
        self.counts.add(counter);
        cached.fetch_at = Some(Instant::now() + pause);
    }

    /// Room is made first by URLs that gave nothing to trust, so that a flood of such does not push
    /// out the certificates of carriers.
    fn slot(&self, url: &str) -> Arc<tokio::sync::Mutex<Cached>> {
        let mut cache = lock(&self.cache);
        if cache.len() >= CACHED_MAX && !cache.contains_key(url) {
            let worth = |(used, cached): &Slot| {
                let is_trusted = |it: &Checked| it.credential.is_some();
                let is_kept =
                    cached.try_lock().map(|it| it.checked.as_ref().is_some_and(is_trusted));
                (is_kept.unwrap_or(true), *used)
            };
            let least = cache.iter().min_by_key(|(_, slot)| worth(slot)).map(|(it, _)| it.clone());
            cache.remove(&least.unwrap_or_default());
            self.counts.add("cache_evicted");
        }
        let slot = cache.entry(url.into()).or_insert_with(|| (Instant::now(), Arc::default()));
        slot.0 = Instant::now();
        slot.1.clone()
    }

    fn warn(&self, url: &str, what: &str, why: &str) {
        if let Some(left_out) = self.log.admit() {
            let url = shortened(url.as_bytes());
            tracing::warn!(?url, ?why, left_out, "the certificate of a caller's carrier {what}");
        }
    }
}

#[cfg(test)]
mod tests;
