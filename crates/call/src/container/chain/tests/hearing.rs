//! Calls whose relay, phones and application answer by themselves, so that tests can ask what a
//! phone hears.

mod codecs;
mod ending;
mod missing_rtp;
mod quality;
mod relay;
mod sources;

use std::sync::Arc;
use std::time::Duration;

use interface::Relay;

use super::*;
use crate::media::order::Order;
use crate::message::sdp::formats;
use crate::message::sdp::reader::Sdp;
use relay::Model;

const TICK: Duration = Duration::from_millis(250);

#[derive(Clone)]
struct Handset {
    codec: u8,
    protocol: &'static str,
    direction: &'static str,
    /// How it answers its first INVITE.
    status: u16,
    is_dead: bool,
    allow: &'static str,
    /// The status of its responses within the call.
    later_status: u16,
    /// How many of its messages it has read.
    read: usize,
    /// The last SDP that it has accepted.
    told: Bytes,
}

struct Scene {
    stage: Stage,
    relay: Model,
    phones: BTreeMap<&'static str, Handset>,
    /// What the application answers to its next event.
    actions: Vec<Value>,
    /// How many effects the relay has seen.
    seen: usize,
    /// How many replies of the relay an engine would have stepped without a copy of the call.
    uncopied: usize,
}

impl Scene {
    /// All phones are those of users.
    fn new(relay: Relay) -> Self {
        let mut stage = Stage::with_relay(relay, &["app"]);
        let rules = admission::Config { domains: vec!["d.test".into()], ..Default::default() };
        stage.world.setting.rules = Some(Arc::new(rules));
        let media = stage.world.setting.media.as_mut().expect("it has a relay");
        media.music = Some("hold.wav".into());
        media.transcodes = true;
        let handset = Handset {
            codec: 0,
            protocol: "RTP/AVP",
            direction: "sendrecv",
            status: 200,
            is_dead: false,
            allow: "INVITE, ACK, CANCEL, BYE, UPDATE",
            later_status: 200,
            read: 0,
            told: Bytes::new(),
        };
        let phones = PHONES.map(|name| (name, handset.clone())).into();
        Self { stage, relay: Model::default(), phones, actions: Vec::new(), seen: 0, uncopied: 0 }
    }

    /// Alice talks with the desk.
    fn talking(relay: Relay) -> Self {
        let mut scene = Self::new(relay);
        scene.call(&[dial("desk"), link("caller", "desk")]);
        scene
    }

    fn phone(&mut self, name: &str) -> &mut Handset {
        self.phones.get_mut(name).expect("a phone")
    }

    /// The offer of a phone, or its answer to one.
    fn sdp(&self, name: &str, offer: &[u8]) -> String {
        let Handset { codec, protocol, direction, .. } = self.phones[name];
        let sends = direction.contains("send") && (offer.is_empty() || Sdp(offer).takes_audio());
        let takes = direction.contains("recv") && (offer.is_empty() || Sdp(offer).sends_audio());
        let direction = [["inactive", "recvonly"], ["sendonly", "sendrecv"]][usize::from(sends)]
            [usize::from(takes)];
        let ip = address(name).ip();
        format!(
            "v=0\r\no=- 1 1 IN IP4 {ip}\r\ns=-\r\nc=IN IP4 {ip}\r\nt=0 0\r\n\
             m=audio 5000 {protocol} {codec}\r\na={direction}\r\n"
        )
    }

    fn call(&mut self, actions: &[Value]) {
        let mut invite = self.stage.world.invite();
        invite.body = self.sdp("alice", &[]).into();
        self.actions = actions.into();
        self.stage.request("alice", &invite);
        self.run(1);
    }

    fn act(&mut self, actions: &[Value]) {
        self.actions = actions.into();
        self.stage.sends("alice", Method::Info);
        self.run(1);
    }

    fn offer(&mut self, name: &str, direction: &'static str) {
        self.phone(name).direction = direction;
        self.stage.offers(name, Method::Invite, &self.sdp(name, &[]));
        self.run(1);
    }

    fn kill_relay(&mut self) {
        self.relay.die();
        self.stage.input(Input::Nudged);
        self.run(1);
    }

