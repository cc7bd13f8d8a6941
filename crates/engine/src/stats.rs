//! The counters of an engine: plain numbers, to which `node` gives the names of metrics.

mod answers;
mod refusals;

pub use answers::Answers;
pub use refusals::{Refusal, Refusals};

/// Counters since the start, and a few gauges.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, derive_more::AddAssign)]
#[non_exhaustive]
pub struct Stats {
    /// Those of the admission stage.
    pub admission: admission::Stats,
    /// Those of next hops.
    pub next_hops: crate::next_hops::Counts,
    /// How callers were answered.
    pub answers: Answers,
    /// Gauge: turns at the moment.
    pub turns: u64,
    /// Gauge: messages that wait in turns.
    pub inputs: u64,
    /// Gauge: their bytes.
    pub inputs_bytes: u64,
    /// Datagrams taken in.
    pub datagrams: u64,
    /// Datagrams that were not SIP or broke a rule.
    pub malformed: u64,
    /// Responses whose top Via is not ours, and ACKs that belong to nothing.
    pub strays: u64,
    /// Messages of replicas that were said in another view, or by one that does not lead.
    pub other_view: u64,
    /// Messages of primaries that other members confirmed.
    pub confirmed: u64,
    /// Messages dropped because the same one waits already.
    pub repeated: u64,
    /// Requests that overtook what their peer had sent before them, and waited for it.
    pub overtook: u64,
    /// Requests that begin calls, refused with 503.
    pub refused_overload: u64,
    /// Of them, those refused because messages waited too long.
    pub refused_backlog: u64,
    /// The INVITEs that were refused or put off because messages waited too long.
    pub surplus_invites: u64,
    /// How often messages began to wait too long.
    pub backlogs: u64,
    /// Emergency and priority calls that passed when they would have been refused for overload.
    pub urgent_in_backlog: u64,
    /// Requests that found no room during a takeover or a return, and were left to their
    /// repetition.
    pub put_off_in_takeover: u64,
    /// REGISTERs refused with 503, as more came than the engine takes.
    pub refused_registrations: u64,
    /// SUBSCRIBEs and PUBLISHes refused with 503, as more came than the engine takes.
    pub refused_subscriptions: u64,
    /// Turns of watchers whose resource could not be read. They are handed again.
    pub resources_unread: u64,
    /// INVITEs refused beyond a bound of their user.
    pub bound_user: u64,
    /// INVITEs refused beyond a bound of their peer.
    pub bound_peer: u64,
    /// INVITEs refused beyond a bound of their source.
    pub bound_source: u64,
    /// Emergency calls of strangers that were refused beyond their bound at once.
    pub bound_emergency: u64,
    /// INVITEs for which a partition did not count in time.
    pub bound_uncounted: u64,
    /// Requests that begin calls, refused as the site is returning, the engine drains or the tier
    /// is away.
    pub refused_closed: u64,
    /// Messages dropped for lack of room.
    pub dropped_overload: u64,
    /// Messages dropped because the partition's link broke, or the site had just restarted.
    pub dropped_tier: u64,
    /// Messages dropped because a lock, a put or another site's answer did not come in time.
    pub dropped_late: u64,
    /// Messages dropped because no site could tell where the call is, or none may take it.
    pub dropped_homeless: u64,
    /// Requests answered 481 because no site holds the call.
    pub no_such_call: u64,
    /// Calls begun.
    pub begun: u64,
    /// Calls ended: their records were removed.
    pub ended: u64,
    /// Puts stored.
    pub stored: u64,
    /// Puts and removals refused: their inputs were stepped again on the newer state.
    pub refused_puts: u64,
    /// Gauge: decoded calls that are kept between turns.
    pub cached: u64,
    /// Turns that needed no decoding.
    pub cache_hits: u64,
    /// Turns that changed nothing and stored nothing.
    pub unchanged: u64,
    /// Effects released.
    pub released: u64,
    /// Of them, accounting records.
    pub accounts: u64,
    /// Calls that were processed because a timer was due.
    pub due: u64,
    /// Calls that were stepped because a relay or a mixer of theirs died.
    pub nudged: u64,
    /// Grants whose unreleased effects were sent again.
    pub resumed: u64,
    /// Requests answered 302, as their call lives at another site.
    pub redirected: u64,
    /// Calls that woke here.
    pub activated: u64,
    /// Messages of sleeping calls that ring, put off as newer states may be on the queue.
    pub early_put_off: u64,
    /// Calls that woke ringing all the same, as the queue was not drained in time.
    pub early_in_doubt: u64,
    /// Calls handed back to another site.
    pub handed_back: u64,
    /// Hand-backs put off because the call was not steady.
    pub hand_back_later: u64,
    /// Messages forwarded to the site where their call lives.
    pub forwarded_out: u64,
    /// Messages that another site forwarded here.
    pub forwarded_in: u64,
    /// Responses that passed through on their way back from another site.
    pub forwarded_responses: u64,
    /// Requests that name a dialog of another call, for which its record was asked for.
    pub read: u64,
    /// Of them, those for which no site has such a call.
    pub read_nothing: u64,
    /// Of them, those dropped because the record could not be read in time.
    pub dropped_unread: u64,
    /// Calls in set-up that were dropped because another site had begun them too.
    pub false_starts: u64,
    /// Events that programs told, here or at a site that forwarded them.
    pub told: u64,
    /// Of them, those that the engine refused or gave up itself.
    pub told_refused: u64,
    /// Registrations and subscriptions that were ended because their password no longer holds.
    pub revoked: u64,
    /// Revocations that found no room, or were given up.
    pub revocations_lost: u64,
    /// Replies dropped because their call is not active here.
    pub dropped_replies: u64,
    /// Questions to the service `registrations`.
    pub lookups: u64,
    /// Of them, those left without a reply because the record could not be read.
    pub lookups_unread: u64,
    /// Asks to other sites for a call.
    pub pulls: u64,
    /// Calls that another site gave us on such an ask.
    pub pulled: u64,
    /// 2xx responses for calls that no site holds, answered with ACK and BYE.
    pub ghosts: u64,
    /// Offered datagrams given back to the edge, and those of calls that moved to a silent site.
    pub bounced: u64,
    /// Turns that panicked. Each is a defect.
    pub panics: u64,
    /// Calls set aside as they broke turns, that were ended here.
    pub torn_down: u64,
    /// Calls set aside that could not be ended: they were removed, and no phone was told.
    pub not_torn_down: u64,
    /// Messages answered 500 as beginning their call has broken engines.
    pub refused_poison: u64,
    /// Records that could not be decoded.
    pub undecodable: u64,
    /// Turns over records that only a newer version can read: they stay as they are.
    pub needs_newer: u64,
    /// Locks that nobody waited for any more when they came.
    pub orphan_grants: u64,
    /// Batches of other sites applied.
    pub batches_done: u64,
    /// Batches put off for lack of room.
    pub batches_deferred: u64,
    /// Batches that made room for SIP: refused, or put off in their middle.
    pub batches_yielded: u64,
    /// Batches that could not be read, or not in all their entries.
    pub batches_poison: u64,
    /// Batches that left the queue although the disk had not confirmed their CDRs.
    pub batches_unwritten: u64,
    /// CDRs of other sites that this engine has dropped, because it writes none.
    pub cdr_copies_ignored: u64,
    /// Delayed datagrams whose first arrival there was no room to remember.
    pub byes_undated: u64,
    /// Entries of batches that could not be read; the others were stored.
    pub entries_poison: u64,
    /// Records and tombstones of those batches that were stored.
    pub entries_stored: u64,
    /// Entries of batches that were older than the copy here.
    pub entries_stale: u64,
    /// Entries of batches from a site that no longer owns the call.
    pub entries_superseded: u64,
}
