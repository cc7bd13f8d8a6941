//! The workload of blackouts: a user with several contacts, and a box that watches a resource of
//! its own. The household keeps book of what it was promised.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use applications::packages::UPDATE;
use call::{Heard, Told};
use interface::{Body, json};
use sip_message::{Bytes, HeaderName, Method, Request, Response, StatusCode};
use user_agent::{Dialog, Received, UserAgent};

use super::actor::{Actor, Cast, Deed, Seat, Stage};
use super::judge::{Activity, Cover, Rule};
use super::layout::{DOMAIN, EDGE, Place};
use super::line::log_in;
use super::report::Complaint;
use crate::rng::Rng;

/// All that a step begins is over after this time.
pub(super) const CHECK_TAKES: Duration = Duration::from_secs(5);
const CONTACTS: u64 = 2;
/// The expiry of a contact that may be there or not.
const UNKNOWN: Duration = Duration::MAX;
/// After a takeover, an expired contact is removed within this time.
const EXPIRY_TAKES: Duration = Duration::from_secs(11);

#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    Begin,
    /// Adds, shortens or removes a contact, and begins or ends the subscription.
    Change,
    /// Perhaps registers a contact at a site whose disk is old.
    Renew,
    /// Removes its contact, if it has only one.
    Leave,
    /// Lists the contacts, and sets a new state.
    Check,
    /// The previous step has had its time.
    Judge,
    /// Registers the first contact for so many seconds; 0 removes it.
    #[cfg(test)]
    Register(u64),
    /// Only lists the contacts.
    #[cfg(test)]
    List,
}

pub(super) struct Household {
    seat: Seat,
    rng: Rng,
    steps: VecDeque<(Duration, Step)>,
    agent: UserAgent,
    registration: Dialog,
    /// The contact and the seconds of the open REGISTER; `None` if that only lists.
    registers: Option<(u64, u64)>,
    /// When each contact expires.
    contacts: BTreeMap<u64, Duration>,
    subscription: Option<Dialog>,
    cseq: u32,
    /// The only site that runs has missed changes.
    is_outdated: bool,
    /// The newest state that was set, and that the box was told.
    set: u64,
    told: u64,
}

impl Household {
    pub(super) fn new(cast: &mut Cast<'_>, seat: Seat, steps: &[(Duration, Step)]) -> Self {
        let user = format!("home{}", seat.number);
        let mut agent = UserAgent::new(&user, seat.phone(0), EDGE);
        let address = format!("sip:{user}@{DOMAIN}");
        let mut registration = Dialog::outgoing(&mut agent, &address, &address);
        registration.target = format!("sip:{DOMAIN}").parse().expect("the domain is a host");
        cast.setup.users.insert(user, Vec::new());
        Self {
            seat,
            rng: cast.rng.fork(),
            steps: steps.iter().copied().collect(),
            agent,
            registration,
            registers: None,
            contacts: BTreeMap::new(),
            subscription: None,
            cseq: 0,
            is_outdated: false,
            set: 0,
            told: 0,
        }
    }

    fn complain(&self, stage: &mut Stage<'_>, rule: Rule, what: &str) {
        let what = format!("{}: {what}", self.agent.name);
        stage.complaints.push((Complaint { at: stage.now, rule, what }, None));
    }

    fn register(&mut self, now: Duration, challenge: Option<&Response>) {
        let mut request = self.registration.request(&mut self.agent, Method::Register);
        request.headers.remove(&HeaderName::Contact);
        if let Some((contact, seconds)) = self.registers {
            let contact = format!("<sip:line{contact}@{}>;expires={seconds}", self.agent.local);
            request.headers.push(HeaderName::Contact, contact);
        }
        challenge.iter().for_each(|challenge| log_in(&mut request, challenge, &self.agent.name));
        self.agent.ask(now, &request);
    }

    fn registered(&mut self, stage: &mut Stage<'_>, response: &Response) {
        match self.registers.take() {
            Some((contact, 0)) => self.contacts.remove(&contact),
            Some((contact, s)) => self.contacts.insert(contact, stage.now + Duration::from_secs(s)),
            None => None,
        };
        let text = String::from_utf8_lossy(&response.print()).into_owned();
        for contact in 0..CONTACTS {
            let until = self.contacts.get(&contact);
            let is_listed = text.contains(&format!("sip:line{contact}@"));
            if self.is_outdated && contact != 0 {
                self.contacts.insert(contact, UNKNOWN);
            } else if until == Some(&UNKNOWN) {
                continue;
            } else if is_listed && until.is_none_or(|it| *it + EXPIRY_TAKES < stage.now) {
                self.complain(stage, Rule::StaleState, "a contact is back that had ended");
            } else if !is_listed && until.is_some_and(|it| *it > stage.now + CHECK_TAKES) {
                self.complain(stage, Rule::NoService, "a contact is lost");
            }
        }
        stage.report.count("lists of contacts that were checked");
    }

    fn subscribe(&mut self, now: Duration, challenge: Option<&Response>) {
        let Some(dialog) = &mut self.subscription else { return };
        let mut request = dialog.request(&mut self.agent, Method::Subscribe);
        request.headers.push(HeaderName::Event, UPDATE);
        request.headers.push(HeaderName::Expires, if self.cseq == 0 { "3600" } else { "0" });
        challenge.iter().for_each(|challenge| log_in(&mut request, challenge, &self.agent.name));
        self.agent.ask(now, &request);
    }

    /// Ends the subscription, or begins one.
    fn switch_box(&mut self, now: Duration) {
        if self.subscription.is_none() {
            let name = &self.agent.name;
            let (from, to) = (format!("sip:{name}@{DOMAIN}"), format!("sip:tv-{name}@{DOMAIN}"));
            self.subscription = Some(Dialog::outgoing(&mut self.agent, &from, &to));
            (self.cseq, self.told) = (0, 0);
        }
        self.subscribe(now, None);
    }

