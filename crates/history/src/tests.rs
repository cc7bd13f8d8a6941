//! Calls and logins from scripts of messages, the bounds of the log, and masking.

use admin_api::{CdrLine, SipLine};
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
        let text = format!("{first}\nf: {from}\nt: <sip:030@d>{to}\ni: {leg}\ncseq: {rest}\n\n");
        let address = ([10, 0, 0, if leg == "b" { 2 } else { 1 }], 5060).into();
        let (is_inbound, bytes) = (line.starts_with('>'), text.as_bytes().into());
        read(&Logged { at_us: second * SECOND, address, is_inbound, bytes }, &secret)
    });
    all.collect()
}

const SENT_ON: [&str; 4] = [
    ">a INVITE sip:030@d|1 INVITE",
    "<a SIP/2.0 407 Who|1 INVITE",
    ">a INVITE sip:030@d|2 INVITE\nProxy-Authorization: Digest",
    "<b INVITE sip:+4930@c;pn-prid=s|1 INVITE",
];

#[test]
fn a_call_is_told_once_with_who_refused_or_ended_it() {
    let ok = "<a SIP/2.0 200 OK|2 INVITE\n\nm=audio 4 RTP/AVP 96 0\na=rtpmap:96 opus/48000";
    for (rest, state, reason) in [
        (
            &[">b SIP/2.0 403 No Credit|1 INVITE", "<a SIP/2.0 403 No|2 INVITE"][..],
            "failed",
            "10.0.0.2:5060: 403 No Credit",
        ),
        (&["<a SIP/2.0 408 Late|2 INVITE"], "failed", "Rehome: 408 Late"),
        (&[ok, "<a SIP/2.0 488 No|3 INVITE"], "talking", ""),
        (&[ok, ">b BYE x|1 BYE", "<a BYE x|1 BYE"], "ended", "acme@d hung up"),
        (&[ok, ok, "<a BYE x|1 BYE\nReason: timer"], "ended", "Rehome hung up (timer)"),
    ] {
        let [call] = &calls(&lines(&[&SENT_ON, rest].concat()), &[], LATER)[..] else {
            panic!("{rest:?}")
        };
        assert_eq!([&call.state, &call.reason, &call.tried[0].to], [state, reason, "+4930@c"]);
        assert_eq!(call.duration_ms, (state == "ended").then_some(2_000));
        assert_eq!(call.codec.as_deref(), (state != "failed").then_some("opus"));
    }
}

#[test]
fn a_call_that_ends_for_want_of_an_ack_says_so() {
    let script = [&SENT_ON[..], &["<a SIP/2.0 200 OK|2 INVITE"; 32], &["<a BYE x|1 BYE"]].concat();
    let told = calls(&lines(&script), &[], LATER);
    assert_eq!(told[0].reason, "Rehome hung up (no ACK came from 10.0.0.1:5060)");
}

#[test]
fn a_challenge_is_a_failure_only_if_nothing_follows() {
    let challenged = lines(&SENT_ON[..2]);
    for (now_us, state) in [(2 * SECOND, "challenged"), (LATER, "failed")] {
        let [call] = &calls(&challenged, &[], now_us)[..] else { panic!("no call is {state}") };
        assert_eq!([&call.state, &call.reason], [state, "Rehome: 407 Who (no password followed)"]);
    }
    let anew = lines(&[SENT_ON[0], SENT_ON[1], &SENT_ON[2].replace(">a", ">c")]);
    assert!(matches!(&calls(&anew, &[], 3 * SECOND)[..], [call] if call.state == "ringing"));
    let login = lines(&[
        ">a REGISTER sip:d|1 REGISTER",
        "<a SIP/2.0 401 Who|1 REGISTER",
        ">a REGISTER sip:d|2 REGISTER",
        "<a SIP/2.0 200 OK|2 REGISTER",
    ]);
    assert_eq!([2, 4].map(|seen| refused_logins(&login[..seen], LATER).len()), [1, 0]);
}

#[test]
fn an_invite_that_another_site_has_taken_does_not_ring_here() {
    let listed = |copies, now_us| calls(&lines(&[SENT_ON[0]].repeat(copies)), &[], now_us).len();
    assert_eq!([listed(1, SECOND), listed(1, LATER), listed(2, LATER)], [1, 0, 1]);
}

