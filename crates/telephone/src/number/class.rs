//! The class and the region of a number, by which lists of destinations bar it.

use super::Number;
use crate::pattern::{Length, Pattern};
use crate::plan::{SHORT_CODE_DIGITS_MAX, Scope};
use crate::region::{Region, WORLD};

/// Carriers bill these regions of `+1` like the United States.
const OF_UNITED_STATES: [&str; 5] = ["AS", "GU", "MP", "PR", "VI"];
/// The codes of international freephone and shared-cost numbers.
const CHEAP_CODES: [&str; 2] = ["800", "808"];
/// With fewer keys behind it, the code of a carrier is the beginning of an extension.
const BEHIND_CARRIER_KEYS_MIN: usize = 5;
/// A prefix with so many digits behind the country code was written with its class in mind.
const NAMING_DIGITS_MIN: usize = 2;

/// A kind of number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// A mobile phone, where its number tells it from a fixed line.
    Mobile,
    /// A number or a short code with a premium rate.
    Premium,
    /// A service whose cost the caller shares.
    SharedCost,
    /// A number that follows its owner, such as Britain's `070`.
    Personal,
    /// A satellite network or another one that belongs to no country, such as `+882`.
    Satellite,
    /// A foreign country of `+1` other than the United States and Canada.
    Caribbean,
    /// A number behind a code that selects a carrier, such as Germany's `01033`.
    CarrierSelection,
    /// A short code that costs nothing, such as `116117` or `988`.
    Helpline,
}

impl Class {
    /// Each class behind its word in a list of destinations.
    pub const ALL: [(&str, Self); 8] = [
        ("mobile", Self::Mobile),
        ("premium", Self::Premium),
        ("shared_cost", Self::SharedCost),
        ("personal", Self::Personal),
        ("satellite", Self::Satellite),
        ("caribbean", Self::Caribbean),
        ("carrier_selection", Self::CarrierSelection),
        ("helpline", Self::Helpline),
    ];

    /// The class with this word.
    #[must_use]
    pub fn named(word: &str) -> Option<Self> {
        Self::ALL.iter().find(|(its, _)| *its == word).map(|(_, class)| *class)
    }
}

impl Number<'_> {
    /// The regions of the number's country code, and the digits behind that code.
    fn in_country(&self) -> (&'static [Region], &str) {
        let digits = self.significant();
        match self.scope {
            Scope::Local => (&[], digits),
            Scope::National => (Region::sharing_code_of(self.plan.code()), digits),
            Scope::International => {
                let regions = Region::sharing_code_of(digits);
                let Some(main) = regions.first() else { return (regions, digits) };
                let digits = &digits[main.code.len()..];
                // Some carriers connect `+44 0 909...` too.
                match digits.strip_prefix(main.rules.trunk) {
                    Some(rest) if rest != digits && !main.has(digits) => (regions, rest),
                    Some(_) | None => (regions, digits),
                }
            }
        }
    }

    /// The two letters of the number's region, and how many keys follow its country code. The
    /// service numbers that several regions share belong to the main one.
    #[must_use]
    pub fn region(&self) -> Option<(&'static str, usize)> {
        let (regions, digits) = self.in_country();
        let (main, others) = regions.split_first()?;
        let has = |pattern: Pattern| pattern.has(digits, Length::Overdialled);
        let is_owner = |region: &&Region| {
            has(region.leading) || (has(region.fixed) || has(region.mobile)) && !main.has(digits)
        };
        Some((others.iter().find(is_owner).unwrap_or(main).name, digits.len()))
    }

    /// Whether the number is of a class.
    #[must_use]
    pub fn is(&self, class: Class) -> bool {
        let (regions, digits) = self.in_country();
        let home = self.plan.region();
        // A digit too many or too few must not pass a bar, unless that makes another valid number.
        let is_in = |class_of: fn(&Region) -> Pattern| {
            let has = |length| regions.iter().any(|it| class_of(it).has(digits, length));
            has(Length::Prefix) && (has(Length::Whole) || !regions.iter().any(|it| it.has(digits)))
        };
        match class {
            Class::Mobile => {
                let is_fixed = |it: &Region| {
                    it.fixed.has(digits, Length::Whole)
                        || it.fixed == it.mobile && it.fixed.has(digits, Length::Prefix)
                };
                is_in(|it| it.mobile) && !regions.iter().any(is_fixed)
            }
            Class::Premium => {
                let is_short_code = |it: &Region| {
                    it.short_premium.has(&self.keys, Length::Whole)
                        && !regions.iter().any(|it| it.has(digits))
                };
                is_in(|it| it.premium) || home.is_some_and(is_short_code)
            }
            Class::SharedCost => is_in(|it| it.shared_cost),
            Class::Personal => is_in(|it| it.personal),
            Class::Satellite => regions
                .first()
                .is_some_and(|it| it.name == WORLD && !CHEAP_CODES.contains(&it.code)),
            Class::Caribbean => regions.iter().any(|it| {
                it.code == "1"
                    && it.leading.has(digits, Length::Overdialled)
                    && !OF_UNITED_STATES.contains(&it.name)
                    && self.plan.country() != Some(it.name)
            }),
            Class::CarrierSelection => self.behind_carrier().is_some(),
            Class::Helpline => home.is_some_and(|it| it.is_free(&self.keys)),
        }
    }

    /// Whether it is the short code of a public service at home, such as Britain's 101. Premium
    /// rates, directory enquiries and the codes of single carriers are none.
    #[must_use]
    pub fn is_public_service(&self) -> bool {
        self.keys.len() <= SHORT_CODE_DIGITS_MAX
            && self.plan.region().is_some_and(|home| home.is_public_service(&self.keys))
    }

    /// Whether a prefix that leaves `behind` keys of this number means its class, as `0900` and
    /// `+882` do, and `+49` does not.
    #[must_use]
    pub fn is_singled_out(&self, behind: usize) -> bool {
        let (regions, digits) = self.in_country();
        if regions.first().is_some_and(|region| region.name == WORLD) {
            return behind <= digits.len();
        }
        behind + NAMING_DIGITS_MIN <= digits.len()
    }

    /// The keys behind the code of a carrier, if the number begins with one.
    #[must_use]
    pub fn behind_carrier(&self) -> Option<&str> {
        let home = self.plan.region()?;
        let digits = self.significant();
        let rest = match self.scope {
            Scope::International => None,
            Scope::Local => home.carrier.behind(digits),
            // A trunk may be sent `+49 1033...` as `01033...`.
            Scope::National => {
                let code = home.carrier.0.strip_prefix(home.rules.trunk).map(Pattern);
                code.and_then(|it| it.behind(digits)).or_else(|| home.carrier.behind(digits))
            }
        }?;
        (rest.len() >= BEHIND_CARRIER_KEYS_MIN && !home.has(digits)).then_some(rest)
    }
}
