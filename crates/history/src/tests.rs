//! Calls and logins from scripts of messages, the bounds of the log, and masking.

use std::collections::BTreeSet;

use admin_api::{Attempt, SipLine};
use vocab::{CallKey, SiteId, Token, TokenKind, TokenSecret};

use super::*;

const SECOND: u64 = 1_000_000;
const LATER: u64 = 100 * SECOND;

/// One message a second: `>` is received, `<` is sent. Leg `a` is the caller's, and `b` is ours.
/// After the first line come the CSeq and any further lines.
fn lines(script: &[&str]) -> Vec<SipLine> {
    let secret = TokenSecret::new([1; 32]);
    let token =
        Token { key: CallKey([2; 16]), site: SiteId(1), kind: TokenKind::Tag, salt: 0, ordinal: 0 };
    let tag = format!(";tag={}", secret.mint(&token));
    let all = script.iter().zip(1..).map(|(line, second)| {
        let (leg, rest) = (&line[1..2], &line[3..]);
        let (first, rest) = rest.split_once('|').unwrap();
        let (from, to) = match (leg, first.starts_with("SIP")) {
            ("b", _) => (format!("<sip:acme@d>{tag}"), ""),
            (_, is_response) => ("<sip:ann@d>".into(), if is_response { &tag[..] } else { "" }),
        };
        let version = if first.starts_with("SIP") { "" } else { " SIP/2.0" };
        let text = format!(
            "{first}{version}\nv: SIP/2.0/UDP h;branch=z9hG4bK1\nf: {from}\nt: <sip:030@d>{to}\n\
             i: {leg}\ncseq: {rest}\n\n"
        );
        let logged = Logged {
            at_us: second * SECOND,
            address: ([10, 0, 0, if leg == "b" { 2 } else { 1 }], 5060).into(),
            is_inbound: line.starts_with('>'),
            is_stranger: false,
            bytes: text.replace('\n', "\r\n").as_bytes().into(),
        };
        super::line(&logged, &secret)
    });
    all.collect()
}

const SENT_ON: [&str; 4] = [
    ">a INVITE sip:030@d|1 INVITE",
    "<a SIP/2.0 407 Who|1 INVITE",
    ">a INVITE sip:030@d|2 INVITE\nProxy-Authorization: Digest",
    "<b INVITE sip:+4930@c;pn-prid=s|1 INVITE",
];

fn calls(lines: &[SipLine], now_us: u64) -> Vec<Attempt> {
    untold_calls(lines, &BTreeSet::new(), now_us)
}

#[test]
fn a_call_is_listed_by_its_messages_only_if_no_event_tells_of_it() {
    let ok = "<a SIP/2.0 200 OK|2 INVITE\n\nm=audio 4 RTP/AVP 96 0\na=rtpmap:96 opus/48000";
    for (rest, state, reason) in [
        (
            &[">b SIP/2.0 403 No Credit|1 INVITE", "<a SIP/2.0 403 No|2 INVITE"][..],
            "failed",
            "10.0.0.2:5060: 403 No Credit",
        ),
        (&["<a SIP/2.0 408 Late|2 INVITE"], "failed", "Rehome: 408 Late"),
        (&[ok, "<a SIP/2.0 488 No|3 INVITE"], "talking", ""),
        (&[ok, ">a BYE sip:x|3 BYE"], "ended", "ann@d hung up"),
    ] {
        let lines = lines(&[&SENT_ON, rest].concat());
        let [call] = &calls(&lines, LATER)[..] else { panic!("{rest:?}") };
        assert_eq!([&call.state, &call.reason], [state, reason]);
        assert_eq!(call.codec.as_deref(), (state != "failed").then_some("opus"));
        assert_eq!(untold_calls(&lines, &["a".to_owned()].into(), LATER), []);
    }
}

#[test]
fn a_request_that_the_parser_refuses_is_listed_with_its_parties() {
    for broken in [">a INVITE sip:030@d|1 INVITE\nm: <sip:a@b:port>", ">a INVITE <030>|1 INVITE"] {
        let told = calls(&lines(&[broken, "<a SIP/2.0 400 Malformed|1 INVITE"]), LATER);
        let Attempt { from, to, reason, .. } = &told[0];
        assert_eq!([from, to, reason], ["ann@d", "030@d", "Rehome: 400 Malformed"]);
    }
}

