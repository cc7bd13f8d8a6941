//! The HTTP port.

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use test_support::certificates::Authority;

use super::web::Web;
use super::*;

/// Signatures of the body `{}` under the id 1, made by `openssl dgst -sha256 -hmac s3cret`.
const OF_REQUEST: &str = "sha256=b2471467e6eb27f4863f10647e597cfcde9ad8d7a94ad7165ca55f8d39bfa170";
const OF_RESPONSE: &str = "sha256=41409c3c0311f3c14147417265e42d53f6c6c9776c2df3a1178a08141f952cc2";

fn service(webs: &[&Web], more: &str) -> Desk {
    let urls: Vec<_> = webs.iter().map(|web| &web.url).collect();
    Desk::new(&format!("[service.billing]\nurl = {urls:?}\n{more}"))
}

fn application(webs: &[&Web], more: &str) -> Desk {
    let urls: Vec<_> = webs.iter().map(|web| &web.url).collect();
    Desk::new(&format!("[application.prepaid]\nurl = {urls:?}\n{more}"))
}

fn reserve() -> Question {
    ask("reserve", &json!({}))
}

fn step(version: &str) -> Question {
    Question { whom: Whom::Server { version: version.into() }, ..reserve() }
}

#[tokio::test]
async fn questions_are_named_and_signed_and_share_a_connection_until_it_breaks() {
    let web = Web::start("7", None).await;
    let mut desk = service(&[&web], "secret = ' s3cret '");
    let first = Question { id: call::QuestionId(key(1)), ..reserve() };
    for question in [&first, &reserve(), &reserve()] {
        assert_eq!(desk.ask(question).await, Ok(json!(7)));
    }
    let (headers, body) = web.state().posts.remove(0);
    assert_eq!(body, "{}");
    assert_eq!(headers["Idempotency-Key"], first.id.to_string());
    assert_eq!(headers["Rehome-Question"], "reserve");
    assert_eq!(headers["Rehome-Call"], "the-call");
    assert_eq!(headers["Rehome-Application"], "prepaid");
    assert_eq!(headers["Rehome-Signature"], OF_REQUEST);
    assert_eq!(web.state().connections, 1);
    web.state().breaks = 1;
    assert_eq!(desk.ask(&reserve()).await, Ok(json!(7)));
    assert_eq!(web.state().connections, 2);
    assert_eq!(desk.status().questions["replied"], 4);
}

#[tokio::test]
async fn an_answer_is_a_reply_a_rejection_or_silence() {
    let web = Web::start("", None).await;
    let mut desk = service(&[&web], "");
    for status in [307, 401, 403, 404, 408, 429, 500, 503] {
        web.answer(status, &[], "{}");
        assert_silent(desk.ask(&reserve()).await, &status.to_string());
    }
    web.answer(503, &[], "the books\nare closed");
    assert_silent(desk.ask(&reserve()).await, "503 Service Unavailable: the books are closed");
    web.answer(402, &[], "no\ncredit");
    assert_rejected(desk.ask(&reserve()).await, "402 Payment Required: no credit");
    assert_eq!(desk.status().addresses[0].trouble, None);
    web.answer(200, &[], "thanks");
    assert_rejected(desk.ask(&reserve()).await, "no JSON");
    assert_eq!(desk.ask(&tell("charge", &json!({}))).await, Ok(Value::Null));
    let largest = " ".repeat(call::REPLY_BYTES_MAX - 1) + "1";
    for too_large in [largest.clone() + " ", largest.repeat(10)] {
        web.answer(200, &[], &too_large);
        assert_rejected(desk.ask(&reserve()).await, "more than 32768 bytes");
    }
    web.answer(200, &[], &largest);
    assert_eq!(desk.ask(&reserve()).await, Ok(json!(1)));
    assert_rejected(desk.ask(&ask("a\r\nb: c", &json!({}))).await, "does not fit");
    web.state().is_held = true;
    let hasty = Question { within: Duration::from_millis(20), ..reserve() };
    assert_silent(desk.ask(&hasty).await, "no answer within 20 ms");
}

