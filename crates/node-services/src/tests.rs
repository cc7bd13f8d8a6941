//! Connectors as an engine uses them, made from the text of a configuration, with real servers.

mod diameter;
mod http;
mod ldap;
mod sql;
mod web;
mod xml;

use std::time::Duration;

use node_config::fixtures::node_config;
use serde_json::{Value, json};
use test_support::scratch::Scratch;
use tokio::sync::mpsc;

use super::*;

/// Patience with what takes a moment.
const SOON: Duration = Duration::from_secs(30);

/// The engine's side of a configuration with one port.
struct Desk {
    ports: Connectors,
    events: mpsc::Receiver<Report>,
}

impl Desk {
    fn new(section: &str) -> Self {
        let config = node_config(&format!("[b2bua]\nnext_hop = '127.0.0.1:5080'\n{section}"));
        let (sender, events) = mpsc::channel(4_096);
        let sender = Reports::to(sender);
        Self { ports: Connectors::open(&config, sender).unwrap(), events }
    }

    fn status(&self) -> PortStatus {
        self.ports.status().remove(0)
    }

    fn send(&self, question: &Question) {
        self.ports.ask(Box::new(question.clone()));
    }

    async fn settle(&self) {
        until(|| self.status().in_flight == 0).await;
    }

    /// Asks once. Silence comes with the trouble of the first address.
    async fn ask(&mut self, question: &Question) -> Result<Value, Failure> {
        self.send(question);
        self.settle().await;
        let Ok(Report::Replied { key, replied }) = self.events.try_recv() else {
            return Err(Failure::Silent(self.status().addresses.remove(0).trouble.unwrap()));
        };
        assert_eq!((key, replied.id), (question.key, question.id));
        let reply = replied.result.map_err(Failure::Rejected)?;
        Ok(if reply.is_empty() { Value::Null } else { serde_json::from_slice(&reply).unwrap() })
    }
}

async fn until(mut is_so: impl FnMut() -> bool) {
    let began = std::time::Instant::now();
    while !is_so() {
        assert!(began.elapsed() < 2 * SOON, "waited in vain");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// A question to the service `billing`, with an id of its own.
fn ask(name: &str, body: &Value) -> Question {
    static NEXT: AtomicU64 = AtomicU64::new(2);
    Question {
        key: key(0),
        id: call::QuestionId(key(NEXT.fetch_add(1, Ordering::Relaxed))),
        call: "the-call".into(),
        application: "prepaid".into(),
        whom: Whom::Service { service: "billing".into(), name: name.into(), is_tell: false },
        body: body.to_string().into(),
        within: SOON,
        is_repeated: false,
        affinities: Vec::new(),
    }
}

fn tell(name: &str, body: &Value) -> Question {
    let whom = Whom::Service { service: "billing".into(), name: name.into(), is_tell: true };
    Question { whom, ..ask(name, body) }
}

fn key(number: u64) -> vocab::CallKey {
    vocab::CallKey::from_hex(&format!("{number:032x}")).unwrap()
}

#[track_caller]
fn assert_silent(result: Result<Value, Failure>, words: &str) {
    assert!(matches!(&result, Err(Failure::Silent(why)) if why.contains(words)), "{result:?}");
}

#[track_caller]
fn assert_rejected(result: Result<Value, Failure>, words: &str) {
    assert!(matches!(&result, Err(Failure::Rejected(why)) if why.contains(words)), "{result:?}");
}

#[tokio::test]
async fn a_question_for_an_unknown_service_is_counted_and_stays_open() {
    let desk = Desk::new("");
    desk.send(&tell("charge", &json!({})));
    tokio::task::yield_now().await;
    assert_eq!((desk.ports.unknown(), desk.events.len()), (1, 0));
}
