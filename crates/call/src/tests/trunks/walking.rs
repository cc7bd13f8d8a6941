//! Calls whose route has the trunks `a`, `b` and `c`.

use servlet::container::{ListedTrunk, TrunkChoice};

use super::*;
use crate::setting::media::{MediaSetting, Profile};
use crate::setting::trunk::Outbound;
use crate::{NoticeKind, Question, Replied};

struct Listing(TrunkChoice);

impl Application for Listing {
    fn name(&self) -> &str {
        "listing"
    }

    fn on_initial_request(&self, cx: &mut Cx<'_>, request: &Request) -> Decision {
        *cx.trunks_mut() = Some(Box::new(self.0.clone()));
        let first = NextHop::Host { host: Host::from("a"), port: 5060 };
        Decision::BackToBack(OutboundLeg::new(request.uri.clone()).via(first))
    }
}

/// `of_a` is what the first trunk wants.
fn carriers(of_a: Outbound, change: impl FnOnce(&mut TrunkChoice)) -> World {
    let mut world = world();
    let model = world.setting.trunks.named("carrier").unwrap();
    let mut trunks = ["a", "b", "c"].map(|name| Trunk {
        name: name.into(),
        account: format!("sip:acme@{name}.test").parse().unwrap(),
        ..Trunk::clone(&model)
    });
    trunks[0].outbound = Arc::new(of_a);
    let listed = trunks.iter().map(|it| ListedTrunk { name: it.name.clone(), weight: None });
    let mut choice = TrunkChoice { listed: listed.collect(), ..TrunkChoice::default() };
    change(&mut choice);
    world.setting.trunks = Arc::new(trunks.to_vec());
    world.setting.applications = vec![Arc::new(Listing(choice))];
    world
}

fn three() -> World {
    carriers(Outbound::default(), |_| {})
}

/// The first letters of the domains that have got an INVITE, in their order.
fn tried(sent: &[Sent]) -> String {
    let invites = requests(sent).into_iter().filter(|it| it.method == Method::Invite);
    let mut letters: Vec<_> =
        invites.map(|it| it.uri.host().unwrap().to_string().remove(0)).collect();
    letters.dedup();
    letters.into_iter().collect()
}

impl World {
    fn dial_out(&mut self) -> Vec<Sent> {
        self.dial("sip:0170@a.test", &[])
    }

    /// The carrier has no other address, since it has said 100.
    fn refuses(&mut self, invite: &Request, status: u16) -> Vec<Sent> {
        self.response(answer(invite, 100));
        self.response(answer(invite, status))
    }

    fn counted(&self, kind: NoticeKind) -> String {
        let trunks = self.accounts.iter().filter_map(|effect| {
            let Effect::Notice(notice) = effect else { return None };
            (notice.kind == kind).then_some(notice.application.as_str())
        });
        trunks.collect()
    }

    /// Trunk, number, result and seconds of each trunk leg that has ended.
    fn trunk_legs(&self) -> Vec<String> {
        let mut legs = Vec::new();
        for effect in &self.accounts {
            let Effect::Events(events) = effect else { continue };
            for end in events.ends() {
                let Some(bill) = &end.bill else { continue };
                let seconds = end.times.answered_ms.map(|at| (events.age_ms - at) / 1_000);
                legs.push(format!("{} {} {} {seconds:?}", bill.trunk, bill.to, end.by));
            }
        }
        legs
    }

    fn last_question(&self, about: &str) -> Question {
        let mut questions = self.accounts.iter().filter_map(|effect| {
            let Effect::Ask(question) = effect else { return None };
            Some(Question::clone(question))
        });
        questions.rfind(|it| String::from_utf8_lossy(&it.body).contains(about)).expect(about)
    }

    fn reply(&mut self, about: &str, body: String) -> Vec<Sent> {
        let id = self.last_question(about).id;
        let replied = Replied { id, result: Ok(body.into()), affinity: None };
        [self.input(Input::Replied(&replied)), self.after(Duration::ZERO)].concat()
    }
}