#[tokio::test]
async fn only_a_signed_answer_steers_a_call() {
    let web = Web::start("", None).await;
    let mut desk = application(&[&web], "secret = 's3cret'\nwithin_ms = 30000");
    let first = Question { id: call::QuestionId(key(1)), ..step("") };
    for status in [200, 204, 422] {
        web.answer(status, &[], "");
        assert_silent(desk.ask(&first).await, "no signature");
    }
    for (signature, body) in [(OF_REQUEST, "{}"), (OF_RESPONSE, "{ }"), ("sha256=", "{}")] {
        web.answer(200, &[("Rehome-Signature", signature)], body);
        assert_silent(desk.ask(&first).await, "a wrong signature");
    }
    web.answer(200, &[("Rehome-Signature", OF_RESPONSE)], "{}");
    assert_silent(desk.ask(&step("")).await, "a wrong signature");
    assert_eq!(desk.ask(&first).await, Ok(json!({})));
}

#[tokio::test]
async fn a_question_is_in_flight_once_and_tells_leave_room_for_others() {
    let web = Web::start("1", None).await;
    let desk = service(&[&web], "in_flight_max = 4");
    let charge = || tell("charge", &json!({}));
    for question in [charge(), charge(), charge(), reserve(), reserve(), reserve()] {
        desk.send(&question);
        desk.send(&question);
    }
    desk.settle().await;
    let counts = ["replied", "repeated", "full"].map(|outcome| desk.status().questions[outcome]);
    assert_eq!((counts, web.posts(), desk.events.len()), ([4, 4, 4], 4, 4));
    let is_charge = |post: &&(hyper::HeaderMap, _)| post.0["Rehome-Question"] == "charge";
    assert_eq!(web.state().posts.iter().filter(is_charge).count(), 2);
}

