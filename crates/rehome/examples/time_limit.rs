//! A SIP server that ends each call after a time, also when its site has died meanwhile.

use std::time::Duration;

use rehome::{Application, Begin, Call, Event, Refused, Request};

#[derive(serde::Deserialize)]
struct TimeLimit {
    seconds: u64,
}

impl Application for TimeLimit {
    const NAME: &'static str = "time-limit";
    type Settings = Self; // What `[application.time-limit]` says.
    type State = String; // What is stored with each call: here, who called.

    fn new(settings: Self) -> Result<Self, String> {
        Ok(settings)
    }

    fn on_begin(&self, call: &mut Call<String>, request: &Request) -> Result<Begin, Refused> {
        *call.state() = request.caller().user.clone();
        Ok(Begin::Next)
    }

    fn on_event(&self, call: &mut Call<String>, event: Event) -> Result<(), Refused> {
        match event {
            Event::Answered(_) => call.timer("limit", Duration::from_secs(self.seconds)),
            Event::Timer("limit") => {
                rehome::tracing::info!(caller = call.state(), "the time is over");
                call.end()
            }
            _ => Ok(()),
        }
    }
}

fn main() -> std::process::ExitCode {
    rehome::program().with::<TimeLimit>().run()
}

#[test]
fn a_call_ends_in_time_whatever_dies() {
    let kit = rehome::testkit::Kit::new().with::<TimeLimit>(rehome::json!({ "seconds": 60 }));
    kit.check(|scene| {
        scene.call("alice", "bob");
        scene.answer("bob");
        scene.advance(Duration::from_secs(59));
        scene.expect_talking("alice", "bob");
        scene.advance(Duration::from_secs(1));
        scene.expect_ended("alice");
        scene.expect_ended("bob");
    });
}
