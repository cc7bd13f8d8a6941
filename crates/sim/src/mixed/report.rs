//! What runs came to: complaints, and counts of what was really exercised.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::AddAssign;
use std::time::Duration;

use super::judge::{Excuse, Rule};

/// A complaint that nothing excuses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Complaint {
    /// When it was made.
    pub at: Duration,
    /// What was broken.
    pub rule: Rule,
    /// Who saw what.
    pub what: String,
}

impl fmt::Display for Complaint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} at {:.3} s: {}", self.rule, self.at.as_secs_f64(), self.what)
    }
}

/// The sums of one run, or of many.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// Virtual time.
    pub lasted: Duration,
    /// How often each thing was done or checked.
    pub counts: BTreeMap<&'static str, u64>,
    /// How many runs had each layout and each sequence of faults.
    pub runs: BTreeMap<&'static str, u64>,
    /// Complaints that were excused.
    pub excused: BTreeMap<Excuse, u64>,
    /// From the kill of a site to the first answer in one of its calls, where nothing else failed.
    pub failovers: Vec<Duration>,
}

impl Report {
    pub(super) fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    /// How often something was counted.
    #[must_use]
    pub fn counted(&self, what: &str) -> u64 {
        self.counts.get(what).copied().unwrap_or(0)
    }
}

impl AddAssign for Report {
    fn add_assign(&mut self, other: Self) {
        fn add<K: Ord>(sums: &mut BTreeMap<K, u64>, more: BTreeMap<K, u64>) {
            more.into_iter().for_each(|(key, count)| *sums.entry(key).or_default() += count);
        }
        self.lasted += other.lasted;
        add(&mut self.counts, other.counts);
        add(&mut self.runs, other.runs);
        add(&mut self.excused, other.excused);
        self.failovers.extend(other.failovers);
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (what, count) in &self.runs {
            writeln!(f, "{count:>9}  runs: {what}")?;
        }
        for (what, count) in &self.counts {
            writeln!(f, "{count:>9}  {what}")?;
        }
        for (excuse, count) in &self.excused {
            writeln!(f, "{count:>9}  complaints excused: {excuse:?}")?;
        }
        let mut times: Vec<f64> = self.failovers.iter().map(Duration::as_secs_f64).collect();
        times.sort_by(f64::total_cmp);
        let Some(longest) = times.last() else { return Ok(()) };
        let (count, median) = (times.len(), times[times.len() / 2]);
        writeln!(
            f,
            "{count:>9}  times from a kill to the first answer: median {median:.2} s, longest \
             {longest:.2} s"
        )
    }
}
