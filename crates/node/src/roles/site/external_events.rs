//! Accepts the events that programs tell applications: limits their rate, and keeps each HTTP
//! client waiting until the engine says what became of its event.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use admin_api::{EndOrder, ToldReply};
use call::{Heard, Told, termination};
use node_config::Config;
use tokio::sync::oneshot;
use vocab::Instant;

use super::resources;
use crate::admin::resources::Access;
use crate::admin::{Answer, Body, Posted, Refusal, Tell, end};

/// In place of the application of a client that only reads, and so counts as no event.
const READ: &str = "rehome.read";
const SECOND: Duration = Duration::from_secs(1);

pub(crate) struct ExternalEvents {
    /// By the name of the application.
    entrances: BTreeMap<String, Entrance>,
    /// By ticket. Each holds a connection of the admin server, which bounds their number.
    waiting: BTreeMap<u64, Client>,
    last_ticket: u64,
    /// Keeps the idempotency keys that are made up here apart from those of other processes.
    life: String,
    /// Says what the packages take. It is made when a resource is first asked for.
    setting: Option<Box<call::Setting>>,
}

struct Entrance {
    rate: Rate,
    /// Strangers have a rate of their own, so that they keep no program out.
    web_rate: Rate,
    /// By HTTP status.
    answers: BTreeMap<u16, u64>,
}

struct Client {
    application: String,
    answer: oneshot::Sender<Answer>,
}

/// A token bucket that holds the events of one second.
struct Rate {
    per_s: u32,
    /// How long it took to be full again, at `at`.
    spent: Duration,
    at: Instant,
}

impl Rate {
    fn new(per_s: u32) -> Self {
        Self { per_s, spent: Duration::ZERO, at: Instant::default() }
    }

    fn take(&mut self, now: Instant) -> Result<(), Refusal> {
        let spent = self.spent.saturating_sub(now.since(self.at)) + SECOND / self.per_s;
        if spent > SECOND {
            let error = format!("too many events: `told_per_s` is {}", self.per_s);
            return Err(Refusal { status: 429, error });
        }
        (self.spent, self.at) = (spent, now);
        Ok(())
    }
}

impl ExternalEvents {
    pub(crate) fn new(config: &Config) -> Self {
        let mut events = Self {
            entrances: BTreeMap::new(),
            waiting: BTreeMap::new(),
            last_ticket: 0,
            life: format!("{:016x}", RandomState::new().hash_one(config.site.id)),
            setting: None,
        };
        events.change(config);
        events
    }

    /// Takes the applications of a configuration. Those that stay keep their counts.
    pub(crate) fn change(&mut self, config: &Config) {
        let mut known = std::mem::take(&mut self.entrances);
        for entry in &config.installed.0 {
            let answers = known.remove(&entry.name).map(|it| it.answers).unwrap_or_default();
            let rate = Rate::new(entry.common.told_per_s);
            let web_rate = Rate::new(entry.common.told_per_s);
            self.entrances.insert(entry.name.clone(), Entrance { rate, web_rate, answers });
        }
        self.setting = None;
    }

    /// Answers the client at once, or returns what the engine is to hear.
    pub(crate) fn tell(
        &mut self,
        now: Instant,
        Tell { application, posted }: Tell,
        answer: oneshot::Sender<Answer>,
    ) -> Option<engine::Input> {
        self.forget_those_gone();
        let is_read = posted.as_ref().is_ok_and(|posted| posted.body.is_empty());
        let admitted = match self.entrances.get_mut(&application) {
            Some(_) if is_read => posted,
            None if is_read && application == interface::identity::QUEUE => posted,
            Some(entrance) => posted.and_then(|posted| {
                let is_web = crate::admin::web::is_request(&posted);
                let rate = if is_web { &mut entrance.web_rate } else { &mut entrance.rate };
                rate.take(now).map(|()| posted)
            }),
            None => Err(Refusal {
                status: 404,
                error: format!("no application `{application}` is here; see `rehome applications`"),
            }),
        };
        let client =
            Client { application: if is_read { READ.into() } else { application.clone() }, answer };
        let Posted { key, idempotency_key, body } = match admitted {
            Ok(posted) => posted,
            Err(refusal) => {
                self.answer(client, Err(refusal));
                return None;
            }
        };
        self.last_ticket += 1;
        let ticket = self.last_ticket;
        self.waiting.insert(ticket, client);
        let idempotency_key = idempotency_key.unwrap_or_else(|| format!("{}-{ticket}", self.life));
        Some(engine::Input::Told(Box::new(Told {
            ticket,
            application,
            key,
            idempotency_key,
            body,
        })))
    }

