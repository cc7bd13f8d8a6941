//! The median of a few rounds, with the least and the most of them.

use serde_json::{Value, json};

/// What rounds came to.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Spread {
    pub(super) median: f64,
    pub(super) least: f64,
    pub(super) most: f64,
}

impl Spread {
    /// `None` without a round. The median of an even number is the mean of the middle two.
    pub(super) fn of(rounds: impl IntoIterator<Item = f64>) -> Option<Self> {
        let mut sorted: Vec<f64> = rounds.into_iter().collect();
        sorted.sort_by(f64::total_cmp);
        let (least, most) = (*sorted.first()?, *sorted.last()?);
        let median = f64::midpoint(sorted[(sorted.len() - 1) / 2], sorted[sorted.len() / 2]);
        Some(Self { median, least, most })
    }

    /// For example `1.54 (1.50 to 1.61)`; the median alone if the rounds do not differ.
    pub(super) fn text(&self, digits: usize) -> String {
        let Self { median, least, most } = self;
        if least < most {
            format!("{median:.digits$} ({least:.digits$} to {most:.digits$})")
        } else {
            format!("{median:.digits$}")
        }
    }

    pub(super) fn json(&self) -> Value {
        json!({"median": short(self.median), "least": short(self.least), "most": short(self.most)})
    }

    /// Reads what [`Self::json`] wrote.
    pub(super) fn from_json(value: &Value) -> Option<Self> {
        let number = |name: &str| value[name].as_f64();
        Some(Self { median: number("median")?, least: number("least")?, most: number("most")? })
    }
}

/// Rounded to three places, for JSON.
pub(super) fn short(number: f64) -> f64 {
    (number * 1e3).round() / 1e3
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_of_an_even_number_favours_neither() {
        assert_eq!(Spread::of([9.0, 1.0, 2.0]).unwrap().text(0), "2 (1 to 9)");
        assert_eq!(Spread::of([4.0, 1.0]).unwrap().text(1), "2.5 (1.0 to 4.0)");
        assert_eq!(Spread::of([4.0]).unwrap().text(0), "4");
        assert_eq!(Spread::of([]), None);
    }
}
