//! The configuration of a replica: its identity, its limits and its rates.
//!
//! The defaults are those of the configuration manual; nothing here is read from a file.

use std::collections::BTreeMap;
use std::time::Duration;

use tier_protocol::PartitionView;
use vocab::{PartitionId, ReplicaId, SiteId};

/// Who the replica is.
#[derive(Clone, Debug)]
pub struct Config {
    /// The site it serves.
    pub here: SiteId,
    /// The partition it holds.
    pub partition: PartitionId,
    /// Its own name in the view.
    pub replica: ReplicaId,
    /// The view it serves in. Its number leads every lock token and batch number.
    pub view: PartitionView,
    /// Its seat among the replicas of a site of many; `None` when the view is fixed, and it alone
    /// serves the partition.
    pub shared: Option<Shared>,
    /// The site that keeps dormant copies of the calls that live here.
    pub backup_to: Option<SiteId>,
    /// Bounds.
    pub limits: Limits,
    /// Durations and rates.
    pub pace: Pace,
    /// How long-lived records leave memory; `None` without a database.
    pub spill: Option<Spill>,
    /// Which lasting records it saves on its disk.
    pub saves: Saves,
}

/// Which lasting records a replica saves on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Saves {
    /// It has no disk.
    Nothing,
    /// It stands alone, and its registrations have a file of their own.
    AllButRegistrations,
    /// Registrations, subscriptions, resources, and whatever has been in the database.
    All,
}

/// The configuration of a replica in a site of several state processes.
#[derive(Clone, Debug)]
pub struct Shared {
    /// The process's name, which it keeps when it starts again.
    pub name: String,
    /// `host:port` at which engines and other replicas reach it.
    pub address: String,
    /// Partitions to which the founder of the site deals the slots.
    pub partitions: u16,
    /// Members that a full view has: fewer is less redundancy, which is exported.
    pub replicas: u16,
    /// Pause before it asks to join. It doubles with each life that was cut short.
    pub join_after: Duration,
    /// Who builds the batches of its partition, as long as it leads it.
    pub sender: Sender,
    /// The host that the replica runs on.
    pub placement: Placement,
}

/// Where a replica runs. Of the last two members with a lossy link between them, this decides
/// which one stays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Placement {
    /// The site is hand-made and may have no backup site, so both members stay.
    Unknown,
    /// The replica shares a host of a deployment with the edge, so its calls need no link.
    BesideEdge,
    /// The replica runs on another host of a deployment.
    Elsewhere,
}

/// Which member of a view builds and sends the batches for other sites.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Sender {
    /// The primary, which also decides what is sent.
    #[default]
    Primary,
    /// The member that joined last, at the primary's request.
    Youngest,
}

/// When a record that nobody touches leaves memory for the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpillAfter {
    /// It stays.
    Never,
    /// When it has been steady for this long.
    Steady(Duration),
}

/// How long-lived records leave memory for the database that the site's replicas share.
#[derive(Clone, Debug)]
pub struct Spill {
    /// For a call that lives here, unless an application of it has an entry of its own.
    pub after: SpillAfter,
    /// By the application's number in the deployment. Of a call of several applications the one
    /// that waits longest counts.
    pub after_by_application: BTreeMap<u16, SpillAfter>,
    /// For a record that is held for another site.
    pub dormant_after: SpillAfter,
    /// Rows written each second.
    pub per_s: u32,
    /// Rows in one request to the database.
    pub batch_max: usize,
    /// Bytes of records in one request. A single larger record is sent alone.
    pub batch_bytes_max: usize,
    /// Rows that the database has not answered yet.
    pub stores_in_flight_max: usize,
    /// Fetches that the database has not answered yet.
    pub fetches_in_flight_max: usize,
    /// Calls that wait to be fetched; turns of more are answered `Busy`.
    pub fetches_waiting_max: usize,
    /// A turn waits at most this long for a row, then it is answered `Busy`.
    pub wait_max: Duration,
    /// A request without an answer is given up after this time, and repeated if it is still needed.
    pub answer_wait: Duration,
    /// Rows of ended calls that wait to be removed; more are left to `Clear`.
    pub removes_max: usize,
    /// Calls whose records are in the database; further ones stay in memory.
    pub calls_max: usize,
}

impl Default for Spill {
    fn default() -> Self {
        Self {
            after: SpillAfter::Steady(Duration::from_secs(60)),
            after_by_application: BTreeMap::new(),
            dormant_after: SpillAfter::Steady(Duration::from_secs(60)),
            per_s: 2_000,
            batch_max: 128,
            batch_bytes_max: 1 << 20,
            stores_in_flight_max: 1_024,
            fetches_in_flight_max: 64,
            fetches_waiting_max: 4_096,
            wait_max: Duration::from_secs(2),
            answer_wait: Duration::from_secs(10),
            removes_max: 65_536,
            calls_max: 10_000_000,
        }
    }
}

