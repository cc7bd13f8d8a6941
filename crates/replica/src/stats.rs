//! What a replica reports to an operator: counts, calls at risk, progress, and the details of one
//! call.
//!
//! These are plain values; the node turns them into metrics and admin answers.

use std::collections::BTreeMap;
use std::time::Duration;

use tier_protocol::{Cause, Census, Phase, RecordHeader};
use vocab::{CallKey, EngineId, Epoch, LockToken, SiteId, Stamp, ViewNumber};

use crate::hint::{HintCounts, HintReason};
use crate::input_output::Order;
use crate::lag::Lags;

/// A replica's statistics. Counters only grow; the other values are those of the moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Calls that live here.
    pub active: u64,
    /// The same calls by phase.
    pub census: Census,
    /// Calls held dormant, by home.
    pub dormant: BTreeMap<SiteId, u64>,
    /// Calls known to live elsewhere, without a copy.
    pub stubs: u64,
    /// Bytes of all record sections in memory.
    pub bytes: u64,
    /// Locks held by engines.
    pub locks: u64,
    /// Of those, locks that were handed, not asked for.
    pub handed: u64,
    /// Turns that wait for a lock.
    pub waiters: u64,
    /// Engines whose links are up.
    pub engines: u64,
    /// Tombstones kept.
    pub tombstones: u64,
    /// Puts whose CDRs the backup site has yet to acknowledge.
    pub cdrs: u64,
    /// Calls set aside, or records that could not be read.
    pub quarantined: u64,
    /// Bytes of them.
    pub quarantined_bytes: u64,
    /// Refills not yet done.
    pub refills_left: u64,
    /// What crosses, by receiving site.
    pub outbound: BTreeMap<SiteId, OutboundStats>,
    /// What came from other sites, by the home of the calls.
    pub inbound: BTreeMap<SiteId, InboundStats>,
    /// Sweeps of the copies at other sites.
    pub sweeps: BTreeMap<SiteId, tier_protocol::partition::Sweep>,
    /// Bulk orders, by kind and site, running or ended.
    pub bulk: Vec<BulkStats>,
    /// The view, and how whole it is.
    pub view: ViewStats,
    /// Records that are in the database.
    pub spill: SpillStats,
    /// Changes of lasting records that are not on the disk yet.
    pub unsaved: u64,
    /// Which of the calls are resources and subscriptions.
    pub resources: ResourceStats,
    /// Pushes that are under way.
    pub pushes: u64,
    /// Everything that only grows.
    pub counts: Counts,
}

/// Records by the home for which they are dormant; under `None` those that live here.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResourceStats {
    /// Those that hold the state of a resource.
    pub resources: BTreeMap<Option<SiteId>, u64>,
    /// Those that watch one.
    pub subscriptions: BTreeMap<Option<SiteId>, u64>,
}

/// A resource, and its watchers in one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResourceSummary {
    /// What pages are ordered by.
    pub id: u64,
    /// `PACKAGE:NAME`.
    pub name: String,
    /// The newest version that is known here; 0 for none.
    pub version: u64,
    /// Watchers that live here.
    pub watchers: u64,
    /// Those of them that have that version, or are being sent it.
    pub told: u64,
    /// Watchers that are dormant here.
    pub dormant: u64,
    /// Those of them that have that version.
    pub dormant_told: u64,
}

/// Records that are in the database, and how they come and go.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SpillStats {
    /// A database is configured.
    pub is_on: bool,
    /// It cannot be used: nothing leaves memory, and spilled calls are answered `Busy`.
    pub is_away: bool,
    /// Calls whose records are in the database. They are among the active and dormant ones.
    pub calls: u64,
    /// What these take in memory all the same, at most.
    pub ram_bytes: u64,
    /// Calls that have rested for long enough and are still in memory.
    pub ripe: u64,
    /// Rows that were written and are not known to be durable yet.
    pub storing: u64,
    /// Rows that were asked for.
    pub fetching: u64,
    /// Calls that wait to be asked for.
    pub fetches_waiting: u64,
    /// Rows of calls that are gone, and that are yet to be removed.
    pub removes_waiting: u64,
    /// The call whose row was lost last.
    pub lost_last: Option<CallKey>,
}

/// A joiner's progress.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CopyStats {
    /// Calls that came.
    pub copied: u64,
    /// Calls that the primary held when it sent the last page.
    pub total: u64,
}

