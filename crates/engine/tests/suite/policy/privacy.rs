//! No message gives away a number that is withheld, or that an application has replaced.

use std::net::SocketAddr;

use super::office::{ANN, BEN, CARRIER, End, text};

const NUMBER: &str = "69111111";

fn naming_headers() -> String {
    let names = "Identity P-Preferred-Identity P-Asserted-Identity Remote-Party-ID Reply-To";
    names.split(' ').map(|name| format!("{name}: <tel:+49{NUMBER}>\n")).collect()
}

/// All that the callee gets in a call whose caller names itself wherever it can. Only the INVITE
/// has the `more` headers.
fn seen_by(at: SocketAddr, uri: &str, from: Option<&str>, more: &str) -> Vec<String> {
    let mut office = super::office();
    let mut caller = End::calling(CARRIER, uri);
    caller.contact = format!("<sip:+49{NUMBER}@{CARRIER}>");
    if let Some(from) = from {
        caller.from = from.into();
    }
    let naming = naming_headers();
    let (mut callee, invite) = office.talk(&mut caller, at, &format!("{naming}{more}"));
    office.ask(&mut caller, "UPDATE", &naming);
    let update = office.request_at(at).expect("the UPDATE arrives");
    office.answer(at, &update, 200, "");
    office.ask(&mut callee, "UPDATE", "");
    let asked = office.request_at(CARRIER).expect("the callee's UPDATE arrives");
    office.answer(CARRIER, &asked, 200, &format!("{naming}Contact: {}\n", caller.contact));
    let answer = office.response_at(at);
    office.ask(&mut caller, "BYE", &naming);
    let bye = office.request_at(at).expect("the BYE arrives");
    let all = [invite.print(), update.print(), answer.print(), bye.print()];
    all.iter().map(|bytes| String::from_utf8_lossy(bytes).into_owned()).collect()
}

#[test]
fn each_way_to_withhold_a_number_hides_it_in_the_whole_call() {
    for (from, more, is_withheld) in [
        (None, "", false),
        (None, "Privacy: none\n", false),
        (None, "Privacy: session\n", false),
        (None, "Privacy: id\n", true),
        (None, "Privacy: critical; ID\n", true),
        (None, "Privacy: session\nPrivacy: header\n", true),
        (None, "Privacy: user\n", true),
        (None, "Remote-Party-ID: <tel:+4969111111>;privacy=full\n", true),
        (Some("<sip:Anonymous@far.test>;tag=caller"), "", true),
    ] {
        for message in seen_by(BEN, "sip:ben@a.test", from, more) {
            assert_eq!(!message.contains(NUMBER), is_withheld, "{more}{message}");
        }
    }
}

#[test]
fn a_caller_id_takes_the_callers_place_in_the_whole_call() {
    for (at, uri) in [(BEN, "sip:ben@a.test"), (super::PBX, "sip:pbx@a.test")] {
        for message in seen_by(at, uri, None, "Show: <sip:+4930555000@a.test>\n") {
            assert!(message.contains("30555000") && !message.contains(NUMBER), "{message}");
        }
    }
}

#[test]
fn a_caller_id_that_only_adds_a_name_keeps_the_signature() {
    let seen = seen_by(super::PBX, "sip:pbx@a.test", None, "Show: Al <sip:069111111@a.test>\n");
    assert!(seen[0].contains("\r\nIdentity: "), "{}", seen[0]);
}

#[test]
fn a_name_that_was_encoded_twice_stops_no_call() {
    let more = "Show: \"Stra\u{c3}\u{9f}enbau\" <sip:+4969111111@a.test>\n";
    let (_, invite) = super::office().talk(&mut End::calling(CARRIER, "sip:ann@a.test"), ANN, more);
    assert!(text(&invite.headers, "From").contains("Stra\u{c3}?enbau"));
}
