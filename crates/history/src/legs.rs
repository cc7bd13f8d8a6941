//! Gathers the events of a conversation by leg, and says how each leg has ended.

use admin_api::call_event::{
    Admitted, Attempted, CallEvent, Direction, Ended, Happened, Quality, TrunkLeg,
};
use sip_message::StatusCode;

const UNKNOWN: &str = "somebody";

/// What the events say of one leg.
#[derive(Default)]
pub(crate) struct Leg<'a> {
    /// The key of its record, and its number there.
    pub(crate) key: &'a str,
    pub(crate) number: u16,
    /// A caller that tries again gets another record under the same key.
    record: &'a str,
    /// Who is at its far end.
    pub(crate) party: &'a str,
    /// The trunk of that party, or else its address.
    pub(crate) via: &'a str,
    pub(crate) call_id: &'a str,
    /// What its party has dialled; `None` if Rehome has called.
    pub(crate) dialled: Option<&'a str>,
    /// Rehome is at both ends.
    pub(crate) is_hairpin: bool,
    pub(crate) has_rung: bool,
    pub(crate) is_answered: bool,
    pub(crate) answered_ms: u64,
    pub(crate) codec: Option<&'a str>,
    pub(crate) end: Option<&'a Ended>,
    pub(crate) ended_ms: u64,
    /// Another leg of its record has ended just before it, in the same step.
    has_followed: bool,
    pub(crate) sound: Vec<&'a Quality>,
}

/// The legs of a conversation, in the order in which they began.
pub(crate) struct Legs<'a>(pub(crate) Vec<Leg<'a>>);

impl<'a> Legs<'a> {
    pub(crate) fn of(events: &'a [CallEvent]) -> Self {
        let mut legs = Self(Vec::new());
        for event in events {
            match &event.what {
                Happened::Admitted(admitted) => legs.entry(event, admitted.leg).admit(admitted),
                Happened::Attempt(attempt) => legs.entry(event, attempt.leg).call(attempt),
                Happened::Rang(progress) => legs.entry(event, progress.leg).has_rung = true,
                Happened::Answered(progress) => {
                    let leg = legs.entry(event, progress.leg);
                    leg.is_answered = true;
                    leg.answered_ms = event.at_ms;
                    leg.codec = progress.codec.as_deref();
                }
                Happened::Quality(quality) => legs.entry(event, quality.leg).sound.push(quality),
                Happened::Ended(end) => {
                    let has_followed = legs.0.iter().any(|it| {
                        it.key == event.key && it.is_answered && it.ended_ms == event.at_ms
                    });
                    let leg = legs.entry(event, end.leg);
                    leg.has_followed = has_followed;
                    leg.end = Some(end);
                    leg.ended_ms = event.at_ms;
                    leg.is_answered |= end.duration_ms.is_some();
                }
                Happened::TrunkLeg(bill) => legs.entry(event, bill.end.leg).complete(bill),
                _ => {}
            }
        }
        legs
    }

    /// The beginning of a leg may be unknown: it was stored without a journal, or its site has
    /// died.
    fn entry(&mut self, event: &'a CallEvent, number: u16) -> &mut Leg<'a> {
        let record = record_of(event);
        let known = self.0.iter().position(|leg| leg.record == record && leg.number == number);
        let at = known.unwrap_or(self.0.len());
        if known.is_none() {
            self.0.push(Leg { key: &event.key, number, record, party: UNKNOWN, ..Leg::default() });
        }
        &mut self.0[at]
    }

    pub(crate) fn get(&self, event: &CallEvent, number: u16) -> Option<&Leg<'a>> {
        self.0.iter().find(|leg| leg.record == record_of(event) && leg.number == number)
    }

    /// The legs that lead to a phone or a carrier.
    pub(crate) fn of_parties(&self) -> impl Iterator<Item = &Leg<'a>> {
        self.0.iter().filter(|leg| !leg.is_hairpin)
    }

    /// The caller's leg. Of a call that a program began, it is the first one that was answered.
    pub(crate) fn main(&self) -> Option<&Leg<'a>> {
        let first = self.0.first()?;
        let callers = || self.of_parties().filter(|leg| leg.dialled.is_some());
        if let Some(caller) = callers().next() {
            // A caller may try again, after a refusal or at another site.
            let tries = callers().filter(|leg| leg.call_id == caller.call_id);
            return tries.max_by_key(|leg| leg.is_answered);
        } else if first.dialled.is_some() {
            // A tenant sees a call of another tenant only from the hairpin on.
            return Some(first);
        }
        let answered = self.of_parties().find(|leg| leg.is_answered);
        answered.or(Some(first))
    }

    /// The hairpin that has taken the place of a caller, as at the end of an attended transfer.
    pub(crate) fn successor(&self, caller: &Leg<'a>) -> Option<&Leg<'a>> {
        if !caller.is_answered || caller.end?.why != "ended" {
            return None;
        }
        self.0.iter().find(|leg| leg.has_joined(caller) && leg.answered_ms >= caller.ended_ms)
    }

    /// Whether the party of a leg has picked up or fetched a call of this conversation.
    pub(crate) fn has_joined(&self, leg: &Leg<'_>) -> bool {
        let first = self.0.iter().find(|it| it.record == leg.record && it.dialled.is_some());
        first.is_some_and(|caller| leg.has_joined(caller))
    }

    /// The leg of the party that speaks through a leg, which may be a hairpin.
    pub(crate) fn speaker<'s>(&'s self, mut leg: &'s Leg<'a>) -> Option<&'s Leg<'a>> {
        for _ in 0..self.0.len() {
            if !leg.is_hairpin {
                return Some(leg);
            }
            let far = self.0.iter().find(|it| it.call_id == leg.call_id && it.key != leg.key)?;
            let mut beside = self.0.iter().filter(|it| it.key == far.key && it.is_answered);
            leg = beside.find(|it| it.number != far.number)?;
        }
        None
    }
}

