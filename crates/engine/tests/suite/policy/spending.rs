//! Every cause of a trunk leg meets every bar and bound. Only an emergency call gets past one.

mod tenant;

use std::collections::BTreeSet;
use std::panic::{RefUnwindSafe, catch_unwind};
use std::time::Duration;

use call::NoticeKind;
use call::termination::{Order, Tally};
use engine::Input;
use tenant::{ALLOWED, BARRED, Cause, FOREIGN, Tenant, Terms, USER};
use tier_protocol::Command;

use super::office::{ANN, BEN, CARRIER, End, NUMBER_OF_BEN, text};

const PAID_BY_USER: [Cause; 7] = [
    Cause::Phone,
    Cause::Forward,
    Cause::Redirect,
    Cause::RedirectOfColleague,
    Cause::Transfer,
    Cause::ForwardInGroup,
    Cause::ApplicationOfUser,
];
const PAID_BY_OFFICE: [Cause; 9] = [
    Cause::Menu,
    Cause::Group,
    Cause::Queue,
    Cause::Number,
    Cause::ApplicationDials,
    Cause::ApplicationNamesTrunk,
    Cause::ApplicationRetargets,
    Cause::Program,
    Cause::Pbx,
];

/// Names all causes that fail, because a hole is seldom in one alone.
fn for_each_cause(test: impl Fn(Cause) + RefUnwindSafe) {
    let all = PAID_BY_USER.into_iter().chain(PAID_BY_OFFICE);
    let failed: Vec<Cause> = all.filter(|cause| catch_unwind(|| test(*cause)).is_err()).collect();
    assert!(failed.is_empty(), "{failed:?}");
}

fn terms(change: impl FnOnce(&mut Terms)) -> Terms {
    let mut terms = Terms::default();
    change(&mut terms);
    terms
}

/// Each bound with room for one leg, and whether it is the user's.
fn bounds() -> [(Terms, bool); 8] {
    [
        (terms(|it| it.user.bounds.calls_max = Some(1)), true),
        (terms(|it| it.user.bounds.calls_per_minute = Some(1)), true),
        (terms(|it| it.user.outside_minutes_per_day = Some(1)), true),
        (terms(|it| it.tenant.calls_max = Some(1)), false),
        (terms(|it| it.tenant.calls_per_minute = Some(1)), false),
        (terms(|it| it.tenant_minutes = Some(1)), false),
        (terms(|it| it.trunk.channels = Some(1)), false),
        (terms(|it| it.trunk.calls_per_s = Some(1)), false),
    ]
}

fn assert_emergency_passes(tenant: &mut Tenant) {
    tenant.number = "112";
    let invite = tenant.call(Cause::Phone).expect("an emergency call leaves");
    assert!(!tenant.ends_within(&invite, 61));
}

#[test]
fn every_leg_takes_the_room_of_its_payers_and_none_leaves_without_room() {
    for_each_cause(|cause| {
        for (terms, is_of_user) in bounds() {
            // Admission counts neither of these for that payer, so only the trunk leg can.
            let other = if is_of_user { Cause::Forward } else { Cause::Program };
            let is_bounded = !is_of_user || PAID_BY_USER.contains(&cause);
            for [first, second] in [[cause, other], [other, cause]] {
                let story = format!("{first:?}, then {second:?}, with {terms:?}");
                let mut tenant = Tenant::new(ALLOWED, &terms);
                assert!(tenant.call(first).is_some(), "{story}");
                assert_eq!(tenant.call(second).is_none(), is_bounded, "{story}");
                let is_reported = tenant.office.world.notices.contains(&NoticeKind::BoundReached);
                assert_eq!(is_reported, is_bounded, "{story}");
                if cause == Cause::Phone {
                    assert_emergency_passes(&mut tenant);
                }
            }
        }
    });
}

#[test]
fn every_leg_is_billed_once_to_its_payer_in_the_conversation_of_its_cause() {
    for_each_cause(|cause| {
        let mut tenant = Tenant::new(ALLOWED, &Terms::default());
        let invite = tenant.call(cause).unwrap();
        let office = &mut tenant.office;
        office.world.advance(Duration::from_secs(5));
        office.ask(&mut End::called(CARRIER, &invite), "BYE", "");
        let ends = office.world.events.iter().flat_map(|events| events.ends());
        let bills = ends.filter_map(|end| end.bill.as_deref());
        let (inbound, outbound): (Vec<_>, Vec<_>) = bills.partition(|bill| bill.is_inbound);
        assert!(inbound.len() <= 1, "a hairpin is no trunk: {inbound:?}");
        let [bill] = outbound[..] else { panic!("{outbound:?}") };
        assert_eq!(bill.payer, if PAID_BY_USER.contains(&cause) { USER } else { "a.test" });
        assert_eq!(bill.to, ALLOWED);
        assert!(bill.from.starts_with("+49"), "{bill:?}");
        assert_eq!(bill.call_id, text(&invite.headers, "Call-ID"));
        assert_eq!(office.conversations(), 1);
        if matches!(cause, Cause::Menu | Cause::Group | Cause::Queue | Cause::Number) {
            let [(cdr, _)] = &office.world.accounts[..] else { panic!("one CDR is written") };
            assert_eq!(cdr.payer, "a.test");
            assert!(String::from_utf8_lossy(&cdr.reached).contains(ALLOWED), "{cdr:?}");
        }
    });
}

#[test]
fn no_leg_passes_a_bar_a_lock_or_a_suspension() {
    for_each_cause(|cause| {
        for (number, terms, leaves) in [
            (BARRED, Terms::default(), false),
            (ALLOWED, terms(|it| it.tenant.calls_max = Some(0)), false),
            (ALLOWED, terms(|it| it.user.is_locked = true), PAID_BY_OFFICE.contains(&cause)),
        ] {
            let mut tenant = Tenant::new(number, &terms);
            assert_eq!(tenant.call(cause).is_some(), leaves, "{cause:?} to {number}, {terms:?}");
            assert_emergency_passes(&mut tenant);
        }
    });
}

