//! The HTTP port: chooses among the addresses of a service, or of the server of an application.
//!
//! An address that fails is followed by the next one at once. An address that is slow is still
//! waited for while the next one is asked, and the first answer counts. Load is not spread.

pub(super) mod client;
mod login;
mod signature;
mod xml;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use admin_api::PortAddress;
use bytes::Bytes;
use call::{Question, Whom};
use futures_util::future::join_all;
use futures_util::stream::{FuturesUnordered, StreamExt};
use interface::EventKind;
use node_clients::failure::{Failure, Verdict};
use node_config::sections::applications::Server;
use node_config::sections::services::{HttpUrl, Service};
use serde::Deserialize;
use serde_json::Value;
use tokio::time::{Instant, timeout};

use crate::lock;
use crate::outage::Outage;
use client::Client;

/// A request to a service is given up after this, since its connection may be dead unnoticed.
const SERVICE_WAIT_MAX: Duration = Duration::from_secs(30);
/// The same for a step, unless the application's `within_ms` is longer. A handler may ask a
/// language model, and `patience_s` still leaves a dead connection two more tries.
const STEP_WAIT_MAX: Duration = Duration::from_secs(20);
/// What `within_ms` is for an application: a service is expected to answer within this.
const SERVICE_WITHIN: Duration = Duration::from_secs(4);
/// An address that was down comes last for this long.
const AVOID_FOR: Duration = Duration::from_secs(3);
/// Addresses are asked for their versions at most this often.
const LEARN_EVERY: Duration = Duration::from_secs(1);

pub(super) struct Http {
    addresses: Vec<Address>,
    /// All addresses are asked within half of this, or of the question's time if that is shorter.
    within: Duration,
    wait_max: Duration,
    /// Locked while versions are asked for, so that other steps wait for the same answers.
    learned_at: tokio::sync::Mutex<Option<Instant>>,
}

struct Address {
    client: Client,
    trouble: Outage,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    version: String,
    /// Set from a failure until the next answer.
    avoided_until: Option<Instant>,
}

impl Known {
    fn is_avoided(&self) -> bool {
        self.avoided_until.is_some_and(|until| Instant::now() < until)
    }
}

impl Http {
    pub(super) fn of_service(urls: Vec<HttpUrl>, service: &Service) -> Result<Self, String> {
        let secret = service.secret.as_ref().map(|secret| secret.0.as_str());
        let mut http =
            Self::new(urls, secret, service.secret_file.as_deref(), service.ca_file.as_deref())?;
        let xml = xml::Xml::of(service)?.map(Arc::new);
        for address in &mut http.addresses {
            address.client.xml.clone_from(&xml);
            if xml.is_some() && service.password_file.is_some() {
                let (url, user) = (address.trouble.url.clone(), service.user.clone());
                address.client.login = Some(login::Login::at(url, user.unwrap_or_default()));
            }
        }
        Ok(http)
    }

    pub(super) fn of_server(server: &Server) -> Result<Self, String> {
        let urls = server.urls.iter().map(|url| HttpUrl::parse(url)).collect::<Result<_, _>>()?;
        let http = Self::new(
            urls,
            server.secret.as_deref(),
            server.secret_file.as_deref(),
            server.ca_file.as_deref(),
        )?;
        Ok(Self { within: server.within, wait_max: server.within.max(STEP_WAIT_MAX), ..http })
    }

    fn new(
        urls: Vec<HttpUrl>,
        secret: Option<&str>,
        secret_file: Option<&Path>,
        ca_file: Option<&Path>,
    ) -> Result<Self, String> {
        let mut addresses = Vec::new();
        for url in urls {
            let trouble = Outage::at(url.to_string());
            let mut client = Client::new(url, secret, ca_file)?;
            if let Some(signer) = &mut client.signer {
                signer.file = secret_file.map(Path::to_path_buf);
            }
            addresses.push(Address { client, trouble, known: Mutex::default() });
        }
        Ok(Self {
            addresses,
            within: SERVICE_WITHIN,
            wait_max: SERVICE_WAIT_MAX,
            learned_at: None.into(),
        })
    }

    /// `None` if all addresses are silent.
    pub(super) async fn ask(&self, question: &Question) -> Option<Verdict> {
        let within = question.within.min(self.wait_max);
        match self.addresses.as_slice() {
            [only] => only.ask(question, within).await,
            _ => Box::pin(self.ask_in_turn(question, Instant::now() + within)).await,
        }
    }

