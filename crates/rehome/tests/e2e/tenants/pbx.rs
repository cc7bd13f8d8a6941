//! The PBX of a customer gets the calls to its block, and shows no other numbers.

use serde_json::{Value, json};
use sip_message::StatusCode;

use super::provider::Party::{self, A100, A101, CarrierOfA, PbxOfA, Shared};
use super::provider::{PATIENCE, Provider, header};
use crate::harness::program::{assert_has, rehome};
use crate::harness::stage::Stage;
use crate::harness::wait_for;

const KEYS: &str = "blocks=[+493011115] number=+4930111150";
const OUT: &str = "INVITE sip:089123456@a.test";

impl Provider {
    /// The INVITE that has reached a party, which says that it is busy.
    #[track_caller]
    fn passed(&mut self, [who, to]: [Party; 2], from: &str, line: &str, more: &str) -> String {
        assert_eq!(self.ask_as(who, from, line, more), 486, "{line} from {from}");
        let heard = self.heard.iter().rfind(|(party, _)| *party == to);
        heard.expect("the call arrives").1.clone()
    }
}

fn gets_its_calls(all: &mut Provider, pbx: Party) {
    let line = "INVITE sip:4930111157@far.test";
    let invite = all.passed([Shared, pbx], "4969555555@far.test", line, "");
    assert_has(&invite, &["INVITE sip:+4930111157@", "From: <sip:+4969555555@"]);
    let more = "Privacy: id\r\nP-Preferred-Identity: <tel:+4969555555>\r\n";
    let invite = all.passed([Shared, pbx], "4969555555@far.test", line, more);
    assert!(!invite.contains("69555555"), "{invite}");

    all.make("put a.test/numbers/600 to=+4930111158");
    all.make("put a.test/users/601 forward=[030111158]");
    for dialled in ["030111158", "600", "601"] {
        let line = format!("INVITE sip:{dialled}@a.test");
        let invite = all.passed([A100, pbx], "100@a.test", &line, "Rehome-Dialled: 1\r\n");
        assert_has(&invite, &["INVITE sip:+4930111158@"]);
    }
    all.status = StatusCode::NOT_FOUND;
    assert_eq!(all.ask(Shared, line, ""), 404);
    all.status = StatusCode::BUSY_HERE;
}

fn shows_only_its_numbers(all: &mut Provider, pbx: Party, main: &str) {
    let own_diversion = "Diversion: <sip:030111152@pbx.test>\r\n";
    for (from, more, shown, asserted) in [
        ("030111151", "", "4930111151", "4930111151"),
        ("4930111151", "", "4930111151", "4930111151"),
        ("17", "P-Preferred-Identity: <tel:+4930111153>\r\n", "4930111153", "4930111153"),
        ("+494022221", "", main, main),
        ("100", "P-Asserted-Identity: <sip:100@b.test>\r\n", main, main),
        ("+4969555555", "Diversion: <sip:+494022221@a.test>\r\n", main, main),
        ("+4969555555", own_diversion, "4969555555", "4930111152"),
        ("030111151", "Privacy: id\r\n", "anonymous", "4930111151"),
    ] {
        let invite = all.passed([pbx, Shared], &format!("{from}@a.test"), OUT, more);
        assert_has(header(&invite, "From"), &[&format!("sip:{shown}@")]);
        assert_has(header(&invite, "P-Asserted-Identity"), &[&format!("sip:{asserted}@")]);
        assert!(!invite.contains("402222"), "{invite}");
    }
    for (from, shown) in [("+494022221@a.test", main), ("030111151@a.test", "4930111151")] {
        let invite = all.passed([pbx, CarrierOfA], from, "INVITE sip:112@a.test", own_diversion);
        assert_has(header(&invite, "From"), &[&format!("sip:{shown}@")]);
    }
    let paid = wait_for("the CDRs", PATIENCE, || {
        let page: Value = all.client("operator").get("/v1/cdrs?tenant=a.test").ok()?;
        let mut cdrs = page["cdrs"].as_array()?.clone();
        cdrs.retain(|cdr| cdr["dialled"].to_string().contains("89123456"));
        (cdrs.len() == 8).then_some(cdrs)
    });
    assert!(paid.iter().all(|cdr| cdr["payer"].to_string().ends_with("@a.test\"")), "{paid:?}");
}

fn start(stage: Stage, more: &str) -> Provider {
    let all = Provider::start_on(stage, true, more);
    all.make("patch a.test calls_max:=null --adopt");
    all
}

#[test]
fn a_pbx_with_an_address_has_its_block_alone() {
    let mut all = start(Stage::new("pbx_address"), "");
    let at = all.at(PbxOfA);
    all.make(&format!("put a.test/trunks/pbx {KEYS} domain={at} from=[{at}] watch_s:=0"));
    gets_its_calls(&mut all, PbxOfA);
    shows_only_its_numbers(&mut all, PbxOfA, "4930111150");
    let route = format!("Route: <sip:{};lr>, <sip:{};lr>\r\n", all.edge, all.at(Party::CarrierOfB));
    all.passed([PbxOfA, Shared], "030111151@a.test", OUT, &route);

    let operator = all.client("operator");
    let second = |block| json!({ "blocks": [block], "number": block, "registers_as": "101" });
    for (path, body, told) in [
        ("tenants/a.test/trunks/two", second("+4930111155"), "overlaps"),
        ("tenants/a.test/trunks/two", second("+494022225"), "no number of this tenant"),
        ("tenants/a.test/trunks/two", second("+493011111"), "belongs to 100@a.test"),
        ("tenants/a.test/numbers/+4930111155", json!({ "to": "100" }), "both this PBX"),
        ("tenants/a.test/users/102", json!({ "numbers": ["+4930111155"] }), "PBX `pbx`"),
        ("users/101@a.test", json!({ "settings": { "numbers": ["+4930111155"] } }), "PBX `pbx`"),
    ] {
        let refusal = operator.text("PUT", &format!("/v1/{path}"), &body.to_string());
        assert_has(&refusal.expect_err(path).to_string(), &[told]);
    }
    let admin = all.admin().to_string();
    let list = ["cdrs", "--csv", "--token", "operator", "--admin", &admin, "--hide-withheld"];
    assert!(!rehome(&list[..6]).succeeded().contains("anonymous"));
    assert_has(&rehome(&list).succeeded(), &["anonymous"]);
}

#[test]
fn a_pbx_that_registers_is_called_by_the_dialled_number() {
    let trunk = "[[trunk]]\nname = 'pbx'\ntenant = 'a.test'\nregisters_as = '101'\n\
                 blocks = ['030 11115']\nnumber = '030 11115-0'\n";
    let mut all = start(Stage::new("pbx_registered"), trunk);
    gets_its_calls(&mut all, A101);
    shows_only_its_numbers(&mut all, A101, "4930111150");
    assert_eq!(all.ask(A101, "REGISTER sip:101@a.test", "Expires: 0\r\n"), 200);
    assert_eq!(all.ask(Shared, "INVITE tel:+4930111157", ""), 480);
}

#[test]
fn a_checked_peer_shows_only_the_numbers_of_its_tenant() {
    let peer = "[[peer]]\nname = 'pbx'\ntenant = 'a.test'\naddress = '127.0.44.8'\n\
                dial = ['+49']\ncheck_caller = true\n";
    shows_only_its_numbers(&mut start(Stage::new("pbx_peer"), peer), PbxOfA, "493011110");
}
