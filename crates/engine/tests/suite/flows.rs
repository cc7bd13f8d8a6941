//! Phones on connections. The tests play the edge: what is sent to a closed connection gets 430.

mod receipts;
mod registering;
mod sips;
mod way_back;

use std::net::SocketAddr;
use std::time::Duration;

use applications::ring::Ring;
use call::{Connection, Flow, KeepAlive, Peer, Replied, Transport};
use engine::{Input, Limits};
use interface::host::Deployed;
use sip_message::{HeaderName, Message, Method, Request, Response, StatusCode};
use user_agent::{Dialog, UserAgent};
use vocab::SiteId;

use crate::registrations::registrar;
use crate::ua::{names, requests, responses};
use crate::world::{ALICE, BOB, World, b2bua, setting};

const FIRST: &str = ";+sip.instance=\"<urn:uuid:1>\";reg-id=1";
const SECOND: &str = ";+sip.instance=\"<urn:uuid:1>\";reg-id=2";
const OTHER_PHONE: &str = ";+sip.instance=\"<urn:uuid:2>\";reg-id=1";

/// One flow of a phone.
struct Phone {
    peer: Peer,
    agent: UserAgent,
}

impl Phone {
    /// On the connection of this number, behind a NAT.
    fn on(user: &str, transport: Transport, number: u16) -> Self {
        let connection = Connection::new(number.into());
        let flow = Some(Flow { edge: ([10, 9, 9, 9], 5070).into(), connection });
        let peer = Peer { transport, addr: ([203, 0, 113, 7], 40_000 + number).into(), flow };
        let inside = ([10, 0, 0, 5], 50_000 + number).into();
        Self { peer, agent: UserAgent::new(user, inside, inside) }
    }

    fn on_udp(user: &str, addr: SocketAddr) -> Self {
        Self { peer: addr.into(), agent: UserAgent::new(user, addr, addr) }
    }

    fn dialog(&mut self, to: &str) -> Dialog {
        let from = format!("sip:{}@home.test", self.agent.name);
        Dialog::outgoing(&mut self.agent, &from, to)
    }

    fn register(&mut self, params: &str) -> Request {
        let (name, at) = (self.agent.name.clone(), self.agent.local);
        let mut dialog = self.dialog(&format!("sip:{name}@home.test"));
        let mut request = dialog.request(&mut self.agent, Method::Register);
        let mut via = request.headers.via_top().expect("a Via").expect("one");
        via.set_param("rport", None);
        via.transport = self.peer.transport.name().into();
        request.headers.set(HeaderName::Via, via.print());
        request.headers.set(HeaderName::Contact, format!("<sip:{name}@{at}>{params}"));
        request.headers.push(HeaderName::Supported, "outbound");
        request
    }
}

struct Office {
    world: World,
    closed: Vec<Peer>,
}

impl Office {
    fn new() -> Self {
        Self::with(1, None)
    }

    fn with(site: u16, keep_alive: Option<KeepAlive>) -> Self {
        Self::changed(site, |setting| setting.phones.keep_alive = keep_alive)
    }

    fn changed(site: u16, change: impl FnOnce(&mut call::Setting)) -> Self {
        let domains = vec!["home.test".to_owned()];
        let mut setting = setting(SiteId(site), vec![b2bua(), registrar()]);
        setting.chain.push(Deployed::of(Ring { domains, ring_s: 30, ..Ring::default() }));
        change(&mut setting);
        let limits = Limits { cache_calls_max: 0, ..Limits::default() };
        Self { world: World::of_setting(limits, setting), closed: Vec::new() }
    }

