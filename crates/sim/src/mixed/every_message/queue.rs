//! Callers wait in the built-in queue. Each must talk with an agent, in the order of their arrival.
//! A ring group is judged in the same way, with one caller.

use std::time::Duration;

use applications::group::{Group, Groups};
use applications::queue::Queues;
use interface::host::Deployed;
use interface::{Application, json};
use sip_message::{Bytes, Limits, Message, Method, parse_datagram};

use crate::mixed::actor::{Actor, Cast, Seat, Stage};
use crate::mixed::faults::OPENING;
use crate::mixed::judge::{Activity, Cover, Rule};
use crate::mixed::layout::DOMAIN;
use crate::mixed::line::{Line, Manner, News, State, text};
use crate::mixed::users::Binding;

/// The next caller is answered or served within this time, a failover included.
const STEP_MAX: Duration = Duration::from_secs(25);
const TALK: Duration = Duration::from_secs(4);
const MANNER: Manner =
    Manner { interval_s: None, refreshes: false, rings_for: None, is_reliable: false };

/// One call of one phone. The phone 0 has all callers, and the others are the agents.
struct Party {
    phone: usize,
    line: Line,
    /// Which caller it is, or is rung for.
    caller: usize,
    /// The newest SDP that it has received, with its version.
    heard: (u64, String),
    hangs_up_at: Option<Duration>,
}

pub(super) struct CallCentre {
    seat: Seat,
    callers: usize,
    bindings: Vec<Binding>,
    parties: Vec<Party>,
    /// The callers, in the order in which an agent's phone first rang for them.
    rung: Vec<usize>,
    served: Vec<usize>,
    due: Option<Duration>,
}

fn media(party: usize) -> String {
    format!("m=audio {} RTP/AVP 8\r\n", 10_000 + party)
}

fn agent_names(agents: usize) -> Vec<String> {
    (1..=agents).map(|agent| format!("agent{agent}")).collect()
}

impl CallCentre {
    pub(super) fn of_queue(cast: &mut Cast<'_>, seat: Seat, callers: usize, agents: usize) -> Self {
        let settings = json!([DOMAIN, [{ "number": "700", "agents": agent_names(agents) }]]);
        let settings = serde_json::from_value(settings).expect("they are settings");
        cast.setup.chain.push(Deployed::of(Queues::new(settings).expect("it takes them")));
        cast.setup.relays = Some(Default::default());
        Self::new(cast, seat, callers, agents)
    }

    pub(super) fn of_group(cast: &mut Cast<'_>, seat: Seat, members: usize) -> Self {
        let uri = |name| format!("sip:{name}@{DOMAIN}");
        let group = Group {
            numbers: vec!["700".into()],
            members: agent_names(members).into_iter().map(uri).collect(),
            ring: STEP_MAX,
            ..Group::default()
        };
        let groups = Groups { groups: [("all".into(), group)].into(), ..Groups::default() };
        cast.setup.chain.push(Deployed::of(groups));
        Self::new(cast, seat, 1, members)
    }

    fn new(cast: &mut Cast<'_>, seat: Seat, callers: usize, agents: usize) -> Self {
        let setup = &mut cast.setup;
        setup.carrier.push(seat.phone(0));
        setup.ring_s = Some(30);
        let bindings = (1..).zip(agent_names(agents)).map(|(phone, name)| {
            setup.users.insert(name.clone(), Vec::new());
            Binding::new(&name, seat.phone(phone), seat, (OPENING, Duration::from_secs(3_600)))
        });
        let (bindings, (parties, rung, served, due)) = (bindings.collect(), Default::default());
        Self { seat, callers, bindings, parties, rung, served, due }
    }

    fn add(&mut self, phone: usize, caller: usize) -> &mut Line {
        let at = self.parties.len();
        let manner =
            Manner { rings_for: Some(Duration::from_millis(700) * phone as u32), ..MANNER };
        let mut line = Line::new(&format!("p{at}"), self.seat.phone(phone), manner);
        let head = "v=0\r\no=- 1 1 IN IP4 192.0.2.9\r\ns=-\r\nc=IN IP4 192.0.2.9\r\nt=0 0\r\n";
        line.sdp = Some(format!("{head}{}", media(at)).into());
        self.parties.push(Party {
            phone,
            line,
            caller,
            heard: Default::default(),
            hangs_up_at: None,
        });
        &mut self.parties[at].line
    }

    fn fail(&mut self, stage: &mut Stage<'_>, what: String) {
        stage.complain(&Cover::new(0), Rule::NoService, what);
        (self.callers, self.due) = (0, None);
        self.parties.clear();
    }

    /// Whether the agent of this party and its caller have each other's SDP.
    fn talks(&self, agent: usize) -> bool {
        let hears = |one: usize, other| {
            let Party { line, heard, .. } = &self.parties[one];
            line.state == State::Up && !line.is_busy() && heard.1.contains(&media(other))
        };
        let caller = self.parties.iter().position(|it| it.caller == self.parties[agent].caller);
        caller.is_some_and(|it| it != agent && hears(it, agent) && hears(agent, it))
    }
}

