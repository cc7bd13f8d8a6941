//! A link lasts only as long as the signing key that it has proven.
//!
//! Otherwise a link that was opened with a stolen secret would outlive the rotation. A break costs
//! locks and views, so the end that has dialled renews its link instead: it proves its new key on a
//! short connection of its own, and names the link in that proof.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use node_base::keyring::Keyring;
use vocab::SigningKey;

use super::NONCE;

static LAPSED: AtomicU64 = AtomicU64::new(0);

/// How many links this process has closed because their key was removed.
pub(crate) fn lapsed() -> u64 {
    LAPSED.load(Ordering::Relaxed)
}

#[derive(Clone, Copy)]
pub(super) struct Grant {
    /// The first challenge of the link, by which both ends know it.
    pub(super) name: [u8; NONCE],
    pub(super) key: SigningKey,
}

impl Grant {
    /// What the proof of a renewal says in place of `dials`.
    pub(super) fn renewal(&self) -> Vec<u8> {
        [b"renews".as_slice(), &self.name].concat()
    }
}

/// It is empty until the other end has proven a key.
#[derive(Default)]
pub(super) struct Lease {
    grant: Mutex<Option<Grant>>,
    is_for_users: AtomicBool,
}

impl Lease {
    /// Whether the connection carries changes of users, and no frames.
    pub(super) fn is_for_users(&self) -> bool {
        self.is_for_users.load(Ordering::Relaxed)
    }

    pub(super) fn dedicate_to_users(&self) {
        self.is_for_users.store(true, Ordering::Relaxed);
    }

    pub(super) fn get(&self) -> Option<Grant> {
        *self.grant.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn set(&self, grant: Grant) {
        *self.grant.lock().unwrap_or_else(PoisonError::into_inner) = Some(grant);
    }

    /// Completes when its key is no longer the one that signs.
    pub(super) async fn is_due(&self, keyring: &Keyring) {
        let mut watch = keyring.watch();
        drop(
            watch.wait_for(|secret| self.get().is_none_or(|it| it.key != *secret.current())).await,
        );
    }

    /// Completes when its key is no longer accepted.
    pub(super) async fn lapses(&self, keyring: &Keyring) {
        let mut watch = keyring.watch();
        let lapsed = watch
            .wait_for(|all| self.get().is_none_or(|it| !node_base::keyring::accepts(all, &it.key)));
        drop(lapsed.await);
        LAPSED.fetch_add(1, Ordering::Relaxed);
        tracing::warn!("a link is closed: it has proven only a secret that is removed");
    }
}

/// The leases of the links that a process has accepted.
#[derive(Default)]
pub(crate) struct Leases(Mutex<Vec<Weak<Lease>>>);

impl Leases {
    pub(super) fn add(&self, lease: &Arc<Lease>) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|lease| lease.strong_count() > 0);
        all.push(Arc::downgrade(lease));
    }

    /// Moves the lease whose renewal `is_proven` to `key`; says whether there is one.
    pub(super) fn renew(&self, key: SigningKey, is_proven: impl Fn(&[u8]) -> bool) -> bool {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut open = all.iter().filter_map(Weak::upgrade).filter_map(|it| Some((it.get()?, it)));
        let Some((grant, lease)) = open.find(|(grant, _)| is_proven(&grant.renewal())) else {
            return false;
        };
        lease.set(Grant { key, ..grant });
        true
    }
}
