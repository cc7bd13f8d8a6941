//! Calls over connections while an engine dies or stands still, and while an edge dies. The phones
//! repeat nothing but a 2xx, so whatever is lost behind the edge has to be mended by Rehome.

mod office;

use std::time::{Duration, Instant};

use sip_message::Method::{Ack, Bye, Invite};
use user_agent::Dialog;

use crate::harness::agent::Agent;
use crate::harness::pair::End::{Callee, Caller};
use crate::harness::pair::{Pair, Talk};
use crate::harness::sized;
use crate::harness::stage::Stage;
use crate::harness::stream::Stream;
use crate::harness::tap::TurnMessage;
use crate::harness::two_sites::TwoSites;
use office::{Office, listener};

const STANDSTILL: Duration = Duration::from_secs(3);
const STEPS: [&str; 4] = ["INVITE", "180", "200", "ACK"];
const POINTS: [TurnMessage; 3] = [TurnMessage::Ask, TurnMessage::Put, TurnMessage::Stored];

/// What hits the engine of this index.
type Fault = fn(&mut Office, usize);

/// A whole call. The fault hits the engine that works on `step`, when that has come to `message`.
fn call(office: &mut Office, step: &str, message: TurnMessage, fault: Fault) -> Result<(), String> {
    let at = |office: &mut Office, now: &str, send: &mut dyn FnMut(&mut Pair)| {
        if now == step {
            office.trap(message);
        }
        send(&mut office.pair);
        if now == step {
            let engine = office.caught();
            fault(office, engine);
        }
    };
    let mut caller = office.pair.caller.dialog();
    let invite = caller.request(&mut office.pair.caller, Invite);
    at(office, "INVITE", &mut |pair| pair.caller.ask(&invite));
    let there = office.pair.request(Callee, &Invite)?;
    at(office, "180", &mut |pair| drop(pair.callee.respond(&there, 180)));
    office.pair.response(Caller, &Invite, &[180])?;
    at(office, "200", &mut |pair| drop(pair.callee.respond(&there, 200)));
    let ok = office.pair.response(Caller, &Invite, &[200])?;
    let ack = caller.acknowledge(&mut office.pair.caller, ok.response(&Invite).ok_or("no 200")?);
    at(office, "ACK", &mut |pair| pair.caller.ask(&ack));
    office.pair.request(Callee, &Ack)?;
    let callee = Dialog::incoming(&there, &office.pair.callee.tag());
    office.pair.hang_up(&mut Talk { caller, callee }, Callee)?;
    assert_nothing_twice(&mut office.pair);
    Ok(())
}

fn assert_nothing_twice(pair: &mut Pair) {
    for end in [Caller, Callee] {
        assert_eq!(pair.requests(end), [""; 0], "{end:?} has heard of a second call");
        let agent = pair.end(end);
        assert!(agent.transport == "udp" || agent.needless == 0, "{end:?} heard something twice");
    }
}

#[test]
fn d05_d06_an_engine_dies_or_stands_still_at_each_step_of_an_invite_over_tcp() {
    let stage = Stage::new("flows-engine");
    let mut office = Office::start(&stage);
    for step in STEPS {
        for message in POINTS {
            let (case, began) = (format!("killed with the {step} at {message:?}"), Instant::now());
            let called = call(&mut office, step, message, Office::kill);
            called.unwrap_or_else(|what| panic!("{case}: {what}"));
            stage.say(&format!("{case}: the whole call took {} ms", began.elapsed().as_millis()));
            office.revive();
        }
    }
    // The engine wakes with a lock that it is about to get, or with effects that it has to send.
    let all = STEPS.into_iter().flat_map(|step| POINTS.map(|message| (step, message)));
    for (step, message) in all.take(sized(POINTS.len(), usize::MAX)) {
        let called = call(&mut office, step, message, |office, engine| {
            office.engines[engine].signal("-STOP");
            office.tap.let_go();
            office.pair.let_work(STANDSTILL);
            office.engines[engine].signal("-CONT");
            office.wait_ready();
        });
        called.unwrap_or_else(|what| panic!("stood still with the {step} at {message:?}: {what}"));
    }
}

#[test]
fn a_standstill_causes_no_second_call_and_no_take_over() -> Result<(), String> {
    let mut stage = Stage::new("flows-still");
    let [tcp, callee] = stage.addresses();
    stage.configure("balancer", listener(tcp));
    let mut sites = TwoSites::start_behind(&stage, callee, "");
    let caller = Agent::over("caller", Stream::tcp(tcp));
    let mut pair = Pair { caller, callee: Agent::new("callee", callee, sites.edge) };
    let mut talk = pair.call()?;
    sites.wait_crossed(1);
    sites.one.signal("-STOP");
    let (second, _) = pair.caller.invite();
    pair.caller.ask_in(&mut talk.caller, Bye);
    pair.let_work(STANDSTILL);
    sites.one.signal("-CONT");
    pair.finish_hang_up(Caller)?;
    let there = pair.request(Callee, &Invite)?;
    let mut talk = pair.answer(second, &there)?;
    pair.hang_up(&mut talk, Callee)?;
    assert_nothing_twice(&mut pair);
    let two = sites.two.wait_serving();
    let (begun, woken) = (two.counters["engine_begun"], two.activated);
    assert_eq!((begun, woken), (0, 0), "site 2 has begun or woken a call");
    Ok(())
}

#[test]
fn a_phone_with_two_flows_survives_an_edge_and_one_with_none_is_waited_for() -> Result<(), String> {
    let stage = Stage::new("flows-edge");
    let mut office = Office::start(&stage);
    let mut first = office.connect(1, 2);
    let listed = crate::registrar::listed(&office.state);
    assert!(listed.iter().map(|it| it.transport.as_deref()).eq([Some("tcp"); 2]), "{listed:?}");
    let mut talk = office.pair.call()?;
    assert!(!first.turn(), "both flows rang");

    office.edges[1].kill();
    let (began, pair) = (Instant::now(), &mut office.pair);
    pair.callee = first;
    pair.re_invite(&mut talk, Caller)?;
    stage.say(&format!("re-INVITE on the other flow after {} ms", began.elapsed().as_millis()));
    let mut second = pair.call()?;
    pair.hang_up(&mut second, Callee)?;

    pair.callee.stream().socket.shutdown(std::net::Shutdown::Both).expect("it is open");
    pair.caller.ask_in(&mut talk.caller, Bye);
    pair.response(Caller, &Bye, &[200])?;
    office.connect(0, 1);
    let began = Instant::now();
    assert_eq!(office.pair.request(Callee, &Bye)?.headers.call_id(), Ok(&talk.callee.call_id));
    stage.say(&format!("BYE {} ms after the phone came back", began.elapsed().as_millis()));
    let moved = office.engines.iter_mut().map(|it| it.wait_serving().counters["flow_moved"]);
    assert!(moved.sum::<u64>() >= 2);
    Ok(())
}
