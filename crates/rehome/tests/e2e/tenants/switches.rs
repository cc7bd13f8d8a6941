//! Switches by feature code, BLF key and API, with their lamps and with what `explain` foretells.

mod spoken;

use node_stores::directory::Store;
use serde_json::{Value, json};

use super::provider::Party::{self, A100, B100, B101, CarrierOfB};
use super::provider::{PATIENCE, Provider, header};
use super::{Probes, breach_by};
use crate::harness::program::{assert_has, rehome};
use crate::harness::stage::Stage;
use crate::harness::wait_until;

fn with_codes(name: &'static str) -> Provider {
    let all = Provider::start_on(Stage::new(name), true, "[feature_codes]\n");
    all.make("patch b.test calls_max:=null home_prefixes=[+49] --adopt");
    all
}

impl Provider {
    /// The status of a call, with its reason.
    fn dial_code(&mut self, who: Party, keys: &str) -> String {
        self.ask(who, &format!("INVITE sip:{keys}@b.test"), "");
        self.answer.lines().next().expect("it is a response")[8..].to_owned()
    }

    /// Who is rung when `who` dials a number.
    fn rung_for(&mut self, who: Party, number: &str) -> Vec<Party> {
        self.dial_code(who, number);
        self.heard.retain(|(_, request)| request.starts_with("INVITE"));
        let mut rung: Vec<_> = self.heard.iter().map(|(party, _)| *party).collect();
        rung.dedup();
        rung
    }

    fn watch_key(&mut self, keys: &str) {
        let line = format!("SUBSCRIBE sip:{keys}@b.test");
        assert_eq!(self.ask(B101, &line, "Event: dialog\r\n"), 200);
        self.await_light("terminated");
    }

    fn await_light(&mut self, state: &str) {
        wait_until(state, PATIENCE, || {
            self.listen();
            self.heard.iter().any(|(_, request)| request.contains(&format!(">{state}<")))
        });
        self.heard.clear();
    }

    fn switch(&self, name: &str) -> Value {
        let object = self.client("b").get::<Value>(&format!("/v1/tenants/b.test/switches/{name}"));
        object.unwrap_or_default()["fields"].take()
    }
}

#[test]
fn night_mode_follows_its_key_and_the_api_and_outlasts_an_emergency_call() {
    let mut all = with_codes("switches_night");
    let schedule = "put b.test/schedules/day number=600 open=user:101 closed=+4969123456 \
                    closed_by=night";
    assert_has(&all.objects("b", schedule).err, &["the switch `night` is needed"]);
    all.objects("b", "put b.test/switches/night number=*28 users=[100]").succeeded();
    all.objects("b", schedule).succeeded();
    all.watch_key("*28");
    assert_eq!(all.dial_code(B101, "*28"), "403 Not Your Switch");
    assert_eq!(all.rung_for(B100, "600"), [B101]);
    assert_has(&all.explain("*28"), &["toggles the switch night"]);
    assert_eq!(all.dial_code(B100, "*28"), "200 Switched On");
    all.await_light("confirmed");
    assert_eq!(all.rung_for(B100, "600"), [CarrierOfB]);
    assert_has(&all.explain("600"), &["the switch night, which is on", "sent to sip:4969123456@"]);
    assert_has(&all.make("changes b.test/switches/night"), &["by the phone of 100@b.test"]);

    assert_has(&all.explain("112"), &["sent to sip:112@"]);
    all.dial_code(B101, "112");
    wait_until("the hour for a call-back", PATIENCE, || all.switch("emergency")["on"] == true);
    assert_eq!(all.rung_for(B100, "600"), [CarrierOfB]);
    all.make("patch b.test/switches/emergency until_ms:=1");
    wait_until("the end of that hour", PATIENCE, || all.switch("emergency")["on"] == false);

    all.objects("b", "patch b.test/switches/night on:=false").succeeded();
    all.await_light("terminated");
    assert_eq!(all.rung_for(B100, "600"), [B101]);
}

