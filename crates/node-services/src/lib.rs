//! Carries the questions of calls to services and to the servers of applications, and brings the
//! replies back as events.
//!
//! A connector stores nothing and has no queue. A question is state of its call, which asks again
//! until it has a reply. So a connector may drop any question, and says nothing to the engine about
//! silence.
//!
//! ```text
//! Output::Ask ─► admitted? ─► a task ─┬─ http: one address after the other ─┬─► Report::Replied
//!                (in_flight)          ├─ ldap: one search ──────────────────┤
//!                                     └─ sql: one transaction ──────────────┘
//! ```

mod diameter;
mod http;
mod ldap;
pub mod mail;
mod outage;
mod servers;
mod sql;
mod step_client;
pub mod stir_shaken;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use admin_api::PortStatus;
use call::{Question, Replied, Whom};
use interface::STORAGE;
use node_base::log::limiter::LogLimiter;
pub use node_clients::failure::Failure;
use node_clients::in_flight::{InFlight, Unadmitted};
use node_clients::reports::{Report, Reports};
use node_config::Config;
use node_config::sections::services::{Location, Service};
use node_stores::objects::Storage;
use tokio::runtime::Handle;

use diameter::Diameter;
use http::Http;
use ldap::Ldap;
use outage::Outage;
pub use servers::Servers;
use sql::Sql;
pub use step_client::StepClient;
use stir_shaken::{StirShaken, Verifier};

/// Questions that may wait at one connector, unless configured. Over HTTP each has a connection.
const IN_FLIGHT_MAX: usize = 256;

/// All connectors of an engine.
pub struct Connectors {
    /// The signer and the verifier.
    pub stir_shaken: StirShaken,
    services: BTreeMap<String, Arc<Connector>>,
    /// The servers of applications.
    pub servers: Servers,
    runtime: Handle,
    events: Reports,
    unknown: AtomicU64,
    unknown_log: LogLimiter,
}

struct Connector {
    kind: &'static str,
    name: String,
    backend: Backend,
    flights: Arc<InFlight>,
    full_log: LogLimiter,
    rejected_log: LogLimiter,
}

enum Backend {
    Verifier(Arc<Verifier>),
    Diameter(Box<Diameter>),
    Http(Http),
    Ldap(Ldap),
    Sql(Box<Sql>),
    Storage(Storage, Outage),
}

