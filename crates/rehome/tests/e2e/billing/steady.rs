//! One of two applications on a call keeps it from crossing, and then lets it go.

use std::time::{Duration, Instant};

use admin_api::{CallStory, ToldReply};
use serde_json::json;

use super::service::Billing;
use super::*;
use crate::harness::process::Node;
use crate::harness::program::rehome;
use crate::harness::two_sites::TwoSites;
use crate::harness::{try_wait_for, within_ms};

#[test]
fn a_call_crosses_when_all_its_applications_say_that_it_is_steady() {
    let mut stage = Stage::new("billing_steady");
    stage.is_steady = true;
    let [callee_at, caller_at, billing_at] = stage.addresses();
    Billing::default().open(billing_at);
    stage.run_as("", &example::program());
    let more = format!(
        "[applications]\norder = ['prepaid', 'consent']\n[application.prepaid]\nwithin_ms = 30000\n\
         [service.billing]\nurl = 'http://{billing_at}/'\n"
    );
    stage.configure("site", more);
    let sites = TwoSites::start_behind(&stage, callee_at, VERY_PATIENT);
    let _callee = Sipp::callee(&stage, "uas_patient", callee_at, 1);
    let load = Load { calls: 1, per_second: 10, hold: 3 * SOON };
    let caller = Sipp::caller(&stage, "uac_hold_logged", caller_at, sites.edge, &load);
    let (_, key) = wait_for("the answer", SOON, || caller.keys().pop_first());
    let story = |site: &Node| site.admin().get::<CallStory>(&format!("/v1/calls/{key}")).ok();
    let (home, backup) = (&sites.one, &sites.two);

    let copy = try_wait_for(Duration::from_secs(3), || story(backup));
    assert!(copy.is_none(), "it crossed: {copy:?}");
    let said = rehome(&["calls", &key, "--admin", &home.admin().address.to_string()]).out;
    println!("{said}");
    assert!(said.contains("application prepaid: steady"));
    let (_, rest) = said.split_once("application consent: busy, call ").expect("it is named");
    let (call, _) = rest.split_once(',').expect("the id of the call");

    let began = Instant::now();
    let path = format!("/v1/applications/consent/{call}");
    home.admin().post::<ToldReply>(&path, &json!({ "consent": true })).expect("it is taken");
    assert!(wait_for("the copy", SOON, || story(backup)).call.dormant);
    let ms = began.elapsed().as_secs_f64() * 1e3;
    stage.say(&format!("kept back for 3 s; crossed {ms:.0} ms after the application agreed"));
    assert!(ms < within_ms(1_000.0));
}
