//! What a dialog is called at its other end, and whom a request about it is for.

use sip_message::{HeaderName, Method, Request};

use super::{forget_names, is_for_a_dialog, named_call};
use crate::tests::{World, requests, responses, setting, tagged};

/// A call of alice's and bob's, and what each of their phones calls its dialog with us.
struct Names {
    world: World,
    alices: [String; 3],
    bobs: [String; 3],
}

fn names() -> Names {
    let mut world = World::new();
    let (at_alice, at_bob) = world.answered();
    let text = |bytes: &bytes::Bytes| String::from_utf8_lossy(bytes).into_owned();
    let ours = at_alice.headers.to_tag().expect("a To").expect("a tag");
    let alices = ["call-1".to_owned(), text(&ours), "alice".to_owned()];
    let ours = at_bob.headers.from_tag().expect("a From").expect("a tag");
    let call_id = text(at_bob.headers.call_id().expect("a Call-ID"));
    Names { world, alices, bobs: [call_id, text(&ours), "bob".to_owned()] }
}

/// Carol's INVITE to our own address, about the dialog of these identifiers.
fn invite(header: &HeaderName, value: String) -> Request {
    let mut request = Request::new(Method::Invite, "sip:198.51.100.1:5060".parse().expect("a URI"));
    request.headers.push(HeaderName::Route, "<sip:198.51.100.1;lr>");
    request.headers.push(header.clone(), value);
    request
}

fn replaces([call_id, to, from]: &[String; 3]) -> String {
    format!("{call_id};to-tag={to};from-tag={from}")
}

#[test]
fn each_phone_hears_its_own_identifiers_at_its_own_address() {
    let Names { world, alices, bobs } = names();
    let secret = setting().secret;
    let cases = [
        (&alices, "sip:bob@192.0.2.2:5060", [&bobs[0], &bobs[2], &bobs[1]]),
        (&bobs, "sip:alice@192.0.2.1:5060", [&alices[0], &alices[2], &alices[1]]),
    ];
    for (said, uri, [call_id, to, from]) in cases {
        for header in [HeaderName::Replaces, HeaderName::Join] {
            let request = invite(&header, replaces(said) + ";early-only;x=1");
            assert_eq!(named_call(&request, &secret), Some(world.call.key()));
            let aimed = world.call.aim(&request, &secret).expect("the dialog is there");
            assert_eq!(aimed.uri.to_string(), uri);
            assert!(!aimed.headers.contains(&HeaderName::Route), "the phone has no route set");
            let value = format!("{call_id};to-tag={to};from-tag={from};early-only;x=1");
            assert_eq!(aimed.headers.get(&header), Some(&value.into()));
            // Its receiver may be another engine, which reads it again.
            assert!(is_for_a_dialog(&aimed.headers, &secret));
            assert_eq!(world.call.aim(&aimed, &secret), Some(aimed));
        }
    }
}

#[test]
fn all_three_identifiers_have_to_fit() {
    let Names { world, alices, bobs } = names();
    let secret = setting().secret;
    let [call_id, to, from] = alices.clone();
    let wrong = [
        ["another".to_owned(), to.clone(), from.clone()],
        [call_id.clone(), to.clone(), "0".to_owned()],
        [call_id.clone(), to.clone(), "bob".to_owned()],
        [call_id.clone(), bobs[1].clone(), from.clone()],
        [call_id, to, String::new()],
    ];
    for said in &wrong {
        let request = invite(&HeaderName::Replaces, replaces(said));
        assert_eq!(world.call.aim(&request, &secret), None, "{said:?}");
    }
}

#[test]
fn a_dialog_without_another_end_is_none() {
    let Names { mut world, alices, .. } = names();
    assert_eq!(requests(&world.sends(Method::Bye, &at_alice(&alices))).len(), 1);
    let request = invite(&HeaderName::Replaces, replaces(&alices));
    assert_eq!(world.call.aim(&request, &setting().secret), None);
}

fn at_alice(alices: &[String; 3]) -> sip_message::Response {
    let mut invite = Request::new(Method::Invite, "sip:bob@example.com".parse().expect("a URI"));
    invite.headers.push(HeaderName::To, "<sip:bob@example.com>");
    tagged(&invite, 200, &alices[1])
}

#[test]
fn each_early_dialog_has_its_own_other_end() {
    let mut world = World::new();
    let invited = world.invite();
    let to_bob = requests(&world.request(invited)).remove(0);
    let secret = setting().secret;
    for fork in ["desk", "mobile"] {
        let ringing = responses(&world.response(tagged(&to_bob, 180, fork))).remove(0);
        let ours = ringing.headers.to_tag().expect("a To").expect("a tag");
        let ours = String::from_utf8_lossy(&ours).into_owned();
        let said = replaces(&["call-1".to_owned(), ours, "alice".to_owned()]);
        let aimed = world.call.aim(&invite(&HeaderName::Replaces, said), &secret);
        let value = aimed.expect("it rings").headers.get(&HeaderName::Replaces).cloned();
        let value = String::from_utf8_lossy(&value.expect("kept")).into_owned();
        assert!(value.contains(&format!(";to-tag={fork};")), "{value}");
    }
}

#[test]
fn a_request_within_a_dialog_stays_on_its_way() {
    let Names { mut world, alices, bobs } = names();
    let secret = setting().secret;
    let mut refer = world.within(Method::Refer, &at_alice(&alices));
    let [call_id, ours, alice] = &alices;
    let said = format!("{call_id};local-tag={alice};remote-tag={ours}");
    refer.headers.push(HeaderName::TargetDialog, said.clone());
    let aimed = world.call.aim(&refer, &secret).expect("the dialog is there");
    assert_eq!(aimed.uri, refer.uri);
    let value = format!("{};local-tag={};remote-tag={}", bobs[0], bobs[1], bobs[2]);
    assert_eq!(aimed.headers.get(&HeaderName::TargetDialog), Some(&value.clone().into()));
    let to_bob = requests(&world.request(aimed)).remove(0);
    assert_eq!(to_bob.headers.get(&HeaderName::TargetDialog), Some(&value.into()));
    forget_names(&mut refer, &secret);
    assert!(!refer.headers.contains(&HeaderName::TargetDialog), "nobody would know it");
}

#[test]
fn what_is_not_ours_names_no_call() {
    let secret = setting().secret;
    let foreign = "a@b.example;to-tag=1;from-tag=2".to_owned();
    assert_eq!(named_call(&invite(&HeaderName::Replaces, foreign), &secret), None);
    let Names { alices, .. } = names();
    let mut twice = invite(&HeaderName::Replaces, replaces(&alices));
    twice.headers.push(HeaderName::Replaces, replaces(&alices));
    assert_eq!(named_call(&twice, &secret), None, "it is refused");
    let mut ack = invite(&HeaderName::Replaces, replaces(&alices));
    ack.method = Method::Ack;
    assert_eq!(named_call(&ack, &secret), None);
}
