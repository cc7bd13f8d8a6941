//! Compares the glance with the parser, on requests of many forms and on damaged ones. The seed is
//! fixed, so each run has the same cases.

use std::net::SocketAddr;

use bytes::Bytes;
use call::Peer;
use sip_message::{HeaderName, Limits, Message, Request, parse_datagram};

use super::super::pressure::Advice;
use super::super::{fuzzed, refusal, via};
use super::Glance;

/// The forms of each line of a request. An empty one leaves the line out.
const LINES: [&[&str]; 9] = [
    &["Via: SIP/2.0/UDP ", "v:SIP/2.0/UDP ", "VIA \t:\r\n SIP/2.0/UDP\r\n\t"],
    &["From: <sip:a@b>;tag=1", "f: \"A: <a>\" <sip:a@b>\r\n ;tag=1", "FROM : sip:a@b;tag=1"],
    &["To: <sip:b@c>", "t: sip:b@c", "TO:\"B;\" <sip:b@c;lr>", "To: <sip:b@c>;x\r\n ; TAG = 2"],
    &["Call-ID: x@y", "i:x:y  ", "call-id:\r\n x"],
    &["CSeq: 1 INVITE", "cseq: 02\r\n INVITE"],
    &["", "Via: SIP/2.0/UDP d;branch=z9hG4bK3", "v: SIP/2.0/TCP d;branch=z9hG4bK3;oc"],
    &["", "Subject: one\r\n To: <sip:e>;tag=3", "Timestamp: 1", "In-Reply-To: z"],
    &["", "Route: <sip:r;lr>"],
    &["", "Resource-Priority: ets.0"],
];
/// The forms of what follows the protocol in the top Via.
const VIA: [&[&str]; 6] = [
    &["a", "a:5070", "192.0.2.9:5071", "[2001:db8::1]", "[2001:db8::1]:5072"],
    &["", ";rport", " ; RPORT", ";received=10.0.0.1"],
    &["", ";x=\"a;rport;oc;b\"", ";x=\"a\\\",b\"", ";x=\"\\\\\""],
    &[";branch=z9hG4bK1", "\r\n ;branch=z9hG4bK1"],
    &["", ";oc", ";oc;oc-algo=\"loss,A\""],
    &["", ", SIP/2.0/UDP b:5080;branch=z9hG4bK2;rport;oc"],
];
const BODIES: [&str; 3] = ["", "To: <sip:b>;tag=4\r\n", " x\r\nVia: SIP/2.0/UDP e\r\n"];
const DAMAGE: &[u8] = b"\r\n \t\"\\:;,=<>\0\xff";

struct Dice(u64);

impl Dice {
    fn below(&mut self, count: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.0 >> 33) as usize % count
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())]
    }

    /// A well-formed INVITE. Its top Via is its first line, and the others have any order.
    fn request(&mut self) -> String {
        let mut lines = LINES.map(|forms| self.pick(forms).to_owned()).to_vec();
        lines[0].extend(VIA.map(|forms| self.pick(forms)));
        lines.retain(|line| !line.is_empty());
        for at in 1..lines.len() {
            lines.swap(at, 1 + self.below(at));
        }
        format!("INVITE sip:b@c SIP/2.0\r\n{}\r\n\r\n{}", lines.join("\r\n"), self.pick(&BODIES))
    }
}

fn source() -> Peer {
    Peer::from(SocketAddr::from(([192, 0, 2, 1], 7_000)))
}

fn parse(bytes: &[u8]) -> Option<Message> {
    parse_datagram(&Bytes::copy_from_slice(bytes), &Limits::default()).ok()
}

fn words(text: &[u8]) -> Vec<&[u8]> {
    text.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).collect()
}

