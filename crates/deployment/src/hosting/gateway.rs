//! Takes each step of a hosted application from the engine to a release that answers it.
//!
//! The engine knows one address, so no release changes its configuration. A step that stays at this
//! host waits for no disk.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use axum::Router;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::serve::ListenerExt as _;
use node_base::clock::Clock;
use serde_json::{Value, json};
use supervision::hosted::{Delivery, Input, Release, Rollout, Target};
use tokio::runtime::{Builder, Handle};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::agent::{self, Settings};
use super::lock;
use super::peers::{Peers, Question};
use super::process::Process;
use super::step::{self, Answer, Silence, Step};
use crate::home::Home;
use crate::{About as _, Outcome};

/// Steps of one application that are under way. The engine repeats one that finds no room.
const STEPS_MAX: usize = 1_024;
/// Web requests have places of their own, so that strangers cannot take those of calls.
const WEB_STEPS_MAX: usize = 256;
/// Steps that are under way to other hosts. Each has a thread, and further ones wait.
const PASSED_ON_MAX: usize = 64;
/// Web requests get this many of those threads.
const WEB_PASSED_ON_MAX: usize = 16;
/// The engine waits as long for a step, unless `within_ms` is longer.
const STEP_WITHIN: Duration = Duration::from_secs(20);

pub(crate) struct Gateway {
    pub(super) runtime: Handle,
    pub(super) applications: Mutex<BTreeMap<String, Application>>,
    clock: Clock,
    peers: Peers,
    web_threads: Semaphore,
}

pub(super) struct Application {
    pub(super) core: Rollout,
    pub(super) settings: Settings,
    /// How long a phone waits for it.
    pub(super) within: Duration,
    pub(super) processes: BTreeMap<Release, Arc<Process>>,
    /// The other hosts that run it, the best first.
    pub(super) hosts: Vec<String>,
    room: Arc<Semaphore>,
    web_room: Arc<Semaphore>,
}

impl Default for Application {
    fn default() -> Self {
        Self {
            core: Rollout::default(),
            settings: Settings::default(),
            within: STEP_WITHIN,
            processes: BTreeMap::new(),
            hosts: Vec::new(),
            room: Arc::new(Semaphore::new(STEPS_MAX)),
            web_room: Arc::new(Semaphore::new(WEB_STEPS_MAX)),
        }
    }
}

impl Application {
    fn place_for(&self, event: &str) -> Option<OwnedSemaphorePermit> {
        let room = if event == "web" { &self.web_room } else { &self.room };
        room.clone().try_acquire_owned().ok()
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Engine,
    /// Such a step goes to no third host, and not back.
    OtherHost,
}

/// A step with all that its attempts need.
struct Errand {
    step: Step,
    event: String,
    secret: String,
    within: Duration,
    processes: BTreeMap<Release, Arc<Process>>,
    hosts: Vec<String>,
    _place: OwnedSemaphorePermit,
}

impl Gateway {
    /// Starts its thread, and listens nowhere yet.
    pub(crate) fn start(home: &Home) -> Outcome<Arc<Self>> {
        let mut builder = Builder::new_current_thread();
        let runtime = builder.enable_all().max_blocking_threads(PASSED_ON_MAX).build();
        let runtime = runtime.about("the gateway of applications")?;
        let gateway = Self {
            runtime: runtime.handle().clone(),
            applications: Mutex::default(),
            clock: Clock::start(),
            peers: Peers::new(home.clone()),
            web_threads: Semaphore::new(WEB_PASSED_ON_MAX),
        };
        std::thread::spawn(move || runtime.block_on(std::future::pending::<()>()));
        Ok(Arc::new(gateway))
    }

    pub(super) fn routes(self: &Arc<Self>) -> Router {
        let methods = axum::routing::post(take_step).get(describe);
        Router::new().route("/{application}", methods).with_state(self.clone())
    }

    pub(super) fn bind(&self, address: SocketAddr) -> Outcome<tokio::net::TcpListener> {
        let bound = self.runtime.block_on(tokio::net::TcpListener::bind(address));
        bound.about(format!("TCP {address} cannot be bound"))
    }

    pub(super) fn listen(&self, address: SocketAddr, routes: Router) -> Outcome {
        let listener = self.bind(address)?.tap_io(|stream| drop(stream.set_nodelay(true)));
        self.runtime.spawn(axum::serve(listener, routes).into_future());
        Ok(())
    }

    pub(super) fn with<T>(
        &self,
        name: &str,
        work: impl FnOnce(&mut Application) -> T,
    ) -> Option<T> {
        lock(&self.applications).get_mut(name).map(work)
    }

    /// The route follows at once. The runner carries the outputs out.
    pub(super) fn give(&self, name: &str, input: Input) {
        self.with(name, |application| application.core.handle_input(self.clock.now(), input));
    }

    /// Answers another host, on a thread that may block.
    pub(crate) fn answer(self: &Arc<Self>, question: &Value) -> Outcome<Value> {
        match serde_json::from_value(question.clone()).about("the question")? {
            Question::Greet => Ok(Value::Null),
            Question::Step(step) => {
                let answer = self.deliver(step, Origin::OtherHost).ok();
                Ok(json!(answer.and_then(|answer| answer.blocking_recv().ok())))
            }
            Question::Log { application, lines } => {
                agent::ask(&agent::Request::Log { application, lines })
            }
        }
    }

