//! A hosted PBX with two domains, a trunk and a customer's PBX, whose parties say what they like.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use admission::{Hashes, Name, Peers, TrustedPeer, User};
use call::trunk::{CallerProfile, Trunk};
use interface::host::Deployed;
use interface::{Application, Begin, CALLER, Call, NoSettings, Refused, Target};
use sip_message::{HeaderName, Headers, Message, Method, Request, Response, StatusCode};

use crate::trunks::NoPassword;
use crate::world::World;

pub(super) const CARRIER: SocketAddr = crate::next_hops::A;
pub(super) const PBX: SocketAddr = host(7);
pub(super) const STRANGER: SocketAddr = host(66);
pub(super) const ANN: SocketAddr = host(10);
pub(super) const BEN: SocketAddr = host(11);
/// A user of the other domain.
pub(super) const OUTSIDER: SocketAddr = host(20);
pub(super) const NUMBER_OF_BEN: &str = "+49302222";
const USERS: [(SocketAddr, &str, &str); 3] =
    [(ANN, "ann", "a.test"), (BEN, "ben", "a.test"), (OUTSIDER, "out", "b.test")];

const fn host(last: u8) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(192, 0, 2, last)), 5060)
}

/// Rings users and the PBX. For other calls, the header `Way` chooses what an application does.
struct Exchange;

impl Application for Exchange {
    const NAME: &'static str = "exchange";
    type Settings = NoSettings;
    type State = ();

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, call: &mut Call<()>, it: &interface::Request) -> Result<Begin, Refused> {
        let (callee, way) = (&it.callee, it.header("Way"));
        let mut all = USERS.into_iter().chain([(PBX, "pbx", "a.test")]);
        if let Some((at, name, domain)) = all.find(|(_, name, _)| name == callee) {
            let mut target = Target::new(format!("sip:{name}@{at}"));
            if way == Some("proxy") {
                return Ok(Begin::Proxy { to: vec![target], stay: true });
            }
            target.to = Some(format!("sip:{name}@{domain}"));
            target.caller_id = it.header("Show").map(Into::into);
            call.dial("phone", target, Duration::from_secs(30))?;
            if way == Some("page") {
                call.header("phone", "Answer-Mode", Some("Auto"))?;
            }
            call.link(CALLER, "phone")?;
            return Ok(Begin::Hold);
        }
        let digits: String = callee.chars().filter(char::is_ascii_digit).collect();
        match way {
            Some("proxy") if !it.barred => {
                let to = vec![Target::new(format!("sip:{callee}@{CARRIER}"))];
                return Ok(Begin::Proxy { to, stay: true });
            }
            Some("digits") => call.retarget(&format!("sip:{digits}@a.test"))?,
            Some("plus") if digits.starts_with('0') => call.retarget(&format!(
                "tel:{}",
                digits.replacen("0049", "0", 1).replacen('0', "+49", 1)
            ))?,
            _ => {}
        }
        Ok(Begin::Pass)
    }
}

fn rules() -> admission::Config {
    let dial = ["0", "+49", "!0900", "!+490", "!+49900"].map(String::from).to_vec();
    let peer = |name: &str, at: SocketAddr, dial| {
        let networks = vec![at.to_string().parse().expect("an address")];
        TrustedPeer { name: name.into(), networks, dial, ..TrustedPeer::default() }
    };
    admission::Config {
        domains: vec!["a.test".into(), "b.test".into()],
        peers: Peers::from_iter([
            peer("carrier", CARRIER, None),
            peer("pbx", PBX, Some(dial.clone())),
        ]),
        home_prefixes: dial,
        ..admission::Config::default()
    }
}

/// One end of a dialog.
#[derive(Clone, Debug)]
pub(super) struct End {
    pub(super) at: SocketAddr,
    pub(super) uri: String,
    pub(super) from: String,
    pub(super) to: String,
    pub(super) call_id: String,
    pub(super) contact: String,
    /// The `sent-by` of its Via, with parameters.
    pub(super) via: String,
    pub(super) routes: Vec<String>,
    pub(super) cseq: u32,
}

pub(super) fn text(headers: &Headers, name: &str) -> String {
    let lines: Vec<_> = headers.get_all(&HeaderName::parse(name.as_bytes())).cloned().collect();
    String::from_utf8_lossy(&lines.join(&b',')).into()
}

impl End {
    pub(super) fn calling(at: SocketAddr, uri: &str) -> Self {
        let user = USERS.into_iter().find(|(its, ..)| *its == at);
        let (_, name, domain) = user.unwrap_or((at, "+4969111111", "far.test"));
        Self {
            at,
            uri: uri.into(),
            from: format!("<sip:{name}@{domain}>;tag=caller"),
            to: format!("<{uri}>"),
            call_id: format!("call-{}", at.ip()),
            contact: format!("<sip:me@{at}>"),
            via: at.to_string(),
            routes: Vec::new(),
            cseq: 0,
        }
    }

    pub(super) fn called(at: SocketAddr, invite: &Request) -> Self {
        let [from, to, call_id] = ["To", "From", "Call-ID"].map(|it| text(&invite.headers, it));
        let mut end = Self { from: from + ";tag=callee", to, call_id, ..Self::calling(at, "") };
        end.learn(&invite.headers);
        end
    }

    /// Takes the target, and Rehome's route, from a message that makes the dialog.
    pub(super) fn learn(&mut self, headers: &Headers) {
        self.uri = headers.parsed_contact().expect("a Contact").uri.to_string();
        let routes = text(headers, "Record-Route");
        let ours = routes.split(',').filter(|route| route.contains("198.51.100.1"));
        self.routes = ours.map(String::from).collect();
    }

