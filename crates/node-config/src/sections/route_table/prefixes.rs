//! Reads the prefixes in one cell of a route table.

use connector::sheet::{self, AS_TEXT};
use telephone::{Number, Plan};

use super::Flaw;

/// The digits of the longest number, and of the longest country code (E.164).
const DIGITS_MAX: usize = 15;
const COUNTRY_DIGITS_MAX: usize = 3;

/// Rate decks leave the `+` out, and spreadsheets drop it. They would drop the 0 of a national
/// prefix too, which would then be that of another country: so none is taken.
pub(super) fn read_one(cell: &str, plan: Plan) -> Result<String, Flaw> {
    let Ok(text) = sheet::unwrapped(cell) else {
        return Err(Flaw { what: format!("{cell:?} has lost digits"), remedy: AS_TEXT });
    };
    let text = sheet::whole(text.trim_start_matches('\''));
    let text = if sheet::is_grouped(text) { text.replace(',', "") } else { text.into() };
    let number = Number::prefix(&text, plan);
    let keys = number.as_ref().map(Number::keys).unwrap_or_default();
    let digits = keys.strip_prefix('+').or(keys.strip_prefix("00")).unwrap_or(keys);
    if !sheet::is_digits(digits) || digits.starts_with('0') || digits.len() > DIGITS_MAX {
        let what = format!("{cell:.40?} is no prefix with a country code");
        return Err(Flaw { what, remedy: "write one prefix in each row, like +49170 or 49170" });
    }
    Ok(format!("+{digits}"))
}

/// Reads a cell of a carrier's rate deck, which may list several prefixes. `country` is the row's
/// cell for the country code, if it has one.
pub(super) fn read_several(cell: &str, country: &str, plan: Plan) -> Result<Vec<String>, Flaw> {
    let unclear = || Flaw {
        what: format!("{cell:.40?} can be read in several ways"),
        remedy: "write each prefix in full with its country code, like \"49170, 49171\"",
    };
    let text = sheet::whole(cell);
    if sheet::is_grouped(text) {
        return Err(unclear());
    }
    let country = read_one(country, plan).unwrap_or_default();
    let mut all: Vec<String> = Vec::new();
    for item in text.trim_end_matches([',', ';']).split([',', ';', '\n']).map(str::trim) {
        let prefix = read_one(item, plan)?;
        // In `49170, 171`, the second prefix is hardly meant to be in North America.
        let is_abbreviated = all
            .first()
            .is_some_and(|first| prefix.len() < first.len() && prefix[..2] != first[..2]);
        if may_be_several(item) || is_abbreviated || !prefix.starts_with(&country) {
            return Err(unclear());
        }
        all.push(prefix);
    }
    Ok(all)
}

/// Whether a text may be a range like `49 170-171`, or a list like `4930 49171`. In `1-684` and
/// `49 170`, the sign only sets the country code apart.
pub(super) fn may_be_several(text: &str) -> bool {
    let digits =
        |part: &str| part.trim_start_matches('0').bytes().filter(u8::is_ascii_digit).count();
    if let Some((first, _)) = text.split_once(['-', '–']) {
        return digits(first) > COUNTRY_DIGITS_MAX;
    }
    text.split_once(' ').is_some_and(|(first, _)| digits(first) > COUNTRY_DIGITS_MAX)
}