    fn hears(&self, name: &str) -> Vec<String> {
        self.relay.sources_for(&self.phones[name].told, self.stage.world.now)
    }

    fn count(&self, name: &str, method: Method) -> usize {
        self.stage.requests(name).filter(|request| request.method == method).count()
    }

    fn run(&mut self, seconds: u64) {
        let end = self.stage.world.now + secs(seconds);
        loop {
            while self.answer_order()
                || self.answer_event()
                || PHONES.into_iter().any(|it| self.read(it))
            {
                for name in PHONES {
                    assert!(self.hears(name).len() <= 1, "{name} hears {:?}", self.hears(name));
                }
            }
            if self.stage.world.now >= end {
                return;
            }
            self.relay.receive();
            let sent = self.stage.world.after(TICK);
            self.stage.note(sent);
        }
    }

    fn answer_order(&mut self) -> bool {
        let Some(effect) = self.stage.world.accounts.get(self.seen).cloned() else { return false };
        self.seen += 1;
        if let Effect::Ask(question) = effect
            && let Ok(order) = serde_json::from_slice::<Order>(&question.body)
            && let Some(result) = self.relay.carry_out(order, self.stage.world.now)
        {
            let result = result.map(|done| json!(done).to_string().into());
            let replied = Replied { id: question.id, result, affinity: None };
            let before = self.stage.world.call.clone();
            self.stage.input(Input::Replied(&replied));
            if before.is_moved_on_by_reply(&replied) {
                let after = &self.stage.world.call;
                assert!(!after.crossing.is_told_by(&before.crossing, u32::MAX), "it is news");
                assert!(!after.is_moved_on_by_reply(&replied), "its repetition is none");
                self.uncopied += 1;
            }
        }
        true
    }

    fn answer_event(&mut self) -> bool {
        let Some((id, _)) = self.stage.step("app") else { return false };
        self.stage.replies(id, &json!({ "actions": std::mem::take(&mut self.actions) }));
        true
    }

    /// A phone takes its next message.
    fn read(&mut self, name: &'static str) -> bool {
        let Handset { read, is_dead, .. } = self.phones[name];
        let Some(message) = self.stage.got.get(name).and_then(|all| all.get(read)).cloned() else {
            return false;
        };
        self.phone(name).read += 1;
        let body = match message {
            _ if is_dead => return true,
            Message::Request(request) if request.method == Method::Ack => request.body,
            Message::Request(request) => self.respond(name, &request),
            Message::Response(response) => {
                if response.status.is_success() && !response.body.is_empty() {
                    self.stage.sends(name, Method::Ack);
                }
                response.body
            }
        };
        if !body.is_empty() {
            self.phone(name).told = body;
        }
        true
    }

    /// Gives the SDP that the phone has accepted. Its Allow lacks INFO.
    fn respond(&mut self, name: &str, request: &Request) -> Bytes {
        let Handset { codec, status, allow, later_status, .. } = self.phones[name];
        let offered = formats::of(&request.body);
        let is_first = request.method == Method::Invite && request.headers.to_tag() == Ok(None);
        let lacks_codec = !offered.is_empty() && offered.iter().all(|it| it.number != codec);
        let status = match status {
            _ if lacks_codec => 488,
            183 if is_first && offered.is_empty() => 480,
            _ if is_first => status,
            _ => later_status,
        };
        let mut response = response_to(request, name, status);
        response.headers.set(HeaderName::Allow, allow);
        if later_status == 480 {
            response.reason = crate::message::fields::CONNECTION_GONE.into();
        }
        let is_described = request.method == Method::Invite && (183..300).contains(&status);
        if is_described {
            response.headers.set(HeaderName::ContentType, "application/sdp");
            response.body = self.sdp(name, &request.body).into();
        }
        self.stage.response(name, &response);
        if is_described { request.body.clone() } else { Bytes::new() }
    }
}

#[test]
fn the_replies_about_offer_answer_and_end_need_no_copy_of_the_call() {
    let mut scene = Scene::talking(Relay::Always);
    scene.stage.sends("alice", Method::Bye);
    scene.run(1);
    assert_eq!(scene.uncopied, 3);
}
