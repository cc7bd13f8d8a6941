//! The Diameter port: gives the client of the crate `diameter-client` its connections and its time.
//!
//! ```text
//! the task of a question ─► Order ─► the task of the client ◄─► a task for each connection
//! ```

mod connection;

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use admin_api::PortAddress;
use bytes::Bytes;
use call::{Affinity, Question, REPLY_BYTES_MAX, Whom};
use diameter_client::{
    Asked, Client, Counters, Dictionary, Input, Link, Message, Names, Output, SessionServer,
    Settings, Translator,
};
use node_base::log::limiter::LogLimiter;
use node_clients::failure::{Failure, Verdict};
use node_config::sections::services::Service;
use node_config::sections::services::diameter::{self as section, Url};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::Instant;

use crate::lock;
use crate::outage::Outage;
use connection::Connection;

/// Orders, and pieces of what was read, that wait for the client. Their senders wait beyond it.
const QUEUE: usize = 64;

pub struct Diameter {
    translator: Translator,
    orders: mpsc::Sender<Order>,
    common: Arc<Common>,
    /// Silence that is due to one question, and not to a peer.
    trouble: Outage,
    /// Requests of a session beyond those whose servers their call remembers.
    sessions_full: AtomicU64,
}

/// A request, the server of its session, the time for it, and who waits for its answer.
type Order = (Message, Option<SessionServer>, Duration, oneshot::Sender<Message>);

/// What the port and its tasks share.
struct Common {
    name: String,
    service: Service,
    peers: Vec<Peer>,
    counters: Mutex<Counters>,
    leave: Notify,
}

struct Peer {
    url: Url,
    trouble: Mutex<Option<String>>,
    /// For the lines about a trouble, and for those about its end.
    logs: [LogLimiter; 2],
}

impl Diameter {
    /// Begins to connect, on the current runtime. It waits for no peer.
    pub(super) fn open(
        name: &str,
        service: &Service,
        section: &section::Diameter,
    ) -> Result<Self, String> {
        let mut dictionary = Dictionary::default();
        for (name, definition) in &section.dictionary {
            dictionary.define(name, definition.clone())?;
        }
        let realm = &section.origin_realm;
        let names = Names {
            origin_host: section.origin_host.clone(),
            origin_realm: realm.clone(),
            destination_realm: section.destination_realm.as_ref().unwrap_or(realm).clone(),
        };
        let (interfaces, templates) = (section.interfaces.clone(), section.questions.clone());
        let urls = section::peers(service)?;
        let ms = |given: Option<usize>, or| Duration::from_millis(given.unwrap_or(or) as u64);
        let settings = Settings {
            identity: section.identity.clone().ok_or("it has no `identity`")?,
            realm: realm.clone(),
            interfaces: interfaces.clone(),
            peers: urls.len(),
            watchdog: ms(section.watchdog_ms, 30_000),
            reconnect: ms(section.reconnect_ms, 5_000),
            answer: ms(section.answer_ms, 10_000),
            seed: RandomState::new().hash_one(name),
        };
        let client = Client::new(vocab::Instant(0), settings);
        let trouble = Outage::at(urls.iter().map(Url::to_string).collect::<Vec<_>>().join(" "));
        let peer = |url| Peer {
            url,
            trouble: Mutex::new(Some("it is not connected yet".into())),
            logs: Default::default(),
        };
        let common = Arc::new(Common {
            name: name.into(),
            service: service.clone(),
            peers: urls.into_iter().map(peer).collect(),
            counters: client.counters().clone().into(),
            leave: Notify::new(),
        });
        let (orders, taken) = mpsc::channel(QUEUE);
        tokio::spawn(run(client, common.clone(), taken));
        let translator = Translator { dictionary, names, interfaces, templates };
        Ok(Self { translator, orders, common, trouble, sessions_full: AtomicU64::new(0) })
    }