/// Asserts what holds for every request that both accept.
fn assert_agree(glance: &Glance<'_>, request: &Request) {
    let (headers, text) = (&request.headers, String::from_utf8_lossy(glance.message));
    assert_eq!(glance.call_id, &headers.call_id().unwrap()[..], "{text}");
    assert_eq!(words(glance.cseq), words(headers.get(&HeaderName::CSeq).unwrap()), "{text}");
    let vias = headers.get_all(&HeaderName::Via).count();
    assert_eq!(glance.values("via", "v").count(), vias, "{text}");
    assert_eq!(glance.has_more_vias, vias > 1, "{text}");
    // The glance may see a tag too many, because that only lets a request pass.
    assert!(glance.to_tag().is_some() || headers.to_tag().unwrap().is_none(), "{text}");
}

#[test]
fn a_request_of_any_form_is_read_and_answered_as_the_parser_would() {
    let mut dice = Dice(7339);
    for _ in 0..1_000 {
        let text = dice.request();
        fuzzed::check(text.as_bytes());
        let Some(Message::Request(request)) = parse(text.as_bytes()) else { panic!("{text}") };
        let (glance, asked) = (Glance::of(text.as_bytes()).unwrap(), &request.headers);
        assert_agree(&glance, &request);
        assert_eq!(glance.uri, b"sip:b@c");
        assert_eq!(glance.to_tag(), asked.to_tag().unwrap().as_deref(), "{text}");
        assert_eq!(glance.route.is_empty(), !asked.contains(&HeaderName::Route), "{text}");
        assert_eq!(glance.has_priority, text.contains("Resource-Priority"), "{text}");

        let (top, parsed) = (via::Top::of(glance.via), asked.parsed_via().unwrap());
        let port = if parsed.rport().is_some() { 7_000 } else { parsed.port.unwrap_or(5060) };
        assert_eq!(top.way_back(source()).addr.port(), port, "{text}");
        assert_eq!(top.has_oc, parsed.params.contains("oc"), "{text}");

        let answer = refusal(&glance, &top, source(), 1, Some(5));
        let answer = via::advised(&answer, Advice::default()).unwrap_or(answer);
        let Some(Message::Response(response)) = parse(&answer) else { panic!("{answer:?}") };
        for name in [HeaderName::From, HeaderName::CallId, HeaderName::CSeq] {
            assert_eq!(response.headers.get(&name), asked.get(&name), "{text}");
        }
        let (sent, back) = (asked.vias().unwrap(), response.headers.vias().unwrap());
        assert_eq!(back[1..], sent[1..], "{text}");
        assert_eq!(back[0].branch(), parsed.branch(), "{text}");
        assert_eq!(back[0].params.value("x"), parsed.params.value("x"), "{text}");
        assert_eq!(back[0].received(), Some(source().addr.ip()), "{text}");
        assert_eq!(back[0].params.contains("oc-seq"), top.has_oc, "{text}");
    }
}

#[test]
fn a_damaged_request_breaks_nothing_and_is_read_as_the_parser_reads_it() {
    let (mut dice, mut compared) = (Dice(3261), 0);
    for _ in 0..5_000 {
        let line_end = dice.pick(&["\r\n", "\n"]);
        let mut bytes = dice.request().replace("\r\n", line_end).into_bytes();
        for _ in 0..=dice.below(3) {
            let (at, byte) = (dice.below(bytes.len()), dice.pick(DAMAGE));
            match dice.below(3) {
                0 => bytes[at] = byte,
                1 => bytes.insert(at, byte),
                _ => {
                    bytes.remove(at);
                }
            }
        }
        fuzzed::check(&bytes);
        let Some(glance) = Glance::of(&bytes) else { continue };
        let top = via::Top::of(glance.via);
        assert_eq!(top.way_back(source()).addr.ip(), source().addr.ip());
        let answer = refusal(&glance, &top, source(), 1, None);
        let answer = via::advised(&answer, Advice::default()).unwrap_or(answer);
        assert!(answer.ends_with(b"\r\nContent-Length: 0\r\n\r\n"), "{answer:?}");
        if let Some(Message::Request(request)) = parse(&bytes) {
            assert_agree(&glance, &request);
            compared += 1;
        }
    }
    assert!(compared > 200, "only {compared} damaged requests were accepted by both");
}
