//! A host in virtual time, whose programs answer as a test tells them to.

use super::*;
use crate::Program::{Bird, Edge, Relay, Site};
use crate::{PROBE_WITHIN, Progress, Stopping, TICK};

const ALL: [Program; 4] = [Bird, Edge, Relay, Site];

struct Host {
    now: Instant,
    core: Supervisor,
    /// What the running programs answer. A silent one also ignores SIGTERM.
    answers: BTreeMap<Program, Answer>,
    /// What a program answers after a start, unless that is `Ready`.
    first_answers: BTreeMap<Program, Answer>,
    /// When the open probes time out.
    probes: BTreeMap<Program, Instant>,
    told: Option<Bgp>,
    route: Route,
    progress: Progress,
    handover: Progress,
    /// What the edge was last asked to hand over.
    stopping: Option<Stopping>,
    drained_at: Instant,
    done: Vec<Output>,
}

impl Host {
    fn serving() -> Self {
        let mut host = Self {
            now: Instant(0),
            core: Supervisor::new(Instant(0)),
            answers: BTreeMap::new(),
            first_answers: BTreeMap::new(),
            probes: BTreeMap::new(),
            told: None,
            route: Route::Last,
            progress: Progress::NothingToWaitFor,
            handover: Progress::NothingToWaitFor,
            stopping: None,
            drained_at: Instant(0),
            done: Vec::new(),
        };
        host.give(Input::Want(ALL.into()));
        assert_eq!(host.pass(5_000), [Edge, Relay, Site, Bird].map(Output::Start));
        assert_eq!(host.core.problems(), []);
        host
    }

    fn give(&mut self, input: Input) {
        self.core.handle_input(self.now, input);
        while let Some(output) = self.core.poll_output() {
            if !matches!(output, Output::Probe { .. } | Output::Drain | Output::HandOver(_)) {
                self.done.push(output);
            }
            match output {
                Output::Start(program) => {
                    let answer = self.first_answers.get(&program).cloned();
                    assert_eq!(self.answers.insert(program, answer.unwrap_or(Answer::Ready)), None);
                }
                Output::Stop(program) if self.answers[&program] == Answer::Silent => {}
                Output::Stop(program) | Output::Kill(program) => self.end(program),
                Output::Drain => {
                    self.drained_at = self.now;
                    self.give(Input::Drained(self.progress));
                }
                Output::HandOver(stopping) => {
                    self.stopping = Some(stopping);
                    self.give(Input::HandedOver(self.handover));
                }
                Output::Probe { program, bgp, route } => {
                    assert_eq!(self.probes.insert(program, self.now + PROBE_WITHIN), None);
                    if program == Edge {
                        self.told = bgp;
                    } else if program == Bird {
                        self.route = route;
                    }
                }
            }
        }
    }

    fn end(&mut self, program: Program) {
        self.answers.remove(&program);
        self.probes.remove(&program);
        self.give(Input::Ended { program, cause: "has ended".into() });
    }

    /// Returns what was done since the last call, without the probes.
    fn pass(&mut self, ms: u64) -> Vec<Output> {
        let until = self.now + Duration::from_millis(ms);
        while self.now < until {
            self.now = self.now + TICK;
            self.give(Input::Tick);
            for program in ALL {
                let Some(timeout_at) = self.probes.get(&program) else { continue };
                let answer = self.answers[&program].clone();
                if !matches!(answer, Answer::Silent | Answer::Busy) || self.now >= *timeout_at {
                    self.probes.remove(&program);
                    self.give(Input::Probed { program, answer });
                }
            }
        }
        std::mem::take(&mut self.done)
    }

    fn crashes(&self) -> Vec<(Program, u32)> {
        self.core.crashes().map(|(program, crashes)| (program, crashes.count)).collect()
    }
}

#[test]
fn each_program_that_hangs_is_told_and_then_replaced() {
    for program in ALL {
        let mut host = Host::serving();
        host.answers.insert(program, Answer::Silent);
        host.pass(5_000);
        assert!(host.core.problems().contains(&Problem::Silent(program)));
        assert_eq!(host.pass(13_000), []);
        assert_eq!(host.pass(5_000)[..2], [Output::Kill(program), Output::Start(program)]);
        host.pass(5_000);
        assert_eq!(host.core.problems(), []);
        assert_eq!(host.crashes(), [(program, 1)]);
    }
}

