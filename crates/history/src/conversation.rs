//! Folds the events of one conversation into its story.

use std::collections::{BTreeMap, BTreeSet};

use admin_api::call_event::{CallEvent, Happened};
use admin_api::{Attempt, SipLine, Tried};

use crate::legs::{Leg, Legs};
use crate::{line, sound, steps};

/// The end of one leg reaches the others within this time, also through hairpins.
const PASSED_ON_WITHIN_MS: u64 = 2_000;

/// The Call-ID of the leg that an event begins or bills, cut as in a [`admin_api::SipLine`].
#[must_use]
pub fn call_id_of(event: &CallEvent) -> Option<String> {
    match &event.what {
        Happened::Admitted(admitted) => Some(line::text(admitted.call_id.as_bytes())),
        Happened::Attempt(attempt) => Some(line::text(attempt.call_id.as_bytes())),
        Happened::TrunkLeg(bill) => Some(line::text(bill.call_id.as_bytes())),
        _ => None,
    }
}

/// Puts in what only kept messages have: the called address as it was dialled, and the name of a
/// peer or next hop that is no trunk.
pub fn add_spellings(conversations: &mut [Vec<CallEvent>], lines: &[SipLine]) {
    let mut names = BTreeMap::new();
    let mut dialled = BTreeMap::new();
    for line in lines {
        names.insert(line.address.as_str(), &line.peer);
        if line.likely_key.is_some() {
            dialled.insert(line.call_id.as_str(), &line.subject);
        }
    }
    for event in conversations.iter_mut().flatten() {
        if let Happened::Attempt(attempt) = &mut event.what {
            if let Some(name) = names.get(attempt.address.as_str()).copied() {
                attempt.address.clone_from(name);
            }
        } else if let Happened::Admitted(admitted) = &mut event.what
            && let Some(to) = dialled.get(admitted.call_id.as_str()).copied()
        {
            admitted.to.clone_from(to);
        }
    }
}

/// The first INVITEs that engines still keep, by their Call-ID and by whether they were received.
/// Clients read `from` and `tried[].to` as user and host, and events have no host.
#[derive(Debug)]
pub struct Invites<'a>(BTreeMap<(&'a str, bool), Vec<&'a SipLine>>);

impl<'a> Invites<'a> {
    /// Finds the first INVITEs among messages.
    #[must_use]
    pub fn among(lines: &'a [SipLine]) -> Self {
        let mut invites = BTreeMap::<_, Vec<_>>::new();
        for line in lines {
            if line.method == "INVITE" && line.status == 0 && !line.has_to_tag {
                invites.entry((line.call_id.as_str(), line.is_inbound)).or_default().push(line);
            }
        }
        Self(invites)
    }

    /// The From of a caller or the Request-URI of a callee, or else the party as events name it.
    fn address_of(&self, leg: &Leg<'_>) -> String {
        let is_caller = leg.dialled.is_some();
        let address = |line: &'a SipLine| if is_caller { &line.from } else { &line.subject };
        let mut invites = self.0.get(&(leg.call_id, is_caller)).cloned().unwrap_or_default();
        // The branches of a proxy share their Call-ID.
        if invites.windows(2).any(|pair| address(pair[0]) != address(pair[1])) {
            invites.retain(|line| line.peer == leg.via);
        }
        invites.pop().map_or_else(|| leg.party.to_owned(), |line| address(line).clone())
    }
}

/// The story of a conversation, from its events in the order of time. `None` if it has no leg.
#[must_use]
pub fn conversation(events: &[CallEvent], invites: &Invites<'_>) -> Option<Attempt> {
    let first = events.first()?;
    let legs = Legs::of(events);
    let main = legs.main()?;
    let callees: Vec<_> = legs.of_parties().filter(|leg| leg.dialled.is_none()).collect();
    let last = legs.successor(main).unwrap_or(main);
    let (state, reason) = outcome(last, &legs);
    let handed_over_ms = last.ended_ms.saturating_sub(main.ended_ms);
    let own_ms = last.end.and(main.end).and_then(|end| end.duration_ms);
    let keys: BTreeSet<_> = events.iter().map(|event| event.key.clone()).collect();
    let sound = sound::of_legs(&legs);
    let last_callee = callees.last().map(|leg| leg.party);
    Some(Attempt {
        began_ms: first.at_ms,
        key: Some(main.key.to_owned()),
        from: invites.address_of(main),
        to: main.dialled.or(last_callee).unwrap_or_default().to_owned(),
        source: if main.dialled.is_some() { main.via.to_owned() } else { String::new() },
        state: state.to_owned(),
        status: main.status(),
        reason,
        tried: callees.iter().map(|leg| tried(leg, invites)).collect(),
        codec: legs.0.iter().find_map(|leg| leg.codec).map(String::from),
        duration_ms: own_ms.map(|ms| ms.saturating_add(handed_over_ms)),
        conversation: Some(first.conversation.clone()),
        keys: keys.into_iter().collect(),
        tenant: events.iter().find_map(|event| event.tenant.clone()),
        way: steps::way(events),
        steps: steps::all(events, &legs, main),
        sound_faults: sound::faults(&sound),
        sound,
        earlier_refusals: 0,
    })
}

fn tried(leg: &Leg<'_>, invites: &Invites<'_>) -> Tried {
    Tried {
        to: invites.address_of(leg),
        via: leg.via.to_owned(),
        status: leg.status(),
        reason: leg.phrase().to_owned(),
    }
}

/// The state of the conversation, and the reason for it.
fn outcome(main: &Leg<'_>, legs: &Legs<'_>) -> (&'static str, String) {
    match main.end {
        None if main.is_answered => ("talking", String::new()),
        None => ("ringing", String::new()),
        Some(end) if end.reason.as_deref() == Some("transferred") => {
            ("ended", format!("{} put another caller through", main.party))
        }
        Some(_) if main.is_answered => ("ended", ending(main, legs)),
        Some(_) if main.status() == 487 && main.has_left() => {
            ("cancelled", "the caller gave up".to_owned())
        }
        Some(end) if end.status.is_none() => ("failed", main.ending()),
        Some(_) => ("failed", refusal(main, legs)),
    }
}

/// A party that left long before, as after a transfer, has not ended the conversation.
fn ending(main: &Leg<'_>, legs: &Legs<'_>) -> String {
    let distance = |leg: &&Leg<'_>| leg.ended_ms.abs_diff(main.ended_ms);
    let parties = legs.0.iter().filter(|leg| !leg.is_hairpin || legs.has_joined(leg));
    let causes = parties.filter(|leg| leg.is_answered && leg.is_cause());
    let near = causes.filter(|leg| distance(leg) < PASSED_ON_WITHIN_MS);
    near.min_by_key(distance).map_or_else(|| main.ending(), Leg::ending)
}

/// The refusal, and whose it is: one that a callee gave too has only been passed on.
fn refusal(main: &Leg<'_>, legs: &Legs<'_>) -> String {
    // RFC 3261 §16.7: a 503 is passed on as 500.
    let as_passed = |status| if status == 503 { 500 } else { status };
    let refusing = legs.of_parties().filter(|leg| leg.dialled.is_none() && leg.has_left());
    match refusing.filter(|leg| as_passed(leg.status()) == as_passed(main.status())).last() {
        Some(leg) => {
            let who = if leg.via.is_empty() { leg.party } else { leg.via };
            format!("{who}: {} {}", leg.status(), leg.phrase())
        }
        None => format!("Rehome: {} {}", main.status(), main.phrase()),
    }
}

#[cfg(test)]
mod tests;