/// Bounds of one partition.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Calls held, active and dormant and stubs together.
    pub calls_max: usize,
    /// Bytes of record sections held.
    pub bytes_max: usize,
    /// Turns that may wait for one call's lock.
    pub waiters_per_call_max: usize,
    /// Calls handed to engines and not yet given back, all causes but `Asked` together.
    pub handed_max: usize,
    /// Of those, calls that are to wake. As many may be nudged.
    pub waking_max: usize,
    /// Of those, watchers that are to be notified of their resource's state.
    pub telling_max: usize,
    /// Bytes of a batch before compression. A single larger record goes alone.
    pub batch_bytes_max: usize,
    /// Batches that one site has not acknowledged yet.
    pub batches_in_flight_max: usize,
    /// Entries of a keyset page.
    pub keyset_page_max: usize,
    /// Tombstones kept. The oldest is dropped first. That is safe for an acknowledged one, because
    /// older batches have been applied by then.
    pub tombstones_max: usize,
    /// Memory for CDRs that have yet to cross; beyond it the oldest do not.
    pub cdr_bytes_max: usize,
    /// Refill questions that may be open at a time.
    pub pulls_open_max: usize,
    /// Messages of engines that wait while a change of the view is being decided; more are dropped,
    /// and asked again by their engines.
    pub muted_max: usize,
    /// Calls of one page of a copy, or of one run that is compared.
    pub copy_page_max: usize,
    /// Bytes of records of one page of a copy. A single larger record goes alone.
    pub copy_bytes_max: usize,
    /// Calls kept in quarantine; the oldest goes first.
    pub quarantine_calls_max: usize,
    /// Bytes of their records and messages; the oldest goes first.
    pub quarantine_bytes_max: usize,
    /// Calls whose broken turns are remembered; the oldest goes first.
    pub suspects_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            calls_max: 1_000_000,
            bytes_max: 4 << 30,
            waiters_per_call_max: 16,
            handed_max: 1_024,
            waking_max: 128,
            telling_max: 128,
            batch_bytes_max: 256 << 10,
            batches_in_flight_max: 4,
            keyset_page_max: 500,
            tombstones_max: 200_000,
            cdr_bytes_max: 256 << 20,
            pulls_open_max: 64,
            muted_max: 16_384,
            copy_page_max: 256,
            copy_bytes_max: 1 << 20,
            quarantine_calls_max: 256,
            quarantine_bytes_max: 8 << 20,
            suspects_max: 16_384,
        }
    }
}

/// How long and how fast.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// A lock that is not renewed or put under for this long ends.
    pub lock_lease: Duration,
    /// A call crosses when nobody took its lock for this long after a boundary.
    pub settle_for: Duration,
    /// A call that is ready to cross waits at most this long for others to fill its batch.
    pub batch_after: Duration,
    /// A call that was at a boundary and keeps being busy crosses at the latest after this.
    pub disregarded_max: Duration,
    /// Puts will await the backup site, so its link is judged even before the first of them.
    pub awaits_backup: bool,
    /// A batch that is not acknowledged for this long is sent again.
    pub batch_ack_wait: Duration,
    /// Pause before anything refused or fruitless is tried again.
    pub retry_after: Duration,
    /// A dormant call of a home that is given up wakes this long after its last deadline.
    pub dead_home_after: Duration,
    /// A call that crashed two engines before it had a record may not begin again for this long.
    pub begin_refused_for: Duration,
    /// Dormant calls woken each second by an order, a refill or a hand-back, at most. Busy engines
    /// wake fewer, because of [`Limits::waking_max`].
    pub activate_per_s: u32,
    /// Calls that a refill requests each second. The same rate limits the deleting of copies, and
    /// the sending of calls that the backup site has lost.
    pub refill_per_s: u32,
    /// Calls given back each second.
    pub hand_back_per_s: u32,
    /// Watchers notified each second, at most: see [`Limits::telling_max`].
    pub notify_per_s: u32,
    /// Calls copied to a joiner each second.
    pub copy_per_s: u32,
    /// Calls compared with other members each second.
    pub compare_per_s: u32,
    /// Pause between two comparisons of everything.
    pub compare_every: Duration,
    /// Pause between two sweeps of what the backup site keeps; none are begun by time when it is 0.
    pub sweep_every: Duration,
    /// Calls compared with the backup site each second.
    pub sweep_per_s: u32,
    /// Time between two signs of life.
    pub ping_every: Duration,
    /// A replica that answered nothing for this long is taken to be dead.
    pub silent_after: Duration,
    /// When several members see that the view must change, each waits this much longer than the
    /// member before it, so that only one proposes the change.
    pub propose_after: Duration,
}

impl Default for Pace {
    fn default() -> Self {
        Self {
            lock_lease: Duration::from_secs(3),
            settle_for: Duration::from_millis(100),
            batch_after: Duration::from_millis(50),
            disregarded_max: Duration::from_secs(30),
            awaits_backup: false,
            batch_ack_wait: Duration::from_secs(15),
            retry_after: Duration::from_secs(1),
            dead_home_after: Duration::from_secs(60),
            begin_refused_for: Duration::from_secs(300),
            activate_per_s: 20_000,
            refill_per_s: 2_000,
            hand_back_per_s: 4_000,
            notify_per_s: 4_000,
            copy_per_s: 20_000,
            compare_per_s: 10_000,
            compare_every: Duration::from_secs(30),
            sweep_every: Duration::from_secs(600),
            sweep_per_s: 2_000,
            ping_every: Duration::from_millis(200),
            silent_after: Duration::from_millis(1_400),
            propose_after: Duration::from_millis(100),
        }
    }
}