    /// The same for a client that reads or changes a resource.
    pub(crate) fn access(
        &mut self,
        config: &Config,
        access: Access,
        answer: oneshot::Sender<Answer>,
    ) -> Option<engine::Input> {
        self.forget_those_gone();
        let client = Client { application: interface::RESOURCES.into(), answer };
        let setting = self.setting.get_or_insert_with(|| {
            Box::new(node_config::cores::setting_of(&config.office(), &Default::default()))
        });
        match resources::told(setting, access) {
            Ok(told) => {
                self.last_ticket += 1;
                self.waiting.insert(self.last_ticket, client);
                return Some(engine::Input::Told(Box::new(Told {
                    ticket: self.last_ticket,
                    ..told
                })));
            }
            Err(refusal) => self.answer(client, Err(refusal)),
        }
        None
    }

    /// The same for an operator who ends something.
    pub(crate) fn end(
        &mut self,
        config: &Config,
        order: EndOrder,
        answer: oneshot::Sender<Answer>,
    ) -> Option<engine::Input> {
        self.forget_those_gone();
        let client = Client { application: termination::APPLICATION.into(), answer };
        let domains = &node_config::sections::users::domains::Domains::of(config);
        self.last_ticket += 1;
        match end::told(order, domains, self.last_ticket) {
            Ok(told) => {
                self.waiting.insert(told.ticket, client);
                return Some(engine::Input::Told(Box::new(told)));
            }
            Err(refusal) => self.answer(client, Err(refusal)),
        }
        None
    }

    pub(crate) fn heard(&mut self, ticket: u64, heard: Heard) {
        if let Some(client) = self.waiting.remove(&ticket) {
            let answer = match client.application.as_str() {
                interface::RESOURCES => answer_of_resource(heard),
                termination::APPLICATION => end::answer_of(&heard),
                READ => answer_of_read(heard),
                _ => answer_of(heard),
            };
            self.answer(client, answer);
        }
    }

    /// How the events for an application were answered, by HTTP status.
    pub(crate) fn answers(&self, application: &str) -> BTreeMap<u16, u64> {
        self.entrances.get(application).map(|known| known.answers.clone()).unwrap_or_default()
    }

    /// Forgets the clients that hung up, or that the admin server has answered with 503.
    pub(crate) fn forget_those_gone(&mut self) {
        let gone = self.waiting.extract_if(.., |_, client| client.answer.is_closed());
        for (_, client) in gone.collect::<Vec<_>>() {
            self.answer(client, answer_of(Heard::NotNow));
        }
    }

    fn answer(&mut self, client: Client, answer: Answer) {
        if let Some(entrance) = self.entrances.get_mut(&client.application) {
            let status = answer.as_ref().map_or_else(|refusal| refusal.status, |_| 202);
            *entrance.answers.entry(status).or_default() += 1;
        }
        // A client that went away needs no answer.
        drop(client.answer.send(answer));
    }
}

fn answer_of(heard: Heard) -> Answer {
    let (status, error) = match heard {
        Heard::Taken { call, is_repeated: repeated, is_unprotected: unprotected } => {
            return Body::json(&ToldReply { call, repeated, unprotected });
        }
        Heard::Nobody => (404, "the application has no such call, or does not hear `told`"),
        Heard::Invalid => (400, "the body is not JSON, or too large"),
        Heard::Full => {
            (429, "too many events wait for this key, or were told to it within an hour")
        }
        Heard::NotNow => {
            (503, "it cannot be stored now: repeat it with the same `Idempotency-Key`")
        }
    };
    Err(Refusal { status, error: error.into() })
}

fn answer_of_read(heard: Heard) -> Answer {
    match heard {
        Heard::Taken { call, .. } => Body::json(&call.parse::<serde_json::Value>().ok()),
        Heard::Nobody => Err(Refusal {
            status: 404,
            error: "the application has no state under this key".into(),
        }),
        Heard::Invalid | Heard::Full | Heard::NotNow => {
            Err(Refusal { status: 503, error: "a site is starting or silent: try again".into() })
        }
    }
}

fn answer_of_resource(heard: Heard) -> Answer {
    let (status, error) = match heard {
        Heard::Taken { .. } => return answer_of(heard),
        Heard::Nobody => (404, "the engine at the resource's home has no such event package"),
        Heard::Invalid => (400, "a name or the body is empty, too long or has control characters"),
        Heard::Full => (409, "the resource has no room for this part: remove another one"),
        Heard::NotNow => (503, "not now: a site is starting or silent; try again"),
    };
    Err(Refusal { status, error: error.into() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_saves_up_the_events_of_one_second_and_no_more() {
        let mut rate = Rate::new(30);
        let taken = [0, 10, 500, 60_000].map(|ms| {
            let now = Instant::default() + Duration::from_millis(ms);
            (0..100).filter(|_| rate.take(now).is_ok()).count()
        });
        assert_eq!(taken, [30, 0, 15, 30]);
    }
}
