//! How the numbers of a country are dialled there: its country code, its trunk prefix and its
//! international prefix (ITU-T E.164).

use crate::spelling::{is_country_code, trim};

/// A number with so many digits may be an international one that lacks its `+`. Local numbers and
/// extensions are shorter.
pub(crate) const WITHOUT_PLUS_DIGITS_MIN: usize = 10;

/// The dialling plan of a country. The default knows no country, and only that `00` means `+`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The digits of the country code, of which `length` are used.
    code: [u8; 3],
    length: u8,
    rules: &'static Rules,
}

#[derive(Debug, PartialEq, Eq)]
struct Rules {
    /// What is dialled in place of `+`. Many carriers also take `00` where it is something else.
    international: &'static str,
    /// What is dialled in front of a national number; empty if nothing is.
    trunk: &'static str,
    /// The first digits of the national numbers that are dialled without a trunk prefix.
    bare: &'static str,
    /// The fewest and the most digits of those numbers.
    digits: (usize, usize),
}

/// The prefixes that E.164 recommends.
const USUAL: Rules = Rules { international: "00", trunk: "0", bare: "", digits: (0, 0) };
const NO_COUNTRY: Rules = Rules { trunk: "", ..USUAL };

const fn closed(bare: &'static str, fewest: usize, most: usize) -> Rules {
    Rules { bare, digits: (fewest, most), ..NO_COUNTRY }
}

/// Each word is a country of ISO 3166-1 with its country code.
const COUNTRIES: &[(&str, Rules)] = &[
    (
        "AE971 AL355 AT43 BA387 BD880 BE32 BG359 CH41 DE49 DZ213 EC593 EG20 FI358 FR33 GB44 GH233 \
         HR385 IE353 JO962 LK94 MA212 MD373 ME382 MK389 MY60 NL31 NZ64 PH63 PK92 RO40 RS381 \
         SA966 SE46 SI386 SK421 TR90 UA380 VE58 ZA27",
        USUAL,
    ),
    ("CA1 PR1 US1", Rules { international: "011", trunk: "1", ..closed("23456789", 10, 10) }),
    ("AU61", Rules { international: "0011", trunk: "0", ..closed("1", 6, 10) }),
    ("IL972 VN84", Rules { trunk: "0", ..closed("1", 8, 10) }),
    ("CN86", Rules { trunk: "0", ..closed("1", 11, 11) }),
    ("IN91", Rules { trunk: "0", ..closed("6789", 10, 10) }),
    ("HU36", Rules { trunk: "06", ..USUAL }),
    ("JP81", Rules { international: "010", ..USUAL }),
    ("KE254", Rules { international: "000", ..USUAL }),
    ("NG234", Rules { international: "009", ..USUAL }),
    ("CY357 DK45 LV371 MT356 NO47", closed("23456789", 8, 8)),
    ("CZ420 PT351", closed("23456789", 9, 9)),
    ("EE372", closed("3456789", 7, 8)),
    ("ES34", closed("56789", 9, 9)),
    ("GR30 MX52", closed("23456789", 10, 10)),
    ("IS354", closed("3456789", 7, 7)),
    ("IT39", closed("013578", 6, 11)),
    ("LU352", closed("23456789", 6, 11)),
    ("PL48", closed("123456789", 9, 9)),
];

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

/// What the length of a row of keys says.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Length {
    /// They are a whole number.
    Whole,
    /// More may follow.
    Prefix,
    /// They may end with digits that an exchange ignores.
    Overdialled,
}

impl Default for Plan {
    fn default() -> Self {
        Self { code: [0; 3], length: 0, rules: &NO_COUNTRY }
    }
}

impl Plan {
    /// The plan of a country like `DE`, or of a country code like `+49`. A code that is not listed
    /// gets the trunk prefix `0` and the international prefix `00`.
    #[must_use]
    pub fn of(country: &str) -> Option<Self> {
        let country = tidy_country(country);
        let given = country.strip_prefix('+').filter(|code| is_country_code(code));
        let known = listed().find(|(name, code, _)| *name == country || Some(*code) == given);
        let (digits, rules) = match known {
            Some((_, digits, rules)) => (digits, rules),
            None => (given?, &USUAL),
        };
        let mut code = [0; 3];
        code[..digits.len()].copy_from_slice(digits.as_bytes());
        Some(Self { code, length: digits.len().try_into().ok()?, rules })
    }

    /// The countries that [`Plan::of`] knows by name.
    pub fn countries() -> impl Iterator<Item = &'static str> {
        listed().map(|(name, ..)| name)
    }

    /// Whether it is the plan of a country, and not the default.
    #[must_use]
    pub fn has_country(self) -> bool {
        self.length > 0
    }

    pub(crate) fn code(&self) -> &str {
        str::from_utf8(&self.code[..self.length.into()]).expect("a country code is digits")
    }

    /// What is dialled in front of the significant digits.
    pub(crate) fn prefix(self, scope: Scope) -> &'static str {
        match scope {
            Scope::Local => "",
            Scope::National => self.rules.trunk,
            Scope::International => self.rules.international,
        }
    }

    /// The scope of these keys, and their significant digits.
    pub(crate) fn split(self, keys: &str, length: Length) -> (Scope, &str) {
        if let Some(digits) = keys.strip_prefix('+').or_else(|| self.behind_exit(keys)) {
            return self.split_international(digits);
        } else if !self.has_country() {
            return (Scope::Local, keys);
        }
        let Rules { trunk, bare, digits: (fewest, most), .. } = *self.rules;
        let is_bare = |digits: &str| {
            digits.chars().next().is_none_or(|first| bare.contains(first))
                && (length == Length::Prefix || digits.len() >= fewest.max(1))
                && (length != Length::Whole || digits.len() <= most)
        };
        // Extensions begin with 1, too, so that trunk prefix counts only before a whole number.
        let is_national = |it: &&str| trunk.starts_with('0') && !it.is_empty() || is_bare(it);
        match self.behind_trunk(keys).filter(is_national) {
            Some(digits) => (Scope::National, digits),
            None if is_bare(keys) => (Scope::National, keys),
            None if keys.len() >= WITHOUT_PLUS_DIGITS_MIN
                && keys.starts_with(self.code())
                && self.code() != trunk =>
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
            match (self.behind_exit(national), self.behind_trunk(national)) {
                (Some(abroad), _) if !abroad.is_empty() => digits = abroad,
                (_, Some(rest)) if rest.starts_with(|it| !self.rules.trunk.starts_with(it)) => {
                    return (Scope::National, rest);
                }
                _ => return (Scope::National, national),
            }
        }
        (Scope::International, digits)
    }

    fn behind_exit(self, keys: &str) -> Option<&str> {
        keys.strip_prefix(self.rules.international).or_else(|| keys.strip_prefix("00"))
    }

    /// No national number begins with 0 where there is a trunk prefix.
    fn behind_trunk(self, keys: &str) -> Option<&str> {
        let trunk = self.rules.trunk;
        keys.strip_prefix(trunk).filter(|rest| !trunk.is_empty() && !rest.starts_with('0'))
    }
}

/// A country as the tables spell it.
pub(crate) fn tidy_country(country: &str) -> String {
    let country = trim(country).to_ascii_uppercase();
    if country == "UK" { "GB".into() } else { country }
}

/// The name, the country code and the rules of each country.
fn listed() -> impl Iterator<Item = (&'static str, &'static str, &'static Rules)> {
    COUNTRIES.iter().flat_map(|(words, rules)| {
        words.split(' ').map(move |word| (&word[..2], &word[2..], rules))
    })
}
