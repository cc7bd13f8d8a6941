//! Turns the events of a step into those of the feed, with their ids and ranks (decision 63).
//!
//! Every site makes the same of them. Stores keep the steps, and call this when they are read. So
//! the number, ids and ranks of the events of a step must stay the same in later releases.

use std::hash::Hasher;

use admin_api::call_event::{
    Admitted, Attempted, CallEvent, Direction, Ended, Happened, MessageLeft, Progress, Quality,
    Routed, Transferred, TrunkLeg,
};
use call::events::{Bill, Callee, Caller, End, Event, OPERATOR, OUTAGE};
use call::{EndReason, Events, Subject};
use siphasher::sip::SipHasher13;
use vocab::{Epoch, HAIRPIN};

/// Ranks have twelve hexadecimal digits for a time.
const TIME_MAX_MS: u64 = (1 << 48) - 1;
/// The first digit of the rank of a leg that was ended by BYE before its answer.
const HIGHEST_UNANSWERED_CLASS: u8 = 5;

/// The events of a step that was stored in this epoch.
#[must_use]
pub fn read(events: &Events, epoch: Epoch) -> Vec<CallEvent> {
    read_some(events, epoch, &|_| true).into_iter().map(|(_, event)| event).collect()
}

/// What [`read`] makes of some events of a step, each with its place among all that it makes.
#[must_use]
pub fn read_some(
    events: &Events,
    epoch: Epoch,
    is_wanted: &dyn Fn(&Event) -> bool,
) -> Vec<(u64, CallEvent)> {
    let mut all = Vec::new();
    let mut next = 0;
    for event in &events.list {
        let place = next;
        next += types(event).len() as u64;
        if !is_wanted(event) {
            continue;
        }
        let (name, what) = describe(event, events);
        let mut told = about(&events.subject, epoch, &name, events.at_ms, what);
        let mut billed = None;
        if let Event::Ended(end) = event {
            told.rank = rank_of_end(end, epoch, events.at_ms);
            billed = end.bill.as_deref().map(|bill| CallEvent {
                id: id(&events.subject, &format!("{}-trunk", end.leg)),
                what: Happened::TrunkLeg(Box::new(trunk_leg(end, bill, events))),
                ..told.clone()
            });
        }
        all.push((place, told));
        all.extend(billed.map(|leg| (place + 1, leg)));
    }
    for (place, event) in &mut all {
        // One event of a step makes at most two of the feed.
        event.order = events.earlier.wrapping_mul(2).wrapping_add(*place as u32);
        event.site = events.site.0;
    }
    all
}

/// The types of the events that [`read`] makes of this one.
#[must_use]
pub fn types(event: &Event) -> &'static [&'static str] {
    match event {
        Event::Admitted(_) => &["admitted"],
        Event::Attempt(_) => &["attempt"],
        Event::Rang { .. } => &["rang"],
        Event::Answered { .. } => &["answered"],
        Event::Transferred { .. } => &["transferred"],
        Event::Ended(end) if end.bill.is_some() => &["ended", "trunk_leg"],
        Event::Ended(_) => &["ended"],
        Event::Routed { .. } => &["routed"],
        Event::Quality(_) => &["quality"],
        Event::MessageLeft(_) => &["message_left"],
    }
}

/// An event of a record. `name` tells it from all other events of that record.
#[must_use]
pub fn about(subject: &Subject, epoch: Epoch, name: &str, at_ms: u64, what: Happened) -> CallEvent {
    CallEvent {
        id: id(subject, name),
        // Whoever has seen it first is right, and a repetition at another site is no news.
        rank: format!("{:012x}", TIME_MAX_MS.saturating_sub(at_ms)),
        conversation: subject.conversation_id(),
        key: subject.key.to_string(),
        at_ms,
        order: 0,
        site: epoch.site.0,
        tenant: Some(subject.tenant.clone()).filter(|tenant| !tenant.is_empty()),
        drill: subject.is_drill,
        withheld: subject.is_withheld,
        what,
    }
}

fn id(subject: &Subject, name: &str) -> String {
    format!("{}-{:06x}-{name}", subject.key, subject.salt)
}

/// The precedence of CDRs, as in [`admin_api::CdrLine::rank`]. An estimate counts after the other
/// ends of its class, and of two estimates the later one is nearer to the truth.
fn rank_of_end(end: &End, epoch: Epoch, at_ms: u64) -> String {
    // A caller that answers the challenge of a next hop takes the same leg up again.
    let is_challenge = matches!(end.why, EndReason::Failed(it) if matches!(it.code(), 401 | 407));
    let is_decided = !matches!(end.why, EndReason::Expired | EndReason::Lost) && !is_challenge;
    let is_answered = end.times.answered_ms.is_some();
    let mut class =
        4 * u8::from(is_decided) + 2 * u8::from(is_answered) + u8::from(end.why == EndReason::Bye);
    // The carrier charges for this leg, even if an isolated site has cancelled it in its own copy.
    if is_answered && end.bill.as_ref().is_some_and(|bill| bill.rang_at_takeover) {
        class = class.max(HIGHEST_UNANSWERED_CLASS);
    }
    if end.by == OUTAGE {
        return format!("{class}{:020x}{at_ms:012x}", 0);
    }
    let earliness = TIME_MAX_MS.saturating_sub(at_ms);
    format!("{class}{:016x}{:04x}{earliness:012x}", epoch.n, u16::MAX - epoch.site.0)
}

