//! Three real phones in a conference, through the death of their site and of a tap.

use std::time::{Duration, Instant};

use admin_api::ConferencesReply;

use crate::harness::process::Node;
use crate::harness::servers::janus::Janus;
use crate::harness::servers::rtpengine::Rtpengine;
use crate::harness::stage::Stage;
use crate::harness::{config, wait_for};
use crate::network::{self, Line};
use crate::office::{self, Office};
use crate::phone::{Call, DOMAIN, Event, Kind, Outcome, Phone};
use crate::sites;

const ROOMS: &str = "[[conference]]\nnumber = \"700\"\npin = \"42\"\nask_pin = \"tone:300/2000\"\n\
                     [[conference]]\nnumber = \"701\"\nwelcome = \"missing.wav\"\n";

#[test]
fn real_phones_conference() {
    office::test("conference", |stage| run(stage).expect("the conference goes on"));
}

fn run(stage: &Stage) -> Outcome {
    let taps = [stage.address(), stage.address()];
    let mut relays = [0, 1].map(|at| {
        let more = [&format!("--dtmf-log-dest={}", taps[usize::from(at)]), "--dtmf-no-suppress"];
        Rtpengine::start_at(stage.folder(), &format!("r{}", at + 1), network::server(4 + at), &more)
    });
    let mut mixers = ["m1", "m2"].map(|name| Janus::start(stage.folder(), name));
    let mixing = mixers.each_ref().map(Janus::section).concat();
    let relaying = [0, 1]
        .map(|at| format!("{}site = {}\ntap = \"{}\"\n", relays[at].section(), at + 1, taps[at]));
    let tap = [0, 1].map(|at| {
        format!("[tap]\nlisten = \"{}\"\nrelay = \"{}\"\n", taps[at], relays[at].control)
    });
    // Site 1 is its own tap, and that of site 2 is a process.
    let admin = stage.address();
    let text = config::head("tap", 2, None, admin) + &tap[1] + &mixing;
    let mut tap_2 = Node::start(stage, "tap2", &text, admin);
    let users = [("alice", ""), ("bob", ""), ("carol", "")];
    let mut office = Office::two_sites(stage, &users, |site| {
        let own = if site == 1 { &tap[0] } else { "" };
        format!("[media]\ndead_after_ms = 20000\n{}{mixing}{ROOMS}{own}", relaying.concat())
    });
    let alice = (Kind::Baresip, "alice", Line::Open);
    let bob = (Kind::Pjsip, "bob", Line::BehindNat);
    let mut phones = office::phones(stage, [alice, bob, (Kind::Linphone, "carol", Line::Open)]);

    doors(&mut phones[1], &office.sites.one)?;
    let mut calls = Vec::new();
    for (phone, keys) in phones.iter_mut().zip(["42#", "4#42#", "42#"]) {
        calls.push(dial(phone, keys)?);
    }
    let mixer = members(&office.sites.one, "700", &["alice", "bob", "carol"]);
    hear_each_other(&phones)?;
    phones[1].tell("hold", calls[1])?;
    phones[1].wait(Event::Holding, calls[1])?;
    phones[1].tell("resume", calls[1])?;
    phones[1].wait(Event::Talking, calls[1])?;
    hear_each_other(&phones)?;

    sites::wait_crossed(&mut office.sites);
    office.sites.one.kill();
    relays[0].kill();
    mixers.iter_mut().filter(|it| it.name == mixer).for_each(Janus::kill);
    let began = Instant::now();
    office.sites.balancer.admin().route(1, 2, &[(1, 0), (2, 1)]);
    phones[0].ear.wait_sip(&["INVITE sip:", ">;isfocus"])?;
    let ms = (hear_each_other(&phones)? - began).as_millis();
    stage.say(&format!("site, relay, tap and mixer die: all hear each other after {ms} ms"));
    assert_ne!(members(&office.sites.two, "700", &["alice", "bob", "carol"]), mixer);

    tap_2.kill();
    members(&office.sites.two, "700", &[]);
    let began = Instant::now();
    tap_2.start_again();
    let ms = (hear_each_other(&phones)? - began).as_millis();
    stage.say(&format!("a tap starts again: all hear each other after {ms} ms"));

    for (phone, call) in phones.iter_mut().zip(calls) {
        phone.tell("hang up", call)?;
    }
    members(&office.sites.two, "700", &[]);
    relays[1].wait_sessions(0);
    tap_2.wait_until("keeps nobody", Duration::from_secs(30), |status| {
        let ended = status.counters["tap_parties_ended"];
        ended >= 3 && ended == status.counters["tap_parties_begun"]
    });
    Ok(())
}

/// The third wrong pin is the last one, and a room without a pin asks for none.
fn doors(phone: &mut Phone, site: &Node) -> Outcome {
    let call = dial(phone, "#421#4#42#")?;
    phone.wait(Event::Ended, call)?;
    let call = phone.call("701")?;
    phone.wait(Event::Talking, call)?;
    members(site, "701", &["bob"]);
    phone.tell("hang up", call)?;
    phone.wait(Event::Ended, call)
}

fn dial(phone: &mut Phone, keys: &str) -> Outcome<Call> {
    phone.ear.forget();
    let call = phone.call("700")?;
    phone.wait(Event::Talking, call)?;
    phone.ear.wait_sip(&["SIP/2.0 200", "Contact: <sip:700@", ">;isfocus"])?;
    phone.ear.wait(300, 5).map_err(|why| format!("{phone} is not asked for the pin: {why}"))?;
    phone.digits(call, keys)?;
    Ok(call)
}

/// Waits until the admin API lists just these users, and gives their mixer.
fn members(site: &Node, room: &str, users: &[&str]) -> String {
    let wanted: Vec<_> = users.iter().map(|user| format!("sip:{user}@{DOMAIN}")).collect();
    wait_for(&format!("{users:?} in room {room}"), Duration::from_secs(30), || {
        let reply: ConferencesReply = site.admin().get(&format!("/v1/conferences/{room}")).ok()?;
        let room = reply.rooms.into_iter().next().unwrap_or_default();
        (room.members == wanted).then_some(room.mixer)
    })
}

/// Each hears half a second of both others. Gives the time at which all had heard five packets.
fn hear_each_other(phones: &[Phone; 3]) -> Outcome<Instant> {
    phones.iter().for_each(|phone| phone.ear.forget());
    let all_hear = |packets| -> Outcome<Instant> {
        for who in phones {
            for whom in phones.iter().filter(|whom| whom.tone != who.tone) {
                let heard = who.ear.wait(whom.tone, packets);
                heard.map_err(|why| format!("{who} from {whom}: {why}"))?;
            }
        }
        Ok(Instant::now())
    };
    let at = all_hear(5)?;
    all_hear(25).map(|_| at)
}
