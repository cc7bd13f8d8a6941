//! Notices a table whose prefixes lack their country code, such as a North American rate deck.
//!
//! One row cannot show that: `212555` is both an exchange in New York and a prefix in Morocco. So
//! the file is judged as a whole. A prefix that is written with `+` or `00` is always believed.

use telephone::{Plan, fits_a_country_code};

use super::Flaw;

/// Real international decks have a few rows for withdrawn or reserved codes, such as 388 and 991.
const UNASSIGNED_PERCENT_MAX: usize = 2;
const REMEDY: &str = "begin each prefix with its country code, like +1212555 or +49170";

/// Counts of the prefixes that have been read.
#[derive(Default)]
pub(super) struct CountryCodes {
    all: usize,
    /// The prefixes whose first digits are the code of no country.
    unassigned: usize,
    /// The line and the digits of the first of them.
    first_unassigned: Option<(u64, String)>,
    /// The prefixes that have the form of a North American area code and exchange.
    exchanges: usize,
    /// The lowest and the highest prefix.
    range: Option<(String, String)>,
}

impl CountryCodes {
    /// Counts a prefix, which begins with `+`. `cell` is the text that it was read from.
    pub(super) fn count(&mut self, line: u64, cell: &str, prefix: &str) {
        self.all += 1;
        let (lowest, highest) = self.range.get_or_insert_with(|| (prefix.into(), prefix.into()));
        if prefix < lowest.as_str() {
            *lowest = prefix.into();
        } else if prefix > highest.as_str() {
            *highest = prefix.into();
        }
        if cell.contains('+') || cell.trim_start_matches(['\'', '=', '"']).starts_with("00") {
            return;
        }
        let digits = prefix.trim_start_matches('+');
        if !fits_a_country_code(digits) {
            self.unassigned += 1;
            self.first_unassigned.get_or_insert_with(|| (line, digits.into()));
        }
        // NPA-NXX, perhaps with the digit of a block of a thousand numbers.
        if let [b'2'..=b'9', _, _, b'2'..=b'9', _, _] | [b'2'..=b'9', _, _, b'2'..=b'9', _, _, _] =
            digits.as_bytes()
        {
            self.exchanges += 1;
        }
    }

    /// Says how many prefixes there are, and which part of the world they span.
    pub(super) fn summary(&self) -> String {
        let (lowest, highest) = self.range.clone().unwrap_or_default();
        format!("prefixes: {}, from {lowest} to {highest}", self.all)
    }

    /// Why the prefixes seem to lack their country code, if they do.
    pub(super) fn flaw(&self, plan: Plan) -> Option<Flaw> {
        let Self { all, unassigned, first_unassigned, exchanges, .. } = self;
        let what = if let Some((line, digits)) = first_unassigned
            && unassigned * 100 > all * UNASSIGNED_PERCENT_MAX
        {
            format!(
                "line {line}: {digits} begins with the code of no country, like {unassigned} of \
                 the {all} prefixes, so the file seems to lack country codes"
            )
        } else if plan.code() == "1" && *all > 0 && exchanges == all {
            "all prefixes look like North American exchanges without the country code 1, and would \
             match numbers of other countries"
                .into()
        } else {
            return None;
        };
        Some(Flaw { what, remedy: REMEDY })
    }
}
