//! The death of a host under phones and calls. Each round has fresh hosts.
//!
//! Kamailio has no part in this: its manual says that a dialog which DMQ has copied cannot send
//! requests. The phones and the carrier use the edge that survives.

use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;
use xtask::process::Server;

use super::figures::{Comparison, Round, percentile};
use super::load::{Call, Parties, Plan};
use super::options::{Options, Victim};
use super::provider::{HOSTS, PING_EVERY};
use super::rehome::Deployment;
use super::rig::Rig;
use super::usage::Reading;
use crate::profile::Profile;

/// About so many calls have full RTP, and show the silence.
const PROBES: usize = 20;
/// The other calls send only enough to show that they have sound.
const RTP_EVERY: Duration = Duration::from_secs(2);
/// The survivor is watched at least this long, because work can follow the last move.
const WATCHED_FOR: Duration = Duration::from_secs(6);
const MOVED_WITHIN: Duration = Duration::from_secs(60);
/// Every transaction has ended after this time.
const ANSWERED_WITHIN: Duration = Duration::from_secs(35);
const NEW_CALLS: Plan = Plan {
    count: u32::MAX,
    every: Duration::from_millis(100),
    hold: Some(Duration::from_secs(2)),
    rtp_every: Duration::from_millis(200),
    probe_every: None,
};

pub(super) fn measure(
    program: &Path,
    options: &Options,
    victim: Victim,
) -> Result<Comparison, String> {
    if options.takeover_calls > options.takeover_phones {
        return Err("each call needs a phone; raise --takeover-phones".to_owned());
    }
    let mut comparison = Comparison::with("before");
    for nth in 0..options.rounds {
        let mut programs = vec![("rehome", program)];
        if let Some(before) = &options.before
            && options.before_rounds.is_none_or(|rounds| nth < rounds)
        {
            programs.push(("before", before));
        }
        if nth % 2 == 1 {
            programs.reverse();
        }
        for (column, program) in programs {
            eprintln!("{column}, round {}: the {}'s host will die", nth + 1, victim.name());
            match Scene::prepare(program, options, victim).and_then(|scene| scene.play(None)) {
                Ok((round, missed)) => {
                    eprintln!("  {}", round.text());
                    comparison.add(column, round, &missed);
                }
                Err(problem) => {
                    eprintln!("  {problem}");
                    comparison.add(column, Round::default(), &[problem]);
                }
            }
        }
    }
    if let Some(file) = &options.profile {
        let played = Scene::prepare(program, options, victim).and_then(|it| it.play(Some(file)));
        if let Err(problem) = played {
            eprintln!("there is no profile: {problem}");
        }
    }
    for name in ["answers_503", "calls_lost", "new_calls_failed"] {
        let most = comparison.own(name).map(|spread| spread.most);
        comparison.judge(&format!("{name} in the worst round"), most, 0.0);
    }
    comparison.judge_ratio("moving_s", 0.5);
    comparison.judge_ratio("moved_all_cpu_s", 0.5);
    Ok(comparison)
}

/// Hosts whose phones are registered and whose calls are up.
struct Scene {
    services: Vec<Server>,
    deployment: Deployment,
    rig: Rig,
    victim: usize,
    survivor: usize,
    planned_calls: usize,
    /// The calls that have sound before the death.
    held: Vec<usize>,
}

impl Scene {
    fn prepare(program: &Path, options: &Options, victim: Victim) -> Result<Self, String> {
        let victim = victim.host();
        let survivor = 1 - victim;
        let phones = options.takeover_phones;
        let planned_calls = options.takeover_calls as usize;
        let rig = Rig::new(options, survivor)?;
        let has_keys = false;
        let (deployment, services) =
            Deployment::start(program, &rig.network, &rig.files, phones, has_keys)?;
        rig.load.parties().phones.switch_on(phones);
        rig.load.parties().calls.begin(Plan {
            count: options.takeover_calls,
            every: PING_EVERY / options.takeover_calls,
            hold: None,
            rtp_every: RTP_EVERY,
            // An odd step takes calls of both directions.
            probe_every: Some((planned_calls / PROBES) | 1),
        });
        rig.load.require_logins()?;
        rig.load.require("all calls are answered", |parties| parties.calls.are_dialled())?;
        let held = with_sound(&rig, &Vec::from_iter(0..planned_calls), Instant::now());
        deployment.wait_until_healthy(&rig.network)?;
        Ok(Self { services, deployment, rig, victim, survivor, planned_calls, held })
    }

