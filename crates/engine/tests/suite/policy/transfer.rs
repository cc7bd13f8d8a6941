//! Privacy and bills of a transfer that Rehome carries out for a party without REFER.

use std::time::Duration;

use admission::{Bounds, Hashes, Name, User};
use applications::transfer::Transfer;
use call::termination::Order;
use call::trunk::CallerProfile;
use interface::host::Deployed;
use sip_message::{Method, Request};

use super::OUTSIDE;
use super::office::{ANN, BEN, CARRIER, End, Office, PBX, STRANGER, text};

/// A caller that wants privacy is transferred by ann. Returns both ends, and the carrier's INVITE.
fn transferred(target: &str) -> (Office, [End; 2], Request) {
    let mut office =
        Office::with(CallerProfile::Asserted, None, Some(Deployed::of(Transfer::default())));
    let mut caller = End::calling(PBX, "sip:ann@a.test");
    let (mut ann, _) = office.talk(&mut caller, ANN, "Privacy: id\nAllow: INVITE, ACK, BYE\n");
    office.ask(&mut ann, "REFER", &format!("Refer-To: <{target}>\n"));
    let invite = office.request_at(CARRIER).expect("the target is called");
    assert_eq!(invite.method, Method::Invite);
    office.answer(CARRIER, &invite, 200, "");
    (office, [caller, ann], invite)
}

#[test]
fn a_withheld_number_stays_withheld() {
    let (office, _, invite) = transferred(OUTSIDE);
    assert!(office.world.events.iter().all(|events| events.subject.is_withheld));
    assert_eq!(office.conversations(), 1);
    assert_eq!(text(&invite.headers, "Privacy"), "id");
    assert!(text(&invite.headers, "From").contains("anonymous"));
}

#[test]
fn whoever_takes_a_withheld_caller_over_has_no_cdr_with_its_number() {
    let mut office =
        Office::with(CallerProfile::Asserted, None, Some(Deployed::of(Transfer::default())));
    let mut caller = End::calling(CARRIER, "sip:ann@a.test");
    caller.contact = format!("<sip:+4969111111@{CARRIER}>");
    let (ann, _) = office.talk(&mut caller, ANN, "Privacy: id\n");
    let (_, tag) = ann.to.split_once(";tag=").expect("the dialog has a tag");
    let replaces = format!("Replaces: {};to-tag={tag};from-tag=callee\n", ann.call_id);
    office.ask(&mut End::calling(BEN, "sip:caller@a.test"), "INVITE", &replaces);
    // Nobody answers the re-INVITE, which ends both calls.
    office.world.advance(Duration::from_secs(100));
    let mut cdrs = office.world.accounts.iter().map(|it| &it.0);
    let of_ben = cdrs.find(|cdr| cdr.payer == "sip:ben@a.test").expect("ben has a CDR");
    assert!(of_ben.dialled.starts_with(b"sip:anonymous@"), "{of_ben:?}");
}

#[test]
fn both_calls_are_billed_until_the_last_bye_whatever_the_transferor_does() {
    for replaces in ["", "?Replaces=x%3Bto-tag%3D1%3Bfrom-tag%3D2"] {
        let (mut office, [mut caller, mut ann], _) = transferred(&format!("{OUTSIDE}{replaces}"));
        let talk = Duration::from_secs(10);
        office.ask(&mut ann, "BYE", "");
        office.world.advance(talk);
        let bytes = End { cseq: caller.cseq + 1, ..caller.clone() }.printed("BYE", "").into();
        office.world.input(1, engine::Input::Delayed { bytes, by: talk });
        office.ask(&mut caller, "BYE", "");
        let whole = office
            .world
            .accounts
            .iter()
            .map(|it| &it.0)
            .filter(|it| it.ended_at.since(it.begun_at) >= talk);
        let payers: Vec<_> = whole.map(|it| it.payer.clone()).collect();
        assert_eq!(payers, ["sip:+4969111111@far.test", "sip:ann@a.test"]);
        for (cdr, ..) in &office.world.accounts {
            assert!(interface::identity::Identity::read(&cdr.identity).is_private, "{cdr:?}");
        }
    }
}