#[tokio::test]
async fn an_address_that_hangs_is_overtaken_then_avoided_and_later_used_again() {
    let (one, two) = (Web::start("1", None).await, Web::start("2", None).await);
    let mut desk = application(&[&one, &two], "within_ms = 8000");
    one.state().is_held = true;
    // The second address fails at first, and gets another chance while the first one hangs.
    two.state().breaks = 1;
    assert_eq!(desk.ask(&step("")).await, Ok(json!(2)));
    assert!(desk.status().addresses[0].trouble.is_some());
    let began = std::time::Instant::now();
    assert_eq!(desk.ask(&step("")).await, Ok(json!(2)));
    assert_eq!([one.posts(), two.posts()], [1, 3]);
    one.state().is_held = false;
    while desk.ask(&step("")).await != Ok(json!(1)) {
        assert!(began.elapsed() < SOON, "the first address is avoided for good");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test]
async fn a_call_keeps_its_version_while_that_answers() {
    let (new, old) = (Web::start(r#"{"version":"2"}"#, None).await, Web::start("", None).await);
    old.answer(204, &[("Rehome-Version", "1")], "");
    let mut desk = application(&[&new, &old], "within_ms = 30000");
    let mut version_after =
        async |version| desk.ask(&step(version)).await.unwrap()["version"].take();
    assert_eq!(version_after("1").await, "1");
    assert_eq!(new.posts(), 0);
    for version in ["", "2", "0"] {
        assert_eq!(version_after(version).await, "2");
    }
    // One step that fails moves its own call, and no other.
    old.answer(500, &[], "");
    assert_eq!(version_after("1").await, "2");
    old.answer(204, &[("Rehome-Version", "1")], "");
    assert_eq!(version_after("1").await, "1");
    old.state().breaks = usize::MAX;
    assert_eq!(version_after("1").await, "2");
    let addresses = desk.status().addresses;
    assert_eq!([&addresses[0].version, &addresses[1].version], ["2", "1"]);
}

#[tokio::test]
async fn https_needs_a_trusted_certificate_for_the_host() {
    let scratch = Scratch::new("ports-https");
    let files = Authority::new("ours").issue(scratch.path(), "localhost");
    let other = Authority::new("other").issue(scratch.path(), "other");
    let chain = vec![CertificateDer::from_pem_file(&files.cert_file).unwrap()];
    let key = PrivateKeyDer::from_pem_file(&files.key_file).unwrap();
    let tls = rustls::ServerConfig::builder().with_no_client_auth().with_single_cert(chain, key);
    let web = Web::start("1", Some(Arc::new(tls.unwrap()).into())).await;
    let at = async |host: &str, ca_file: &std::path::Path| {
        let url = web.url.replace("http://127.0.0.1", host);
        let mut desk =
            Desk::new(&format!("[service.billing]\nurl = '{url}'\nca_file = {ca_file:?}"));
        desk.ask(&reserve()).await
    };
    assert_eq!(at("https://localhost", &files.ca_file).await, Ok(json!(1)));
    assert_silent(at("https://localhost", &other.ca_file).await, "UnknownIssuer");
    assert_silent(at("https://127.0.0.1", &files.ca_file).await, "not valid for name");
    assert_eq!(web.posts(), 1);
}

#[tokio::test]
async fn the_first_get_finds_silence_and_handlers_that_never_run() {
    let web = Web::start("", None).await;
    let server = node_config::sections::applications::Server {
        is_hosted: false,
        secret_file: None,
        name: "prepaid".into(),
        urls: vec![web.url.clone()],
        secret: None,
        events: [interface::EventKind::Begin].into(),
        within: SOON,
        ca_file: None,
    };
    let http = Http::of_server(&server).unwrap();
    for (status, body) in [(200, r#"{"events": ["begin"]}"#), (200, "hello"), (405, "")] {
        web.answer(status, &[], body);
        assert_eq!(http.greet(&server).await, []);
    }
    for (status, words) in [(200, r#"add ["request"] to `events`"#), (404, "gives no reply")] {
        web.answer(status, &[], r#"{"events": ["begin", "request"]}"#);
        let (url, what) = http.greet(&server).await.remove(0);
        assert!(url == web.url && what.contains(words), "{url} {what}");
    }
}

#[tokio::test]
async fn a_refused_secret_or_password_is_read_again() {
    let scratch = Scratch::new("http-rotation");
    let web = Web::start("", None).await;
    web.answer(401, &[], "");
    let file = scratch.write("secret", "outdated");
    let signed = format!("secret_file = {file:?}");
    let xml = format!("user = 'me'\npassword_file = {file:?}\nrequests.reserve.body = '<a/>'");
    let all = [
        (service(&[&web], &signed), reserve(), "Rehome-Signature", OF_REQUEST),
        (application(&[&web], &signed), step(""), "Rehome-Signature", OF_REQUEST),
        (service(&[&web], &xml), reserve(), "Authorization", "Basic bWU6czNjcmV0"),
    ];
    scratch.write("secret", "\u{feff}s3cret\r\n");
    for (mut desk, question, header, expected) in all {
        let question = Question { id: call::QuestionId(key(1)), ..question };
        for is_renewed in [false, true] {
            assert_silent(desk.ask(&question).await, "401");
            assert_eq!(web.state().posts.pop().unwrap().0[header] == expected, is_renewed);
        }
    }
}

#[tokio::test]
async fn web_requests_leave_room_for_the_steps_of_calls() {
    let web = Web::start("{}", None).await;
    let desk = application(&[&web], "");
    let step_of = |event: &str| {
        let body = json!({ "event": { "type": event } }).to_string();
        Question { body: body.into(), ..step("") }
    };
    for _ in 0..256 {
        desk.send(&step_of("web"));
    }
    desk.send(&step_of("begin"));
    assert_eq!(desk.status().questions["full"], 128);
}
