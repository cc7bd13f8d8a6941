//! Work of complete calls through one site: INVITE, 180, 200, ACK, BYE, 200, and the timers after
//! them, with a back-to-back user agent between the callers and the callee.
//!
//! Engine and replica are joined by function calls. What the user agents do is not counted, and
//! nothing here is a socket or an encoding of the tier's link. Counted in instructions, which are
//! the same in every run:
//!
//! ```text
//! valgrind --tool=callgrind --toggle-collect='turn::carry*' BENCH one
//! valgrind --tool=callgrind --toggle-collect='turn::carry*' BENCH two
//! ```
//!
//! where `BENCH` is the binary that `cargo bench -p rehome-engine --no-run` names. Divide by
//! [`CALLS`]. `one`: one engine works all messages of a call and keeps it decoded; `two`: each
//! message goes to the engine that did not work the one before, so every turn reads the record.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use engine::{Engine, Input};
use joined_cores::{
    ALICE, BOB, Output, PARTITION, Site, b2bua, engine_config, replica_config, setting,
};
use replica::Replica;
use sip_message::{HeaderName, Message, parse_datagram};
use tier_protocol::PartitionView;
use vocab::{EngineId, Instant, ReplicaId, SiteId, ViewNumber};

/// Calls of one run.
const CALLS: usize = 200;
/// Between two messages of one call.
const PAUSE: Duration = Duration::from_millis(20);
/// Longer than anything lingers.
const LINGER: Duration = Duration::from_secs(60);

const SDP: &str = "v=0\r\no=alice 2890844526 2890844526 IN IP4 192.0.2.1\r\ns=-\r\n\
    c=IN IP4 192.0.2.1\r\nt=0 0\r\nm=audio 49172 RTP/AVP 0 8 101\r\na=rtpmap:0 PCMU/8000\r\n\
    a=rtpmap:101 telephone-event/8000\r\na=sendrecv\r\n";

fn main() {
    let engines = if std::env::args().any(|argument| argument == "two") { 2 } else { 1 };
    let mut site = site(engines);
    let mut calls: Vec<Script> = (0..CALLS).map(Script::new).collect();
    for step in 0..6 {
        for script in &mut calls {
            let (from, bytes) = script.say(step);
            let input = Input::Datagram { source: from.into(), bytes, offered_by: None };
            let engine = EngineId(step % engines);
            let ((), sent) = carry(&mut site, |site| site.to_engine(engine, input));
            script.hear(&sent);
        }
        advance(&mut site, PAUSE);
    }
    advance(&mut site, LINGER);
    let sum = |of: fn(&engine::Stats) -> u64| -> u64 {
        site.engines.values().map(|engine| of(&engine.stats())).sum()
    };
    assert_eq!(sum(|stats| stats.ended), CALLS as u64, "every call came to its end");
    let (due, hits) = (sum(|stats| stats.due), sum(|stats| stats.cache_hits));
    println!("{CALLS} calls, {engines} engines, {due} deadlines, {hits} calls not decoded");
}

/// One site without sockets.
fn site(engines: u64) -> Site {
    let (here, now) = (SiteId(1), Instant(1_000_000_000));
    let view = PartitionView::alone(PARTITION, ViewNumber(1), ReplicaId(1));
    let replica = Replica::new(now, replica_config(here, view.clone()));
    let mut site = Site::new(now, replica);
    for id in (0..engines).map(EngineId) {
        let mut config = engine_config(id, view.clone(), setting(here, vec![b2bua()]));
        config.setting.emits_events = true;
        site.add_engine(id, Engine::new(config));
    }
    carry(&mut site, |_| ());
    site
}

/// The counted part: something happens to the site, and all that follows from it. What was sent.
#[inline(never)]
fn carry<T>(
    site: &mut Site,
    happens: impl FnOnce(&mut Site) -> T,
) -> (T, Vec<(SocketAddr, Bytes)>) {
    let (happened, mut sent) = (happens(site), Vec::new());
    while let Some(output) = site.poll_output() {
        match output {
            Output::Engine(_, engine::Output::Transmit { to, bytes, .. }) => {
                sent.push((to.addr, bytes));
            }
            output => site.carry(output),
        }
    }
    (happened, sent)
}

