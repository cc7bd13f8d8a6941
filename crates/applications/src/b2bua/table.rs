//! Finds the route of a Request-URI, and the routes that no request can reach.
//!
//! A prefix that is a number is compared as one, so the spelling of a call does not choose its
//! carrier. Any other prefix is compared as text.

use sip_message::Uri;
use telephone::{Number, Plan};

use super::{Match, target};

/// The conditions of all routes, in their order.
#[derive(Clone, Debug, Default)]
pub struct Table {
    /// Each with its prefix as a number, if it is one.
    conditions: Vec<(Match, Option<Number<'static>>)>,
    plan: Plan,
}

impl Table {
    /// Reads the prefixes by the plan of a country.
    #[must_use]
    pub fn new(conditions: impl IntoIterator<Item = Match>, plan: Plan) -> Self {
        let with_number = |when: Match| {
            let number = match &when {
                // A prefix like `42-` begins the names of a customer, and not the numbers `42...`.
                Match::UserPrefix(text) if text.starts_with('+') || !text.ends_with(['-', '.']) => {
                    Number::prefix(text, plan).ok().map(Number::into_owned)
                }
                Match::UserPrefix(_) | Match::Domain(_) => None,
            };
            (when, number)
        };
        Self { conditions: conditions.into_iter().map(with_number).collect(), plan }
    }

    /// The place of the first route that takes a call to this URI.
    #[must_use]
    pub fn find(&self, uri: &Uri) -> Option<usize> {
        if self.conditions.is_empty() {
            return None;
        }
        let user = target::called(uri);
        let number = self
            .prefixes()
            .next()
            .and(user.as_deref())
            .and_then(|user| Number::dialled(str::from_utf8(user).ok()?, self.plan));
        self.conditions.iter().position(|(when, prefix)| match (when, prefix, &number) {
            (_, Some(prefix), Some(number)) => self.takes(prefix, number),
            (Match::UserPrefix(text), ..) => {
                user.as_ref().is_some_and(|user| user.starts_with(text.as_bytes()))
            }
            (Match::Domain(domain), ..) => {
                uri.host().is_some_and(|host| host.to_string().eq_ignore_ascii_case(domain))
            }
        })
    }

    /// The place of the first route that takes all numbers of the own country.
    pub(super) fn find_country(&self) -> Option<usize> {
        let code = format!("+{}", self.plan.code());
        let country = Number::prefix(&code, self.plan).ok()?;
        let mut prefixes = self.conditions.iter().map(|(_, prefix)| prefix.as_ref());
        prefixes.position(|prefix| prefix.is_some_and(|prefix| prefix.covers(&country)))
    }

    fn prefixes(&self) -> impl Iterator<Item = &Number<'static>> {
        self.conditions.iter().filter_map(|(_, prefix)| prefix.as_ref())
    }

    /// Without a country, a table may route `00` and `+` apart, and its `0` takes `00`. So another
    /// spelling counts there only when no route has the one that was dialled.
    fn takes(&self, prefix: &Number<'_>, number: &Number<'_>) -> bool {
        let is_dialled = |prefix: &Number<'_>| number.keys().starts_with(prefix.keys());
        match self.plan.has_country() {
            true => number.starts_with(prefix),
            false => {
                is_dialled(prefix) || number.starts_with(prefix) && !self.prefixes().any(is_dialled)
            }
        }
    }

    /// Whether the route at this place is compared as a number.
    #[must_use]
    pub fn is_number(&self, place: usize) -> bool {
        self.conditions.get(place).is_some_and(|(_, prefix)| prefix.is_some())
    }

    /// The place of an earlier route that takes every call of the route at this place.
    #[must_use]
    pub fn shadowing(&self, place: usize) -> Option<usize> {
        let later = self.conditions.get(place)?;
        self.conditions[..place].iter().position(|earlier| match (earlier, later) {
            ((_, Some(wider)), (_, Some(own))) if self.plan.has_country() => wider.covers(own),
            ((_, Some(wider)), (_, Some(own))) => own.keys().starts_with(wider.keys()),
            ((Match::UserPrefix(wider), _), (Match::UserPrefix(own), _)) => own.starts_with(wider),
            ((Match::Domain(one), _), (Match::Domain(own), _)) => one.eq_ignore_ascii_case(own),
            _ => false,
        })
    }
}
