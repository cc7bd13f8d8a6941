//! The carrier's own books, and how they compare with the legs that the feed has given.
//!
//! Durations may differ by 2 s. Where the answer or the BYE had to be repeated, the carrier and
//! Rehome learnt of it at different times, so the delay that the phones have measured is added.

use std::collections::BTreeMap;
use std::time::Duration;

use admin_api::call_event::{self, TrunkLeg};
use serde::Serialize;

use super::call::{Direction, Harm, Phase};
use super::leg::{Leg, RINGS_FOR};
use super::reader::Reader;
use super::traffic::Seen;
use crate::deployment::SOON;
use crate::harness::{let_pass, try_wait_for};
use crate::phone::DOMAIN;

const DIFFERENCE_MAX: Duration = Duration::from_secs(2);
/// A message that takes less than T1 was not repeated.
const T1: Duration = Duration::from_millis(500);
/// Nobody measures the BYE of a lost call, which is repeated for 64 T1.
const REPEATED_FOR: Duration = Duration::from_secs(32);

/// The carrier's legs by their Call-IDs.
#[derive(Default)]
pub(super) struct Books(BTreeMap<String, Entry>);

#[derive(Debug)]
struct Entry {
    call: u32,
    /// The number in the carrier's network, and the other one, as the INVITE had them.
    numbers: [String; 2],
    answered_at: Option<Duration>,
    talked: Duration,
}

/// How books and feed compare.
#[derive(Default, Serialize)]
pub(super) struct Audit {
    pub(super) legs: usize,
    /// The legs whose durations are more than 2 s apart, for a reason or not.
    pub(super) apart: usize,
    pub(super) repeated: usize,
    #[serde(skip)]
    pub(super) problems: Vec<String>,
}

impl Books {
    pub(super) fn note(&mut self, now: Duration, leg: &Leg) {
        let call_id = String::from_utf8_lossy(&leg.dialog.call_id).into_owned();
        let entry = self.0.entry(call_id).or_insert_with(|| Entry {
            call: leg.number,
            numbers: [&leg.dialog.local, &leg.dialog.remote]
                .map(|it| number_in(&it.uri.to_string())),
            answered_at: None,
            talked: Duration::ZERO,
        });
        if leg.is_talking() {
            entry.talked = now - *entry.answered_at.get_or_insert(now);
        }
    }
}

fn number_in(address: &str) -> String {
    let uri = address.split_once("sip:").map_or(address, |(_, uri)| uri);
    uri.split('@').next().unwrap_or_default().into()
}

impl Audit {
    /// Lets the reader go on until the two agree, or until it has had time enough.
    pub(super) fn of(seen: &Seen, mut reader: Reader) -> Self {
        let mut audit = Self::default();
        try_wait_for(SOON, || {
            let_pass(T1);
            audit = Self::compare(seen, &reader.legs());
            audit.problems.is_empty().then_some(())
        });
        audit.repeated = reader.repeated;
        audit.problems.append(&mut reader.gaps);
        reader.stop();
        audit
    }

    fn compare(seen: &Seen, legs: &[&TrunkLeg]) -> Self {
        let mut audit = Self::default();
        let mut billed = BTreeMap::new();
        for leg in legs.iter().filter(|leg| leg.answered_ms.is_some()) {
            if !seen.books.0.contains_key(&leg.call_id) {
                audit.problems.push(format!("the carrier knows nothing of {leg:?}"));
            }
            if let Some(other) = billed.insert(&leg.call_id, *leg) {
                audit.problems.push(format!("one leg is billed twice: {other:?} and {leg:?}"));
            }
        }
        for (call_id, entry) in &seen.books.0 {
            match billed.get(call_id) {
                Some(leg) => audit.check(seen, entry, leg),
                None if entry.answered_at.is_some() => {
                    audit.problems.push(format!("the feed has no bill for {call_id}: {entry:?}"));
                }
                None => {}
            }
        }
        audit
    }

    fn check(&mut self, seen: &Seen, entry: &Entry, leg: &TrunkLeg) {
        let (_, sort) = seen.calls[entry.call as usize - 1];
        let [own, other] = &entry.numbers;
        let booked = match sort.direction {
            Direction::Incoming => (call_event::Direction::In, own, other, "operator".to_owned()),
            Direction::Outgoing | Direction::Emergency => {
                let payer = format!("sip:{}@{DOMAIN}", sort.phone.user());
                (call_event::Direction::Out, other, own, payer)
            }
        };
        if booked != (leg.direction, &leg.from, &leg.to, leg.payer.clone()) {
            self.problems.push(format!("the carrier has {booked:?}, and the feed {leg:?}"));
        }
        let billed = Duration::from_millis(leg.end.duration_ms.unwrap_or(0));
        let difference = billed.abs_diff(entry.talked);
        self.legs += 1;
        self.apart += usize::from(difference > DIFFERENCE_MAX);
        if difference > DIFFERENCE_MAX + delay_of(seen, entry.call) {
            self.problems.push(format!("the durations differ: {entry:?} and {leg:?}"));
        }
    }
}

/// By how much the answer and the BYE of a call were held up.
fn delay_of(seen: &Seen, call: u32) -> Duration {
    let incidents = seen.incidents.iter().filter(|incident| incident.number == call);
    let delays = incidents.map(|incident| match incident.harm {
        Harm::Waited(Phase::SettingUp, time) => time.saturating_sub(RINGS_FOR),
        Harm::Waited(Phase::Ending, time) => time,
        Harm::Lost(..) => REPEATED_FOR,
        Harm::Waited(..) | Harm::Silent(_) => Duration::ZERO,
    });
    delays.filter(|delay| *delay >= T1).sum()
}
