//! How the numbers of a country are dialled there: its country code, its trunk prefix and its
//! international prefix (ITU-T E.164).

use crate::pattern::Length;
use crate::region::Region;
use crate::rules::{NO_COUNTRY, Rules, USUAL};
use crate::spelling::{is_country_code, trim};

/// No public number has fewer digits, with its country code.
pub(crate) const PUBLIC_DIGITS_MIN: usize = 7;

/// No emergency number and no helpline that could pass for a public number has more digits.
pub(crate) const SHORT_CODE_DIGITS_MAX: usize = 6;

/// A number with so many digits may be an international one that lacks its `+`. Local numbers and
/// extensions are shorter.
pub(crate) const WITHOUT_PLUS_DIGITS_MIN: usize = 10;

/// The dialling plan of a country. The default knows no country, and only that `00` means `+`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The digits of the country code, of which `length` are used.
    code: [u8; 3],
    length: u8,
    /// The place of the country in [`Region::all`].
    region: Option<u8>,
    rules: &'static Rules,
}

/// What the significant digits of a number are relative to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// An extension, a short code or a local number, which has only one spelling.
    Local,
    /// The digits follow the code of the plan's country.
    National,
    /// The digits follow a `+`.
    International,
}

impl Default for Plan {
    fn default() -> Self {
        Self { code: [0; 3], length: 0, region: None, rules: &NO_COUNTRY }
    }
}

impl Plan {
    /// The plan of a country like `DE`, or of the main country of a code like `+49`. A code without
    /// a country gets the trunk prefix `0` and the international prefix `00`.
    #[must_use]
    pub fn of(country: &str) -> Option<Self> {
        let given = trim(country).strip_prefix('+').filter(|code| is_country_code(code));
        let place = Region::place_of(country);
        let region = place.map(|place| &Region::all()[place]);
        let rules = region.map_or(&USUAL, |region| &region.rules);
        let digits = region.map(|region| region.code).or(given)?;
        let mut code = [0; 3];
        code[..digits.len()].copy_from_slice(digits.as_bytes());
        let region = place.map(u8::try_from).transpose().ok()?;
        Some(Self { code, length: digits.len().try_into().ok()?, region, rules })
    }

