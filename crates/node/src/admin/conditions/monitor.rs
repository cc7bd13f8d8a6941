//! Watches the own process, and completes its status with its conditions.
//!
//! Each kind of probe has its own task, so a disk or a mixer that hangs delays no answer.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use admin_api::{
    DeploymentOverview, Finding, MachineStatus, MixerStatus, StatusReply, TrunkSeries,
};
use node_config::Config;
use node_config::sections::member::{CONDITIONS, HOSTS, LAST_BACKUP};
use node_media::tap::Mixers;
use tokio::task::spawn_blocking;

use super::disk::DiskProbe;
use super::settings::Own;
use super::trends::Trends;
use super::{Found, poor_trunks, probes, process};
use crate::admin::feed::Feed;
use crate::admin::{Ask, Owner, Refusal, answer_to, followed, trunk_figures};

const LOOK_EVERY: Duration = Duration::from_secs(5);

pub(crate) struct Monitor {
    owner: Owner,
    /// The admin address, by which a process is named.
    address: String,
    pub(crate) settings: Own,
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    trends: Trends,
    disks: Vec<probes::Disk>,
    mixers: Vec<MixerStatus>,
    trunks: Vec<TrunkSeries>,
    settings: Option<String>,
    /// What the service of the host has found.
    of_service: Vec<Finding>,
    /// The hosts, as that service knows them.
    deployment: Option<DeploymentOverview>,
    disk: Option<DiskProbe>,
    backed_up_at_s: Option<u64>,
}

impl Monitor {
    pub(crate) fn new(config: &Config, address: String, owner: &Owner) -> Arc<Self> {
        let settings = Own::new(config, owner);
        Arc::new(Self { owner: owner.clone(), address, settings, seen: Mutex::default() })
    }

    pub(crate) fn start(self: &Arc<Self>, config: &Config, mixers: Arc<Mixers>) {
        self.repeat(LOOK_EVERY, (), |monitor, ()| async move {
            if let Ok(status) = monitor.status().await {
                monitor.seen().trends.note(&status);
            }
        });
        self.repeat(LOOK_EVERY, probes::folders(config), |monitor, folders| async move {
            let disks = spawn_blocking(|| probes::measure(folders)).await;
            monitor.seen().disks = disks.unwrap_or_default();
        });
        if config.role.has_engine() {
            self.repeat(LOOK_EVERY, mixers, |monitor, mixers| async move {
                let mixers = mixers.probe().await;
                monitor.seen().mixers = mixers;
            });
        }
        if let Some(member) = config.member.as_ref().filter(|_| !config.role.is_of_site()) {
            let monitor = self.clone();
            followed::follow(member.home.join(CONDITIONS), move |text| {
                let findings = serde_json::from_slice(text.as_bytes());
                monitor.seen().of_service = findings.unwrap_or_default();
            });
        }
        if let Some(member) = &config.member {
            let file = member.home.join(format!("{}.disk-probe", config.role.as_str()));
            self.seen().disk = Some(DiskProbe::start(file, LOOK_EVERY));
            let monitor = self.clone();
            followed::follow(member.home.join(HOSTS), move |text| {
                if let Ok(deployment) = serde_json::from_slice(text.as_bytes()) {
                    monitor.seen().deployment = Some(deployment);
                }
            });
        }
        let home = config.member.as_ref().map(|member| &member.home);
        if let Some(folder) = home.or(config.site.data_dir.as_ref()) {
            self.repeat(LOOK_EVERY, folder.join(LAST_BACKUP), |monitor, file| async move {
                let read = spawn_blocking(|| std::fs::read_to_string(file).ok()?.parse().ok());
                let at_s = read.await.unwrap_or_default();
                monitor.seen().backed_up_at_s = at_s;
            });
        }
        // Only a balancer compares the settings of engines.
        if config.role.has_engine() && config.sip.as_ref().is_some_and(|sip| sip.edge.is_some()) {
            self.repeat(LOOK_EVERY, (), |monitor, ()| async move {
                let digest = monitor.settings.digests().await.ok().map(|it| it.whole());
                monitor.seen().settings = digest;
            });
        }
    }

    pub(in crate::admin) fn watch_trunks(self: &Arc<Self>, feed: Feed) {
        self.repeat(LOOK_EVERY, feed, |monitor, feed| async move {
            let trunks = trunk_figures::lately(&feed).await;
            monitor.seen().trunks = trunks.unwrap_or_default();
        });
    }

    pub(crate) fn trunks(&self) -> Vec<TrunkSeries> {
        self.seen().trunks.clone()
    }

    fn repeat<T, F>(self: &Arc<Self>, every: Duration, with: T, look: fn(Arc<Self>, T) -> F)
    where
        T: Clone + Send + 'static,
        F: Future<Output = ()> + Send + 'static,
    {
        let monitor = self.clone();
        tokio::spawn(async move {
            loop {
                let looking = look(monitor.clone(), with.clone());
                looking.await;
                tokio::time::sleep(every).await;
            }
        });
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn backed_up_at_s(&self) -> Option<u64> {
        self.seen().backed_up_at_s
    }

    pub(crate) fn deployment(&self) -> Option<DeploymentOverview> {
        self.seen().deployment.clone()
    }

    pub(crate) async fn status(&self) -> Result<StatusReply, Refusal> {
        let status: StatusReply = answer_to(&self.owner, Ask::Status).await?.read()?;
        let (mut found, seen) = (Found::of_process(&status, &self.address), self.seen());
        found.host = seen.deployment.as_ref().map(|deployment| deployment.seen_from.clone());
        process::look(&mut found, &status);
        seen.trends.look(&mut found, &status);
        seen.trends.look_at_lines(&mut found, &status);
        poor_trunks::look(&mut found, &seen.trunks);
        probes::look(&mut found, &seen.disks, &seen.mixers, &self.address);
        seen.of_service.iter().for_each(|finding| found.add(finding.clone()));
        let machine = seen.disk.as_ref().map(|disk| MachineStatus {
            clock_ms: node_base::clock::wall_time().0,
            has_restored: status.counters.get("replica_disk_restored").is_some_and(|it| *it > 0),
            ..disk.status()
        });
        Ok(StatusReply {
            machine,
            conditions: Some(found.all),
            settings: seen.settings.clone(),
            ..status
        })
    }
}
