//! The policy stage behind admission: what it keeps from phones and carriers, and what it lets be.

mod events;
mod generated;
mod office;
mod privacy;
mod spending;
mod transfer;

use std::time::Duration;

use admission::{Name, User};
use call::NoticeKind;
use call::trunk::CallerProfile;
use office::{ANN, BEN, CARRIER, End, NUMBER_OF_BEN, OUTSIDER, Office, PBX, STRANGER, text};

const OUTSIDE: &str = "sip:030555555@a.test";

fn office() -> Office {
    Office::new(CallerProfile::Asserted, None)
}

#[test]
fn only_a_colleague_or_an_application_has_a_phone_answer_by_itself() {
    for (name, value) in [
        ("Answer-Mode", "Auto"),
        ("Call-Info", "<sip:x>;answer-after=0"),
        ("Alert-Info", "<sip:x>;info=alert-autoanswer"),
    ] {
        for (from, expected) in [(ANN, value), (OUTSIDER, ""), (CARRIER, "")] {
            let mut near = End::calling(from, "sip:ben@a.test");
            let (_, invite) = office().talk(&mut near, BEN, &format!("{name}: {value}\n"));
            assert_eq!(text(&invite.headers, name), expected, "{from}");
        }
    }
    let mut near = End::calling(CARRIER, "sip:ben@a.test");
    let (_, invite) = office().talk(&mut near, BEN, "Way: page\nAlert-Info: <sip:x>;info=far\n");
    assert_eq!(text(&invite.headers, "Answer-Mode"), "Auto");
    assert_eq!(text(&invite.headers, "Alert-Info"), "<sip:x>;info=far");
}

#[test]
fn only_a_colleague_steers_a_phone_by_notify() {
    for (from, passes) in [(ANN, true), (OUTSIDER, false)] {
        let (mut office, mut near) = (office(), End::calling(from, "sip:ben@a.test"));
        office.talk(&mut near, BEN, "");
        office.ask(&mut near, "NOTIFY", "Event: talk\n");
        assert_eq!(office.request_at(BEN).is_some(), passes);
    }
}

#[test]
fn a_phone_is_challenged_by_a_peer_but_not_by_another_phone() {
    for (far, uri, status) in [(OUTSIDER, "sip:out@b.test", 403), (PBX, "sip:pbx@a.test", 407)] {
        let (mut office, mut near) = (office(), End::calling(ANN, uri));
        office.talk(&mut near, far, "");
        office.ask(&mut near, "INFO", "");
        let info = office.request_at(far).expect("it passes");
        office.answer(far, &info, 407, "Proxy-Authenticate: Digest realm=\"x\", nonce=\"1\"");
        let answer = office.response_at(ANN);
        assert_eq!(answer.status.code(), status);
        assert_eq!(text(&answer.headers, "Proxy-Authenticate").is_empty(), status == 403);
    }
}

#[test]
fn a_withheld_number_reaches_a_peer_and_no_phone() {
    let names = ["Identity", "P-Preferred-Identity", "P-Charge-Info", "P-Asserted-Identity"];
    let more = names.map(|name| format!("{name}: <tel:+4989777777>\n")).concat() + "Privacy: id\n";
    for (far, uri, count) in [(BEN, "sip:ben@a.test", 0), (PBX, "sip:pbx@a.test", 4)] {
        let (_, invite) = office().talk(&mut End::calling(CARRIER, uri), far, &more);
        assert_eq!(String::from_utf8_lossy(&invite.print()).matches("777777").count(), count);
    }
}

#[test]
fn a_users_number_is_asserted_for_that_user_alone() {
    for (from, name, number) in [
        (BEN, "ben", NUMBER_OF_BEN),
        (PBX, "ben", "+49301110"),
        (STRANGER, "ben", "+49301110"),
        (STRANGER, NUMBER_OF_BEN, "+49301110"),
    ] {
        let mut near = End::calling(from, if from == BEN { OUTSIDE } else { "sip:112@a.test" });
        near.from = format!("<sip:{name}@a.test>;tag=1");
        let mut office = office();
        // An emergency call asks the directory who has the number in its From.
        let ben = User { name: "ben".into(), domain: "a.test".into(), ..User::default() };
        let alias = Name { name: NUMBER_OF_BEN.into(), ..ben.own_name() };
        office.world.users.insert(alias, ben.into());
        let (_, invite) = office.talk(&mut near, CARRIER, "");
        for header in ["From", "P-Asserted-Identity"] {
            assert!(text(&invite.headers, header).contains(number), "{from} {name} {header}");
        }
    }
}

