//! One caller of a queue: waits, reports to the line, and rings the agents that the line names.

use std::time::Duration;

use interface::identity::Through;
use interface::{Begin, CALLER, CALLS, Event, Refused, Verb, Waypoint, json};
use office::destination::Destination;
use office::switch::LOGIN;
use serde::{Deserialize, Serialize};

use super::{ASK_WITHIN, Call, Offer, Queue, Queues, Report, Roster};
use crate::team::{self};
use crate::waiting::{self, MUSIC, now_ms};

/// It also sets how soon an agent who has logged in rings for a caller who waits already.
const REPORT_EVERY: Duration = Duration::from_secs(10);
/// Agents who fail within this time share a report.
const GATHER_FOR: Duration = Duration::from_millis(20);
/// A caller is told so often that all agents are busy.
const ANNOUNCE_EVERY: Duration = Duration::from_secs(60);
const AGENT: &str = "agent:";

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Caller {
    number: String,
    domain: String,
    since_ms: u64,
    sequence: u32,
    wrap_up_s: u16,
    agent: Option<String>,
    has_left: bool,
    /// The call that rang for an agent was picked up, and its answer is about to come.
    is_picked_up: bool,
    /// How often a sound has failed.
    silences: u8,
    /// When the line has made the last offer that named agents.
    offer_ms: Option<u64>,
}

pub(super) fn begin(call: &mut Call, all: &Queues, queue: &Queue) -> Result<(), Refused> {
    let mut caller = Caller {
        number: queue.number.clone(),
        domain: all.domain.clone(),
        since_ms: now_ms(call),
        wrap_up_s: queue.wrap_up_s,
        ..Caller::default()
    };
    waiting::note(call, Waypoint::new("queue", &queue.number));
    let result = caller.enter(call, all, queue);
    call.state().caller = Some(caller);
    result
}

fn play_music(call: &mut Call, all: &Queues, queue: Option<&Queue>) -> Result<(), Refused> {
    let own = queue.and_then(|it| it.music.as_ref());
    waiting::play_music(call, own.or(all.music.as_ref()))
}

/// Agents go on ringing meanwhile, and one who answers cuts it off.
fn say(call: &mut Call, all: &Queues, word: &str) -> Result<(), Refused> {
    let Some(language) = &all.language else { return Ok(()) };
    call.play(CALLER, &format!("word:{language}/{word}"))
}

fn leg_of(agent: &str) -> String {
    format!("{AGENT}{agent}")
}

/// The agents who rang when this callback began.
fn ringing(call: &Call, queue: &Queue) -> Vec<String> {
    queue.agents.iter().filter(|agent| call.leg(&leg_of(agent)).is_some()).cloned().collect()
}

impl Caller {
    fn enter(&mut self, call: &mut Call, all: &Queues, queue: &Queue) -> Result<(), Refused> {
        if self.is_deserted(all) {
            return self.give_up(call, all, "no_agents");
        }
        // The line knows a caller only after the welcome, so that no agent cuts it off.
        if let Some(welcome) = &queue.welcome {
            call.play(CALLER, welcome)?;
        } else {
            self.report(call, all)?;
            say(call, all, "hold")?;
        }
        if all.language.is_some() {
            call.timer("busy", ANNOUNCE_EVERY)?;
        }
        play_music(call, all, Some(queue))?;
        call.timer("wait", Duration::from_secs(queue.wait_s.into()))
    }

    pub(super) fn on_event(
        &mut self,
        call: &mut Call,
        all: &Queues,
        event: Event,
    ) -> Result<(), Refused> {
        let waits = self.agent.is_none() && call.leg(CALLER).is_some();
        match event {
            _ if self.has_left => Ok(()),
            Event::Ended(CALLER, _) => self.leave(call, "abandoned"),
            Event::Replaced(CALLER, _) if waits => {
                match self.queue(all).and_then(|it| it.welcome.as_ref()) {
                    // A welcome that is under way begins anew by itself.
                    Some(welcome) if self.sequence > 0 => call.play(CALLER, welcome),
                    _ => Ok(()),
                }
            }
            Event::Replaced(CALLER, _) => Ok(()),
            Event::Replaced(..) if waits => {
                self.is_picked_up = true;
                Ok(())
            }
            // The agent has transferred the call, and only its recording goes on here.
            Event::Replaced(..) => self.leave(call, "answered"),
            Event::Played(_) if self.sequence == 0 => self.report(call, all),
            Event::SoundFailed(..) if waits => {
                waiting::retry_music(call, &mut self.silences)?;
                if self.sequence == 0 { self.report(call, all) } else { Ok(()) }
            }
            Event::Timer(MUSIC) if waits => play_music(call, all, self.queue(all)),
            Event::Timer("busy") if waits => {
                say(call, all, "busy")?;
                call.timer("busy", ANNOUNCE_EVERY)
            }
            Event::Timer("report") if waits && self.is_deserted(all) => {
                self.give_up(call, all, "no_agents")
            }
            Event::Timer("report") | Event::TakenOver => self.report(call, all),
            Event::Answered(leg) => self.on_answered(call, all, leg),
            Event::Timer("wait") if waits => self.give_up(call, all, "timeout"),
            Event::Told(body) if waits => match Offer::deserialize(body) {
                Ok(offer) => self.on_offer(call, all, offer),
                Err(_) => Ok(()),
            },
            Event::Failed(..) | Event::Ended(..) if waits => {
                self.report_soon(call)?;
                call.decide(Begin::Hold)
            }
            _ => Ok(()),
        }
    }