    /// The receiver is closed if nobody answers.
    fn deliver(
        self: &Arc<Self>,
        step: Step,
        origin: Origin,
    ) -> Result<oneshot::Receiver<Answer>, StatusCode> {
        let all = lock(&self.applications);
        let application = all.get(&step.application).ok_or(StatusCode::SERVICE_UNAVAILABLE)?;
        if !step.is_signed(&application.settings.secret) {
            return Err(StatusCode::UNAUTHORIZED);
        }
        let event = step.event();
        let place = application.place_for(&event);
        let errand = Errand {
            step,
            event,
            secret: application.settings.secret.clone(),
            within: application.within,
            processes: application.processes.clone(),
            hosts: if origin == Origin::Engine { application.hosts.clone() } else { Vec::new() },
            _place: place.ok_or(StatusCode::TOO_MANY_REQUESTS)?,
        };
        let (reply, answer) = oneshot::channel();
        self.runtime.spawn(self.clone().carry(errand.into(), application.core.delivery(), reply));
        Ok(answer)
    }

    /// Goes on after the answer, because a release that hangs is judged only when its time is over.
    async fn carry(
        self: Arc<Self>,
        errand: Arc<Errand>,
        mut delivery: Delivery,
        reply: oneshot::Sender<Answer>,
    ) {
        if errand.event == "web" {
            delivery.come_from_stranger();
        }
        let is_awaited = ["begin", "request"].contains(&errand.event.as_str());
        let head_start = if is_awaited { errand.within / 2 } else { STEP_WITHIN / 2 };
        let mut reply = Some(reply);
        let mut attempts = JoinSet::new();
        let mut answers = BTreeMap::new();
        loop {
            if let Some(target) = delivery.next_target() {
                let attempt = self.clone().attempt(errand.clone(), target);
                attempts.spawn(async move { (target, attempt.await) });
            }
            let Ok(ended) = timeout(head_start, attempts.join_next()).await else { continue };
            let Some(Ok((target, answer))) = ended else { break };
            delivery.note(target, errand.step.judge(&errand.secret, &answer));
            answers.insert(target, answer);
            if let Some(Ok(answer)) = delivery.answer().and_then(|it| answers.remove(&it))
                && let Some(reply) = reply.take()
            {
                // An engine that has given up asks again.
                drop(reply.send(answer));
            }
        }
        if let Some(verdict) = delivery.verdict() {
            self.give(&errand.step.application, verdict);
        }
    }

    async fn attempt(
        self: Arc<Self>,
        errand: Arc<Errand>,
        target: Target,
    ) -> Result<Answer, Silence> {
        match target {
            Target::Here(release) => {
                let process = errand.processes.get(&release).ok_or(Silence::Unreached)?;
                process.post(&errand.step, errand.within.max(STEP_WITHIN)).await
            }
            Target::OtherHost if errand.hosts.is_empty() => Err(Silence::Unreached),
            Target::OtherHost => {
                let queued_at = Instant::now();
                let _thread = if errand.event == "web" {
                    self.web_threads.acquire().await.ok()
                } else {
                    None
                };
                let gateway = self.clone();
                let pass_on = move || {
                    // A step that the engine has given up must not keep newer ones from a thread.
                    if queued_at.elapsed() > errand.within.max(STEP_WITHIN) {
                        return None;
                    }
                    gateway.peers.pass_on(&errand.hosts, errand.step.clone())
                };
                tokio::task::spawn_blocking(pass_on).await.ok().flatten().ok_or(Silence::Unreached)
            }
        }
    }
}

async fn take_step(
    State(gateway): State<Arc<Gateway>>,
    Path(application): Path<String>,
    headers: HeaderMap,
    body: String,
) -> Result<Response, StatusCode> {
    let [call, key, signature] = [step::CALL, step::KEY, step::SIGNATURE]
        .map(|name| step::header(&headers, name).unwrap_or_default());
    let step = Step { application, call, key, signature, body };
    let Ok(answer) = gateway.deliver(step, Origin::Engine)?.await else {
        let why = "no version of it answers at any host: see `rehome hosting`";
        return Ok((StatusCode::SERVICE_UNAVAILABLE, why).into_response());
    };
    response_of(answer)
}

/// An engine asks this when it starts, which may be before the application has.
async fn describe(
    State(gateway): State<Arc<Gateway>>,
    Path(name): Path<String>,
) -> Result<Response, StatusCode> {
    let serving = gateway.with(&name, |it| it.processes.get(&it.core.serving()?).cloned());
    let process = serving.flatten().ok_or(StatusCode::NO_CONTENT)?;
    response_of(process.describe(STEP_WITHIN).await.map_err(|_| StatusCode::NO_CONTENT)?)
}

fn response_of(answer: Answer) -> Result<Response, StatusCode> {
    let mut head = Response::builder().status(answer.status);
    head = head.header(step::SIGNATURE, answer.signature);
    if let Some(version) = answer.version {
        head = head.header(step::VERSION, version);
    }
    head.body(answer.body.into()).map_err(|_| StatusCode::BAD_GATEWAY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn web_requests_take_no_place_of_a_call() {
        let application = Application::default();
        let take_all = |event| Vec::from_iter(std::iter::from_fn(|| application.place_for(event)));
        let of_strangers = take_all("web");
        assert_eq!(take_all("begin").len(), STEPS_MAX);
        assert_eq!(of_strangers.len(), WEB_STEPS_MAX);
    }
}
