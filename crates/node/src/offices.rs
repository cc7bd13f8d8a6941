//! Puts the offices of a process in force: at a change of the file, at an order of the admin API,
//! and when the directory has news from another host.
//!
//! Tenants are built here, on threads that hold no call up. The owner gets a few at a time.
//! Whatever concerns one tenant alone is done on an excerpt, outside the lock that others need.

mod turns;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use node_base::log::limiter::LogLimiter;
use node_config::cores::StirShaken;
use node_config::{Config, Role};
use node_services::Servers;
use node_stores::directory::LOOK_EVERY;
use node_stores::offices::Offices;
use node_stores::users::Follower;
use tokio::sync::{Notify, mpsc, oneshot};

use crate::admin::Refusal;
use crate::event::Event;
pub(crate) use turns::REFUSED_BUSY;
pub(crate) use turns::Turns;

/// An answer waits so long for another host to store its change.
pub(crate) const REPLICATED_WITHIN: Duration = Duration::from_secs(2);
/// The most threads that build large tenants which another host has changed. With only one, a slow
/// build would delay the changes of all other large tenants.
const BUILDERS_MAX: usize = 2;
const LOOK_FOR_COPY_EVERY: Duration = Duration::from_millis(20);
/// The warning of a change for which [`Keeper::await_second_host`] has waited in vain.
pub(crate) const NOT_REPLICATED: &str =
    "the other site has not stored the change yet, and would serve without it";

/// A handle of the offices.
#[derive(Clone)]
pub(crate) struct Keeper {
    kept: Arc<Mutex<Kept>>,
    /// Requests wait here for their turn, and not on the threads that also look names up.
    pub(crate) turns: Arc<Turns>,
    /// Tells that a tenant has changed.
    pub(crate) changed: Arc<Notify>,
}

pub(crate) struct Kept {
    pub(crate) offices: Offices,
    owner: mpsc::Sender<Event>,
    users: Option<Arc<Follower>>,
    servers: Option<Servers>,
    stir: Arc<StirShaken>,
    changed: Arc<Notify>,
}

impl Keeper {
    /// Follows the directory from now on. The owner has the offices as they are.
    pub(crate) fn start(
        offices: Offices,
        users: Option<Arc<Follower>>,
        servers: Option<Servers>,
        owner: &mpsc::Sender<Event>,
    ) -> Self {
        let looks = offices.looks();
        let changed = Arc::new(Notify::new());
        let kept = Kept {
            stir: node_services::stir_shaken::of_engine(offices.catalog.file()).into(),
            offices,
            owner: owner.clone(),
            users,
            servers,
            changed: changed.clone(),
        };
        let keeper = Self { kept: Arc::new(Mutex::new(kept)), turns: Arc::default(), changed };
        if let Some(mut looks) = looks {
            let follower = keeper.clone();
            let owner = owner.clone();
            std::thread::spawn(move || {
                let log = LogLimiter::default();
                let mut builders: Vec<std::thread::JoinHandle<()>> = Vec::new();
                let mut has_large = false;
                while !owner.is_closed() {
                    if has_large {
                        std::thread::sleep(LOOK_EVERY);
                    } else {
                        looks.wait();
                    }
                    let large = follower.lock().follow(&log);
                    builders.retain(|builder| !builder.is_finished());
                    has_large = !large.is_empty();
                    if has_large && builders.len() < BUILDERS_MAX {
                        let keeper = follower.clone();
                        builders.push(std::thread::spawn(move || keeper.build_idle(&large)));
                    }
                }
            });
        }
        keeper
    }

