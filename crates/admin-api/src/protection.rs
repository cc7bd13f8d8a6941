//! The level of protection of a site, and whether it holds.

use serde::{Deserialize, Serialize};

/// A process that has never been protected raises no alarm for so long, while its links come up.
const STARTING_MS: u64 = 10_000;

/// The level of protection. Only the primary of a partition knows whether it holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProtectionStatus {
    /// `steady` or `acknowledged`.
    pub level: String,
    /// The applications that have the other level.
    pub exceptions: Vec<String>,
    /// Absent unless this is a primary, and some calls are to wait for the backup site.
    pub link: Option<ProtectedLink>,
}

/// The link to the backup site, as the primary of one partition sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProtectedLink {
    /// Absent while the backup site has everything that was acknowledged.
    pub unprotected: Option<Unprotected>,
    /// How often the link has become unprotected since the process started.
    pub lapses: u64,
    /// The cause of the last of them, in words.
    pub last_lapse: Option<String>,
    /// Puts whose messages left after the backup site had them.
    pub protected_puts: u64,
    /// The sum of their waits.
    pub waited_ms: u64,
    /// Puts whose messages left before.
    pub unprotected_puts: u64,
}

/// Why, and for how long, the level `acknowledged` has not held.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Unprotected {
    /// One of [`Self::REASONS`].
    pub reason: String,
    /// The reason in words.
    pub why: String,
    /// The time since the link was last protected.
    pub for_ms: u64,
}

impl Unprotected {
    /// The reasons that this release knows.
    pub const REASONS: [&str; 5] = ["away", "slow", "stopped", "refill", "no_backup"];

    /// Whether new calls still reach the backup site, at least once they are answered.
    #[must_use]
    pub fn is_mild(&self) -> bool {
        self.reason == "refill"
    }
}

impl ProtectionStatus {
    /// Why the link is unprotected, if it is.
    #[must_use]
    pub fn unprotected(&self) -> Option<&Unprotected> {
        self.link.as_ref()?.unprotected.as_ref()
    }
}

impl ProtectedLink {
    /// Whether a process of this age may just have had no time to reach its backup site.
    #[must_use]
    pub fn is_starting(&self, uptime_ms: u64) -> bool {
        uptime_ms < STARTING_MS && self.lapses == 0
    }
}
