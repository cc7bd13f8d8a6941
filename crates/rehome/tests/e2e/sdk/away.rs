//! A server that is away: calls go on or are refused, as configured and at the configured time.

use std::net::TcpListener;
use std::time::Instant;

use sip_message::Method;

use super::site::{self, hear, status};
use crate::harness::pair::End;
use crate::harness::sized;
use crate::harness::stage::Stage;

const WITHIN_MS: u128 = 1_000;

#[test]
fn calls_go_on_or_are_refused_while_the_server_is_away() {
    let stage = Stage::new("sdk_away");
    for (id, when_away) in [(1, "go_on"), (2, "refuse")] {
        let server = stage.address();
        let section = format!(
            "[application.away]\nurl = \"http://{server}/\"\nwithin_ms = {WITHIN_MS}\n\
             when_away = \"{when_away}\"\n"
        );
        let (_node, mut pair) = site::start(&stage, id, stage.address(), &section);
        for how in ["dead", "silent"] {
            let _silent = (how == "silent").then(|| TcpListener::bind(server).expect("it is free"));
            let began = Instant::now();
            let (dialog, _) = pair.caller.invite();
            let took = if when_away == "refuse" {
                assert_eq!(status(&mut pair, &Method::Invite), 503);
                began.elapsed().as_millis()
            } else {
                let invite = hear(&mut pair, End::Callee, &Method::Invite);
                let took = began.elapsed().as_millis();
                let mut talk = pair.answer(dialog, &invite).expect("the call goes on");
                pair.hang_up(&mut talk, End::Caller).expect("it ends as any other");
                took
            };
            stage.say(&format!("a {how} server: {when_away} after {took} of {WITHIN_MS} ms"));
            assert!((WITHIN_MS / 2..WITHIN_MS + sized(8_000, 100)).contains(&took));
            assert_eq!(pair.requests(End::Callee), [""; 0]);
        }
    }
}
