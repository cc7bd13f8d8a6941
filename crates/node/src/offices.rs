//! Puts the offices of a process in force: at a change of the file, at an order of the admin API,
//! and when the directory has news from another host.
//!
//! Tenants are built here, on threads that hold no call up. The owner gets a few at a time.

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
use tokio::sync::{Notify, OwnedMutexGuard, mpsc, oneshot};

use crate::admin::Refusal;
use crate::event::Event;

/// An answer waits so long for another host to store its change.
pub(crate) const REPLICATED_WITHIN: Duration = Duration::from_secs(2);
const LOOK_FOR_COPY_EVERY: Duration = Duration::from_millis(20);
/// The warning of a change for which [`Keeper::await_second_host`] has waited in vain.
pub(crate) const NOT_REPLICATED: &str =
    "the other site has not stored the change yet, and would serve without it";

/// A handle of the offices.
#[derive(Clone)]
pub(crate) struct Keeper {
    kept: Arc<Mutex<Kept>>,
    /// Requests wait here for their turn, and not on the threads that also look names up.
    turn: Arc<tokio::sync::Mutex<()>>,
    /// Tells that a tenant has changed.
    pub(crate) changed: Arc<Notify>,
}

pub(crate) struct Kept {
    pub(crate) offices: Offices,
    owner: mpsc::Sender<Event>,
    users: Option<Arc<Follower>>,
    servers: Option<Servers>,
    stir: StirShaken,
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
        let has_directory = offices.has_directory();
        let changed = Arc::new(Notify::new());
        let kept = Kept {
            stir: node_services::stir_shaken::of_engine(offices.catalog.file()),
            offices,
            owner: owner.clone(),
            users,
            servers,
            changed: changed.clone(),
        };
        let keeper = Self { kept: Arc::new(Mutex::new(kept)), turn: Arc::default(), changed };
        if has_directory {
            let follower = keeper.clone();
            let owner = owner.clone();
            std::thread::spawn(move || {
                let log = LogLimiter::default();
                while !owner.is_closed() {
                    std::thread::sleep(LOOK_EVERY);
                    follower.lock().follow(&log);
                }
            });
        }
        keeper
    }

    /// Blocks, so the thread that carries SIP must not call it.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Kept> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for the changes that have begun, and holds later ones up until the guard is dropped.
    pub(crate) async fn take_turn(&self) -> OwnedMutexGuard<()> {
        self.turn.clone().lock_owned().await
    }

    /// Runs a job on the newest offices, and puts what it changes in force. Once it has begun, it
    /// goes on to its end even if its client goes away.
    pub(crate) async fn with<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Offices) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let turn = self.take_turn().await;
        let keeper = self.clone();
        let done = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            let mut kept = keeper.lock();
            // The follower tells of a directory that fails, and what was read before still holds.
            drop(kept.offices.catch_up());
            let result = job(&mut kept.offices);
            kept.put_in_force();
            kept.users.iter().for_each(|users| users.catch_up(&BTreeSet::new()));
            result
        });
        done.await.map_err(|error| Refusal { status: 500, error: error.to_string() })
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

impl Kept {
    /// Takes a changed file, and returns when the next message will meet it.
    pub(crate) fn set_file(&mut self, file: &Config) {
        if let Err(why) = self.offices.set_file(file) {
            tracing::error!(why, "the directory fails, and the objects stay as they were");
        }
        self.stir = node_services::stir_shaken::of_engine(file);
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

    fn follow(&mut self, log: &LogLimiter) {
        if let Err(why) = self.offices.catch_up()
            && log.admit().is_some()
        {
            tracing::error!(why, "the directory fails, and the objects stay as they were");
        }
        self.put_in_force();
    }

    fn put_in_force(&mut self) {
        let tenants = self.offices.catalog.take_outdated_users();
        if let Some(users) = &self.users
            && !tenants.is_empty()
        {
            users.catch_up(&tenants);
        }
        while let Some(update) = self.offices.catalog.next_update(&self.stir) {
            if !update.tenants.is_empty() {
                self.changed.notify_one();
            }
            self.tell(|done| Event::Offices(Box::new(update), done));
        }
    }

    /// This fails only while the process ends, and its next start reads the same offices.
    fn tell(&self, event: impl FnOnce(oneshot::Sender<()>) -> Event) {
        let (done, wait) = oneshot::channel();
        if self.owner.blocking_send(event(done)).is_ok() {
            let _ended = wait.blocking_recv();
        }
    }
}
