//! How an engine probes the relays of the hosts, and carries orders to them. [`host::relays`] makes
//! the decisions. The way to another host's relay is a tunnel to the service there.

use std::time::Duration;

use call::media::order::{Done, Order, Reception, Task};
use call::{Question, Replied};
use host::Host;
use host::relays::{self, Errand, Found, Outcome, Patience, Relays, Usage};

use super::damage::{ALL_LOST, Direction};
use super::detour::KEY;
use super::net::Net;
use super::parties::Far;
use super::plan::{HOSTS, Part, Unit};
use crate::mixed::relays::Farm;

/// An engine closes the ports of a tunnel that has been silent for so long.
const TUNNEL_SILENCE_MAX: Duration = Duration::from_secs(2);
/// Each relay has many more ports than the calls of a run need.
const PORTS: u64 = 10_000;

/// The probes of one relay.
#[derive(Clone, Copy)]
struct Watch {
    /// The host of the relay.
    host: usize,
    /// The relay's `max-sessions`.
    calls_max: Option<u64>,
    /// When its statistics are read next.
    count_at: Duration,
    /// The life of the relay that has answered last.
    life: Option<usize>,
    /// When the last answer has come, or will come.
    answered_at: Duration,
    /// For how long the engine has waited for an answer. Its own pauses do not count.
    waited: Duration,
}

/// What one life of an engine has to do with the relays.
pub(super) struct Desk {
    engine: Unit,
    health: Relays,
    dead_after: Duration,
    watches: Vec<Watch>,
    /// Orders whose relay has not replied.
    errands: Vec<(Box<Question>, Order, Errand)>,
}

impl Desk {
    pub(super) fn new(net: &Net, engine: Unit) -> Self {
        let config = net.plan.config(engine);
        let media = config.media.as_ref().expect("the expansion names the relays");
        let known = node_config::cores::relays(config);
        let watch = |relay: &relays::Relay| Watch {
            host: HOSTS.iter().position(|name| *name == relay.name).expect("a host runs it"),
            calls_max: relay.host.and_then(|host| host.calls_max),
            count_at: net.now + relays::COUNT_EVERY,
            life: None,
            answered_at: net.now,
            waited: Duration::ZERO,
        };
        let watches = known.iter().map(watch).collect();
        Self {
            engine,
            health: Relays::new(net.clock(engine), config.site.id, known),
            dead_after: Duration::from_millis(media.dead_after_ms.into()),
            watches,
            errands: Vec::new(),
        }
    }

    pub(super) fn ask(&mut self, net: &mut Net, farm: &mut Farm, question: Box<Question>) {
        if self.errands.iter().all(|(waiting, ..)| waiting.id != question.id) {
            let order = serde_json::from_slice(&question.body).expect("a call sends an order");
            self.health.note_order(net.clock(self.engine), &order);
            let errand = self.health.errand(&order);
            self.carry(net, farm, question, order, errand);
        }
    }

    /// Probes each relay. It is called each [`relays::PAUSE`] while the engine runs.
    pub(super) fn probe(&mut self, net: &mut Net, farm: &mut Farm, host: &mut Host) {
        let now = net.clock(self.engine);
        host.note_relays(self.health.is_stranded());
        let mut nudged = Vec::new();
        if let Some(advice) = host.relay_advice(now) {
            let stances = advice
                .hosts
                .iter()
                .map(|it| (it.edge_use, it.relay_choice, it.relay_proof, &it.cut_trunks));
            net.note(format_args!("{} is advised {:?}", self.engine, stances.collect::<Vec<_>>()));
            for relay in &advice.further {
                net.note(format_args!("{} is advised {relay:?}", self.engine));
            }
            nudged = self.health.advise(now, &advice);
        }
        for relay in 0..self.watches.len() {
            let name = HOSTS[self.watches[relay].host];
            self.count(net, farm, relay);
            let found = self.look_at(net, farm, relay);
            if let Some(label) = self.health.note(now, relay, found) {
                net.note(format_args!("{} finds relay {name} {found:?}", self.engine));
                nudged.push(label);
            }
        }
        let lost = self.health.changed_losses(now).map(engine::Input::RelaysLost);
        for input in lost.into_iter().chain(nudged.into_iter().map(engine::Input::Nudge)) {
            self.tell(net, Duration::ZERO, input);
        }
        for (question, order, errand) in std::mem::take(&mut self.errands) {
            self.carry(net, farm, question, order, errand);
        }
    }

