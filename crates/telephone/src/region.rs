//! The regions of the world with their numbers, from the data of libphonenumber.
//!
//! `generate.py` writes the data as text, which costs the compiler nothing. It is split into its
//! fields at the first use.

use std::sync::LazyLock;

use crate::pattern::{Length, Pattern};
use crate::rules::Rules;
use crate::spelling::trim;

/// In place of a name, this marks a code that belongs to no country, such as a satellite network's.
pub(crate) const WORLD: &str = "001";

/// They are sorted by their codes. Of those that share a code, the main one comes first.
static REGIONS: LazyLock<Vec<Region>> = LazyLock::new(|| {
    include_str!("region/regions.txt").split("\n\n").skip(1).map(Region::read).collect()
});

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Region {
    /// Its two letters of ISO 3166-1.
    pub(crate) name: &'static str,
    pub(crate) code: &'static str,
    pub(crate) rules: Rules,
    /// The codes that are dialled before a whole number to choose another carrier.
    pub(crate) carrier: Pattern,
    /// How its numbers begin, if that tells them from those of the main region of its code.
    pub(crate) leading: Pattern,
    /// The numbers, with spaces between them.
    emergency: &'static str,
    /// The emergency numbers that libphonenumber lacks.
    emergency_further: &'static str,
    /// The one number for police, ambulance and fire, if that is known.
    emergency_main: &'static str,
    /// The foreign emergency numbers (112, 911) that are sent as `emergency_main`, because the
    /// region's carriers may not route them.
    emergency_aliases: &'static str,
    /// All short codes.
    short: Pattern,
    /// The codes of public services that the other patterns lack or misjudge.
    short_public: Pattern,
    /// The codes of directory enquiries and of services for SMS.
    short_not_public: Pattern,
    short_free: Pattern,
    pub(crate) short_premium: Pattern,
    /// The short codes that mean something else at each carrier.
    short_of_carriers: Pattern,
    pub(crate) fixed: Pattern,
    pub(crate) mobile: Pattern,
    toll_free: Pattern,
    pub(crate) premium: Pattern,
    pub(crate) shared_cost: Pattern,
    pub(crate) personal: Pattern,
    other: Pattern,
}

impl Region {
    fn read(block: &'static str) -> Self {
        let mut region = Self::default();
        for (key, text) in block.lines().filter_map(|line| line.split_once(' ')) {
            *region.field(key).expect("generate.py writes only these fields") = text;
        }
        region
    }

