//! The configuration of an engine: its id, where the calls are kept, and every limit.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tier_protocol::PartitionView;
use vocab::{EngineId, SiteId};

/// What an engine is told at its start.
#[derive(Clone)]
pub struct Config {
    /// The engine's site.
    pub here: SiteId,
    /// The engine itself, for its lifetime.
    pub engine: EngineId,
    /// The site's start count, until the gate says one: new calls begin at `Epoch::of_start`.
    pub start: u64,
    /// The site that keeps dormant copies of this site's calls, written into their records.
    pub backup: Option<SiteId>,
    /// The views of the site's partitions, as far as they are known at the start.
    pub views: Vec<PartitionView>,
    /// What a call's step may know: secret, edge, timers, applications.
    pub setting: call::Setting,
    /// Edges to which phones are redirected (302) when their call lives at that site; to any other
    /// site its messages are forwarded.
    pub redirects: BTreeMap<SiteId, call::Edge>,
    /// The names that stand for several next hops, or for one that is watched.
    pub next_hops: Vec<crate::next_hops::Group>,
    /// Who may begin what; `None` lets everybody.
    pub admission: Option<admission::Config>,
    /// Every bound.
    pub limits: Limits,
}

/// What an engine is told of one tenant.
#[derive(Clone, Debug)]
pub struct Tenant {
    /// Its domain.
    pub domain: String,
    /// The setting of its calls and its rules of admission; `None` if the tenant is gone.
    pub office: Option<(Box<call::Setting>, admission::Config)>,
}

impl Config {
    /// Adds, replaces or removes one tenant, at a cost that the other tenants do not add to.
    /// Returns its rules.
    pub fn set_tenant(&mut self, tenant: Tenant) -> Option<Arc<admission::Config>> {
        let Tenant { domain, office } = tenant;
        let all = self.admission.as_mut()?;
        self.setting.tenants.remove(&domain);
        let mut shared = None;
        if let Some((mut setting, rules)) = office {
            shared = Some(Arc::new(rules));
            setting.rules.clone_from(&shared);
            setting.learn_from(&self.setting);
            self.setting.tenants.insert(domain.clone(), setting);
        }
        all.set_tenant(&domain, shared.clone());
        if let Some(of_calls) = &mut self.setting.rules {
            Arc::make_mut(of_calls).set_tenant(&domain, shared.clone());
        }
        shared
    }

    /// Moves the tenants of `old` here, with all that the engine has learnt while it ran.
    pub(crate) fn succeed(&mut self, old: &mut Self) {
        self.setting.learn_from(&old.setting);
        self.setting.dead_trunks.clone_from(&old.setting.dead_trunks);
        self.setting.tenants = std::mem::take(&mut old.setting.tenants);
        if self.setting.secret != old.setting.secret || self.setting.edges != old.setting.edges {
            for setting in self.setting.tenants.values_mut() {
                setting.secret.clone_from(&self.setting.secret);
                setting.edges.clone_from(&self.setting.edges);
            }
        }
        if let Some((new, old)) = self.admission.as_mut().zip(old.admission.as_mut()) {
            new.take_tenants_of(old);
        }
        if let Some((new, old)) = self.setting.rules.as_mut().zip(old.setting.rules.as_mut()) {
            Arc::make_mut(new).take_tenants_of(Arc::make_mut(old));
        }
    }

    /// Lets the policy stage of calls go by the same rules as admission.
    pub(crate) fn share_rules(&mut self) {
        if let Some(all) = &mut self.admission {
            for (domain, setting) in &mut self.setting.tenants {
                setting.rules = all.tenants.get(domain).cloned();
            }
        }
        let rules = self.admission.as_ref().filter(|rules| rules.bars_anybody());
        self.setting.rules = rules.cloned().map(Arc::new);
    }
}

impl std::fmt::Debug for Config {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Config").field("setting", &self.setting).finish_non_exhaustive()
    }
}