#[test]
fn each_leg_asserts_an_own_number_and_ends_with_the_user_who_pays() {
    for_each_cause(|cause| {
        let mut tenant = Tenant::new(ALLOWED, &terms(|it| it.user.bounds.calls_max = Some(4)));
        let invite = tenant.call(cause).unwrap_or_else(|| panic!("{cause:?} makes no leg"));
        let own = if cause == Cause::RedirectOfColleague { NUMBER_OF_BEN } else { "+49301110" };
        assert!(text(&invite.headers, "P-Asserted-Identity").contains(own), "{cause:?}");
        assert!(!text(&invite.headers, "From").contains(FOREIGN), "{cause:?}");
        assert!(!text(&invite.headers, "Rehome-Payer").contains("ann"), "{cause:?}");
        let order = Order { user: Some(USER.into()), calls: true, ..Order::default() };
        tenant.office.world.input(2, Input::Told(Box::new(order.told(99, None))));
        let is_paid = PAID_BY_USER.contains(&cause);
        assert_eq!(tenant.ends_within(&invite, 1), is_paid, "{cause:?}");
        let (_, heard) = tenant.office.world.heard.pop().unwrap();
        assert_eq!(Tally::of(&heard).unwrap().calls, u64::from(is_paid), "{cause:?}");
    });
}

#[test]
fn minutes_end_a_running_call_and_come_back_with_a_higher_bound_or_after_a_day() {
    let with = |minutes| terms(|it| it.user.outside_minutes_per_day = Some(minutes));
    let mut tenant = Tenant::new(ALLOWED, &with(3));
    for (bound, pause_s, lasts_s) in [(3, 0, 180), (4, 80_000, 60), (4, 7_000, 180)] {
        tenant.set(&with(bound));
        tenant.office.world.advance(Duration::from_secs(pause_s));
        let invite = tenant.call(Cause::Phone).unwrap();
        assert!(!tenant.ends_within(&invite, lasts_s - 1));
        assert!(tenant.ends_within(&invite, 2));
        let (cdr, _) = tenant.office.world.accounts.last().unwrap();
        assert_eq!(cdr.ended_by, "outside_minutes_per_day");
        assert!(tenant.call(Cause::Phone).is_none());
        assert_eq!(tenant.office.response_at(ANN).reason, "No Outside Minutes Left");
    }
}

#[test]
fn a_user_without_any_minutes_is_not_told_that_they_are_used_up() {
    let mut tenant = Tenant::new(ALLOWED, &terms(|it| it.user.outside_minutes_per_day = Some(0)));
    assert!(tenant.call(Cause::Phone).is_none());
    assert_eq!(tenant.office.response_at(ANN).reason, "Outside Calls Not Allowed");
}

#[test]
fn a_leg_keeps_its_payer_and_its_bars_behind_a_service_and_a_full_trunk() {
    let mut terms = terms(|it| it.has_detour = true);
    terms.user.bounds.calls_per_minute = Some(1);
    for_each_cause(|cause| {
        assert!(Tenant::new(BARRED, &terms).call(cause).is_none(), "{cause:?}");
        let mut tenant = Tenant::new(ALLOWED, &terms);
        assert!(tenant.call(cause).is_some(), "{cause:?}");
        let is_paid = PAID_BY_USER.contains(&cause);
        assert_eq!(tenant.call(Cause::Forward).is_none(), is_paid, "{cause:?}");
    });
}

#[test]
fn a_trunk_takes_calls_again_in_the_next_second() {
    let mut tenant = Tenant::new(ALLOWED, &terms(|it| it.trunk.calls_per_s = Some(1)));
    for _ in 0..2 {
        assert!(tenant.call(Cause::Phone).is_some());
        assert!(tenant.call(Cause::Phone).is_none());
        assert_eq!(tenant.office.response_at(ANN).status.code(), 500);
        tenant.office.world.advance(Duration::from_secs(1));
    }
}

#[test]
fn a_partition_that_does_not_count_delays_a_leg_by_a_second() {
    let mut tenant = Tenant::new(ALLOWED, &terms(|it| it.trunk.channels = Some(1)));
    tenant.office.world.intercept = Some(Box::new(|command| match command {
        Command::Count { key, .. } => Some(crate::world::nothing_about(*key)),
        _ => None,
    }));
    assert!(tenant.call(Cause::Pbx).is_none());
    tenant.office.world.advance(Duration::from_secs(1));
    assert!(tenant.office.request_at(super::office::CARRIER).is_some());
}

#[test]
fn both_records_of_a_call_through_the_hairpin_are_saved_for_an_outage() {
    for (cause, expected) in [(Cause::Phone, 1), (Cause::Group, 2), (Cause::Transfer, 2)] {
        let mut tenant = Tenant::new(ALLOWED, &Terms::default());
        tenant.call(cause).expect("the call leaves");
        let saved = tenant.office.world.puts.iter().filter(|record| record.header.is_billed());
        let keys: BTreeSet<_> = saved.map(|record| record.header.key).collect();
        assert_eq!(keys.len(), expected, "{cause:?}");
    }
}

#[test]
fn a_redirect_to_an_emergency_number_is_barred_and_does_not_reach_the_colleague_who_calls() {
    let mut tenant = Tenant::new("112", &Terms::default());
    assert!(tenant.call(Cause::RedirectOfColleague).is_none());
    assert_eq!(tenant.office.response_at(BEN).status.code(), 403);
}
