//! The billing service misbehaves, or the engine or site that asked it dies before the reply comes.

use std::net::SocketAddr;

use super::service::Billing;
use super::{SOON, VERY_PATIENT, callers, chain, wait_hung_up};
use crate::harness::process::Node;
use crate::harness::sipp::Sipp;
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::{config, example, sized, wait_for, wait_until};

/// Runs the chain in the processes whose names begin with `names`. Gives the addresses of the
/// callee and of the billing service.
fn install(stage: &mut Stage, names: &'static str, early: bool) -> [SocketAddr; 2] {
    let [callee, billing] = stage.addresses();
    let service = format!("[service.billing]\nurl = 'http://{billing}/'\n");
    stage.keep_messages();
    stage.run_as("", &example::program());
    stage.configure(names, chain(&[callee], 60_000, early) + &service);
    [callee, billing]
}

/// Starts the balancer anew with [`VERY_PATIENT`].
fn make_patient(stage: &Stage, balancer: &mut Node) {
    let text = stage.read("balancer.toml");
    stage.write("balancer.toml", &config::with_balancer_keys(&text, VERY_PATIENT));
    balancer.kill();
    balancer.start_again();
    balancer.wait_engines_up(SOON);
}

/// Questions with this outcome, at all of these engines.
fn counted(engines: &mut [Node], outcome: &str) -> u64 {
    engines.iter_mut().map(|engine| engine.wait_serving().ports[0].questions[outcome]).sum()
}

fn wait_counted(engines: &mut [Node], outcome: &str, count: u64) {
    let what = format!("{count} questions that are counted as `{outcome}`");
    wait_until(&what, SOON, || counted(engines, outcome) >= count);
}

#[track_caller]
fn all_end_well(mut end: Sipp, calls: u32) {
    assert_eq!(end.finish(SOON).successful, u64::from(calls));
}

#[test]
fn credit_moves_once_when_billing_is_away_slow_double_or_late_and_when_the_engine_dies() {
    let mut stage = Stage::new("billing_faults");
    let [callee_at, billing_at] = install(&mut stage, "e", false);
    let [nobody, tier, edge] = stage.addresses();
    let (_state, mut engines, mut balancer) =
        crate::engine_killed::start(&stage, nobody, tier, edge);
    make_patient(&stage, &mut balancer);
    let (billing, calls) = (Billing::default(), sized(5, 51));
    let callee = Sipp::callee(&stage, "uas_patient", callee_at, 4 * calls);
    let place = |name| callers(&stage, name, "uac_hold_logged", edge, calls);

    let away = place("away");
    wait_counted(&mut engines, "silent", (3 * calls).into());
    billing.open(billing_at);
    all_end_well(away, calls);
    billing.assert_settled(calls, 0);

    // It is so slow that the other engine asks, too. Then it answers both.
    let repeated = ["reserve", "charge"].map(|question| billing.repeated(question));
    billing.hold(&["reserve", "charge"]);
    let slow = place("slow");
    for (index, (question, next)) in
        [("reserve", &["charge"][..]), ("charge", &[])].into_iter().enumerate()
    {
        billing.wait_booked(question, 2 * calls);
        wait_until("a question from both engines", SOON, || {
            billing.repeated(question) > repeated[index]
        });
        billing.hold(next);
    }
    all_end_well(slow, calls);
    wait_counted(&mut engines, "replied", (4 * calls + 2).into());
    billing.assert_settled(2 * calls, 0);

    // It answers after the callers have given up. Nobody is called for them.
    billing.hold(&["reserve"]);
    all_end_well(callers(&stage, "late", "uac_impatient", edge, calls), calls);
    billing.wait_booked("reserve", 3 * calls);
    billing.hold(&[]);
    billing.assert_settled(2 * calls, calls);

    // The only engine dies, so that no answer reaches the process that asked.
    engines[1].kill();
    billing.hold(&["charge"]);
    all_end_well(place("charging"), calls);
    billing.wait_booked("charge", 3 * calls);
    billing.hold(&["reserve", "charge"]);
    let reserving = place("reserving");
    billing.wait_booked("reserve", 5 * calls);
    engines[0].kill();
    billing.hold(&[]);
    engines[0].start_again();
    all_end_well(reserving, calls);
    wait_counted(&mut engines[..1], "replied", (3 * calls).into());
    wait_hung_up(&callee, 4 * calls);
    billing.assert_settled(4 * calls, calls);
    let [reserve, charge] = ["reserve", "charge"].map(|question| billing.repeated(question));
    stage.say(&format!(
        "{} calls were each reserved and settled once; {reserve} reservations and {charge} charges \
         came again under their keys",
        5 * calls
    ));
}

#[test]
fn credit_moves_once_when_the_site_dies_and_callers_repeat_their_invites() {
    site_dies_while_billing_thinks(Stage::new("billing_site"), "uac_repeating", false);
}

#[test]
fn credit_moves_once_when_the_site_dies_and_waiting_callers_have_crossed() {
    site_dies_while_billing_thinks(Stage::new("billing_site_early"), "uac_hold_logged", true);
}

/// Waits until each call that is at risk now has crossed. Each repetition of a question changes its
/// call, so they need not all be safe at one moment.
pub(crate) fn wait_crossed(sites: &mut TwoSites) {
    let marked =
        || sites.one.admin().get::<admin_api::CallsReply>("/v1/calls?marked=true&limit=200").ok();
    let mut waiting = wait_for("the calls at risk", SOON, marked).calls;
    wait_for("the open questions to cross", SOON, || {
        let still = marked()?.calls;
        waiting.retain(|call| still.iter().any(|other| other.key == call.key));
        waiting.is_empty().then_some(())
    });
    sites.two.wait_until("has applied them", SOON, |status| status.inbox_batches == 0);
}

/// Half of the calls wait for their charges, and half for their reservations.
fn site_dies_while_billing_thinks(mut stage: Stage, scenario: &str, early: bool) {
    let [callee_at, billing_at] = install(&mut stage, "site", early);
    let (billing, calls) = (Billing::default(), sized(5, 50));
    billing.open(billing_at);
    let mut sites = TwoSites::start_behind(&stage, stage.address(), VERY_PATIENT);
    let callee = Sipp::callee(&stage, "uas_patient", callee_at, 2 * calls);

    billing.hold(&["charge"]);
    all_end_well(callers(&stage, "charging", "uac_hold_logged", sites.edge, calls), calls);
    billing.wait_booked("charge", calls);
    wait_hung_up(&callee, calls);
    wait_crossed(&mut sites);
    billing.hold(&["reserve", "charge"]);
    let reserving = callers(&stage, "reserving", scenario, sites.edge, calls);
    billing.wait_booked("reserve", 2 * calls);
    if early {
        wait_crossed(&mut sites);
    }
    sites.one.kill();
    billing.hold(&[]);
    sites.balancer.admin().route(1, 2, &[(1, 0), (2, 1)]);

    all_end_well(reserving, calls);
    wait_counted(std::slice::from_mut(&mut sites.two), "replied", (3 * calls).into());
    wait_hung_up(&callee, 2 * calls);
    billing.assert_settled(2 * calls, 0);
    let [reserve, charge] = ["reserve", "charge"].map(|question| billing.repeated(question));
    stage.say(&format!(
        "{} calls were each reserved and charged once; site 2 repeated {reserve} reservations and \
         {charge} charges under their keys",
        2 * calls
    ));
}