impl Connectors {
    /// The connectors of a checked configuration, on the current runtime. It waits for no service.
    pub fn open(config: &Config, events: Reports) -> Result<Self, String> {
        let mut services = BTreeMap::new();
        for (name, service) in &config.service {
            let backend =
                Backend::to(name, service).map_err(|why| format!("[service.{name}]: {why}"))?;
            let in_flight_max = service.in_flight_max.unwrap_or(IN_FLIGHT_MAX);
            services.insert(name.clone(), Connector::new("service", name, backend, in_flight_max));
        }
        if let Some((storage, section)) = Storage::of(config)?.zip(config.storage.as_ref()) {
            let backend = Backend::Storage(storage, Outage::at(section.shown()));
            services
                .insert(STORAGE.into(), Connector::new("service", STORAGE, backend, IN_FLIGHT_MAX));
        }
        let stir_shaken = StirShaken::open(config)?;
        if let Some(backend) = stir_shaken.verifier.clone().map(Backend::Verifier) {
            let name = stir_shaken::NAME;
            services.insert(
                name.into(),
                Connector::new("service", name, backend, stir_shaken::WAITING_MAX),
            );
        }
        let servers = Servers::default();
        servers.connect(config)?;
        let (unknown, unknown_log) = Default::default();
        Ok(Self {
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
    pub fn ask(&self, question: Box<Question>) {
        let (connector, kind, name, leaves_room) = match &question.whom {
            Whom::Server { .. } => (
                self.servers.get(&question.application),
                "application",
                &question.application,
                is_web_step(&question.body),
            ),
            Whom::Service { service, is_tell, .. } => {
                (self.services.get(service).cloned(), "service", service, *is_tell)
            }
        };
        // The call may come from an engine with another configuration, and may return there.
        let Some(connector) = connector else {
            self.unknown.fetch_add(1, Ordering::Relaxed);
            if let Some(left_out) = self.unknown_log.admit() {
                let call = &question.call;
                tracing::error!(%call, left_out, "a call waits for [{kind}.{name}]: add it here");
            }
            return;
        };
        let flight = match connector.flights.admit(question.id, leaves_room) {
            Ok(flight) => flight,
            Err(Unadmitted::Repeated) => return,
            Err(Unadmitted::Full) => return connector.log_full(),
        };
        let events = self.events.clone();
        self.runtime.spawn(async move {
            let mut affinity = None;
            let result = match &connector.backend {
                Backend::Verifier(verifier) => {
                    Some(Box::pin(verifier.answer(&question.body)).await)
                }
                Backend::Diameter(diameter) => {
                    Box::pin(diameter.ask(&question, &mut affinity)).await
                }
                Backend::Http(http) => http.ask(&question).await,
                // Boxed, so that the task of every question is not as large as this future.
                Backend::Sql(sql) => Box::pin(sql.ask(&question)).await,
                Backend::Ldap(ldap) => Box::pin(ldap.ask(&question)).await,
                Backend::Storage(storage, trouble) => {
                    let answer =
                        Box::pin(node_stores::objects::service::answer(storage, &question.body));
                    trouble.note(&question, answer.await)
                }
            };
            flight.count(result.as_ref());
            let Some(result) = result else { return };
            if let Err(why) = &result {
                connector.log_rejected(&question, why);
            }
            let replied = Replied { id: question.id, result, affinity };
            // It fails only while the process ends.
            events.send(Report::Replied { key: question.key, replied }).await.ok();
        });
    }

    /// How the server of an application does, if it has one.
    pub fn server(&self, application: &str) -> Option<PortStatus> {
        self.servers.get(application).map(|connector| connector.status())
    }

    /// How all connectors do.
    pub fn status(&self) -> Vec<PortStatus> {
        let servers = self.servers.status().into_iter();
        servers.chain(self.services.values().map(|connector| connector.status())).collect()
    }

    /// The services that speak Diameter.
    pub fn diameter(&self) -> impl Iterator<Item = &Diameter> {
        self.services.values().filter_map(|connector| match &connector.backend {
            Backend::Diameter(diameter) => Some(&**diameter),
            _ => None,
        })
    }

    /// Questions for a service or a server that is not configured here.
    pub fn unknown(&self) -> u64 {
        self.unknown.load(Ordering::Relaxed)
    }
}

impl Backend {
    fn to(name: &str, service: &Service) -> Result<Self, String> {
        if let Some(section) = &service.diameter {
            return Ok(Self::Diameter(Box::new(Diameter::open(name, service, section)?)));
        }
        Ok(match service.place()? {
            Location::Http(urls) => Self::Http(Http::of_service(urls, service)?),
            Location::Ldap(urls) => Self::Ldap(Ldap::new(urls, service)?),
            Location::Sqlite(file) => Self::Sql(Box::new(Sql::sqlite(file, service)?)),
            Location::Postgres(url) => Self::Sql(Box::new(Sql::postgres(&url, service)?)),
        })
    }
}

impl Connector {
    fn new(kind: &'static str, name: &str, backend: Backend, in_flight_max: usize) -> Arc<Self> {
        let (full_log, rejected_log) = Default::default();
        let flights = Arc::new(InFlight::new(in_flight_max));
        Arc::new(Self { kind, name: name.into(), backend, flights, full_log, rejected_log })
    }

    fn status(&self) -> PortStatus {
        let addresses = match &self.backend {
            Backend::Verifier(_) => Vec::new(),
            Backend::Diameter(diameter) => diameter.addresses(),
            Backend::Http(http) => http.addresses(),
            Backend::Ldap(ldap) => ldap.addresses(),
            Backend::Sql(sql) => vec![sql.address()],
            Backend::Storage(_, trouble) => vec![trouble.status(String::new())],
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
        let why = node_base::log::redaction::text(why);
        tracing::warn!(call = %question.call, ?why, left_out, "[{kind}.{name}] rejects a question");
    }
}

/// Strangers cause such steps, so these get only the share of a connector that tells get.
fn is_web_step(step: &[u8]) -> bool {
    #[derive(serde::Deserialize)]
    struct Step {
        event: Event,
    }
    #[derive(serde::Deserialize)]
    struct Event {
        r#type: String,
    }
    serde_json::from_slice::<Step>(step).is_ok_and(|step| step.event.r#type == "web")
}

/// What connectors keep behind locks is valid after each statement, so also after a panic.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
