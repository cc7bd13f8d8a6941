//! Events of programs and replies of services reach their calls at any engine and site.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use call::{Heard, Question, Replied, Told, Whom};
use engine::{Input, Limits};
use interface::host::Deployed;
use interface::{
    Application, Begin, Call, Event, NoSettings, REGISTRATIONS, Refused, Request, json,
};
use tier_protocol::{
    Command, EngineMessage, Entry, GateBound, GateMessage, PullAnswer, Reply, SiteInput, Telling,
};
use vocab::{ReplicaId, SiteId};

use crate::inbox::apply;
use crate::registrations::{register, registrar};
use crate::world::{ALICE, World, b2bua, nothing_about, setting};

const ASK: &str = r#"{"ask": "oracle"}"#;
const NOTHING: &str = "{}";
const WHERE_IS_BOB: &str = r#"{"ask": "registrations", "user": "sip:bob@home.test"}"#;

/// Asks the service that it is told to ask, and tells the service `log` the reply.
struct Errand;

impl Application for Errand {
    const NAME: &'static str = "errand";
    const SERVICES: &'static [&'static str] = &["oracle", "log", REGISTRATIONS];
    type Settings = NoSettings;
    type State = ();

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, _: &mut Call<()>, _: &Request) -> Result<Begin, Refused> {
        Ok(Begin::Pass)
    }

    fn on_event(&self, call: &mut Call<()>, event: Event) -> Result<(), Refused> {
        match event {
            Event::Told(body) => {
                call.timer("stay", Duration::from_secs(600))?;
                let Some(service) = body["ask"].as_str() else { return Ok(()) };
                call.ask("it", service, json!({ "user": body["user"] }), Duration::from_secs(20))
            }
            Event::Replied(_, reply) => {
                call.tell("reply", "log", reply.cloned().unwrap_or(json!("none")))
            }
            _ => Ok(()),
        }
    }
}

fn site(number: u16) -> World {
    let mut setting = setting(SiteId(number), vec![b2bua(), registrar()]);
    setting.chain.push(Deployed::of(Errand));
    World::of_setting(Limits { cache_calls_max: 0, ..Limits::default() }, setting)
}

/// Two sites that hear each other.
fn sites() -> [World; 2] {
    [1, 2].map(|number| {
        let mut world = site(number);
        world.sites(&[3 - number], &[3 - number], 0);
        world
    })
}

/// Plays both gates for a quarter of a second. Each question takes 10 ms, and both sites answer
/// before either hears its answer. Engine 1 is the one that asks.
pub(crate) fn exchange(worlds: &mut [World; 2]) {
    for _ in 0..25 {
        let mut deliveries = Vec::new();
        for (from, to) in [(0, 1), (1, 0)] {
            let site = worlds[from].here;
            for message in std::mem::take(&mut worlds[from].messages) {
                let question = match message {
                    EngineMessage::Read { key, turn, for_twin } => {
                        SiteInput::Read { site, key, ask: turn, for_twin }
                    }
                    EngineMessage::Pull { key, turn } => SiteInput::Pull { site, key, ask: turn },
                    EngineMessage::ForwardTo { message, .. } => {
                        deliveries.push((to, GateMessage::Forwarded { from: site, message }));
                        continue;
                    }
                    _ => continue,
                };
                worlds[to].tell_replica(replica::Input::Site(question));
                for said in worlds[to].to_gate.drain(..) {
                    if let GateBound::PullAnswer { key, ask, answer, .. } = said {
                        deliveries.push((from, GateMessage::Pulled { key, turn: ask, answer }));
                    }
                }
            }
        }
        deliveries.into_iter().for_each(|(to, message)| worlds[to].gate(1, message));
        worlds.iter_mut().for_each(|world| world.advance(Duration::from_millis(10)));
    }
}

