//! The figures of all rounds of two servers, as a table and as JSON. A name ends with its unit.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::spread::{Spread, short};

/// The figures of one round. Those of a single host or process have its name after a dot.
#[derive(Default)]
pub(super) struct Round(BTreeMap<String, f64>);

impl Round {
    pub(super) fn add(&mut self, name: &str, value: f64) {
        *self.0.entry(name.to_owned()).or_default() += value;
    }

    /// All its figures in one line.
    pub(super) fn text(&self) -> String {
        let figures = self.0.iter().map(|(name, value)| format!("{name} {}", short(*value)));
        Vec::from_iter(figures).join(", ")
    }
}

pub(super) struct Comparison {
    /// The name of Rehome's column, and that of what it is compared with.
    columns: [&'static str; 2],
    rounds: BTreeMap<&'static str, Vec<Round>>,
    goals: Vec<Goal>,
    pub(super) missed_duties: Vec<String>,
}

struct Goal {
    what: String,
    value: f64,
    at_most: f64,
}

impl Comparison {
    pub(super) fn with(other: &'static str) -> Self {
        Self {
            columns: ["rehome", other],
            rounds: BTreeMap::new(),
            goals: Vec::new(),
            missed_duties: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, column: &'static str, round: Round, missed_duties: &[String]) {
        let rounds = self.rounds.entry(column).or_default();
        rounds.push(round);
        for duty in missed_duties {
            self.missed_duties.push(format!("{column}, round {}: {duty}", rounds.len()));
        }
    }

    fn values(&self, column: &str, name: &str) -> Vec<f64> {
        let rounds = self.rounds.get(column).into_iter().flatten();
        rounds.filter_map(|round| round.0.get(name).copied()).collect()
    }

    /// Rehome's figure.
    pub(super) fn own(&self, name: &str) -> Option<Spread> {
        Spread::of(self.values(self.columns[0], name))
    }

    /// The mean of Rehome's rounds, for work that comes in bursts which a median would hide.
    pub(super) fn own_mean(&self, name: &str) -> Option<f64> {
        let values = self.values(self.columns[0], name);
        (!values.is_empty()).then(|| values.iter().sum::<f64>() / values.len() as f64)
    }

    /// The ratio of the medians, with the least and the most of the single rounds.
    pub(super) fn ratio(&self, name: &str) -> Option<Spread> {
        let [own, other] = self.columns.map(|column| self.values(column, name));
        if other.contains(&0.0) {
            return None;
        }
        let median = self.own(name)?.median / Spread::of(other.clone())?.median;
        let single = own.iter().zip(&other).map(|(own, other)| own / other);
        Some(Spread { median, ..Spread::of(single.chain([median]))? })
    }

    /// A goal whose figure was not measured is left out.
    pub(super) fn judge(&mut self, what: &str, value: Option<f64>, at_most: f64) {
        self.goals.extend(value.map(|value| Goal { what: what.to_owned(), value, at_most }));
    }

    pub(super) fn judge_ratio(&mut self, name: &str, at_most: f64) {
        let what = format!("{name} against {}", self.columns[1]);
        self.judge(&what, self.ratio(name).map(|ratio| ratio.median), at_most);
    }

    fn names(&self) -> BTreeSet<&String> {
        self.rounds.values().flatten().flat_map(|round| round.0.keys()).collect()
    }

    pub(super) fn table(&self, title: &str) -> String {
        let line = |name: &str, own: &str, other: &str, ratio: &str| {
            format!("{name:<34} {own:<26} {other:<26} {ratio}").trim_end().to_owned() + "\n"
        };
        let mut text = line(title, self.columns[0], self.columns[1], "ratio");
        for name in self.names() {
            let [own, other] = self.columns.map(|it| cell(Spread::of(self.values(it, name))));
            text += &line(name, &own, &other, &cell(self.ratio(name)));
        }
        for Goal { what, value, at_most } in &self.goals {
            let verdict = if value <= at_most { "met" } else { "not met" };
            text += &format!("goal: {what} is {value:.2}; at most {at_most}: {verdict}\n");
        }
        text
    }

    pub(super) fn json(&self) -> Value {
        let mut all = json!({ "missed_duties": self.missed_duties });
        for (column, rounds) in &self.rounds {
            all[column]["rounds"] = json!(rounds.len());
        }
        for name in self.names() {
            for column in self.columns {
                if let Some(spread) = Spread::of(self.values(column, name)) {
                    all[column][name] = spread.json();
                }
            }
            if let Some(ratio) = self.ratio(name) {
                all["ratio"][name] = ratio.json();
            }
        }
        for Goal { what, value, at_most } in &self.goals {
            all["goals"][what] =
                json!({ "value": short(*value), "at_most": at_most, "met": value <= at_most });
        }
        all
    }
}

fn cell(spread: Option<Spread>) -> String {
    match spread {
        Some(spread) if spread.median >= 100.0 => spread.text(0),
        Some(spread) => spread.text(2),
        None => "-".to_owned(),
    }
}

/// The value that this share of all does not exceed.
pub(super) fn percentile(values: &[f64], share: f64) -> Option<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let rank = (share * sorted.len() as f64).ceil() as usize;
    sorted.get(rank.saturating_sub(1)).copied()
}