    /// The two letters of the country.
    #[must_use]
    pub fn country(self) -> Option<&'static str> {
        self.region().map(|region| region.name)
    }

    /// Whether two countries have one code and the same prefixes, as those of `+1` do.
    #[must_use]
    pub fn dials_like(self, other: Self) -> bool {
        self.code == other.code
            && self.rules.exit == other.rules.exit
            && self.rules.trunk == other.rules.trunk
    }

    /// What people dial in the country: an example of each class, and calls abroad.
    pub fn examples(self) -> impl Iterator<Item = &'static str> {
        let lines = include_str!("region/examples.txt").lines();
        lines.filter_map(move |line| line.strip_prefix(self.country()?)?.split(' ').nth(1))
    }

    pub(crate) fn region(self) -> Option<&'static Region> {
        self.region.map(|place| &Region::all()[usize::from(place)])
    }

    /// Whether a carrier has to get these keys as they were dialled.
    pub(crate) fn is_short_code(self, keys: &str) -> bool {
        if keys.len() > SHORT_CODE_DIGITS_MAX || !self.has_country() {
            return false;
        }
        let regions = Region::sharing_code_of(self.code());
        regions.iter().any(|region| region.is_emergency_number(keys))
            || self.region().is_some_and(|region| region.is_public_service(keys))
    }

    /// Whether it is the plan of a country, and not the default.
    #[must_use]
    pub fn has_country(self) -> bool {
        self.length > 0
    }

    /// The digits of the country code; none without a country.
    #[must_use]
    pub fn code(&self) -> &str {
        str::from_utf8(&self.code[..self.length.into()]).expect("a country code is digits")
    }

    /// What is dialled in front of the significant digits.
    pub(crate) fn prefix(self, scope: Scope, digits: &str) -> &'static str {
        match scope {
            Scope::Local => "",
            Scope::National if self.rules.bare.has(digits, Length::Whole) => "",
            Scope::National => self.rules.trunk,
            Scope::International => self.rules.exit,
        }
    }

    /// The scope of these keys, and their significant digits.
    pub(crate) fn split(self, keys: &str, length: Length) -> (Scope, &str) {
        if let Some(digits) = keys.strip_prefix('+').or_else(|| self.behind_exit(keys, length)) {
            return self.split_international(digits);
        } else if !self.has_country() {
            return (Scope::Local, keys);
        }
        let Rules { trunk, national, .. } = self.rules;
        // Extensions begin with 1 or 8, too, so such a prefix counts only before a whole number.
        let is_national = |digits: &&str| match *digits {
            "" => length == Length::Prefix,
            _ => trunk.starts_with('0') || national.has(digits, length),
        };
        let further = self.behind_further_trunk(keys, length);
        match further.or_else(|| self.behind_trunk(keys).filter(is_national)) {
            Some(digits) => (Scope::National, digits),
            None if self.is_bare(keys, length) => (Scope::National, keys),
            None if keys.len() >= WITHOUT_PLUS_DIGITS_MIN
                && keys.starts_with(self.code())
                && self.code() != *trunk =>
            {
                self.split_international(keys)
            }
            None => (Scope::Local, keys),
        }
    }

    /// Some carriers drop their own country code, and dial what follows it. So `+49 0900` is
    /// `0900`, and `+49 00882` is abroad.
    fn split_international(self, mut digits: &str) -> (Scope, &str) {
        while self.has_country()
            && let Some(national) = digits.strip_prefix(self.code())
        {
            match (self.behind_exit(national, Length::Whole), self.behind_trunk(national)) {
                (Some(abroad), _) if !abroad.is_empty() => digits = abroad,
                (_, Some(rest)) if self.is_trunk_surplus(rest) => {
                    return (Scope::National, rest);
                }
                _ => return (Scope::National, national),
            }
        }
        (Scope::International, digits)
    }

    /// Whether a trunk prefix between the country code and `rest` is no part of the number.
    fn is_trunk_surplus(self, rest: &str) -> bool {
        let trunk = self.rules.trunk;
        if trunk.starts_with(['0', '1']) {
            return rest.starts_with(|first| !trunk.starts_with(first));
        }
        // Russia's prefix 8 also begins area codes.
        self.rules.national.has(rest, Length::Whole)
    }

    fn is_bare(self, keys: &str, length: Length) -> bool {
        !keys.starts_with(['*', '#'])
            && (self.rules.bare.has(keys, length) || self.rules.optional.has(keys, length))
    }

    fn behind_exit(self, keys: &str, length: Length) -> Option<&str> {
        let own = self.rules.exits.behind(keys).or_else(|| keys.strip_prefix(self.rules.exit));
        let Some(rest) = own else { return keys.strip_prefix("00") };
        if keys.starts_with('0') {
            // Where the prefix is one 0, a second one is no part of a country code.
            return keys.strip_prefix("00").filter(|it| it.len() < rest.len()).or(own);
        }
        // Extensions and national numbers may begin like Russia's 810 or Finland's 990.
        let is_long = length == Length::Prefix || rest.len() >= PUBLIC_DIGITS_MIN;
        (is_long && !self.is_bare(keys, Length::Whole)).then_some(rest)
    }

    /// The national number behind a prefix such as Brazil's 0 with the code of a carrier.
    fn behind_further_trunk(self, keys: &str, length: Length) -> Option<&str> {
        let Rules { trunks, national, .. } = self.rules;
        let rest = trunks.behind(keys)?;
        let is_plain = self.behind_trunk(keys).is_some_and(|plain| national.has(plain, length));
        (national.has(rest, length) && !is_plain).then_some(rest)
    }

    /// No national number begins with 0 where there is a trunk prefix.
    fn behind_trunk(self, keys: &str) -> Option<&str> {
        let trunk = self.rules.trunk;
        keys.strip_prefix(trunk).filter(|rest| !trunk.is_empty() && !rest.starts_with('0'))
    }
}
