//! Records know applications by name, and keep the state of those that an engine cannot run.

use std::sync::Arc;

use interface::{Application, Begin, Event, Key, Refused, Reply};
use servlet::{Cx, Decision, Hint};

use super::*;
use crate::{Veto, number_of};

#[test]
fn numbers_of_names_never_change() {
    assert_eq!(["b2bua", "registrar", "a"].map(number_of), [0, 1, 37_476]);
}

#[test]
fn the_events_of_a_missing_application_wait_and_go_to_no_other() {
    let mut stage = Stage::talking(&["a"]);
    stage.world.setting.chain = vec![deployed("renamed")];
    stage.take_over();
    assert_eq!(stage.sends("alice", Method::Info), "INFO>bob");
    stage.sends("alice", Method::Bye);
    stage.after(60);
    assert!(stage.notices(NoticeKind::Missing).len() > 1);
    stage.world.setting.retired.push(deployed("a"));
    stage.after(5);
    stage.hears("a", "taken_over", &[]);
    stage.hears("a", "ended caller hung_up", &[]);
    assert!(stage.questions().iter().all(|question| question.application == "a"));
}

#[test]
fn an_application_that_hears_only_the_beginning_leaves_a_plain_call() {
    let mut stage = Stage::called(&["a"]);
    stage.world.setting.chain[0].events = [EventKind::Begin].into();
    let schema = |stage: &Stage| stage.world.call.encode(stage.world.now, &[]).schema;
    assert_eq!(schema(&stage), 5);
    assert_eq!(stage.hears("a", "begin", &[just("next")]), "INVITE>bob");
    assert_eq!(schema(&stage), 1);
    assert_eq!(stage.responds("bob", Method::Invite, 486), "ACK>bob 486>alice");
    assert_eq!(stage.accounts()[0].call, stage.questions()[0].call);
}

#[test]
fn one_busy_application_keeps_the_call_back_and_is_named() {
    let mut stage = Stage::talking(&["a", "b"]);
    let call = stage.questions()[0].call.clone();
    for (steady, veto) in [(false, Some(Veto::Application)), (true, None)] {
        stage.tell("b", &call, &steady.to_string());
        stage.hears("b", "told", &[json!({ "type": "steady", "steady": steady })]);
        let summary = stage.world.call.summary(stage.world.now);
        assert_eq!(summary.veto, veto);
        assert_eq!(summary.applications.concat().contains("application b: busy"), !steady);
        assert_eq!(stage.world.call.hints().contains(&(number_of("b"), Hint::Busy)), !steady);
    }
}

/// Answers each call, and ends it after ten seconds.
struct Brief(&'static str);

impl servlet::Application for Brief {
    fn name(&self) -> &str {
        self.0
    }

    fn on_initial_request(&self, cx: &mut Cx<'_>, _: &Request) -> Decision {
        assert!(cx.set_timer("end", secs(10)));
        Decision::Respond(servlet::Reply::new(sip_message::StatusCode::OK))
    }

    fn on_timer(&self, cx: &mut Cx<'_>, _: &str) {
        cx.end();
    }
}

#[test]
fn a_servlet_runs_behind_a_chain_and_its_timer_waits_where_it_is_missing() {
    let mut stage = Stage::called(&["a"]);
    stage.world.setting.servlets = vec![Arc::new(Brief("one"))];
    assert_eq!(stage.hears("a", "begin", &[]), "200>alice");
    stage.sends("alice", Method::Ack);
    stage.hears("a", "answered next", &[]);
    stage.world.setting.servlets = vec![Arc::new(Brief("two"))];
    assert_eq!(stage.after(12), "");
    assert_eq!(stage.notices(NoticeKind::Missing).len(), 1);
    stage.world.setting.servlets.push(Arc::new(Brief("one")));
    assert_eq!(stage.after(3), "BYE>alice");
    assert!(stage.account().ends_with("application:one"));
}

#[test]
fn a_call_that_an_authors_servlet_refuses_is_written_down() {
    let mut stage = Stage::new(&[]);
    stage.world.setting.servlets = stage.world.setting.applications.clone();
    let mut invite = stage.world.invite();
    invite.uri = "sip:later@example.com".parse().expect("a URI");
    invite.headers.push(HeaderName::parse(b"Referred-By"), "<sip:carol@example.com>");
    stage.request("alice", &invite);
    assert_eq!(stage.after(2), "180>alice 486>alice");
    assert_eq!(stage.account(), "sip:alice@example.com sip:later@example.com  application:to-bob");
    assert_eq!(stage.accounts()[0].referred_by, "sip:carol@example.com");
}

/// Counts the messages for one user.
struct Counter;

impl Application for Counter {
    const NAME: &'static str = "counter";
    const METHODS: &'static [&'static str] = &["MESSAGE"];
    type Settings = ();
    type State = u32;

    fn new((): ()) -> Result<Self, String> {
        Ok(Self)
    }

    fn key(&self, request: &interface::Request) -> Key {
        Key::Shared(request.callee.clone())
    }

    fn on_begin(
        &self,
        call: &mut interface::Call<u32>,
        _: &interface::Request,
    ) -> Result<Begin, Refused> {
        *call.state() += 1;
        call.timer("forget", secs(60))?;
        Ok(Begin::Answer(Reply::new(200).header("X-Count", &call.state().to_string())))
    }

    fn on_event(&self, call: &mut interface::Call<u32>, event: Event) -> Result<(), Refused> {
        *call.state() += 10 * u32::from(matches!(event, Event::Told(_)));
        Ok(())
    }
}

#[test]
fn requests_and_programs_meet_in_a_shared_state_which_is_kept_if_it_cannot_be_read() {
    let mut stage = Stage::new(&[]);
    stage.world.setting.chain.push(Deployed::of(Counter));
    let send = |stage: &mut Stage| {
        let message = stage.world.plain(Method::Message, "sip:bob@example.com");
        stage.request("alice", &message)
    };
    send(&mut stage);
    stage.tell("counter", "bob", "1");
    send(&mut stage);
    assert!(stage.text("alice").contains("X-Count: 12"));
    stage.world.call.crossing.chain.members[0].state = "[12]".into();
    assert_eq!(send(&mut stage), "503>alice");
    assert_eq!(stage.notices(NoticeKind::Unreadable).len(), 1);
    assert_eq!(stage.world.call.crossing.chain.members[0].state, "[12]");
}
