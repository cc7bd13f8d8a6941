//! One run: the sites, the phones and services around them, and virtual time.
//!
//! Messages take no time. What a dying engine was working on is given to its successor at once, as
//! its sender would repeat it a little later, so that a kill hardly moves the times of a scenario.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use applications::redirect::Redirect;
use applications::registrar::{self, Registrar};
use applications::ring::Ring;
use call::media::{self, MediaSetting};
use call::{Heard, Notice, NoticeKind, Question, Replied, Setting, Whom};
use engine::{Input, Output};
use interface::REGISTRATIONS;
use interface::host::Deployed;
use sip_message::Bytes;
use tier_protocol::{PutFlags, Veto};
use vocab::{CallKey, SiteId, WallTime};

use crate::ladder::{Ladder, brief, printable};
use crate::phones::{DOMAIN, NAMED, Phones, Standing, headline};
use crate::relay::{Relay, Seat, Sounds};
use crate::services::{Handler, Services};
use crate::sites::{Death, Kill, START, Seen, Sites, Victim};
use crate::subject::{Code, Made, Subject, Taken};

/// After this time phones repeat to the backup site what they had just sent to the dead one.
const TAKE_OVER: Duration = Duration::from_millis(200);
/// An application that takes more steps while no time passes is in a loop.
pub(crate) const STEPS_AT_ONCE_MAX: usize = 500;

/// What each run begins with.
pub(crate) struct Cast {
    pub(crate) subjects: Vec<Subject>,
    pub(crate) servlets: Vec<Arc<dyn servlet::Application>>,
    pub(crate) services: BTreeMap<String, Box<dyn Fn() -> Handler>>,
    pub(crate) packages: Vec<Arc<dyn interface::Package>>,
    pub(crate) has_registrar: bool,
    pub(crate) is_acknowledged: bool,
    pub(crate) sounds: Sounds,
    pub(crate) begins_at: WallTime,
}

impl Cast {
    fn setting(&self, here: SiteId, notes: &Sender<Taken>) -> Setting {
        let mut setting = joined_cores::setting(here, vec![joined_cores::b2bua()]);
        let mut services: BTreeSet<String> = self.services.keys().cloned().collect();
        if self.has_registrar {
            let config = registrar::Config {
                domains: vec![DOMAIN.into()],
                contacts_max: registrar::CONTACTS_MAX,
                ..Default::default()
            };
            setting.applications.push(Arc::new(Registrar::new(config)));
            services.insert(REGISTRATIONS.into());
        }
        for subject in &self.subjects {
            let mut deployed = subject.deploy(notes);
            if matches!(subject.code, Code::Server(_)) {
                deployed.services.clone_from(&services);
            }
            setting.chain.push(deployed);
        }
        let rings =
            setting.chain.iter().any(|it| it.name == <Ring as interface::Application>::NAME);
        if self.has_registrar && !rings && setting.chains_calls() {
            setting.chain.push(Deployed::of(Redirect { domains: vec![DOMAIN.into()] }));
        }
        setting.servlets.clone_from(&self.servlets);
        setting.packages.clone_from(&self.packages);
        // Overdue timers of a servlet would else be later than a scenario waits.
        setting.limits.activation_spread = TAKE_OVER;
        setting.accounts = true;
        setting.protection.is_acknowledged = self.is_acknowledged;
        setting.media = Some(MediaSetting::default());
        setting.wall = (START, self.begins_at);
        setting
    }
}

/// An input on its way to the engine, with its sender and its line in the ladder.
#[derive(Clone)]
pub(crate) struct Arrival {
    pub(crate) from: String,
    pub(crate) what: Option<String>,
    pub(crate) input: Input,
}

