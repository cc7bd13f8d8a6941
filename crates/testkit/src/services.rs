//! Services as closures. Each behaves as a real one must: it acts once for each id of a question,
//! and gives the same reply whenever that id comes again.

use std::collections::BTreeMap;
use std::time::Duration;

use call::{Question, QuestionId, Whom};
use serde_json::Value;

/// The pause between the two replies of [`Service::Twice`].
const ECHO: Duration = Duration::from_millis(300);

/// How a service behaves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Service {
    /// It replies at once.
    #[default]
    Well,
    /// It hears nothing.
    Away,
    /// It acts at once, and replies after this time.
    Slow(Duration),
    /// Each reply arrives twice.
    Twice,
    /// It refuses each question, as by the HTTP status 400.
    Rejecting,
}

/// What a service was asked or told.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Asked {
    /// When it first arrived, since the scenario began.
    pub at: Duration,
    /// The service.
    pub service: String,
    /// The id of the call.
    pub call: String,
    /// The name that the application gave to it.
    pub name: String,
    /// What it says.
    pub body: Value,
    /// It came by `tell`, not by `ask`.
    pub is_tell: bool,
}

pub(crate) type Handler = Box<dyn FnMut(&Asked) -> Value>;
pub(crate) type Reply = Result<Value, String>;

/// The services of one run.
#[derive(Default)]
pub(crate) struct Services {
    pub(crate) handlers: BTreeMap<String, Handler>,
    pub(crate) behaviour: BTreeMap<String, Service>,
    pub(crate) heard: Vec<Asked>,
    /// Each reply, and when it is ready.
    replies: BTreeMap<QuestionId, (Duration, Value)>,
}

impl Services {
    /// Takes a question, and returns the replies with the times at which they arrive.
    pub(crate) fn ask(&mut self, now: Duration, question: &Question) -> Vec<(Duration, Reply)> {
        let Whom::Service { service, name, is_tell } = &question.whom else { return Vec::new() };
        let Some(handler) = self.handlers.get_mut(service) else { return Vec::new() };
        let behaviour = self.behaviour.get(service).copied().unwrap_or_default();
        let delay = match behaviour {
            Service::Away => return Vec::new(),
            Service::Rejecting => return vec![(now, Err("the service refuses it".into()))],
            Service::Slow(delay) => delay,
            Service::Well | Service::Twice => Duration::ZERO,
        };
        match self.replies.get(&question.id) {
            Some((ready, _)) if *ready > now => return Vec::new(),
            Some((_, reply)) => return vec![(now, Ok(reply.clone()))],
            None => {}
        }
        let asked = Asked {
            at: now,
            service: service.clone(),
            call: question.call.clone(),
            name: name.clone(),
            body: serde_json::from_slice(&question.body).unwrap_or_default(),
            is_tell: *is_tell,
        };
        let reply = handler(&asked);
        self.heard.push(asked);
        self.replies.insert(question.id, (now + delay, reply.clone()));
        let echo = (behaviour == Service::Twice).then_some(now + ECHO);
        [now + delay].into_iter().chain(echo).map(|at| (at, Ok(reply.clone()))).collect()
    }
}
