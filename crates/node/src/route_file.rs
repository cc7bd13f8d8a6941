//! Keeps a balancer's routing policy in its `data_dir`, so that a restart does not forget it.
//!
//! The file also holds the policy that the configuration had when the file was written. If the
//! operator has changed the configured policy since, the file is ignored. The file is written on
//! the balancer's own thread before an order is answered. That blocks the thread for one sync,
//! which is acceptable because the policy rarely changes.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use balancer::Policy;
use serde::{Deserialize, Serialize};
use vocab::SiteId;

/// A policy as the file and `GET /v1/route` have it. Of two policies the greater one counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Route {
    pub(crate) version: u64,
    pub(crate) serves: BTreeMap<u16, u16>,
    pub(crate) weights: BTreeMap<u16, u32>,
}

impl From<&Policy> for Route {
    fn from(policy: &Policy) -> Self {
        Self {
            version: policy.version,
            serves: policy.serves.iter().map(|(home, by)| (home.0, by.0)).collect(),
            weights: policy.weights.iter().map(|(site, share)| (site.0, *share)).collect(),
        }
    }
}

impl From<Route> for Policy {
    fn from(Route { version, serves, weights }: Route) -> Self {
        Self {
            version,
            serves: serves.into_iter().map(|(home, by)| (SiteId(home), SiteId(by))).collect(),
            weights: weights.into_iter().map(|(site, share)| (SiteId(site), share)).collect(),
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Content {
    configured: Route,
    in_force: Route,
}

/// The file of one balancer.
pub(crate) struct RouteFile {
    path: PathBuf,
    configured: Route,
}

impl RouteFile {
    /// Balancers that share a `data_dir` differ in `listen`.
    pub(crate) fn new(data_dir: &Path, listen: SocketAddr, configured: &Policy) -> Self {
        let path = data_dir.join(format!("route-{}-{}.json", listen.ip(), listen.port()));
        Self { path, configured: configured.into() }
    }

    /// The policy that was in force when the balancer ended, unless the configured one counts.
    pub(crate) fn read(&self) -> Option<Policy> {
        let file = self.path.display();
        let read = || io::Result::Ok(serde_json::from_slice::<Content>(&fs::read(&self.path)?)?);
        match read() {
            Ok(Content { configured, in_force }) if configured == self.configured => {
                let Route { version, serves, weights } = &in_force;
                tracing::info!(%file, version, ?serves, ?weights, "the routing policy is restored");
                return Some(in_force.into());
            }
            Ok(_) => {
                tracing::warn!(%file, "a newly configured routing policy replaces this one");
                // It must not count again when the change of the configuration is taken back.
                drop(fs::remove_file(&self.path));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => tracing::error!(
                %file,
                %error,
                "the routing policy cannot be read, so the configured one is in force"
            ),
        }
        None
    }

    /// A policy that cannot be written is in force all the same.
    pub(crate) fn keep(&self, policy: &Policy) {
        if let Err(error) = self.write(policy) {
            let file = self.path.display();
            tracing::error!(%file, %error, "a restart will forget the routing policy");
        }
    }

    fn write(&self, policy: &Policy) -> io::Result<()> {
        let content = Content { configured: self.configured.clone(), in_force: policy.into() };
        let fresh = self.path.with_extension("new");
        let folder = self.path.parent().unwrap_or(Path::new("."));
        crate::private::create_folder(folder)?;
        let mut file = crate::private::create(&fresh)?;
        file.write_all(&serde_json::to_vec(&content)?)?;
        file.sync_all()?;
        fs::rename(&fresh, &self.path)?;
        File::open(folder)?.sync_all()
    }
}

#[cfg(test)]
mod tests;