/// Every event has the ticket 7, as those of different engines may.
fn told(key: &str, once: &str, body: &str) -> Told {
    let (key, idempotency_key, body) = (key.into(), once.into(), body.to_owned().into());
    Told { ticket: 7, application: Errand::NAME.into(), key, idempotency_key, body }
}

fn tell(world: &mut World, key: &str, once: &str, body: &str) {
    world.input(1, Input::Told(Box::new(told(key, once, body))));
}

#[track_caller]
fn heard(world: &mut World) -> Heard {
    let all = std::mem::take(&mut world.heard);
    let [(7, heard)] = &all[..] else { panic!("not one answer: {all:?}") };
    heard.clone()
}

#[track_caller]
fn taken(world: &mut World) -> (String, bool) {
    match heard(world) {
        Heard::Taken { call, is_repeated, .. } => (call, is_repeated),
        other => panic!("{other:?}"),
    }
}

fn reply(world: &mut World, question: &Question, body: &'static str) {
    let replied = Replied { id: question.id, result: Ok(Bytes::from(body)), affinity: None };
    world.input(2, Input::Replied { key: question.key, replied });
}

/// The bodies of the different questions that left for a service.
fn asked(world: &World, of: &str) -> Vec<String> {
    let mut all = world.questions.clone();
    all.retain(|it| matches!(&it.whom, Whom::Service { service, .. } if service == of));
    all.dedup_by_key(|question| question.id);
    all.iter().map(|question| String::from_utf8_lossy(&question.body).into_owned()).collect()
}

#[test]
fn an_event_and_a_reply_act_once_at_whichever_engine() {
    let mut world = site(1);
    tell(&mut world, "name", "1", ASK);
    let (call, is_repeated) = taken(&mut world);
    assert!(!is_repeated);
    world.input(2, Input::Told(Box::new(told("name", "1", ASK))));
    assert_eq!(taken(&mut world), (call.clone(), true));
    let [question] = &world.questions.clone()[..] else { panic!("{:?}", world.questions) };
    reply(&mut world, question, "42");
    reply(&mut world, question, "43");
    assert_eq!(asked(&world, "log"), ["42"]);
    tell(&mut world, &call, "2", NOTHING);
    assert_eq!(taken(&mut world), (call, false));
}

#[test]
fn nothing_leaves_before_the_event_is_stored() {
    let mut world = site(1);
    world.deaf = Some(vocab::EngineId(1));
    tell(&mut world, "name", "1", ASK);
    assert!(world.puts.len() == 1 && world.heard.is_empty() && world.questions.is_empty());
    world.input(1, Input::TierDown { replica: ReplicaId(1) });
    assert_eq!(heard(&mut world), Heard::NotNow);
}

#[test]
fn an_event_that_stores_nothing_is_answered() {
    let mut world = site(1);
    let unknown = Told { application: "other".into(), ..told("name", "1", NOTHING) };
    world.input(1, Input::Told(Box::new(unknown)));
    assert_eq!(heard(&mut world), Heard::Nobody);
    tell(&mut world, &format!("{}-01234567", "ab".repeat(16)), "1", NOTHING);
    assert_eq!(heard(&mut world), Heard::Nobody);
    for body in ["{", &" ".repeat(call::REPLY_BYTES_MAX + 1)] {
        tell(&mut world, "name", "1", body);
        assert_eq!(heard(&mut world), Heard::Invalid);
    }
    for closes in [Input::Drain(true), Input::TierDown { replica: ReplicaId(1) }] {
        world.input(1, closes);
        tell(&mut world, "name", "1", NOTHING);
        assert_eq!(heard(&mut world), Heard::NotNow);
    }
    assert!(world.puts.is_empty());
}

#[test]
fn the_turn_that_removes_a_record_still_gives_its_notice() {
    let mut world = site(1);
    tell(&mut world, "name", "1", ASK);
    // No service ever answers, so the record ends by giving up what it has to tell.
    world.advance(Duration::from_secs(3 * 86_400));
    assert_eq!((world.calls(), world.deletes.len()), (0, 1));
    assert_eq!(world.notices.last(), Some(&call::NoticeKind::Undelivered));
}

