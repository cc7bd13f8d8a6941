//! The messages between a site's gate and the replicas of its partitions.
//!
//! If one process has the site's only replica, they are passed by function call. Otherwise they
//! travel between the gatekeeper and the other state processes.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use vocab::{CallKey, ReplicaId, SiteId, ViewNumber};
use wire::{List, Numbers, OneMore, Parts, UnlessDefault, choice, element, message};

use crate::census::{Census, Load};
use crate::site::{Course, KeysetEntry, PullAnswer, SiteState, Superseded};
use crate::sweep::SweepMessage;

message! {
    /// What is known of one site that answers.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub struct SiteStatus {
        /// The site.
        pub site: SiteId = 1,
        /// What it says of itself.
        pub state: SiteState = 2,
        /// Its start count: a change means that it came back empty.
        pub start: u64 = 3,
        /// The newest dictionary of batches that it reads; 0 for none.
        pub dictionary: u16 = 4,
        /// What it does with its calls.
        pub course: Course = 5 as Parts,
        /// How many of its calls it has yet to fetch.
        pub refills: Option<u64> = 8 as OneMore,
        /// The boot number of its greeting.
        pub boot: u64 = 9,
    }
}

impl SiteStatus {
    /// Whether the site takes calls.
    #[must_use]
    pub fn wants_calls(&self) -> bool {
        self.state == SiteState::Serving && !self.course.evacuates
    }
}

/// The newest view that a gatekeeper knew of when it sent something: what one sends that has been
/// replaced is not believed.
///
/// A process that kept the gate, stood still and comes back tells once more what it knew, before it
/// hears that another one keeps the gate. To keep the gate somebody must have become primary, so
/// the present gatekeeper knows a newer view.
#[derive(Clone, Copy, Debug, Default)]
pub struct GatekeeperView(ViewNumber);

impl GatekeeperView {
    /// Whether what is sent with this view is to be believed. The view is 0 where nobody else can
    /// be the gatekeeper.
    pub fn believes(&mut self, view: ViewNumber) -> bool {
        let is_newest = view >= self.0 || view == ViewNumber::default();
        self.0 = self.0.max(view);
        is_newest
    }
}

choice! {
    /// Whether calls go home.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum Return {
        /// They do: they are given back, fetched, and asked for.
        #[default]
        Runs = 0,
        /// Not at the moment: it goes on where it stopped.
        Paused = 1,
        /// Not any more: what is known of the way is forgotten, and a start begins anew.
        Aborted = 2,
    }
}

message! {
    /// How operators steer the calls of a site. The site's gate keeps it and tells every replica,
    /// so that it outlives a primary, and the process that keeps the gate.
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    pub struct Steering {
        /// Calls that live here are given to this site, each at its next boundary.
        pub evacuate_to: Option<SiteId> = 1,
        /// Whether calls go home, from here and to here.
        pub returning: Return = 2,
        /// The site that keeps copies of the calls that live here, in place of the configured one.
        pub backup_to: Option<SiteId> = 3,
        /// Orders about single sites that stand until they are carried out, or ended.
        pub standing: Standing = 4 as Parts,
    }
}

message! {
    /// Orders about the calls that are kept for other sites, or sent to them, as long as they
    /// stand: a primary that begins finds them here.
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    pub struct Standing {
        /// How many were ever given; 0 of a gatekeeper that was given none.
        pub number: u64 = 1,
        /// Homes whose calls are being woken.
        pub activating: BTreeSet<SiteId> = 2 as List,
        /// Homes whose calls are woken although they answer, and their starts when that was
        /// ordered: one that starts anew owns its calls again.
        pub forced: BTreeMap<SiteId, u64> = 3 as List,
        /// Homes whose copies are being forgotten.
        pub deleting: BTreeSet<SiteId> = 4 as List,
        /// Sites that nothing is sent to.
        pub stopped: BTreeSet<SiteId> = 5 as List,
    }
}

impl Steering {
    /// What is in force when this is heard after `before`: a gatekeeper that was never told of a
    /// standing order ends none.
    #[must_use]
    pub fn heard_after(self, before: &Self) -> Self {
        match self.standing.number {
            0 => Self { standing: before.standing.clone(), ..self },
            _ => self,
        }
    }
}

