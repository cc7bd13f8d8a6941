//! Offices that are made of objects, by the commands and the API, and their calls.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;

use serde_json::{Value, json};
use test_support::servers::rtpengine::Rtpengine;

use super::provider::Party::{A100, B100, CarrierOfB, Shared};
use super::provider::{PATIENCE, Provider};
use crate::harness::program::{Ran, assert_has, rehome};
use crate::harness::stage::Stage;
use crate::harness::wait_until;

const OFFER: &str = "v=0\r\no=- 1 1 IN IP4 127.0.44.6\r\ns=-\r\nc=IN IP4 127.0.44.6\r\nt=0 0\r\n\
                     m=audio 20000 RTP/AVP 8\r\n";

/// No call gets as far as the mixer, because the room asks for a pin.
pub(super) fn with_sound(name: &'static str) -> (Provider, Rtpengine) {
    with_sound_on(Stage::new(name), "")
}

/// The same with `more` sections.
pub(super) fn with_sound_on(stage: Stage, more: &str) -> (Provider, Rtpengine) {
    let [tap, mixer] = stage.addresses();
    let keys = format!("--dtmf-log-dest={tap}");
    // No party sends RTP. The relay would end a session after 60 s, which causes a re-INVITE.
    let options = [keys.as_str(), "--timeout=3600"];
    let relay = Rtpengine::start_at(stage.folder(), "relay", [127, 0, 0, 1].into(), &options);
    let more = format!(
        "{}tap = '{tap}'\n[[media.mixers]]\nname = 'm'\nurl = 'ws://{mixer}'\n\
         [tap]\nlisten = '{tap}'\nrelay = '{}'\n[voicemail]\n[storage]\nfolder = {:?}\n{more}",
        relay.section(),
        relay.control,
        stage.path("sounds")
    );
    let mut all = Provider::start_on(stage, true, &more);
    all.offer = OFFER;
    (all, relay)
}

impl Provider {
    pub(super) fn objects(&self, token: &str, line: &str) -> Ran {
        let line = format!("objects {line} --token {token} --admin {}", self.admin());
        rehome(&line.split(' ').collect::<Vec<_>>())
    }

    #[track_caller]
    pub(super) fn make(&self, line: &str) -> String {
        self.objects("operator", line).succeeded()
    }
}

/// A tenth of a second of silence.
pub(super) fn wav() -> Vec<u8> {
    let head =
        b"RIFF\x64\x06\0\0WAVEfmt \x10\0\0\0\x01\0\x01\0\x40\x1f\0\0\x80\x3e\0\0\x02\0\x10\0\
                 data\x40\x06\0\0";
    [&head[..], &[0; 1_600]].concat()
}

#[test]
fn a_tenant_is_made_called_suspended_exported_and_erased() {
    let (mut all, _relay) = with_sound("objects_life");
    let token = node_config::source::applied::digest("c");
    all.make(&format!("put c.test numbers=[0711333] number=07113330 token_sha256={token}"));
    all.make(&format!("put c.test/trunks/of-c domain={} format=+e164 watch_s:=0", all.at(A100)));
    all.make("put c.test/routes/mobile user_prefix=017 next_hop=of-c");
    all.objects("c", "put c.test/numbers/+497113330 to=01701234567").succeeded();
    all.objects("c", "put c.test/users/11 password=open-sesame numbers=[+497113331]").succeeded();
    assert_eq!(all.ask(Shared, "INVITE sip:497113330@far.test", ""), 486);
    assert_has(&all.heard[0].1, &["INVITE sip:+491701234567@"]);
    assert_has(&all.objects("b", "delete c.test/users/11").err, &["403"]);
    assert_has(&all.objects("c", "delete c.test/users/11 --if-match 0").err, &["412"]);
    all.make("delete c.test/users/11 --dry-run");

    let sound = all.stage.path("hello.wav");
    std::fs::write(&sound, wav()).expect("the folder is writable");
    let upload = format!("upload c.test/prompts/hello {}", sound.display());
    all.objects("c", &upload).succeeded();
    all.objects("c", "put c.test/menus/main number=07113332 prompt=prompt:hello").succeeded();
    assert_eq!(all.ask(Shared, "INVITE sip:497113332@far.test", ""), 200);
    all.make("patch c.test storage_bytes_max:=1000 suspended:=true");
    assert_eq!(all.ask(Shared, "INVITE sip:497113330@far.test", ""), 403);
    wait_until("the end of its share", PATIENCE, || all.objects("c", &upload).err.contains("507"));
    assert_has(
        &all.make("changes c.test"),
        &["suspended: (none) -> true", "by the token of c.test"],
    );

    for path in ["/v1/cdrs?tenant=c.test", "/v1/events?tenant=c.test"] {
        wait_until(&format!("the first call in {path}"), PATIENCE, || {
            all.client("operator").text("GET", path, "").is_ok_and(|it| it.contains("+497113330"))
        });
    }
    let folder = all.stage.path("export");
    all.make(&format!("export c.test {}", folder.display()));
    assert_eq!(std::fs::read(folder.join("prompts/hello.wav")).ok(), Some(wav()));
    assert_has(&all.stage.read("export/cdrs.jsonl"), &["+497113330"]);
    assert_has(&all.stage.read("export/events.jsonl"), &["+497113330"]);
    all.make("delete c.test");
    assert_has(&all.objects("c", "get c.test").err, &["is wrong"]);
    wait_until("the erasure of its sounds", PATIENCE, || {
        all.stage.path("sounds/tenants/c.test/prompts").read_dir().into_iter().flatten().count()
            == 0
    });
    wait_until("the erasure of its CDRs", PATIENCE, || !all.stage.read("cdrs").contains("7113330"));
    wait_until("the erasure of its events", PATIENCE, || {
        let events = all.client("operator").text("GET", "/v1/events?tenant=c.test", "");
        events.is_ok_and(|events| !events.contains("c.test"))
    });
    all.wait_for_users(4);
    all.make(&format!("put c.test token_sha256={token}"));
    assert_eq!(all.make("list c.test"), "");
    assert_eq!(all.client("c").get::<Value>("/v1/cdrs").expect("it may ask")["cdrs"], json!([]));
    assert_has(
        &all.make(&format!("batch {}", folder.join("objects.json").display())),
        &["users/11"],
    );
}

