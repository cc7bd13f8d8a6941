//! The example of the page on subscriptions: who is let in, and what servers and programs feed.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};

use super::desk::{Desk, between};
use super::{IDLE, RINGS};
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::network::{EDGE, sip_at};
use crate::office;
use crate::phone::{DOMAIN, Outcome};

const EXAMPLE: &str = include_str!("../../../../../docs/operating/examples/office-with-lamps.toml");
const ADMIN: &str = "127.0.0.1:8080";
const SUMMARY: &str = "application/simple-message-summary";

#[test]
fn each_package_is_fed_and_shown_to_whom_it_concerns() {
    office::test("packages", |stage| play(stage).expect("the example works"));
}

fn start(stage: &Stage, name: &str, text: &str) -> Node {
    let text = text
        .replace("127.0.0.1:5060", &EDGE.to_string())
        .replace("\"127.0.0.1\"", &format!("{DOMAIN:?}"))
        .replace("127.0.7.1", &sip_at(22).ip().to_string())
        .replace("change-me-", "the-password-of-")
        .replace("\"data/office\"", &format!("{:?}", stage.path(name)));
    Node::start(stage, name, &text, ADMIN.parse::<SocketAddr>().expect("it is one")).serving()
}

fn play(stage: &Stage) -> Outcome {
    let mut site = start(stage, "office", &format!("{EXAMPLE}subscriptions_max = 5\n"));
    let [mut alice, mut bob, mut server, mut stranger] =
        [("alice", 20), ("bob", 21), ("mail", 22), ("eve", 23)].map(|it| Desk::new(it.0, it.1));
    assert!(stranger.tries("presence", "bob").starts_with("403"));
    assert_eq!(alice.tries("message-summary", "bob"), "403 Only For Its Owner");
    assert!(alice.tries("weather", "bob").starts_with("489"));

    let offer = bob.ask("OPTIONS", "alice", "Max-Forwards: 70", "");
    assert!(offer.contains("NOTIFY, SUBSCRIBE, PUBLISH\r"), "{offer}");
    assert!(between(&offer, "Allow-Events: ", "\r").contains("presence, reg"), "{offer}");

    let lamp = bob.watch("message-summary", "bob");
    lamp.shows("Messages-Waiting: no")?;
    let headers = format!("Event: message-summary\r\nContent-Type: {SUMMARY}");
    let notify =
        |desk: &mut Desk, body| desk.ask("NOTIFY", "bob", &headers, body)[8..11].to_owned();
    let two = "Messages-Waiting: yes\r\nVoice-Message: 2/8\r\n";
    assert_eq!([notify(&mut alice, two), notify(&mut server, "yes")], ["403", "400"]);
    assert_eq!(notify(&mut server, two), "200");
    lamp.shows("Voice-Message: 2/8")?;
    assert_eq!(put("message-summary:bob@example.net", SUMMARY, "yes"), "400");
    put("message-summary:bob@example.net", SUMMARY, two);
    lamp.shows("Voice-Message: 4/16")?;

    put("ua-profile:bob@example.net,urn:uuid:1", "text/plain", "volume = 7");
    bob.watch("ua-profile;profile-type=device", "urn%3auuid%3a1").shows("volume = 7")?;
    let update = bob.watch("update", "firmware");
    assert_eq!(put("firmware", "json", "{}"), "400");
    put("firmware", "application/json", "{\"version\": 2}");
    update.shows("{\"version\": 2}")?;

    let phones = bob.watch("reg", "bob");
    phones.shows("state=\"init\"")?;
    bob.ask("REGISTER", "bob", "Expires: 600", "");
    phones.shows(&format!("<uri>sip:bob@{}</uri>", bob.contact))?;
    let calls = bob.watch("dialog", "bob");
    calls.shows(IDLE)?;
    alice.ask("INVITE", "bob", "Privacy: id", "");
    assert!(!calls.shows(RINGS)?.contains("alice"));
    bob.ask("REGISTER", "bob", "Expires: 0", "");
    phones.shows("state=\"init\"")?;
    assert_eq!(bob.tries("dialog", "alice"), "403 Too Many Subscriptions");
    site.wait_until("counts it", super::PATIENCE, |it| it.counters["engine_bound_user"] > 0);
    drop(site);

    // Where nobody logs in, a stranger cannot have NOTIFYs sent to somebody else.
    let head = between(EXAMPLE, "site = {", "registrar =");
    let text = format!("site = {{ secret = {:?},{head}[notifier]\n", "0123456789abcdef".repeat(4));
    let _site = start(stage, "open", &text);
    let other = Desk::new("other", 24);
    stranger.contact = other.contact;
    stranger.watch("update", "firmware").shows("active")?;
    assert!(other.has_heard_nothing());
    assert_eq!(stranger.tries("reg", "bob"), "403 Only For Users And Trusted Peers");
    Ok(())
}

/// Returns the status.
fn put(resource: &str, content_type: &str, body: &str) -> String {
    let mut stream = TcpStream::connect(ADMIN).expect("the site listens");
    let address = ADMIN.parse().expect("it is an address");
    let admin = crate::harness::admin::Admin { address, host: None };
    let token = admin.authorization().expect("the site answers");
    let request = format!(
        "PUT /v1/resources/{resource}/state HTTP/1.1\r\nHost: {ADMIN}\r\nConnection: close\r\n\
         {token}Content-Type: {content_type}\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    let mut answer = String::new();
    stream.write_all(request.as_bytes()).expect("the site reads");
    stream.read_to_string(&mut answer).expect("the site answers");
    answer[9..12].into()
}