/// How a replica stands in its view.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ViewStats {
    /// The view's number.
    pub number: ViewNumber,
    /// Whether the replica is primary.
    pub leads: bool,
    /// Complete members.
    pub members: u64,
    /// Members that are being copied to.
    pub joining: u64,
    /// Of a joiner: how far its copy is.
    pub copy: Option<CopyStats>,
    /// The coordination store did not answer the last ask: views cannot change.
    pub is_store_away: bool,
    /// An order about the map that waits to be carried out.
    pub ordered: Option<Order>,
    /// For how long the view has had fewer members than it should.
    pub short_for: Option<Duration>,
    /// How long it took, the last time, until the view had all its members again.
    pub healed_after: Option<Duration>,
}

/// What has yet to reach one site, and what did.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OutboundStats {
    /// Whether the site answers.
    pub is_alive: bool,
    /// Whether an operator stopped the sending.
    pub is_stopped: bool,
    /// Answered calls whose newest state the site has not acknowledged: what our loss would lose,
    /// or set back. Also the site's own calls that it has yet to fetch from here after a restart.
    pub at_risk: u64,
    /// Calls that never were at a boundary: nobody talks yet, and no other site could resume them.
    pub in_set_up: u64,
    /// Removals that the site has not acknowledged, of calls of which transactions linger too.
    pub removals: u64,
    /// For how long the oldest of the calls at risk is one.
    pub oldest: Duration,
    /// Of the calls at risk, those that the site has lost, as it began anew or is a new one, and
    /// that wait for their turn.
    pub behind: u64,
    /// Marks that are ready to be sent.
    pub ready: u64,
    /// Batches not yet acknowledged.
    pub in_flight: u64,
    /// Batches sent.
    pub batches: u64,
    /// Bytes sent, after compression.
    pub bytes: u64,
    /// Bytes of the same entries before compression.
    pub raw_bytes: u64,
    /// Entries sent.
    pub entries: u64,
    /// Batches acknowledged.
    pub stored: u64,
    /// Batches refused, lost with a link, or not acknowledged in time.
    pub refused: u64,
    /// How long the states took that the site acknowledged.
    pub lags: Lags,
    /// The puts that await the site.
    pub protection: ProtectionStats,
}

/// Why the backup site lacks something that was acknowledged, or would.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unprotected {
    /// It does not answer.
    Away,
    /// It acknowledges too late, refuses batches, or has a backlog.
    Slow,
    /// An operator has stopped the replication.
    Stopped,
    /// It has lost its copies, and they are crossing again.
    Refill,
}

/// What became of the puts that were to await the backup site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ProtectionStats {
    /// For how long the link has been unprotected, and why it is now.
    pub unprotected: Option<(Duration, Unprotected)>,
    /// How often it has become so.
    pub lapses: u64,
    /// The cause of the last of these lapses.
    pub last_lapse: Option<Unprotected>,
    /// Puts that were answered after they had crossed.
    pub protected_puts: u64,
    /// The sum of their waits.
    pub waited: Duration,
    /// Puts that were answered before.
    pub unprotected_puts: u64,
}

/// Records and removals that came from other sites, for the calls of one home. Each is counted in
/// exactly one field.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct InboundStats {
    /// Stored, or held already.
    pub stored: u64,
    /// Older than what is held.
    pub stale: u64,
    /// Of a lower epoch than what is held: their sender must yield.
    pub superseded: u64,
    /// There was no room; they come again.
    pub no_room: u64,
}

/// A kind of paced work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum BulkKind {
    /// Every dormant call of a home is woken.
    Activate,
    /// Every dormant call of a home is forgotten.
    Drop,
    /// Every active call is marked for the site, and crosses again.
    Mark,
    /// Calls that belong to a site that serves again go home.
    HandBack,
    /// Every active call is given to the site.
    Evacuate,
}

/// How far paced work has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BulkStats {
    /// What is done.
    pub kind: BulkKind,
    /// The site it is about.
    pub site: SiteId,
    /// Calls there were at the start.
    pub total: u64,
    /// Calls gone through.
    pub done: u64,
    /// Whether it is still going on.
    pub is_running: bool,
}

/// Counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Locks granted.
    pub grants: u64,
    /// Of those, without sending the record.
    pub unchanged: u64,
    /// Asks refused because too many waited or the partition was full.
    pub busy: u64,
    /// Commands refused for their view.
    pub stale_view: u64,
    /// Views that this replica came to serve in.
    pub views: u64,
    /// Changes of the map that it proposed and that were written.
    pub views_proposed: u64,
    /// How often it became primary.
    pub promoted: u64,
    /// Calls forgotten because their slots moved to another partition.
    pub shed: u64,
    /// Messages of engines dropped for lack of room while the view was uncertain.
    pub muted_lost: u64,
    /// Messages of replicas that serve in another view; they are dropped.
    pub peer_stale: u64,
    /// Calls given to joiners.
    pub copied_out: u64,
    /// Calls taken from a primary, by copy or repair.
    pub copied_in: u64,
    /// Copies that began anew, as more calls ended meanwhile than could be remembered.
    pub copies_restarted: u64,
    /// Calls compared with other members.
    pub compared: u64,
    /// Runs of calls in which this member differed from its primary.
    pub runs_differing: u64,
    /// Calls mended after a comparison.
    pub repaired: u64,
    /// Commands of engines whose link is not up; they are dropped.
    pub unknown_engine: u64,
    /// Puts stored.
    pub puts: u64,
    /// Puts and deletes refused.
    pub refused: u64,
    /// Calls removed under their lock.
    pub deletes: u64,
    /// Calls that begin on a key whose earlier call ended under a higher epoch: the other site
    /// refuses the copies of such a call.
    pub begun_below_tombstone: u64,
    /// Locks that ended with their engine's link.
    pub locks_broken: u64,
    /// Locks that ended by their lease.
    pub leases_over: u64,
    /// Calls handed because a deadline passed.
    pub due: u64,
    /// Calls handed, or granted to a waiter, because their effects may not have left.
    pub resumed: u64,
    /// Dormant calls handed to be woken.
    pub activate_handed: u64,
    /// Watchers handed to engines to be notified.
    pub watchers_handed: u64,
    /// Versions that were sent to watchers before the backup site had them, although it answered.
    pub versions_uncrossed: u64,
    /// Dormant calls that became active here.
    pub activated: u64,
    /// Calls handed to go home.
    pub hand_back_handed: u64,
    /// Calls that went home.
    pub handed_back: u64,
    /// Calls that were given to the site that an operator chose.
    pub evacuated: u64,
    /// Copies elsewhere that were declared void, as their call moved to a third site.
    pub copies_voided: u64,
    /// Batches that this member built at the primary's request.
    pub shipped: u64,
    /// Records from another site that were stored.
    pub in_stored: u64,
    /// Records or removals from another site that were older than what is held.
    pub in_stale: u64,
    /// Records or removals from another site whose sender must yield.
    pub in_superseded: u64,
    /// Records from another site for which there was no room.
    pub in_full: u64,
    /// Removals from another site that were applied.
    pub in_removed: u64,
    /// Active calls given up because a higher epoch exists.
    pub yielded: u64,
    /// Active calls that ended because their old home had ended them before.
    pub ended_by_old_home: u64,
    /// Copies that expired in silence, because their home may still run the call.
    pub expired_in_doubt: u64,
    /// Refill questions asked.
    pub pulls: u64,
    /// Refills that brought a record.
    pub refilled: u64,
    /// Refills given up: nobody had the record.
    pub refill_missed: u64,
    /// Messages about other sites that came from a replaced gatekeeper, and were ignored.
    pub old_keeper: u64,
    /// Answers to other sites that were put off, as not every other replica confirmed the view.
    pub unconfirmed: u64,
    /// Tombstones that left for lack of room while a site had yet to acknowledge them.
    pub tombstones_lost: u64,
    /// Puts whose CDRs the backup site has acknowledged.
    pub cdrs_crossed: u64,
    /// Puts whose CDRs were forgotten for lack of room before that.
    pub cdrs_dropped: u64,
    /// Turns that broke: panics, and locks that ended with their engine before a put.
    pub strikes: u64,
    /// Calls set aside whose last broken turn panicked.
    pub quarantined_panicked: u64,
    /// Calls set aside whose record could not be decoded.
    pub quarantined_undecodable: u64,
    /// Calls set aside whose last broken turn lost its engine.
    pub quarantined_broken: u64,
    /// Entries of batches that could not be read.
    pub quarantined_unreadable: u64,
    /// Calls in quarantine forgotten for lack of room.
    pub quarantine_lost: u64,
    /// Calls whose quarantine ended as a better version came from another site.
    pub quarantine_lifted: u64,
    /// Calls in quarantine that an operator dropped.
    pub quarantine_dropped: u64,
    /// Calls set aside that no engine could end: nothing was sent.
    pub condemned_removed: u64,
    /// Asks to begin a call refused, as beginning it has broken engines.
    pub begins_refused: u64,
    /// What was decided about hints, by reason.
    pub hints: HintCounts,
    /// Records that left memory for the database.
    pub spilled: u64,
    /// Rows that the database made durable.
    pub rows_stored: u64,
    /// Records that came back from the database.
    pub fetched: u64,
    /// Rows removed, of calls that are gone.
    pub rows_removed: u64,
    /// Asks that the database refused, or did not answer in time; they are repeated.
    pub rows_refused: u64,
    /// Rows that were not there when they were asked for, older than they should be, or not to be
    /// read. Their calls are lost.
    pub rows_lost: u64,
    /// Changes of lasting records that were written to the disk.
    pub disk_saved: u64,
    /// Records that came back from the disk.
    pub disk_restored: u64,
    /// Of those, records of this site about which no other site could be asked.
    pub disk_unchecked: u64,
    /// Billed calls from the disk that every site has denied having, and that were hung up.
    pub disk_lost_calls: u64,
    /// Reads and writes that the disk refused; they are repeated.
    pub disk_failed: u64,
    /// Changes that were not saved, and records that were not restored, for lack of memory.
    pub disk_dropped: u64,
    /// Rows of calls that are gone, left in the database for lack of room or as it refused.
    pub removes_lost: u64,
    /// Turns refused because their call's row did not come in time; among the busy ones.
    pub fetch_busy: u64,
}