    /// `None` if the queue has been taken out of the configuration meanwhile.
    fn queue<'a>(&self, all: &'a Queues) -> Option<&'a Queue> {
        all.queues.iter().find(|queue| queue.number == self.number)
    }

    /// Whether the queue is gone, or has nobody logged in and another place for its callers.
    fn is_deserted(&self, all: &Queues) -> bool {
        let Some(queue) = self.queue(all) else { return true };
        let is_in = |agent: &String| all.switches.of_user(LOGIN, &self.uri(agent)).is_some();
        queue.login && queue.otherwise.is_some() && !queue.agents.iter().any(is_in)
    }

    fn available(&self, all: &Queues, queue: &Queue) -> Vec<String> {
        let mut agents = queue.agents.clone();
        agents.retain(|agent| all.switches.is_available(&self.uri(agent), queue.login));
        agents
    }

    fn uri(&self, text: &str) -> String {
        Destination::parse(text).unwrap_or(Destination::Dialled(text)).uri(&self.domain)
    }

    fn message(&mut self, call: &Call, roster: Option<Roster>) -> interface::Value {
        self.sequence += 1;
        let report = Report {
            call: call.id().into(),
            since_ms: self.since_ms,
            sequence: self.sequence,
            agent: self.agent.clone(),
            has_left: self.has_left,
            wrap_up_s: self.wrap_up_s,
            roster,
        };
        json!({ "key": format!("{}@{}", self.number, self.domain), "body": report })
    }

    fn report(&mut self, call: &mut Call, all: &Queues) -> Result<(), Refused> {
        let roster = self.queue(all).map(|queue| Roster {
            strategy: queue.strategy,
            available: self.available(all, queue),
            ringing: ringing(call, queue),
            offer_ms: self.offer_ms,
        });
        let message = self.message(call, roster);
        let _repeated_later = call.ask(&self.sequence.to_string(), CALLS, message, ASK_WITHIN);
        call.timer("report", REPORT_EVERY)
    }

    /// Asks for further agents. Before its first offer, the line makes one without being asked.
    fn report_soon(&self, call: &mut Call) -> Result<(), Refused> {
        if self.offer_ms.is_some() { call.timer("report", GATHER_FOR) } else { Ok(()) }
    }

    fn on_offer(&mut self, call: &mut Call, all: &Queues, offer: Offer) -> Result<(), Refused> {
        let Offer::Turn { ring, at_ms, .. } = offer else {
            return self.give_up(call, all, "full");
        };
        let Some(queue) = self.queue(all) else { return self.give_up(call, all, "no_agents") };
        self.offer_ms = at_ms;
        let available = self.available(all, queue);
        let time = Duration::from_secs(queue.ring_s.into());
        for agent in ring {
            let queue =
                Through { name: self.number.clone(), needs_idle: true, stays_inside: false };
            let target = team::member_of(queue, &self.uri(&agent));
            if !available.contains(&agent) || !team::ring(call, &leg_of(&agent), target, time)? {
                self.report_soon(call)?;
            }
        }
        Ok(())
    }

    fn on_answered(&mut self, call: &mut Call, all: &Queues, leg: &str) -> Result<(), Refused> {
        if self.is_picked_up {
            self.leave(call, "answered")?;
        } else {
            self.note_end(call, "answered");
            self.agent = leg.strip_prefix(AGENT).map(str::to_owned);
        }
        call.cancel_timer("wait")?;
        call.stop(CALLER, Verb::Play)?;
        // Where all calls are recorded, the agent's own call does that.
        if self.queue(all).is_some_and(|queue| queue.record) && !all.recordings.are_of_all_calls {
            all.recordings.start(call, &self.number);
        }
        if self.has_left { Ok(()) } else { self.report(call, all) }
    }

    fn note_end(&self, call: &mut Call, outcome: &str) {
        waiting::note_end(call, Waypoint::new("queue", &self.number), outcome, self.since_ms);
    }

    /// `outcome` counts for a caller whom no agent has taken.
    fn leave(&mut self, call: &mut Call, outcome: &str) -> Result<(), Refused> {
        if self.agent.is_none() {
            self.note_end(call, outcome);
        }
        self.has_left = true;
        let message = self.message(call, None);
        call.tell("left", CALLS, message)
    }

    fn give_up(&mut self, call: &mut Call, all: &Queues, outcome: &str) -> Result<(), Refused> {
        self.leave(call, outcome)?;
        let Some(queue @ Queue { otherwise: Some(otherwise), .. }) = self.queue(all) else {
            return call.end();
        };
        for agent in ringing(call, queue) {
            call.drop_leg(&leg_of(&agent))?;
        }
        // With a timer, the music would keep the caller when that target fails.
        for timer in ["report", "wait", MUSIC, "busy"] {
            call.cancel_timer(timer)?;
        }
        waiting::hand_over(call, &self.uri(otherwise))
    }
}
