//! Examples in Python under the testkit, which kills the engine and the site at each step.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::rc::Rc;
use std::time::Duration;

use rehome::testkit::remote::Server;
use rehome::testkit::{Asked, Guarantee, Kit, Scene, Service};
use rehome::{EventKind, Seat, json};

use super::script::{Script, example};
use crate::harness::stage::Stage;

const SYSTEMS: [&str; 2] = ["rooms", "payments"];

/// The server of an example. Runs differ only after their kill, so most steps are answered from
/// memory.
struct Example {
    _script: Script,
    address: SocketAddr,
    outcomes: RefCell<BTreeMap<Vec<u8>, Vec<u8>>>,
}

impl Example {
    fn start(stage: &Stage, file: &str) -> Rc<Self> {
        let address = stage.address();
        let script = Script::serve(
            stage,
            "example",
            example(file).env("SIP_DOMAIN", "example.com"),
            address,
        );
        Rc::new(Self { _script: script, address, outcomes: RefCell::default() })
    }

    fn ask(&self, step: &[u8]) -> std::io::Result<Vec<u8>> {
        let mut stream = TcpStream::connect(self.address)?;
        let head = format!("POST / HTTP/1.0\r\nContent-Length: {}\r\n\r\n", step.len());
        stream.write_all(&[head.as_bytes(), step].concat())?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        Ok(answer.split_once("\r\n\r\n").expect("an answer of HTTP").1.into())
    }
}

impl Server for Example {
    fn post(&self, _: &str, _: &str, step: &[u8]) -> Result<Vec<u8>, String> {
        let mut outcomes = self.outcomes.borrow_mut();
        let ask = || self.ask(step).expect("the example answers");
        Ok(outcomes.entry(step.into()).or_insert_with(ask).clone())
    }
}

/// Each booking is held and confirmed at both systems, or cancelled at both.
fn all_or_nothing(heard: &[Asked]) -> Result<(), String> {
    for booking in heard.iter().map(|asked| &asked.body["booking"]) {
        let orders = SYSTEMS.map(|system| {
            let own =
                heard.iter().filter(|it| it.service == system && it.body["booking"] == *booking);
            Vec::from_iter(own.filter_map(|it| it.body["order"].as_str()))
        });
        let is_confirmed = orders.iter().all(|it| it[..] == ["reserve", "confirm"]);
        let is_cancelled =
            orders.iter().all(|it| it.contains(&"cancel") && !it.contains(&"confirm"));
        if !is_confirmed && !is_cancelled {
            return Err(format!("the systems have heard {orders:?}"));
        }
    }
    Ok(())
}

fn booking(server: &Rc<Example>) -> Kit {
    let events = [
        EventKind::Begin,
        EventKind::Replied,
        EventKind::Collected,
        EventKind::SoundFailed,
        EventKind::Ended,
    ];
    Kit::new()
        .with_server("booking", &events, server.clone())
        .service("rooms", |_| json!({ "held": true }))
        .service("payments", |asked| json!({ "held": asked.body["guest"] != "carol" }))
        .audit(all_or_nothing)
}

fn ends_with(scene: &mut Scene, order: &str) {
    scene.advance(Duration::from_secs(8));
    for system in SYSTEMS {
        assert_eq!(scene.heard(system).last().expect("it was told").body["order"], order);
    }
}

fn confirmed(scene: &mut Scene) {
    scene.call("alice", "606");
    scene.press("alice", "1");
    ends_with(scene, "confirm");
}

fn declined(scene: &mut Scene) {
    scene.call("carol", "606");
    ends_with(scene, "cancel");
}

fn abandoned(scene: &mut Scene) {
    scene.set_service("payments", Service::Slow(Duration::from_secs(2)));
    scene.call("alice", "606");
    scene.hang_up("alice");
    ends_with(scene, "cancel");
}

fn unanswered(scene: &mut Scene) {
    scene.set_service("payments", Service::Slow(Duration::from_secs(60)));
    scene.call("alice", "606");
    scene.advance(Duration::from_secs(2));
    scene.set_service("payments", Service::Well);
    ends_with(scene, "cancel");
}

fn confirmed_while_one_system_is_away(scene: &mut Scene) {
    scene.call("alice", "606");
    scene.set_service("payments", Service::Away);
    scene.press("alice", "1");
    scene.hang_up("alice");
    scene.set_service("payments", Service::Well);
    ends_with(scene, "confirm");
}

#[test]
fn a_booking_is_confirmed_at_both_systems_or_at_none_whenever_the_site_dies() {
    let stage = Stage::new("sdk_booking");
    let server = Example::start(&stage, "booking.py");
    let kit = booking(&server).acknowledged();
    let scenarios: [fn(&mut Scene); 5] =
        [confirmed, declined, abandoned, unanswered, confirmed_while_one_system_is_away];
    let mut deaths = 0;
    for scenario in scenarios {
        let report = kit.run(scenario);
        assert!(report.misses.is_empty() && report.kills_left_out == 0, "{report}");
        assert!(report.site_kills > report.steps, "{report}");
        deaths += report.site_kills;
    }
    stage.say(&format!("{deaths} deaths of the site"));

    // At `steady` a system can hear of a step that the other site never gets.
    let report = booking(&server).run(confirmed);
    let miss = report.miss(Guarantee::Survives);
    assert!(miss.is_some_and(|miss| miss.what.contains("the systems have heard")), "{report}");
}

#[test]
fn a_supervisor_keeps_her_seat_when_the_site_or_the_relay_dies() {
    let stage = Stage::new("sdk_supervisor");
    let events = [
        EventKind::Begin,
        EventKind::Answered,
        EventKind::Failed,
        EventKind::Collected,
        EventKind::SoundFailed,
        EventKind::Ended,
    ];
    let server = Example::start(&stage, "supervisor.py");
    let kit = Kit::new().with_server("supervisor", &events, server);
    kit.kills_max(crate::harness::sized(60, 1_000)).check(|scene| {
        scene.call("alice", "605");
        assert!(scene.ringing().is_empty(), "the notice comes first");
        scene.advance(Duration::from_secs(4));
        scene.answer("bob");
        scene.press("bob", "*");
        scene.answer("carol");
        scene.expect_seated("carol", Seat::default().muted(true));
        scene.press("carol", "2");
        scene.lose_relay();
        scene.expect_seated("carol", Seat::default().muted(true).whisper("agent"));
        scene.expect_seated("bob", Seat::default().whisper("agent"));
        scene.press("carol", "3");
        scene.expect_seated("carol", Seat::default());
        scene.hang_up("carol");
        scene.expect_talking("alice", "bob");
    });
}
