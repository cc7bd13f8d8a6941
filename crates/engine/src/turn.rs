//! A turn: the work of one engine on one call, from asking for the lock to sending what was
//! decided.
//!
//! ```text
//!            ask                    Granted                  Stored
//! arrivals ───────► Lock ─────────────────────► Store ───────────────► release, unlock, done
//!                  ▲ │ │ ▲                        │  ▲                     │
//!                  │ │ │ └── Refused: step again ─┘  └ Granted (handed)    │
//!          Pulled, │ │ └ NotHere ► Pause ─ again ─┐                        │
//!          Yours   │ ▼                            │             more arrivals: ask again
//!                 Pull ◄──────────────────────────┘
//!                  └ NoSuch: 481 · Lives: forward
//! ```
//! With several replicas, a turn that would end without a put first has the primary's answer
//! confirmed (`Confirm`), because a later view may have stored something newer. A turn with a
//! request about a dialog of another call reads that call when it has its own lock (`Read`).
//!
//! A replica also grants locks that no turn has asked for: when a timer of the call is due, when
//! effects have to be sent again, or when the call is to wake or to go to another site. Such a
//! grant begins a turn of its own. Each state of a turn has a deadline. An engine has at most one
//! turn for each call; messages that arrive meanwhile wait in it, in their order.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use call::Call;
use tier_protocol::{Command, PullAnswer, PutFlags, Record, Tombstone};
use vocab::{CallKey, Epoch, Instant, LockToken, ReplicaId, Stamp, ViewNumber};

use crate::arrival::Arrival;
use crate::held::{Grant, Held};
use crate::input_output::Reason;
use crate::metering::Metered;
use crate::news::Inquiry;
use crate::reading::Reading;

/// One engine's work on one call.
#[derive(Debug)]
pub(crate) struct Turn {
    /// The engine's number for the last ask.
    pub(crate) number: u64,
    pub(crate) state: State,
    /// Messages that are to be stepped, in order of arrival.
    pub(crate) arrivals: Vec<Arrival>,
    /// The last ask may begin a call.
    pub(crate) begins: bool,
    pub(crate) seek: Seek,
    /// When to look at the turn again.
    pub(crate) wake_at: Instant,
    /// When the state is given up.
    pub(crate) until: Instant,
    /// How often its put was refused.
    pub(crate) refusals: u32,
    /// The other members confirmed the view in which the primary's last message was said.
    pub(crate) is_confirmed: bool,
    /// The turn waits before it takes the lock, so that it shares frames with other turns.
    pub(crate) is_batched: bool,
    /// Its lock was handed so that a watcher is told the state of its resource.
    pub(crate) inquiry: Option<Box<Inquiry>>,
    /// What was found out for an outside leg that its step begins.
    pub(crate) metered: Option<Box<Metered>>,
}

/// What the turn waits for.
#[derive(Debug)]
pub(crate) enum State {
    /// The call's lock.
    Lock,
    /// A while, before it asks again: the call may be on its way here, or a message that was sent
    /// before those of the turn.
    Pause,
    /// Another site's answer.
    Pull,
    /// The other members' answer that the view in which the primary spoke is not over.
    Confirm(Box<Confirming>),
    /// Another call's record, which says whom a request is for; or the answer to a claim.
    Read(Box<Reading>),
    /// The payer of an outside leg, or the counts of that payer's calls.
    Meter(Box<Metering>),
    /// Everybody's answer that the put is stored.
    Store(Box<Storing>),
}

/// A turn that waits for what its step has lacked.
#[derive(Debug)]
pub(crate) struct Metering {
    pub(crate) believed: Believed,
    /// When that was put aside.
    pub(crate) since: Instant,
    /// The number of its question to the partitions; `None` if it waits for a user.
    pub(crate) question: Option<u64>,
}