#[test]
fn a_strangers_refer_is_neither_carried_out_nor_passed_on() {
    for transfer in [Some(Deployed::of(Transfer::default())), None] {
        let mut office = Office::with(CallerProfile::Asserted, None, transfer);
        let mut stranger = End::calling(STRANGER, "sip:112@a.test");
        office.talk(&mut stranger, CARRIER, "");
        office.ask(&mut stranger, "REFER", "Refer-To: <sip:ann@a.test>\n");
        assert_eq!(office.response_at(STRANGER).reason, "Only Users Transfer");
        assert_eq!(office.request_at(ANN), None);
        assert_eq!(office.request_at(CARRIER), None);
        assert!(office.world.accounts.is_empty(), "the call goes on");
    }
}

fn office() -> Office {
    Office::with(CallerProfile::Asserted, None, Some(Deployed::of(Transfer::default())))
}

fn tag_of(address: &str) -> &str {
    address.split_once(";tag=").expect("the dialog has a tag").1
}

#[test]
fn whoever_takes_a_call_over_is_told_its_caller_unless_that_is_hidden() {
    let hidden = "\"Anonymous\" <sip:anonymous@anonymous.invalid>";
    for (more, expected) in [
        ("", "<sip:+4969111111@far.test>"),
        ("Privacy: id\n", hidden),
        ("Show: sip:7@a.test\n", hidden),
    ] {
        let mut office = office();
        let (ann, _) = office.talk(&mut End::calling(CARRIER, "sip:ann@a.test"), ANN, more);
        let named =
            format!("Replaces: {};to-tag={};from-tag=callee\n", ann.call_id, tag_of(&ann.to));
        office.ask(&mut End::calling(BEN, "sip:caller@a.test"), "INVITE", &named);
        let reinvite = office.request_at(CARRIER).expect("the caller is moved");
        assert_eq!(text(&reinvite.headers, "Rehome-Connected"), "");
        office.answer(CARRIER, &reinvite, 200, "");
        office.world.advance(Duration::from_millis(20));
        let answer = office.response_at(BEN);
        assert_eq!(answer.status.code(), 200);
        assert_eq!(text(&answer.headers, "P-Asserted-Identity"), expected, "{more}");
    }
}

#[test]
fn a_phone_cannot_choose_what_its_partner_shows() {
    let claim = "Rehome-Connected: <sip:boss@a.test>\n";
    let (_, invite) = office().talk(&mut End::calling(ANN, "sip:ben@a.test"), BEN, claim);
    assert!(!String::from_utf8_lossy(&invite.print()).contains("boss"));
}

#[test]
fn the_target_of_an_early_transfer_rings_on_at_the_transferors_cost() {
    let mut office = office();
    let mut consulting = End::calling(ANN, OUTSIDE);
    office.ask(&mut consulting, "INVITE", "");
    let first = office.request_at(CARRIER).expect("the target rings");
    office.answer(CARRIER, &first, 180, "");
    let to = text(&office.response_at(ANN).headers, "To");
    let named =
        format!("Replaces: {};to-tag={};from-tag=caller\n", consulting.call_id, tag_of(&to));
    let mut ben = End::calling(BEN, "sip:a.test");
    office.ask(&mut ben, "INVITE", &named);
    assert_eq!(office.response_at(ANN).status.code(), 487);
    let answer = office.response_at(BEN);
    ben.learn(&answer.headers);
    ben.to = text(&answer.headers, "To");
    office.ask(&mut ben, "ACK", "");

    office.world.advance(Duration::from_millis(1_100));
    assert_eq!(office.request_at(CARRIER), None, "the target is not disturbed");
    office.answer(CARRIER, &first, 486, "");
    office.world.advance(Duration::from_millis(100));
    let back = office.request_at(ANN).expect("the call comes back");
    assert!(text(&back.headers, "From").contains("ben@"), "{back:?}");
    let outside = office.world.accounts.iter().map(|it| &it.0).filter(|it| !it.trunk.is_empty());
    let payers: Vec<_> = outside.map(|it| it.payer.clone()).collect();
    assert_eq!(payers, ["sip:ann@a.test"]);
}

