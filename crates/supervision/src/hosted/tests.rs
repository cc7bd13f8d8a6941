//! Two hosts in virtual time, with a model of systemd and of the directory. Each living host has a
//! step at each tick, and no step may fail or stay without an answer unless a test says so.

use std::time::Duration;

use vocab::Instant;

use super::*;

const TICK: Duration = Duration::from_millis(500);
const BOOTS_IN: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Code {
    Good,
    EndsAtOnce,
    NeverListens,
    Raises,
    HangsInSteps,
    LacksLibraryAt(usize),
}

#[derive(Default)]
struct Process {
    ready_at: Instant,
    has_ended: bool,
    is_frozen: bool,
}

#[derive(Default)]
struct Host {
    core: Rollout,
    directory: BTreeMap<Release, Standing>,
    processes: BTreeMap<Release, Process>,
    is_dead: bool,
}

#[derive(Default)]
struct World {
    now: Instant,
    hosts: [Host; 2],
    code: BTreeMap<Release, Code>,
    is_cut: bool,
    is_idle: bool,
    /// The release that has taken the last step of each host.
    took: [Option<Release>; 2],
}

impl World {
    /// Both hosts run a proven release.
    fn running() -> (Self, Release) {
        let mut world = Self { is_idle: true, ..Self::default() };
        let first = world.deploy(0, Code::Good);
        world.pass(5);
        world.is_idle = false;
        world.pass(610);
        (world, first)
    }

    fn deploy(&mut self, at: usize, code: Code) -> Release {
        let directory = &mut self.hosts[at].directory;
        let number = directory.keys().last().map_or(1, |last| last.number + 1);
        let release = Release { number, digest: u32::try_from(self.code.len()).unwrap() };
        directory.insert(release, Standing::Fresh);
        self.code.insert(release, code);
        release
    }

    fn kill(&mut self, at: usize) {
        let directory = std::mem::take(&mut self.hosts[at].directory);
        self.hosts[at] = Host { directory, is_dead: true, ..Host::default() };
    }

    fn is_linked(&self) -> bool {
        !self.is_cut && self.hosts.iter().all(|host| !host.is_dead)
    }

    fn health(&self, at: usize, release: Release) -> Health {
        let Some(process) = self.hosts[at].processes.get(&release) else {
            return Health::Absent("stopped".into());
        };
        let code = self.code[&release];
        if process.has_ended || [Code::EndsAtOnce, Code::LacksLibraryAt(at)].contains(&code) {
            Health::Ended("ended".into())
        } else if process.is_frozen || self.now < process.ready_at || code == Code::NeverListens {
            Health::Silent("silent".into())
        } else {
            Health::Answers
        }
    }

    fn give(&mut self, at: usize, input: Input) {
        self.hosts[at].core.handle_input(self.now, input);
        while let Some(output) = self.hosts[at].core.poll_output() {
            let host = &mut self.hosts[at];
            let fresh = Process { ready_at: self.now + BOOTS_IN, ..Process::default() };
            match output {
                Output::Start(release) => {
                    host.processes.entry(release).or_insert(fresh);
                }
                Output::Stop(release) => {
                    host.processes.remove(&release);
                }
                Output::Mark(release, standing, _) => {
                    host.directory.insert(release, standing);
                }
                Output::Probe(release) => {
                    let health = self.health(at, release);
                    let host = &mut self.hosts[at];
                    if host.processes.get(&release).is_some_and(|process| process.has_ended) {
                        host.processes.insert(release, fresh);
                    }
                    host.core.handle_input(self.now, Input::Probed(release, health));
                }
            }
        }
    }

    fn attempt(&self, at: usize, release: Release) -> Attempt {
        match self.code[&release] {
            _ if self.health(at, release) != Health::Answers => Attempt::Unreached,
            Code::Raises => Attempt::Failed("KeyError".into()),
            Code::HangsInSteps => Attempt::Broken("no answer".into()),
            _ => Attempt::Taken,
        }
    }

    /// The answer that a step gets, and the release that has given it.
    fn step(&mut self, at: usize, is_forwarded: bool) -> Option<(Attempt, Release)> {
        let mut delivery = self.hosts[at].core.delivery();
        let mut answers = BTreeMap::new();
        while let Some(target) = delivery.next_target() {
            let answer = match target {
                Target::Here(release) => Some((self.attempt(at, release), release)),
                Target::OtherHost if is_forwarded || !self.is_linked() => None,
                Target::OtherHost => self.step(1 - at, true),
            };
            delivery.note(target, answer.clone().map_or(Attempt::Unreached, |it| it.0));
            answers.insert(target, answer);
        }
        if let Some(verdict) = delivery.verdict() {
            self.give(at, verdict);
        }
        answers.remove(&delivery.answer()?)?
    }

    fn share_directory(&mut self, at: usize) {
        for (release, standing) in self.hosts[1 - at].directory.clone() {
            let known = self.hosts[at].directory.entry(release).or_insert(standing);
            *known = standing.max(*known);
        }
    }

    #[track_caller]
    fn pass(&mut self, seconds: u64) {
        let until = self.now + Duration::from_secs(seconds);
        while self.now < until {
            self.now = self.now + TICK;
            for at in 0..2 {
                if self.hosts[at].is_dead {
                    continue;
                }
                if self.is_linked() {
                    self.share_directory(at);
                }
                self.give(at, Input::Releases(self.hosts[at].directory.clone()));
                if !self.is_idle {
                    let answer = self.step(at, false);
                    let Some((Attempt::Taken, release)) = answer else {
                        panic!("a step at {at} gets {answer:?}: {:?}", self.hosts[at].core);
                    };
                    self.took[at] = Some(release);
                }
            }
        }
    }

