//! Carries the questions of calls to services and to the servers of applications, and brings the
//! replies back as events.
//!
//! A port stores nothing and has no queue. A question is state of its call, which asks again until
//! it has a reply. So a port may drop any question, and says nothing to the engine about silence.
//!
//! ```text
//! Output::Ask ─► admitted? ─► a task ─┬─ http: one address after the other ─┬─► Event::Replied
//!                (flights)            ├─ ldap: one search ──────────────────┤
//!                                     └─ sql: one transaction ──────────────┘
//! ```

mod diameter;
mod http;
mod ldap;
mod sql;
mod step_client;
mod trouble;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use admin_api::PortStatus;
use call::{Question, Replied, Whom};
use interface::STORAGE;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use crate::config::Config;
use crate::config::services::{Place, Service};
use crate::directory::Directory;
use crate::event::Event;
use crate::failure;
use crate::flights::{Flights, Unadmitted};
use crate::media::{self, Media};
use crate::seldom::Seldom;
use crate::stir_shaken::{self, StirShaken, Verifier};
use crate::storage::{self, Storage};
use diameter::Diameter;
use http::Http;
use ldap::Ldap;
use sql::Sql;
use trouble::Trouble;

pub use crate::failure::Failure;
pub use step_client::StepClient;

/// Questions that may wait at one port, unless configured. Over HTTP each has a connection.
const IN_FLIGHT_MAX: usize = 256;

/// All ports of an engine.
pub(crate) struct Ports {
    /// It answers at once, and so needs no port.
    pub(crate) directory: Directory,
    pub(crate) media: Option<Arc<Media>>,
    pub(crate) stir_shaken: StirShaken,
    services: BTreeMap<String, Arc<Port>>,
    servers: BTreeMap<String, Arc<Port>>,
    runtime: Handle,
    events: mpsc::Sender<Event>,
    unknown: AtomicU64,
    unknown_log: Seldom,
}

struct Port {
    kind: &'static str,
    name: String,
    way: Way,
    flights: Arc<Flights>,
    full_log: Seldom,
    rejected_log: Seldom,
}

enum Way {
    Verifier(Arc<Verifier>),
    Diameter(Box<Diameter>),
    Http(Http),
    Ldap(Ldap),
    Sql(Box<Sql>),
    Storage(Storage, Trouble),
}

impl Ports {
    /// The ports of a checked configuration, on the current runtime. It waits for no service.
    pub(crate) fn open(config: &Config, events: mpsc::Sender<Event>) -> Result<Self, String> {
        let mut services = BTreeMap::new();
        for (name, service) in &config.service {
            let way = Way::to(name, service).map_err(|why| format!("[service.{name}]: {why}"))?;
            let in_flight_max = service.in_flight_max.unwrap_or(IN_FLIGHT_MAX);
            services.insert(name.clone(), Port::new("service", name, way, in_flight_max));
        }
        if let Some((storage, section)) = config.opened_storage()?.zip(config.storage.as_ref()) {
            let way = Way::Storage(storage, Trouble::at(section.shown()));
            services.insert(STORAGE.into(), Port::new("service", STORAGE, way, IN_FLIGHT_MAX));
        }
        let stir_shaken = StirShaken::open(config)?;
        if let Some(way) = stir_shaken.verifier.clone().map(Way::Verifier) {
            let name = stir_shaken::NAME;
            services.insert(name.into(), Port::new("service", name, way, stir_shaken::WAITING_MAX));
        }
        let mut servers = BTreeMap::new();
        for server in config.servers() {
            let name = &server.name;
            let http =
                Http::of_server(&server).map_err(|why| format!("[application.{name}]: {why}"))?;
            let port = Port::new("application", name, Way::Http(http), IN_FLIGHT_MAX);
            servers.insert(name.clone(), port.clone());
            // An operator sees the versions, and what is amiss, before the first call.
            tokio::spawn(async move {
                if let Way::Http(http) = &port.way {
                    for (url, what) in http.greet(&server).await {
                        tracing::warn!(%url, "[application.{}] {what}", server.name);
                    }
                }
            });
        }
        let media = Media::open(config, &events)?;
        let (unknown, unknown_log) = Default::default();
        let directory = Directory::open(config)?;
        Ok(Self {
            directory,
            media,
            stir_shaken,
            services,
            servers,
            runtime: Handle::current(),
            events,
            unknown,
            unknown_log,
        })
    }

