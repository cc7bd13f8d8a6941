//! The digests of an engine's users and settings, in buckets.
//!
//! They are keyed with the secret of the sites, so a token that may look cannot try passwords
//! against them.

use std::collections::BTreeMap;
use std::sync::Arc;

use admin_api::SettingsReply;
use node_config::sections::users::account::Accounts;
use node_config::source::Shared;
use vocab::TokenSecret;

/// Settings have the first buckets, so that they are named before users.
const OF_SETTINGS: u64 = 4;
const OF_USERS: u64 = 252;

#[derive(Default)]
struct Bucket {
    sum: u64,
    entries: BTreeMap<String, u64>,
}

#[derive(Default)]
pub(crate) struct Digests(BTreeMap<String, Bucket>);

fn digits(digest: u64) -> String {
    format!("{digest:016x}")
}

impl Digests {
    /// Of the `sources`, the first that has a user counts.
    #[allow(clippy::iter_over_hash_type, reason = "the users go into sorted maps")]
    pub(super) fn of(secret: &TokenSecret, settings: &Shared, sources: &[Arc<Accounts>]) -> Self {
        let mut all = Self::default();
        let mut add = |name: String, value: &[u8], (first, count): (u64, u64)| {
            let number = first + secret.authenticate(&[b"bucket", name.as_bytes()]) % count;
            let digest = secret.authenticate(&[b"setting", name.as_bytes(), value]);
            let Bucket { sum, entries } = all.0.entry(format!("{number:02x}")).or_default();
            entries.entry(name).or_insert_with(|| {
                *sum = sum.wrapping_add(digest);
                digest
            });
        };
        for (name, value) in settings {
            add(name.clone(), value.as_bytes(), (0, OF_SETTINGS));
        }
        for (address, user) in sources.iter().flat_map(|source| source.iter()) {
            let value = serde_json::to_vec(&(user, user.md5, user.sha256)).unwrap_or_default();
            add(format!("user.{address}"), &value, (OF_SETTINGS, OF_USERS));
        }
        all
    }

    pub(crate) fn whole(&self) -> String {
        digits(self.0.values().fold(0, |sum, bucket| sum.wrapping_add(bucket.sum)))
    }

    /// The digests of all buckets, or of the entries in those that are named between commas.
    pub(crate) fn reply(&self, buckets: Option<&str>) -> SettingsReply {
        let digests = match buckets {
            None => self.0.iter().map(|(name, it)| (name.clone(), digits(it.sum))).collect(),
            Some(names) => {
                let chosen =
                    names.split(',').take(super::NAMED_MAX).filter_map(|it| self.0.get(it));
                let entries = chosen.flat_map(|bucket| &bucket.entries);
                entries.map(|(name, digest)| (name.clone(), digits(*digest))).collect()
            }
        };
        SettingsReply { digests }
    }
}