pub(crate) struct World<'a> {
    cast: &'a Cast,
    pub(crate) now: Duration,
    pub(crate) sites: Sites<'a>,
    pub(crate) phones: Phones,
    pub(crate) services: Services,
    pub(crate) relay: Relay,
    pub(crate) ladder: Ladder,
    pub(crate) steps: Vec<Taken>,
    pub(crate) notices: Vec<Notice>,
    pub(crate) accounts: Vec<call::Cdr>,
    /// What became of each event that the scenario told. Its place is its ticket.
    pub(crate) heard: Vec<Option<Heard>>,
    /// The records that only an application keeps from crossing, and since when.
    pub(crate) held_back: BTreeMap<CallKey, Duration>,
    /// Those that were held back until they crossed all the same.
    pub(crate) overruled: BTreeSet<CallKey>,
    /// How many more steps begin with the death of the application's server.
    pub(crate) server_kills_left: usize,
    pub(crate) server_kills: usize,
    notes: Receiver<Taken>,
    agenda: BTreeMap<(Duration, usize), Arrival>,
    planned: usize,
    /// What arrived at this instant, and how many steps were taken in it.
    arrived: Vec<Arrival>,
    steps_at_once: usize,
}

impl<'a> World<'a> {
    pub(crate) fn new(cast: &'a Cast, kill: Option<Kill>) -> Self {
        let (sender, notes) = channel();
        let mut services = Services::default();
        services.handlers.extend(cast.services.iter().map(|(name, make)| (name.clone(), make())));
        Self {
            cast,
            now: Duration::ZERO,
            sites: Sites::new(
                Box::new(move |here| cast.setting(here, &sender)),
                kill,
                cast.is_acknowledged,
            ),
            phones: Phones::default(),
            services,
            relay: Relay::new(cast.sounds.clone()),
            ladder: Ladder::default(),
            steps: Vec::new(),
            notices: Vec::new(),
            accounts: Vec::new(),
            heard: Vec::new(),
            held_back: BTreeMap::new(),
            overruled: BTreeSet::new(),
            server_kills_left: 0,
            server_kills: 0,
            notes,
            agenda: BTreeMap::new(),
            planned: 0,
            arrived: Vec::new(),
            steps_at_once: 0,
        }
    }

    pub(crate) fn plan(&mut self, at: Duration, arrival: Arrival) {
        self.planned += 1;
        self.agenda.insert((at, self.planned), arrival);
    }

    /// An application is in a loop, and the run goes no further.
    pub(crate) fn is_stuck(&self) -> bool {
        self.steps_at_once > STEPS_AT_ONCE_MAX
    }

    pub(crate) fn pass_until(&mut self, at: Duration) {
        self.wait(at.saturating_sub(self.now), |_| false);
    }

    /// Lets time pass until something holds, and says whether it came to that.
    pub(crate) fn wait(&mut self, patience: Duration, holds: impl Fn(&Self) -> bool) -> bool {
        let until = self.now + patience;
        loop {
            self.settle();
            if holds(self) {
                return true;
            }
            let phones = self.phones.lines.iter().flat_map(|line| {
                line.agent.wake_at().into_iter().chain(line.subscription.refresh_at)
            });
            let planned = self.agenda.keys().next().map(|(at, _)| *at);
            let next = phones.chain(planned).fold(self.sites.wake_at(), Duration::min);
            if self.is_stuck() || (self.now >= until && next > until) {
                return false;
            }
            self.wake(next.clamp(self.now, until));
        }
    }

    fn wake(&mut self, at: Duration) {
        if at > self.now {
            self.arrived.clear();
            self.steps_at_once = 0;
        }
        self.now = at;
        let limit = replica::Pace::default().disregarded_max;
        let overruled = self.held_back.iter().filter(|(_, since)| at > **since + limit);
        self.overruled.extend(overruled.map(|(key, _)| *key));
        self.sites.wake(at);
        for line in &mut self.phones.lines {
            line.agent.wake(at);
            line.refresh(at);
        }
    }