#[test]
fn a_tenant_dials_as_in_its_own_town_and_country() {
    let mut all = Provider::start("objects_abroad", true);
    all.make("patch b.test country=AT area_code=01 home_prefixes=[+43] --adopt");
    for (dialled, sent) in [("5123456", "4315123456"), ("0316123456", "43316123456")] {
        assert_eq!(all.ask(B100, &format!("INVITE sip:{dialled}@b.test"), ""), 486);
        assert_has(&all.heard[0].1, &[&format!("INVITE sip:{sent}@")]);
    }
    all.make("patch b.test suspended:=true");
    assert_eq!(all.ask(B100, "INVITE sip:101@b.test", ""), 403);
    assert_eq!((all.ask(B100, "INVITE sip:144@b.test", ""), all.heard[0].0), (486, CarrierOfB));
}

#[test]
fn a_slow_request_of_an_erased_tenant_changes_nothing_of_the_next_one() {
    let all = Provider::start("objects_slow", true);
    let token = node_config::source::applied::digest("c");
    all.make(&format!("put c.test token_sha256={token} suspended=true"));
    let status = |answers: &mut BufReader<TcpStream>| {
        let mut lines = answers.lines().map_while(Result::ok);
        lines.find(|line| line.starts_with("HTTP/1.1 ")).expect("the server answers")
    };
    let mut waiting = Vec::new();
    for (path, body) in [("tenants/c.test/users/11", "{}"), ("users/12", r#"{"settings": {}}"#)] {
        let mut stream = TcpStream::connect(all.admin()).expect("the server listens");
        let head = format!(
            "PUT /v1/{path} HTTP/1.1\r\nHost: {}\r\nAuthorization: Bearer c\r\n\
             Content-Type: application/json\r\nContent-Length: {}\r\nExpect: 100-continue\r\n\r\n",
            all.admin(),
            body.len()
        );
        stream.write_all(head.as_bytes()).expect("it is loopback");
        let mut answers = BufReader::new(stream);
        assert_has(&status(&mut answers), &["100 Continue"]);
        waiting.push((answers, body));
    }
    all.make("delete c.test");
    all.make("put c.test");
    for (mut answers, body) in waiting {
        answers.get_mut().write_all(body.as_bytes()).expect("it is loopback");
        assert_has(&status(&mut answers), &["401"]);
    }
    assert_eq!(all.make("list c.test"), "");
}

#[test]
fn a_prepared_file_is_refused_if_an_object_has_come_to_need_what_it_lacks() {
    let all = Provider::start("objects_race", true);
    let operator = all.client("operator");
    let order = json!({ "text": all.stage.read("site.toml").replace("'shared'", "'other'") });
    let prepared = operator.text("POST", "/v1/config/prepare", &order.to_string());
    let prepared: Value = prepared.expect("nothing needs the trunk").parse().expect("it is JSON");

    all.make("put c.test b2bua.next_hop=shared");
    let ticket = json!({ "ticket": prepared["ticket"] }).to_string();
    let refusal = operator.text("POST", "/v1/config/commit", &ticket).expect_err("c.test needs it");
    assert_has(&refusal.to_string(), &["this would break c.test"]);
}
