//! Finds out what a call would do with a destination, before that destination is stored.

use applications::ring::{Address, Ring, Unreached};
use office::Kind;
use office::destination::Destination;
use office::typing;
use telephone::Number;

use crate::Office;
use crate::sections::{admission, ring};

/// The digits of an international number, with its country code (ITU-T E.164). The shortest ones
/// are those of Niue.
const PUBLIC_DIGITS: std::ops::RangeInclusive<usize> = 7..=15;

/// Why no call can reach a destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    /// The reason, as the end of a sentence about the destination.
    pub why: &'static str,
    /// The advice that the refusal gives to whoever wrote the destination.
    pub remedy: &'static str,
}

const NO_USER: Obstacle =
    Obstacle { why: "no user has that name", remedy: "check its spelling, or add that user first" };
const SHORT_NUMBER: Obstacle = Obstacle {
    why: "no user has that number, and this user may not dial it",
    remedy: "write an outside number with its area code, or add that user first",
};
const EMERGENCY: Obstacle = Obstacle {
    why: "it is an emergency number, which any caller could then set off",
    remedy: "choose another destination",
};
const NOT_PERMITTED: Obstacle = Obstacle {
    why: "this user may not dial it",
    remedy: "check the number, or have it allowed in the user's `dial` or in `home_prefixes`",
};
const BARRED: Obstacle = Obstacle {
    why: "the office bars that number",
    remedy: "check the number, or add it to `home_prefixes`",
};
const TOO_SHORT: Obstacle =
    Obstacle { why: "it has too few digits", remedy: "write the whole number" };
const TOO_LONG: Obstacle = Obstacle { why: "it has too many digits", remedy: "check the number" };
const OWN_USER: Obstacle =
    Obstacle { why: "that is the user itself", remedy: "choose another destination" };

/// Checks destinations against the objects and dialling rules of one office. It holds no users, so
/// its methods take a function that looks them up.
pub struct Reach {
    ring: Ring,
    rules: ::admission::Config,
}

impl Reach {
    /// `None` for an office without users, which bars nothing and has no extensions to lose.
    #[must_use]
    pub fn of(office: &Office<'_>) -> Option<Self> {
        Some(Self { ring: ring::application(office)?, rules: admission::resolved(office)? })
    }

    /// The domain in which most destinations of the office are looked up.
    #[must_use]
    pub fn first_domain(&self) -> &str {
        self.ring.domains.first().map_or("", String::as_str)
    }

    /// Whether a name is a telephone number outside any office.
    #[must_use]
    pub fn is_public(&self, name: &str) -> bool {
        Number::dialled(name, self.ring.plan).is_some_and(|number| number.is_public())
    }

    /// Whether a call for this name is taken before any user is looked up.
    #[must_use]
    pub fn is_taken(&self, name: &str, domain: &str) -> bool {
        let dialled = Address { name: name.into(), domain: domain.into() };
        self.object(name, domain).is_some() || self.ring.owner(&dialled).is_some()
    }

    /// The typed destination of the menu, group, queue or room that has this number.
    #[must_use]
    pub fn object(&self, name: &str, domain: &str) -> Option<String> {
        match self.ring.resolver.resolve(Destination::Dialled(name), domain)? {
            // No destination names these kinds.
            Destination::Object(Kind::Parking | Kind::Switch, _) => None,
            Destination::Object(kind, name) => Some(typing::typed(kind, name)),
            _ => None,
        }
    }

    /// Why the calls of a user with this `dial` cannot be forwarded to a destination. A text that
    /// is no destination is left to [`super::lack`].
    pub fn obstacle_to_forward(
        &self,
        text: &str,
        user: &Address,
        dial: &[String],
        is_user: impl FnOnce(&Address) -> bool,
    ) -> Option<Obstacle> {
        let destination = Destination::parse(text)?;
        if let Destination::Object(Kind::User, name) = destination {
            // A user who is named by its kind may come later, and only gets a warning.
            return (name == user.name).then_some(OWN_USER);
        }
        let uri = self.ring.forwarded_to(text, user)?;
        let target = Address::of(&uri)?;
        let obstacle = match self.ring.check_forward(dial, &uri) {
            Ok(()) => self.slip_in(text)?,
            Err(Unreached::NoSuchUser) if destination.names_kind() => return None,
            Err(Unreached::NoSuchUser) => NO_USER,
            Err(Unreached::Barred) if self.is_emergency(&target.name) => EMERGENCY,
            Err(Unreached::Barred) if text == target.name && !self.is_public(text) => SHORT_NUMBER,
            Err(Unreached::Barred) => NOT_PERMITTED,
        };
        // A colleague needs no permission. Looking for one costs most, so that comes last.
        let may_be_user = !destination.names_kind() && self.ring.domains.contains(&target.domain);
        if may_be_user && is_user(&target) { None } else { Some(obstacle) }
    }

    /// Why a menu, number, group or queue cannot send calls to a public number.
    pub fn obstacle_to_number(
        &self,
        number: &Address,
        is_user: impl FnOnce(&Address) -> bool,
    ) -> Option<Obstacle> {
        if !self.is_public(&number.name) || self.is_taken(&number.name, &number.domain) {
            return None;
        }
        // The writer of these objects may choose any number that the office does not bar.
        let is_open = self.rules.lets_application_dial(&["*".into()], &number.uri().parse().ok()?);
        let obstacle = if is_open { self.slip_in(&number.name)? } else { BARRED };
        if is_user(number) { None } else { Some(obstacle) }
    }

    fn is_emergency(&self, name: &str) -> bool {
        self.rules.emergency_numbers().any(|number| number == name)
    }

    /// A public number that no network can have.
    fn slip_in(&self, text: &str) -> Option<Obstacle> {
        let number = Number::dialled(text, self.ring.plan).filter(Number::is_public)?;
        let canonical = number.canonical();
        // Keys behind a `*` or `#` are no part of the number.
        let digits = canonical[1..].bytes().take_while(u8::is_ascii_digit).count();
        if digits < *PUBLIC_DIGITS.start() {
            Some(TOO_SHORT)
        } else if digits > *PUBLIC_DIGITS.end() && number.keys().starts_with('+') {
            Some(TOO_LONG)
        } else {
            None
        }
    }
}
