//! The forms of a page of metrics: OpenMetrics or the classic text of Prometheus, with or without
//! the older names that break its conventions.
//!
//! All of them are made from the page as it is printed, in which each family is `# TYPE`, `# HELP`
//! and its samples. So no family can be forgotten.

use std::fmt::Write;

pub(crate) const CLASSIC_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

const TYPE: &str = "# TYPE ";
const END: &str = "# EOF\n";

/// The name, the kind, and the lines behind `# TYPE`, of each family.
pub(super) fn families(page: &str) -> impl Iterator<Item = (&str, &str, &str)> {
    let mut rest = page.strip_suffix(END).unwrap_or(page);
    std::iter::from_fn(move || {
        let (head, behind) = rest.strip_prefix(TYPE)?.split_once('\n')?;
        let (name, kind) = head.split_once(' ')?;
        let lines;
        (lines, rest) = behind.split_at(behind.find("\n# TYPE ").map_or(behind.len(), |at| at + 1));
        Some((name, kind, lines))
    })
}

/// The name that has replaced an older one, and what its values are divided by.
pub(super) fn successor(name: &str) -> Option<(String, f64)> {
    match name {
        // Only histograms and summaries may end in `_count`.
        "rehome_start_count" => Some(("rehome_starts".into(), 1.0)),
        name => Some((format!("{}_seconds", name.strip_suffix("_milliseconds")?), 1e3)),
    }
}

/// The families that replace the older ones of a page.
pub(super) fn successors(page: &str) -> String {
    let mut more = String::new();
    for (old, kind, lines) in families(page) {
        let Some((name, by)) = successor(old) else { continue };
        // Writing to a String cannot fail.
        let _ = writeln!(more, "{TYPE}{name} {kind}");
        for line in lines.lines() {
            let _ = writeln!(more, "{}", divided(&line.replacen(old, &name, 1), &name, by));
        }
    }
    more
}

/// A line of the family `name` in its new unit.
fn divided(line: &str, name: &str, by: f64) -> String {
    let divide = |text: &str| text.parse::<f64>().ok().map(|value| value / by);
    let Some(rest) = line.strip_prefix(name).filter(|rest| !rest.starts_with("_count")) else {
        return line.into();
    };
    let changed = if rest.starts_with("_bucket") {
        line.rsplit_once("le=\"").and_then(|(before, behind)| {
            let (end, behind) = behind.split_once('"')?;
            let end = divide(end).filter(|end| end.is_finite())?;
            Some(format!("{before}le=\"{end:?}\"{behind}"))
        })
    } else {
        line.rsplit_once(' ')
            .and_then(|(sample, value)| Some(format!("{sample} {}", divide(value)?)))
    };
    changed.unwrap_or_else(|| line.into())
}

/// Whether a client with this `Accept` likes the classic text better than OpenMetrics.
pub(crate) fn wants_classic(accept: &str) -> bool {
    let weight = |wanted: &str| {
        let weights = accept.split(',').filter_map(|range| {
            let mut parts = range.split(';').map(str::trim);
            parts.next().filter(|kind| kind.eq_ignore_ascii_case(wanted))?;
            parts.find_map(|part| part.strip_prefix("q=")).map_or(Some(1.0), |q| q.parse().ok())
        });
        weights.fold(0.0, f64::max)
    };
    weight("text/plain") > weight("application/openmetrics-text")
}

/// The page in the form that was asked for.
pub(crate) fn reform(page: &str, is_classic: bool, has_old_names: bool) -> String {
    let mut text = String::with_capacity(page.len());
    for (name, kind, lines) in families(page) {
        if !has_old_names && successor(name).is_some() {
            continue;
        }
        // In the classic text, a family of counters has the name of its samples.
        let total = if is_classic && kind == "counter" { "_total" } else { "" };
        let lines = lines.replacen(name, &format!("{name}{total}"), 1);
        let _ = write!(text, "{TYPE}{name}{total} {kind}\n{lines}");
    }
    text + if is_classic { "" } else { END }
}

#[cfg(test)]
mod tests;
