//! The prefixes of a dialling plan.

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
pub(crate) const USUAL: Rules = rules("0");
pub(crate) const NO_COUNTRY: Rules = rules("");

const fn rules(trunk: &'static str) -> Rules {
    let none = Pattern("");
    Rules {
        exit: "00",
        exits: none,
        trunk,
        trunks: none,
        national: none,
        bare: none,
        optional: none,
    }
}