    /// `None` is silence. An answer within a session leaves its server in `affinity`.
    pub(super) async fn ask(
        &self,
        question: &Question,
        affinity: &mut Option<Box<Affinity>>,
    ) -> Option<Verdict> {
        let Whom::Service { name, is_tell, .. } = &question.whom else { return None };
        let Question { id, call, application, body, is_repeated, .. } = question;
        let asked = Asked { id: id.0.0, call, application, name, body, is_repeated: *is_repeated };
        let (request, template) = match self.translator.request(&asked) {
            Ok(made) => made,
            // What is told waits until the configuration is mended, so that no charge is lost.
            Err(why) if *is_tell => return self.trouble.note(question, Err(Failure::Silent(why))),
            Err(why) => return Some(Err(why)),
        };
        let session = request.session_at(&self.common.name);
        let known = question.affinities.iter().find(|it| Some(it.session) == session);
        if session.is_some() && known.is_none() && question.affinities.len() >= Affinity::KEPT {
            self.sessions_full.fetch_add(1, Ordering::Relaxed);
        }
        let is_pinned = known.is_some_and(|it| it.is_pinned);
        let server = known.map(|it| SessionServer { host: it.server.clone(), is_pinned });
        let (sender, answer) = oneshot::channel();
        self.orders.send((request, server, question.within, sender)).await.ok()?;
        let answer = answer.await.ok()?;
        let both = session.zip(answer.session_server(is_pinned));
        *affinity = both.map(|(session, SessionServer { host, is_pinned })| {
            Box::new(Affinity { session, server: host, is_pinned })
        });
        match self.translator.verdict(&template, *is_tell, &answer) {
            diameter_client::Verdict::Reply(reply) => {
                let reply = Some(Bytes::from(reply.to_string()));
                let reply = reply.filter(|reply| reply.len() <= REPLY_BYTES_MAX);
                Some(reply.ok_or_else(|| Failure::too_large().to_string()))
            }
            diameter_client::Verdict::Rejected(why) => Some(Err(why)),
            diameter_client::Verdict::Silent(why) => {
                self.trouble.note(question, Err(Failure::Silent(why)))
            }
        }
    }

    pub(super) fn addresses(&self) -> Vec<PortAddress> {
        let status = |peer: &Peer| PortAddress {
            url: peer.url.to_string(),
            version: String::new(),
            trouble: lock(&peer.trouble).clone(),
        };
        self.common.peers.iter().map(status).collect()
    }

    /// Adds its counters to those of the other services.
    pub fn count(&self, counters: &mut BTreeMap<String, u64>) {
        *counters.entry("diameter_sessions_full".into()).or_default() +=
            self.sessions_full.load(Ordering::Relaxed);
        for (name, count) in lock(&self.common.counters).iter() {
            *counters.entry(format!("diameter_{name}")).or_default() += count;
        }
    }

    /// Tells the peers that this process is about to end.
    pub fn leave(&self) {
        self.common.leave.notify_one();
    }
}

impl Common {
    fn note(&self, peer: usize, trouble: Option<String>) {
        let (name, Peer { url, trouble: last, logs }) = (&self.name, &self.peers[peer]);
        match (&trouble, logs[usize::from(trouble.is_none())].admit()) {
            (Some(why), Some(left_out)) => {
                // The server's own words, in parentheses, may name a subscriber. The result code
                // before them would be masked as a number.
                let (ours, its) = why.split_at(why.find(" (").unwrap_or(why.len()));
                let why = format!("{ours}{}", node_base::log::redaction::text(its));
                tracing::warn!(%url, ?why, left_out, "a Diameter peer of [service.{name}] fails");
            }
            (None, Some(_)) => {
                tracing::info!(%url, "a Diameter peer of [service.{name}] takes requests")
            }
            (_, None) => {}
        }
        *lock(last) = trouble;
    }
}

/// Drives the client until the port is dropped.
async fn run(mut client: Client, common: Arc<Common>, mut orders: mpsc::Receiver<Order>) {
    let began = Instant::now();
    let (news, mut heard) = mpsc::channel(QUEUE);
    let mut connections: BTreeMap<Link, Connection> = BTreeMap::new();
    let (mut waiting, mut ticket) = (BTreeMap::new(), 0);
    loop {
        let wake_at = began + Duration::from_nanos(client.wake_at().0);
        let input = tokio::select! {
            biased;
            () = common.leave.notified() => Input::Leave,
            order = orders.recv() => {
                let Some((request, server, within, sender)) = order else { return };
                ticket += 1;
                waiting.insert(ticket, sender);
                Input::Send { ticket, request, server, within }
            }
            Some(input) = heard.recv() => input,
            () = tokio::time::sleep_until(wake_at) => Input::Wake,
        };
        client.handle_input(vocab::Instant(0) + began.elapsed(), input);
        while let Some(output) = client.poll_output() {
            match output {
                Output::Connect(link) => {
                    connections.insert(link, Connection::open(link, common.clone(), news.clone()));
                }
                Output::Transmit(link, bytes) => {
                    if connections.get(&link).is_some_and(|connection| !connection.write(bytes)) {
                        let closed = Input::Closed(link, "it does not read what is sent".into());
                        client.handle_input(vocab::Instant(0) + began.elapsed(), closed);
                    }
                }
                Output::Close(link) => drop(connections.remove(&link)),
                Output::Answered(ticket, answer) => {
                    // Without an answer the sender is dropped, which is silence.
                    if let Some((sender, answer)) = waiting.remove(&ticket).zip(answer) {
                        drop(sender.send(answer));
                    }
                }
                Output::Trouble(peer, trouble) => common.note(peer, trouble),
            }
        }
        for (shown, count) in lock(&common.counters).values_mut().zip(client.counters().values()) {
            *shown = *count;
        }
    }
}