    /// Gives the figures, and what makes the round unfit for a comparison.
    fn play(&self, profile: Option<&Path>) -> Result<(Round, Vec<String>), String> {
        let load = &self.rig.load;
        let mut round = Round::default();
        let mut missed = Vec::new();
        let faults = load.take_tally().faults;
        if self.held.len() < self.planned_calls {
            missed.push(format!("only {} calls had sound at first: {faults:?}", self.held.len()));
        }
        let relayed =
            self.count_held(|parties, call| parties.calls.sound.is_at(call, HOSTS[self.victim]));
        round.add("calls_at_dead_relay", relayed as f64);
        round.add("standby_copies", self.deployment.books(&self.rig.network)?.copies as f64);

        let profile = profile.map(|file| Profile::start(&[&self.services[self.survivor]], file));
        let profile = profile.transpose()?;
        let moved_at = self.kill_and_watch(&mut round)?;
        if moved_at.is_none() {
            missed.push(format!("not all had moved after {MOVED_WITHIN:?}"));
        }
        if let Some(profile) = profile {
            println!("{}", profile.top()?);
        }
        load.parties().calls.stop_dialling();
        let heard = with_sound(&self.rig, &self.held, moved_at.unwrap_or_else(Instant::now));
        let silence = load.parties().calls.sound.take_longest_silence();
        round.add("longest_silence_s", silence.as_secs_f64());

        load.parties().calls.hang_up_all(Duration::from_millis(2));
        let is_over = |call: &Call| call.has_failed() || call.has_ended_well();
        let patience = ANSWERED_WITHIN + Duration::from_millis(2 * self.planned_calls as u64);
        load.wait(patience, |parties| parties.calls.all.iter().all(is_over));
        self.count_harm(&heard, &mut round);
        Ok((round, missed))
    }

    fn count_held(&self, is_so: impl Fn(&Parties, usize) -> bool) -> usize {
        let parties = self.rig.load.parties();
        self.held.iter().filter(|call| is_so(&parties, **call)).count()
    }

    /// Gives the time at which the survivor ran all records and relayed all calls.
    fn kill_and_watch(&self, round: &mut Round) -> Result<Option<Instant>, String> {
        let survivor = std::slice::from_ref(&self.services[self.survivor]);
        let is_stranded = |parties: &Parties, call: usize| {
            parties.calls.all[call].is_up()
                && !parties.calls.sound.is_at(call, HOSTS[self.survivor])
        };
        let stranded_at_first = self.count_held(is_stranded);
        let mut watch = self.deployment.watch(&self.rig.network, self.survivor)?;
        // A record that a message wakes comes before the takeover, and is not counted here.
        let woken = |status: &Value| status["counters"]["replica_activate_handed"].as_u64();
        let woken_at_first = woken(&watch.status()?);
        let first = Reading::of(survivor)?;
        let cpu_s = || -> Result<f64, String> {
            Ok(Reading::of(survivor)?.since(&first)?.iter().map(|used| used.cpu_s).sum())
        };
        self.rig.load.take_tally();
        self.rig.load.parties().calls.sound.take_longest_silence();
        self.services[self.victim].kill();
        let killed_at = Instant::now();
        self.rig.load.parties().calls.begin(NEW_CALLS);

        // The last time at which nothing had moved separates noticing the death from the work.
        let mut unmoved_s = 0.0;
        let mut moved_at = None;
        while killed_at.elapsed() < if moved_at.is_some() { WATCHED_FOR } else { MOVED_WITHIN } {
            let status = watch.status()?;
            let seconds = killed_at.elapsed().as_secs_f64();
            let Some(dormant) = status["calls_dormant"].as_object() else { continue };
            let stranded = self.count_held(is_stranded);
            if stranded == stranded_at_first && woken(&status) == woken_at_first {
                unmoved_s = seconds;
            }
            if moved_at.is_none() && stranded == 0 && dormant.values().all(|count| count == 0) {
                moved_at = Some(Instant::now());
                round.add("moved_all_s", seconds);
                round.add("moved_all_cpu_s", cpu_s()?);
                round.add("moving_s", seconds - unmoved_s);
            }
        }
        round.add("watched_s", killed_at.elapsed().as_secs_f64());
        round.add("watched_cpu_s", cpu_s()?);
        Ok(moved_at)
    }

    fn count_harm(&self, heard: &[usize], round: &mut Round) {
        let tally = self.rig.load.take_tally();
        let parties = self.rig.load.parties();
        let calls = &parties.calls.all;
        let kept = heard.iter().filter(|call| calls[**call].has_ended_well()).count();
        round.add("calls_lost", (self.held.len() - kept) as f64);
        let new = &calls[self.planned_calls..];
        round.add("new_calls", new.len() as f64);
        round.add("new_calls_failed", new.iter().filter(|it| !it.has_ended_well()).count() as f64);
        round.add("answers_503", tally.refusals as f64);
        round.add("repetitions", tally.repetitions as f64);
        for (name, times) in
            [("longest_set_up_ms", &tally.set_up_ms), ("longest_refresh_ms", &tally.refresh_ms)]
        {
            if let Some(longest) = percentile(times, 1.0) {
                round.add(name, longest);
            }
        }
        round.add("faults", tally.faults.values().sum::<u64>() as f64);
        for (fault, times) in &tally.faults {
            eprintln!("  after the death: {fault} ({times} times)");
        }
    }
}

impl Drop for Scene {
    fn drop(&mut self) {
        self.services.iter().for_each(Server::kill);
    }
}

/// The calls whose parties have heard each other after `since`, or soon do.
fn with_sound(rig: &Rig, calls: &[usize], since: Instant) -> Vec<usize> {
    let is_heard = |parties: &Parties, call: usize| parties.calls.sound.is_heard(call, since);
    rig.load.wait(4 * RTP_EVERY, |parties| {
        calls.iter().all(|&call| is_heard(parties, call) || !parties.calls.all[call].is_up())
    });
    let parties = rig.load.parties();
    calls.iter().copied().filter(|&call| is_heard(&parties, call)).collect()
}