    fn notified(&mut self, stage: &mut Stage<'_>, notify: &Request) {
        let answer = self.agent.answer(notify, StatusCode::OK);
        self.agent.respond(stage.now, notify, &answer);
        let text = String::from_utf8_lossy(&notify.print()).into_owned();
        let is_ours = |it: &Dialog| notify.headers.call_id().is_ok_and(|id| *id == it.call_id);
        if !self.subscription.as_ref().is_some_and(is_ours) {
            return self.complain(stage, Rule::StaleState, "a subscription is back that had ended");
        }
        let cseq = notify.headers.cseq().map_or(0, |it| it.number);
        if cseq <= std::mem::replace(&mut self.cseq, cseq) {
            self.complain(stage, Rule::OutOfOrder, "a NOTIFY has an old CSeq");
        }
        let state = String::from_utf8_lossy(&notify.body).parse().unwrap_or(0);
        if text.contains("terminated") {
            self.subscription = None;
        } else if state < std::mem::replace(&mut self.told, state) {
            self.complain(stage, Rule::StaleState, "the box is told an older state");
        }
        stage.report.count("new states that a watcher was told");
    }

    fn put(&mut self, stage: &mut Stage<'_>) {
        self.set += 1;
        let body = Body::new("text/plain", self.set.to_string());
        let told = Told {
            ticket: (self.seat.number as u64) << 32 | self.set,
            application: interface::RESOURCES.into(),
            key: format!("{UPDATE}:tv-{}", self.agent.name),
            idempotency_key: String::new(),
            body: json!({ "part": "state", "body": body, "expires_s": null }).to_string().into(),
        };
        let sites = (0..stage.truth.layout.sites).filter(|it| stage.truth.runs(Place::Site(*it)));
        stage.deeds.push(Deed::Tell(self.rng.pick(&sites.collect::<Vec<_>>()), Box::new(told)));
    }

    fn take(&mut self, stage: &mut Stage<'_>, step: Step) {
        // Out of 1,000: how often it changes a contact, switches the box, and sets a state.
        let chances = match step {
            Step::Begin => [1_000, 800, 1_000],
            Step::Change => [500, 300, 500],
            Step::Renew if self.rng.chance(500) => {
                (self.is_outdated, self.registers) = (true, Some((0, 3_600)));
                return self.register(stage.now, None);
            }
            Step::Renew => return self.is_outdated = true,
            Step::Judge if self.is_outdated => return self.is_outdated = false,
            Step::Leave if self.contacts.len() == 1 => {
                self.registers = self.contacts.keys().next().map(|contact| (*contact, 0));
                return self.register(stage.now, None);
            }
            Step::Check => [0, 0, 700],
            Step::Judge if self.agent.waiting().next().is_some() => {
                return self.complain(stage, Rule::NoService, "a request has no answer");
            }
            Step::Judge if self.subscription.is_some() && self.told != self.set => {
                return self.complain(stage, Rule::NotTold, "the box lacks the newest state");
            }
            Step::Judge | Step::Leave => return,
            #[cfg(test)]
            Step::Register(seconds) => {
                self.registers = Some((0, seconds));
                return self.register(stage.now, None);
            }
            #[cfg(test)]
            Step::List => return self.register(stage.now, None),
        };
        let [registers, switches, sets] = chances.map(|it| self.rng.chance(it));
        let contact = (self.rng.below(CONTACTS), self.rng.pick(&[0, 0, 60, 3_600, 3_600]));
        self.registers = registers.then_some(contact);
        if registers || matches!(step, Step::Check) {
            self.register(stage.now, None);
        }
        if switches {
            self.switch_box(stage.now);
        }
        if sets {
            self.put(stage);
        }
    }
}

impl Actor for Household {
    fn hear(&mut self, stage: &mut Stage<'_>, _: usize, bytes: &Bytes) {
        match self.agent.receive(stage.now, bytes) {
            Received::Response { response, is_awaited: true } => {
                let registers =
                    response.headers.cseq().is_ok_and(|it| it.method == Method::Register);
                match (response.status.code(), registers) {
                    (100..200, _) => {}
                    (401 | 407, true) => self.register(stage.now, Some(&response)),
                    (401 | 407, false) => self.subscribe(stage.now, Some(&response)),
                    (200, true) => self.registered(stage, &response),
                    (200, false) => {
                        self.subscription.iter_mut().for_each(|it| it.confirm(&response))
                    }
                    (code, _) => self.complain(stage, Rule::NoService, &format!("it got {code}")),
                }
            }
            Received::Request(notify) => self.notified(stage, &notify),
            Received::Response { .. } | Received::Again { .. } | Received::Unreadable(_) => {}
        }
    }

    fn answered(&mut self, stage: &mut Stage<'_>, _: u64, heard: &Heard) {
        if !matches!(heard, Heard::Taken { .. }) {
            self.complain(stage, Rule::NoService, &format!("a PUT got {heard:?}"));
        }
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        self.agent.wake(stage.now);
        while self.steps.front().is_some_and(|(at, _)| *at <= stage.now)
            && let Some((_, step)) = self.steps.pop_front()
        {
            self.take(stage, step);
        }
        stage.send_all(&mut self.agent);
    }

    fn wake_at(&self) -> Option<Duration> {
        self.steps.front().map(|(at, _)| self.agent.wake_at().map_or(*at, |it| it.min(*at)))
    }

    fn covers(&mut self, _: &mut dyn FnMut(&mut Cover, Activity)) {}
}
