//! The example of click to call, which serves its own page, in a real browser.

use std::net::SocketAddr;

use sip_message::{Message, Method};

use super::script::{PATIENCE, Script, example, node};
use crate::harness::admin::Admin;
use crate::harness::agent::Agent;
use crate::harness::config::{self, Intake};
use crate::harness::program::assert_has;
use crate::harness::stage::Stage;
use crate::harness::two_sites::whole_site;
use crate::harness::wait_for;

/// A phone that answers at once, and remembers where it was last told to send its sound.
struct Phone {
    agent: Agent,
    /// It is busy for so many calls at first.
    busy_for: u32,
    calls: u32,
    byes: u32,
    session: String,
}

impl Phone {
    fn new(stage: &Stage, name: &str, edge: SocketAddr, media_port: u16, busy_for: u32) -> Self {
        let mut agent = Agent::new(name, stage.address(), edge);
        agent.media_port = media_port;
        Self { agent, busy_for, calls: 0, byes: 0, session: String::new() }
    }

    fn turn(&mut self) {
        self.agent.turn();
        while let Some(heard) = self.agent.take(|_| true) {
            let Message::Request(request) = heard.message else { continue };
            let is_call = request.method == Method::Invite && request.headers.to_tag() == Ok(None);
            self.calls += u32::from(is_call);
            self.byes += u32::from(request.method == Method::Bye);
            if is_call || !request.body.is_empty() {
                self.session = String::from_utf8_lossy(&request.body).into_owned();
            }
            if request.method != Method::Ack {
                self.agent.respond(&request, if self.calls <= self.busy_for { 486 } else { 200 });
            }
        }
    }

    fn talks_to(&self, other: &Self) -> bool {
        let media = format!("m=audio {} RTP/AVP 8", other.agent.media_port);
        [&media, "c=IN IP4 127.0.0.1", "a=sendrecv"].iter().all(|line| self.session.contains(line))
    }
}

#[test]
fn a_click_in_a_browser_rings_two_phones_and_connects_them() {
    let stage = Stage::new("sdk_click_to_call");
    let [sip, steps, page] = stage.addresses();
    let mut alice = Phone::new(&stage, "alice", sip, 4_000, 0);
    let mut bob = Phone::new(&stage, "bob", sip, 5_000, 1);
    // A name is text to the page, whatever it looks like.
    let phones = format!("Alice=sip:alice@{},<Bob>=sip:bob@{}", alice.agent.local, bob.agent.local);
    let mut command = example("click_to_call/app.py");
    let _example = Script::serve(&stage, "example", command.env("PHONES", phones), steps);
    let sections = format!(
        "[application.click]\nurl = 'http://{steps}/'\n\
         [application.private]\nurl = 'http://{steps}/'\n\
         [web]\nlisten = '{page}'\napplications = ['click']\n"
    );
    let intake = config::sip(sip, &Intake::Listen(sip), bob.agent.local, 500);
    let _node = whole_site(&stage, 1, stage.address(), &intake, &sections).serving();
    for (method, path, part) in [
        ("GET", "/click/", "content-type: text/html; charset=utf-8"),
        ("PUT", "/click/call?a=Alice", "HTTP/1.1 400"),
        ("GET", "/click/other", "HTTP/1.1 404"),
        ("GET", "/private/", "HTTP/1.1 404"),
        ("GET", "/v1/health", "HTTP/1.1 404"),
    ] {
        let answer = Admin { address: page, host: None }.exchange(method, path, "");
        assert_has(&String::from_utf8_lossy(&answer.expect("it is served")), &[part]);
    }

    let url = format!("http://{page}/click");
    let mut browser = Script::start(&stage, "browser", node("test/browser.mjs").arg(url));
    let mut until = |what: &str, is_so: &mut dyn FnMut(&Phone, &Phone) -> bool| {
        wait_for(what, PATIENCE, || {
            alice.turn();
            bob.turn();
            is_so(&alice, &bob).then_some(())
        });
    };
    until("the second call", &mut |_, _| browser.has_said("are connected"));
    until("sound in both ways", &mut |alice, bob| alice.talks_to(bob) && bob.talks_to(alice));
    browser.press_enter();
    until("the end on the page", &mut |_, _| browser.has_said("has ended"));
    until("the end at the phones", &mut |alice, bob| [alice.byes, bob.byes] == [2, 1]);
    assert_eq!([alice.calls, bob.calls], [2, 2]);
}