/// One line of the list of calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallSummary {
    /// The call.
    pub key: CallKey,
    /// Its stamp; `None` for a call that begins.
    pub stamp: Option<Stamp>,
    /// The site where it began; `None` for a call that begins.
    pub origin: Option<SiteId>,
    /// Whether its timers sleep here.
    pub is_dormant: bool,
    /// Whether only its place is known.
    pub is_stub: bool,
    /// Whether its record is in the database.
    pub is_spilled: bool,
    /// The phase in which the census counts the call; `None` unless it is active here.
    pub phase: Option<Phase>,
    /// The engine that holds its lock.
    pub locked_by: Option<EngineId>,
    /// Bytes of both sections.
    pub bytes: u64,
}

/// All that a replica knows of one call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallStory {
    /// The line of the list.
    pub summary: CallSummary,
    /// The record's header, its age current; `None` for a call that begins, and for one whose
    /// record is in the database.
    pub header: Option<RecordHeader>,
    /// Who holds the lock, why, and for how long the lease still runs.
    pub lock: Option<LockStory>,
    /// Who waits, first come first.
    pub waiters: Vec<(EngineId, u64)>,
    /// The record was put and not unlocked.
    pub unreleased: bool,
    /// The last put was at a boundary.
    pub at_boundary: bool,
    /// Only transactions linger: to other sites the call is over.
    pub has_ended: bool,
    /// Locks in a row that broke without a put.
    pub broken_locks: u32,
    /// Turns in a row that broke.
    pub strikes: u32,
    /// It is in quarantine, or what is left of a call that is.
    pub is_set_aside: bool,
    /// Time to the next deadline that will be handed, if armed.
    pub due_in: Option<Duration>,
    /// The home that it was activated from.
    pub activated_from: Option<Epoch>,
    /// What has yet to cross, and where it stands.
    pub marks: Vec<MarkStory>,
    /// What became of its hint, for each site that has its newest state or is to have it.
    pub hints: Vec<HintStory>,
}

/// A lock as an operator sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LockStory {
    /// The holder.
    pub engine: EngineId,
    /// The lock's token.
    pub token: LockToken,
    /// Why it was granted.
    pub cause: Cause,
    /// Time until the lease ends.
    pub lease_left: Duration,
}

/// A mark as an operator sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MarkStory {
    /// The receiving site.
    pub site: SiteId,
    /// For how long the site has not had the newest state.
    pub age: Duration,
    /// An answered call's state, and no removal.
    pub is_at_risk: bool,
    /// The state of a call that never was at a boundary.
    pub is_in_set_up: bool,
    /// What it waits for.
    pub stage: MarkStage,
}

/// What became of the hint on a call's newest put, for one site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HintStory {
    /// The site that is to have it.
    pub site: SiteId,
    /// Where it stands, and why.
    pub reason: HintReason,
    /// It is decided again after this, if nothing happens before. `None`: only an input helps.
    pub again_in: Option<Duration>,
    /// The call crossed, or crosses, because it had waited for the longest time allowed.
    pub is_forced: bool,
}

/// What a mark waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MarkStage {
    /// A boundary, or the end of a lock.
    Busy,
    /// The settle time, or the bound on being disregarded.
    Settling,
    /// Room in a batch, or a site that answers.
    Ready,
    /// An acknowledgement.
    InFlight,
}