#[test]
fn nothing_of_the_first_carrier_reaches_the_second_and_the_second_is_billed() {
    let of_a = Outbound {
        prefix: "77#".into(),
        headers: [("X-Account".into(), "4711".into())].into(),
        drop_headers: vec!["x-*".into(), "C*".into()],
        ..Outbound::default()
    };
    let mut world = carriers(of_a, |_| {});
    world.setting.emits_events = true;
    let first = last(&world.dial_out());
    let first = last(&world.challenge(&first, "a"));
    assert_eq!(first.uri.to_string(), "sip:77%230170@a.test");
    let names = ["To", "X-Account", "X-Mine", "Proxy-Authorization", "Content-Type"];
    let expected = ["<sip:0170@a.test>", "4711", "", "a INVITE 1", "application/sdp"];
    assert_eq!(names.map(|name| header(&first, name)), expected);

    let sent = world.refuses(&first, 503);
    assert_eq!(told(&sent), "ACK>bob INVITE>?");
    let second = last(&sent);
    assert_eq!(second.uri.to_string(), "sip:0170@b.test");
    let expected = ["<sip:0170@b.test>", "", "kept", "", "application/sdp"];
    assert_eq!(names.map(|name| header(&second, name)), expected);
    assert_eq!(header(&second, "P-Asserted-Identity"), "<sip:0301001@b.test>");
    assert_ne!(header(&second, "Call-ID"), header(&first, "Call-ID"));

    let at_alice = responses(&world.response(ok(&second))).remove(0);
    assert_eq!(told(&world.sends(Method::Ack, &at_alice)), "ACK>bob");
    let bye = world.bobs(Method::Bye, 1, &second);
    assert!(told(&world.by_bob(bye)).contains("BYE>alice"));
    let is_bill = |effect: &&Effect| matches!(effect, Effect::Cdr(_));
    let bills: Vec<_> = world.accounts.iter().filter(is_bill).collect();
    assert!(matches!(bills[..], [Effect::Cdr(cdr)] if cdr.trunk == "b"), "{bills:?}");
    let kinds = [NoticeKind::TrunkTried, NoticeKind::TrunkFailed, NoticeKind::TrunkAnswered];
    assert_eq!(kinds.map(|kind| world.counted(kind)), ["ab", "a", "b"]);
    assert_eq!(world.trunk_legs(), ["a 0170 callee None", "b 0170 callee Some(0)"]);
}

#[test]
fn a_call_that_was_stored_without_a_journal_is_billed_where_it_wakes() {
    let mut world = three();
    let invite = last(&world.dial_out());
    let at_alice = responses(&world.response(ok(&invite))).remove(0);
    world.sends(Method::Ack, &at_alice);
    world.after(Duration::from_secs(9));
    world.setting.emits_events = true;
    world.input(Input::Activate);
    world.sends(Method::Bye, &at_alice);
    assert_eq!(world.trunk_legs(), ["a 0170 caller Some(9)"]);
}

#[test]
fn only_a_failure_of_the_carrier_moves_on() {
    for (status, has_rung, next) in
        [(408, false, "b"), (408, true, ""), (502, true, "b"), (486, false, ""), (503, false, "")]
    {
        let mut world =
            carriers(Outbound { move_on: vec![408, 502], ..Outbound::default() }, |_| {});
        let invite = last(&world.dial_out());
        if has_rung {
            world.response(answer(&invite, 180));
        }
        let sent = world.refuses(&invite, status);
        assert_eq!(tried(&sent), next, "{status}");
        assert_eq!(responses(&sent).len(), usize::from(next.is_empty()), "{status}");
    }
}

#[test]
fn the_early_media_of_each_carrier_has_its_own_dialog() {
    let mut world = three();
    let first = last(&world.dial_out());
    let early = responses(&world.response(answer(&first, 183))).remove(0);
    let second = last(&world.refuses(&first, 503));
    let answered = responses(&world.response(ok(&second))).remove(0);
    assert_ne!(early.headers.to_tag().unwrap(), answered.headers.to_tag().unwrap());
}

#[test]
fn a_silent_carrier_is_abandoned_and_whatever_it_says_later_is_ended() {
    for (status, expected) in [(200, "ACK>bob BYE>bob"), (180, "CANCEL>bob"), (486, "ACK>bob")] {
        let mut world = three();
        let first = last(&world.dial_out());
        let sent = world.after(secs(5));
        assert_eq!(tried(&sent), "ab");
        let at_alice = responses(&world.response(ok(&last(&sent)))).remove(0);
        world.sends(Method::Ack, &at_alice);
        assert!(world.call.at_boundary(), "the call can cross");
        assert_eq!(told(&world.after(secs(5))), "");
        assert_eq!(told(&world.response(answer(&first, status))), expected);
    }
}

#[test]
fn a_100_buys_time_and_ringing_ends_the_wait() {
    for (status, ringback, next) in [(100, "180/INVITE>alice", "b"), (180, "", "")] {
        let mut world = three();
        let invite = last(&world.dial_out());
        world.response(answer(&invite, status));
        assert_eq!(told(&world.after(secs(15))), ringback);
        let sent = world.after(secs(1));
        assert_eq!(tried(&sent), next);
        assert_eq!(told(&sent).contains("CANCEL"), status == 100);
    }
}

