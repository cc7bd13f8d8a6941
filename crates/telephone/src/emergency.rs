//! The emergency numbers of each country, from the data of libphonenumber.
//!
//! Deliberately absent: other free short codes, such as those of helplines.

mod table;

use crate::plan::tidy_country;

/// The emergency numbers of a country like `GB`, or of the main country with a code like `+44`.
pub fn emergency_numbers(country: &str) -> impl Iterator<Item = &'static str> + use<> {
    let country = tidy_country(country);
    let given_code = country.strip_prefix('+');
    let mut regions = table::REGIONS.iter();
    let found = regions.find(|(name, code, _)| *name == country || Some(*code) == given_code);
    found.into_iter().flat_map(|(_, _, numbers)| numbers.split(' '))
}

/// Whether these keys are an emergency number anywhere within a country code.
pub(crate) fn is_emergency(keys: &str, country_code: &str) -> bool {
    // The length spares ordinary numbers the search.
    const DIGITS_MAX: usize = 6;
    if keys.len() > DIGITS_MAX {
        return false;
    }
    let mut regions = table::REGIONS.iter().filter(|(_, code, _)| *code == country_code);
    regions.any(|(_, _, numbers)| numbers.split(' ').any(|number| number == keys))
}

#[cfg(test)]
mod tests;