#[test]
fn a_busy_program_has_two_minutes() {
    let mut host = Host::serving();
    host.answers.insert(Site, Answer::Busy);
    assert_eq!(host.pass(118_000), []);
    assert_eq!(host.pass(5_000), [Output::Kill(Site), Output::Start(Site)]);
}

#[test]
fn a_program_without_descriptors_is_replaced_after_seconds() {
    let mut host = Host::serving();
    host.answers.insert(Site, Answer::Exhausted);
    assert_eq!(host.pass(3_500), []);
    assert_eq!(host.pass(2_500), [Output::Kill(Site), Output::Start(Site)]);
    assert!(host.core.crashes().any(|(_, crashes)| crashes.cause.contains("open files")));
}

#[test]
fn a_start_may_take_as_long_as_it_works() {
    let mut host = Host::serving();
    host.first_answers.insert(Site, Answer::Busy);
    host.end(Site);
    assert_eq!(host.pass(900_000), [Output::Start(Site)]);
    host.answers.insert(Site, Answer::Silent);
    assert_eq!(host.pass(115_000), []);
    assert_eq!(host.pass(10_000), [Output::Kill(Site), Output::Start(Site)]);
}

#[test]
fn neither_a_broken_probe_nor_a_pause_of_the_machine_kills() {
    let mut host = Host::serving();
    host.answers.insert(Site, Answer::Unknown("the certificate has expired".into()));
    assert_eq!(host.pass(900_000), []);
    host.answers.insert(Site, Answer::Silent);
    assert_eq!(host.pass(1_500), []);
    host.now = host.now + Duration::from_secs(600);
    assert_eq!(host.pass(3_000), []);
}

#[test]
fn the_address_goes_at_once_if_the_edge_refuses_or_ends_and_soon_if_it_is_silent() {
    let mut host = Host::serving();
    host.answers.insert(Edge, Answer::Unready("no engine serves".into()));
    assert_eq!(host.pass(200), [Output::Stop(Bird)]);
    assert_eq!(host.core.problems(), [Problem::Withdrawn("no engine serves".into())]);
    assert_eq!(host.pass(200_000), []);
    host.answers.insert(Edge, Answer::Ready);
    assert_eq!(host.pass(200), [Output::Start(Bird)]);
    host.end(Edge);
    assert_eq!(host.pass(0), [Output::Stop(Bird), Output::Start(Edge)]);
    assert_eq!(host.pass(5_000), [Output::Start(Bird)]);

    host.answers.extend([(Edge, Answer::Silent), (Bird, Answer::Silent)]);
    assert_eq!(host.pass(1_700), []);
    assert_eq!(host.pass(800), [Output::Stop(Bird), Output::Kill(Bird)]);
    assert_eq!(host.crashes(), [(Edge, 1)]);
}

#[test]
fn an_edge_that_yields_keeps_its_session_with_the_last_route() {
    let mut host = Host::serving();
    for (answer, route) in [(Answer::Yields, Route::Last), (Answer::Ready, Route::Usual)] {
        host.answers.insert(Edge, answer);
        assert_eq!(host.pass(400), []);
        assert_eq!(host.route, route);
    }
}

#[test]
fn the_edge_hears_of_a_lost_session_at_once_and_of_a_missing_one_after_seconds() {
    let mut host = Host::serving();
    let idle = Answer::Unready("idle".into());
    assert_eq!(host.told, Some(Bgp::Up));
    host.answers.insert(Bird, idle.clone());
    host.pass(400);
    assert_eq!(host.told, Some(Bgp::Down));
    assert_eq!(host.core.problems(), [Problem::NoSession]);
    host.first_answers.insert(Bird, idle);
    host.end(Edge);
    host.pass(5_000);
    assert_eq!(host.told, None);
    host.pass(2_000);
    assert_eq!(host.told, Some(Bgp::Down));
}