    fn deliver(&mut self, source: Peer, bytes: bytes::Bytes) {
        self.world.input(1, Input::Datagram { source, bytes, offered_by: None });
        while let Some(question) = self.world.questions.pop() {
            let replied =
                Replied { id: question.id, result: Ok(r#"{"known":true}"#.into()), affinity: None };
            self.world.input(2, Input::Replied { key: question.key, replied });
        }
        self.refuse_for_closed();
    }

    fn refuse_for_closed(&mut self) {
        for peer in self.closed.clone() {
            for request in requests(self.take(peer)) {
                assert_ne!(request.method, Method::Ack, "no 430 is acknowledged");
                let mut gone = Response::to_request(&request, StatusCode::FLOW_FAILED);
                gone.reason = vocab::FLOW_GONE.into();
                self.deliver(peer, gone.print());
            }
        }
    }

    fn after(&mut self, seconds: u64) {
        for _ in 0..seconds * 4 {
            self.world.advance(Duration::from_millis(250));
            self.refuse_for_closed();
        }
    }

    fn take(&mut self, peer: Peer) -> Vec<Message> {
        if !peer.transport.is_stream() {
            return self.world.take(peer.addr);
        }
        self.world.streamed.extract_if(.., |(to, _)| *to == peer).map(|(_, it)| it).collect()
    }

    /// What a phone has received since the last look.
    fn heard(&mut self, phone: &Phone) -> String {
        names(&self.take(phone.peer)).join(" ")
    }

    #[track_caller]
    fn response(&mut self, phone: &Phone) -> Response {
        responses(self.take(phone.peer)).pop().expect("it has a response")
    }

    #[track_caller]
    fn register(&mut self, phone: &mut Phone, params: &str) -> Response {
        self.deliver(phone.peer, phone.register(params).print());
        let ok = self.response(phone);
        assert_eq!(ok.status, StatusCode::OK);
        ok
    }

    fn send(&mut self, phone: &mut Phone, dialog: &mut Dialog, method: Method) {
        self.deliver(phone.peer, dialog.request(&mut phone.agent, method).print());
    }

    fn dial(&mut self, phone: &mut Phone, to: &str) -> Dialog {
        let mut dialog = phone.dialog(to);
        self.send(phone, &mut dialog, Method::Invite);
        dialog
    }

    /// A phone has received this request, and answers it with 200.
    #[track_caller]
    fn accept(&mut self, phone: &Phone, method: Method) -> Request {
        let request = requests(self.take(phone.peer)).pop().expect("it has a request");
        assert_eq!(request.method, method);
        self.deliver(phone.peer, phone.agent.answer(&request, StatusCode::OK).print());
        request
    }

    /// An answered call: the dialogs of caller and callee.
    #[track_caller]
    fn call(&mut self, caller: &mut Phone, to: &str, callee: &Phone) -> [Dialog; 2] {
        let mut dialog = self.dial(caller, to);
        let invite = self.accept(callee, Method::Invite);
        dialog.confirm(&self.response(caller));
        self.send(caller, &mut dialog, Method::Ack);
        assert_eq!(self.heard(callee), "ACK");
        [dialog, Dialog::incoming(&invite, &callee.agent.tag())]
    }
}

fn text(response: &Response) -> String {
    String::from_utf8_lossy(&response.print()).into()
}

#[test]
fn a_browser_with_a_sips_contact_behind_a_tls_proxy_is_rung_on_its_connection() {
    let mut office = Office::new();
    let mut bob = Phone::on("bob", Transport::Ws, 1);
    let mut register = bob.register("");
    register.headers.set(HeaderName::Contact, "<sips:bob@browser.invalid;transport=wss>");
    office.deliver(bob.peer, register.print());
    assert_eq!(office.response(&bob).status, StatusCode::OK);
    let mut alice = Phone::on("alice", Transport::Tls, 2);
    for (uri, heard) in [("sips:bob@home.test", ""), ("sip:bob@home.test", "INVITE")] {
        let invite = alice.dialog(uri).request(&mut alice.agent, Method::Invite);
        office.deliver(alice.peer, invite.print());
        assert_eq!(office.heard(&bob), heard, "{uri}");
    }
}

#[test]
fn the_answer_to_options_names_all_that_the_server_does() {
    let (mut office, mut alice) = (Office::new(), Phone::on("alice", Transport::Tcp, 1));
    let options = alice.dialog("sip:192.0.2.1").request(&mut alice.agent, Method::Options);
    office.deliver(alice.peer, options.print());
    let headers = office.response(&alice).headers;
    assert!(["PRACK", "REGISTER"].iter().all(|it| headers.has_option_tag(&HeaderName::Allow, it)));
    let supported = headers.get(&HeaderName::Supported);
    assert_eq!(supported, Some(&"timer, replaces, 100rel, outbound".into()));
}
