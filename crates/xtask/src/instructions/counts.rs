//! What callgrind has counted, by part and by function, and what has grown between two counts.

use std::collections::BTreeMap;

/// A part that costs so many times what it did is told.
pub(super) const TOLD_FROM: f64 = 1.03;
/// Functions that are named as the place of a rise.
const PLACES: usize = 8;
const WHOLE: &str = "whole call";

/// Each part is what its functions cost with all that they call, so `print` is also within `step`.
/// A function is known by a piece of its path and by its name.
const PARTS: &[(&str, &[(&str, &str)])] = &[
    ("parse", &[("sip_message::", "parse_datagram")]),
    ("step", &[("::Call>", "step"), ("::Call>", "step_since")]),
    (
        "put",
        &[("::Call>", "encode"), ("::Call>", "encode_in"), ("replica::Replica", "handle_input")],
    ),
    ("print", &[("sip_message::message::", "print"), ("sip_message::message::", "print_into")]),
];

/// Instructions per call.
pub(super) struct Counts {
    /// Of each function itself.
    own: BTreeMap<String, f64>,
    /// By caller and callee: of the callee, with all that it calls.
    calls: BTreeMap<(String, String), f64>,
}

impl Counts {
    /// Reads callgrind's format, with names written out, of a run of so many calls.
    pub(super) fn read(text: &str, calls: u32) -> Result<Self, String> {
        let mut counts = Self { own: BTreeMap::new(), calls: BTreeMap::new() };
        let (mut caller, mut callee, mut is_of_callee) = (String::new(), String::new(), false);
        for line in text.lines() {
            if let Some(name) = line.strip_prefix("fn=") {
                caller = plain(name);
            } else if let Some(name) = line.strip_prefix("cfn=") {
                callee = plain(name);
            } else if line.starts_with("calls=") {
                is_of_callee = true;
            } else if line
                .starts_with(|first: char| first.is_ascii_digit() || "+-*".contains(first))
            {
                let cost = line.split(' ').nth(1).and_then(|cost| cost.parse::<f64>().ok());
                let sum = if std::mem::take(&mut is_of_callee) {
                    counts.calls.entry((caller.clone(), callee.clone())).or_default()
                } else {
                    counts.own.entry(caller.clone()).or_default()
                };
                *sum += cost.unwrap_or(0.0) / f64::from(calls);
            }
        }
        if counts.own.values().all(|cost| *cost == 0.0) {
            return Err("callgrind counted nothing: is `turn::carry` still there?".to_owned());
        }
        Ok(counts)
    }

    /// The cost of each part, and last of the whole; 0 for a part whose functions never ran.
    fn parts(&self) -> Vec<(&'static str, f64)> {
        let cost = |functions: &[(&str, &str)]| {
            let is_in = |full: &str| {
                let is = |(path, name): &(&str, &str)| {
                    full.rsplit_once("::").is_some_and(|it| it.0.contains(path) && it.1 == *name)
                };
                functions.iter().any(is)
            };
            let entries = self.calls.iter().filter(|((from, to), _)| !is_in(from) && is_in(to));
            entries.fold(0.0, |sum, (_, cost)| sum + cost)
        };
        let parts = PARTS.iter().map(|(name, functions)| (*name, cost(functions)));
        parts.chain([(WHOLE, self.whole())]).collect()
    }

    pub(super) fn whole(&self) -> f64 {
        self.own.values().sum()
    }
}

/// A name without the number that LLVM adds, which differs from build to build.
fn plain(name: &str) -> String {
    name.split(".llvm.").next().unwrap_or(name).to_owned()
}

pub(super) fn table(now: &Counts, before: Option<&Counts>) -> String {
    let mut text = format!("{:<20} {:>10}", "instructions a call", "now");
    text += if before.is_some() { "     before    change\n" } else { "\n" };
    let before = before.map(Counts::parts);
    for (nth, (name, cost)) in now.parts().into_iter().enumerate() {
        text += &format!("{name:<20} {cost:>10.0}");
        let earlier = before.as_ref().map(|parts| parts[nth].1).filter(|earlier| *earlier > 0.0);
        if cost == 0.0 {
            text += "  its functions did not run: correct PARTS in bench/instructions/counts.rs";
        } else if let Some(earlier) = earlier {
            text += &format!(" {earlier:>10.0} {:>+7.1} %", (cost / earlier - 1.0) * 100.0);
        }
        text.push('\n');
    }
    text
}

/// Names the parts that have become dearer, and the functions that have grown most.
pub(super) fn verdict(now: &Counts, before: &Counts) -> String {
    let mut text = String::new();
    for ((name, cost), (_, earlier)) in now.parts().into_iter().zip(before.parts()) {
        if earlier > 0.0 && cost >= earlier * TOLD_FROM {
            text += &format!("DEARER: {name} costs {:.1} % more\n", (cost / earlier - 1.0) * 100.0);
        }
    }
    if text.is_empty() {
        return format!("no part costs {:.0} % more\n", (TOLD_FROM - 1.0) * 100.0);
    }
    text += "the functions that grew most, in instructions a call:\n";
    let callers = growth(&now.calls, &before.calls);
    for (function, more) in growth(&now.own, &before.own).into_iter().take(PLACES) {
        text += &format!("{more:>+9.0}  {}\n", short(function));
        if let Some(((caller, _), _)) = callers.iter().find(|((_, callee), _)| callee == function) {
            text += &format!("{:>11}  most for {}\n", "", short(caller));
        }
    }
    text
}

/// A long name loses its middle, where the parameters of its type are.
fn short(name: &str) -> String {
    match name.rsplit_once("::") {
        Some((path, last)) if name.len() > 100 => format!("{path:.70}...::{last:.40}"),
        Some(_) | None => name.to_owned(),
    }
}

/// What has grown by an instruction or more, the most first.
fn growth<'a, K: Ord>(now: &'a BTreeMap<K, f64>, before: &BTreeMap<K, f64>) -> Vec<(&'a K, f64)> {
    let more = now.iter().map(|(key, cost)| (key, cost - before.get(key).unwrap_or(&0.0)));
    let mut grown: Vec<_> = more.filter(|(_, more)| *more >= 1.0).collect();
    grown.sort_by(|one, other| other.1.total_cmp(&one.1));
    grown
}

#[cfg(test)]
mod tests;
