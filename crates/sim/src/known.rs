//! The list of faults of the product that the world `hosts` finds, and that are not mended yet.
//!
//! An entry is no excuse. It names one run and all that its phones complain of, and the run fails
//! when it has one complaint more or less. Deliberately absent: patterns.

use std::collections::{BTreeMap, BTreeSet};
use std::{fmt, io};

use sim::mixed::Complaint;
use sim::mixed::hosts::Scenario;

const HEADER: &str = "\
# Faults of the product that `cargo xtask sim --world hosts` finds; `--accept CAUSE` writes this.
# Below each `= cause` are its scenarios with their seeds, and the complaints of each such run.
# Lines that begin with `>` explain the cause. The causes are model-labelled.
";

/// The name of a scenario, and the seed of its calls.
pub(crate) type Run = (String, u64);

/// What went wrong in a run, and in which kinds of calls. Times and the numbers of calls are left
/// out, because each change of timing would alter them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Symptoms(BTreeSet<String>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    cause: String,
    symptoms: Symptoms,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KnownFaults {
    entries: BTreeMap<Run, Entry>,
    /// The lines that explain each cause. A cause with such lines stays even if no run shows it.
    notes: BTreeMap<String, Vec<String>>,
}

/// How a run compares with the list.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict<'a> {
    Clean,
    /// The run has exactly the listed complaints, which have this cause.
    Known(&'a str),
    /// The run has `new` complaints that the list lacks, or listed ones are `gone`.
    Differs {
        new: Vec<&'a str>,
        gone: Vec<&'a str>,
    },
}

impl Symptoms {
    pub(crate) fn of(complaints: &[Complaint]) -> Self {
        let mut labels: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
        for Complaint { rule, what, .. } in complaints {
            let labelled = what.strip_prefix('[').and_then(|rest| rest.split_once("] "));
            let (label, text) = labelled.unwrap_or(("plain", what));
            labels.entry(format!("{rule:?}: {}", without_numbers(text))).or_default().insert(label);
        }
        let mut lines = BTreeSet::new();
        for (text, labels) in labels {
            lines.insert(format!("{text} [{}]", Vec::from_iter(labels).join(", ")));
        }
        Self(lines)
    }
}

/// Turns `call 3: user3 got 408 to BYE; details` into `user got 408 to BYE`.
fn without_numbers(complaint: &str) -> String {
    let text = complaint.split(';').next().unwrap_or(complaint);
    let text = text.split_once(": ").map_or(text, |(_call, rest)| rest);
    let (who, what) = text.split_once(' ').unwrap_or((text, ""));
    format!("{} {what}", who.trim_end_matches(|it: char| it.is_ascii_digit()))
}

/// Reads the argument of `--accept`, which becomes one line of the list.
pub(crate) fn read_cause(text: &str) -> Result<String, &'static str> {
    let cause = Vec::from_iter(text.split_whitespace()).join(" ");
    if cause.is_empty() { Err("say in a few words why the runs fail") } else { Ok(cause) }
}

impl KnownFaults {
    pub(crate) fn parse(text: &str) -> io::Result<Self> {
        let mut entries = BTreeMap::new();
        let mut notes: BTreeMap<String, Vec<String>> = BTreeMap::new();
        let mut cause: Option<&str> = None;
        let mut entry: Option<&mut Entry> = None;
        for (index, line) in text.lines().map(str::trim_end).enumerate() {
            let mistake = |what: &str| io::Error::other(format!("line {}: {what}", index + 1));
            if let Some(words) = line.strip_prefix("= ") {
                cause = Some(words);
            } else if let Some(note) = line.strip_prefix("> ")
                && let Some(cause) = cause
            {
                notes.entry(cause.to_owned()).or_default().push(note.to_owned());
            } else if line.starts_with([' ', '\t']) {
                let entry = entry.as_mut().ok_or_else(|| mistake("name a scenario first"))?;
                entry.symptoms.0.insert(line.trim_start().into());
            } else if !line.is_empty() && !line.starts_with('#') {
                let cause = cause.ok_or_else(|| mistake("write `= CAUSE` first"))?.to_owned();
                let (name, seed) = line.split_once(' ').unwrap_or((line, ""));
                let seed = seed.parse().map_err(|_| mistake("write `SCENARIO SEED`"))?;
                let scenario = name.parse::<Scenario>().map_err(|why| mistake(&why.to_string()))?;
                let empty = Entry { cause, symptoms: Symptoms::default() };
                let run = (scenario.to_string(), seed);
                if entries.contains_key(&run) {
                    return Err(mistake("this run is listed already: keep one entry"));
                }
                entry = Some(entries.entry(run).or_insert(empty));
            }
        }
        if let Some(((name, _), _)) = entries.iter().find(|(_, it)| it.symptoms.0.is_empty()) {
            return Err(io::Error::other(format!("{name} has no complaint: remove it")));
        }
        Ok(Self { entries, notes })
    }

    pub(crate) fn runs(&self) -> impl Iterator<Item = &Run> {
        self.entries.keys()
    }

    pub(crate) fn judge<'a>(&'a self, run: &Run, seen: &'a Symptoms) -> Verdict<'a> {
        static NONE: Symptoms = Symptoms(BTreeSet::new());
        let entry = self.entries.get(run);
        let listed = entry.map_or(&NONE, |entry| &entry.symptoms);
        if listed == seen {
            return entry.map_or(Verdict::Clean, |entry| Verdict::Known(&entry.cause));
        }
        Verdict::Differs {
            new: seen.0.difference(&listed.0).map(String::as_str).collect(),
            gone: listed.0.difference(&seen.0).map(String::as_str).collect(),
        }
    }

    /// Makes the list agree with a run. A run that is listed already keeps its cause.
    pub(crate) fn accept(&mut self, run: Run, symptoms: Symptoms, cause: &str) {
        let cause = self.entries.remove(&run).map_or(cause.to_owned(), |entry| entry.cause);
        if !symptoms.0.is_empty() {
            self.entries.insert(run, Entry { cause, symptoms });
        }
    }
}

impl fmt::Display for KnownFaults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(HEADER)?;
        let of_runs = self.entries.values().map(|entry| &entry.cause);
        let causes: BTreeSet<&String> = of_runs.chain(self.notes.keys()).collect();
        for cause in causes {
            writeln!(f, "\n= {cause}")?;
            for note in self.notes.get(cause).into_iter().flatten() {
                writeln!(f, "> {note}")?;
            }
            for ((name, seed), entry) in
                self.entries.iter().filter(|(_, entry)| entry.cause == *cause)
            {
                writeln!(f, "{name} {seed}")?;
                for complaint in &entry.symptoms.0 {
                    writeln!(f, "  {complaint}")?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
