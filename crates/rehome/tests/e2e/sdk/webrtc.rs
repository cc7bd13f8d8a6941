//! Chromium and a phone with plain RTP hear each other, also after their relay has died. The test
//! does the SIP of both, over UDP.

use std::time::Instant;

use serde_json::{Value, json};
use sip_message::{Message, Method};
use user_agent::Dialog;

use super::script::{PATIENCE, Script, node};
use crate::harness::agent::Agent;
use crate::harness::config::{self, Door};
use crate::harness::rtp::Endpoint;
use crate::harness::servers::rtpengine::Rtpengine;
use crate::harness::stage::Stage;
use crate::harness::two_sites::whole_site;
use crate::harness::wait_for;

/// The tone of the browser.
const HERTZ: u32 = 1_000;
const BROWSER: usize = 0;
const PHONE: usize = 1;

struct Two {
    agents: [Agent; 2],
    browser: Script,
    phone: Endpoint,
    /// The tone of the phone, which is another one each time that it is listened for.
    hertz: u32,
}

impl Two {
    fn browser(&mut self, command: &str, sdp: &[u8]) -> Value {
        let line = json!([command, String::from_utf8_lossy(sdp)]).to_string();
        serde_json::from_str(&self.browser.ask(&line)).expect("it prints JSON")
    }

    /// Lets one of the two make an `offer`, or tells it what was `offered` or `answered`.
    fn describe(&mut self, who: usize, command: &str, sdp: &[u8]) -> String {
        if who == BROWSER {
            return self.browser(command, sdp).as_str().unwrap_or_default().into();
        }
        self.phone.send_to(sdp);
        self.phone.sdp()
    }

    fn call(&mut self, who: usize, user: &str) -> Dialog {
        self.browser("begin", b"");
        let offer = self.describe(who, "offer", b"");
        let agent = &mut self.agents[who];
        let mut dialog =
            Dialog::outgoing(agent, "sip:a@example.net", &format!("sip:{user}@example.net"));
        let mut invite = dialog.request(agent, Method::Invite);
        invite.body = offer.into();
        agent.ask(&invite);
        dialog
    }

    /// Both accept all that has come.
    fn turn(&mut self, dialog: &mut Dialog) {
        for who in [BROWSER, PHONE] {
            self.agents[who].turn();
            let Some(heard) = self.agents[who].take(|_| true) else { continue };
            match heard.message {
                Message::Request(invite) if invite.method == Method::Invite => {
                    self.agents[who].respond(&invite, 100);
                    let answer = self.describe(who, "offered", &invite.body);
                    self.agents[who].accept_with(&invite, &answer);
                }
                Message::Request(ack) if ack.method == Method::Ack => {}
                Message::Request(other) => drop(self.agents[who].respond(&other, 200)),
                Message::Response(answer) if !answer.body.is_empty() => {
                    let ack = dialog.acknowledge(&mut self.agents[who], &answer);
                    self.agents[who].ask(&ack);
                    self.describe(who, "answered", &answer.body);
                }
                Message::Response(other) => assert!(other.status.code() < 300, "{other:?}"),
            }
        }
    }

    fn hear_each_other(&mut self, dialog: &mut Dialog) {
        self.hertz += 100;
        self.phone.set_tone(self.hertz);
        self.phone.forget();
        wait_for(&format!("{HERTZ} Hz, and {} Hz in the browser", self.hertz), PATIENCE, || {
            self.turn(dialog);
            let hears = self.phone.heard(HERTZ).packets >= 25;
            (hears && self.browser("hears", b"") == self.hertz).then_some(())
        });
    }
}

#[test]
fn a_browser_and_a_plain_phone_hear_each_other_also_after_their_relay_died() {
    let stage = Stage::new("webrtc");
    let browser = Script::start(&stage, "browser", &mut node("test/webrtc.mjs"));
    let mut relays = ["a", "b", "c"].map(|name| Rtpengine::start(stage.folder(), name));
    let edge = stage.address();
    let agents = ["browser", "phone"].map(|name| Agent::new(name, stage.address(), edge));
    let text = format!(
        "{}routes = [{{ user_prefix = \"web\", next_hop = \"{}\", profile = \"webrtc\" }}]\n\
         [media]\ndead_after_ms = 20000\n{}",
        config::sip(edge, &Door::Listen(edge), agents[PHONE].local, 500),
        agents[BROWSER].local,
        relays.each_ref().map(Rtpengine::section).concat(),
    );
    let mut site = whole_site(&stage, 1, stage.address(), &text, "");
    site.wait_serving();
    let mut two = Two { agents, browser, phone: Endpoint::new(0), hertz: 300 };
    let mut living: Vec<_> = relays.iter_mut().collect();
    for (caller, callee) in [(BROWSER, "phone"), (PHONE, "web")] {
        let mut dialog = two.call(caller, callee);
        two.hear_each_other(&mut dialog);
        let used = living.iter().position(|relay| !relay.sessions().is_empty());
        living.remove(used.expect("a relay has the call")).kill();
        let killed = Instant::now();
        two.hear_each_other(&mut dialog);
        let ms = killed.elapsed().as_millis();
        stage.say(&format!("to {callee}: 25 packets were heard {ms} ms after the relay's death"));
        let bye = dialog.request(&mut two.agents[caller], Method::Bye);
        two.agents[caller].ask(&bye);
        wait_for("the end of the session", PATIENCE, || {
            two.turn(&mut dialog);
            living.iter().all(|relay| relay.sessions().is_empty()).then_some(())
        });
    }
}
