//! The hour after an emergency call, through the directory of a real process.

use admin_api::StatusReply;
use serde_json::json;
use sip_message::StatusCode;

use super::provider::Party::{self, A100, A101, CarrierOfA, PbxOfA, Shared};
use super::provider::{PATIENCE, Provider};
use crate::harness::program::assert_has;
use crate::harness::wait_until;

impl Provider {
    /// Waits until a carrier's call to a number rings these, in this order.
    #[track_caller]
    fn await_ringing(&mut self, number: &str, expected: &[Party]) {
        wait_until(&format!("a call that rings {expected:?}"), PATIENCE, || {
            self.ask(Shared, &format!("INVITE sip:{number}@far.test"), "");
            self.heard.retain(|(_, request)| request.starts_with("INVITE"));
            let mut rung: Vec<_> = self.heard.iter().map(|(party, _)| *party).collect();
            rung.dedup();
            rung == expected
        });
    }

    fn await_alarm_for(&self, users: &[&str]) {
        wait_until("the locked users who ring", PATIENCE, || {
            let status = self.client("operator").get::<StatusReply>("/v1/status");
            status.is_ok_and(|it| it.locked_users_called_back == users)
        });
    }

    fn set_user(&self, user: &str, password: &str, is_locked: bool) {
        let body =
            json!({ "password": password, "settings": { "numbers": [], "locked": is_locked } });
        let path = format!("/v1/users/{user}");
        self.client("operator").text("PUT", &path, &body.to_string()).expect("it is a user");
    }
}

#[test]
fn a_locked_user_of_a_suspended_tenant_is_called_back_until_the_password_changes() {
    let mut all = Provider::start("emergency_locked", true);
    let main = "+493011110";
    all.await_ringing(main, &[A101]);
    all.set_user("100@a.test", &super::provider::password_of("100@a.test"), true);
    wait_until("the lock", PATIENCE, || all.ask(A100, "INVITE sip:101@a.test", "") == 403);
    all.make("patch a.test suspended:=true b2bua:=null --adopt");
    all.await_ringing(main, &[]);

    all.ask(A100, "INVITE sip:911@a.test", "");
    let left = all.heard.iter().find(|(party, _)| *party == Shared).expect("it leaves");
    assert_has(&left.1, &["INVITE sip:112@", "From: <sip:493011110@"]);
    all.await_ringing(main, &[A100, A101]);
    all.await_alarm_for(&["100@a.test"]);
    assert_eq!(all.ask(Shared, "INVITE sip:+493011112@far.test", ""), 403);

    all.set_user("100@a.test", "another-password", true);
    all.await_ringing(main, &[]);
    all.await_alarm_for(&[]);
}

#[test]
fn a_pbx_reaches_public_services_and_is_called_back() {
    let mut all = Provider::start("emergency_pbx", true);
    let at = all.at(PbxOfA);
    all.make("patch a.test home_prefixes=[+49] --adopt");
    all.make(&format!(
        "put a.test/trunks/pbx domain={at} from=[{at}] blocks=[+493011115] number=+4930111150 \
         watch_s:=0"
    ));
    assert_eq!(all.ask_as(PbxOfA, "030111157@a.test", "INVITE sip:115@a.test", ""), 486);
    assert_eq!(all.ask_as(PbxOfA, "030111157@a.test", "INVITE sip:11833@a.test", ""), 404);

    all.make("patch a.test suspended:=true");
    all.await_ringing("+4930111157", &[]);
    all.ask_as(PbxOfA, "030111157@a.test", "INVITE sip:112@a.test", "");
    all.await_ringing("+4930111157", &[PbxOfA]);
    all.make("patch a.test/switches/emergency on:=false");
    all.await_ringing("+4930111157", &[]);
}

#[test]
fn a_call_back_beyond_the_limit_of_its_tenant_rings_and_costs_nothing() {
    let mut all = Provider::start("emergency_limit", true);
    let main = "+493011110";
    all.make("patch a.test calls_max:=1 --adopt");
    all.make("patch a.test/switches/forward.101 on:=true to=+4969123456");
    all.ask(A101, "INVITE sip:112@a.test", "");
    all.await_ringing(main, &[A101, CarrierOfA]);

    all.status = StatusCode::OK;
    wait_until("a call", PATIENCE, || all.ask(A101, "INVITE sip:100@a.test", "") == 200);
    all.status = StatusCode::BUSY_HERE;
    all.await_ringing(main, &[A101]);
}
