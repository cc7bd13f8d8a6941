//! Real phones move the calls of a carrier that helps with nothing: `docs/operating/transfer.md`.

use std::time::Duration;

use serde_json::{Value, json};

use crate::harness::config::{self, Intake};
use crate::harness::kamailio::Kamailio;
use crate::harness::servers::rtpengine::Rtpengine;
use crate::harness::stage::Stage;
use crate::harness::wait_for;
use crate::network::Line::{BehindNat, Open};
use crate::network::{self, CARRIER, EDGE};
use crate::office::{self, hear_each_other};
use crate::phone::Kind::{Baresip, Linphone, Pjsip};
use crate::phone::{Call, DOMAIN, Event, Outcome, Phone};
use crate::sites;

const SOON: Duration = Duration::from_secs(30);
const RECEPTION: &str = "030123451";
const CUSTOMER: &str = "01701110000";
const EXPERT: &str = "01702220000";
const RINGBACK: u32 = 425;

fn sections(stage: &Stage, site: u16, intake: &Intake, relay: &Rtpengine) -> String {
    let users = ["alice", "bob", "carol"].into_iter().zip(1..).map(|(name, it)| {
        let password = office::password(name);
        format!(
            "[[user]]\nname = '{name}'\npassword = '{password}'\n\
             numbers = ['+493012345{it}', '1{it}']\n"
        )
    });
    format!(
        "country = 'DE'\n{}[registrar]\ndomains = ['{DOMAIN}']\n\
         [users]\nhome_prefixes = ['+49']\n[notifier]\n{}\
         [[trunk]]\nname = 'carrier'\ndomain = 'carrier.test'\nto = ['{CARRIER}']\n\
         format = '+e164'\n\
         [accounting]\nfile = {:?}\n[media]\ndead_after_ms = 20000\n{}",
        config::sip(EDGE, intake, CARRIER, 500).replace(&CARRIER.to_string(), "carrier"),
        users.collect::<String>(),
        stage.path(&format!("cdrs-{site}.jsonl")),
        relay.section(),
    )
}

fn answer(phone: &mut Phone) -> Outcome<Call> {
    let call = phone.new_call(Event::Incoming)?;
    phone.tell("answer", call).and_then(|()| phone.wait(Event::Talking, call)).map(|()| call)
}

fn talk(caller: &mut Phone, number: &str, callee: &mut Phone) -> Outcome<[Call; 2]> {
    let calls = [caller.call(number)?, answer(callee)?];
    caller.wait(Event::Talking, calls[0])?;
    hear_each_other(caller, callee).map(|_| calls)
}

fn finish((one, own): (&mut Phone, Call), (other, its): (&mut Phone, Call)) -> Outcome {
    hear_each_other(one, other)?;
    one.tell("hang up", own)?;
    other.wait(Event::Ended, its)
}

/// Alice holds the customer, speaks with somebody, and connects the two.
fn consult(
    alice: &mut Phone,
    customer: &mut Phone,
    (number, other): (&str, &mut Phone),
) -> Outcome<[Call; 2]> {
    let [call, first] = talk(customer, RECEPTION, alice)?;
    alice.tell("hold", first)?;
    alice.wait(Event::Holding, first)?;
    let [second, at_other] = talk(alice, number, other)?;
    alice.connect(first, second)?;
    alice.wait(Event::Ended, first)?;
    alice.wait(Event::Ended, second).map(|()| [call, at_other])
}

#[test]
fn a_reception_moves_the_calls_of_a_carrier_that_refuses_refer_and_replaces() {
    office::test("reception", |stage| {
        let script = include_str!("reception.cfg").replace("CARRIER", &CARRIER.to_string());
        let _carrier =
            Kamailio::start(stage, "carrier", &script.replace("OFFICE", &EDGE.to_string()), &[]);
        let relay = Rtpengine::start_at(stage.folder(), "edge", network::server(4), &[]);
        let mut sites =
            sites::two_with(stage, |site, intake| sections(stage, site, intake, &relay));
        play(stage, || sites::lose_site_1(&mut sites)).expect("each call is moved, with sound");
        let log = stage.read("carrier.log");
        assert!(!log.contains("refused"), "{log}");
        for (from, by) in [("+4930123451", 1), ("+491701110000", 2), ("+491701110000", 3)] {
            let line = format!("call to +491702220000 from {from} asserted +493012345{by}");
            assert!(log.contains(&line), "{line}: {log}");
        }
        let bill = wait_for("the bill of bob's transfer", SOON, || {
            let all = stage.read("cdrs-2.jsonl");
            let mut all = all.lines().flat_map(str::parse::<Value>);
            all.find(|it| it["referred_by"] == format!("sip:bob@{DOMAIN}"))
        });
        assert_eq!(bill["payer"], format!("sip:bob@{DOMAIN}"), "{bill}");
    });
}

fn play(stage: &Stage, lose_site_1: impl FnOnce()) -> Outcome {
    let outside = json!({ "proxy": CARRIER, "domain": "carrier.test" });
    let mut all = [
        ((Pjsip, CUSTOMER, Open), outside.clone()),
        ((Baresip, EXPERT, Open), outside),
        ((Baresip, "alice", BehindNat), json!({})),
        ((Linphone, "bob", BehindNat), json!({})),
        ((Pjsip, "carol", Open), json!({ "forward": EXPERT })),
    ]
    .map(|(phone, settings)| office::phone(stage, phone, &settings));
    all.iter_mut().try_for_each(|phone| phone.shows(Event::Registered).map(drop))?;
    let [customer, expert, alice, bob, _] = &mut all;

    stage.say("pick-up by extension");
    let (call, rings) = (customer.call(RECEPTION)?, alice.new_call(Event::Incoming)?);
    customer.wait(Event::Ringing, call)?;
    alice.ear.wait_sip(&["P-Called-Party-ID: <sip:+4930123451@"])?;
    alice.ear.wait_sip(&["INVITE ", &format!("<sip:+491701110000@{DOMAIN}")])?;
    let picked = bob.call("**11")?;
    alice.wait(Event::Ended, rings)?;
    finish((customer, call), (bob, picked))?;

    stage.say("call-back of the URI that the phone was shown, and a transfer of that call");
    let [own, call] = talk(alice, "+491701110000", customer)?;
    alice.transfer(own, "12")?;
    let at_bob = answer(bob)?;
    finish((bob, at_bob), (customer, call))?;

    stage.say("forward key");
    let [call, at_expert] = talk(customer, "030123453", expert)?;
    finish((customer, call), (expert, at_expert))?;

    stage.say("attended transfers");
    let [call, at_expert] = consult(alice, customer, (EXPERT, expert))?;
    finish((customer, call), (expert, at_expert))?;
    let [call, _] = consult(alice, customer, ("12", bob))?;
    let at_bob = bob.new_call(Event::Incoming)?;
    finish((customer, call), (bob, at_bob))?;

    stage.say("a transfer that fails, one that outlives its site, and one more");
    let [call, own] = talk(customer, RECEPTION, alice)?;
    alice.transfer(own, "nobody")?;
    alice.wait(Event::Refused, own)?;
    hear_each_other(customer, alice)?;
    alice.transfer(own, "bob")?;
    customer.ear.wait(RINGBACK, 10)?;
    let at_bob = answer(bob)?;
    alice.wait(Event::Ended, own)?;
    lose_site_1();
    hear_each_other(customer, bob)?;
    bob.transfer(at_bob, EXPERT)?;
    let at_expert = answer(expert)?;
    bob.wait(Event::Ended, at_bob)?;
    finish((expert, at_expert), (customer, call))
}