    pub(super) fn printed(&self, method: &str, more: &str) -> String {
        let Self { uri, from, to, call_id, contact, via, routes, cseq, .. } = self;
        let kind = if method == "CANCEL" { "INVITE" } else { method };
        let routes: String = routes.iter().flat_map(|it| ["Route: ", it, "\n"]).collect();
        let (more, body) = more.split_once('|').unwrap_or((more, ""));
        let head = format!(
            "{method} {uri} SIP/2.0\nVia: SIP/2.0/UDP {via};branch=z9hG4bK{call_id}{kind}{cseq}\n\
             From: {from}\nTo: {to}\nCall-ID: {call_id}\nCSeq: {cseq} {method}\n\
             Contact: {contact}\n{routes}{more}Content-Length: {}\n\n",
            body.len()
        );
        head.replace('\n', "\r\n") + body
    }
}

pub(super) struct Office {
    pub(super) world: World,
}

impl Office {
    /// The policy stage skips the method `unpoliced`.
    pub(super) fn new(caller: CallerProfile, unpoliced: Option<&str>) -> Self {
        Self::with(caller, unpoliced, None)
    }

    pub(super) fn with(
        caller: CallerProfile,
        unpoliced: Option<&str>,
        more: Option<Deployed>,
    ) -> Self {
        let world = crate::next_hops::world("carrier", &[&CARRIER.to_string()], |world| {
            world.guard(rules());
            let setting = &mut world.config.setting;
            setting.accounts = true;
            setting.emits_events = true;
            setting.unpoliced = unpoliced.map(|name| Method::parse(name.as_bytes()));
            setting.chain = vec![Deployed::of(Exchange)];
            setting.chain.extend(more);
            setting.trunks = Arc::new(vec![Trunk {
                format: None,
                name: "carrier".into(),
                account: "sip:acme@carrier.test".parse().expect("a URI"),
                outbound: Default::default(),
                capacity: Default::default(),
                has_password: false,
                carrier: Arc::new(NoPassword),
                register: None,
                caller,
                number: Some("+49301110".into()),
                numbers: Arc::new([("ben@a.test".into(), NUMBER_OF_BEN.into())].into()),
            }]);
        });
        Self { world }
    }

    /// Sends a request with `more` header lines, and a body behind `|`. A user logs in.
    pub(super) fn ask(&mut self, end: &mut End, method: &str, more: &str) {
        end.cseq += u32::from(!["ACK", "CANCEL"].contains(&method));
        self.world.deliver(1, end.at, end.printed(method, more).into());
        let (asking, proving) = match method {
            "REGISTER" => (HeaderName::WwwAuthenticate, "Authorization"),
            _ => (HeaderName::ProxyAuthenticate, "Proxy-Authorization"),
        };
        let is_challenge = |it: &Message| it.headers().contains(&asking);
        let challenge = self.world.sent.pop_if(|(_, it)| is_challenge(it));
        let user = USERS.into_iter().find(|(at, ..)| *at == end.at);
        if let Some(((_, challenge), (_, name, domain))) = challenge.zip(user) {
            let hashes = Hashes::of(name, domain, "secret");
            let user = User { name: name.into(), domain: domain.into(), hashes, ..User::default() };
            let known = Name { name: name.into(), domain: domain.into() };
            self.world.users.entry(known).or_insert(user.into());
            let line = challenge.headers().get(&asking).expect("it has one");
            end.cseq += 1;
            let line = String::from_utf8_lossy(line);
            let proof = admission::answer(&line, name, "secret", method, &end.uri, end.cseq);
            let more = format!("{proving}: {}\n{more}", proof.expect("a digest"));
            self.world.deliver(1, end.at, end.printed(method, &more).into());
        }
        self.world.advance(Duration::from_millis(20));
    }

    /// Answers by the other engine, so that each call goes through its stored form.
    pub(super) fn answer(&mut self, at: SocketAddr, request: &Request, status: u16, more: &str) {
        let mut response = Response::to_request(request, StatusCode::new(status).expect("a code"));
        response.headers.add_to_tag(|| "callee".into());
        for (name, value) in more.lines().filter_map(|line| line.split_once(": ")) {
            response.headers.push_front(HeaderName::parse(name.as_bytes()), value.to_owned());
        }
        if !response.headers.contains(&HeaderName::Contact) {
            response.headers.push(HeaderName::Contact, format!("<sip:me@{at}>"));
        }
        self.world.deliver(2, at, response.print());
    }

    /// The last request that a party has got. All that it has got is forgotten.
    pub(super) fn request_at(&mut self, at: SocketAddr) -> Option<Request> {
        crate::ua::requests(self.world.take(at)).pop()
    }

    pub(super) fn response_at(&mut self, at: SocketAddr) -> Response {
        crate::ua::responses(self.world.take(at)).pop().expect("a response")
    }

    /// Makes a call. Returns the callee's end, and the INVITE that it got.
    pub(super) fn talk(&mut self, near: &mut End, at: SocketAddr, more: &str) -> (End, Request) {
        self.ask(near, "INVITE", more);
        let invite = self.request_at(at).expect("the call arrives");
        self.answer(at, &invite, 200, "");
        let answer = self.response_at(near.at);
        near.learn(&answer.headers);
        near.to = text(&answer.headers, "To");
        self.ask(near, "ACK", "");
        self.world.take(at);
        (End::called(at, &invite), invite)
    }
}
