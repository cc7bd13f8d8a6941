//! The events of calls, as the feed stores and serves them.
//!
//! An event may come more than once. Of two with one `id`, that with the higher `rank` counts.

use serde::{Deserialize, Serialize};

/// What stands for the number of a caller who has withheld it.
const ANONYMOUS: &str = "anonymous";

/// Something that has happened in a conversation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CallEvent {
    /// The id is the same wherever and however often the event is decided.
    pub id: String,
    /// Of two events with one id, that with the higher rank counts. Ranks compare as texts.
    pub rank: String,
    /// All calls that one call has caused share this id, through menus, queues and transfers.
    pub conversation: String,
    /// The key of the record in which it happened. Legs are numbered within a record.
    pub key: String,
    /// When it happened, in ms since 1970.
    pub at_ms: u64,
    /// Its place among the events of one step, which all have the same time.
    #[serde(default)]
    pub order: u32,
    /// The site that has decided it.
    pub site: u16,
    /// The domain of the record's tenant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tenant: Option<String>,
    /// The call is one of `rehome drill`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drill: bool,
    /// The caller has withheld its number from the tenant: see [`Self::honour_privacy`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub withheld: bool,
    /// What has happened.
    #[serde(flatten)]
    pub what: Happened,
}

/// The types of events.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Happened {
    /// A call has come.
    Admitted(Admitted),
    /// It has passed a menu, a queue or the like.
    Routed(Routed),
    /// Rehome has called somebody.
    Attempt(Attempted),
    /// A leg that Rehome has called rings, or plays early media.
    Rang(Progress),
    /// A leg was answered. This is told of the caller's leg too.
    Answered(Progress),
    /// A party has transferred the call.
    Transferred(Transferred),
    /// A relay has measured the sound of a leg.
    Quality(Quality),
    /// A leg has ended, or was refused.
    Ended(Ended),
    /// A leg to or from a trunk has ended. This event can be rated alone.
    TrunkLeg(Box<TrunkLeg>),
    /// The caller has left a message.
    MessageLeft(MessageLeft),
    /// The type is one of a later release.
    #[default]
    #[serde(other)]
    Unknown,
}

/// A call has come, and has the leg `leg`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Admitted {
    /// The caller's leg.
    pub leg: u16,
    /// The caller: a public number in E.164, or else the user part of its address.
    pub from: String,
    /// What was dialled, in the same form.
    pub to: String,
    /// The Call-ID of the leg.
    pub call_id: String,
    /// The URI of the user who calls.
    pub user: Option<String>,
    /// The trunk or peer that the call came from.
    pub trunk: Option<String>,
    /// The address that the call came from.
    pub source: String,
    /// Rehome has called itself: this leg is the far end of the attempt with the same Call-ID.
    pub hairpin: bool,
    /// It is an emergency call.
    pub emergency: bool,
}

/// A step on the way of a call, as an application tells it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Routed {
    /// The application that tells it.
    pub application: String,
    /// What the call has passed: `menu`, `queue`, `group`, `mailbox` and so on.
    pub kind: String,
    /// The name or number of that.
    pub name: String,
    /// What came of it, such as `key 2` or `abandoned`.
    pub outcome: Option<String>,
    /// How long the caller has waited there.
    pub waited_ms: Option<u64>,
}

/// Rehome has sent the INVITE of a new leg.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Attempted {
    /// The new leg.
    pub leg: u16,
    /// Who is called: a public number in E.164, or else the user part of the address.
    pub to: String,
    /// The Call-ID of the leg.
    pub call_id: String,
    /// The trunk that it goes through.
    pub trunk: Option<String>,
    /// The next hop; empty for a trunk and for the hairpin.
    pub address: String,
    /// Rehome calls itself, and the conversation goes on in another record.
    pub hairpin: bool,
}

/// A leg rings, or was answered.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Progress {
    /// The leg.
    pub leg: u16,
    /// The first audio codec of a callee's answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub codec: Option<String>,
}

