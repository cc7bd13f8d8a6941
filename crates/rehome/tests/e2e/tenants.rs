//! Two tenants with equal extensions: each has a working office, and no way into the other's.

mod customer;
mod destinations;
mod divided;
mod emergency;
mod feed;
mod file;
mod holdings;
mod nouns;
mod objects;
mod pbx;
mod provider;
mod switches;
mod undo;
mod users;
mod waiting;

use cli::ClientError;
use serde_json::{Value, json};
use sip_message::StatusCode;

use crate::harness::program::{assert_has, rehome};
use crate::harness::wait_for;
use provider::Party::{A100, A101, B100, B101, CarrierOfA, CarrierOfB, PbxOfA, Shared};
use provider::{PATIENCE, Provider, header};

#[test]
fn each_has_its_numbers_menus_trunks_and_bounds() {
    let mut all = Provider::start("tenants_calls", true);
    for (who, uri, reached, shown) in [
        (A100, "sip:101@a.test", A101, "100@a.test"),
        (B100, "tel:101", B101, "100@b.test"),
        (B100, "sip:500@b.test", B101, "100@b.test"),
        (B101, "sip:04022221@b.test", B100, "101@b.test"),
        (B100, "sip:+493011111@b.test", CarrierOfB, "494022221@"),
        (A101, "sip:089123456@a.test", Shared, "493011110@"),
        (Shared, "sip:493011111@far.test", A100, "+4969555555@a.test"),
        (Shared, "sip:494022220@far.test", B101, "+4969555555@b.test"),
        (CarrierOfB, "sip:494022221@far.test", B100, "+4969555555@b.test"),
    ] {
        let status = all.ask(who, &format!("INVITE {uri}"), "");
        assert_eq!((status, all.heard.last().map(|it| it.0)), (486, Some(reached)), "{uri}");
        assert_has(header(&all.heard[0].1, "From"), &[shown]);
    }
    assert_eq!(all.ask(B101, "INVITE urn:service:sos", ""), 486);
    assert_eq!(all.heard.iter().map(|it| it.0).collect::<Vec<_>>(), [CarrierOfB, Shared]);
    for (_, invite) in &all.heard {
        assert_has(header(invite, "From"), &["494022220@"]);
    }
    let file = all.stage.path("site.toml").display().to_string();
    let told = rehome(&["explain", "-c", &file, "--from", "100@b.test", "03011111"]).succeeded();
    assert_has(&told, &["leads to b."]);
    let plan = r#"{"routes": [], "next_hop": "shared"}"#;
    all.client("operator").text("PUT", "/v1/dial-plan?tenant=b.test", plan).expect("it is sound");
    all.status = StatusCode::OK;
    let calls = [B100, B101, B100, A100].map(|who| all.ask(who, "INVITE tel:+4969123456", ""));
    assert_eq!(calls, [200, 200, 403, 200]);
    assert_eq!((all.ask(B100, "INVITE tel:112", ""), all.heard[0].0), (200, Shared));
    let cdrs = wait_for("the CDRs of A", PATIENCE, || {
        let page: Value = all.client("a").get("/v1/cdrs").ok()?;
        page["cdrs"].as_array().filter(|all| all.len() == 3).cloned()
    });
    assert!(cdrs.iter().all(|it| it["tenant"] == "a.test"));
    assert_eq!(cdrs.iter().filter(|it| it["trunk"] == "outside").count(), 2);
}

/// The words that random requests are made of beside the usual ones, and how many are sent.
#[derive(Default)]
struct Probes {
    users: &'static str,
    hosts: &'static str,
    headers: &'static str,
    rounds: usize,
}

fn breach(all: &mut Provider) -> Option<String> {
    breach_by(all, &Probes { rounds: 4_000, ..Probes::default() })
}

/// The tenant to which the feed gives the INVITE that was answered last.
fn tenant_of_last_call(all: &Provider) -> Value {
    let call_id = header(&all.answer, "Call-ID");
    wait_for("the event of the call", PATIENCE, || {
        let page = all.client("operator").get::<Value>("/v1/events?types=admitted").ok()?;
        let event = page["events"].as_array()?.iter().find(|event| event["call_id"] == call_id)?;
        Some(event["tenant"].clone())
    })
}