/// Ann gets a call, consults the target, connects the two and hangs up.
fn put_through(office: &mut Office, target: &str) {
    let mut caller = End::calling(PBX, "sip:ann@a.test");
    let (mut ann, _) = office.talk(&mut caller, ANN, "Allow: INVITE, ACK, BYE\n");
    let mut consulting = End::calling(ANN, target);
    office.talk(&mut consulting, CARRIER, "");
    // Replaces alone finds the target, whose Contact need not be the number that was dialled.
    let replaces =
        format!("{}%3Bto-tag%3D{}%3Bfrom-tag%3Dcaller", consulting.call_id, tag_of(&consulting.to));
    office.ask(&mut ann, "REFER", &format!("Refer-To: <{OUTSIDE}?Replaces={replaces}>\n"));
    let moving = office.request_at(CARRIER).expect("the target is moved");
    office.answer(CARRIER, &moving, 200, "");
    office.world.advance(Duration::from_millis(100));
    office.ask(&mut ann, "BYE", "");
    office.world.take(CARRIER);
}

#[test]
fn a_call_that_was_put_through_to_the_emergency_service_has_no_longest_duration() {
    for (target, is_ended) in [(OUTSIDE, true), ("sip:112@a.test", false)] {
        let mut office = office();
        office.world.config.setting.limits.duration_max_s = 5;
        for engine in [1, 2] {
            let config = Box::new(office.world.config.clone());
            office.world.input(engine, engine::Input::Changed(config));
        }
        put_through(&mut office, target);

        office.world.advance(Duration::from_secs(6));
        let last = office.request_at(CARRIER);
        assert_eq!(last.is_some_and(|it| it.method == Method::Bye), is_ended, "{target}");
    }
}

#[test]
fn locking_a_transferor_ends_what_she_has_put_through_unless_that_is_an_emergency_call() {
    for (target, is_ended) in [(OUTSIDE, true), ("sip:112@a.test", false)] {
        let mut office = office();
        let hashes = Hashes::of("ann", "a.test", "secret");
        // Only the calls of a user with bounds can be found by that user.
        let bounds = Bounds { calls_max: Some(4), ..Bounds::default() };
        let name = Name { name: "ann".into(), domain: "a.test".into() };
        let user = User { name: "ann".into(), domain: "a.test".into(), hashes, ..User::default() };
        office.world.users.insert(name, User { bounds, ..user }.into());

        put_through(&mut office, target);

        let lock = Order { user: Some("sip:ann@a.test".into()), calls: true, ..Order::default() };
        office.world.input(2, engine::Input::Told(Box::new(lock.told(99, None))));
        office.world.advance(Duration::from_secs(1));
        let last = office.request_at(CARRIER);
        assert_eq!(last.is_some_and(|it| it.method == Method::Bye), is_ended, "{target}");
    }
}

#[test]
fn a_trunk_is_invited_to_send_a_refer_only_if_the_far_party_follows_it() {
    for (callee, uri, expected) in
        [(ANN, "sip:ann@a.test", "INVITE, REFER"), (CARRIER, "sip:112@a.test", "INVITE")]
    {
        let mut office = office();
        office.ask(&mut End::calling(CARRIER, uri), "INVITE", "Allow: INVITE, REFER\n");
        let invite = office.request_at(callee).expect("the call arrives");
        assert_eq!(text(&invite.headers, "Allow"), expected);
        office.answer(callee, &invite, 200, "Allow: INVITE, REFER");
        assert_eq!(text(&office.response_at(CARRIER).headers, "Allow"), expected);
    }
}

#[test]
fn an_attended_transfer_may_name_the_contact_of_a_colleague() {
    for (contact, expected) in [
        ("sip:ann@10.0.0.9?Replaces=c", Some("<sip:ann@a.test?Replaces=c>")),
        ("sip:ann@10.0.0.9", None),
        ("sip:nobody@10.0.0.9?Replaces=c", None),
    ] {
        let mut office = office();
        let mut ann = End::calling(ANN, "sip:ben@a.test");
        office.talk(&mut ann, BEN, "");
        office.ask(&mut ann, "REFER", &format!("Refer-To: <{contact}>\n"));
        let passed = office.request_at(BEN).map(|refer| text(&refer.headers, "Refer-To"));
        assert_eq!(passed.as_deref(), expected, "{contact}");
    }
}
