//! The services by which applications change objects: `rehome.switches` and `rehome.prompts`.
//!
//! As in the admin API, the reply comes when the change is in force here, and a second host has had
//! the time to store it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use admin_api::PortStatus;
use applications::menu::recording::NewPrompt;
use call::{Question, Replied, Whom};
use interface::{PROMPTS, SWITCHES};
use node_base::clock::wall_time;
use node_base::log::limiter::LogLimiter;
use node_clients::failure::{Failure, Verdict};
use node_clients::in_flight::InFlight;
use node_config::Config;
use node_stores::objects::Storage;
use node_stores::offices::Offices;
use node_stores::users::Removed;
use office::history::Author;
use office::switch::Wish;
use office::{Address, Base, Edit, Fields, Kind, Order, Verb};
use serde_json::{Value, json};

use crate::admin::{Boxes, Owner, Refusal};
use crate::event::Event;
use crate::offices::Keeper;

/// Further questions are dropped, and their calls ask again.
const IN_FLIGHT_MAX: usize = 64;
/// A lamp that cannot be set is tried so often. After that, the next call to its box mends it.
const LAMP_TRIES: usize = 12;
const LAMP_PAUSE: Duration = Duration::from_secs(5);

pub(crate) struct Services {
    keeper: Keeper,
    storage: Option<Storage>,
    boxes: Option<Boxes>,
    has_other_hosts: bool,
    owner: Owner,
    flights: Arc<InFlight>,
    log: LogLimiter,
}

fn service_of(question: &Question) -> Option<&str> {
    let Whom::Service { service, .. } = &question.whom else { return None };
    Some(service)
}

fn failure(Refusal { status, error }: Refusal) -> Failure {
    if matches!(status, 500 | 503) { Failure::Silent(error) } else { Failure::Rejected(error) }
}

impl Services {
    /// Also starts to look after the lamps and the times of switches.
    pub(crate) fn start(config: &Config, keeper: &Keeper, owner: &Owner) -> Arc<Self> {
        if config.why_no_objects().is_none() {
            tokio::spawn(super::switches::run(
                config.roster.clone(),
                keeper.clone(),
                owner.clone(),
            ));
        }
        Arc::new(Self {
            keeper: keeper.clone(),
            // A storage that cannot be opened has ended the start before this.
            storage: Storage::of(config).ok().flatten(),
            boxes: Boxes::of(config).ok().flatten(),
            has_other_hosts: config.member.is_some(),
            owner: owner.clone(),
            flights: Arc::new(InFlight::new(IN_FLIGHT_MAX)),
            log: LogLimiter::default(),
        })
    }

    pub(crate) fn is_asked(question: &Question) -> bool {
        matches!(service_of(question), Some(SWITCHES | PROMPTS))
    }

    /// The counters of both services, once one was asked.
    pub(crate) fn status(&self) -> Option<PortStatus> {
        let status = self.flights.status();
        let was_asked = status.questions.values().any(|count| *count > 0);
        was_asked.then(|| PortStatus { kind: "service".into(), name: SWITCHES.into(), ..status })
    }

    /// Sends a question on its way, or drops it. It never waits.
    pub(crate) fn ask(self: Arc<Self>, question: Box<Question>) {
        let Ok(flight) = self.flights.admit(question.id, false) else { return };
        tokio::spawn(async move {
            let answer = self.answer(&question).await;
            let verdict: Option<Verdict> = match answer.inspect_err(|why| self.warn(why)) {
                Ok(reply) => Some(Ok(reply.to_string().into())),
                Err(Failure::Rejected(why)) => Some(Err(why)),
                Err(Failure::Silent(_)) => None,
            };
            flight.count(verdict.as_ref());
            let Some(result) = verdict else { return };
            let replied = Replied { id: question.id, result, affinity: None };
            // This fails only while the process ends.
            self.owner.send(Event::Replied { key: question.key, replied }).await.ok();
        });
    }

    /// Removes the switches of removed users, and sets the lamps of their mailboxes.
    pub(crate) fn forget(self: &Arc<Self>, Removed { users, lamps }: Removed) {
        if !lamps.is_empty() {
            tokio::spawn(self.clone().set_lamps(lamps));
        }
        if users.is_empty() {
            return;
        }
        let services = self.clone();
        tokio::spawn(async move {
            let forgotten = services.with(move |offices| {
                users.iter().try_for_each(|(user, at_ms)| offices.forget_switches(user, *at_ms))
            });
            if let Err(why) = forgotten.await {
                services.warn(&why);
            }
        });
    }

