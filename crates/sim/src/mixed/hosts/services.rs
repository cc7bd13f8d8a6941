//! The service of a host: the product's [`Supervisor`], and the systemd unit that runs it.

use std::time::Duration;

use supervision::{
    Answer, Bgp, Input, Output, PROBE_WITHIN, Program, Progress, Route, Stopping, Supervisor,
};

use super::net::Net;
use super::plan::{Part, Unit};
use super::scenario::Harm;

/// `RestartSec` and `WatchdogSec` of the unit.
const RESTART_AFTER: Duration = Duration::from_secs(3);
const WATCHDOG: Duration = Duration::from_secs(60);

const PROGRAMS: [(Program, Part); 7] = [
    (Program::Bird, Part::Bird),
    (Program::Edge, Part::Edge),
    (Program::Engine, Part::Engine),
    (Program::Relay, Part::Relay),
    (Program::Site, Part::Site),
    (Program::Tap, Part::Tap),
    (Program::Witness, Part::Witness),
];

/// What systemd or the service does to a process.
pub(super) enum Order {
    Start(Unit),
    /// SIGTERM, which a hung process does not heed.
    Stop(Unit),
    Kill(Unit),
    /// The calls are to leave the relay. [`Service::note_drain`] takes the result.
    Drain,
    /// The edge is to hand over. [`Service::note_handover`] takes the result.
    HandOver(Stopping),
}

/// A question of the service to one of its children.
#[derive(Clone, Copy)]
pub(super) struct Probe {
    pub(super) program: Program,
    pub(super) bgp: Option<Bgp>,
    pub(super) route: Route,
    asked_at: Duration,
}

pub(super) struct Service {
    unit: Unit,
    supervisor: Option<Supervisor>,
    /// The children whose end the supervisor has not been told.
    children: Vec<Program>,
    probes: Vec<Probe>,
    /// When systemd starts the service, or else kills it for its silence.
    systemd_acts_at: Duration,
    /// The service has had SIGTERM.
    is_ending: bool,
}

impl Service {
    pub(super) fn new(host: usize, boots_at: Duration) -> Self {
        Self {
            unit: Part::Service.at(host),
            supervisor: None,
            children: Vec::new(),
            probes: Vec::new(),
            systemd_acts_at: boots_at,
            is_ending: false,
        }
    }

    pub(super) fn start(&mut self, net: &Net) {
        let now = net.clock(self.unit);
        let wanted =
            PROGRAMS.iter().filter(|(_, part)| net.plan.units.contains(&part.at(self.unit.host)));
        let wanted = wanted.map(|(program, _)| *program).collect();
        self.supervisor.insert(Supervisor::new(now)).handle_input(now, Input::Want(wanted));
        self.systemd_acts_at = net.now + WATCHDOG;
    }

    /// Takes SIGTERM.
    pub(super) fn stop(&mut self, net: &Net) {
        if let Some(supervisor) = &mut self.supervisor {
            self.is_ending = true;
            supervisor.handle_input(net.clock(self.unit), Input::Want([].into()));
        }
    }

    pub(super) fn restart_site(&mut self, net: &Net) {
        if let Some(supervisor) = &mut self.supervisor {
            supervisor.handle_input(net.clock(self.unit), Input::RestartAtOnce(Program::Site));
        }
    }

    pub(super) fn note_drain(&mut self, net: &Net, progress: Progress) {
        if let Some(supervisor) = &mut self.supervisor {
            supervisor.handle_input(net.clock(self.unit), Input::Drained(progress));
        }
    }

    pub(super) fn note_handover(&mut self, net: &Net, progress: Progress) {
        if let Some(supervisor) = &mut self.supervisor {
            supervisor.handle_input(net.clock(self.unit), Input::HandedOver(progress));
        }
    }

    /// The service has ended. Returns its children, which end with it.
    pub(super) fn bury(&mut self, now: Duration) -> [Unit; PROGRAMS.len()] {
        let pause = if self.is_ending { Duration::ZERO } else { RESTART_AFTER };
        *self = Self::new(self.unit.host, now + pause);
        PROGRAMS.map(|(_, part)| part.at(self.unit.host))
    }

    /// One turn of systemd and the service. `ask` gives the answer of a child that runs.
    pub(super) fn tick(&mut self, net: &Net, mut ask: impl FnMut(Probe) -> Answer) -> Vec<Order> {
        if !net.runs(self.unit) {
            return self.systemd(net).into_iter().collect();
        }
        self.systemd_acts_at = net.now + WATCHDOG;
        let supervisor = self.supervisor.as_mut().expect("the service runs");
        let now = net.clock(self.unit);
        let host = self.unit.host;
        let child = |program| {
            let (_, part) = PROGRAMS.iter().find(|(it, _)| *it == program).expect("all are listed");
            part.at(host)
        };
        for program in self.children.extract_if(.., |program| !net.exists(child(*program))) {
            self.probes.retain(|probe| probe.program != program);
            supervisor.handle_input(now, Input::Ended { program, cause: "has ended".into() });
        }
        supervisor.handle_input(now, Input::Tick);
        let mut orders = Vec::new();
        loop {
            self.probes.retain(|probe| {
                let answer = if net.runs(child(probe.program)) {
                    ask(*probe)
                } else if probe.asked_at + PROBE_WITHIN <= net.now {
                    Answer::Silent
                } else {
                    return true;
                };
                supervisor.handle_input(now, Input::Probed { program: probe.program, answer });
                false
            });
            match supervisor.poll_output() {
                Some(Output::Start(program)) => {
                    self.children.push(program);
                    orders.push(Order::Start(child(program)));
                }
                Some(Output::Stop(program)) => orders.push(Order::Stop(child(program))),
                Some(Output::Kill(program)) => orders.push(Order::Kill(child(program))),
                Some(Output::Probe { program, bgp, route }) => {
                    self.probes.push(Probe { program, bgp, route, asked_at: net.now });
                }
                Some(Output::Drain) => orders.push(Order::Drain),
                Some(Output::HandOver(stopping)) => orders.push(Order::HandOver(stopping)),
                None if self.is_ending && !supervisor.is_stopping() => {
                    return vec![Order::Stop(self.unit)];
                }
                None => return orders,
            }
        }
    }

    fn systemd(&self, net: &Net) -> Option<Order> {
        let machine = Part::Host.at(self.unit.host);
        let stops = [Harm::Dies, Harm::Hangs, Harm::Reverts];
        let is_off = stops.into_iter().any(|harm| net.damage.has(machine, harm));
        if is_off || net.damage.has(self.unit, Harm::Stops) || net.now < self.systemd_acts_at {
            None
        } else if net.exists(self.unit) {
            Some(Order::Kill(self.unit))
        } else {
            Some(Order::Start(self.unit))
        }
    }
}