/// The id of an event begins with the key of its record and a salt.
fn record_of(event: &CallEvent) -> &str {
    event.id.match_indices('-').nth(1).map_or(&event.key, |(at, _)| &event.id[..at])
}

impl<'a> Leg<'a> {
    fn admit(&mut self, admitted: &'a Admitted) {
        let user = admitted.user.as_deref().and_then(|uri| uri.split_once(':'));
        self.party = user.map_or(&admitted.from, |(_scheme, user)| user);
        self.via = admitted.trunk.as_ref().unwrap_or(&admitted.source);
        self.call_id = &admitted.call_id;
        self.dialled = Some(&admitted.to);
        self.is_hairpin = admitted.hairpin;
    }

    fn call(&mut self, attempt: &'a Attempted) {
        self.party = &attempt.to;
        self.via = attempt.trunk.as_ref().unwrap_or(&attempt.address);
        self.call_id = &attempt.call_id;
        self.is_hairpin = attempt.hairpin;
    }

    /// The record of a trunk leg repeats what an unknown beginning would have said.
    fn complete(&mut self, bill: &'a TrunkLeg) {
        if self.party != UNKNOWN {
            return;
        }
        self.via = &bill.trunk;
        self.call_id = &bill.call_id;
        match bill.direction {
            Direction::In => {
                self.party = &bill.from;
                self.dialled = Some(&bill.to);
            }
            Direction::Out => self.party = &bill.to,
        }
    }

    /// The status of the last response to its INVITE; 0 without one.
    pub(crate) fn status(&self) -> u16 {
        match self.end {
            _ if self.is_answered => 200,
            Some(Ended { status: Some(status), .. }) => *status,
            Some(end) if end.why != "failed" => 487,
            _ if self.has_rung => 180,
            _ => 0,
        }
    }

    /// The reason of that response.
    pub(crate) fn phrase(&self) -> &str {
        match (self.status(), self.end.and_then(|end| end.reason.as_deref())) {
            (200, _) => "OK",
            (_, Some(reason)) => reason,
            (status, None) => {
                StatusCode::new(status).map_or("no response", |it| it.default_reason())
            }
        }
    }

    /// Whether Rehome has led its party from another call into the record of `caller`.
    fn has_joined(&self, caller: &Leg<'_>) -> bool {
        let is_beside = self.record == caller.record && self.number != caller.number;
        is_beside && self.is_hairpin && self.dialled.is_some()
    }

    /// Whether its own party has ended it.
    pub(crate) fn has_left(&self) -> bool {
        let own_side = if self.dialled.is_some() { "caller" } else { "callee" };
        self.end.is_some_and(|end| end.ended_by == own_side)
    }

    /// Whether it has ended for a reason of its own, and not because another leg did.
    pub(crate) fn is_cause(&self) -> bool {
        let is_lost = self.end.is_some_and(|end| matches!(&*end.why, "lost" | "expired"));
        !self.has_followed && (is_lost || self.has_left())
    }

    /// Who has ended a leg that was answered, and why.
    pub(crate) fn ending(&self) -> String {
        let Some(end) = self.end else { return String::new() };
        let party = self.party;
        let sentence = match (end.ended_by.as_str(), end.why.as_str()) {
            ("outage", _) => "all sites lost the call".to_owned(),
            ("unseen", _) => "the call went on without Rehome".to_owned(),
            (_, "lost") => format!("Rehome hung up, because {party} no longer answered"),
            ("rehome", "expired") => format!("Rehome hung up, because {party} did not refresh"),
            _ if self.has_left() => format!("{party} hung up"),
            (who @ ("caller" | "callee" | "operator"), _) => format!("the {who} hung up"),
            ("rehome", _) => "Rehome hung up".to_owned(),
            (who, _) => match who.strip_prefix("application:") {
                Some(name) => format!("the application {name} hung up"),
                None => format!("Rehome hung up at the bound `{who}`"),
            },
        };
        match &end.reason {
            Some(reason) => format!("{sentence} ({reason})"),
            None => sentence,
        }
    }
}