    /// Both hosts come to run this release, and no other.
    #[track_caller]
    fn settles_on(&mut self, release: Release) {
        self.pass(750);
        assert_eq!(self.took, [Some(release); 2]);
        for host in &self.hosts {
            assert_eq!(Vec::from_iter(host.processes.keys()), [&release]);
            assert_eq!(host.core.problem(), None);
        }
    }
}

#[test]
fn a_release_takes_over_once_it_answers() {
    let (mut world, first) = World::running();
    let second = world.deploy(0, Code::Good);
    world.pass(1);
    assert_eq!(world.took, [Some(first); 2]);
    world.pass(3);
    assert_eq!(world.took, [Some(second); 2]);
    world.settles_on(second);
}

#[test]
fn a_release_that_fails_at_any_host_is_rolled_back_at_both() {
    use Code::{EndsAtOnce, HangsInSteps, LacksLibraryAt, NeverListens, Raises};
    for code in [EndsAtOnce, NeverListens, Raises, HangsInSteps, LacksLibraryAt(1)] {
        let (mut world, first) = World::running();
        world.deploy(0, code);
        world.settles_on(first);
    }
}

#[test]
fn the_first_call_after_a_quiet_night_still_rolls_back() {
    let (mut world, first) = World::running();
    world.is_idle = true;
    world.deploy(0, Code::Raises);
    world.pass(8 * 3_600);
    world.is_idle = false;
    world.settles_on(first);
}

#[test]
fn a_step_that_both_releases_fail_ends_its_call_and_rolls_nothing_back() {
    let (mut world, first) = World::running();
    world.is_idle = true;
    world.code.insert(first, Code::Raises);
    let second = world.deploy(0, Code::Raises);
    world.pass(5);
    assert_eq!(world.step(0, false), Some((Attempt::Failed("KeyError".into()), second)));
    assert_eq!(world.hosts[0].core.serving(), Some(second));
}

#[test]
fn the_time_that_a_host_needs_to_unpack_is_not_held_against_a_release() {
    let release = Release { number: 1, digest: 0 };
    let mut core = Rollout::default();
    core.handle_input(Instant::default(), Input::Releases([(release, Standing::Fresh)].into()));
    for (seconds, is_rejected) in [(100, false), (159, false), (160, true)] {
        let now = Instant::default() + Duration::from_secs(seconds);
        core.handle_input(now, Input::Probed(release, Health::Silent(String::new())));
        let mut outputs = std::iter::from_fn(|| core.poll_output());
        assert_eq!(outputs.any(|output| matches!(output, Output::Mark(..))), is_rejected);
    }
}

#[test]
fn a_stranger_reaches_no_standby_and_proves_nothing() {
    let (mut world, _) = World::running();
    let second = Target::Here(world.deploy(0, Code::Good));
    world.pass(5);
    for attempt in [Attempt::Taken, Attempt::Failed("KeyError".into())] {
        let mut delivery = world.hosts[0].core.delivery();
        delivery.come_from_stranger();
        assert_eq!(delivery.next_target(), Some(second));
        delivery.note(second, attempt);
        assert_eq!((delivery.answer(), delivery.verdict()), (Some(second), None));
    }
}

#[test]
fn a_host_that_was_away_and_lacks_a_library_sends_its_steps_to_the_other() {
    let (mut world, _) = World::running();
    world.kill(1);
    let second = world.deploy(0, Code::LacksLibraryAt(1));
    world.pass(70);
    world.hosts[1].is_dead = false;
    world.pass(100);
    assert_eq!(world.took, [Some(second); 2]);
    assert_eq!(world.hosts[1].core.problem(), Some((second, "ended")));
    world.code.insert(second, Code::Good);
    world.settles_on(second);
}

#[test]
fn an_operators_rollback_waits_until_the_earlier_release_answers() {
    let (mut world, first) = World::running();
    let second = world.deploy(0, Code::Good);
    world.settles_on(second);
    world.hosts[1].directory.insert(second, Standing::Rejected);
    world.settles_on(first);
}

#[test]
fn two_releases_of_one_number_end_as_one() {
    let (mut world, _) = World::running();
    world.is_cut = true;
    let both = [0, 1].map(|at| world.deploy(at, Code::Good));
    world.pass(100);
    assert_eq!(world.took, both.map(Some));
    world.is_cut = false;
    world.settles_on(both[1]);
}

#[test]
fn no_step_is_lost_under_drawn_releases_and_faults() {
    use Code::{EndsAtOnce, Good, HangsInSteps, NeverListens, Raises};
    for seed in 0..16_u64 {
        println!("seed {seed}");
        let mut state = seed;
        let mut draw = |bound: u8| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            state.to_be_bytes()[1] % bound
        };
        let (mut world, mut best) = World::running();
        for _ in 0..8 {
            let code = [Good, Good, EndsAtOnce, NeverListens, Raises, HangsInSteps];
            let code = code[usize::from(draw(6))];
            let release = world.deploy(draw(2).into(), code);
            if code == Good {
                best = release;
            }
            world.pass(draw(4).into());
            match draw(4) {
                0 => world.is_cut = true,
                1 => {}
                _ => world.kill(draw(2).into()),
            }
            world.pass(draw(100).into());
            world.is_cut = false;
            world.hosts.iter_mut().for_each(|host| host.is_dead = false);
            world.pass(70);
            let processes = &mut world.hosts[usize::from(draw(2))].processes;
            match draw(3) {
                0 => processes.clear(),
                1 => processes.values_mut().for_each(|process| process.is_frozen = true),
                _ => processes.values_mut().for_each(|process| process.has_ended = true),
            }
            world.pass(50);
            assert_eq!(world.hosts.each_ref().map(|host| host.core.serving()), [Some(best); 2]);
        }
        world.settles_on(best);
    }
}