message! {
    /// How much is left of what is steered, in one partition.
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    pub struct Progress {
        /// Calls that live here, those that ended a moment ago included.
        pub active: u64 = 1,
        /// Own calls that are still to be fetched from another site.
        pub refills: u64 = 2,
        /// Calls that live here and belong to, or were taken over from, another site.
        pub moved: Vec<(SiteId, u64)> = 3 as List,
        /// Calls that sleep here, by home.
        pub dormant: Vec<(SiteId, u64)> = 4 as List,
        /// Calls that an order has yet to wake or remove, by home.
        pub ordered: Vec<(SiteId, u64)> = 5 as List,
        /// Answered calls whose newest state a site does not have, by that site.
        pub at_risk: Vec<(SiteId, u64)> = 6 as List,
        /// The site of [`Steering::backup_to`], once it has every answered call that lived here
        /// when that was ordered.
        pub backed_up_at: Option<SiteId> = 7,
        /// How the sweeps of what other sites keep are going.
        pub swept: Vec<(SiteId, Sweep)> = 8 as List,
        /// [`Standing::number`] as the partition knows it; every partition says it.
        pub heard: Option<u64> = 9 as OneMore,
        /// Homes whose calls are being woken by order: some may still lie on the queue, or be with
        /// an engine.
        pub activating: Vec<SiteId> = 10 as List,
        /// Homes whose copies are being forgotten.
        pub deleting: Vec<SiteId> = 11 as List,
        /// The calls of `active` by phase.
        pub census: Option<Census> = 12,
        /// Those of `active` that are over for every site, so that nothing is lost with them.
        pub over: u64 = 13,
        /// What the process of the primary carries. That process fills it in, not the replica. At
        /// most one; a list keeps all other messages small.
        pub load: Vec<Load> = 14,
        /// Sites whose calls among `moved` have all ended, or that have none there.
        pub returned: Vec<SiteId> = 15 as List,
    }
}

element! {
    /// How the sweeps of what one site keeps are going, and what they came to, in one partition.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub struct Sweep {
        /// Slots that the present sweep has yet to compare; 0 when none is going on.
        pub slots_left: u32,
        /// Sweeps that came to their end.
        pub done: u64,
        /// Calls that the site had older, or not at all.
        pub found: u64,
        /// Of those, calls that have crossed since, or ended.
        pub repaired: u64,
        /// Slots that the site said nothing about; the next sweep has them again.
        pub unanswered: u64,
        /// Time since the last one came to its end, milliseconds; 0 before the first.
        pub ended_ms: u64,
    }
}

message! {
    /// What an operator orders of the calls that a site holds for others, or others for it. Each
    /// order may be repeated without harm.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum SiteOrder {
        /// Wakes every call held dormant for the site.
        ActivateAll = 20 {
            /// The home that is gone.
            site: SiteId = 5,
            /// Although it answers: they live here then, and it yields them.
            force: bool = 11,
        },
        /// Ends a bulk activation where it is.
        StopActivating = 21 {
            /// The home that was to be taken over.
            site: SiteId = 5,
        },
        /// Forgets every call held dormant for the site.
        DropBackup = 22 {
            /// The home whose copies go.
            site: SiteId = 5,
        },
        /// Starts or stops sending to the site; marks stay while it is off.
        Replication = 23 {
            /// The receiving site.
            site: SiteId = 5,
            /// Whether to send.
            on: bool = 11,
        },
        /// No order. Its number is in use on the wire, so no other order may have it.
        Retired = 25 {
            /// The receiving site.
            site: SiteId = 5,
        },
        /// Begins a sweep of the copies at the site at once.
        Sweep = 27 {
            /// The receiving site.
            site: SiteId = 5,
        },
    }
}