    async fn ask_in_turn(&self, question: &Question, deadline: Instant) -> Option<Verdict> {
        let count = u32::try_from(self.addresses.len()).ok()?;
        let head_start = question.within.min(self.within).checked_div(2 * count)?;
        let order = self.order(question, head_start).await;
        let mut attempts = FuturesUnordered::new();
        // Places in `order`, in the order in which they were asked.
        let mut waiting: Vec<usize> = Vec::new();
        let mut untried: Vec<usize> = (0..order.len()).rev().collect();
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if let Some(place) = untried.pop().filter(|_| !left.is_zero()) {
                let address = order[place];
                waiting.push(place);
                attempts.push(async move { (place, address.ask(question, left).await) });
            }
            match timeout(head_start, attempts.next()).await {
                Ok(None) => return None,
                Ok(Some((place, None))) => waiting.retain(|other| *other != place),
                Ok(Some((place, verdict))) => {
                    for overtaken in waiting.iter().take_while(|other| **other != place) {
                        let address = order[*overtaken];
                        lock(&address.known).avoided_until = Some(Instant::now() + AVOID_FOR);
                        address.client.close_idle();
                        address.trouble.note(question, Err(Failure::late(head_start)));
                    }
                    return verdict;
                }
                // The call's repetitions are dropped while one address hangs. So those that have
                // failed get their next chance here.
                Err(_) if untried.is_empty() => {
                    untried.extend((0..order.len()).rev().filter(|place| !waiting.contains(place)));
                }
                Err(_) => {}
            }
        }
    }

    /// Addresses with the version of the call come first, and those that are avoided come last.
    async fn order(&self, question: &Question, head_start: Duration) -> Vec<&Address> {
        let version = match &question.whom {
            Whom::Server { version } => version.as_str(),
            Whom::Service { .. } => "",
        };
        let rank = |address: &Address| {
            let known = lock(&address.known);
            (known.is_avoided(), !version.is_empty() && known.version != version)
        };
        let is_best = |address: &Address| rank(address) == (false, false);
        if !version.is_empty() && !self.addresses.iter().any(is_best) {
            self.learn_versions(head_start).await;
        }
        let mut order: Vec<&Address> = self.addresses.iter().collect();
        order.sort_by_cached_key(|address| rank(address));
        // One question finds out whether an address is back; the others avoid it meanwhile.
        if let Some(until) = &mut lock(&order[0].known).avoided_until {
            *until = (*until).max(Instant::now() + head_start);
        }
        order
    }

    /// Learns the versions at the start. Gives the addresses at which something is amiss, and what.
    pub(super) async fn greet(&self, server: &Server) -> Vec<(&str, String)> {
        let mut learned_at = self.learned_at.lock().await;
        let answers =
            join_all(self.addresses.iter().map(|address| address.describe(server.within))).await;
        *learned_at = Some(Instant::now());
        self.addresses
            .iter()
            .zip(answers)
            .filter_map(|(at, answer)| Some((&*at.trouble.url, amiss(answer, &server.events)?)))
            .collect()
    }

    /// Asks all addresses for their versions, unless that was just done.
    async fn learn_versions(&self, within: Duration) {
        let Ok(mut learned_at) = timeout(within, self.learned_at.lock()).await else { return };
        if learned_at.is_some_and(|at| at.elapsed() < LEARN_EVERY) {
            return;
        }
        join_all(self.addresses.iter().map(|address| address.learn_version(within))).await;
        *learned_at = Some(Instant::now());
    }

    pub(super) fn addresses(&self) -> Vec<PortAddress> {
        let status = |at: &Address| at.trouble.status(lock(&at.known).version.clone());
        self.addresses.iter().map(status).collect()
    }
}

impl Address {
    async fn ask(&self, question: &Question, within: Duration) -> Option<Verdict> {
        let answer = self.client.post(question, within).await;
        let mut known = lock(&self.known);
        known.avoided_until = answer.is_down.then(|| Instant::now() + AVOID_FOR);
        if let Some(version) = answer.version {
            known.version = version;
        }
        self.trouble.note(question, answer.result)
    }

    async fn learn_version(&self, within: Duration) {
        if !lock(&self.known).is_avoided() {
            drop(self.describe(within).await);
        }
    }

    /// Asks the server what it is, and notes its version.
    async fn describe(&self, within: Duration) -> Result<Bytes, Failure> {
        let answer = self.client.describe(within).await;
        if let Some(version) = answer.version {
            lock(&self.known).version = version;
        }
        answer.result
    }
}

/// What an operator should know of a server's answer to a GET. A server need not describe itself.
fn amiss(answer: Result<Bytes, Failure>, sent: &BTreeSet<EventKind>) -> Option<String> {
    if let Err(Failure::Silent(why)) = answer {
        return Some(format!("gives no reply to the first GET: {why}"));
    }
    let described: Value = serde_json::from_slice(&answer.ok()?).ok()?;
    let handled = Vec::<EventKind>::deserialize(&described["events"]).ok()?;
    let lacking: BTreeSet<_> = handled.iter().filter(|kind| !sent.contains(kind)).collect();
    let names = serde_json::to_string(&lacking).ok()?;
    (!lacking.is_empty()).then(|| format!("has handlers that never run: add {names} to `events`"))
}
