//! No generated office passes `rehome check` and loses a user's emergency call. There is one office
//! for each region of the world, and its user dials each emergency number in virtual time.

mod call_back;
mod drawn;
mod namesakes;
mod stage;

use node_config::sections::emergency::routes::{Route, Routes};
use telephone::Plan;

use drawn::{Drawn, LOCATED};
use stage::{Rung, Stage};

const DRAWS_MAX: u64 = 20;

fn regions() -> Vec<&'static str> {
    let pairs = ('A'..='Z').flat_map(|one| ('A'..='Z').map(move |two| format!("{one}{two}")));
    pairs.filter_map(|name| Plan::of(&name)?.country().filter(|it| *it == name)).collect()
}

fn emergency_numbers(country: &str) -> Vec<&'static str> {
    let further = telephone::further_emergency_numbers(country);
    telephone::emergency_numbers(country).chain(further).chain(["112", "911"]).collect()
}

/// Dials each number, and leaves the calls up, so that the later ones are beyond the bounds.
fn dial_all(stage: &mut Stage, drawn: &Drawn, country: &str, routes: &[&Route]) {
    stage.dial("+4930123456");
    let mut calls = Vec::new();
    for number in emergency_numbers(country) {
        let route = routes.iter().find(|it| it.numbers.iter().any(|it| it == number)).unwrap();
        let call = stage.dial(number);
        let context = format!("{number}: {call:?} {route:?}\n{drawn}");
        let works = |trunk: &&String| *trunk == "second" || drawn.first_answers == Some(200);
        let Some(trunk) = route.via.iter().find(works) else {
            assert!(!call.is_connected, "check has missed a trunk for {context}");
            continue;
        };
        assert!(call.is_connected, "{context}");
        let national = telephone::national_emergency_number(country, number).unwrap_or(number);
        assert_eq!(call.reached, Some((trunk.clone(), national.to_owned())), "{context}");
        let mut answered = stage.rung();
        answered.retain(|rung| !matches!(rung, Rung::Carrier { has_answered: false, .. }));
        assert_eq!(answered.len(), 1, "{answered:?} for {context}");
        assert_eq!(call.has_met_application, !route.applications.is_empty(), "{context}");
        assert!(call.log.contains(&format!("calls sip:{number}@{}", drawn.domain)), "{context}");
        assert_eq!(call.notice.is_some(), drawn.notifies, "{context}");
        if drawn.is_located {
            assert!(call.shown.iter().all(|it| it.ends_with(&LOCATED[3..])), "{context}");
            assert!(call.notice.iter().all(|it| it["location"] == "here"), "{context}");
        }
        calls.push(call.id);
    }
    if !drawn.has_minutes() {
        return;
    }
    let ended = stage.ended_within_minutes();
    assert!(calls.iter().all(|id| !ended.contains(id)), "{ended:?} were ended\n{drawn}");
}

/// Draws offices until one passes the check, and dials there. Returns how many were refused.
fn try_region(first_seed: u64, country: &str) -> u64 {
    for refused in 0..DRAWS_MAX {
        let mut drawn = Drawn::new(first_seed + refused, country);
        namesakes::add(&mut drawn, first_seed, "112");
        let Some(catalog) = drawn.checked() else { continue };
        let routes = Routes::of(&catalog);
        if routes.fail() {
            continue;
        }
        let own: Vec<_> = routes.0.iter().filter(|it| it.domain == drawn.domain).collect();
        assert!(own.iter().all(|route| !route.via.is_empty()), "{own:?}\n{drawn}");
        dial_all(&mut Stage::new(&catalog, &drawn), &drawn, country, &own);
        return refused;
    }
    panic!("no office of {country} passes the check");
}

#[test]
fn no_office_passes_the_check_and_loses_an_emergency_call() {
    let regions = regions();
    assert_eq!(regions.len(), 245);
    let mut refused = 0;
    let mut failed = Vec::new();
    for (place, country) in (0..).zip(regions) {
        match std::panic::catch_unwind(|| try_region(place * DRAWS_MAX, country)) {
            Ok(count) => refused += count,
            Err(_) => failed.push(country),
        }
    }
    assert!(failed.is_empty(), "{failed:?}");
    assert!(refused > 20, "only {refused} offices had a fault for the check to find");
}
