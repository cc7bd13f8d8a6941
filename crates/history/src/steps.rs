//! Words the events of a conversation for people. What passes within a hairpin is left out.

use admin_api::StoryStep;
use admin_api::call_event::{CallEvent, Happened, Routed};

use crate::legs::{Leg, Legs};

/// The menus, queues and mailboxes that the caller has passed, each with what came of it, and the
/// transfers between them.
pub(crate) fn way(events: &[CallEvent]) -> Vec<String> {
    let mut places = Vec::new();
    for event in events {
        if let Happened::Routed(routed) = &event.what {
            let entered = format!("{} {}", routed.kind, routed.name);
            places.pop_if(|last| *last == entered);
            places.push(place(routed));
        } else if let Happened::Transferred(transfer) = &event.what {
            places.push(format!("transfer{}", if_known("to", &transfer.to)));
        }
    }
    places
}

pub(crate) fn all(events: &[CallEvent], legs: &Legs<'_>, main: &Leg<'_>) -> Vec<StoryStep> {
    let mut steps = Vec::new();
    for event in events {
        if let Some(text) = step(event, legs, main) {
            steps.push(StoryStep { at_ms: event.at_ms, site: event.site, text });
        }
    }
    steps
}

fn step(event: &CallEvent, legs: &Legs<'_>, main: &Leg<'_>) -> Option<String> {
    let is_shown = |leg: &&Leg<'_>| {
        !leg.is_hairpin || legs.has_joined(leg) || leg.key == main.key && leg.dialled.is_some()
    };
    let leg = |number| legs.get(event, number).filter(is_shown);
    Some(match &event.what {
        Happened::Admitted(admitted) if legs.has_joined(leg(admitted.leg)?) => {
            format!("{} joined the call", leg(admitted.leg)?.party)
        }
        Happened::Admitted(admitted) => {
            let Leg { party, via, .. } = leg(admitted.leg)?;
            format!("{party} called {}{}", admitted.to, if_known("from", via))
        }
        Happened::Routed(routed) => place(routed),
        Happened::Attempt(attempt) => {
            let Leg { party, via, .. } = leg(attempt.leg)?;
            format!("Rehome called {party}{}", if_known("via", via))
        }
        Happened::Rang(progress) => {
            // Two steps within one millisecond have no order.
            let callee = leg(progress.leg).filter(|leg| leg.answered_ms != event.at_ms)?;
            format!("{} rang", callee.party)
        }
        Happened::Answered(progress) => match leg(progress.leg)? {
            Leg { party, dialled: Some(_), .. } => format!("the call of {party} was answered"),
            Leg { party, dialled: None, .. } => format!("{party} answered"),
        },
        Happened::Transferred(transfer) => {
            let party = leg(transfer.leg)?.party;
            format!("{party} transferred the call{}", if_known("to", &transfer.to))
        }
        Happened::MessageLeft(message) => {
            format!(
                "a message of {} was left for {}",
                seconds(message.duration_ms),
                message.mailbox
            )
        }
        Happened::Ended(end) => end_of(leg(end.leg)?),
        _ => return None,
    })
}

/// A tenant is not shown addresses, and an attended transfer need not name its target.
fn if_known(word: &str, via: &str) -> String {
    if via.is_empty() { String::new() } else { format!(" {word} {via}") }
}

fn end_of(leg: &Leg<'_>) -> String {
    let party = leg.party;
    match leg.status() {
        200 if leg.is_cause() => leg.ending(),
        200 => format!("the call ended for {party}"),
        487 if leg.dialled.is_none() => format!("Rehome stopped calling {party}"),
        487 if leg.has_left() => format!("{party} gave up"),
        status if leg.dialled.is_some() => format!("{party} got {status} {}", leg.phrase()),
        status => format!("the call to {party} failed with {status} {}", leg.phrase()),
    }
}

fn place(routed: &Routed) -> String {
    let mut text = format!("{} {}", routed.kind, routed.name);
    if let Some(outcome) = &routed.outcome {
        text += &format!(": {outcome}");
    }
    if let Some(waited_ms) = routed.waited_ms {
        text += &format!(" after {}", seconds(waited_ms));
    }
    text
}

pub(crate) fn seconds(ms: u64) -> String {
    format!("{} s", ms.saturating_add(500) / 1_000)
}