/// What the primary said, until it is confirmed.
#[derive(Debug)]
pub(crate) struct Confirming {
    pub(crate) believed: Believed,
    /// Members that have confirmed.
    pub(crate) by: BTreeSet<ReplicaId>,
    /// Since when the primary leads that said it: a later one may know better.
    pub(crate) led_since: ViewNumber,
}

/// The primary's message.
#[derive(Debug)]
pub(crate) enum Believed {
    /// No such call.
    NotHere,
    /// The lock, and the newest record, if any.
    Granted { grant: Grant, record: Option<Record> },
    /// The lock; what this engine keeps of the call is the newest.
    Unchanged { grant: Grant },
}

impl Believed {
    pub(crate) fn token(&self) -> Option<LockToken> {
        match self {
            Self::NotHere => None,
            Self::Granted { grant, .. } | Self::Unchanged { grant } => Some(grant.token),
        }
    }

    /// It was put aside for so long: the times in a record count from when it came.
    pub(crate) fn grow_older(&mut self, by: Duration) {
        if let Self::Granted { record: Some(record), .. } = self {
            record.header.age = record.header.age.saturating_add(by);
        }
    }
}

/// A call that is not here: what is known of where it is.
#[derive(Debug, Default)]
pub(crate) struct Seek {
    /// When the turn first missed the call.
    pub(crate) since: Option<Instant>,
    /// How often it was sought.
    pub(crate) tries: u32,
    /// The other sites' best answer, until it is acted upon.
    pub(crate) answer: Option<Box<PullAnswer>>,
    /// The record that another site gave, and when.
    pub(crate) pulled: Option<Box<(Record, Instant)>>,
    /// The other sites said that there is no such call. Meanwhile a copy may have come here: this
    /// site is asked once more before that is believed.
    pub(crate) is_denied: bool,
    /// A dormant record of it is here, given to the site that forwarded the message and still on
    /// its way: "no such call" is then not believed.
    pub(crate) is_given: bool,
    /// When the turn first found the call ringing, with newer states of its home's on the queue.
    pub(crate) early_since: Option<Instant>,
    /// No site holds it; the first arrival is a 2xx that must not be left without ACK and BYE.
    pub(crate) ghost: bool,
    /// A record or a stub here says that the call lives elsewhere, so no event begins it.
    pub(crate) is_known: bool,
    /// The empty lock under which the other sites denied the call: an event may begin it.
    pub(crate) claimed: Option<LockToken>,
    /// Whether another site has begun the same call; `None` until they are asked.
    pub(crate) has_twin: Option<bool>,
}

/// A put or removal on its way.
#[derive(Debug)]
pub(crate) struct Storing {
    pub(crate) held: Held,
    pub(crate) token: LockToken,
    pub(crate) what: What,
    /// When it was first sent.
    pub(crate) put_at: Instant,
    /// The CDRs among the held effects, which go to the backup site.
    pub(crate) cdrs: Option<Bytes>,
    /// The call as it will be, to be kept when it is stored.
    pub(crate) call: Option<Box<Call>>,
    pub(crate) became: Became,
    /// What callers hear for the first time when it is stored.
    pub(crate) answered: call::Answered,
    /// The engine's number for the turn, under which its lock was asked for; 0 when it was handed.
    pub(crate) number: u64,
    /// Who has it, of the view in which it was last sent.
    pub(crate) stored_by: BTreeSet<ReplicaId>,
    /// The member refused the view it was sent in: it is sent again.
    pub(crate) repeat: bool,
}

impl Storing {
    /// One that no member has yet, and of which nothing is kept or counted afterwards.
    pub(crate) fn new(
        held: Held,
        token: LockToken,
        what: What,
        became: Became,
        number: u64,
    ) -> Self {
        let (call, answered, stored_by) = (None, call::Answered::default(), BTreeSet::new());
        Self {
            held,
            token,
            what,
            put_at: Instant::NEVER,
            cdrs: None,
            call,
            became,
            answered,
            number,
            stored_by,
            repeat: false,
        }
    }
}

