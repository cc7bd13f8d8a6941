//! Gives an application the steps of a run again, without a container, and compares what it makes
//! of steps that are the same.
//!
//! The calls get ids that the application has never seen. Their steps come backwards first, so that
//! nothing can be remembered of earlier ones, and then forwards, each of them twice. That finds a
//! global variable, too, which a new engine in the same process would still see.

use std::hash::{BuildHasher, RandomState};

use interface::Refused;
use interface::host::{Container, Hosted};
use interface::protocol::{Action, Step};

use crate::ladder::brief;
use crate::report::{Finding, Guarantee};
use crate::subject::{Code, Made, Subject, Taken};
use crate::unstored;

/// Examines those of the steps that are this application's.
pub(crate) fn examine(subject: &Subject, steps: &[Taken]) -> Vec<Finding> {
    let is_its = |taken: &&Taken| taken.step.application == subject.deployed.name;
    let steps: Vec<&Taken> = steps.iter().filter(is_its).collect();
    match &subject.code {
        Code::Server(server) => repeat(&steps, &|key, step, _| {
            let json = serde_json::to_vec(step).expect("a step is plain data");
            Made::by_server(step, &server.post(key, &step.call, &json))
        }),
        Code::Rust { make, unstored } => {
            let application = make();
            let found = repeat(&steps, &|_, step, before| again(&*application, step, before));
            if found.is_empty() { Vec::from_iter(in_memory(&*unstored(), steps)) } else { found }
        }
    }
}

/// `take` gets an idempotency key, the step, and what was made of that step in the run.
fn repeat(steps: &[&Taken], take: &dyn Fn(&str, &Step, &Made) -> Made) -> Vec<Finding> {
    let random = RandomState::new();
    let take = |number: usize, pass: &str| {
        let Taken { step, made } = steps[number];
        let call = format!("{:032x}-00000000", random.hash_one(&step.call));
        let key = format!("{:032x}", random.hash_one((number, pass)));
        take(&key, &Step { call, ..step.clone() }, made)
    };
    let backwards: Vec<Made> = (0..steps.len()).rev().map(|it| take(it, "backwards")).collect();
    let compare = |(number, alone): (usize, &Made)| {
        let (first, second) = (take(number, "forwards"), take(number, "forwards"));
        let Step { application, event, .. } = &steps[number].step;
        let event = brief(event);
        // A step that uses up what was remembered gives the same again as when it comes alone.
        let is_remembered = first.is_like(&second) || alone.is_like(&second);
        if is_remembered && !first.is_like(alone) {
            let (with, without) = (first.beside(alone), alone.beside(&first));
            let what = format!(
                "`{application}` answers {event} with {with} if it has seen the earlier steps of \
                 the call, and with {without} if not, though the state is the same"
            );
            return Some((Guarantee::NothingOutside, what));
        }
        let (one, other) = (first.beside(&second), second.beside(&first));
        let what = format!(
            "`{application}` got {event} twice with the same state, and answered first with {one} \
             and then with {other}"
        );
        (!first.is_like(&second)).then_some((Guarantee::Pure, what))
    };
    backwards.iter().rev().enumerate().filter_map(compare).collect()
}

fn in_memory(application: &dyn Hosted, mut steps: Vec<&Taken>) -> Option<Finding> {
    steps.sort_by_key(|taken| &taken.step.call);
    let mut left = None;
    for Taken { step, made } in steps {
        if left.replace((&step.call, &made.state)) != Some((&step.call, &step.state)) {
            unstored::forget();
        }
        let kept = again(application, step, made);
        if kept.actions != made.actions {
            let what = format!(
                "`{}` answers {} with {kept} if its state stays in memory, but with {made} after \
                 it was stored as {}",
                step.application,
                brief(&step.event),
                step.state
            );
            return Some((Guarantee::Storable, what));
        }
    }
    None
}

fn again(application: &dyn Hosted, step: &Step, before: &Made) -> Made {
    Made::by_callback(application, step, &mut AsBefore(before.results.iter())).0
}

/// Says to each action what the real container said in the run.
struct AsBefore<'a>(std::slice::Iter<'a, Result<(), Refused>>);

impl Container for AsBefore<'_> {
    fn act(&mut self, _: Action) -> Result<(), Refused> {
        self.0.next().cloned().unwrap_or(Ok(()))
    }
}