fn advance(site: &mut Site, by: Duration) {
    let until = site.now + by;
    while carry(site, |site| site.wake_before(until)).0 {}
}

/// One call as its two user agents play it.
struct Script {
    number: usize,
    /// The INVITE as Bob got it.
    invite: Option<Message>,
    /// The answer as Alice got it.
    answer: Option<Message>,
    /// The BYE as Bob got it.
    bye: Option<Message>,
}

impl Script {
    fn new(number: usize) -> Self {
        Self { number, invite: None, answer: None, bye: None }
    }

    fn say(&self, step: u64) -> (SocketAddr, Bytes) {
        match step {
            0 => (ALICE, self.request("INVITE", 1, SDP)),
            1 => (BOB, self.response(&self.invite, "180 Ringing", "")),
            2 => (BOB, self.response(&self.invite, "200 OK", SDP)),
            3 => (ALICE, self.request("ACK", 1, "")),
            4 => (ALICE, self.request("BYE", 2, "")),
            _ => (BOB, self.response(&self.bye, "200 OK", "")),
        }
    }

    fn hear(&mut self, sent: &[(SocketAddr, Bytes)]) {
        for (to, bytes) in sent {
            let message = parse_datagram(bytes, &sip_message::Limits::default());
            let message = message.expect("an engine sends sound messages");
            let slot = match &bytes[..4] {
                b"INVI" => &mut self.invite,
                b"BYE " => &mut self.bye,
                _ if *to == ALICE && bytes.starts_with(b"SIP/2.0 200") => &mut self.answer,
                _ => continue,
            };
            slot.get_or_insert(message);
        }
    }

    fn request(&self, method: &str, cseq: u32, body: &str) -> Bytes {
        let Self { number, .. } = self;
        let (target, to) = match &self.answer {
            None => ("sip:bob@example.com".to_owned(), "Bob <sip:bob@example.com>".to_owned()),
            Some(answer) => {
                let contact = answer.headers().contact().ok().flatten();
                let contact = contact.expect("an answer has a Contact");
                (contact.uri.to_string(), text(answer, &HeaderName::To))
            }
        };
        let kind = if body.is_empty() { "" } else { "Content-Type: application/sdp\r\n" };
        Bytes::from(format!(
            "{method} {target} SIP/2.0\r\n\
             Via: SIP/2.0/UDP 192.0.2.1:5060;branch=z9hG4bK74bf9-{number}-{method};rport\r\n\
             Max-Forwards: 70\r\n\
             From: \"Alice\" <sip:alice@example.com>;tag=9fxced76sl-{number}\r\n\
             To: {to}\r\n\
             Call-ID: 3848276298220188511-{number}@192.0.2.1\r\n\
             CSeq: {cseq} {method}\r\n\
             Contact: <sip:alice@192.0.2.1:5060;transport=udp>\r\n\
             Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE\r\n\
             Supported: timer, replaces\r\n\
             User-Agent: Deskphone/4.2.1\r\n\
             {kind}Content-Length: {}\r\n\r\n{body}",
            body.len()
        ))
    }

    fn response(&self, request: &Option<Message>, status: &str, body: &str) -> Bytes {
        let request = request.as_ref().expect("it was sent");
        let Self { number, .. } = self;
        let kind = if body.is_empty() { "" } else { "Content-Type: application/sdp\r\n" };
        let to = text(request, &HeaderName::To);
        let tag =
            if to.contains(";tag=") { String::new() } else { format!(";tag=314159-{number}") };
        Bytes::from(format!(
            "SIP/2.0 {status}\r\n\
             Via: {}\r\nFrom: {}\r\nTo: {to}{tag}\r\nCall-ID: {}\r\nCSeq: {}\r\n\
             Contact: <sip:bob@192.0.2.2:5060;transport=udp>\r\n\
             Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE\r\n\
             Server: Deskphone/4.2.1\r\n\
             {kind}Content-Length: {}\r\n\r\n{body}",
            text(request, &HeaderName::Via),
            text(request, &HeaderName::From),
            text(request, &HeaderName::CallId),
            text(request, &HeaderName::CSeq),
            body.len()
        ))
    }
}

fn text(message: &Message, name: &HeaderName) -> String {
    let value = message.headers().get(name).expect("it is there");
    String::from_utf8_lossy(value).into_owned()
}
