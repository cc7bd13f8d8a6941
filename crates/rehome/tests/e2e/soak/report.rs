//! What a soak found, as text and as JSON.

use serde_json::{Value, json};

use super::faults::Struck;
use super::plan::Plan;
use super::verdict::{Loss, Verdict, Was};
use super::watch::{Files, JUDGED_AFTER, Memory};
use crate::harness::stage::Stage;

pub(super) struct Report<'a> {
    pub(super) plan: &'a Plan,
    /// When the first call was placed, in seconds since 1970.
    pub(super) began: f64,
    pub(super) struck: Vec<Struck>,
    pub(super) verdict: Verdict,
    /// How often a user's phone has rung, and how often the trunk has registered.
    pub(super) rings_and_registrations: (u64, usize),
    pub(super) files: Vec<Files>,
    pub(super) memory: Vec<Memory>,
    /// What fails the run.
    pub(super) problems: Vec<String>,
}

impl Report<'_> {
    /// Prints it, and stores it where the plan says.
    pub(super) fn tell(&self, stage: &Stage) {
        for loss in &self.verdict.losses {
            let fault = loss.fault.map(|place| &self.struck[place]).map_or_else(
                || "there was no fault".to_owned(),
                |one| format!("at {:.1} s {}", self.since(one.began), one.fault),
            );
            println!(
                "{}: call {} ({}), dialled at {:.1} s, was {} when {fault}; {}",
                if loss.is_allowed { "lost" } else { "LOST AGAINST THE PROMISES" },
                loss.call.name,
                loss.key.as_deref().unwrap_or("it never rang"),
                self.dialled(loss),
                loss.was.as_str(),
                loss.seen
            );
        }
        for Files { role, at_start, at_end } in &self.files {
            println!("open files of role {role}: at most {at_start} at the start, {at_end} now");
        }
        for Memory { name, seconds, kib: [first, second, third] } in &self.memory {
            println!(
                "memory of {name}, which lived {seconds:.0} s: {first}, {second}, {third} KiB"
            );
        }
        stage.say(&self.summary());
        if let Some(file) = &self.plan.json {
            let written = std::fs::write(file, format!("{}\n", self.to_json()));
            written.unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        }
    }

    fn summary(&self) -> String {
        let Verdict { placed, whole, losses } = &self.verdict;
        let lost = |was| losses.iter().filter(|loss| loss.was == was).count();
        let (rings, registrations) = self.rings_and_registrations;
        let needed = (self.plan.plateau() + JUDGED_AFTER).as_secs();
        let memory = match self.memory.len() {
            0 => format!("the run is too short to judge memory: no process lived for {needed} s"),
            lives => format!("the memory of {lives} processes was judged"),
        };
        let outcome = match self.problems.len() {
            0 => "records equalled calls after each fault, and none is left".to_owned(),
            problems => format!("FAILED with {problems} problems"),
        };
        format!(
            "{}; {} of {} calls of SIPp, {} of {} of baresip and {} of {} long ones went well; \
             lost: {} in set-up, {} at risk, {} protected; users were rung {rings} times, and the \
             trunk registered {registrations} times; {memory}; {outcome}",
            self.plan,
            whole[0],
            placed[0],
            whole[1],
            placed[1],
            whole[2],
            placed[2],
            lost(Was::InSetUp),
            lost(Was::AtRisk),
            lost(Was::Protected),
        )
    }

    fn since(&self, time: f64) -> f64 {
        ((time - self.began) * 10.0).round() / 10.0
    }

    fn dialled(&self, loss: &Loss) -> f64 {
        self.since(loss.call.steps.invited.unwrap_or(self.began))
    }

    fn to_json(&self) -> Value {
        let Verdict { placed, whole, losses } = &self.verdict;
        let fault = |one: &Struck| {
            let (began, over) = (self.since(one.began), self.since(one.over));
            json!({ "what": one.fault.to_string(), "at_s": began, "whole_at_s": over })
        };
        let loss = |loss: &Loss| {
            json!({
                "call": loss.call.name,
                "key": loss.key,
                "dialled_at_s": self.dialled(loss),
                "fault": loss.fault,
                "was": loss.was.as_str(),
                "seen": loss.seen,
                "allowed": loss.is_allowed,
            })
        };
        let files =
            |it: &Files| json!({ "role": it.role, "at_start": it.at_start, "at_end": it.at_end });
        let memory = |it: &Memory| {
            let lived = it.seconds.round();
            json!({ "process": it.name, "lived_s": lived, "thirds_kib": it.kib })
        };
        json!({
            "seed": self.plan.seed,
            "seconds": self.plan.length.as_secs(),
            "calls_per_s": self.plan.rate,
            "sipp": { "placed": placed[0], "whole": whole[0] },
            "baresip": { "placed": placed[1], "whole": whole[1] },
            "long": { "placed": placed[2], "whole": whole[2] },
            "one_process": self.plan.is_one_process,
            "faults": self.struck.iter().map(fault).collect::<Vec<_>>(),
            "lost": losses.iter().map(loss).collect::<Vec<_>>(),
            "files": self.files.iter().map(files).collect::<Vec<_>>(),
            "memory": self.memory.iter().map(memory).collect::<Vec<_>>(),
            "problems": self.problems,
        })
    }
}
