//! Keeps a balancer's routing policy in its `data_dir`, so that a restart does not forget it.
//!
//! The file also holds the policy that the configuration had when the file was written. If the
//! operator has changed the configured policy since, the file is ignored. A thread of its own
//! writes the file, because the policy changes at a failover, when SIP must not wait for a disk.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use admin_api::{RouteFailover, RouteFence};
use balancer::{Failover, Fence, Policy, Routes};
use node_base::files::atomic;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use vocab::SiteId;

/// A policy as the file and `GET /v1/route` have it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// The version of the policy.
    pub version: u64,
    /// For each home site, the site that serves its calls.
    pub serves: BTreeMap<u16, u16>,
    /// Each site's share of new calls.
    pub weights: BTreeMap<u16, u32>,
    /// The state of automatic failover.
    #[serde(default)]
    pub failover: RouteFailover,
}

impl From<&Policy> for Route {
    fn from(Policy { version, serves, weights, failover }: &Policy) -> Self {
        let sites = |all: &BTreeMap<SiteId, SiteId>| all.iter().map(|(a, b)| (a.0, b.0)).collect();
        let shares = |all: &BTreeMap<SiteId, u32>| all.iter().map(|(a, b)| (a.0, *b)).collect();
        let fence = |(site, it): (&SiteId, &Fence)| (site.0, RouteFence { by: it.by.0, id: it.id });
        let manual = failover.manual.clone().unwrap_or_default();
        let failover = RouteFailover {
            revision: failover.revision,
            takeovers: sites(&failover.takeovers),
            manual_serves: sites(&manual.serves),
            manual_weights: shares(&manual.weights),
            fences: failover.fences.iter().map(fence).collect(),
            returned: failover.returned.iter().map(|site| site.0).collect(),
            overruled: failover.overruled.iter().map(|site| site.0).collect(),
        };
        Self { version: *version, serves: sites(serves), weights: shares(weights), failover }
    }
}

impl From<Route> for Policy {
    fn from(Route { version, serves, weights, failover: it }: Route) -> Self {
        let fence =
            |(site, it): (u16, RouteFence)| (SiteId(site), Fence { by: SiteId(it.by), id: it.id });
        let manual = Routes { serves: sites(it.manual_serves), weights: shares(it.manual_weights) };
        let failover = Failover {
            revision: it.revision,
            manual: (!it.takeovers.is_empty()).then_some(manual),
            takeovers: sites(it.takeovers),
            fences: it.fences.into_iter().map(fence).collect(),
            returned: it.returned.into_iter().map(SiteId).collect(),
            overruled: it.overruled.into_iter().map(SiteId).collect(),
        };
        Self { version, serves: sites(serves), weights: shares(weights), failover }
    }
}

/// Routes as the balancer has them.
pub fn sites(all: BTreeMap<u16, u16>) -> BTreeMap<SiteId, SiteId> {
    all.into_iter().map(|(home, by)| (SiteId(home), SiteId(by))).collect()
}

/// Shares in new calls as the balancer has them.
pub fn shares(all: BTreeMap<u16, u32>) -> BTreeMap<SiteId, u32> {
    all.into_iter().map(|(site, share)| (SiteId(site), share)).collect()
}

#[derive(Serialize, Deserialize)]
struct Content {
    configured: Route,
    in_force: Route,
}

/// The file of one balancer.
pub struct RouteFile {
    path: PathBuf,
    configured: Route,
}

impl RouteFile {
    /// Balancers that share a `data_dir` differ in `listen`.
    pub fn new(data_dir: &Path, listen: SocketAddr, configured: &Policy) -> Self {
        let path = data_dir.join(format!("route-{}-{}.json", listen.ip(), listen.port()));
        Self { path, configured: configured.into() }
    }

    /// The policy that was in force when the balancer ended, unless the configured one counts.
    pub fn read(&self) -> Option<Policy> {
        let file = self.path.display();
        let read = || io::Result::Ok(serde_json::from_slice::<Content>(&fs::read(&self.path)?)?);
        match read() {
            Ok(Content { configured, in_force }) if configured == self.configured => {
                let Route { version, serves, weights, failover: _ } = &in_force;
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
    fn keep(&self, policy: &Policy) {
        if let Err(error) = self.write(policy) {
            let file = self.path.display();
            tracing::error!(%file, %error, "a restart will forget the routing policy");
        }
    }

    fn write(&self, policy: &Policy) -> io::Result<()> {
        let content = Content { configured: self.configured.clone(), in_force: policy.into() };
        let folder = self.path.parent().unwrap_or(Path::new("."));
        node_base::files::private::create_folder(folder)?;
        atomic::write(&self.path, serde_json::to_vec(&content)?)
    }
}

/// Writes policies to a [`RouteFile`] in the background. Only the newest one waits for the disk.
pub struct RouteWriter {
    wanted: watch::Sender<Option<Policy>>,
    written: watch::Receiver<Option<Policy>>,
}

impl RouteWriter {
    /// Starts the thread, which ends with this value.
    pub fn start(file: RouteFile) -> io::Result<Self> {
        Self::writing_by(move |policy| file.keep(policy))
    }

    fn writing_by(write: impl Fn(&Policy) + Send + 'static) -> io::Result<Self> {
        let (wanted, mut policies) = watch::channel(None);
        let (done, written) = watch::channel(None);
        let runtime = tokio::runtime::Builder::new_current_thread().build()?;
        std::thread::Builder::new().name("route-file".into()).spawn(move || {
            while runtime.block_on(policies.changed()).is_ok() {
                let policy: Option<Policy> = policies.borrow_and_update().clone();
                policy.iter().for_each(&write);
                done.send_replace(policy);
            }
        })?;
        Ok(Self { wanted, written })
    }

    /// Has a policy written, and returns at once.
    pub fn keep(&self, policy: Policy) {
        self.wanted.send_replace(Some(policy));
    }

    /// Completes when the newest policy is on the disk, or the failure to write it is logged.
    pub fn flushed(&self) -> impl Future<Output = ()> + use<> {
        let wanted = self.wanted.subscribe();
        let mut written = self.written.clone();
        async move { drop(written.wait_for(|policy| *policy == *wanted.borrow()).await) }
    }
}

#[cfg(test)]
mod tests;
