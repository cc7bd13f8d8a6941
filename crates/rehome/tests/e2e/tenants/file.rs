//! Changes of the file at a process that runs with objects.

use std::net::UdpSocket;

use serde_json::{Value, json};

use super::objects::with_sound;
use super::provider::Party::{A100, B100, Shared};
use super::provider::{PATIENCE, Provider};
use crate::harness::application::Seen;
use crate::harness::program::{assert_has, rehome};

impl Provider {
    #[track_caller]
    pub(super) fn apply_at_once(&self, text: &str) {
        self.stage.write("site.toml", text);
        let file = self.stage.path("site.toml").display().to_string();
        let told = rehome(&["apply", &file]).succeeded();
        assert!(!told.contains("Needs a restart"), "{told}");
    }
}

#[test]
fn voicemail_capture_and_an_application_change_without_a_restart() {
    let (mut all, _relay) = with_sound("tenants_live");
    all.make("patch b.test --adopt");
    let first = all.stage.read("site.toml");
    let collector = UdpSocket::bind("127.0.0.1:0").expect("it is loopback");
    collector.set_read_timeout(Some(PATIENCE)).expect("it is not zero");
    let capture = format!("[capture]\nto = '{}'\n", collector.local_addr().expect("it is bound"));
    let mut servers = Vec::new();
    for token in ["one", "two"] {
        let (seen, application) = Seen::start(&all.stage);
        all.apply_at_once(&format!("{first}{capture}{application}token = '{token}'\n"));
        assert_eq!(all.ask(B100, "INVITE tel:+4969123456", ""), 486);
        servers.push(seen);
    }
    let mut copy = [0; 4];
    collector.recv(&mut copy).expect("the call is captured");
    assert_eq!(&copy, b"HEP3");
    let told = |token| all.client(token).text("GET", "/v1/applications/watch/key", "");
    assert_has(&format!("{:?}", told("one")), &["401"]);
    let admitted = format!("{:?}", told("two"));
    assert!(admitted.contains("404") && !admitted.contains("no application"), "{admitted}");

    let operator = all.client("operator");
    all.apply_at_once(&first.replace("[voicemail]\n", ""));
    assert!(operator.get::<Value>("/v1/voicemail/100@a.test").is_err());
    all.apply_at_once(&first.replace("[voicemail]\n", "[voicemail]\nnumber = '777'\n"));
    operator.get::<Value>("/v1/voicemail/100@a.test").expect("voicemail is back");
    assert_eq!(all.ask(A100, "INVITE sip:777@a.test", ""), 200);
    assert!(servers.iter().all(|seen| seen.requests().len() == 1));
}

#[test]
fn of_a_route_and_the_removal_of_its_trunk_only_one_succeeds() {
    let all = Provider::start("tenants_race", true);
    let ask = |method, path: &str, body: &str| all.client("operator").text(method, path, body);
    let trunk = json!({ "settings": { "domain": all.at(Shared), "watch_s": 0 } }).to_string();
    let route = json!({ "user_prefix": "017", "next_hop": "spare" }).to_string();
    for _ in 0..5 {
        ask("PUT", "/v1/trunks/spare", &trunk).expect("the trunk is sound");
        let remover = all.client("operator");
        let removal = std::thread::spawn(move || remover.text("DELETE", "/v1/trunks/spare", ""));
        // The route comes when the removal has been checked and written, and is not in force yet.
        while !removal.is_finished() && all.stage.read("site.toml").contains("spare") {
            std::thread::yield_now();
        }
        let routed = ask("PUT", "/v1/tenants/-/routes/mobile", &route);
        removal.join().expect("it does not panic").expect("no route needed the trunk");
        assert_has(&format!("{routed:?}"), &["needs the trunk `spare`"]);
    }
    assert_has(&all.make("changes -"), &["-/trunks/spare"]);
}
