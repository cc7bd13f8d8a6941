//! Ids and ranks.

use call::events::Times;
use vocab::{CallKey, SiteId};

use super::*;

/// The record of a leg that was answered at once, and that ends so.
fn leg(why: EndReason, by: &str, lasted_ms: u64, start: u64) -> CallEvent {
    let subject = Subject {
        key: CallKey([7; 16]),
        salt: 1,
        conversation: 2,
        tenant: String::new(),
        is_drill: false,
        is_withheld: false,
    };
    let times = Times { answered_ms: Some(0), ..Times::default() };
    let end = End { leg: 3, why, reason: None, by: by.into(), times, bill: Some(Box::default()) };
    let list = vec![Event::Ended(Box::new(end))];
    let events = Events {
        subject,
        site: SiteId(1),
        at_ms: 1_000 + lasted_ms,
        age_ms: lasted_ms,
        earlier: 0,
        list,
    };
    read(&events, Epoch::of_start(SiteId(1), start)).pop().unwrap()
}

#[test]
fn an_estimate_gives_way_to_a_later_one_and_to_every_real_end() {
    let rising = [
        leg(EndReason::Lost, OUTAGE, 10, 9),
        leg(EndReason::Lost, OUTAGE, 50, 1),
        leg(EndReason::Expired, "rehome", 90, 1),
        leg(EndReason::Expired, "rehome", 95, 2),
        leg(EndReason::Ended, "operator", 80, 3),
        leg(EndReason::Bye, "caller", 70, 1),
        leg(EndReason::Bye, "caller", 60, 1),
    ];
    assert!(rising.is_sorted_by(|low, high| low.id == high.id && low.rank < high.rank));
}

#[test]
fn an_answer_after_a_takeover_outranks_a_cancel_at_the_old_site_but_not_its_real_end() {
    let rank = |why, answered_ms, rang_at_takeover, start| {
        let times = Times { answered_ms, ..Times::default() };
        let bill = Some(Box::new(Bill { rang_at_takeover, ..Bill::default() }));
        let end = End { leg: 3, why, reason: None, by: "rehome".into(), times, bill };
        rank_of_end(&end, Epoch::of_start(SiteId(1), start), 1_000)
    };
    let rising = [
        rank(EndReason::Lost, None, true, 2),
        rank(EndReason::Lost, Some(0), false, 2),
        rank(EndReason::Cancelled, None, false, 1),
        rank(EndReason::Bye, None, false, 1),
        rank(EndReason::Lost, Some(0), true, 2),
        rank(EndReason::Ended, Some(0), false, 1),
    ];
    assert!(rising.is_sorted_by(|low, high| low < high), "{rising:?}");
}

#[test]
fn a_trunk_leg_is_one_flat_object_that_reads_back() {
    let event = leg(EndReason::Lost, OUTAGE, 50, 1);
    let json = serde_json::to_value(&event).unwrap();
    let fields = ["type", "payer", "answered_ms", "ended_ms", "duration_ms", "estimated"];
    let expected = [r#""trunk_leg""#, r#""operator""#, "1000", "1050", "50", "true"];
    assert_eq!(fields.map(|name| json[name].to_string()), expected);
    assert_eq!(serde_json::from_value::<CallEvent>(json).unwrap(), event);
}