/// Every bound of an engine, with the answer that reaching it gives.
#[derive(Clone, Debug)]
pub struct Limits {
    /// Bounds of one SIP message; beyond them 400, 413 or silence.
    pub message: sip_message::Limits,
    /// Turns at once. Requests that begin calls are refused at three quarters of it.
    pub turns_max: usize,
    /// When first requests are refused because messages wait too long.
    pub backlog: Backlog,
    /// REGISTERs that begin something, in one second; more are refused, and told to come back later
    /// the more of them there were. No other message is counted.
    pub registrations_per_s: u32,
    /// The same for SUBSCRIBEs, also those that refresh, and PUBLISHes.
    pub subscriptions_per_s: u32,
    /// Requests of both kinds in work at once.
    pub registrations_max: usize,
    /// Messages that wait in turns, all calls together; refused like `turns_max`.
    pub inputs_max: usize,
    /// Their bytes; refused like `turns_max`.
    pub inputs_bytes_max: usize,
    /// Messages that wait for one call; more are dropped (over UDP they come again).
    pub inputs_per_call_max: usize,
    /// How long a turn waits for a lock or for another site's answer before its inputs are dropped.
    pub lock_wait: Duration,
    /// Lease of a lock at the replica; a turn that waits for its put renews at a third of it.
    pub lock_lease: Duration,
    /// How long an unlock may wait for another command, or for its call's next message.
    pub unlock_wait: Duration,
    /// How long a message that nobody waits for may wait for others; less than `unlock_wait`.
    pub batch_wait: Duration,
    /// How long a turn waits for its put to be stored. After it the lock is left to its lease.
    pub store_wait: Duration,
    /// One of several replicas of a partition may be out of reach for this long, as a view without
    /// it is on its way; then requests that begin calls are refused.
    pub tier_patience: Duration,
    /// Pause before a call is asked for again that may be on its way here from another site.
    pub seek_every: Duration,
    /// How long a message waits for such a call.
    pub seek_wait: Duration,
    /// How long a message of a sleeping call that rings waits while its home's batches are on the
    /// queue: they may hold the answered call. Longer than the lease of a batch.
    pub early_wait: Duration,
    /// How long a request waits for what its peer sent before it and another engine may be working:
    /// far longer than a turn, far shorter than T1. Then it is worked as it came.
    pub order_wait: Duration,
    /// Smallest `Retry-After` of a 503, whole seconds; the answers are spread up to twice it.
    pub retry_after: Duration,
    /// Decoded calls that are kept between turns; 0 keeps none.
    pub cache_calls_max: usize,
    /// Commands in flight for batches of other sites.
    pub inbox_commands_max: usize,
    /// Batches of other sites that are applied at once; more are deferred.
    pub inbox_batches_max: usize,
    /// Bytes of one batch when inflated; beyond it the batch is poison.
    pub inbox_batch_bytes_max: usize,
}

/// The settings of the overload control.
#[derive(Clone, Debug)]
pub struct Backlog {
    /// Once a delay stands, no first request is refused that has waited half of this, and each
    /// that has waited all of it. Zero, the default, turns the control off: it needs somebody who
    /// says [`crate::Input::Waited`].
    pub wait_max: Duration,
    /// Whether its 503 has a `Retry-After`.
    pub says_retry_after: bool,
    /// Namespaces and values of `Resource-Priority` with which the requests of peers are taken.
    pub priority: Vec<String>,
}

impl Default for Backlog {
    fn default() -> Self {
        Self { wait_max: Duration::ZERO, says_retry_after: true, priority: Vec::new() }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            message: sip_message::Limits::default(),
            turns_max: 20_000,
            backlog: Backlog::default(),
            registrations_per_s: 1_000,
            subscriptions_per_s: 1_000,
            registrations_max: 1_000,
            inputs_max: 40_000,
            inputs_bytes_max: 64 << 20,
            inputs_per_call_max: 32,
            lock_wait: Duration::from_secs(8),
            lock_lease: Duration::from_secs(3),
            unlock_wait: Duration::from_millis(5),
            batch_wait: Duration::from_millis(2),
            store_wait: Duration::from_secs(30),
            tier_patience: Duration::from_secs(1),
            seek_every: Duration::from_millis(20),
            seek_wait: Duration::from_secs(2),
            early_wait: Duration::from_secs(12),
            order_wait: Duration::from_millis(20),
            retry_after: Duration::from_secs(5),
            cache_calls_max: 10_000,
            inbox_commands_max: 256,
            inbox_batches_max: 16,
            inbox_batch_bytes_max: 16 << 20,
        }
    }
}
