//! The phones and services of a scenario: the actors of the workloads, with nothing left to a draw.

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use crate::mixed::actor::{Actor, Cast, Seat};
use crate::mixed::faults::OPENING;
use crate::mixed::household::{CHECK_TAKES, Household, Step};
use crate::mixed::layout::{DOMAIN, EDGE};
use crate::mixed::line::{Line, Manner};
use crate::mixed::relays::{Death, Farm};
use crate::mixed::talk::{Course, Talk};
use crate::mixed::{charging, sound, trunk, users, watchers};

pub(super) enum Party {
    Call(Call),
    /// A box watches a resource, and a program PUTs its versions, the first one at site 1.
    Watcher {
        subscribes_at: f64,
        puts_at: Vec<f64>,
    },
    /// A carrier expects a trunk to stay registered.
    Carrier {
        until: f64,
    },
    /// A phone registers, and checks each list of its contacts.
    Phone(&'static [(u64, Step)]),
}

impl Party {
    pub(super) fn join(self, cast: &mut Cast<'_>) {
        let mut seat = Seat { number: cast.actors.len(), side: 0 };
        let actor = match self {
            Self::Call(call) => {
                seat.side = usize::from(call.is_at_balancer_2);
                call.actor(cast, seat)
            }
            Self::Watcher { subscribes_at, puts_at } => {
                let puts = puts_at.into_iter().rev().map(seconds).collect();
                watchers::watcher(cast, seat, seconds(subscribes_at), puts)
            }
            Self::Carrier { until } => trunk::registrar(cast, seat, seconds(until)),
            Self::Phone(plan) => {
                let mut steps = Vec::new();
                for &(second, step) in plan {
                    let at = Duration::from_secs(second);
                    steps.extend([(at, step), (at + CHECK_TAKES, Step::Judge)]);
                }
                Box::new(Household::new(cast, seat, &steps))
            }
        };
        cast.actors.push((actor, seat.side));
    }
}

impl From<Call> for Party {
    fn from(call: Call) -> Self {
        Self::Call(call)
    }
}

/// A call from phone 0 to phone 1. The callee is the one who holds and hangs up.
pub(super) struct Call {
    pub(super) during: Range<f64>,
    pub(super) kind: Kind,
    pub(super) rings_for: f64,
    pub(super) holds_at: &'static [f64],
    /// The caller refreshes its session of 90 s, or else leaves that to Rehome.
    pub(super) refreshes: bool,
    pub(super) is_at_balancer_2: bool,
}

pub(super) enum Kind {
    BetweenPeers,
    /// An application asks a service for credit before the callee rings.
    Charged,
    Relayed {
        relay_dies_at: f64,
    },
    /// The callee is a registered user, whose ring time is 4 s.
    ToUser,
    /// Phone 2 rings for those 4 s, and only then is the callee's leg made.
    Forwarded,
}

pub(super) fn call(during: Range<f64>) -> Call {
    let kind = Kind::BetweenPeers;
    Call { during, kind, rings_for: 0.5, holds_at: &[], refreshes: true, is_at_balancer_2: false }
}

impl Call {
    fn actor(self, cast: &mut Cast<'_>, seat: Seat) -> Box<dyn Actor> {
        let user = |name: &str| format!("sip:{name}{}@{DOMAIN}", seat.number);
        match self.kind {
            Kind::BetweenPeers => Box::new(self.between_peers(cast, seat, "peer")),
            Kind::Charged => {
                charging::deploy(cast);
                Box::new(charging::charged(self.between_peers(cast, seat, charging::PREFIX)))
            }
            Kind::Relayed { relay_dies_at } => {
                let farm = Rc::new(RefCell::new(Farm::default()));
                let during = seconds(relay_dies_at)..seconds(self.during.end);
                farm.borrow_mut().deaths.push(Death { relay: 1, during, is_closed: true });
                cast.setup.relays = Some(farm.clone());
                Box::new(sound::relayed(self.between_peers(cast, seat, sound::PREFIX), farm))
            }
            Kind::ToUser => {
                let talk = self.talk(seat, user("caller"), user("callee"));
                users::registered(cast, seat, talk, OPENING)
            }
            Kind::Forwarded => {
                let mut talk = self.talk(seat, user("caller"), user("absent"));
                let absent = format!("absent{}", seat.number);
                let manner = Manner { rings_for: None, ..talk.lines[1].manner };
                talk.lines.push(Line::new(&absent, seat.phone(2), manner));
                cast.setup.users.insert(absent, vec![user("callee")]);
                users::registered(cast, seat, talk, OPENING)
            }
        }
    }

    fn between_peers(&self, cast: &mut Cast<'_>, seat: Seat, prefix: &str) -> Talk {
        let number = format!("{prefix}-{}-", seat.number);
        cast.setup.peers.push(seat.phone(0).ip());
        cast.setup.routes.push((number.clone(), seat.phone(1)));
        self.talk(seat, format!("sip:caller@{}", seat.phone(0)), format!("sip:{number}@{EDGE}"))
    }

    fn talk(&self, seat: Seat, from: String, to: String) -> Talk {
        let line = |name: &str, phone, interval_s| {
            let rings_for = Some(seconds(self.rings_for));
            let refreshes = self.refreshes;
            let manner = Manner { interval_s, refreshes, rings_for, is_reliable: false };
            Line::new(&format!("{name}{}", seat.number), seat.phone(phone), manner)
        };
        let lines = [line("caller", 0, Some(90)), line("callee", 1, None)];
        let begins_at = seconds(self.during.start);
        let ends_at = seconds(self.during.end);
        let holds = self.holds_at.iter().map(|at| (seconds(*at), 1)).collect();
        Talk::between(lines, seat, from, to, Course { begins_at, ends_at, holds, hangs_up: 1 })
    }
}

fn seconds(seconds: f64) -> Duration {
    Duration::from_secs_f64(seconds)
}
