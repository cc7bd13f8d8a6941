//! What real phones see of the outage of a host: in a call, while ringing, and when called anew.

use std::thread;
use std::time::{Duration, Instant};

use admin_api::StatusReply;
use serde_json::Value;

use super::machine::{Fault, Machine};
use super::upkeep::{ask, read};
use super::world::World;
use crate::harness::{let_pass, wait_for};
use crate::office::hear_each_other;
use crate::phone::{Call, Event, Kind, Outcome, Phone};

/// Long enough for every failover, so that sound which breaks off late is seen.
const OUTAGE_MIN: Duration = Duration::from_secs(8);
const GIVEN_UP_AFTER: Duration = Duration::from_secs(150);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Moment {
    Talking,
    Ringing,
    /// The carrier begins a call at the moment of the fault, and again if that fails.
    Incoming,
}

pub(super) struct Pair {
    pub(super) moment: Moment,
    pub(super) transport: &'static str,
    pub(super) caller: Phone,
    pub(super) callee: Phone,
    dials: String,
    calls: [Call; 2],
}

impl Pair {
    /// The callee has the transport. A caller of the office has UDP.
    pub(super) fn new(world: &World<'_>, moment: Moment, transport: &'static str) -> Self {
        let udp = (Kind::Baresip, "udp");
        let kind = if transport == "udp" { udp } else { (Kind::Linphone, transport) };
        let phone = |kind, side: &str| {
            let user = format!("{moment:?}-{transport}-{side}").to_lowercase();
            world.phone(kind, &user, &world.add_user(0, &user))
        };
        let (caller, callee, number) = match (moment, transport) {
            (Moment::Incoming, "udp") => (
                world.outsider(),
                world.phone(kind, "alice", "change-me-alice"),
                Some("+4930123456"),
            ),
            (Moment::Incoming, _) => {
                (world.outsider(), world.phone(kind, "bob", "change-me-bob"), Some("+4930123457"))
            }
            _ => (phone(udp, "caller"), phone(kind, "callee"), None),
        };
        let dials = number.unwrap_or(&callee.user).into();
        let mut pair = Self { moment, transport, caller, callee, dials, calls: [0; 2] };
        pair.wait_ready();
        pair
    }

    fn wait_ready(&mut self) {
        let event = if self.moment == Moment::Incoming { Event::Ready } else { Event::Registered };
        self.caller
            .shows(event)
            .and_then(|_| self.callee.shows(Event::Registered))
            .expect("they log in");
    }

    fn ring(&mut self) -> Outcome {
        self.calls[0] = self.caller.call(&self.dials)?;
        self.calls[1] = self.callee.new_call(Event::Incoming)?;
        Ok(())
    }

    fn answer(&mut self) -> Outcome {
        self.callee.tell("answer", self.calls[1])?;
        self.caller.wait(Event::Talking, self.calls[0])?;
        hear_each_other(&self.caller, &self.callee).map(drop)
    }

    pub(super) fn talk(&mut self) -> Outcome {
        self.ring().and_then(|()| self.answer())
    }

    pub(super) fn hang_up(&mut self) -> Outcome {
        hear_each_other(&self.caller, &self.callee)?;
        self.caller.tell("hang up", self.calls[0])?;
        self.callee.wait(Event::Ended, self.calls[1])
    }

    fn prepare(&mut self) -> Outcome {
        match self.moment {
            Moment::Talking => self.talk(),
            Moment::Ringing => {
                self.ring().and_then(|()| self.caller.wait(Event::Ringing, self.calls[0]))
            }
            Moment::Incoming => Ok(()),
        }
    }

    /// The longest silence from now on, or the time until the phone rings.
    fn live_through(&mut self) -> Outcome<Duration> {
        let began = Instant::now();
        self.caller.ear.forget();
        self.callee.ear.forget();
        match self.moment {
            Moment::Talking => {}
            Moment::Ringing => self.callee.tell("answer", self.calls[1])?,
            Moment::Incoming => {
                while let Err(why) = self.ring() {
                    self.caller.restart();
                    self.caller.wait_ready()?;
                    if began.elapsed() > GIVEN_UP_AFTER {
                        return Err(why);
                    }
                }
                let rang_after = began.elapsed();
                return self.answer().map(|()| rang_after);
            }
        }
        let_pass(OUTAGE_MIN);
        while began.elapsed() < super::SOON {
            let heard =
                [self.caller.ear.heard(self.callee.tone), self.callee.ear.heard(self.caller.tone)];
            let ages = heard.map(|it| it.last_at.and_then(|at| at.elapsed().ok()));
            if ages.iter().all(|age| age.is_some_and(|age| age.as_millis() < 200)) {
                return Ok(heard[0].longest_gap.max(heard[1].longest_gap));
            }
            let_pass(Duration::from_millis(100));
        }
        Err("no sound came back".into())
    }
}

/// A site stops waiting for a slow backup site, so a call that rings may not have crossed yet.
fn wait_protected(host: &Machine) {
    let token = read(host, "admin.token");
    wait_for("the protection of calls", super::SOON, || {
        let reply = ask(host, &token, ("GET", "/v1/status"), &Value::Null).ok()?;
        let status: StatusReply = serde_json::from_value(reply).expect("it is a status");
        status.protection.filter(|it| it.unprotected().is_none())
    });
}

/// Has a host fail and return, with `meanwhile` before its return and `until_back` after it.
/// Returns for each pair its figure, or how its call was lost.
pub(super) fn play(
    world: &mut World<'_>,
    pairs: &mut [Pair],
    (host, fault): (usize, Fault),
    meanwhile: impl FnOnce(&World<'_>),
    until_back: impl FnOnce(&World<'_>),
) -> Vec<Outcome<Duration>> {
    pairs.iter_mut().for_each(|pair| pair.prepare().expect("calls work before the fault"));
    wait_protected(&world.hosts[0]);
    world.hosts[host].suffer(fault);
    let figures: Vec<_> = thread::scope(|scope| {
        let all: Vec<_> = pairs.iter_mut().map(|it| scope.spawn(|| it.live_through())).collect();
        all.into_iter().map(|thread| thread.join().expect("it does not panic")).collect()
    });
    meanwhile(world);
    world.hosts[host].recover(fault);
    until_back(world);
    let ended = pairs.iter_mut().zip(figures).map(|(pair, figure)| {
        let outcome = figure.and_then(|time| {
            pair.hang_up()
                .map(|()| time)
                .map_err(|why| format!("{time:.1?}, but at its end: {why}"))
        });
        let (name, Pair { moment, transport, .. }) = (world.hosts[host].name, &pair);
        let said = outcome.as_ref().map_or_else(Clone::clone, |time| format!("{time:.1?}"));
        world.stage.say(&format!("{name} {fault:?}, {transport} {moment:?}: {said:.200}"));
        if outcome.is_err() {
            pair.caller.restart();
            pair.callee.restart();
            pair.wait_ready();
        }
        outcome
    });
    ended.collect()
}
