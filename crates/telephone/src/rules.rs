//! The prefixes of a dialling plan, and those that release 0.3 knew.

use crate::pattern::Pattern;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Rules {
    /// What is dialled in place of `+`. Many carriers also take `00` where it is something else.
    pub(crate) exit: &'static str,
    /// All such prefixes, if there are several. Most of them select a carrier.
    pub(crate) exits: Pattern,
    /// What is dialled in front of a national number; empty if nothing is.
    pub(crate) trunk: &'static str,
    /// All such prefixes, if there are several.
    pub(crate) trunks: Pattern,
    /// The national numbers, where a trunk prefix alone does not tell them from other keys.
    pub(crate) national: Pattern,
    /// The national numbers that are dialled without a trunk prefix.
    pub(crate) bare: Pattern,
    /// The national numbers that are dialled with or without one.
    pub(crate) optional: Pattern,
}

/// The prefixes that E.164 recommends.
pub(crate) const USUAL: Rules = rules("00", "0", "");
pub(crate) const NO_COUNTRY: Rules = rules("00", "", "");

const fn rules(exit: &'static str, trunk: &'static str, optional: &'static str) -> Rules {
    let none = Pattern("");
    let optional = Pattern(optional);
    Rules { exit, exits: none, trunk, trunks: none, national: optional, bare: none, optional }
}

/// Files without an edition rely on these readings, so this table never changes.
const RELEASED: &[(&str, Rules)] = &[
    (
        "AE AL AT BA BD BE BG CH DE DZ EC EG FI FR GB GH HR IE JO LK MA MD ME MK MY NL NZ PH PK RO \
         RS SA SE SI SK TR UA VE ZA",
        USUAL,
    ),
    ("CA PR US", rules("011", "1", "[2-9].{9}")),
    ("AU", rules("0011", "0", "1.{5,9}")),
    ("IL VN", rules("00", "0", "1.{7,9}")),
    ("CN", rules("00", "0", "1.{10}")),
    ("IN", rules("00", "0", "[6-9].{9}")),
    ("HU", rules("00", "06", "")),
    ("JP", rules("010", "0", "")),
    ("KE", rules("000", "0", "")),
    ("NG", rules("009", "0", "")),
    ("CY DK LV MT NO", rules("00", "", "[2-9].{7}")),
    ("CZ PT", rules("00", "", "[2-9].{8}")),
    ("EE", rules("00", "", "[3-9].{6,7}")),
    ("ES", rules("00", "", "[5-9].{8}")),
    ("GR MX", rules("00", "", "[2-9].{9}")),
    ("IS", rules("00", "", "[3-9].{6}")),
    ("IT", rules("00", "", "[013578].{5,10}")),
    ("LU", rules("00", "", "[2-9].{5,10}")),
    ("PL", rules("00", "", "[1-9].{8}")),
];

/// The rules of a region in release 0.3, if that knew the region.
pub(crate) fn released(region: &str) -> Option<&'static Rules> {
    let found = RELEASED.iter().find(|(names, _)| names.split(' ').any(|name| name == region));
    found.map(|(_, rules)| rules)
}
