//! Subscriptions, transfers and `sips:` of a user on a connection. Plain calls are tested with the
//! registrar, in the suite of `engine`.

use sip_message::StatusCode;

use super::watching::with;
use super::*;
use crate::message::flow::PeerFlow;
use crate::tests::{requests, responses};
use crate::{Connection, Flow, News, Peer, Transport};

const LOGGED_IN: (&str, &str) = ("Rehome-Identity", "user=sip:alice@example.com proven");

fn on(connection: u64) -> Peer {
    let flow = Some(Flow { edge: address("desk"), connection: Connection::new(connection) });
    Peer { transport: Transport::Tls, addr: address("alice"), flow }
}

/// The last message is a request on connection 1, which is gone. Alice has registered on 2.
fn finds_alice(stage: &mut Stage, sent: &[Sent]) -> Request {
    assert_eq!(sent.last().expect("it was sent").to, Destination::Peer(on(1)));
    let request = requests(sent).remove(0);
    let mut gone = Response::to_request(&request, StatusCode::FLOW_FAILED);
    gone.reason = vocab::FLOW_GONE.into();
    assert_eq!(stage.input(Input::Response { response: &gone, source: on(1) }), "");
    let question = stage.questions().pop().expect("the registrar is asked").clone();
    assert!(String::from_utf8_lossy(&question.body).contains(r#""user":"sip:alice@example.com""#));
    let found =
        json!({ "line": PeerFlow::to(on(2)).to_string(), "contact": request.uri.to_string() });
    let replied = Replied { id: question.id, result: Ok(found.to_string().into()), affinity: None };
    let again = Sent { to: Destination::Peer(on(2)), message: Message::Request(request.clone()) };
    assert_eq!(stage.world.input(Input::Replied(&replied)), [again]);
    request
}

#[test]
fn a_notify_follows_its_watcher_to_the_next_connection_also_after_a_take_over() {
    let mut stage = Stage::for_events();
    let subscribe = stage.first(Method::Subscribe, &[LOGGED_IN]);
    stage.input(Input::Request { request: &subscribe, source: on(1) });
    stage.hears("a", "begin", &[json!({ "type": "watch", "name": "bob" })]);
    stage.take_over();
    let body = interface::Body::new("text/plain", "on");
    let news = |version| News { name: "lamp:bob".into(), version, body: body.clone() };
    let sent = stage.world.input(Input::News(&news(1)));
    let ok = Response::to_request(&finds_alice(&mut stage, &sent), StatusCode::OK);
    stage.input(Input::Response { response: &ok, source: on(2) });
    assert_eq!(stage.world.input(Input::News(&news(2)))[0].to, Destination::Peer(on(2)));
}

#[test]
fn the_leg_that_replaces_a_dialog_knows_whose_phone_it_leads_to() {
    let (mut first, mut second) = (World::new(), Stage::new(&[]));
    let invite = with(first.invite(), &[LOGGED_IN]);
    let at_bob =
        requests(&first.input(Input::Request { request: &invite, source: on(1) })).remove(0);
    first.response(crate::tests::ok(&at_bob));
    let (id, tag) = (at_bob.headers.call_id().expect("one"), at_bob.headers.from_tag());
    let replaces = [id, &b";from-tag=bob;to-tag="[..], &tag.expect("a From").expect("a tag")];
    let mut invite = with(second.world.invite(), &[("Rehome-Identity", "peer=trunk")]);
    invite.headers.push(HeaderName::Replaces, replaces.concat());
    let request = &first.call.aim(&invite, &first.setting.secret).expect("the dialog is there");
    let (to, source) = (first.call.way_to(request, &first.setting.secret), address("desk").into());
    let sent = second.world.input(Input::Aimed { request, source, to: to.as_ref() });
    assert!(!finds_alice(&mut second, &sent).headers.contains(&interface::identity::HEADER));
}

#[test]
fn what_an_application_adds_to_a_sips_request_goes_by_tls_or_not_at_all() {
    let called = |method| {
        let mut stage = Stage::new(&["a"]);
        stage.world.setting.chain[0].events = [EventKind::Begin].into();
        let request = stage.world.plain(method, "sips:bob@example.com");
        stage.input(Input::Request { request: &request, source: on(1) });
        stage
    };
    for method in [Method::Invite, Method::Message] {
        let mut stage = called(method);
        assert_eq!(stage.hears("a", "begin", &[super::proxying::proxy(false)]), "");
        assert_eq!(stage.after(0), "480>?");
    }
    let mut stage = called(Method::Invite);
    let mut by_name = dial("desk");
    by_name["to"]["uri"] = "sip:desk@carrier.example".into();
    stage.hears("a", "begin", &[by_name, link("caller", "desk")]);
    let to = &stage.world.call.local.client_txs[0].request().to;
    assert!(
        matches!(to, Destination::Host { choice, .. } if choice.transport == Some(Transport::Tls))
    );
    let nobody =
        Response::to_request(stage.last("?", Method::Invite), StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(responses(&stage.world.response(nobody))[0].reason, "SIPS Needs TLS On Every Hop");
}

#[test]
fn the_503_of_an_edge_is_told_from_that_of_a_peer() {
    let mut response =
        Response::to_request(&World::new().invite(), StatusCode::SERVICE_UNAVAILABLE);
    response.headers.set(HeaderName::To, "<sip:bob@example.com>;tag=1");
    assert!(!crate::message::fields::is_unreached(&response));
    // The words of released edges.
    response.reason = "No Connection To The Next Hop".into();
    assert!(crate::message::fields::is_unreached(&response));
}
