//! Calls through a trunk, whose carrier is at bob's address. The digest itself is another crate's:
//! here a challenge is a realm, and credentials say what they were made of.

mod events;
mod realms;
mod registering;
mod walking;

use super::*;
use crate::setting::trunk::{CallerProfile, Carrier, Proof, Register, Trunk};

#[derive(Debug)]
struct AtBob;

impl Carrier for AtBob {
    fn is_at(&self, address: SocketAddr) -> bool {
        address.to_string() == BOB
    }

    fn prove(&self, challenge: &[u8], request: &Request, count: u32, _: u64) -> Option<Proof> {
        let text = str::from_utf8(challenge).ok().filter(|text| *text != "foreign")?;
        let realm = text.trim_end_matches(" stale");
        let credentials = format!("{realm} {} {count}", request.method);
        Some(Proof { realm: realm.into(), is_stale: realm != text, credentials })
    }
}

/// Routes to the trunk what has its domain, and anything else by its URI.
struct Routes;

impl Application for Routes {
    fn name(&self) -> &str {
        "routes"
    }

    fn on_initial_request(&self, _: &mut Cx<'_>, request: &Request) -> Decision {
        let leg = OutboundLeg::new(request.uri.clone());
        Decision::BackToBack(match request.uri.to_string().ends_with("@c.test") {
            true => leg.via(NextHop::Host { host: Host::from("carrier"), port: 5060 }),
            false => leg,
        })
    }
}

impl World {
    fn change_trunk(&mut self, change: impl FnOnce(&mut Trunk)) {
        let mut trunk = Arc::unwrap_or_clone(self.setting.trunks.named("carrier").unwrap());
        change(&mut trunk);
        self.setting.trunks = Arc::new(vec![trunk]);
    }
}

fn world() -> World {
    let trunk = Trunk {
        format: None,
        name: "carrier".into(),
        account: "sip:acme@c.test".parse().expect("a URI"),
        capacity: Default::default(),
        has_password: true,
        carrier: Arc::new(AtBob),
        register: Some(Register { expires_s: 600, is_bulk: false, ping_every: None }),
        outbound: Arc::default(),
        caller: CallerProfile::Asserted,
        number: Some("0301000".into()),
        numbers: Arc::new([("alice@example.com".into(), "0301001".into())].into()),
    };
    World::with(Setting {
        trunks: Arc::new(vec![trunk]),
        applications: vec![Arc::new(Routes)],
        ..setting()
    })
}

fn header(request: &Request, name: &str) -> String {
    let value = request.headers.get(&HeaderName::parse(name.as_bytes())).cloned();
    String::from_utf8_lossy(&value.unwrap_or_default()).into()
}

fn last(sent: &[Sent]) -> Request {
    requests(sent).pop().unwrap_or_else(|| panic!("no request: {}", told(sent)))
}

