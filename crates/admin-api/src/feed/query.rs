//! What can be asked of the feed, and what a tenant sees of an event.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Cursor;
use crate::call_event::{CallEvent, Happened};

/// The values of an event's `type`.
pub const TYPES: [&str; 10] = [
    "admitted",
    "routed",
    "attempt",
    "rang",
    "answered",
    "transferred",
    "quality",
    "ended",
    "trunk_leg",
    "message_left",
];
/// What a tenant sees in place of the name of a trunk.
const ANY_TRUNK: &str = "outside";

/// The query of `GET /v1/events` and of its stream.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FeedQuery {
    /// The `cursor` of the page before.
    pub cursor: Option<Cursor>,
    /// Events on the page.
    pub limit: Option<usize>,
    /// Only events of these types, with commas between them.
    pub types: Option<String>,
    /// Only events of the tenant with this domain.
    pub tenant: Option<String>,
    /// Only what the token of that tenant would get.
    pub as_tenant: bool,
    /// Only events that happened then or later, in ms since 1970.
    pub from_ms: Option<u64>,
    /// Only events that happened before then.
    pub to_ms: Option<u64>,
    /// Gives each trunk leg once, as the record with the highest rank so far.
    pub once: bool,
    /// How long to wait for an event if there is none.
    pub wait_ms: Option<u64>,
}

/// Asks for conversations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Search {
    /// A number in any spelling, a user's name, a Call-ID, the key of a record, or a trunk.
    pub text: Option<String>,
    /// The id of the one conversation that is wanted.
    pub conversation: Option<String>,
    /// Only conversations that went on then or later, in ms since 1970.
    pub from_ms: Option<u64>,
    /// Only conversations that began before then.
    pub to_ms: Option<u64>,
    /// Only conversations of this tenant.
    pub tenant: Option<String>,
    /// How many are wanted.
    pub limit: usize,
}

/// The answer to a [`Search`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Found {
    /// The newest first. Each has the events that count, in the order in which they happened.
    pub conversations: Vec<Vec<CallEvent>>,
    /// The sites that have not answered, and why.
    pub missing: BTreeMap<u16, String>,
}

impl FeedQuery {
    /// The path and the query of the request.
    #[must_use]
    pub fn path(&self) -> String {
        let mut pairs = Vec::new();
        for (name, value) in serde_json::json!(self).as_object().into_iter().flatten() {
            if let Some(text) = value.as_str() {
                pairs.push(format!("{name}={}", text.bytes().map(escaped).collect::<String>()));
            } else if !value.is_null() {
                pairs.push(format!("{name}={value}"));
            }
        }
        format!("/v1/events?{}", pairs.join("&"))
    }
}

fn escaped(byte: u8) -> String {
    if byte.is_ascii_alphanumeric() { char::from(byte).into() } else { format!("%{byte:02x}") }
}

/// Sorts events into the newest `limit` conversations, as [`Found`] has them.
#[must_use]
pub fn conversations(mut events: Vec<CallEvent>, limit: usize) -> Vec<Vec<CallEvent>> {
    events.sort_by(|one, other| one.id.cmp(&other.id).then(other.rank.cmp(&one.rank)));
    events.dedup_by(|worse, better| worse.id == better.id);
    events.sort_by_key(|event| (event.at_ms, event.order));
    let mut by_id: BTreeMap<String, Vec<CallEvent>> = BTreeMap::new();
    for event in events {
        by_id.entry(event.conversation.clone()).or_default().push(event);
    }
    let mut all: Vec<_> = by_id.into_values().collect();
    all.sort_by_key(|events| std::cmp::Reverse(events[0].at_ms));
    all.truncate(limit);
    all
}

/// The `type` of an event.
#[must_use]
pub fn type_of(event: &CallEvent) -> &'static str {
    match event.what {
        Happened::Admitted(_) => "admitted",
        Happened::Routed(_) => "routed",
        Happened::Attempt(_) => "attempt",
        Happened::Rang(_) => "rang",
        Happened::Answered(_) => "answered",
        Happened::Transferred(_) => "transferred",
        Happened::Quality(_) => "quality",
        Happened::Ended(_) => "ended",
        Happened::TrunkLeg(_) => "trunk_leg",
        Happened::MessageLeft(_) => "message_left",
        Happened::Unknown => "unknown",
    }
}

/// Takes out withheld numbers, and all that names the operator's carriers. Their Call-IDs and
/// reason phrases go too, because these often hold a host or a number.
pub fn show_to_tenant(event: &mut CallEvent) {
    let hide = |trunk: &mut Option<String>| {
        if let Some(name) = trunk {
            *name = ANY_TRUNK.into();
        }
    };
    event.honour_privacy();
    match &mut event.what {
        Happened::Admitted(admitted) => {
            hide(&mut admitted.trunk);
            if admitted.user.is_none() || admitted.hairpin {
                admitted.source.clear();
            }
            if admitted.user.is_none() && !admitted.hairpin {
                admitted.call_id.clear();
            }
        }
        Happened::Attempt(attempt) => {
            hide(&mut attempt.trunk);
            attempt.address.clear();
            if !attempt.hairpin {
                attempt.call_id.clear();
            }
        }
        Happened::Quality(quality) => hide(&mut quality.trunk),
        Happened::Ended(end) if matches!(end.ended_by.as_str(), "caller" | "callee") => {
            end.reason = None;
        }
        Happened::TrunkLeg(leg) => {
            leg.trunk = ANY_TRUNK.into();
            leg.call_id.clear();
            leg.end.reason = None;
        }
        _ => {}
    }
}