impl Actor for CallCentre {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        let Ok(message) = parse_datagram(bytes, &Limits::default()) else { return };
        let headers = message.headers();
        if headers.cseq().is_ok_and(|it| it.method == Method::Register) {
            return self.bindings[phone - 1].hear(stage, bytes);
        }
        let is_its = |it: &&mut Party| {
            it.phone == phone && headers.call_id().is_ok_and(|id| *id == it.line.call_id())
        };
        let version =
            || String::from_utf8_lossy(bytes).split_once("\no=")?.1.split(' ').nth(2)?.parse().ok();
        let heard = (version().unwrap_or(0), String::from_utf8_lossy(bytes).into_owned());
        if let Some(party) = self.parties.iter_mut().find(is_its) {
            party.heard = heard.max(std::mem::take(&mut party.heard));
            return party.line.receive(stage.now, bytes);
        }
        let from = text(headers, "From").unwrap_or_default();
        let caller =
            from.split_once("sip:c").and_then(|(_, it)| it.split('@').next()?.parse().ok());
        let is_invite = matches!(&message, Message::Request(it) if it.method == Method::Invite);
        let Some(caller) = caller.filter(|_| is_invite && self.callers > 0) else { return };
        if self.parties.iter().any(|it| it.phone == phone && it.hangs_up_at.is_some()) {
            return self.fail(stage, format!("agent {phone} talks, and is rung for {caller}"));
        } else if !self.rung.contains(&caller) {
            self.rung.push(caller);
        }
        self.add(phone, caller).receive(stage.now, bytes);
        self.parties.last_mut().expect("it was added").heard = heard;
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        let now = stage.now;
        if let Some(binding) = self.bindings.iter_mut().find(|it| !it.is_bound) {
            return binding.act(stage);
        }
        let called = self.parties.iter().filter(|it| it.phone == 0).count();
        if called < self.callers && self.parties.iter().all(|it| it.line.state != State::Calling) {
            let (from, to) =
                (format!("sip:c{called}@outside.example"), format!("sip:700@{DOMAIN}"));
            self.add(0, called).call(now, &from, &to);
            self.due = Some(now + STEP_MAX);
        }
        for at in 0..self.parties.len() {
            let caller = self.parties[at].caller;
            // No agent hangs up before all callers wait.
            if called == self.callers && !self.served.contains(&caller) && self.talks(at) {
                self.served.push(caller);
                (self.parties[at].hangs_up_at, self.due) = (Some(now + TALK), Some(now + STEP_MAX));
            }
            let Party { line, hangs_up_at, .. } = &mut self.parties[at];
            line.wake(now);
            if hangs_up_at.take_if(|at| *at <= now).is_some() {
                line.ask(now, Method::Bye, Vec::new());
            }
            stage.send_all(&mut line.agent);
            let is_fine = |it: &News| {
                matches!(it, News::Answered(_, 200..300, _) | News::Asked(_) | News::Cancelled)
            };
            if let Some(wrong) = std::mem::take(&mut line.news).into_iter().find(|it| !is_fine(it))
            {
                return self.fail(stage, format!("party {at}: {wrong:?}"));
            }
        }
        let is_over = self.parties.iter().all(|it| it.line.state == State::Over);
        if is_over && self.served.len() == self.callers && self.rung.is_sorted() {
            self.due = None;
        } else if self.due.is_some_and(|due| due <= now) {
            self.fail(stage, format!("rung for {:?}, and served {:?}", self.rung, self.served));
        }
    }

    fn wake_at(&self) -> Option<Duration> {
        if let Some(binding) = self.bindings.iter().find(|it| !it.is_bound) {
            return binding.wake_at();
        }
        let each = self.parties.iter().flat_map(|it| [it.line.wake_at(), it.hangs_up_at]);
        each.flatten().chain(self.due).min()
    }

    fn covers(&mut self, _: &mut dyn FnMut(&mut Cover, Activity)) {}

    fn stories(&self) -> Vec<String> {
        vec![format!("{} were served, in the order {:?}", self.served.len(), self.rung)]
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Blow, Flow, Trial, difference};

    #[test]
    fn fifty_callers_keep_their_places_when_their_site_fails() {
        let trial = Trial { seed: 0, flow: Flow::Queue(53, 3), blow: None };
        let calm = trial.run(None, None);
        assert_eq!(
            calm.stories,
            [format!("53 were served, in the order {:?}", Vec::from_iter(0..53))],
            "{:?}",
            calm.complaints
        );
        for (blow, percent) in Blow::ALL.into_iter().cycle().zip([15, 20, 25, 30, 50, 70]) {
            let trial = Trial { blow: Some((blow, calm.messages * percent / 100)), ..trial };
            assert_eq!(difference(&calm, &trial.run(None, None)), None, "{trial}");
        }
    }
}
