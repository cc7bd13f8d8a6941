//! Carries the steps of the testkit to the author's server, by the HTTP client of the engine.

use std::cell::{Cell, OnceCell, RefCell};
use std::net::ToSocketAddrs;
use std::time::{Duration, Instant};

use bytes::Bytes;
use call::{Question, QuestionId, Whom};
use interface::EventKind;
use node_config::sections::services::HttpUrl;
use node_services::{Failure, StepClient};
use serde::Deserialize;
use serde_json::Value;
use vocab::CallKey;

use super::arguments::Arguments;
use super::process::{Process, listens};

/// How long one step may take. It is generous, because speed is not what is tested.
const WITHIN: Duration = Duration::from_secs(20);

pub(super) struct Server {
    name: String,
    client: StepClient,
    process: Option<RefCell<Process>>,
    has_answered: Cell<bool>,
    /// Why the test cannot go on. Nothing is posted from then on.
    broken: OnceCell<String>,
}

impl Server {
    /// Starts the server, or makes sure that it runs.
    pub(super) fn reach(arguments: &Arguments) -> Result<Self, String> {
        let secret = arguments.secret_file.as_ref().map(|file| {
            connector::text_file::read(file).map_err(|error| format!("{}: {error}", file.display()))
        });
        let (secret, ca_file) = (secret.transpose()?, arguments.ca_file.as_deref());
        let client = StepClient::new(&arguments.url, secret.as_deref().map(str::trim), ca_file)?;
        let url = HttpUrl::parse(&arguments.url)?;
        let addresses = url.host_and_port().to_socket_addrs();
        let addresses: Vec<_> = addresses
            .map_err(|error| format!("the host of the URL is unknown: {error}"))?
            .collect();
        let process = match &arguments.run {
            Some(line) => Some(RefCell::new(Process::start(line, addresses, arguments.verbose)?)),
            None if listens(&addresses) => None,
            None => {
                return Err("nothing listens at the URL: start the server, or give --run".into());
            }
        };
        let name = arguments.name.clone();
        Ok(Self { name, client, process, has_answered: Cell::new(false), broken: OnceCell::new() })
    }

    /// The events that the server names, or else those that a configuration has by default.
    pub(super) fn events(&self) -> Vec<EventKind> {
        let described = self.client.describe(WITHIN).unwrap_or_default();
        let described: Value = serde_json::from_slice(&described).unwrap_or_default();
        Vec::deserialize(&described["events"]).unwrap_or_else(|_| {
            let all = EventKind::ALL.iter().copied();
            all.filter(|kind| !matches!(kind, EventKind::Request | EventKind::Refused)).collect()
        })
    }

    /// Fails once the test cannot go on.
    pub(super) fn check(&self) -> Result<(), String> {
        self.broken.get().cloned().map_or(Ok(()), Err)
    }
}

impl testkit::remote::Server for Server {
    fn post(&self, idempotency_key: &str, call: &str, step: &[u8]) -> Result<Vec<u8>, String> {
        self.check()?;
        let key = CallKey::from_hex(idempotency_key).expect("the kit gives 32 hexadecimal digits");
        let question = Question {
            key,
            id: QuestionId(key),
            call: call.into(),
            application: self.name.clone(),
            whom: Whom::Server { version: String::new() },
            body: Bytes::copy_from_slice(step),
            within: WITHIN,
            is_repeated: false,
            affinities: Vec::new(),
        };
        let began = Instant::now();
        let answer = match self.client.post(&question) {
            // The connection may be one to a server that was killed. An engine asks again, too.
            Err(Failure::Silent(_)) if began.elapsed() < WITHIN => self.client.post(&question),
            answer => answer,
        };
        let has_answered = self.has_answered.replace(true);
        match answer {
            Ok(outcome) => Ok(outcome.to_vec()),
            Err(Failure::Silent(why)) if !has_answered || began.elapsed() >= WITHIN => {
                let remedy = "check its log, the path of the URL, and --secret-file";
                let why = format!("the server gives no valid answer: {why}; {remedy}");
                Err(self.broken.get_or_init(|| why).clone())
            }
            Err(Failure::Silent(why) | Failure::Rejected(why)) => Err(why),
        }
    }

    fn restart(&self) -> bool {
        let (Some(process), Ok(())) = (&self.process, self.check()) else { return false };
        process.borrow_mut().restart().map_err(|why| self.broken.set(why)).is_ok()
    }
}
