//! An engine dies at an exact step of a call's set-up; another one goes on.
//!
//! The tap on the engine's tier link keeps one message from arriving, the engine is killed while it
//! waits, and from then on every datagram goes to the other engine. Each case ends its call, so
//! that a second leg or a ghost would be heard.

use std::time::{Duration, Instant};

use sip_message::{Method, Request};
use user_agent::Dialog;

use crate::harness::direct_site::DirectSite;
use crate::harness::pair::{End, Pair, SOON};
use crate::harness::stage::Stage;
use crate::harness::tap::TurnMessage;
use crate::harness::wait_until;

/// Shorter than RFC 3261's, for both sides alike: repetitions do not cost the test a minute.
const T1: Duration = Duration::from_millis(100);

/// A fresh site, both agents, and a call whose INVITE has not been sent.
struct Case {
    site: DirectSite,
    pair: Pair,
    began: Instant,
}

impl Case {
    fn new(stage: &Stage) -> Self {
        let callee_at = stage.address();
        let site = DirectSite::start(stage, callee_at, T1);
        let pair = Pair::new(stage, callee_at, site.front.address(), T1);
        // The first engine takes everything until it dies.
        site.front.only(0);
        Self { site, pair, began: Instant::now() }
    }

    /// Kills the first engine; the second one takes everything.
    fn kill(&mut self) {
        self.site.engines[0].kill();
        self.site.front.only(1);
        self.began = Instant::now();
    }

    /// The same, once the link has stopped where it was told to.
    fn kill_when_stopped(&mut self) {
        let began = Instant::now();
        while !self.site.tap.is_stopped() {
            self.pair.turn();
            assert!(began.elapsed() < Duration::from_secs(10), "the link did not stop");
        }
        self.kill();
    }

    fn invite(&mut self) -> (Dialog, Request) {
        self.pair.caller.invite()
    }

    fn there(&mut self) -> Request {
        self.pair.request(End::Callee, &Method::Invite).expect("the request arrives")
    }

    fn ring(&mut self, there: &Request) {
        self.pair.ring(there).expect("the caller hears it ring");
    }

    /// The call goes on to its end: 200, ACK, BYE, and the callee has seen one INVITE only.
    fn answer_and_end(mut self, caller: Dialog, there: &Request) -> Told {
        let mut talk = self.pair.answer(caller, there).expect("the call is answered");
        let took = self.began.elapsed();
        self.pair.hang_up(&mut talk, End::Caller).expect("the call ends");
        self.no_second_leg();
        self.told(took)
    }

    fn no_second_leg(&mut self) {
        self.pair.let_work(4 * T1);
        let second = self.pair.callee.take_request(&Method::Invite);
        assert!(second.is_none(), "a second leg rang at the callee");
    }

    fn told(&mut self, took: Duration) -> Told {
        let resumes = self.site.state.try_status().expect("it lives").resumes;
        Told { took, resumes }
    }
}

struct Told {
    took: Duration,
    resumes: u64,
}

impl Told {
    fn line(&self, case: &str) -> String {
        format!("{case}: went on after {} ms, {} resumed", self.took.as_millis(), self.resumes)
    }
}

/// The callee answers, and the first engine dies with the answer at `message`.
fn answer_lost_at(stage: &Stage, message: TurnMessage) -> Told {
    let mut case = Case::new(stage);
    let (caller, _) = case.invite();
    let there = case.there();
    case.ring(&there);
    case.site.tap.stop_at(message);
    // The callee repeats its 200 until it is acknowledged; the caller repeats nothing.
    let tag = case.pair.callee.respond(&there, 200);
    case.kill_when_stopped();
    let callee = Dialog::incoming(&there, &tag);
    let mut talk = crate::harness::pair::Talk { caller, callee };
    case.pair.acknowledge(&mut talk.caller).expect("the call is answered");
    let took = case.began.elapsed();
    case.pair.hang_up(&mut talk, End::Callee).expect("the call ends");
    case.no_second_leg();
    case.told(took)
}