#[test]
fn a_caller_who_has_given_up_reaches_no_further_carrier() {
    let mut world = three();
    let invite = last(&world.dial_out());
    world.request(world.cancel());
    let sent = [world.refuses(&invite, 503), world.after(secs(60))].concat();
    assert_eq!(tried(&sent), "");
}

#[test]
fn a_dead_trunk_is_tried_last() {
    let mut world = three();
    world.setting.dead_trunks.insert("a".into());
    let sent = [world.dial_out(), world.after(secs(60))].concat();
    assert_eq!(tried(&sent), "bca");
    assert!(told(&sent).contains("408/INVITE>alice"));
    assert_eq!(world.counted(NoticeKind::TrunkFailed), "bca");
}

#[test]
fn weights_share_the_first_attempts() {
    let mut firsts = String::new();
    for call in 0..200_u8 {
        let mut world = carriers(Outbound::default(), |choice| {
            for (trunk, weight) in choice.listed.iter_mut().zip([0, 3, 1]) {
                trunk.weight = Some(weight);
            }
        });
        world.call = Call::begin(CallKey([call; 16]), 7, world.now);
        firsts += &tried(&world.dial_out());
    }
    let [a, b, c] = ['a', 'b', 'c'].map(|trunk| firsts.matches(trunk).count());
    assert!(a == 0 && (130..170).contains(&b) && b + c == 200, "{a} {b} {c}");
}

#[test]
fn an_emergency_call_moves_on_after_any_failure_and_returns_to_a_silent_trunk() {
    let emergency = || {
        carriers(Outbound::default(), |choice| {
            choice.spare = choice.listed.drain(1..).map(|trunk| trunk.name).collect();
            choice.is_emergency = true;
        })
    };
    for status in [302, 403, 404, 486, 603] {
        let mut world = emergency();
        let invite = last(&world.dial_out());
        assert_eq!(tried(&world.refuses(&invite, status)), "b", "{status}");
    }
    let mut world = emergency();
    assert_eq!(tried(&[world.dial_out(), world.after(secs(90))].concat()), "abca");
}

#[test]
fn a_service_names_the_trunks_or_the_route_does() {
    let asking = || {
        let ask = Some(("lcr".into(), "+49170".into()));
        let mut world = carriers(Outbound::default(), |choice| choice.ask = ask);
        assert_eq!(tried(&[world.dial_out(), world.after(secs(1))].concat()), "");
        world
    };
    for (reply, expected) in [
        (r#"{"trunks": ["c", "gone", "b", "c"]}"#, "cb"),
        (r#"[{"trunk": "b", "price": 1}]"#, "b"),
        (r#"{"trunks": ["gone"]}"#, "abc"),
        ("[]", "abc"),
        ("null", "abc"),
        ("7", "abc"),
    ] {
        let mut world = asking();
        let at_once = world.reply("+49170", reply.into());
        assert_eq!(tried(&at_once), expected[..1], "{reply}");
        world.after(secs(60));
        assert_eq!(world.counted(NoticeKind::TrunkTried), expected, "{reply}");
    }
    assert_eq!(told(&asking().reply("+49170", r#"{"trunks": []}"#.into())), "403/INVITE>alice");
    assert_eq!(tried(&asking().after(secs(1))), "a");
    let mut world = asking();
    world.request(world.cancel());
    assert_eq!(
        requests(&[world.reply("+49170", "null".into()), world.after(secs(60))].concat()),
        []
    );
}

#[test]
fn each_trunk_has_its_own_media_and_one_that_lacks_its_relay_is_passed_over() {
    let encrypted = || {
        let relay = Some(interface::Relay::Always);
        let of_a = Outbound { relay, profile: Some(Profile::Srtp), ..Outbound::default() };
        let mut world = carriers(of_a, |_| {});
        let media = MediaSetting { relay: interface::Relay::Never, ..MediaSetting::default() };
        world.setting.media = Some(media);
        assert_eq!(tried(&world.dial_out()), "");
        world
    };
    let mut world = encrypted();
    let done = interface::json!({ "relay": "r", "sdp": OFFER.replace("4000 RTP/", "30000 RTP/S") });
    let first = last(&world.reply("srtp", done.to_string()));
    assert!(String::from_utf8_lossy(&first.body).contains("30000 RTP/SAVP"));
    assert_eq!(last(&world.refuses(&first, 503)).body, OFFER);
    assert!(world.call.crossing.sound.as_ref().unwrap().sessions.is_empty());

    assert_eq!(tried(&encrypted().after(secs(60))), "bc");
}