    fn count(&mut self, net: &Net, farm: &Farm, relay: usize) {
        let Watch { host, count_at, .. } = self.watches[relay];
        if count_at <= net.now && self.reaches(net, host) {
            self.watches[relay].count_at = net.now + relays::COUNT_EVERY;
            let calls = farm.sessions_at(net.now, host);
            self.health.note_usage(relay, Usage { calls, ports: PORTS, ..Usage::default() });
        }
    }

    fn look_at(&mut self, net: &mut Net, farm: &Farm, relay: usize) -> Found {
        let here = self.engine.host;
        let there = self.watches[relay].host;
        if self.reaches(net, there) && self.watches[relay].answered_at <= net.now {
            let life = farm.life(net.now, there);
            let is_same = self.watches[relay].life.is_none_or(|known| known == life);
            let answered_at = net.now + self.round_trip(net, there);
            self.watches[relay] = Watch {
                life: Some(life),
                answered_at,
                waited: Duration::ZERO,
                ..self.watches[relay]
            };
            return if is_same { Found::Alive } else { Found::Restarted };
        }
        let watch = &mut self.watches[relay];
        watch.waited += relays::PAUSE;
        let is_closed = if there == here {
            !net.exists(Part::Relay.at(there))
        } else {
            watch.waited >= TUNNEL_SILENCE_MAX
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
        let has_tunnel = net.damage.are_linked(here, relay) && net.runs(Part::Service.at(relay));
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
            let Watch { host: there, calls_max, .. } = self.watches[relay];
            let is_full = order.relay.is_empty()
                && calls_max.is_some_and(|max| farm.sessions_at(net.now, there) >= max);
            if is_full && self.reaches(net, there) {
                net.report.count("sessions that a full relay passed on");
                takes += self.round_trip(net, there);
                self.health.judge(now, &mut errand, Outcome::Full);
                continue;
            }
            let mut done = match self.health.patience(relay, &order.task) {
                Patience::WhileItLives if self.health.gives_up(now, relay, &order) => None,
                _ if self.reaches(net, there) => {
                    takes += self.round_trip(net, there);
                    farm.carry_out(net.now, there, &order)
                }
                Patience::Brief => None,
                Patience::Whole | Patience::WhileItLives => {
                    return self.errands.push((question, order, errand));
                }
            };
            if let Some(done) = &mut done
                && matches!(order.task, Task::Digits { .. })
            {
                let Some(cursor) = new_key(net, farm, there, &order) else {
                    return self.errands.push((question, order, errand));
                };
                done.digits = KEY.into();
                done.cursor = cursor;
            }
            let outcome = if done.is_some() { Outcome::Done } else { Outcome::Gone };
            if !self.health.judge(now, &mut errand, outcome).goes_on {
                let reception = order.sound_check.map(|_| reception(net, farm, there, &order));
                break done.map(|done| Done { relay: HOSTS[there].into(), reception, ..done });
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

/// What a relay receives of the two parties of a session.
fn reception(net: &Net, farm: &Farm, relay: usize, order: &Order) -> [Reception; 2] {
    let Some(sides) = farm.sides.get(&farm.seat(net.now, relay, &order.session)) else {
        return [Reception::Nothing; 2];
    };
    sides.each_ref().map(|side| {
        let party = side.from.and_then(Far::party_at).unwrap_or(Far::Host(relay));
        let loss = net.damage.lasting_loss(Part::Line.at(relay), party, Direction::In);
        if loss == ALL_LOST { Reception::Nothing } else { Reception::Heard }
    })
}

/// The cursor of the key that an order asks for, once the relay has heard one.
fn new_key(net: &Net, farm: &Farm, relay: usize, order: &Order) -> Option<u64> {
    let Task::Digits { after, .. } = order.task else { return None };
    let heard_at = farm.keys.get(&farm.seat(net.now, relay, &order.session))?;
    let cursor = heard_at.as_millis() as u64;
    (cursor > after).then_some(cursor)
}
