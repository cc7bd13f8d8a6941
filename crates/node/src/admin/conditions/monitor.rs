//! Watches the own process, and completes its status with its conditions.
//!
//! Each kind of probe has its own task, so a disk or a mixer that hangs delays no answer.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use admin_api::{Finding, MixerStatus, StatusReply};
use node_config::Config;
use node_config::sections::member::CONDITIONS;
use node_media::tap::Mixers;
use tokio::task::spawn_blocking;

use super::settings::Own;
use super::trends::Trends;
use super::{Found, probes, process};
use crate::admin::{Ask, Owner, Refusal, answer_to};

const LOOK_EVERY: Duration = Duration::from_secs(5);
/// An operator looks right after `join`, `apply` or `drill`, and must not be told what was before.
const SERVICE_EVERY: Duration = Duration::from_millis(200);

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
    settings: Option<String>,
    /// What the service of the host has found.
    of_service: Vec<Finding>,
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
            self.repeat(SERVICE_EVERY, member.home.join(CONDITIONS), |monitor, file| async move {
                let read =
                    spawn_blocking(|| serde_json::from_slice(&std::fs::read(file).ok()?).ok());
                let findings = read.await.ok().flatten();
                monitor.seen().of_service = findings.unwrap_or_default();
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

    pub(crate) async fn status(&self) -> Result<StatusReply, Refusal> {
        let status: StatusReply = answer_to(&self.owner, Ask::Status).await?.read()?;
        let (mut found, seen) = (Found::of_process(&status, &self.address), self.seen());
        process::look(&mut found, &status);
        seen.trends.look(&mut found, &status);
        probes::look(&mut found, &seen.disks, &seen.mixers, &self.address);
        seen.of_service.iter().for_each(|finding| found.add(finding.clone()));
        Ok(StatusReply { conditions: Some(found.all), settings: seen.settings.clone(), ..status })
    }
}
