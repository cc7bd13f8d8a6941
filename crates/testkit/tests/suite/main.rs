//! The kit lets good applications pass, and catches a bad one for each guarantee.

// The examples use only those items of `rehome` that it has from `interface`.
extern crate interface as rehome;

#[path = "../../../rehome/examples/chain"]
mod chain {
    pub(crate) mod boxes;
    pub(crate) mod click;
    pub(crate) mod consent;
    pub(crate) mod follow_me;
    pub(crate) mod prepaid;
    pub(crate) mod ring;
    pub(crate) mod screening;
}

mod bad;
mod examples;
mod ringing;
mod scenes;
mod sound;
mod subscriptions;

use std::time::Duration;

use testkit::Scene;

fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Alice talks with Bob for ten seconds, and hangs up.
fn short_call(scene: &mut Scene) {
    scene.call("alice", "bob");
    scene.answer("bob");
    scene.advance(seconds(10));
    scene.expect_talking("alice", "bob");
    scene.hang_up("alice");
    scene.expect_ended("bob");
}

/// Declares an application without settings by its state and its two callbacks.
macro_rules! application {
    ($name:ident, $state:ty, |$call:pat_param, $event:pat_param| $begin:expr, $on_event:expr) => {
        struct $name;

        impl rehome::Application for $name {
            const NAME: &'static str = stringify!($name);
            const SERVICES: &'static [&'static str] = &["log"];
            type Settings = rehome::NoSettings;
            type State = $state;

            fn new(_: rehome::NoSettings) -> Result<Self, String> {
                Ok(Self)
            }

            #[allow(unused_variables, reason = "both callbacks get the same name for the call")]
            fn on_begin(&self, $call: &mut Call<$state>, _: &Request) -> Result<Begin, Refused> {
                Ok($begin)
            }

            #[allow(unused_variables, reason = "both callbacks get the same name for the call")]
            fn on_event(&self, $call: &mut Call<$state>, $event: Event) -> Result<(), Refused> {
                $on_event;
                Ok(())
            }
        }
    };
}
use application;

fn kit<A: rehome::Application>() -> testkit::Kit {
    testkit::Kit::new().with::<A>(rehome::json!({})).service("log", |_| rehome::Value::Null)
}
