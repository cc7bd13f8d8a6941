//! The secret of the sites as a running process has it. All its tasks see a rotation at once.

use std::sync::Arc;

use admin_api::SecretStatus;
use ring::hkdf;
use tokio::sync::watch;
use vocab::{SigningKey, TokenSecret};

/// A handle to the secret. Its clones see the same one.
#[derive(Clone, Debug)]
pub struct Keyring(Arc<watch::Sender<TokenSecret>>);

impl From<TokenSecret> for Keyring {
    fn from(secret: TokenSecret) -> Self {
        Self(Arc::new(watch::Sender::new(secret)))
    }
}

impl Keyring {
    /// The secret as it is now.
    pub fn get(&self) -> TokenSecret {
        self.0.borrow().clone()
    }

    /// Wakes at each step of a rotation.
    pub fn watch(&self) -> watch::Receiver<TokenSecret> {
        self.0.subscribe()
    }

    /// Replaces the secret for all clones.
    pub fn set(&self, secret: TokenSecret) {
        let before = self.get();
        if before == secret {
            return;
        }
        let SecretStatus { current, second, .. } = status(&secret);
        tracing::info!(current, second, "the site's secret has changed");
        if !accepts(&secret, before.current()) {
            tracing::warn!("the secret that signed until now is gone, and its dialogs with it");
        }
        self.0.send_replace(secret);
    }
}

/// Whether a signature by `key` is still valid.
pub fn accepts(secret: &TokenSecret, key: &SigningKey) -> bool {
    secret.accepted().any(|accepted| accepted == key)
}

/// The fingerprints of the keys, for the admin API.
pub fn status(secret: &TokenSecret) -> SecretStatus {
    let print = |key: &SigningKey| format!("{:08x}", key.fingerprint());
    let (current, second) = (print(secret.current()), secret.second().map(print));
    SecretStatus { current, second, ..SecretStatus::default() }
}

/// A key for one purpose, by HKDF-SHA256 (RFC 5869).
pub fn derive(key: &SigningKey, purpose: &[u8]) -> [u8; 32] {
    let mut derived = [0; 32];
    let extracted = hkdf::Salt::new(hkdf::HKDF_SHA256, &[]).extract(&key.bytes());
    let filled =
        extracted.expand(&[purpose], hkdf::HKDF_SHA256).and_then(|it| it.fill(&mut derived));
    filled.expect("SHA-256 gives 32 bytes");
    derived
}

/// For tests: a secret before a rotation, and after each of its three steps.
pub fn rotation() -> [TokenSecret; 4] {
    let (old, new) = ([7; 32], [9; 32]);
    [(old, None), (old, Some(new)), (new, Some(old)), (new, None)]
        .map(|(current, second)| TokenSecret::rotated([7; 16], current, second))
}
