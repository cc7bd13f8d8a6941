//! Applications at both ends of subscriptions, with the engine or the site killed at each moment.

use rehome::{
    Application, Begin, Body, Call, Event, NoSettings, Package, Refused, Reply, Request, json,
};
use testkit::{Guarantee, Kit};

use crate::chain::boxes::Boxes;
use crate::seconds;

#[test]
fn boxes_are_told_each_update_and_stay_subscribed() {
    Kit::new().with::<Boxes>(json!({})).check(|scene| {
        scene.subscribe("box-7", "box-7", "update");
        scene.tell("boxes", "box-7", json!({ "firmware": 2 }));
        scene.expect_notified("box-7", r#"{"firmware":2}"#);
        scene.advance(seconds(4000));
        scene.tell("boxes", "box-7", json!({ "firmware": 3 }));
        scene.expect_notified("box-7", r#"{"firmware":3}"#);
        scene.unsubscribe("box-7");
        scene.expect_unsubscribed("box-7");
    });
}

#[test]
fn a_box_that_is_not_told_fails_the_scenario() {
    let report = Kit::new().with::<Boxes>(json!({})).run(|scene| {
        scene.tell("boxes", "box-7", json!("old"));
        scene.subscribe("box-7", "box-7", "update");
        scene.tell("boxes", "box-8", json!("new"));
        scene.expect_notified("box-7", "new");
    });
    let what = &report.miss(Guarantee::AsWritten).unwrap().what;
    assert!(what.contains(r#"of "new", but box-7 was last notified of "\"old\"""#), "{what}");
}

struct Weather;

impl Package for Weather {
    fn name(&self) -> &str {
        "weather"
    }
}

/// Takes the weather by PUBLISH, or from a station that it subscribes to. A REFER places a call.
struct Office;

impl Application for Office {
    const NAME: &'static str = "office";
    const METHODS: &'static [&'static str] = &["SUBSCRIBE", "PUBLISH", "REFER"];
    type Settings = NoSettings;
    type State = ();

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self)
    }

    fn on_begin(&self, call: &mut Call<()>, request: &Request) -> Result<Begin, Refused> {
        Ok(match request.method.as_str() {
            "SUBSCRIBE" => Begin::Watch(request.callee.clone()),
            "PUBLISH" => Begin::Publish(request.callee.clone()),
            _ => {
                call.dial("target", request.header("Refer-To").unwrap_or_default(), seconds(30))?;
                Begin::Answer(Reply::new(202))
            }
        })
    }

    fn on_event(&self, call: &mut Call<()>, event: Event) -> Result<(), Refused> {
        match event {
            Event::Told(order) if order == "stop" => call.end(),
            Event::Told(_) => call.subscribe("source", "sip:station@203.0.113.9", "weather"),
            Event::Request("source", notify) if !notify.body.is_empty() => {
                call.publish(Body::new("text/plain", &notify.body))
            }
            Event::Answered("target") => call.report(200),
            _ => Ok(()),
        }
    }
}

fn office() -> Kit {
    Kit::new().with_package(Weather).with::<Office>(json!({}))
}

#[test]
fn what_a_phone_publishes_and_what_a_station_notifies_reach_the_watcher() {
    office().check(|scene| {
        scene.subscribe("alice", "oslo", "weather");
        let rain = Body::new("text/plain", "rain").header("Event", "weather");
        scene.request("bob", "PUBLISH", "oslo", rain);
        scene.expect_status("bob", 200);
        scene.expect_notified("alice", "rain");
        scene.tell("office", "weather:oslo", json!("follow"));
        scene.notify("station", Body::new("text/plain", "snow"));
        scene.expect_notified("alice", "snow");
        scene.tell("office", "weather:oslo", json!("stop"));
        scene.expect_unsubscribed("station");
        assert!(scene.accounts().is_empty());
    });
}

#[test]
fn the_sender_of_a_refer_hears_that_its_call_was_answered() {
    office().check(|scene| {
        let target = Body::default().header("Refer-To", "sip:bob@203.0.113.9");
        scene.request("alice", "REFER", "office", target);
        scene.expect_notified("alice", "100 Trying");
        scene.answer("bob");
        scene.expect_notified("alice", "200 OK");
        scene.hang_up("bob");
    });
}