impl World {
    fn dial(&mut self, uri: &str, headers: &[(&str, &'static str)]) -> Vec<Sent> {
        let mut invite = Request { uri: uri.parse().expect("a URI"), ..self.invite() };
        for (name, value) in headers {
            invite.headers.set(HeaderName::parse(name.as_bytes()), *value);
        }
        self.invite = Some(invite.clone());
        self.request(invite)
    }

    fn says(&mut self, request: &Request, status: u16, (name, value): (&str, &str)) -> Vec<Sent> {
        let mut response = answer(request, status);
        response.headers.set(HeaderName::parse(name.as_bytes()), value.to_owned());
        self.response(response)
    }

    fn challenge(&mut self, request: &Request, realm: &str) -> Vec<Sent> {
        self.says(request, 407, ("Proxy-Authenticate", realm))
    }

    /// An answered call to a carrier with this Contact: the 200 at alice.
    fn through_trunk(&mut self, contact: &str) -> Response {
        let invite = last(&self.dial("sip:1@c.test", &[]));
        let at_alice = responses(&self.says(&invite, 200, ("Contact", contact))).remove(0);
        let ack = self.within(Method::Ack, &at_alice);
        self.request(ack);
        at_alice
    }
}

#[test]
fn a_proxy_and_a_server_both_get_their_credentials_and_so_does_the_ack() {
    let mut world = world();
    let first = last(&world.dial("sip:1@c.test", &[]));
    let sent = world.challenge(&first, "proxy");
    assert_eq!(told(&sent), "ACK>bob INVITE>bob");
    assert_eq!(told(&world.challenge(&first, "proxy")), "ACK>bob", "a repetition");
    let third = last(&world.says(&last(&sent), 401, ("WWW-Authenticate", "server")));
    for name in ["Call-ID", "From", "To", "P-Asserted-Identity"] {
        assert_eq!(header(&third, name), header(&first, name));
    }
    let at_alice = responses(&world.response(ok(&third))).remove(0);
    let ack = world.within(Method::Ack, &at_alice);
    for request in [third, last(&world.request(ack))] {
        assert_eq!(header(&request, "CSeq"), format!("3 {}", request.method));
        assert_eq!(header(&request, "Proxy-Authorization"), "proxy INVITE 2");
        assert_eq!(header(&request, "Authorization"), "server INVITE 1");
    }
    assert!(world.call.at_boundary());
}

#[test]
fn a_login_that_fails_is_a_403_without_the_challenge() {
    for realms in [&["foreign"][..], &["a", "a"], &["a", "a stale", "a stale", "a stale"]] {
        let mut world = world();
        let mut sent = world.dial("sip:1@c.test", &[]);
        for realm in realms {
            assert_eq!(last(&sent).method, Method::Invite);
            sent = world.challenge(&last(&sent), realm);
        }
        assert_eq!(told(&sent), "ACK>bob 403/INVITE>alice");
        assert!(!responses(&sent)[0].headers.contains(&HeaderName::ProxyAuthenticate));
    }
}

#[test]
fn nobody_else_gets_credentials() {
    for uri in ["sip:0900@192.0.2.2", "sip:0900@carrier", "sip:0900@x.test;maddr=carrier"] {
        let mut world = world();
        let invite = last(&world.dial(uri, &[]));
        assert_eq!(told(&world.challenge(&invite, "a")), "ACK>bob 407/INVITE>alice", "{uri}");
    }
    let mut world = world();
    let at_alice = world.through_trunk("<sip:203.0.113.9>");
    let info = world.within(Method::Info, &at_alice);
    let info = last(&world.request(info));
    assert_eq!(told(&world.challenge(&info, "a")), "403/INFO>alice");
}

#[test]
fn a_call_that_was_cancelled_is_not_placed_again_and_one_that_was_answered_is_ended() {
    for is_answered in [false, true] {
        let mut world = world();
        let mut request = last(&world.dial("sip:1@c.test", &[]));
        world.request(world.cancel());
        if is_answered {
            request = last(&world.response(ok(&request)));
        }
        let expected = if is_answered { "BYE>bob" } else { "ACK>bob" };
        assert_eq!(told(&world.challenge(&request, "a")), expected);
    }
}

#[test]
fn requests_within_the_dialog_are_answered_and_a_refer_keeps_its_number() {
    let mut world = world();
    let at_alice = world.through_trunk("<sip:192.0.2.2>");
    for (method, cseq) in [(Method::Refer, 3), (Method::Update, 5), (Method::Bye, 7)] {
        let request = world.within(method.clone(), &at_alice);
        let first = last(&world.request(request));
        let again = last(&world.challenge(&first, "a"));
        assert_eq!(header(&again, "CSeq"), format!("{cseq} {method}"));
        assert_eq!(header(&again, "Proxy-Authorization"), format!("a {method} 1"));
        world.response(answer(&again, 200));
        if method == Method::Refer {
            assert_eq!(world.call.crossing.legs[1].refers[0].sent, 3);
        }
    }
    assert!(world.call.has_ended());
}

#[test]
fn a_request_that_is_sent_again_after_a_422_answers_a_new_challenge() {
    let mut world = world();
    let at_alice = world.through_trunk("<sip:192.0.2.2>");
    let first = last(&world.sends(Method::Update, &at_alice));
    let proven = last(&world.challenge(&first, "a"));
    let longer = last(&world.says(&proven, 422, ("Min-SE", "3600")));
    assert_eq!(header(&longer, "Proxy-Authorization"), "");
    let proven = last(&world.challenge(&longer, "a"));
    assert_eq!(header(&proven, "Min-SE"), "3600");
    assert_eq!(told(&world.response(answer(&proven, 200))), "200/UPDATE>alice");
}

#[test]
fn an_offer_that_is_challenged_passes_the_relay_once() {
    let mut world = world();
    let relay = interface::Relay::Always;
    world.setting.media = Some(crate::setting::media::MediaSetting { relay, ..Default::default() });
    let rewrite = |world: &mut World| {
        let order = &world.call.crossing.sound.as_ref().expect("it is relayed").orders[0];
        let done = interface::json!({ "relay": "r", "sdp": OFFER.replace("4000", "30000") });
        let (id, result) = (crate::QuestionId(order.id), Ok(done.to_string().into()));
        world.input(Input::Replied(&crate::Replied { id, result, affinity: None }))
    };
    world.dial("sip:1@c.test", &[]);
    for _ in 0..2 {
        let first = last(&rewrite(&mut world));
        let again = last(&world.challenge(&first, "a"));
        assert_eq!((&again.method, &again.body), (&Method::Invite, &first.body));
        world.response(ok(&again));
        let at_alice = responses(&rewrite(&mut world)).remove(0);
        let ack = world.within(Method::Ack, &at_alice);
        world.request(ack);
        let mut hold = world.within(Method::Invite, &at_alice);
        hold.headers.push(HeaderName::ContentType, "application/sdp");
        hold.body = format!("{OFFER}a=sendonly\r\n").into();
        world.request(hold);
    }
}

#[test]
fn each_profile_shows_the_caller_in_its_headers() {
    use CallerProfile::{Account, Asserted, From, Preferred};
    let hidden = [("Privacy", "id")];
    let forwarded = [("From", "<tel:089-7654321>;tag=a"), ("Diversion", "<sip:alice@example.com>")];
    // The users of From, P-Asserted-Identity, P-Preferred-Identity and Diversion.
    for (profile, headers, expected) in [
        (From, &[][..], "0301001 - - -"),
        (Asserted, &[], "0301001 0301001 - -"),
        (Preferred, &[], "acme - 0301001 -"),
        (Account, &[], "acme 0301001 - -"),
        (Asserted, &[("From", "<sip:102@example.com>;tag=a")], "0301000 0301000 - -"),
        (From, &hidden, "anonymous 0301001 - -"),
        (Preferred, &hidden, "acme - 0301001 -"),
        (Asserted, &forwarded, "0897654321 0301001 - 0301001"),
    ] {
        let mut world = world();
        world.change_trunk(|trunk| trunk.caller = profile);
        let invite = last(&world.dial("sip:1@c.test", headers));
        let names = ["From", "P-Asserted-Identity", "P-Preferred-Identity", "Diversion"];
        let user = |name| header(&invite, name).split([':', '@']).nth(1).unwrap_or("-").to_owned();
        assert_eq!(names.map(user).join(" "), expected, "{profile:?} {headers:?}");
        assert_eq!(header(&invite, "From").contains("Alice"), headers.is_empty());
        assert_eq!(header(&invite, "To"), "<sip:1@c.test>");
    }
}