/// The name of an event within its record, and what it says.
fn describe(event: &Event, events: &Events) -> (String, Happened) {
    match event.clone() {
        Event::Admitted(caller) => (format!("{}-admitted", caller.leg), admitted(*caller)),
        Event::Attempt(callee) => (format!("{}-attempt", callee.leg), attempt(*callee)),
        Event::Rang { leg } => {
            (format!("{leg}-rang"), Happened::Rang(Progress { leg, codec: None }))
        }
        Event::Answered { leg, codec } => {
            (format!("{leg}-answered"), Happened::Answered(Progress { leg, codec }))
        }
        Event::Transferred { leg, cseq, to, replaces } => {
            let what = Happened::Transferred(Transferred { leg, to, replaces });
            (format!("{leg}-transferred-{cseq}"), what)
        }
        Event::Ended(end) => (format!("{}-ended", end.leg), Happened::Ended(ended(&end, events))),
        Event::Routed { number, application, waypoint } => {
            // A copy that wakes from an older state may take another way under the same number.
            let outcome = waypoint.outcome.as_deref().unwrap_or_default();
            let digest = digest(&[&waypoint.kind, &waypoint.name, outcome]);
            let routed = Routed {
                application,
                kind: waypoint.kind,
                name: waypoint.name,
                outcome: waypoint.outcome,
                waited_ms: waypoint.waited_ms,
            };
            (format!("routed-{number}-{digest:08x}"), Happened::Routed(routed))
        }
        Event::Quality(sound) => (
            format!("{}-quality-{:x}-{}", sound.leg, sound.session, sound.stretch),
            quality(*sound),
        ),
        Event::MessageLeft(left) => {
            let digest = digest(&[&left.mailbox, &left.recording]);
            let message = MessageLeft {
                mailbox: left.mailbox,
                recording: left.recording,
                from: left.from,
                duration_ms: left.duration_ms,
            };
            (format!("message-{digest:08x}"), Happened::MessageLeft(message))
        }
    }
}

fn digest(texts: &[&str]) -> u32 {
    let mut hasher = SipHasher13::new();
    hasher.write(texts.join("\n").as_bytes());
    hasher.finish() as u32
}

fn admitted(caller: Caller) -> Happened {
    let hairpin = caller.source == Some(HAIRPIN);
    let source = caller.source.filter(|source| *source != HAIRPIN);
    Happened::Admitted(Admitted {
        leg: caller.leg,
        from: caller.from,
        to: caller.to,
        call_id: caller.call_id,
        user: caller.user,
        trunk: caller.peer,
        source: source.map(|source| source.to_string()).unwrap_or_default(),
        hairpin,
        emergency: caller.is_emergency,
    })
}

fn attempt(callee: Callee) -> Happened {
    let Callee { leg, to, call_id, trunk, hop } = callee;
    let hairpin = hop == HAIRPIN.into();
    let address = if hairpin || trunk.is_some() { String::new() } else { hop.to_string() };
    Happened::Attempt(Attempted { leg, to, call_id, trunk, address, hairpin })
}

fn quality(sound: call::events::Quality) -> Happened {
    let of_tenths = |tenths: u16| f64::from(tenths) / 10.0;
    Happened::Quality(Quality {
        leg: sound.leg,
        trunk: Some(sound.trunk).filter(|name| !name.is_empty()),
        relay: sound.relay,
        codec: Some(sound.codec).filter(|name| !name.is_empty()),
        duration_ms: sound.ms,
        silent_ms: sound.silent_ms,
        packets_in: sound.packets_in,
        packets_out: sound.packets_out,
        loss_percent: sound.loss.map(of_tenths),
        estimated: sound.is_estimated,
        loss_out_percent: sound.loss_out.map(of_tenths),
        jitter_ms: sound.jitter_ms.map(f64::from),
        mos: sound.mos.map(of_tenths),
    })
}

fn ended(end: &End, events: &Events) -> Ended {
    let (why, status) = match end.why {
        EndReason::Bye => ("bye", None),
        EndReason::Cancelled => ("cancelled", None),
        EndReason::Failed(status) => ("failed", Some(status)),
        EndReason::Expired => ("expired", None),
        EndReason::Lost => ("lost", None),
        EndReason::Ended => ("ended", None),
    };
    Ended {
        leg: end.leg,
        why: why.into(),
        status: status.map(|status| status.code()),
        reason: end.reason.clone().or_else(|| Some(status?.default_reason().into())),
        ended_by: end.by.clone(),
        duration_ms: end.times.answered_ms.map(|at| events.age_ms.saturating_sub(at)),
    }
}

fn trunk_leg(end: &End, bill: &Bill, events: &Events) -> TrunkLeg {
    let Bill { is_inbound, trunk, from, to, payer, call_id, is_emergency, .. } = bill.clone();
    TrunkLeg {
        end: ended(end, events),
        direction: if is_inbound { Direction::In } else { Direction::Out },
        trunk,
        from,
        to,
        payer: if payer.is_empty() { OPERATOR.into() } else { payer },
        call_id,
        begun_ms: events.wall_ms(end.times.begun_ms),
        rang_ms: end.times.rang_ms.map(|at| events.wall_ms(at)),
        answered_ms: end.times.answered_ms.map(|at| events.wall_ms(at)),
        ended_ms: events.at_ms,
        emergency: is_emergency,
        estimated: end.by == OUTAGE,
    }
}

#[cfg(test)]
mod tests;
