//! The two forms of a page of metrics: OpenMetrics, and the classic text of Prometheus.
//!
//! Both are made from the page as it is printed, in which each family is `# TYPE`, `# HELP` and its
//! samples. So no family can be forgotten.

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
pub(crate) fn reform(page: &str, is_classic: bool) -> String {
    let mut text = String::with_capacity(page.len());
    for (name, kind, lines) in families(page) {
        // In the classic text, a family of counters has the name of its samples.
        let total = if is_classic && kind == "counter" { "_total" } else { "" };
        let lines = lines.replacen(name, &format!("{name}{total}"), 1);
        let _ = write!(text, "{TYPE}{name}{total} {kind}\n{lines}");
    }
    text + if is_classic { "" } else { END }
}

#[cfg(test)]
mod tests;