    /// Does all that happens at this instant.
    pub(crate) fn settle(&mut self) {
        while !self.is_stuck() {
            let seen = self.sites.poll();
            while let Ok(taken) = self.notes.try_recv() {
                self.note_step(taken);
            }
            match seen {
                Some(Seen::Output(output)) => self.on_output(*output),
                Some(Seen::Put(key, flags)) => self.on_put(key, flags),
                Some(Seen::Died(death)) => self.on_death(death),
                None if self.hear_phones() || self.arrive() => {}
                None => break,
            }
        }
        for line in &mut self.phones.lines {
            line.is_cut_off = line.seat().is_some_and(|at| self.relay.seats[at].has_ended());
        }
    }

    /// Takes what the phones send, and says whether there was anything.
    fn hear_phones(&mut self) -> bool {
        let mut has_heard = false;
        for number in 0..self.phones.lines.len() {
            for (to, bytes) in self.phones.lines[number].agent.take_outputs() {
                has_heard = true;
                let line = &self.phones.lines[number];
                let (from, what) = (line.phone.clone(), headline(&bytes));
                if line.passes_edge(to, &bytes) {
                    let source = line.agent.local.into();
                    let input = Input::Datagram { source, bytes, offered_by: None };
                    self.plan(self.now, Arrival { from, what: Some(what), input });
                } else {
                    self.ladder.note(self.now, &from, format!("-> {what}, past Rehome"));
                    self.transmit(to, &bytes);
                }
            }
        }
        has_heard
    }

    /// Gives the engine the next input that is due, and says whether there was one.
    fn arrive(&mut self) -> bool {
        let due = self.agenda.first_entry().filter(|entry| entry.key().0 <= self.now);
        let Some(arrival) = due.map(|entry| entry.remove()) else { return false };
        if let Some(what) = &arrival.what {
            self.ladder.note(self.now, &arrival.from, format!("-> {what}"));
        }
        self.sites.give(arrival.input.clone());
        self.arrived.push(arrival);
        true
    }

    fn on_death(&mut self, death: Death) {
        self.ladder.note(self.now, "***", death.to_string());
        self.held_back.clear();
        match death.victim {
            // It goes before everything that was sent after it.
            Victim::Engine => self.agenda.extend(self.arrived.pop().map(|it| ((self.now, 0), it))),
            Victim::Site => {
                self.hear_phones();
                let later = self.agenda.split_off(&(self.now + TAKE_OVER, 0));
                let on_their_way = std::mem::replace(&mut self.agenda, later).into_values();
                for arrival in std::mem::take(&mut self.arrived).into_iter().chain(on_their_way) {
                    self.plan(self.now + TAKE_OVER, arrival);
                }
            }
        }
    }

    fn on_put(&mut self, key: CallKey, flags: PutFlags) {
        if flags.veto == Some(Veto::Application) && !flags.ended {
            self.held_back.entry(key).or_insert(self.now);
        } else if flags.boundary || flags.ended {
            self.held_back.remove(&key);
        }
    }

    fn on_output(&mut self, output: Output) {
        match output {
            Output::Transmit { to, bytes, .. } => self.transmit(to.addr, &bytes),
            Output::LookUp { query, .. } => {
                let input =
                    Input::Found { servers: vec![query.at(NAMED)], query, is_partial: false };
                self.plan(self.now, Arrival { from: "DNS".into(), what: None, input });
            }
            Output::Cdr { account, .. } => {
                let id = |it: &call::Cdr| (it.key, it.salt, it.leg);
                if self.accounts.iter().all(|known| id(known) != id(&account)) {
                    self.accounts.push(*account);
                }
            }
            Output::Ask(question) => match &question.whom {
                Whom::Server { .. } => self.ask_server(&question),
                Whom::Service { service, .. } if service == media::SERVICE => {
                    self.ask_relay(&question)
                }
                Whom::Service { service, name, .. } => self.ask_service(service, name, &question),
            },
            Output::Heard { heard: Heard::NotNow, .. } => {}
            Output::Heard { ticket, heard } => {
                self.heard[ticket as usize].get_or_insert(heard);
            }
            Output::Notice(notice)
                if !matches!(
                    notice.kind,
                    NoticeKind::Began
                        | NoticeKind::LeftOver
                        | NoticeKind::OutsideCall
                        | NoticeKind::Emergency
                ) =>
            {
                self.ladder.note(self.now, &notice.application, format!("!! {}", notice.text));
                self.notices.push(*notice);
            }
            _ => {}
        }
    }