    fn field(&mut self, key: &str) -> Option<&mut &'static str> {
        Some(match key {
            "region" => &mut self.name,
            "code" => &mut self.code,
            "exit" => &mut self.rules.exit,
            "exits" => &mut self.rules.exits.0,
            "trunk" => &mut self.rules.trunk,
            "trunks" => &mut self.rules.trunks.0,
            "national" => &mut self.rules.national.0,
            "bare" => &mut self.rules.bare.0,
            "optional" => &mut self.rules.optional.0,
            "carrier" => &mut self.carrier.0,
            "leading" => &mut self.leading.0,
            "emergency" => &mut self.emergency,
            "emergency_further" => &mut self.emergency_further,
            "emergency_main" => &mut self.emergency_main,
            "emergency_aliases" => &mut self.emergency_aliases,
            "short" => &mut self.short.0,
            "short_public" => &mut self.short_public.0,
            "short_not_public" => &mut self.short_not_public.0,
            "short_free" => &mut self.short_free.0,
            "short_premium" => &mut self.short_premium.0,
            "short_of_carriers" => &mut self.short_of_carriers.0,
            "fixed" => &mut self.fixed.0,
            "mobile" => &mut self.mobile.0,
            "toll_free" => &mut self.toll_free.0,
            "premium" => &mut self.premium.0,
            "shared_cost" => &mut self.shared_cost.0,
            "personal" => &mut self.personal.0,
            "other" => &mut self.other.0,
            _ => return None,
        })
    }

    pub(crate) fn all() -> &'static [Self] {
        &REGIONS
    }

    /// The place in [`Region::all`] of a country like `GB`, or of the main one of `+44`.
    pub(crate) fn place_of(country: &str) -> Option<usize> {
        let country = trim(country);
        let name = if country.eq_ignore_ascii_case("UK") { "GB" } else { country };
        let code = country.strip_prefix('+');
        REGIONS.iter().position(|region| {
            (region.name.eq_ignore_ascii_case(name) || Some(region.code) == code)
                && region.name != WORLD
        })
    }

    /// The regions of the country code with which these digits begin.
    pub(crate) fn sharing_code_of(digits: &str) -> &'static [Self] {
        let up_to = &REGIONS[..REGIONS.partition_point(|region| region.code <= digits)];
        let count = up_to.iter().rev().take_while(|it| digits.starts_with(it.code)).count();
        &up_to[up_to.len() - count..]
    }

    pub(crate) fn emergency_numbers(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.emergency.split_ascii_whitespace()
    }

    fn further_emergency_numbers(&self) -> impl Iterator<Item = &'static str> + use<> {
        self.emergency_further.split_ascii_whitespace()
    }

    pub(crate) fn is_emergency_number(&self, keys: &str) -> bool {
        self.emergency_numbers().chain(self.further_emergency_numbers()).any(|it| it == keys)
    }

    /// Whether a short code leads to the same service at every carrier, at no premium rate.
    pub(crate) fn is_public_service(&self, keys: &str) -> bool {
        if !keys.bytes().all(|key| key.is_ascii_digit()) {
            return false;
        }
        let has = |pattern: Pattern| pattern.has(keys, Length::Whole);
        if self.is_emergency_number(keys) || self.is_free(keys) || has(self.short_public) {
            return true;
        }
        let excluded = [self.short_premium, self.short_of_carriers, self.short_not_public];
        has(self.short) && !excluded.into_iter().any(has) && !self.has(keys)
    }

    /// Whether a short code is free at every carrier, and is no emergency number.
    pub(crate) fn is_free(&self, keys: &str) -> bool {
        self.short_free.has(keys, Length::Whole)
            && !self.short_of_carriers.has(keys, Length::Whole)
            && !self.short_premium.has(keys, Length::Whole)
            && self.emergency_numbers().all(|number| number != keys)
            && keys.bytes().all(|key| key.is_ascii_digit())
    }

    /// Whether the digits behind the country code are a whole number of any class.
    pub(crate) fn has(&self, digits: &str) -> bool {
        let Self { fixed, mobile, toll_free, premium, shared_cost, personal, other, .. } = self;
        let classes = [fixed, mobile, toll_free, premium, shared_cost, personal, other];
        classes.iter().any(|class| class.has(digits, Length::Whole))
    }
}

/// Whether any number in the world can begin with these digits, judged by its country code alone.
/// The digits may be only the beginning of a code, such as the 4 of most of Europe.
#[must_use]
pub fn fits_a_country_code(digits: &str) -> bool {
    !Region::sharing_code_of(digits).is_empty()
        || REGIONS.iter().any(|region| region.code.starts_with(digits))
}

/// The emergency numbers of a country like `GB`, or of the main country with a code like `+44`.
pub fn emergency_numbers(country: &str) -> impl Iterator<Item = &'static str> + use<> {
    Region::place_of(country).into_iter().flat_map(|place| REGIONS[place].emergency_numbers())
}

/// The emergency numbers of a country beside its [`emergency_numbers`], such as Spain's 061. They
/// are apart because valid offices have extensions with these numbers.
pub fn further_emergency_numbers(country: &str) -> impl Iterator<Item = &'static str> + use<> {
    let place = Region::place_of(country);
    place.into_iter().flat_map(|place| REGIONS[place].further_emergency_numbers())
}

/// The number that a country's carriers know in place of a foreign emergency number, as 911 for
/// 112 in the United States. `None` if the dialled number stays.
#[must_use]
pub fn national_emergency_number(country: &str, dialled: &str) -> Option<&'static str> {
    let region = &REGIONS[Region::place_of(country)?];
    let is_alias = region.emergency_aliases.split_ascii_whitespace().any(|it| it == dialled);
    is_alias.then_some(region.emergency_main)
}

/// The lowest whole number that begins with an international prefix such as `+1212555`. A prefix
/// that no zeros make a known number is returned as it is.
#[must_use]
pub fn lowest_number_of(prefix: &str) -> String {
    /// E.164 allows no longer number.
    const DIGITS_MAX: usize = 15;
    let digits = prefix.trim_start_matches('+');
    let regions = Region::sharing_code_of(digits);
    for length in digits.len()..=DIGITS_MAX {
        let padded = format!("{digits:0<length$}");
        if regions.iter().any(|region| region.has(&padded[region.code.len()..])) {
            return format!("+{padded}");
        }
    }
    prefix.to_owned()
}

#[cfg(test)]
mod tests;