#[test]
fn a_scanner_pushes_out_nothing_of_a_user_and_has_one_line() {
    let mut log = Log::new(64_000);
    let mut call = |host: u8, port: u16, status: &str| {
        let address = ([10, 0, 0, host], port).into();
        for (is_inbound, first) in [(true, "INVITE sip:1@d SIP/2.0"), (false, status)] {
            let text = format!("{first}\r\ni: {host}-{port}\r\nCSeq: 1 INVITE\r\n\r\n");
            log.note(1, address, is_inbound, text.as_bytes());
        }
    };
    call(1, 1, "SIP/2.0 200 OK");
    (0..1_000).for_each(|port| call(66, port, "SIP/2.0 407 Who"));
    call(2, 1, "SIP/2.0 200 OK");
    let mut kept = log.since(0);
    assert_eq!(kept.len() as u64 + log.evicted, 2_004);
    kept.sort_by_key(|logged| logged.at_us);
    let secret = TokenSecret::new([1; 32]);
    let told = calls(&Vec::from_iter(kept.iter().map(|logged| line(logged, &secret))), LATER);
    assert_eq!(Vec::from_iter(told.iter().map(|it| &it.state)), ["talking", "talking", "failed"]);
    assert!(told[2].earlier_refusals > 20, "{told:?}");
}

#[test]
fn a_challenge_is_a_failure_only_if_nothing_follows() {
    let challenged = lines(&SENT_ON[..2]);
    for (now_us, state) in [(2 * SECOND, "challenged"), (LATER, "failed")] {
        let [call] = &calls(&challenged, now_us)[..] else { panic!("no call is {state}") };
        assert_eq!([&call.state, &call.reason], [state, "Rehome: 407 Who (no password followed)"]);
    }
    let anew = lines(&[SENT_ON[0], SENT_ON[1], &SENT_ON[2].replace(">a", ">c")]);
    assert_eq!(calls(&anew, LATER), []);
    let login = lines(&[
        ">a REGISTER sip:d|1 REGISTER",
        "<a SIP/2.0 401 Who|1 REGISTER",
        ">a REGISTER sip:d|2 REGISTER",
        "<a SIP/2.0 200 OK|2 REGISTER",
    ]);
    assert_eq!([2, 4].map(|seen| refused_logins(&login[..seen], LATER).len()), [1, 0]);
}

#[test]
fn a_party_of_one_leg_finds_the_other_leg_and_no_other_call() {
    let rest = ["<a SIP/2.0 180 Ringing|2 INVITE", ">c INVITE sip:1@d|1 INVITE"];
    let found = concerning(&lines(&[&SENT_ON[..], &rest].concat()), "acme", |_| false);
    assert_eq!(found, [true, true, true, true, true, false]);
}

#[test]
fn a_call_that_reached_no_phone_is_found_by_the_number_of_its_user() {
    let call = lines(&[">a INVITE sip:030@d|1 INVITE", "<a SIP/2.0 480 Away|1 INVITE"]);
    assert_eq!(concerning(&call, "alice", |user| user == "030"), [true; 2]);
    assert_eq!(concerning(&call, "alice", |user| user == "03"), [false; 2]);
}

#[test]
fn registrations_do_not_push_out_a_call() {
    let (mut log, address) = (Log::new(8_000), ([10, 0, 0, 1], 5060).into());
    for method in ["INVITE"].into_iter().chain(["REGISTER", "OPTIONS"].repeat(500)) {
        log.note(1, address, false, format!("x\r\nCSeq: 1 {method}\r\n\r\n").as_bytes());
    }
    let kept = log.since(0);
    assert!(kept.len() < 30 && kept.iter().any(|it| it.at_us == 1));
    assert_eq!((log.evicted + kept.len() as u64, log.forgotten_us), (501, 0));
}

#[test]
fn a_trace_has_no_secret() {
    for message in [
        "x\r\nAuthorization: Digest Response= \"SECRET\", nc=1\r\n\r\n",
        "INVITE sip:a@b;pn-tok=SECRET SIP/2.0\r\n\r\n",
        "INVITE sip:a@b;pn-prid=SECRET SIP/2.0\r\n\r\n",
        "x\r\nc: application/sdp\r\n\r\na=crypto:1 AES inline:SECRET|2^20\r\na=ice-pwd:SECRET\r\n",
        "x\nContent-Type: application/dtmf-relay\n\nSECRET",
    ] {
        assert_eq!(masked(message.as_bytes()), message.replace("SECRET", "xxxxxx"));
    }
}