#[test]
fn events_wait_within_the_bounds_and_each_is_answered() {
    let mut world = site(1);
    world.intercept = Some(Box::new(|command| Some(nothing_about(command.key()))));
    let Limits { inputs_per_call_max, lock_wait, .. } = Limits::default();
    (0..=inputs_per_call_max).for_each(|_| tell(&mut world, "name", "1", NOTHING));
    assert_eq!(heard(&mut world), Heard::Full);
    world.advance(lock_wait * 2);
    assert_eq!(world.heard, vec![(7, Heard::NotNow); inputs_per_call_max]);
    assert_eq!(world.count(|stats| stats.inputs + stats.inputs_bytes), 0);
}

#[test]
fn an_event_wakes_a_call_of_a_dead_home_and_a_reply_does_not() {
    let (mut home, mut backup) = (site(1), site(2));
    tell(&mut home, "name", "1", ASK);
    let (call, _) = taken(&mut home);
    backup.sites(&[], &[1], 0);
    reply(&mut backup, &home.questions[0], "42");
    assert!(backup.messages.is_empty(), "its call is not sought");
    apply(&mut backup, 1, &[Entry::Record(home.last_put().trimmed())]);
    reply(&mut backup, &home.questions[0], "42");
    assert_eq!(backup.count(|stats| stats.dropped_replies), 2);
    backup.sites(&[], &[], 0);
    tell(&mut backup, "name", "1", ASK);
    assert_eq!(heard(&mut backup), Heard::NotNow, "only an operator may wake it");
    assert!(backup.puts.is_empty());
    backup.sites(&[], &[1], 0);
    backup.tell_status(Vec::new(), tier_protocol::Steering::default());
    for key in ["name", &call] {
        tell(&mut backup, key, "2", ASK);
        assert_eq!(heard(&mut backup), Heard::NotNow, "its home may be behind a cut link");
    }
    assert!(backup.puts.is_empty());
    backup.tell_replica(replica::Input::Routed {
        engine: vocab::EngineId(1),
        homes: vec![SiteId(1)],
    });
    tell(&mut backup, "name", "1", ASK);
    assert_eq!(taken(&mut backup), (call, true));
    assert_eq!(backup.count(|stats| stats.activated), 1);
    assert!(backup.flags.wakes_unheard, "an event does not count towards giving the home up");
}

#[test]
fn an_event_finds_its_call_at_the_other_site_before_and_after_it_has_crossed() {
    let mut worlds = sites();
    tell(&mut worlds[1], "name", "first", NOTHING);
    exchange(&mut worlds);
    let (call, _) = taken(&mut worlds[1]);
    for round in ["before", "after"] {
        for (key, once, is_repeated) in [("name", "first", true), (&call, round, false)] {
            tell(&mut worlds[0], key, once, NOTHING);
            exchange(&mut worlds);
            assert_eq!(taken(&mut worlds[0]), (call.clone(), is_repeated));
        }
        let copy = Entry::Record(worlds[1].last_put().trimmed());
        apply(&mut worlds[0], 1, &[copy]);
    }
    assert!(worlds[0].puts.is_empty() && worlds[1].heard.is_empty());

    // A process of an older release passes on what it knows of the message.
    tell(&mut worlds[0], "name", "last", NOTHING);
    let Some(EngineMessage::ForwardTo { mut message, .. }) = worlds[0].messages.pop() else {
        panic!("it is forwarded")
    };
    assert!(matches!(message.telling.take().as_deref(), Some(Telling::Told { .. })));
    worlds[1].gate(1, GateMessage::Forwarded { from: SiteId(1), message });
    assert!(worlds[1].sent.is_empty() && worlds[1].count(|stats| stats.malformed) == 0);
}