    fn transmit(&mut self, to: SocketAddr, bytes: &Bytes) {
        let Some(line) = self.phones.deliver(self.now, to, bytes) else { return };
        line.record = line.record.or(self.sites.last_put);
        self.ladder.note(self.now, &line.phone, format!("<- {}", headline(bytes)));
    }

    pub(crate) fn ask_relay(&mut self, question: &Question) {
        let Some(reply) = self.relay.ask(self.now, question) else { return };
        let reply = reply.map(|done| serde_json::json!(done).to_string().into());
        let input = replied(question, reply);
        self.plan(self.now, Arrival { from: "relay".into(), what: None, input });
    }

    /// The seat of a phone that is in a call, and sends its sound to a relay that lives.
    pub(crate) fn seat(&self, phone: &str) -> Option<(usize, &Seat)> {
        let line = &self.phones.lines[self.phones.find(phone, &[Standing::Up])?];
        line.seat().filter(|_| !line.is_cut_off).map(|at| (at, &self.relay.seats[at]))
    }

    /// Where a phone stands and what it hears, in words.
    pub(crate) fn describe(&self, phone: &str) -> String {
        match self.seat(phone).map(|(_, seat)| (seat.playing(self.now), &seat.room)) {
            Some((Some(sound), _)) => printable(&format!("{phone} hears {sound}")),
            Some((_, Some(room))) => printable(&format!("{phone} is in the room {room}")),
            _ => self.phones.describe(phone),
        }
    }

    fn ask_service(&mut self, service: &str, name: &str, question: &Question) {
        self.ladder.note(self.now, service, format!("<- {name}"));
        for (at, reply) in self.services.ask(self.now, question) {
            let reply = reply.map(|json| json.to_string());
            let what = Some(reply.clone().unwrap_or_else(|why| why));
            let input = replied(question, reply.map(Bytes::from));
            self.plan(at, Arrival { from: service.into(), what, input });
        }
    }

    fn ask_server(&mut self, question: &Question) {
        let from = question.application.clone();
        let subject = self.cast.subjects.iter().find(|it| it.deployed.name == from);
        let Some(Subject { code: Code::Server(server), .. }) = subject else { return };
        if self.server_kills_left > 0 && !self.steps.is_empty() && server.restart() {
            self.server_kills_left -= 1;
            self.server_kills += 1;
            self.ladder.note(self.now, "***", "the server was killed and started again".into());
        }
        let step = serde_json::from_slice(&question.body).expect("the container asks with a step");
        let answer = server.post(&question.id.to_string(), &question.call, &question.body);
        self.note_step(Taken { made: Made::by_server(&step, &answer), step });
        // Silence is noted as a failure of the step. To ask again would only cost real time.
        let input = replied(question, answer.map(Bytes::from));
        self.plan(self.now, Arrival { from, what: None, input });
    }

    fn note_step(&mut self, taken: Taken) {
        let what = format!("   {} => {}", brief(&taken.step.event), taken.made);
        self.ladder.note(self.now, &taken.step.application, what);
        self.steps.push(taken);
        self.steps_at_once += 1;
    }
}

fn replied(question: &Question, result: Result<Bytes, String>) -> Input {
    Input::Replied {
        key: question.key,
        replied: Replied { id: question.id, result, affinity: None },
    }
}
