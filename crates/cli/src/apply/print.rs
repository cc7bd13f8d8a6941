//! What `rehome apply` prints for people. What several processes say alike is said once.

use admin_api::{ConfigDifference, ConfigNote};

use super::{Outcome, Process, Report};

/// Differences that are listed under one heading; `--json` has all.
const LINES_MAX: usize = 100;

/// Each text in the order of its line, with the processes that say it.
fn gathered(
    processes: &[Process],
    says: impl Fn(&Process) -> Vec<(u64, String)>,
) -> Vec<(String, String)> {
    let mut all = std::collections::BTreeMap::<_, Vec<&str>>::new();
    for process in processes {
        says(process).into_iter().for_each(|it| all.entry(it).or_default().push(&process.name));
    }
    let whose = |names: Vec<&str>| match names[..] {
        [""] => String::new(),
        _ => format!(" ({})", names.join(", ")),
    };
    all.into_iter().map(|((_, text), names)| (text, whose(names))).collect()
}

fn place(file: &str, line: u64) -> String {
    if line == 0 { file.into() } else { format!("{file}:{line}") }
}

fn note(file: &str, ConfigNote { line, what, remedy }: &ConfigNote) -> (u64, String) {
    let remedy = if remedy.is_empty() { String::new() } else { format!("\n  remedy: {remedy}") };
    (*line, format!("{}: {what}{remedy}", place(file, *line)))
}

fn difference(file: &str, difference: &ConfigDifference) -> (u64, String) {
    let ConfigDifference { key, line, before, after, .. } = difference;
    let change = match (before, after) {
        (Some(before), Some(after)) => format!("{key} = {after}, was {before}"),
        (None, Some(after)) => format!("{key} = {after}, new"),
        (before, None) => format!("{key} is gone, was {}", before.as_deref().unwrap_or_default()),
    };
    (*line, format!("{}: {change}", place(file, *line)))
}

fn names(processes: &[Process], is_meant: impl Fn(&Process) -> bool) -> String {
    let meant = processes.iter().filter(|process| is_meant(process));
    meant.map(called).collect::<Vec<_>>().join(", ")
}

fn called(process: &Process) -> &str {
    if process.name.is_empty() { "the process" } else { &process.name }
}

fn differences(file: &str, processes: &[Process], (heading, restart): (&str, bool)) -> Vec<String> {
    let all = gathered(processes, |process| {
        let meant = process.reply.differences.iter().filter(|it| it.needs_restart == restart);
        meant.map(|it| difference(file, it)).collect()
    });
    let mut lines = Vec::from_iter(all.first().map(|_| heading.to_owned()));
    lines.extend(all.iter().take(LINES_MAX).map(|(text, whose)| format!("  {text}{whose}")));
    if all.len() > LINES_MAX {
        lines.push(format!("  and {} more, which --json lists", all.len() - LINES_MAX));
    }
    lines
}

fn obstacles(file: &str, report: &Report) -> Vec<String> {
    let mut lines: Vec<_> = report.mistakes.iter().map(|it| note(file, it).1).collect();
    let said = |it: &Process| it.reply.mistakes.iter().map(|it| note(file, it)).collect();
    for (text, whose) in gathered(&report.processes, said) {
        let (what, remedy) = text.rsplit_once('\n').unwrap_or((&text, ""));
        lines.push(format!("{what}{whose}\n{remedy}"));
    }
    let error = |it: &Process| Some(format!("{}: {}", called(it), it.error.as_ref()?));
    lines.extend(report.processes.iter().filter_map(error));
    lines
}

pub(super) fn report(file: &str, report: &Report) -> String {
    let Report { outcome, processes, left_out, .. } = report;
    let mut lines = obstacles(file, report);
    match outcome {
        Outcome::Refused => {
            let is_silent =
                |it: &Process| it.error.as_ref().is_some_and(|it| it.starts_with("no an"));
            if processes.iter().any(is_silent) && !processes.iter().all(is_silent) {
                let silent = names(processes, is_silent).replace(' ', "");
                lines.push(format!(
                    "To go on without those that do not run, add --without {silent}"
                ));
            }
            lines.push("Nothing was changed.".into());
        }
        Outcome::Partly => {
            let (have, lack) = (|it: &Process| it.is_applied, |it: &Process| !it.is_applied);
            let have = Some(names(processes, have)).filter(|names| !names.is_empty());
            lines.extend(have.map(|have| format!("{file} is applied to {have}.")));
            let lack = names(processes, lack);
            lines.push(format!("It may not be applied to {lack}: run this command again."));
        }
        Outcome::Applied | Outcome::DryRun => lines = changes(file, processes, *outcome),
    }
    if !left_out.is_empty() && *outcome != Outcome::Refused {
        let left_out = left_out.join(", ");
        lines.push(format!("Left out: {left_out}. Apply the file again when all run."));
    }
    lines.into_iter().map(|line| line + "\n").collect()
}

fn changes(file: &str, processes: &[Process], outcome: Outcome) -> Vec<String> {
    let is_dry = outcome == Outcome::DryRun;
    let heading = if is_dry { "Would change at once:" } else { "Changed:" };
    let mut lines = differences(file, processes, (heading, false));
    lines.extend(differences(file, processes, ("Needs a restart:", true)));
    if lines.is_empty() {
        lines.push(format!("No key of {file} differs from what runs."));
    }
    let warned = |it: &Process| it.reply.warnings.iter().map(|it| note(file, it)).collect();
    let warnings = gathered(processes, warned).into_iter();
    lines.extend(warnings.map(|(text, whose)| format!("warning: {text}{whose}")));
    let all = names(processes, |_| true);
    if is_dry {
        lines.push(format!("{file} can be applied to {all}. Nothing was changed."));
        return lines;
    }
    for process in processes {
        let kept = process.reply.kept_in.as_ref();
        let name = called(process);
        lines.extend(kept.map(|path| format!("For its next start, {name} keeps it as {path}")));
    }
    lines.push(format!("{file} is applied to {all}."));
    let waiting = names(processes, |it| it.reply.differences.iter().any(|it| it.needs_restart));
    if !waiting.is_empty() {
        let how = if waiting.contains(',') { ", one after the other" } else { "" };
        lines.push(format!("Restart {waiting}{how}."));
    }
    lines
}