/// The caller acknowledges, and the first engine dies with the ACK at `message`.
fn ack_lost_at(stage: &Stage, message: TurnMessage) -> Told {
    let mut case = Case::new(stage);
    let (mut caller, _) = case.invite();
    let there = case.there();
    let tag = case.pair.callee.respond(&there, 200);
    let heard =
        case.pair.response(End::Caller, &Method::Invite, &[200]).expect("the response arrives");
    caller.confirm(heard.response(&Method::Invite).expect("it was asked for"));
    // The turn of the 200 is over when its lock is free.
    case.site.state.wait_until("has no lock", Duration::from_secs(5), |status| status.locks == 0);
    case.site.tap.stop_at(message);
    case.pair.caller.ask_in(&mut caller, Method::Ack);
    case.kill_when_stopped();
    case.pair.request(End::Callee, &Method::Ack).expect("the request arrives");
    let took = case.began.elapsed();
    let callee = Dialog::incoming(&there, &tag);
    let mut talk = crate::harness::pair::Talk { caller, callee };
    case.pair.hang_up(&mut talk, End::Caller).expect("the call ends");
    case.no_second_leg();
    case.told(took)
}

/// The caller calls, and the first engine dies with the INVITE at `message`.
fn invite_lost_at(stage: &Stage, message: TurnMessage) -> Told {
    let mut case = Case::new(stage);
    case.site.tap.stop_at(message);
    let (caller, _) = case.invite();
    case.kill_when_stopped();
    let there = case.there();
    case.ring(&there);
    case.answer_and_end(caller, &there)
}

/// The first engine dies between the INVITE and the 180, with nothing in hand; the callee is slow.
fn killed_before_180(stage: &Stage) -> Told {
    let mut case = Case::new(stage);
    let (caller, _) = case.invite();
    let there = case.there();
    case.kill();
    // RFC 3261 §17.1.1.2: the INVITE is repeated, the same bytes from another engine; the agent
    // compares them.
    case.pair.let_work(4 * T1);
    wait_until("a repetition of the INVITE", SOON, || {
        case.pair.turn();
        case.pair.callee.repetitions > 0
    });
    case.ring(&there);
    case.answer_and_end(caller, &there)
}

/// The first engine dies after the 180; the caller changes its mind and nobody rings for ever.
fn killed_after_180_then_cancelled(stage: &Stage) -> Told {
    let mut case = Case::new(stage);
    let (_, invite) = case.invite();
    let there = case.there();
    case.ring(&there);
    case.kill();
    case.pair.caller.cancel(&invite);
    let cancel = case.pair.request(End::Callee, &Method::Cancel);
    let cancel = cancel.unwrap_or_else(|what| panic!("the callee rings for ever: {what}"));
    let took = case.began.elapsed();
    case.pair.callee.respond(&cancel, 200);
    case.pair.callee.respond(&there, 487);
    for (method, status) in [(Method::Cancel, 200), (Method::Invite, 487)] {
        case.pair.response(End::Caller, &method, &[status]).expect("the response arrives");
    }
    case.no_second_leg();
    case.told(took)
}

/// The first engine dies after the 180 and the call is answered.
fn killed_after_180(stage: &Stage) -> Told {
    let mut case = Case::new(stage);
    let (caller, _) = case.invite();
    let there = case.there();
    case.ring(&there);
    case.kill();
    case.answer_and_end(caller, &there)
}

#[test]
fn d05_engine_crash_between_an_answer_and_its_storing() {
    let stage = Stage::new("d05");
    for message in [TurnMessage::Ask, TurnMessage::Put, TurnMessage::Stored] {
        let told = answer_lost_at(&stage, message);
        stage.say(&told.line(&format!("200 of the callee lost at {message:?}")));
        check_resumed(message, &told);
        let told = ack_lost_at(&stage, message);
        stage.say(&told.line(&format!("ACK of the caller lost at {message:?}")));
        check_resumed(message, &told);
    }
}

#[test]
fn d06_engine_crash_during_set_up() {
    let stage = Stage::new("d06");
    for message in [TurnMessage::Ask, TurnMessage::Put, TurnMessage::Stored] {
        let told = invite_lost_at(&stage, message);
        stage.say(&told.line(&format!("INVITE lost at {message:?}")));
        check_resumed(message, &told);
    }
    stage.say(&killed_before_180(&stage).line("killed before the 180"));
    stage.say(&killed_after_180(&stage).line("killed after the 180"));
    stage.say(&killed_after_180_then_cancelled(&stage).line("killed after the 180, cancelled"));
}

/// What was stored is resumed by another engine; what was not comes again from outside.
fn check_resumed(message: TurnMessage, told: &Told) {
    let expected = match message {
        TurnMessage::Ask | TurnMessage::Grant | TurnMessage::Put => 0,
        TurnMessage::Stored => 1,
    };
    assert_eq!(told.resumes, expected, "{message:?}");
}