    async fn set_lamps(self: Arc<Self>, mut users: BTreeSet<String>) {
        let Some(boxes) = &self.boxes else { return };
        for _ in 0..LAMP_TRIES {
            for user in std::mem::take(&mut users) {
                let Address { name, tenant: domain, .. } = Address::of_user(&user);
                let address = applications::ring::Address { name, domain };
                if boxes.show(&address, &self.owner).await.is_err() {
                    users.insert(user);
                }
            }
            if users.is_empty() {
                return;
            }
            tokio::time::sleep(LAMP_PAUSE).await;
        }
        tracing::warn!(boxes = users.len(), "the MWI of detached voicemail boxes was not set");
    }

    fn warn(&self, why: &Failure) {
        if let Some(left_out) = self.log.admit() {
            let why = node_base::log::redaction::text(&why.to_string());
            tracing::warn!(why, left_out, "a switch or a prompt was not changed");
        }
    }

    async fn with<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Offices) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        self.keeper.with(job).await.map_err(failure)?
    }

    /// Runs a job in one office; `None` is the operator's.
    async fn within<T: Send + 'static>(
        &self,
        tenant: Option<String>,
        job: impl FnOnce(&mut Offices) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Failure> {
        let tenant = tenant.as_deref().unwrap_or(office::OPERATOR);
        self.keeper.within(tenant, job).await.map_err(failure)?
    }

    async fn answer(&self, question: &Question) -> Result<Value, Failure> {
        let unreadable = |error: serde_json::Error| Failure::Rejected(error.to_string());
        let by = format!("the application {}, in question {}", question.application, question.id);
        let asker = Author { by, at_ms: wall_time().0 };
        if service_of(question) == Some(PROMPTS) {
            let order = serde_json::from_slice(&question.body).map_err(unreadable)?;
            return self.save_prompt(order, asker).await;
        }
        let wish: Wish = serde_json::from_slice(&question.body).map_err(unreadable)?;
        let changes = wish.toggle || wish.on.is_some();
        let position =
            self.within(wish.tenant.clone(), move |offices| offices.fulfil(&wish, &asker)).await?;
        if changes {
            self.await_second_host().await?;
        }
        Ok(json!({ "on": position.on, "to": position.to }))
    }

    async fn await_second_host(&self) -> Result<(), Failure> {
        if self.has_other_hosts {
            let position = self.with(|offices| Ok(offices.position())).await?;
            self.keeper.await_second_host(position).await;
        }
        Ok(())
    }

    async fn save_prompt(&self, order: NewPrompt, asker: Author) -> Result<Value, Failure> {
        let NewPrompt { tenant, prompt, recording, menu, by } = order;
        let lacks = |what: &str| Failure::Rejected(format!("there is no {what}"));
        let storage = self.storage.as_ref().ok_or_else(|| lacks("[storage]"))?;
        let sound = storage.get(&recording).await?.ok_or_else(|| lacks("such recording"))?;
        let named =
            self.with(move |offices| offices.named(tenant.as_deref(), Kind::Prompt, &prompt));
        let address = named.await?;
        let placed = super::prompts::place(&self.keeper, storage, address.clone(), sound).await;
        let super::prompts::Placed { key, prompt, sound } = placed.map_err(failure)?;
        storage.put(&key, sound).await?;
        let author = Author { by: by.unwrap_or(asker.by), at_ms: asker.at_ms };
        let changed = self.within(Some(address.tenant.clone()), move |offices| {
            let mut edits = Vec::new();
            // A menu of the file finds its recording by the name of the prompt.
            if let Some((menu, field)) = menu
                && offices.catalog.office(&address.tenant).get(Kind::Menu, &menu).is_some()
            {
                let sound = json!(format!("prompt:{}", address.name));
                edits.push(Edit {
                    address: Address::new(&address.tenant, Kind::Menu, &menu),
                    verb: Verb::Patch(Fields::from_iter([(field, sound)])),
                    base: Base::Any,
                });
            }
            let fields = json!(prompt).as_object().cloned().unwrap_or_default();
            edits.push(Edit { address, verb: Verb::Put(fields), base: Base::Any });
            Ok(offices.change(&Order { edits, author, ..Order::default() }, false)?)
        });
        changed.await?;
        self.await_second_host().await?;
        Ok(json!({ "sound": format!("stored:{key}") }))
    }
}