#[test]
fn an_event_that_is_told_at_both_sites_at_once_acts_once() {
    let mut worlds = sites();
    worlds.iter_mut().for_each(|world| tell(world, "name", "1", ASK));
    exchange(&mut worlds);
    let [(one, first), (other, second)] = worlds.each_mut().map(taken);
    assert_eq!((one, first, second), (other, false, true));
    assert_eq!(worlds.each_ref().map(|world| asked(world, "oracle").len()), [1, 0]);
}

#[test]
fn no_record_begins_until_the_other_sites_have_denied_it() {
    for mut world in sites() {
        tell(&mut world, "name", "1", NOTHING);
        let answer_all = |world: &mut World, answer: PullAnswer, times| {
            for _ in 0..times {
                if let Some(
                    EngineMessage::Read { key, turn, .. } | EngineMessage::Pull { key, turn },
                ) = world.messages.pop()
                {
                    world.gate(1, GateMessage::Pulled { key, turn, answer: answer.clone() });
                }
                world.advance(Duration::from_millis(50));
            }
        };
        answer_all(&mut world, PullAnswer::AskLater, 50);
        assert_eq!(heard(&mut world), Heard::NotNow);
        assert!(world.puts.is_empty());
        tell(&mut world, "name", "1", NOTHING);
        answer_all(&mut world, PullAnswer::AskLater, 3);
        answer_all(&mut world, PullAnswer::NoSuch, 3);
        assert!(!taken(&mut world).1);
    }
}

fn finds_bob(reply: &str) {
    let reply: interface::Value = reply.parse().expect("it is JSON");
    assert_eq!(reply["contacts"], json!(["sip:bob@192.0.2.77"]));
    let target = json!({ "uri": "sip:bob@192.0.2.77", "via": ALICE, "behind_nat": true });
    assert_eq!([&reply["phones"][0]["target"], &reply["phones"][0]["q"]], [&target, &json!(1000)]);
}