#[test]
fn a_user_forwards_all_calls_within_the_own_rights() {
    let mut all = with_codes("switches_forward");
    all.watch_key("*72*101");
    for keys in ["*72", "*720044123456789", "*72112", "*72101", "*72199", "*72*100"] {
        assert_has(&all.dial_code(B101, keys), &["403"]);
    }
    let referred = "Referred-By: <sip:100@b.test>\r\n";
    assert_ne!(all.ask(B101, "INVITE sip:*72069123456@b.test", referred), 200);
    assert_eq!(all.dial_code(B101, "*72069123456"), "200 Switched On");
    all.await_light("confirmed");
    assert_eq!(all.rung_for(B100, "101"), [CarrierOfB]);
    assert_has(header(&all.heard[0].1, "Diversion"), &["reason=unconditional"]);
    let told = all.explain("101");
    assert!(told.contains("switch forward.101") && !told.contains("It rings"), "{told}");
    assert_eq!(all.dial_code(B101, "*73"), "200 Switched Off");
    assert_eq!(all.rung_for(B100, "101"), [B101]);
    assert_eq!(all.dial_code(B101, "*72*101"), "200 Switched On");
    assert_eq!(all.switch("forward.101")["to"], "069123456");
    for path in ["/v1/users", "/v1/users/101"] {
        let shown = all.client("b").text("GET", path, "").expect("the user is its own");
        assert_has(&shown, &[r#""forward_all":"069123456""#]);
    }
    let file = all.stage.path("site.toml").display().to_string();
    let listed = rehome(&["users", "list", "--config", &file]).succeeded();
    assert_has(&listed, &["forward_all", "069123456"]);
    let unlocked = rehome(&["users", "unlock", "101@b.test", "--no-wait", "--config", &file]);
    assert_has(&unlocked.succeeded(), &["069123456", "b.test/switches/forward.101 on:=false"]);

    let abroad = "patch b.test/switches/forward.101 to=+44123456789";
    assert_has(&all.objects("b", abroad).err, &["this user may not dial it"]);
    // Each call checks the rights again.
    let allow = |dial: &str| {
        rehome(&["users", "set", "101@b.test", dial, "--config", &file]).succeeded();
    };
    allow("dial=+44");
    all.objects("b", abroad).succeeded();
    allow("dial=");
    assert_eq!(all.dial_code(B100, "101"), "403 Forwarding Not Allowed");
    // Whoever gets the calls can still put one through.
    assert_eq!(all.dial_code(B101, "*72100"), "200 Switched On");
    assert_eq!(all.rung_for(B100, "101"), [B101]);
    assert_eq!(all.rung_for(CarrierOfB, "494022220"), [B100]);

    all.client("b").text("DELETE", "/v1/users/101", "").expect("the user is its own");
    wait_until("the removal of the switch", PATIENCE, || all.switch("forward.101").is_null());
}

#[test]
fn a_user_who_is_not_to_be_disturbed_counts_as_busy() {
    let mut all = with_codes("switches_dnd");
    all.watch_key("*76*101");
    assert_eq!(all.dial_code(B101, "*76"), "200 Switched On");
    all.await_light("confirmed");
    assert!(all.rung_for(B100, "101").is_empty());
    assert_has(&all.answer, &["486 Busy Here"]);
    assert_has(&all.explain("101"), &["switch dnd.101", "refused: 486"]);
    let forward = r#"{"settings": {"forward": ["+4969123456"]}}"#;
    all.client("b").text("PUT", "/v1/users/101", forward).expect("the user is its own");
    wait_until("the forward", PATIENCE, || all.rung_for(B100, "101") == [CarrierOfB]);
    assert_eq!(all.dial_code(B101, "*76*101"), "200 Switched Off");
    assert_eq!(all.rung_for(B100, "101"), [B101, CarrierOfB]);
}

#[test]
fn the_switch_of_a_user_can_be_patched_before_it_was_ever_set() {
    let mut all = with_codes("switches_unset");
    all.objects("b", "delete b.test/switches/dnd.101").succeeded();
    all.objects("b", "patch b.test/switches/dnd.101 on=true").succeeded();
    assert_eq!(all.dial_code(B100, "101"), "486 Busy Here");
    assert_has(&all.objects("b", "patch b.test/switches/dnd.199 on=true").err, &["no user"]);
    assert_has(&all.objects("b", "patch b.test/switches/night on=true").err, &["404"]);
}

#[test]
fn a_switch_names_its_users_as_a_group_does() {
    let mut all = with_codes("switches_users");
    all.make("put b.test/switches/night number=*28 users=[user:100]");
    assert_eq!(all.dial_code(B101, "*28"), "403 Not Your Switch");
    assert_eq!(all.dial_code(B100, "*28"), "200 Switched On");
}

#[test]
fn a_group_leaves_out_a_member_who_pauses() {
    let mut all = with_codes("switches_pause");
    all.make("put b.test/groups/named number=601 members=[100]");
    all.make("put b.test/groups/numbered number=602 members=[+494022221]");
    for (answer, rung) in [("200 Switched On", &[][..]), ("200 Switched Off", &[B100])] {
        assert_eq!(all.dial_code(B100, "*46*+494022221"), answer);
        assert_eq!(all.rung_for(B101, "601"), rung);
        assert_eq!(all.rung_for(B101, "602"), rung);
        assert_eq!(all.rung_for(B101, "100"), [B100]);
    }
}

#[test]
fn no_tenant_sets_or_sees_a_switch_of_the_other() {
    let mut all = with_codes("switches_apart");
    for (line, told) in [
        ("a.test/switches/night on:=true", "403"),
        ("b.test/switches/pause.100~a.test on:=true", "no user of this office"),
        ("b.test/switches/forward.100 on:=true to=trunk:a/1", "ask the operator"),
        ("b.test/switches/forward.100 on:=true", "needs a destination"),
        ("b.test/switches/forward.101 on:=true to=100@a.test", "this user may not dial it"),
        ("b.test/switches/paws.100", "pause.USER"),
        ("b.test/switches/night number=112", "no feature code"),
        ("b.test/switches/night number=*721", "another feature code"),
    ] {
        assert_has(&all.objects("b", &format!("put {line}")).err, &[told]);
    }
    // Release 0.5 has stored such a forward.
    let forward = json!({ "fields": { "on": true, "to": "100@a.test" } }).to_string();
    let store = Store::open(&all.stage.path("data/office")).expect("the server has made it");
    let key = "office/b.test/0/switch/forward.101";
    store.write(vec![(key.into(), Some(forward))]).expect("the folder is writable");
    wait_until("the forward", PATIENCE, || all.switch("forward.101")["to"] == "100@a.test");
    all.objects("b", "put b.test/switches/night number=*28").succeeded();
    all.objects("a", "put a.test/switches/night number=*28").succeeded();
    assert_eq!(all.ask(A100, "INVITE sip:*28@a.test", ""), 200);
    wait_until("the end of that call", PATIENCE, || {
        all.listen();
        all.heard.iter().any(|(_, request)| request.starts_with("BYE"))
    });
    let before = all.make("list a.test/switches --json");
    let users = "*28 *28 *45 *46*100 *72100%40a.test *72+493011111 *77500";
    let probes = Probes { users, hosts: "b.test b.test", rounds: 1_000, ..Probes::default() };
    assert_eq!(breach_by(&mut all, &probes), None);
    assert_eq!(all.make("list a.test/switches --json"), before);
    assert_has(&all.make("changes b.test"), &["by the phone of 100@b.test"]);
}