    /// Blocks, so the thread that carries SIP must not call it.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Kept> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs a job on the newest offices, and puts what it changes in force. Once it has begun, it
    /// goes on to its end even if its client goes away.
    pub(crate) async fn with<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Offices) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let turn = self.turns.of_office(office::OPERATOR).await;
        let keeper = self.clone();
        blocking(move || {
            let _turn = turn;
            keeper.lock().run(job)
        })
        .await
    }

    /// Does the same for a job that reads and changes one office, and makes no claim.
    pub(crate) async fn within<T: Send + 'static>(
        &self,
        tenant: &str,
        job: impl FnOnce(&mut Offices) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let tenant = tenant.to_ascii_lowercase();
        let turn = self.turns.of_office(&tenant).await;
        let keeper = self.clone();
        blocking(move || {
            let _turn = turn;
            keeper.run_on_excerpt(&tenant, job)
        })
        .await
    }

    /// Does the same for a request with a tenant's token. A tenant that keeps asking for costly
    /// work waits in between, so that it gets only a share of the processor and of the directory.
    pub(crate) async fn within_share<T: Send + 'static>(
        &self,
        tenant: &str,
        job: impl FnOnce(&mut Offices) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let mut share = self.turns.share_of(tenant).await?;
        let turn = self.turns.of_office(tenant).await;
        let keeper = self.clone();
        let tenant = tenant.to_owned();
        blocking(move || {
            let _turn = turn;
            share.pay_for(|| keeper.run_on_excerpt(&tenant, job))
        })
        .await
    }

    fn run_on_excerpt<T>(&self, tenant: &str, job: impl FnOnce(&mut Offices) -> T) -> T {
        let mut kept = self.lock();
        // The follower tells of a directory that fails, and what was read before still holds.
        drop(kept.catch_up());
        let Some(mut excerpt) = kept.offices.excerpt(tenant) else { return kept.run(job) };
        drop(kept);
        let result = job(&mut excerpt);
        self.lock().run(|offices| offices.take_back(&mut excerpt));
        self.build_if_large(tenant);
        result
    }

    /// Builds those of these large tenants that have no job. A job ends with the build of its
    /// tenant, and a second build beside it would take a second processor.
    fn build_idle(&self, tenants: &[String]) {
        for tenant in tenants {
            if let Some(_turn) = self.turns.of_idle_office(tenant) {
                self.build_if_large(tenant);
            }
        }
    }

    /// Puts a tenant in force that was too large to be built under the lock.
    fn build_if_large(&self, tenant: &str) {
        let mut kept = self.lock();
        if !kept.offices.catalog.large_outdated().iter().any(|large| large == tenant) {
            return;
        }
        let excerpt = kept.offices.catalog.excerpt(tenant);
        let stir = kept.stir.clone();
        drop(kept);
        let Some(ready) = excerpt.build_excerpt(&stir) else { return };
        let mut kept = self.lock();
        // The trunks that the tenant names come first.
        kept.put_in_force();
        if let Some(update) = kept.offices.catalog.update_with(ready) {
            kept.hand_over(update);
        }
    }

    /// Waits a while for another host to store the directory up to `position`. Says if one has.
    pub(crate) async fn await_second_host(&self, position: u64) -> bool {
        let began = Instant::now();
        while began.elapsed() < REPLICATED_WITHIN {
            tokio::time::sleep(LOOK_FOR_COPY_EVERY).await;
            if self.with(|offices| offices.replicated()).await.is_ok_and(|it| it >= position) {
                return true;
            }
        }
        false
    }
}

pub(crate) async fn blocking<T: Send + 'static>(
    job: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Refusal> {
    let done = tokio::task::spawn_blocking(job).await;
    done.map_err(|error| Refusal { status: 500, error: error.to_string() })
}

impl Kept {
    /// Runs a job on the newest offices, and puts what it changes in force.
    pub(crate) fn run<T>(&mut self, job: impl FnOnce(&mut Offices) -> T) -> T {
        // The follower tells of a directory that fails, and what was read before still holds.
        drop(self.catch_up());
        let result = job(&mut self.offices);
        self.put_in_force();
        self.users.iter().for_each(|users| users.catch_up(&BTreeSet::new()));
        result
    }

    fn catch_up(&mut self) -> Result<(), String> {
        self.offices.catch_up()?;
        self.offices.catalog.set_large_aside();
        Ok(())
    }

    /// Takes a changed file, and returns when the next message will meet it.
    pub(crate) fn set_file(&mut self, file: &Config) {
        if let Err(why) = self.offices.set_file(file) {
            tracing::error!(why, "the directory fails, and the objects stay as they were");
        }
        self.stir = node_services::stir_shaken::of_engine(file).into();
        if !file.role.has_engine() && file.role != Role::Tap {
            self.tell(|done| Event::Changed(Box::new(file.clone()), done));
        }
        // A server comes before the first office that asks it, and goes after the last one.
        if let Some(servers) = &self.servers
            && let Err(why) = servers.connect(file)
        {
            tracing::error!(why, "the server of an application stays as it was");
        }
        self.put_in_force();
        if let Some(servers) = &self.servers {
            servers.retain(file);
        }
    }

    /// Takes the news of the directory, and returns the tenants that are left to be built.
    fn follow(&mut self, log: &LogLimiter) -> Vec<String> {
        if let Err(why) = self.catch_up()
            && log.admit().is_some()
        {
            tracing::error!(why, "the directory fails, and the objects stay as they were");
        }
        self.put_in_force();
        self.offices.catalog.large_outdated()
    }

    fn put_in_force(&mut self) {
        let tenants = self.offices.catalog.take_outdated_users();
        if let Some(users) = &self.users
            && !tenants.is_empty()
        {
            users.catch_up(&tenants);
        }
        while let Some(update) = self.offices.catalog.next_update(&self.stir) {
            self.hand_over(update);
        }
    }

    fn hand_over(&self, update: node_config::offices::Update) {
        if !update.tenants.is_empty() {
            self.changed.notify_one();
        }
        self.tell(|done| Event::Offices(Box::new(update), done));
    }

    /// This fails only while the process ends, and its next start reads the same offices.
    fn tell(&self, event: impl FnOnce(oneshot::Sender<()>) -> Event) {
        let (done, wait) = oneshot::channel();
        if self.owner.blocking_send(event(done)).is_ok() {
            let _ended = wait.blocking_recv();
        }
    }
}
