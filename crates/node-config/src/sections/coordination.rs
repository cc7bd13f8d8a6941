//! `[coordination]`: the etcd that holds the site map.

use std::path::PathBuf;

use serde::Deserialize;

use crate::secrets::Secret;

/// `[coordination]`.
///
/// The only key is `<prefix>/map`; it contains no calls. While etcd is away, calls go on, and no
/// view can change. The user needs `readwrite` on that key.
///
/// **Which etcd.** In production:
///
/// - Run one cluster of **three members for each site**, on three machines of that site. Never run
///   one cluster across two sites: a cut between them would stop one of the two. List all three
///   endpoints in every process.
/// - Use etcd **3.5.14 or newer**. In older versions, a crash while history is compacted could make
///   the revision go back, which stops every process that saw it (see the last point), and 3.5.0 to
///   3.5.2 could hold inconsistent data. Only 3.4.23 was tested.
/// - Use disks that sync within 10 ms, because each change waits for a sync.
/// - Set `--quota-backend-bytes=536870912`. The data is small; when the quota is reached, etcd
///   accepts no writes and reports `database space exceeded`.
/// - Set `--auto-compaction-mode=periodic --auto-compaction-retention=1h`. Otherwise the history
///   fills the quota.
/// - Keep `--heartbeat-interval=100 --election-timeout=1000` (the defaults) in a LAN.
/// - Use `https://` or a private network: over `http://` not even the password is encrypted.
/// - Never restore a snapshot while processes run. A process that sees the revision go back trusts
///   etcd no more, logs `the revision of the coordination store went back`, and must be restarted.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Coordination {
    /// `"https://host:port"` (TLS) or `"http://host:port"` of each member of etcd. They are tried
    /// in turn, beginning with the one that answered last. At least one.
    pub endpoints: Vec<String>,
    /// The beginning of each key of the site: up to 256 visible ASCII characters, the first of them
    /// `/`. Default: `/rehome/site<ID>`.
    pub prefix: Option<String>,
    /// Limit for one request to one endpoint, and pause between two checks whether etcd answers. At
    /// least 50; above 60000 with a warning.
    #[serde(default = "timeout_ms")]
    pub timeout_ms: u64,
    /// The user of etcd's authentication, if that is enabled. It needs `password_file`.
    pub user: Option<String>,
    /// A file that holds the password of `user` and nothing else.
    pub password_file: Option<PathBuf>,
    /// What was read from it.
    #[serde(skip)]
    pub password: Option<Secret>,
}

impl Coordination {
    /// Before each key of site `site`.
    #[must_use]
    pub fn prefix_of(&self, site: u16) -> String {
        self.prefix.clone().unwrap_or_else(|| format!("/rehome/site{site}"))
    }
}

fn timeout_ms() -> u64 {
    1_000
}