/// The REFER of a party was accepted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Transferred {
    /// The leg of the party that transfers.
    pub leg: u16,
    /// The target: a public number in E.164, or else the user part of the address.
    pub to: String,
    /// Of an attended transfer: the Call-ID of the consultation.
    pub replaces: Option<String>,
}

/// The sound of one leg during one stretch of time, as its relay has measured it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Quality {
    /// The leg.
    pub leg: u16,
    /// The trunk of the leg.
    pub trunk: Option<String>,
    /// The name of the relay.
    pub relay: String,
    /// The codec that the party sent.
    pub codec: Option<String>,
    /// The length of the stretch.
    pub duration_ms: u64,
    /// The part of that time in which the party should have sent sound, and none came.
    pub silent_ms: u64,
    /// The RTP packets that came from the party.
    pub packets_in: u64,
    /// The RTP packets that were passed on to it.
    pub packets_out: u64,
    /// The share of the party's packets that did not reach the relay.
    pub loss_percent: Option<f64>,
    /// That loss is inferred from the rate of the packets alone.
    pub estimated: bool,
    /// The share of packets that was lost between the relay and the party, by its RTCP.
    pub loss_out_percent: Option<f64>,
    /// The jitter of the party's packets.
    pub jitter_ms: Option<f64>,
    /// The mean opinion score, from 1 to 4.4.
    pub mos: Option<f64>,
}

/// A leg has ended.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Ended {
    /// The leg.
    pub leg: u16,
    /// As in a CDR: `bye`, `cancelled`, `failed`, `expired`, `lost` or `ended`.
    pub why: String,
    /// The status of a failure.
    pub status: Option<u16>,
    /// The reason phrase of a failure, with its Reason or Warning.
    pub reason: Option<String>,
    /// As in a CDR: `caller`, `callee`, `rehome`, `application:NAME`, `operator` and so on. It is
    /// `outage` if all sites have lost the call.
    pub ended_by: String,
    /// The time from the answer to the end; `None` without an answer.
    pub duration_ms: Option<u64>,
}

/// Which way a trunk leg goes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Direction {
    /// The trunk has called Rehome.
    In,
    /// Rehome has called the trunk.
    #[default]
    Out,
}

/// One call of a trunk, or one attempt at it. The event's `at_ms` is its end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrunkLeg {
    /// The leg, and how it has ended.
    #[serde(flatten)]
    pub end: Ended,
    /// Who has called whom.
    pub direction: Direction,
    /// The name of the trunk.
    pub trunk: String,
    /// The calling number, in E.164 if it is a public one.
    pub from: String,
    /// The called number, in the same form.
    pub to: String,
    /// The URI of the user who pays, or else the domain of the tenant, or else `operator`.
    pub payer: String,
    /// The Call-ID that the trunk has seen.
    pub call_id: String,
    /// When the INVITE was sent or came, in ms since 1970.
    pub begun_ms: u64,
    /// When it first rang.
    pub rang_ms: Option<u64>,
    /// When it was answered.
    pub answered_ms: Option<u64>,
    /// When it ended.
    pub ended_ms: u64,
    /// It is an emergency call.
    pub emergency: bool,
    /// All sites have lost the call. Its end is the last moment at which it is known to have run.
    pub estimated: bool,
}

/// A caller has left a message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MessageLeft {
    /// Whose mailbox it is in.
    pub mailbox: String,
    /// The name of the recording.
    pub recording: String,
    /// The caller.
    pub from: String,
    /// The length of the message.
    pub duration_ms: u64,
}

impl CallEvent {
    /// Takes out the number of a caller who has withheld it. A tenant sees events only so.
    pub fn honour_privacy(&mut self) {
        if !self.withheld {
            return;
        }
        match &mut self.what {
            Happened::Admitted(admitted) => admitted.from = ANONYMOUS.into(),
            Happened::TrunkLeg(leg) => leg.from = ANONYMOUS.into(),
            Happened::MessageLeft(message) => message.from = ANONYMOUS.into(),
            _ => {}
        }
    }
}
