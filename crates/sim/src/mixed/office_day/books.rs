//! Judges the feed after a chain: the bill of each trunk leg, the history and the mailbox.

use std::collections::BTreeMap;

use admin_api::call_event::{CallEvent, Happened};

use super::handset::Handset;
use super::office::{is_phone, user_of};
use super::script::Script;

/// How far a bill may be from the carrier's, and the same if a host has died in the call.
const SLACK_MS: u64 = 1_000;
const SLACK_AFTER_DEATH_MS: u64 = 8_000;

/// The events as a store keeps them: the best of each id, in the order of time.
fn merged(feed: &[CallEvent]) -> Vec<CallEvent> {
    let mut best: BTreeMap<&str, &CallEvent> = BTreeMap::new();
    for event in feed {
        if best.get(event.id.as_str()).is_none_or(|known| known.rank < event.rank) {
            best.insert(&event.id, event);
        }
    }
    let mut events: Vec<CallEvent> = best.into_values().cloned().collect();
    events.sort_by_key(|event| (event.at_ms, event.order));
    events
}

/// What is wrong with the feed.
pub(super) fn fault(
    feed: &[CallEvent],
    calls: &[Handset],
    script: &Script,
    has_death: bool,
) -> Option<String> {
    let events = merged(feed);
    let slack_ms = if has_death { SLACK_AFTER_DEATH_MS } else { SLACK_MS };
    let mut outside = calls.iter().filter(|call| !is_phone(call.party));
    outside
        .find_map(|call| fault_of_bill(&events, call, slack_ms))
        .or_else(|| fault_of_mailbox(&events, script))
        .or_else(|| fault_of_history(events, script))
}

fn fault_of_bill(events: &[CallEvent], call: &Handset, slack_ms: u64) -> Option<String> {
    let talked_ms = (call.ended_at? - call.answered_at?).as_millis() as u64;
    let mut billed = Vec::new();
    for event in events {
        if let Happened::TrunkLeg(bill) = &event.what
            && call.line.call_id() == bill.call_id
        {
            billed.extend(bill.end.duration_ms);
        }
    }
    let is_right = matches!(billed[..], [ms] if ms.abs_diff(talked_ms) <= slack_ms);
    (!is_right).then(|| format!("Bill: {} talked {talked_ms} ms, not {billed:?}", call.party))
}

fn fault_of_mailbox(events: &[CallEvent], script: &Script) -> Option<String> {
    let mut senders = Vec::new();
    for event in events {
        if let Happened::MessageLeft(message) = &event.what {
            senders.push(message.from.as_str());
        }
    }
    let expected = script.has_message.then_some(script.guest);
    (senders != expected.as_slice()).then(|| format!("Mailbox: it has messages of {senders:?}"))
}

fn fault_of_history(events: Vec<CallEvent>, script: &Script) -> Option<String> {
    let Some(first) = events.first().map(|event| event.conversation.clone()) else {
        return Some("History: it is empty".into());
    };
    let mut conversations: BTreeMap<String, Vec<CallEvent>> = BTreeMap::new();
    for event in events {
        conversations.entry(event.conversation.clone()).or_default().push(event);
    }
    let mut steps = Vec::new();
    for (id, events) in conversations {
        let Some(story) = history::conversation(&events, &history::Invites::among(&[])) else {
            continue;
        };
        if matches!(story.state.as_str(), "talking" | "ringing") {
            return Some(format!("History: the call of {} to {} is open", story.from, story.to));
        }
        // A phone that is picked up ends its own call, and goes on in that of the colleague.
        if id == first || is_phone(script.guest) {
            steps.extend(story.steps.into_iter().map(|step| step.text));
        }
    }
    let story = steps.join("; ");
    let is_named = |host| story.split([' ', '@', ':', ';']).any(|word| word == user_of(host));
    let unnamed = script.hosts.iter().find(|host| !is_named(host))?;
    Some(format!("History: {unnamed} is not in: {story}"))
}