/// The first of B's random requests that reaches A, learns its state or shows its number.
fn breach_by(all: &mut Provider, probes: &Probes) -> Option<String> {
    let forward =
        ["100@a.test".into(), format!("sip:112@{}", all.at(CarrierOfA)), "+493011111".into()];
    // The API refuses these forwards, but a file can have them.
    let user = format!("[[user]]\nname = '102'\ndomain = 'b.test'\nforward = {forward:?}\n");
    all.stage.write("users.toml", &(all.stage.read("users.toml") + &user));
    all.wait_for_users(5);
    // The phones answer without SDP, so this call has none.
    let offer = std::mem::take(&mut all.offer);
    all.status = StatusCode::OK;
    assert_eq!(all.ask(A100, "INVITE sip:101@a.test", ""), 200);
    all.offer = offer;
    all.status = StatusCode::BUSY_HERE;
    // B even knows the identifiers of that call.
    let [id, from] = ["Call-ID", "From"].map(|it| header(&all.heard[0].1, it).to_owned());
    let tag = from.split_once("tag=")?.1;
    let users = format!("100 101 102 500 112 **100 +493011111 03011110 089123456 {tag}");
    let hosts = format!(
        "a.test A.TEST b.test b.test own.test a {} {} b.test;maddr=a.test {0};line=a",
        all.edge,
        all.at(CarrierOfA)
    );
    let headers = format!(
        "Subject:x Replaces:{id};to-tag={tag};from-tag=callee Route:<sip:{};lr> \
         Join:{id};to-tag={tag};from-tag=callee Rehome-Identity:tenant=a.test \
         P-Preferred-Identity:<sip:+493011111@a.test> Diversion:<sip:+493011111@b.test>",
        all.at(A100)
    );
    let users = format!("{users} {}", probes.users);
    let hosts = format!("{hosts} {}", probes.hosts);
    let headers = format!("{headers} {}", probes.headers);
    let mut seed = 44_u64;
    let mut pick = |words: &str| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        let words: Vec<_> = words.split_whitespace().collect();
        words[(seed >> 33) as usize % words.len()].to_owned()
    };
    let mut delivered = 0;
    for round in 0..probes.rounds {
        let method = pick("INVITE INVITE INVITE MESSAGE SUBSCRIBE PUBLISH NOTIFY REFER REGISTER");
        let line = format!("{method} sip:{}@{}", pick(&users), pick(&hosts));
        let from = pick("100@b.test 100@b.test 100@a.test anonymous@x.test +493011111@b.test");
        let event = pick("dialog presence message-summary reg");
        let more = format!(
            "{}\r\nEvent: {event}\r\nExpires: 0\r\nRefer-To: <sip:100@a.test>\r\n",
            pick(&headers)
        );
        let who = if round % 4 == 0 { CarrierOfB } else { B100 };
        let status = all.ask_as(who, &from, &line, &more);
        let is_wrong = |(party, text): &&(_, String)| match *party {
            // Rehome probes A's own parked call, which sends no RTP. B sends no OPTIONS.
            A100 if text.starts_with("OPTIONS") => false,
            A100 | A101 | CarrierOfA | PbxOfA => true,
            Shared | CarrierOfB => who == B100 && header(text, "From").contains("301111"),
            B100 | B101 => text.split("\r\n\r\n").nth(1).is_some_and(|it| it.contains("a.test")),
        };
        let wrong = all.heard.iter().find(is_wrong);
        let is_taken_for_a = status < 300 && line.to_lowercase().contains("@a.test");
        // The calls of B's trunk are B's whatever host they name, so B's menu or queue may answer.
        let is_call_of_b =
            || who == CarrierOfB && method == "INVITE" && tenant_of_last_call(all) == "b.test";
        if wrong.is_some() || is_taken_for_a && !is_call_of_b() {
            return Some(format!("{line} from {who:?} as {from}, {more}: {status}, {wrong:?}"));
        }
        delivered += all.heard.len();
    }
    assert!(delivered > probes.rounds / 40, "only {delivered} requests have reached anybody");
    None
}

#[test]
fn no_request_of_one_reaches_the_other() {
    assert!(breach(&mut Provider::start("tenants_domains", false)).is_some());
    assert_eq!(breach(&mut Provider::start("tenants_requests", true)), None);
}

#[test]
fn no_admin_route_shows_or_changes_what_is_the_others() {
    let mut all = Provider::start("tenants_admin", true);
    let [a, b] = ["a", "b"].map(|token| all.client(token));
    assert_eq!(all.ask(A100, "INVITE sip:101@a.test", ""), 486);
    assert_eq!(all.ask(Shared, "INVITE tel:+493011111", "Privacy: id\r\n"), 486);
    let cdrs = wait_for("the withheld call", PATIENCE, || {
        a.text("GET", "/v1/cdrs", "").ok().filter(|it| it.contains("withheld"))
    });
    assert!(!cdrs.contains("69555555"), "{cdrs}");
    let before = a.text("GET", "/v1/users", "").expect("it lists its own");
    assert_has(&before, &["100@a.test", "+493011111"]);
    let status = |user: &str, settings: Value| {
        let body = json!({ "settings": settings }).to_string();
        match b.text("PUT", &format!("/v1/users/{user}"), &body) {
            Err(ClientError::Refused { status, .. }) => status,
            done => done.map_or(0, |_| 204),
        }
    };
    assert_eq!(status("102", json!({ "numbers": ["+493011119"] })), 400);
    assert_eq!(status("102", json!({ "dial": ["+882"] })), 403);
    assert_eq!(["03011119", "102", "103"].map(|user| status(user, json!({}))), [400, 204, 403]);
    let barred = r#"{"settings": {"dial": ["!0170"]}}"#;
    all.client("operator").text("PUT", "/v1/users/102@b.test", barred).expect("it is sound");
    assert!(b.text("DELETE", "/v1/users/102", "").is_err());
    // The stream of events has no end, and a test of its own.
    for (method, route) in admin_api::ROUTES.iter().filter(|it| it.1 != "/v1/events/stream") {
        for user in ["100", "100@a.test", "sip:100%40A.test", "100@a.test@b.test", "100@", ".."] {
            for query in ["", "?tenant=a.test", "?search=a"] {
                let path = route
                    .replace("{user}", user)
                    .replace("{tenant}", "a.test")
                    .replace("{kind}", "users")
                    .replace("{route}", "users")
                    .replace(['{', '}'], "")
                    + query;
                let is_open = [
                    "users",
                    "voicemail",
                    "cdrs",
                    "events",
                    "gaps",
                    "history",
                    "batch",
                    "kinds",
                    "queue-figures",
                    "token",
                    "health",
                    "ready",
                    "openapi.json",
                ]
                .iter()
                .any(|it| route.split('/').nth(2) == Some(it));
                let answer = b.text(&method.to_uppercase(), &path, "{}");
                let is_refused =
                    matches!(answer, Err(ClientError::Refused { status: 401 | 403, .. }));
                let text = answer.unwrap_or_else(|error| error.to_string());
                assert!((is_open || is_refused) && !text.contains("a.test"), "{path}: {text}");
            }
        }
    }
    assert_eq!(a.text("GET", "/v1/users", "").ok(), Some(before));
}