message! {
    /// What the gate tells every partition of its site, or the one that a key belongs to.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub enum SiteInput {
        /// Which sites answer. Said at the start and at each change, to every replica.
        Status = 1 {
            /// This site's own state.
            here: SiteState = 2,
            /// The other sites that answer.
            alive: Vec<SiteStatus> = 3,
            /// Sites whose batches still wait on this site's queue: a bulk activation waits for
            /// them.
            waiting: Vec<SiteId> = 4 as Numbers,
            /// What operators ordered.
            steering: Steering = 12 as UnlessDefault,
            /// The newest view that the gatekeeper knows of: what one says that was replaced
            /// meanwhile is not believed. 0 where nobody else can be the gatekeeper.
            view: ViewNumber = 13,
            // Field 17 is retired. Release 0.5 lists the schemas of the sites in it.
        },
        /// The batch is durable at the other site.
        BatchStored = 2 {
            /// The receiving site.
            site: SiteId = 5,
            /// The batch's number.
            id: u64 = 6,
        },
        /// The other site had no room, or could not be reached.
        BatchRefused = 3 {
            /// The site that was to receive it.
            site: SiteId = 5,
            /// The batch's number.
            id: u64 = 6,
        },
        /// The link is gone: what was not acknowledged is sent again when the site answers again.
        LinkDown = 4 {
            /// The other end.
            site: SiteId = 5,
            /// As of a status.
            view: ViewNumber = 13,
        },
        /// Calls that live elsewhere under a higher epoch: this replica yields.
        Superseded(calls: Vec<Superseded> = 7 as List) = 5,
        /// A site that merges asks for those of its calls that live here.
        MovedAsk = 6 with 30 {
            /// The site that merges.
            site: SiteId = 5,
            /// The gate's number for the ask; comes back.
            ask: u64 = 6,
            /// Last key of the page before.
            cursor: Option<CallKey> = 8,
        },
        /// A returning site asks for its calls.
        KeysetAsk = 6 {
            /// The returning site.
            site: SiteId = 5,
            /// The gate's number for the ask; comes back.
            ask: u64 = 6,
            /// Last key of the page before.
            cursor: Option<CallKey> = 8,
        },
        /// A site asks to read one call.
        Read = 7 with 16 {
            /// The asking site.
            site: SiteId = 5,
            /// The asking site's number; comes back.
            ask: u64 = 6,
            /// The call.
            key: CallKey = 8,
            /// As in [`crate::SiteMessage::Read`].
            for_twin: bool = 31,
        },
        /// A site asks for one call.
        Pull = 7 {
            /// The asking site.
            site: SiteId = 5,
            /// The asking site's number; comes back.
            ask: u64 = 6,
            /// The call.
            key: CallKey = 8,
        },
        /// We are returning: calls of ours that another site holds.
        KeysetPage = 8 {
            /// Its calls, of this partition only.
            entries: Vec<KeysetEntry> = 9 as List,
        },
        /// Answer to our own [`GateBound::Pull`].
        Pulled = 9 {
            /// The site whose answer it is; `None` while a site that may hold it is silent.
            from: Option<SiteId> = 5,
            /// The call.
            key: CallKey = 8,
            /// Where it is.
            answer: PullAnswer = 10,
        },
        /// Every other site has said what it holds of this site's calls, of all lives up to this
        /// one.
        Settled = 10 {
            /// The life, as in the site's map.
            life: u64 = 6,
        },
        /// How much is left of what is steered? A [`GateBound::Progress`] follows.
        ProgressAsk = 11,
        /// Another site's message of a sweep.
        Sweep = 13 {
            /// The speaker.
            site: SiteId = 5,
            /// The number of the site whose calls are swept.
            ask: u64 = 6,
            /// The message.
            message: SweepMessage = 15,
        },
        /// Is this replica, whose process keeps the gate, still the first primary? A
        /// [`GateBound::Gatekeeper`] follows.
        GatekeeperAsk = 12 {
            /// The gate's number for the ask; comes back.
            ask: u64 = 6,
            /// The replica that is meant.
            gatekeeper: ReplicaId = 14,
        },
    }
    /// An operator's order.
    other Order(SiteOrder)
}

message! {
    /// A replica's messages to its site's gate.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub enum GateBound {
        /// A batch for another site's queue.
        Publish = 1 {
            /// The receiving site.
            site: SiteId = 2,
            /// The batch's number, unique over all views of the partition.
            id: u64 = 3,
            /// The sender's view.
            view: ViewNumber = 4,
            /// The encoded batch.
            bytes: Bytes = 5,
        },
        /// Answer to [`SiteInput::KeysetAsk`].
        KeysetPage = 2 {
            /// The returning site.
            site: SiteId = 2,
            /// The gate's number for the ask.
            ask: u64 = 3,
            /// This partition's calls after the cursor, by rising key.
            entries: Vec<KeysetEntry> = 6 as List,
            /// Where the next page starts; `None` after the last.
            next: Option<CallKey> = 7,
        },
        /// Answer to [`SiteInput::Pull`] and [`SiteInput::Read`].
        PullAnswer = 3 {
            /// The asking site.
            site: SiteId = 2,
            /// The asking site's number.
            ask: u64 = 3,
            /// The call.
            key: CallKey = 7,
            /// Where it is.
            answer: PullAnswer = 8,
        },
        /// Ask the other sites for this call; a [`SiteInput::Pulled`] follows.
        Pull = 4 {
            /// The call.
            key: CallKey = 7,
        },
        /// Answer to [`SiteInput::ProgressAsk`].
        Progress(progress: Box<Progress> = 9) = 5,
        /// A message of a sweep, for another site.
        Sweep = 7 {
            /// The listener.
            site: SiteId = 2,
            /// The number of the site whose calls are swept.
            ask: u64 = 3,
            /// The message.
            message: SweepMessage = 11,
        },
        /// Answer to [`SiteInput::GatekeeperAsk`].
        Gatekeeper = 6 {
            /// The gate's number for the ask.
            ask: u64 = 3,
            /// All others of the view said, after the ask, that it is not over.
            is_confirmed: bool = 10,
        },
    }
}