#[test]
fn a_transfer_passes_to_where_its_sender_may_dial() {
    let attended = "sip:a.test?Replaces=c";
    for (from, target, passed) in [
        (ANN, OUTSIDE, Some(OUTSIDE)),
        (PBX, OUTSIDE, Some(OUTSIDE)),
        (PBX, "sip:0900123456@a.test?Replaces=c&To=x", Some(attended)),
        (PBX, "sip:0900123456@a.test", None),
    ] {
        let (mut office, mut near) = (office(), End::calling(from, OUTSIDE));
        office.talk(&mut near, CARRIER, "");
        office.ask(&mut near, "REFER", &format!("Refer-To: <{target}>\n"));
        let heard = office.request_at(CARRIER).map(|it| text(&it.headers, "Refer-To"));
        assert_eq!(heard, passed.map(|uri| format!("<{uri}>")));
        if passed.is_none() {
            assert_eq!(office.response_at(PBX).reason, "Destination Not Allowed");
            assert!(office.world.notices.contains(&NoticeKind::NotAllowed));
            assert!(office.world.accounts.is_empty(), "the call goes on");
        }
    }
}

#[test]
fn a_redirect_reaches_a_phone_whole_and_a_carrier_with_the_allowed_contacts() {
    let (barred, allowed) = ("<sip:0900123456@a.test>", "<sip:030555555@a.test>");
    for (from, contacts, expected) in [
        (ANN, barred.to_owned(), (302, barred)),
        (CARRIER, format!("{barred}, {allowed}"), (302, allowed)),
        (CARRIER, barred.to_owned(), (480, "")),
    ] {
        let mut office = office();
        office.ask(&mut End::calling(from, "sip:pbx@a.test"), "INVITE", "");
        let invite = office.request_at(PBX).expect("it rings");
        office.answer(PBX, &invite, 302, &format!("Contact: {contacts}"));
        let answer = office.response_at(from);
        assert_eq!((answer.status.code(), &*text(&answer.headers, "Contact")), expected);
    }
}

#[test]
fn an_invite_for_a_dialog_with_the_carrier_requires_its_extension() {
    for header in ["Join", "Replaces"] {
        let (mut office, mut near) = (office(), End::calling(CARRIER, "sip:ann@a.test"));
        near.contact = format!("<sip:0900123456@{CARRIER}>");
        let (far, _) = office.talk(&mut near, ANN, "");
        let ours = far.to.split_once(";tag=").expect("a tag").1;
        let named = format!("{header}: {};to-tag={ours};from-tag=callee\n", far.call_id);
        office.ask(&mut End::calling(ANN, "sip:x@a.test"), "INVITE", &named);
        let invite = office.request_at(CARRIER).expect("it goes to the dialog");
        assert_eq!(text(&invite.headers, "Require"), header.to_lowercase());
    }
}

#[test]
fn a_bye_keeps_its_reason_and_is_made_plain_once() {
    let (mut office, mut near) = (office(), End::calling(ANN, OUTSIDE));
    office.talk(&mut near, CARRIER, "");
    office.ask(&mut near, "BYE", "Reason: Q.850;cause=16\n");
    for expected in [("2 BYE", "Q.850;cause=16"), ("3 BYE", "")] {
        let bye = office.request_at(CARRIER).expect("a BYE");
        assert_eq!((&*text(&bye.headers, "CSeq"), &*text(&bye.headers, "Reason")), expected);
        office.answer(CARRIER, &bye, 400, "");
    }
    assert_eq!(office.request_at(CARRIER), None);
}

#[test]
fn the_cseq_of_an_accepted_refer_serves_another_method_and_no_second_transfer() {
    for pause in [0, 40].map(Duration::from_secs) {
        for (method, passes) in [("BYE", true), ("INVITE", true), ("REFER", false)] {
            let (mut office, mut near) = (office(), End::calling(PBX, OUTSIDE));
            office.talk(&mut near, CARRIER, "");
            let target = format!("Refer-To: <{OUTSIDE}>\n");
            office.ask(&mut near.clone(), "REFER", &target);
            let refer = office.request_at(CARRIER).expect("it passes");
            office.answer(CARRIER, &refer, 202, "");
            office.world.advance(pause);
            office.world.take(PBX);
            office.ask(&mut near, method, &target);
            assert_eq!(office.request_at(CARRIER).is_some(), passes, "{method} {pause:?}");
            assert!(office.response_at(PBX).status.code() < 300, "{method} {pause:?}");
        }
    }
}

#[test]
fn an_invite_that_answers_a_passed_challenge_has_the_same_call_id_and_tag() {
    let (mut office, mut near) = (office(), End::calling(CARRIER, "sip:pbx@a.test"));
    office.ask(&mut near, "INVITE", "");
    let first = office.request_at(PBX).expect("it arrives");
    office.answer(PBX, &first, 401, "WWW-Authenticate: Digest realm=\"x\", nonce=\"1\"");
    let proof = "Authorization: Digest username=\"u\", realm=\"x\", nonce=\"1\", uri=\"sip:x\", \
                 response=\"00\"\n";
    let (mut far, second) = office.talk(&mut near, PBX, proof);
    for name in ["Call-ID", "From"] {
        assert_eq!(text(&second.headers, name), text(&first.headers, name));
    }
    assert_eq!(text(&second.headers, "CSeq"), "2 INVITE");
    office.ask(&mut far, "BYE", "");
    assert!(office.request_at(CARRIER).is_some(), "the dialog is whole");
}