    /// Sends a question on its way, or drops it. It never waits.
    pub(crate) fn ask(&self, question: Box<Question>) {
        if let Some(media) = self.media.as_ref().filter(|_| media::is_order(&question)) {
            return media.ask(question);
        }
        let (ports, kind, name, is_tell) = match &question.whom {
            Whom::Server { .. } => (&self.servers, "application", &question.application, false),
            Whom::Service { service, is_tell, .. } => {
                (&self.services, "service", service, *is_tell)
            }
        };
        // The call may come from an engine with another configuration, and may return there.
        let Some(port) = ports.get(name).cloned() else {
            self.unknown.fetch_add(1, Ordering::Relaxed);
            if let Some(left_out) = self.unknown_log.admit() {
                let call = &question.call;
                tracing::error!(%call, left_out, "a call waits for [{kind}.{name}]: add it here");
            }
            return;
        };
        let flight = match port.flights.admit(question.id, is_tell) {
            Ok(flight) => flight,
            Err(Unadmitted::Repeated) => return,
            Err(Unadmitted::Full) => return port.log_full(),
        };
        let events = self.events.clone();
        self.runtime.spawn(async move {
            let mut affinity = None;
            let result = match &port.way {
                Way::Verifier(verifier) => Some(Box::pin(verifier.answer(&question.body)).await),
                Way::Diameter(diameter) => Box::pin(diameter.ask(&question, &mut affinity)).await,
                Way::Http(http) => http.ask(&question).await,
                // Boxed, so that the task of every question is not as large as this future.
                Way::Sql(sql) => Box::pin(sql.ask(&question)).await,
                Way::Ldap(ldap) => Box::pin(ldap.ask(&question)).await,
                Way::Storage(storage, trouble) => {
                    let answer = Box::pin(storage::service::answer(storage, &question.body));
                    trouble.note(&question, answer.await)
                }
            };
            flight.count(result.as_ref());
            let Some(result) = result else { return };
            if let Err(why) = &result {
                port.log_rejected(&question, why);
            }
            let replied = Replied { id: question.id, result, affinity };
            // It fails only while the process ends.
            drop(events.send(Event::Replied { key: question.key, replied }).await);
        });
    }

    /// How the server of an application does, if it has one.
    pub(crate) fn server(&self, application: &str) -> Option<PortStatus> {
        self.servers.get(application).map(|port| port.status())
    }

    /// How all ports do.
    pub(crate) fn status(&self) -> Vec<PortStatus> {
        let servers = self.servers.keys().filter_map(|name| self.server(name));
        servers.chain(self.services.values().map(|port| port.status())).collect()
    }

    /// The services that speak Diameter.
    pub(crate) fn diameter(&self) -> impl Iterator<Item = &Diameter> {
        self.services.values().filter_map(|port| match &port.way {
            Way::Diameter(diameter) => Some(&**diameter),
            _ => None,
        })
    }

    /// Questions for a service or a server that is not configured here.
    pub(crate) fn unknown(&self) -> u64 {
        self.unknown.load(Ordering::Relaxed)
    }
}

impl Way {
    fn to(name: &str, service: &Service) -> Result<Self, String> {
        if let Some(section) = &service.diameter {
            return Ok(Self::Diameter(Box::new(Diameter::open(name, service, section)?)));
        }
        Ok(match service.place()? {
            Place::Http(urls) => Self::Http(Http::of_service(urls, service)?),
            Place::Ldap(urls) => Self::Ldap(Ldap::new(urls, service)?),
            Place::Sqlite(file) => Self::Sql(Box::new(Sql::sqlite(file, service)?)),
            Place::Postgres(url) => Self::Sql(Box::new(Sql::postgres(&url, service)?)),
        })
    }
}

impl Port {
    fn new(kind: &'static str, name: &str, way: Way, in_flight_max: usize) -> Arc<Self> {
        let (full_log, rejected_log) = Default::default();
        let flights = Arc::new(Flights::new(in_flight_max));
        Arc::new(Self { kind, name: name.into(), way, flights, full_log, rejected_log })
    }

    fn status(&self) -> PortStatus {
        let addresses = match &self.way {
            Way::Verifier(_) => Vec::new(),
            Way::Diameter(diameter) => diameter.addresses(),
            Way::Http(http) => http.addresses(),
            Way::Ldap(ldap) => ldap.addresses(),
            Way::Sql(sql) => vec![sql.address()],
            Way::Storage(_, trouble) => vec![trouble.status(String::new())],
        };
        PortStatus {
            kind: self.kind.into(),
            name: self.name.clone(),
            addresses,
            ..self.flights.status()
        }
    }

    fn log_full(&self) {
        let Some(left_out) = self.full_log.admit() else { return };
        let Self { kind, name, .. } = self;
        tracing::warn!(
            left_out,
            "too many questions wait for [{kind}.{name}], so further ones are asked later: make it \
             answer faster, or add engines"
        );
    }

    fn log_rejected(&self, question: &Question, why: &str) {
        let Some(left_out) = self.rejected_log.admit() else { return };
        let Self { kind, name, .. } = self;
        let why = crate::discreet::text(why);
        tracing::warn!(call = %question.call, ?why, left_out, "[{kind}.{name}] rejects a question");
    }
}

/// What ports keep behind locks is valid after each statement, so also after a panic.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
