//! Checks the reader that stands in front of the parser in an overload (RFC 7339). A refusal goes
//! only to the host that sent the request. Of a request that the parser accepts, both read the
//! same, and the advice replaces whatever the sender wrote in its place and changes nothing else.

use std::net::SocketAddr;

use bytes::Bytes;
use sip_message::{HeaderName, Headers, Limits, Message, Via, parse_datagram};
use vocab::Peer;

use super::glance::Glance;
use super::pressure::Advice;
use super::via::{Top, advised};

const ADVICE: Advice = Advice { percent: 37, wall_ms: 12_005 };
const ADVISED: [(&str, &str); 4] =
    [("oc", "37"), ("oc-algo", "\"loss\""), ("oc-validity", "500"), ("oc-seq", "12.005")];

pub(crate) fn check(data: &[u8]) {
    if let Some(longer) = advised(data, ADVICE) {
        assert!(data.starts_with(b"SIP/") && longer.len() <= data.len() + 80);
    }
    let Some(glance) = Glance::of(data) else { return };
    let source = SocketAddr::from(([192, 0, 2, 1], 7_000));
    let top = Top::of(glance.via);
    let back = top.way_back(Peer::from(source)).addr;
    assert_eq!(back.ip(), source.ip());
    let mut answer = b"SIP/2.0 503 Service Unavailable\r\nVia: ".to_vec();
    top.print_seen(source, &mut answer);
    answer.extend(b"\r\nf: <sip:a>;tag=1\r\nt: <sip:b>\r\ni: c\r\nCSeq: 1 INVITE\r\n\r\n");
    let with_advice = advised(&answer, ADVICE);

    // The engine glances only at what begins with a method.
    let Some(Message::Request(request)) = parse(data).filter(|_| data[0].is_ascii_alphabetic())
    else {
        return;
    };
    check_lines(&glance, &request.headers);
    let Some(sent) = request.headers.parsed_via().filter(|_| is_plain(glance.via)) else { return };
    let has_rport = sent.params.contains("rport");
    assert_eq!(back.port(), if has_rport { 7_000 } else { sent.port.unwrap_or(5060) });
    let (has_oc, has_list) = (sent.params.contains("oc"), sent.params.contains("oc-algo"));
    assert!(if has_list { has_oc || !top.has_oc } else { has_oc == top.has_oc });
    assert_eq!(with_advice.is_some(), top.has_oc);
    // The parser has a bound on parameters, which those of the answer could exceed.
    if sent.params.len() + ADVISED.len() >= sip_message::PARAMS_MAX {
        return;
    }
    let response = parse(with_advice.as_deref().unwrap_or(&answer)).expect("the answer is SIP");
    let got = response.headers().parsed_via().expect("the answer has a Via");
    assert_eq!((&got.host, got.port, got.received()), (&sent.host, sent.port, Some(source.ip())));
    assert_eq!(others(got), others(sent));
    for (name, value) in ADVISED.into_iter().filter(|_| top.has_oc) {
        let all = got.params.iter().filter(|(it, _)| it.eq_ignore_ascii_case(name.as_bytes()));
        let values: Vec<_> = all.map(|(_, value)| value.map(|it| it.to_vec())).collect();
        assert_eq!(values, [Some(value.as_bytes().to_vec())], "{name}");
    }
}

fn check_lines(glance: &Glance<'_>, headers: &Headers) {
    // The glance may see a tag too many, because that only lets a request pass.
    assert!(glance.to_tag().is_some() || !matches!(headers.to_tag(), Ok(Some(_))));
    assert_eq!(glance.values("via", "v").count(), headers.get_all(&HeaderName::Via).count());
}

/// Whether a Via line has one value, which the parser takes without mending it.
fn is_plain(line: &[u8]) -> bool {
    Via::parse(&Bytes::copy_from_slice(line)).is_ok()
}

fn parse(bytes: &[u8]) -> Option<Message> {
    parse_datagram(&Bytes::copy_from_slice(bytes), &Limits::default()).ok()
}

/// The parameters that an answer has to return as they came.
fn others(via: &Via) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
    let is_ours = |name: &[u8]| {
        let mut ours = ADVISED.iter().map(|(it, _)| *it).chain(["rport", "received"]);
        ours.any(|it| name.eq_ignore_ascii_case(it.as_bytes()))
    };
    let all = via.params.iter().filter(|(name, _)| !is_ours(name));
    all.map(|(name, value)| (name.to_vec(), value.map(|it| it.to_vec()))).collect()
}
