//! How an engine probes the relays of the hosts, and carries orders to them. [`host::relays`] makes
//! the decisions. The way to another host's relay is a tunnel between the two services.

use std::time::Duration;

use call::media::order::{Done, Order, Reception};
use call::{Question, Replied};
use host::Host;
use host::relays::{self, Errand, Found, Outcome, Patience, Relays};

use super::net::Net;
use super::plan::{HOSTS, Part, Unit};
use crate::mixed::relays::Farm;

/// A service closes the ports of a tunnel that has been silent for so long.
const TUNNEL_SILENCE_MAX: Duration = Duration::from_secs(2);

/// The probes of one relay.
#[derive(Clone, Copy)]
struct Watch {
    /// The life of the relay that has answered last.
    life: Option<usize>,
    /// When the last answer has come, or will come.
    answered_at: Duration,
    /// For how long the engine has waited for an answer. Its own pauses do not count.
    waited: Duration,
}

/// What one life of an engine has to do with the relays. Each has the number of its host.
pub(super) struct Desk {
    engine: Unit,
    health: Relays,
    dead_after: Duration,
    watches: [Watch; 2],
    /// Orders whose relay has not replied.
    errands: Vec<(Box<Question>, Order, Errand)>,
}

impl Desk {
    pub(super) fn new(net: &Net, engine: Unit) -> Self {
        let config = net.plan.config(engine);
        let media = config.media.as_ref().expect("the expansion names the relays");
        let known = media.relays.iter().map(|it| relays::Relay {
            name: it.name.clone(),
            control: it.control,
            site: it.site,
        });
        Self {
            engine,
            health: Relays::new(net.clock(engine), config.site.id, known.collect()),
            dead_after: Duration::from_millis(media.dead_after_ms.into()),
            watches: [Watch { life: None, answered_at: net.now, waited: Duration::ZERO }; 2],
            errands: Vec::new(),
        }
    }

    pub(super) fn ask(&mut self, net: &mut Net, farm: &mut Farm, question: Box<Question>) {
        if self.errands.iter().all(|(waiting, ..)| waiting.id != question.id) {
            let order = serde_json::from_slice(&question.body).expect("a call sends an order");
            let errand = self.health.errand(&order);
            self.carry(net, farm, question, order, errand);
        }
    }

    /// Probes each relay. It is called each [`relays::PAUSE`] while the engine runs.
    pub(super) fn probe(&mut self, net: &mut Net, farm: &mut Farm, host: &mut Host) {
        let now = net.clock(self.engine);
        host.note_relays(self.health.is_stranded());
        if let Some(advice) = host.relay_advice(now) {
            let stances =
                advice.hosts.iter().map(|it| (it.edge_use, it.relay_choice, it.relay_proof));
            net.note(format_args!("{} is advised {:?}", self.engine, stances.collect::<Vec<_>>()));
            for label in self.health.advise(now, &advice) {
                self.tell(net, Duration::ZERO, engine::Input::Nudge(label));
            }
        }
        for (relay, name) in HOSTS[..self.watches.len()].iter().enumerate() {
            let found = self.look_at(net, farm, relay);
            if let Some(label) = self.health.note(now, relay, found) {
                net.note(format_args!("{} finds relay {name} {found:?}", self.engine));
                self.tell(net, Duration::ZERO, engine::Input::Nudge(label));
            }
        }
        for (question, order, errand) in std::mem::take(&mut self.errands) {
            self.carry(net, farm, question, order, errand);
        }
    }

    fn look_at(&mut self, net: &mut Net, farm: &Farm, relay: usize) -> Found {
        let here = self.engine.host;
        if self.reaches(net, relay) && self.watches[relay].answered_at <= net.now {
            let life = farm.life(net.now, relay);
            let is_same = self.watches[relay].life.is_none_or(|known| known == life);
            let answered_at = net.now + self.round_trip(net, relay);
            self.watches[relay] = Watch { life: Some(life), answered_at, waited: Duration::ZERO };
            return if is_same { Found::Alive } else { Found::Restarted };
        }
        let watch = &mut self.watches[relay];
        watch.waited += relays::PAUSE;
        let is_closed = if relay == here {
            !net.exists(Part::Relay.at(relay))
        } else {
            watch.waited >= TUNNEL_SILENCE_MAX && net.runs(Part::Service.at(here))
        };
        if is_closed {
            Found::Closed
        } else if watch.waited >= self.dead_after {
            Found::Silent
        } else {
            Found::Nothing
        }
    }

    fn reaches(&self, net: &Net, relay: usize) -> bool {
        let here = self.engine.host;
        let has_tunnel = net.damage.are_linked(here, relay)
            && net.runs(Part::Service.at(here))
            && net.runs(Part::Service.at(relay));
        net.runs(Part::Relay.at(relay)) && (here == relay || has_tunnel)
    }

    fn round_trip(&self, net: &mut Net, relay: usize) -> Duration {
        net.stream_delay(self.engine.host, relay) + net.stream_delay(relay, self.engine.host)
    }

    fn carry(
        &mut self,
        net: &mut Net,
        farm: &mut Farm,
        question: Box<Question>,
        order: Order,
        mut errand: Errand,
    ) {
        let now = net.clock(self.engine);
        let mut takes = Duration::ZERO;
        let done = loop {
            let Some(relay) = errand.relay() else { break None };
            let done = match self.health.patience(relay, &order.task) {
                Patience::WhileItLives if self.health.gives_up(now, relay, &order) => None,
                _ if self.reaches(net, relay) => {
                    takes += self.round_trip(net, relay);
                    farm.carry_out(net.now, relay, &order)
                }
                Patience::Brief => None,
                Patience::Whole | Patience::WhileItLives => {
                    return self.errands.push((question, order, errand));
                }
            };
            let outcome = if done.is_some() { Outcome::Done } else { Outcome::Gone };
            if !self.health.judge(now, &mut errand, outcome).goes_on {
                let has_line = net.damage.is_open(Part::Line.at(relay));
                let received = if has_line { Reception::Heard } else { Reception::Nothing };
                let reception = order.sound_check.is_some().then_some([received; 2]);
                break done.map(|done| Done { relay: HOSTS[relay].into(), reception, ..done });
            }
        };
        let done = done.unwrap_or_else(|| relays::gone(&order));
        let task = serde_json::to_string(&order.task).unwrap_or_default();
        net.note(format_args!(
            "{} orders {task:.9} of {} at {}; gone: {}",
            self.engine, order.session, done.relay, done.is_gone
        ));
        let result = Ok(serde_json::to_vec(&done).expect("a reply is JSON").into());
        let replied = Replied { id: question.id, result, affinity: None };
        self.tell(net, takes, engine::Input::Replied { key: question.key, replied });
    }

    fn tell(&self, net: &mut Net, after: Duration, input: engine::Input) {
        net.give_site(after, self.engine, host::Input::Engine(input));
    }
}