#[test]
fn a_registration_is_read_wherever_it_is() {
    let mut worlds = sites();
    tell(&mut worlds[0], "early", "1", WHERE_IS_BOB);
    exchange(&mut worlds);
    assert_eq!(asked(&worlds[0], "log"), [r#"{"contacts":[],"phones":[]}"#]);
    let mut worlds = sites();
    worlds[0].deliver(2, ALICE, register("bob", 1, 600));
    for (at, name) in ["here", "there"].into_iter().enumerate() {
        tell(&mut worlds[at], name, "1", WHERE_IS_BOB);
        exchange(&mut worlds);
        finds_bob(&asked(&worlds[at], "log")[0]);
        assert!(asked(&worlds[at], REGISTRATIONS).is_empty());
    }
}

#[test]
fn a_registration_that_cannot_be_read_gives_no_reply_and_holds_no_lock() {
    let mut world = site(1);
    world.deliver(2, ALICE, register("bob", 1, 600));
    let is_busy = Rc::new(Cell::new(true));
    let busy = is_busy.clone();
    world.intercept = Some(Box::new(move |command| match *command {
        Command::Get { key, turn, .. } if busy.get() => Some(Reply::Busy { key, turn }),
        _ => None,
    }));
    tell(&mut world, "name", "1", WHERE_IS_BOB);
    taken(&mut world);
    world.input(2, Input::Told(Box::new(told("name", "2", NOTHING))));
    taken(&mut world);
    world.advance(Duration::from_secs(5));
    assert!(world.questions.is_empty() && world.count(|stats| stats.lookups_unread) > 0);
    is_busy.set(false);
    world.advance(Duration::from_secs(10));
    finds_bob(&asked(&world, "log")[0]);
}

#[test]
fn a_grant_that_has_waited_is_older_and_a_reply_goes_before_its_deadline() {
    let mut world = site(1);
    tell(&mut world, "name", "1", ASK);
    let (question, mut record) = (world.questions[0].clone(), world.last_put().clone());
    let (key, token) = (question.key, record.header.stamp.token);
    record.header.age = Duration::from_secs(19);
    let (cause, record) = (tier_protocol::Cause::Due, Some(record));
    let reply = Reply::Granted {
        key,
        token,
        cause,
        record,
        dormant: false,
        resume: false,
        floor: None,
        doubt: None,
    };
    let grant = Input::Reply { from: ReplicaId(1), view: token.view, reply };
    let [two, three] = [2, 3].map(Duration::from_secs);
    assert!(matches!(
        grant.clone().after(three, three),
        Input::Reply { reply: Reply::StaleView { .. }, .. }
    ));
    // The question has 20 s, and the application tells the log what came of it.
    for (is_replied, told) in [(false, r#""none""#), (true, r#""in time""#)] {
        let (mut engine, now) = (world.lone_engine(9), world.site.now);
        if is_replied {
            let replied = Replied { id: question.id, result: Ok(told.into()), affinity: None };
            engine.handle_input(now, Input::Replied { key, replied });
        }
        engine.handle_input(now, grant.clone().after(two, three));
        let Some(Command::Put { record, .. }) = world.commands_of(&mut engine).pop() else {
            panic!("no put")
        };
        assert!(String::from_utf8_lossy(&record.crossing).contains(told));
    }
}

#[test]
fn with_three_sites_a_register_claims_its_key() {
    for (others, is_elsewhere, records) in
        [(&[2, 3][..], true, 0), (&[2, 3], false, 1), (&[2], true, 1)]
    {
        let mut worlds = sites();
        worlds[0].sites(others, others, 0);
        if is_elsewhere {
            worlds[1].deliver(1, ALICE, register("bob", 1, 600));
            worlds[1].sent.clear();
        }
        worlds[0].deliver(1, ALICE, register("bob", 2, 600));
        assert_eq!(worlds[0].puts.is_empty(), others.len() > 1, "the others are asked first");
        exchange(&mut worlds);
        assert_eq!(worlds[0].calls(), records);
        let answers = worlds.each_mut().map(|world| world.take(ALICE)).concat();
        assert_eq!(crate::ua::names(&answers), ["200"]);
    }
}

/// Carries the message that one site has just forwarded to the other.
#[track_caller]
fn carry(from: &mut World, to: &mut World) {
    let Some(EngineMessage::ForwardTo { site, message }) = from.messages.pop() else {
        panic!("nothing is forwarded")
    };
    assert_eq!(site, to.here);
    to.gate(1, GateMessage::Forwarded { from: from.here, message });
}

#[test]
fn a_forwarded_event_is_passed_on_but_never_back_and_is_answered() {
    let lives_at = |world: &mut World, site| {
        let Some(EngineMessage::Pull { key, turn }) = world.messages.pop() else {
            panic!("the call is not sought")
        };
        let answer = PullAnswer::Lives(vocab::Epoch::of_start(SiteId(site), 1));
        world.gate(1, GateMessage::Pulled { key, turn, answer });
    };
    for named in [3, 1] {
        let [mut first, mut second, mut third] = [1, 2, 3].map(site);
        tell(&mut third, "name", "1", NOTHING);
        let (call, _) = taken(&mut third);
        first.sites(&[2, 3], &[], 0);
        second.sites(&[1, 3], &[], 0);
        third.sites(&[1, 2], &[], 0);
        tell(&mut first, &call, "2", NOTHING);
        lives_at(&mut first, 2);
        carry(&mut first, &mut second);
        lives_at(&mut second, named);
        let mut expected = Heard::NotNow;
        if named == 3 {
            carry(&mut second, &mut third);
            carry(&mut third, &mut second);
            expected = Heard::Taken { call, is_repeated: false, is_unprotected: false };
        }
        carry(&mut second, &mut first);
        assert_eq!(heard(&mut first), expected);
        assert!(second.heard.is_empty());
    }
}
