//! The events of a step as they leave a call (decision 63). `state::journal` decides them.
//!
//! Deliberately absent: ids, ranks and JSON. `host::events` derives those away from the main loop.

use std::net::SocketAddr;
use std::time::Duration;

use interface::{MessageLeft, Waypoint};
use servlet::EndReason;
use vocab::{CallKey, SiteId};

pub use super::quality::Quality;
use crate::message::destination::Destination;

/// Who has ended a call that all sites have lost, in events and CDRs.
pub const OUTAGE: &str = "outage";
/// The payer of a trunk leg for which neither a user nor a tenant pays.
pub const OPERATOR: &str = "operator";

/// What has happened in one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Events {
    /// The record that they are about.
    pub subject: Subject,
    /// The site that has run the step.
    pub site: SiteId,
    /// When they happened, in ms since 1970.
    pub at_ms: u64,
    /// The same moment as an age of the record, like all [`Times`].
    pub age_ms: u64,
    /// The events, in their order.
    pub list: Vec<Event>,
    /// How many events the record has had before. Several steps may share a millisecond.
    pub earlier: u32,
}

/// What all events of a record have in common.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subject {
    /// The key of the record.
    pub key: CallKey,
    /// It tells records apart that reuse a key.
    pub salt: u32,
    /// All records that one call has caused share this number.
    pub conversation: u64,
    /// The domain of the tenant; empty for the operator's own calls.
    pub tenant: String,
    /// The call is one of a drill.
    pub is_drill: bool,
    /// The tenant must not see the caller's number.
    pub is_withheld: bool,
}

/// One thing that has happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A call has come.
    Admitted(Box<Caller>),
    /// Rehome has called somebody.
    Attempt(Box<Callee>),
    /// A callee rings.
    Rang {
        /// The callee's leg.
        leg: u16,
    },
    /// A leg was answered.
    Answered {
        /// The leg.
        leg: u16,
        /// The first audio codec of a callee's answer.
        codec: Option<String>,
    },
    /// A party's REFER was accepted.
    Transferred {
        /// That party's leg.
        leg: u16,
        /// The CSeq of the REFER.
        cseq: u32,
        /// The target.
        to: String,
        /// The Call-ID that the REFER replaces.
        replaces: Option<String>,
    },
    /// A leg has ended.
    Ended(Box<End>),
    /// An application tells of a step on the way.
    Routed {
        /// How many steps the record has had before.
        number: u32,
        /// The application.
        application: String,
        /// The step.
        waypoint: Box<Waypoint>,
    },
    /// An application tells of a message.
    MessageLeft(Box<MessageLeft>),
    /// A relay has measured the sound of a leg.
    Quality(Box<Quality>),
}

/// Who has called. Public numbers are in E.164.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The caller's leg.
    pub leg: u16,
    /// The caller's number or name.
    pub from: String,
    /// What was dialled.
    pub to: String,
    /// The Call-ID.
    pub call_id: String,
    /// The URI of the user.
    pub user: Option<String>,
    /// The trunk or peer that the call came from.
    pub peer: Option<String>,
    /// The address that it came from.
    pub source: Option<SocketAddr>,
    /// It is an emergency call.
    pub is_emergency: bool,
}

/// Who is called.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Callee {
    /// The callee's leg.
    pub leg: u16,
    /// The callee's number or name.
    pub to: String,
    /// The Call-ID.
    pub call_id: String,
    /// The trunk that the leg goes through.
    pub trunk: Option<String>,
    /// The next hop.
    pub hop: Destination,
}

/// How a leg has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct End {
    /// The leg.
    pub leg: u16,
    /// Why it has ended.
    pub why: EndReason,
    /// What the refusal or the BYE has said.
    pub reason: Option<String>,
    /// Who has ended it, as in a CDR.
    pub by: String,
    /// When the leg began, rang and was answered.
    pub times: Times,
    /// What a biller needs, if it is a trunk leg.
    pub bill: Option<Box<Bill>>,
}

/// Moments of a leg, as ages of its record. So they need no common clock of the sites.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Times {
    /// When its INVITE came or left.
    pub begun_ms: u64,
    /// When it first rang.
    pub rang_ms: Option<u64>,
    /// When it was answered.
    pub answered_ms: Option<u64>,
}

/// What is fixed of a trunk leg when it begins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bill {
    /// The trunk has called Rehome.
    pub is_inbound: bool,
    /// The name of the trunk, or the next hop of a route without one.
    pub trunk: String,
    /// The calling number.
    pub from: String,
    /// The called number.
    pub to: String,
    /// The URI of a user or the domain of a tenant; empty if the operator pays.
    pub payer: String,
    /// The Call-ID that the trunk sees.
    pub call_id: String,
    /// It is an emergency call.
    pub is_emergency: bool,
    /// This outgoing leg was still unanswered at a takeover, so the old site may miss its answer.
    pub rang_at_takeover: bool,
}

impl Event {
    /// The leg that it is about, if it is about one.
    pub(crate) fn leg(&self) -> Option<u16> {
        match self {
            Self::Admitted(caller) => Some(caller.leg),
            Self::Attempt(callee) => Some(callee.leg),
            Self::Rang { leg } | Self::Answered { leg, .. } | Self::Transferred { leg, .. } => {
                Some(*leg)
            }
            Self::Ended(end) => Some(end.leg),
            Self::Quality(quality) => Some(quality.leg),
            Self::Routed { .. } | Self::MessageLeft(_) => None,
        }
    }
}

impl Subject {
    /// The id of the conversation, as the feed has it.
    #[must_use]
    pub fn conversation_id(&self) -> String {
        format!("{:016x}", self.conversation)
    }
}

impl Events {
    /// One of the [`Times`] in ms since 1970.
    #[must_use]
    pub fn wall_ms(&self, age_ms: u64) -> u64 {
        self.at_ms.saturating_sub(self.age_ms.saturating_sub(age_ms))
    }

    /// The legs that have ended.
    pub fn ends(&self) -> impl Iterator<Item = &End> {
        self.list.iter().filter_map(|event| {
            let Event::Ended(end) = event else { return None };
            Some(&**end)
        })
    }

    /// Moves the step back in time, but not before anything else that its legs have seen.
    pub fn backdate(&mut self, by: Duration) {
        let last_of = |times: Times| times.answered_ms.or(times.rang_ms).unwrap_or(times.begun_ms);
        let Some(earliest) = self.ends().map(|end| last_of(end.times)).max() else { return };
        let by_ms = self.age_ms.saturating_sub(earliest).min(by.as_millis() as u64);
        self.age_ms -= by_ms;
        self.at_ms = self.at_ms.saturating_sub(by_ms);
    }
}
