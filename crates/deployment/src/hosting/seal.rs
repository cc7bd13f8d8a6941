//! The key of the hosts' roots, and the seal that it puts on a release.
//!
//! A host's admin token can write any entry of the directory. So an entry proves nothing, and the
//! key never travels there: root takes it from host to host.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use node_config::source::applied::digest;
use ring::hmac;
use serde::{Deserialize, Serialize};
use supervision::hosted::Release;

use crate::{About as _, Outcome};

pub(crate) const KEY_FILE: &str = "/etc/rehome/hosting.key";

/// Whether the root of this host has allowed applications.
pub(crate) fn is_allowed() -> bool {
    Path::new(KEY_FILE).exists()
}

/// All that decides what a release runs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Manifest {
    pub(crate) application: String,
    pub(crate) number: u32,
    pub(crate) command: Vec<String>,
    pub(crate) memory_mib: u32,
    /// The digest of the bundle.
    pub(crate) code: String,
    pub(crate) deployed_at_s: u64,
}

/// A manifest as JSON, and its HMAC.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Sealed {
    manifest: String,
    seal: String,
}

impl Sealed {
    /// What it claims to be. Only [`Key::open`] says whether that is true.
    pub(crate) fn claim(&self) -> Outcome<(Release, Manifest)> {
        let manifest: Manifest = serde_json::from_str(&self.manifest).about("a release")?;
        let digest = u32::from_str_radix(&digest(&self.manifest)[..8], 16).about("a digest")?;
        Ok((Release { number: manifest.number, digest }, manifest))
    }
}

#[derive(PartialEq, Eq)]
pub(crate) struct Key(pub(crate) String);

impl Key {
    pub(crate) fn parse(text: &str) -> Outcome<Self> {
        let text = text.trim().to_ascii_lowercase();
        if text.len() != 64 || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err("a key has 64 hexadecimal digits\n  remedy: `sudo rehome hosting allow` \
                        prints it at a host that has it"
                .into());
        }
        Ok(Self(text))
    }

    pub(crate) fn read() -> Outcome<Self> {
        let text = std::fs::read_to_string(KEY_FILE).map_err(|error| match error.kind() {
            std::io::ErrorKind::NotFound => {
                "this host does not allow applications\n  remedy: sudo rehome hosting allow".into()
            }
            _ => format!("{KEY_FILE}: {error}\n  remedy: run this with sudo"),
        })?;
        let file = std::fs::metadata(KEY_FILE).about(KEY_FILE)?;
        if file.uid() != 0 || file.mode() & 0o077 != 0 {
            return Err(format!("{KEY_FILE} must belong to root, and have the mode 0600"));
        }
        Self::parse(&text).about(KEY_FILE)
    }

    fn hmac(&self) -> hmac::Key {
        hmac::Key::new(hmac::HMAC_SHA256, self.0.as_bytes())
    }

    pub(crate) fn seal(&self, manifest: &Manifest) -> Sealed {
        let manifest = serde_json::json!(manifest).to_string();
        let seal = BASE64_STANDARD.encode(hmac::sign(&self.hmac(), manifest.as_bytes()));
        Sealed { manifest, seal }
    }

    pub(crate) fn open(&self, sealed: &Sealed) -> Outcome<(Release, Manifest)> {
        let seal = BASE64_STANDARD.decode(&sealed.seal).unwrap_or_default();
        hmac::verify(&self.hmac(), sealed.manifest.as_bytes(), &seal)
            .map_err(|_| "it was not deployed with the key that this host's root has allowed")?;
        sealed.claim()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seal_fits_only_its_key_and_its_manifest() {
        let [key, other] = ["a", "b"].map(|digit| Key::parse(&digit.repeat(64)).unwrap());
        let sealed = key.seal(&Manifest { command: vec!["one".into()], ..Manifest::default() });
        assert!(key.open(&sealed).is_ok() && other.open(&sealed).is_err());
        let changed = Sealed { manifest: sealed.manifest.replace("one", "two"), ..sealed.clone() };
        assert!(changed.claim().is_ok() && key.open(&changed).is_err());
        assert!(key.open(&Sealed { seal: String::new(), ..sealed }).is_err());
    }
}
