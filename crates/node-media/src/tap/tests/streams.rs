//! A bot in the form of Twilio's Media Streams, at a real relay.

use call::media::order::{Flow, Verb};
use futures_util::SinkExt;
use interface::{CopyOptions, StreamFormat};
use tokio::net::TcpListener;

use super::verbs::{accept, next};
use super::*;
use crate::tap::websocket::WebSocket;

/// The body of the next event of this kind.
async fn event(socket: &mut WebSocket, kind: &str) -> Value {
    loop {
        let mut said: Value =
            serde_json::from_slice(&next(socket).await.into_data()).unwrap_or_default();
        if said["event"] == kind {
            return said[kind].take();
        }
    }
}

#[tokio::test]
async fn a_stream_lasts_over_sessions_and_servers_until_its_bot_closes_it() {
    let scratch = Scratch::new("tap-streams");
    let tap = Tapped::start(&scratch, "r", "");
    let bind = async || TcpListener::bind("127.0.0.1:0").await.unwrap();
    let servers = [bind().await, bind().await];
    let [to, spare] = [0, 1].map(|at| format!("ws://{}/", servers[at].local_addr().unwrap()));
    let (format, fallback) = (Some(StreamFormat::Twilio), vec![spare.clone()]);
    let options = CopyOptions { speak: true, format, fallback, ..CopyOptions::default() };
    let connection = Some(interface::Connection::default().patience(Duration::from_secs(5)));
    let verb =
        Verb { id: 1, call: "c".into(), flow: Flow::On, options, connection, ..Verb::default() };
    let order = async |session: &str| {
        let task = Task::Copy { to: to.clone() };
        let order =
            json!({ "relay": "", "session": session, "party": "a", "task": task, "verb": verb });
        let order = serde_json::from_value(order).unwrap();
        until("the copy", async || tap.client.carry(&order).await.ok()).await
    };

    let _phone = tap.alone("c-1", 500).await;
    let (first, bot) = tokio::join!(order("c-1"), accept(&servers[0], None));
    let mut bot = bot.unwrap();
    assert_eq!(event(&mut bot, "start").await["customParameters"]["resumed"], "false");
    tap.done("c-1", Task::Delete).await;
    let phone = tap.alone("c-2", 500).await;
    assert_eq!(order("c-2").await.instance, first.instance);
    phone.press("5");
    assert_eq!(event(&mut bot, "dtmf").await["digit"], "5");
    let long = json!({ "event": "media", "media": { "payload": "AAAA".repeat(250_000) } });
    for said in
        [long, json!({ "event": "mark", "mark": { "name": "m" } }), json!({ "event": "clear" })]
    {
        bot.send(said.to_string().into()).await.unwrap();
    }
    assert_eq!(timeout(PATIENCE, event(&mut bot, "mark")).await.unwrap()["name"], "m");

    // The first bot stands still from here on, with its connection open.
    let mut second = accept(&servers[1], None).await.unwrap();
    let start = event(&mut second, "start").await;
    assert_eq!(
        (&start["callSid"], &start["customParameters"]["resumed"]),
        (&json!("c"), &json!("true"))
    );
    assert_eq!(tap.client.pulse().await.unwrap().news, ["c"]);
    assert_eq!(order("c-2").await.url, spare);
    assert_eq!(tap.client.pulse().await.unwrap().news, [""; 0]);
    second.close(None).await.unwrap();
    until("its end", async || order("c-2").await.has_ended.then_some(())).await;
}
