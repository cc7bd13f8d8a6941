//! Reads the guarantees off a run that has ended: by itself, and beside the run without a kill.

use std::collections::BTreeSet;

use call::NoticeKind;
use interface::RefusedKind;
use interface::protocol::{Action, Happened};

use crate::ladder::{brief, printable};
use crate::report::{Finding, Guarantee};
use crate::services::Asked;
use crate::subject::Taken;
use crate::world::{STEPS_AT_ONCE_MAX, World};

/// What the container stores of an application's state.
const STATE_BYTES_MAX: usize = 8 * 1024;

/// What is wrong in any run, whatever was lost in it.
pub(crate) fn mistakes(world: &World) -> Vec<Finding> {
    let mut found: Vec<Finding> = world.steps.iter().filter_map(of_step).collect();
    // A notice repeats what a step has shown, except for what the container refuses a server.
    if found.is_empty() {
        found.extend(world.notices.iter().filter_map(|notice| {
            let guarantee = match notice.kind {
                NoticeKind::Refused if is_heard_failure(world, &notice.text) => return None,
                NoticeKind::Refused | NoticeKind::Full => Guarantee::NothingRefused,
                NoticeKind::Undelivered => Guarantee::ToldOnce,
                _ => return None,
            };
            Some((guarantee, format!("`{}`: {}", notice.application, printable(&notice.text))))
        }));
    }
    if let Some(Taken { step, .. }) = world.steps.last().filter(|_| world.is_stuck()) {
        let name = &step.application;
        let what = format!("`{name}` is in a loop: {STEPS_AT_ONCE_MAX} steps without any pause");
        found.push((Guarantee::Steady, what));
    }
    found
}

/// A sound that fails is no mistake of an application that hears of it: the call goes on.
fn is_heard_failure(world: &World, notice: &str) -> bool {
    let mut events = world.steps.iter().map(|taken| &taken.step.event);
    events.any(|it| matches!(it, Happened::SoundFailed { reason, .. } if notice.ends_with(reason)))
}

fn of_step(Taken { step, made }: &Taken) -> Option<Finding> {
    let mut results = made.actions.iter().zip(&made.results);
    let refused = results.find_map(|(action, result)| {
        Some((action, result.as_ref().err().filter(|it| it.kind != RefusedKind::TooLate)?))
    });
    let bytes = made.state.to_string().len();
    let (guarantee, what) = match (refused, &made.error) {
        (Some((action, why)), _) => {
            (Guarantee::NothingRefused, format!("{} was refused: {why}", brief(action)))
        }
        (_, Some(error)) if error.starts_with("the state cannot be") => {
            (Guarantee::Storable, error.clone())
        }
        (_, Some(error)) => (Guarantee::NothingRefused, error.clone()),
        _ if bytes > STATE_BYTES_MAX => (Guarantee::Storable, format!("a state of {bytes} bytes")),
        _ => return None,
    };
    Some((guarantee, format!("`{}` at {}: {what}", step.application, brief(&step.event))))
}

/// A call that an application held back for as long as it can.
pub(crate) fn unsteady(world: &World) -> Option<Finding> {
    let says = |it: &Taken, steady| it.made.actions.contains(&Action::Steady { steady });
    let holders = world.steps.iter().enumerate().filter(|(_, taken)| {
        let record = call::record_of_call(&taken.step.call);
        says(taken, false) && record.is_some_and(|record| world.overruled.contains(&record))
    });
    let (_, longest) = holders.rev().max_by_key(|(number, Taken { step, .. })| {
        let is_its =
            |it: &&Taken| it.step.application == step.application && it.step.call == step.call;
        let end = world.steps[*number..].iter().filter(is_its).find(|it| says(it, true));
        end.map_or(u64::MAX, |end| end.step.now_ms.saturating_sub(step.now_ms))
    })?;
    let what = format!(
        "`{}` said steady(false) at {} and kept the call unreplicated for {} s, after which \
         Rehome overruled it; until then the call would have died with its site",
        longest.step.application,
        brief(&longest.step.event),
        replica::Pace::default().disregarded_max.as_secs()
    );
    Some((Guarantee::Steady, what))
}

fn told<'a>(world: &'a World) -> impl Iterator<Item = &'a Asked> {
    world.services.heard.iter().filter(|asked| asked.is_tell)
}

/// Whether two tells mean the same thing: their names may differ by a time or a count.
fn is_alike(one: &Asked, other: &Asked) -> bool {
    let stem = |it: &Asked| it.name.replace(|c: char| c.is_ascii_digit(), "");
    (&one.service, &one.call, stem(one)) == (&other.service, &other.call, stem(other))
}

fn times(world: &World, tell: &Asked) -> usize {
    told(world).filter(|other| is_alike(tell, other)).count()
}

/// Something that is told once when nothing dies, and more often in this run. A series, such as one
/// tell for each minute, is not judged: a kill may make a call a little longer.
pub(crate) fn told_twice(plain: &World, world: &World) -> Option<Finding> {
    let tell = told(plain).find(|it| times(plain, it) == 1 && times(world, it) > 1)?;
    let alike = told(world).filter(|it| is_alike(tell, it));
    let names: Vec<String> = alike.map(|it| format!("`{}`", it.name)).collect();
    let what = format!(
        "`{}` was told the same thing twice, as {}; it knows a repetition by the name alone",
        tell.service,
        names.join(" and ")
    );
    Some((Guarantee::ToldOnce, printable(&what)))
}

/// What this run lacks, though nothing was lost in it.
pub(crate) fn lacks(plain: &World, world: &World) -> Vec<Finding> {
    let never =
        told(plain).find(|it| times(world, it) == 0).map(|Asked { service, name, .. }| {
            let what =
                format!("`{service}` was never told `{name}`, which it is when nothing dies");
            (Guarantee::ToldOnce, printable(&what))
        });
    let counts = [
        ("calls with an accounting record", accounted(world), accounted(plain)),
        ("legs", legs(world), legs(plain)),
    ];
    let differs = counts.into_iter().find(|(_, here, usual)| here != usual);
    let differs = differs.map(|(what, here, usual)| {
        (Guarantee::Survives, format!("there are {here} {what}, and {usual} when nothing dies"))
    });
    never.into_iter().chain(differs).collect()
}

/// A refused INVITE that is repeated to the other site has a record at each of them.
fn accounted(world: &World) -> usize {
    world.accounts.iter().map(|account| account.key).collect::<BTreeSet<_>>().len()
}

fn legs(world: &World) -> usize {
    world.phones.lines.iter().filter(|line| line.is_call()).count()
}

/// A step that a server which was killed before it takes otherwise than one that lived.
pub(crate) fn forgotten(plain: &World, world: &World) -> Option<Finding> {
    let mut pairs = plain.steps.iter().zip(&world.steps).skip(1);
    let (usual, now) = pairs.find(|(a, b)| a.step == b.step && !a.made.is_like(&b.made))?;
    let what = format!(
        "`{}` answers {} with {}, but with {} after its server was started again",
        now.step.application,
        brief(&now.step.event),
        usual.made.beside(&now.made),
        now.made.beside(&usual.made)
    );
    Some((Guarantee::NothingOutside, what))
}