/// The CDR of the caller's leg of [`lines`], which was answered at 5 s and hung up by the caller.
fn cdr(ended_s: u64) -> CdrLine {
    let fields = serde_json::json!({
        "id": format!("{}-000000-0", CallKey([2; 16])), "epoch": { "n": 1, "site": 1 },
        "from": "\"Ann\" <sip:ann@d>", "to": "<sip:x@d>", "dialled": "sip:030@d", "call_id": "a",
        "begun_ms": 1_000, "answered_ms": 5_000, "ended_ms": ended_s * 1_000,
        "why": "bye", "status": null, "ended_by": "caller",
    });
    serde_json::from_value(fields).unwrap()
}

#[test]
fn a_cdr_tells_what_a_dead_engine_had_seen_of_a_call() {
    let [invite, challenge, proof, leg] = SENT_ON;
    let ok = "<a SIP/2.0 200 OK|2 INVITE";
    for (left, legs) in [
        (&[][..], 0),
        (&[invite], 0),
        (&[invite, challenge], 0),
        (&[proof, leg], 1),
        (&[proof, leg, ok], 1),
        (&[leg], 1),
        (&[">a BYE x|3 BYE"], 0),
    ] {
        let [call] = &calls(&lines(left), &[cdr(9)], LATER)[..] else { panic!("{left:?}") };
        let told = [&call.state, &call.from, &call.to, &call.reason];
        assert_eq!(told, ["ended", "ann@d", "030@d", "ann@d hung up, says its CDR"], "{left:?}");
        assert_eq!((call.duration_ms, call.tried.len()), (Some(4_000), legs), "{left:?}");
    }
}

#[test]
fn a_cdr_corrects_the_duration_of_a_call_and_does_not_repeat_it() {
    let whole = [&SENT_ON[..], &["<a SIP/2.0 200 OK|2 INVITE", ">a BYE x|3 BYE"]].concat();
    let [call] = &calls(&lines(&whole), &[cdr(7)], LATER)[..] else { panic!("not one call") };
    assert_eq!((call.reason.as_str(), call.duration_ms), ("ann@d hung up", Some(2_000)));
}

#[test]
fn an_earlier_end_is_that_of_another_attempt_only_if_it_is_a_refusal_and_more_followed() {
    let mut refused = cdr(0);
    refused.rest.insert("status".into(), 422.into());
    let retried = [SENT_ON[2], "<a SIP/2.0 200 OK|2 INVITE"];
    for (script, end, states) in [
        (retried, &refused, &["talking", "failed"][..]),
        ([SENT_ON[2], "<a SIP/2.0 422 Short|2 INVITE"], &refused, &["failed"]),
        ([SENT_ON[2]; 2], &refused, &["failed"]),
        ([SENT_ON[2], "<a SIP/2.0 100 Trying|2 INVITE"], &cdr(0), &["ended"]),
    ] {
        let all = calls(&lines(&script), std::slice::from_ref(end), LATER);
        assert_eq!(Vec::from_iter(all.iter().map(|it| &it.state)), states, "{script:?}");
    }
}

#[test]
fn a_call_whose_responses_another_site_has_sent_names_its_record() {
    let [call] = &calls(&lines(&[SENT_ON[2]; 2]), &[], LATER)[..] else { panic!("not one call") };
    assert_eq!(call.key, Some(TokenSecret::new([1; 32]).call_key(&[b"a", b""]).to_string()));
}

#[test]
fn who_has_transferred_a_call_just_before_its_end_has_not_ended_it() {
    let end = ["<a SIP/2.0 200 OK|2 INVITE", ">b BYE x|1 BYE", ">b BYE x|2 BYE", "<a BYE x|1 BYE"];
    let mut all = lines(&[&SENT_ON[..], &end].concat());
    (all[5].from, all[5].at_us) = ("bob@d".into(), all[6].at_us - 1);
    assert_eq!(calls(&all, &[], LATER)[0].reason, "acme@d hung up");
}

#[test]
fn a_cdr_and_the_legs_of_its_call_are_found_together() {
    let mut all = lines(&SENT_ON[3..]);
    all.push(as_line(&cdr(9)));
    for (sought, found) in [("ann", true), ("acme", true), ("bob", false)] {
        assert_eq!(concerning(&all, sought, |_| false), [found; 2], "{sought}");
    }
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
        log.note(1, address, true, format!("x\r\nCSeq: 1 {method}\r\n\r\n").as_bytes());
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