/// The put or removal itself, to be sent again in another view.
#[derive(Clone, Debug)]
pub(crate) enum What {
    Put { record: Record, base: Option<Stamp>, flags: PutFlags },
    Delete { tombstone: Tombstone, base: Stamp },
}

/// What the put makes of the call, for the counters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Became {
    Begun,
    Stepped,
    Activated,
    HandedBack,
    Ended,
    /// It is in quarantine, and what is left of it lingers.
    TornDown,
    /// The same, and nothing could be said.
    Removed,
}

impl Turn {
    pub(crate) fn new(arrivals: Vec<Arrival>) -> Self {
        Self {
            number: 0,
            state: State::Lock,
            arrivals,
            begins: false,
            seek: Seek::default(),
            wake_at: Instant::NEVER,
            until: Instant::NEVER,
            refusals: 0,
            is_confirmed: false,
            is_batched: false,
            inquiry: None,
            metered: None,
        }
    }

    /// Whether the same message waits here or is being worked.
    pub(crate) fn has(&self, arrival: &Arrival) -> bool {
        self.all().any(|kept| arrival.repeats(kept))
    }

    /// Every message that the turn keeps.
    pub(crate) fn all(&self) -> impl Iterator<Item = &Arrival> {
        let held: &[Arrival] = match &self.state {
            State::Store(storing) => storing.held.arrivals(),
            State::Lock
            | State::Pause
            | State::Pull
            | State::Confirm(_)
            | State::Read(_)
            | State::Meter(_) => &[],
        };
        held.iter().chain(&self.arrivals)
    }

    /// Has the events that name their record seek it at other sites, or lets them begin it.
    pub(crate) fn let_named_seek(&mut self, seeks: bool) {
        for arrival in self.arrivals.iter_mut().filter(|arrival| arrival.is_named()) {
            arrival.has_token = seeks;
        }
    }

    /// Why the turn is to be woken.
    pub(crate) fn reason(&self) -> Reason {
        match &self.state {
            State::Lock => Reason::Lock,
            State::Pause if self.waits_for_order() => Reason::Order,
            State::Pause if self.is_batched => Reason::Store,
            State::Pause => Reason::Seek,
            State::Pull => Reason::Pull,
            State::Confirm(_) => Reason::Confirm,
            State::Read(_) | State::Meter(_) => Reason::Read,
            State::Store(_) => Reason::Store,
        }
    }
}

impl Seek {
    /// The record that another site gave, with its wait here added to its age.
    pub(crate) fn take_pulled(&mut self, now: Instant) -> Option<Record> {
        let (mut record, at) = *self.pulled.take()?;
        record.header.age = record.header.age.saturating_add(now.since(at));
        Some(record)
    }
}

impl What {
    /// The command, written for `view`, so long after the first time.
    pub(crate) fn command(
        &self,
        view: ViewNumber,
        waited: Duration,
        cdrs: Option<Bytes>,
    ) -> Command {
        match self {
            Self::Put { record, base, flags } => {
                let mut record = record.clone();
                record.header.age = record.header.age.saturating_add(waited);
                Command::Put { view, record, base: *base, flags: *flags, cdrs }
            }
            Self::Delete { tombstone, base } => {
                Command::Delete { view, tombstone: *tombstone, base: *base, cdrs }
            }
        }
    }

    pub(crate) fn awaits_backup(&self) -> bool {
        matches!(self, Self::Put { flags, .. } if flags.awaits_backup)
    }

    /// The home epoch under which it is decided.
    pub(crate) fn epoch(&self) -> Epoch {
        match self {
            Self::Put { record, .. } => record.header.stamp.epoch,
            Self::Delete { tombstone, .. } => tombstone.epoch(),
        }
    }

    pub(crate) fn key(&self) -> CallKey {
        match self {
            Self::Put { record, .. } => record.header.key,
            Self::Delete { tombstone, .. } => tombstone.key,
        }
    }
}
