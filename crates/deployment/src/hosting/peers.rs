//! Asks other hosts about their applications, over the links between the services. It blocks.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::lock;
use super::step::{Answer, Step};
use crate::Outcome;
use crate::home::Home;
use crate::link::{Link, Request};

/// The other end closes a link that is silent for 5 s.
const IDLE_MAX: Duration = Duration::from_secs(4);

#[derive(Serialize, Deserialize)]
pub(crate) enum Question {
    /// The first request on a link must be small.
    Greet,
    /// The reply is an [`Answer`], or null.
    Step(Step),
    Log {
        application: String,
        lines: usize,
    },
}

impl Question {
    pub(crate) fn ask<T: DeserializeOwned>(&self, link: &mut Link) -> Outcome<T> {
        link.ask(&Request::Hosting(serde_json::json!(self)))
    }
}

pub(super) struct Peers {
    home: Home,
    idle: Mutex<Vec<Idle>>,
}

struct Idle {
    host: String,
    since: Instant,
    link: Link,
}

impl Peers {
    pub(super) fn new(home: Home) -> Self {
        Self { home, idle: Mutex::default() }
    }

    /// The answer of the first of these hosts that gives one.
    pub(super) fn pass_on(&self, hosts: &[String], step: Step) -> Option<Answer> {
        let question = Question::Step(step);
        hosts.iter().find_map(|host| {
            let mut link = self.kept(host).or_else(|| self.open(host).ok())?;
            let mut asked: Outcome<Option<Answer>> = question.ask(&mut link);
            // A kept link may have the token from before `rehome rotate-token`.
            if asked.as_ref().is_err_and(|why| why == crate::link::UNKNOWN) {
                link = self.open(host).ok()?;
                asked = question.ask(&mut link);
            }
            let answer = asked.ok()?;
            lock(&self.idle).push(Idle { host: host.clone(), since: Instant::now(), link });
            answer
        })
    }

    fn kept(&self, host: &str) -> Option<Link> {
        let mut idle = lock(&self.idle);
        idle.retain(|it| it.since.elapsed() < IDLE_MAX);
        let newest = idle.iter().rposition(|it| it.host == host)?;
        Some(idle.remove(newest).link)
    }

    fn open(&self, host: &str) -> Outcome<Link> {
        let mut link = Link::to(&self.home, &self.home.store()?, host)?;
        Question::Greet.ask::<()>(&mut link).map(|()| link)
    }
}