#[test]
fn crashes_are_counted_for_an_hour_and_failed_starts_are_not() {
    let mut host = Host::serving();
    for _ in 0..3 {
        host.end(Site);
        host.pass(5_000);
    }
    assert_eq!(host.core.problems(), []);
    host.give(Input::Restart([Relay].into()));
    host.end(Relay);
    assert_eq!(host.core.problems(), [Problem::Ended(Relay, "has ended".into())]);
    host.pass(3_590_000);
    assert_eq!(host.crashes(), [(Site, 3)]);
    host.pass(10_000);
    assert_eq!(host.crashes(), []);
}

#[test]
fn a_restart_withdraws_first_and_starts_nothing_until_all_have_ended() {
    use Output::{Kill, Start, Stop};
    let mut host = Host::serving();
    host.answers.insert(Site, Answer::Silent);
    host.give(Input::Restart([Edge, Site].into()));
    assert_eq!(host.pass(4_900), [Stop(Bird), Stop(Edge), Stop(Site)]);
    assert_eq!(host.pass(1_000), [Kill(Site), Start(Edge), Start(Site), Start(Bird)]);
    host.give(Input::Want([].into()));
    assert_eq!(host.pass(0), ALL.map(Stop));
    assert_eq!(host.crashes(), []);
}

#[test]
fn nothing_ends_until_the_last_call_has_left_the_relay() {
    let mut host = Host::serving();
    host.progress = Progress::CallsLeave;
    host.give(Input::Want([].into()));
    assert_eq!(host.pass(3_000), []);
    assert!(host.core.is_stopping());
    host.progress = Progress::NothingToWaitFor;
    assert_eq!(host.pass(1_000), []);
    assert_eq!(host.pass(100), ALL.map(Output::Stop));
}

#[test]
fn calls_that_stay_hold_a_restart_up_for_eight_seconds() {
    let mut host = Host::serving();
    host.progress = Progress::CallsLeave;
    host.give(Input::Restart([Relay].into()));
    assert_eq!(host.pass(7_900), []);
    assert_eq!(host.pass(100), [Output::Stop(Relay), Output::Start(Relay)]);
}

#[test]
fn nothing_ends_until_the_handover_is_over_and_the_relay_stays_drained_meanwhile() {
    let mut host = Host::serving();
    host.handover = Progress::CallsLeave;
    host.give(Input::Want([].into()));
    assert_eq!(host.pass(20_000), []);
    assert_eq!(host.stopping, Some(Stopping { edge: true, site: true }));
    assert_eq!(host.drained_at, host.now);
    host.handover = Progress::NothingToWaitFor;
    assert_eq!(host.pass(100), ALL.map(Output::Stop));
}

#[test]
fn a_handover_takes_at_most_fifty_seconds_and_a_stop_widens_that_of_a_restart() {
    let mut host = Host::serving();
    host.handover = Progress::CallsLeave;
    host.give(Input::Restart([Site].into()));
    assert_eq!(host.pass(1_000), []);
    assert_eq!(host.stopping, Some(Stopping { edge: false, site: true }));
    host.give(Input::Want([].into()));
    assert_eq!(host.pass(48_900), []);
    assert_eq!(host.stopping, Some(Stopping { edge: true, site: true }));
    assert_eq!(host.pass(100), ALL.map(Output::Stop));
}

#[test]
fn a_stop_waits_for_no_edge_that_has_ended() {
    let mut host = Host::serving();
    host.handover = Progress::CallsLeave;
    host.give(Input::Want([].into()));
    host.end(Edge);
    assert_eq!(host.pass(0), [Bird, Relay, Site].map(Output::Stop));
}

#[test]
fn a_site_with_untrusted_state_hands_nothing_over() {
    let mut host = Host::serving();
    host.handover = Progress::CallsLeave;
    host.give(Input::RestartAtOnce(Site));
    assert_eq!(host.pass(0), [Output::Stop(Site), Output::Start(Site)]);
    assert_eq!(host.stopping, None);
}

#[test]
fn a_stop_waits_for_the_edge_although_the_site_has_handed_over_for_a_restart() {
    let mut host = Host::serving();
    host.progress = Progress::CallsLeave;
    host.give(Input::Restart([Relay, Site].into()));
    assert_eq!(host.pass(1_000), []);
    host.handover = Progress::CallsLeave;
    host.give(Input::Want([].into()));
    assert_eq!(host.pass(20_000), []);
}
