//! What a region names: a network, a domain or numbers, and how two of these overlap.

use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;
use sip_message::{Host, Uri};
use telephone::{Number, Plan};

/// Digits of a number, as for the numbers of a trunk.
const DIGITS_MAX: usize = 32;

/// A network, a domain, or a set of numbers. It is printed in its usual spelling.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pattern(pub(super) Shape);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    Network(IpNet),
    /// In lower case.
    Domain(String),
    Numbers(Numbers),
}

/// Numbers are compared as text, so that a leading `+` or `0` counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Numbers {
    /// All that begin so.
    Prefix(String),
    /// The first and the last, and all between them. All have the same length.
    Range(String, String),
}

impl Pattern {
    /// Reads an address, or a network like `192.0.2.0/24`.
    #[must_use]
    pub fn network(text: &str) -> Option<Self> {
        let network = match text.parse::<IpAddr>() {
            Ok(address) => address.to_canonical().into(),
            Err(_) => text.parse::<IpNet>().ok()?.trunc(),
        };
        Some(Self(Shape::Network(network)))
    }

    /// Reads the host of SIP addresses, without a port.
    #[must_use]
    pub fn domain(text: &str) -> Option<Self> {
        let uri: Uri = format!("sip:{text}").parse().ok()?;
        let is_bare = uri.port().is_none() && !text.contains(['@', ';', '?', '*', '/', ' ']);
        uri.host().filter(|_| is_bare).map(Self::of_host)
    }

    /// Reads a prefix like `+4930`, or a range like `1000-1999`.
    #[must_use]
    pub fn numbers(text: &str) -> Option<Self> {
        let keys = |text: &str| {
            let is_one = !text.contains(telephone::is_dash) && !text.contains(['.', '/']);
            Some(Number::prefix(text, Plan::default()).ok().filter(|_| is_one)?.keys().to_owned())
        };
        let numbers = match text.split_once(telephone::is_dash) {
            None => keys(text).filter(|keys| is_number(keys)).map(Numbers::Prefix),
            Some((first, last)) => {
                let (first, last) = (keys(first)?, keys(last)?);
                let are_alike =
                    first.len() == last.len() && first.starts_with('+') == last.starts_with('+');
                (is_number(&first) && is_number(&last) && are_alike && first <= last)
                    .then_some(Numbers::Range(first, last))
            }
        };
        numbers.map(|numbers| Self(Shape::Numbers(numbers)))
    }

    /// The same numbers in international form; `None` without a country, or if that is no other.
    #[must_use]
    pub fn international(&self, plan: Plan) -> Option<Self> {
        let whole = |keys| Some(Number::typed(keys, plan).ok()?.canonical().into_owned());
        let text = match plan.has_country().then_some(&self.0)? {
            Shape::Numbers(Numbers::Prefix(keys)) => {
                Number::prefix(keys, plan).ok()?.canonical().into_owned()
            }
            Shape::Numbers(Numbers::Range(first, last)) => [whole(first)?, whole(last)?].join("-"),
            Shape::Network(_) | Shape::Domain(_) => return None,
        };
        Self::numbers(&text).filter(|other| other != self)
    }

    pub(super) fn of_host(host: &Host) -> Self {
        Self(Shape::Domain(host.to_string().trim_end_matches('.').to_ascii_lowercase()))
    }

    /// Whether something fits both, and neither is the narrower one. Two regions must not have
    /// such patterns, since nothing would decide between them.
    #[must_use]
    pub fn rivals(&self, other: &Self) -> bool {
        match (self.covers(other), other.covers(self), &self.0, &other.0) {
            (true, true, ..) => true,
            (false, false, Shape::Numbers(one), Shape::Numbers(other)) => one.meets(other),
            _ => false,
        }
    }

    /// Whether all that fits `other` fits this, too.
    pub(super) fn covers(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Shape::Network(one), Shape::Network(other)) => one.contains(other),
            (Shape::Domain(one), Shape::Domain(other)) => one == other,
            (Shape::Numbers(one), Shape::Numbers(other)) => one.covers(other),
            (Shape::Network(_) | Shape::Domain(_) | Shape::Numbers(_), _) => false,
        }
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Shape::Network(network) => network.fmt(f),
            Shape::Domain(text) | Shape::Numbers(Numbers::Prefix(text)) => f.write_str(text),
            Shape::Numbers(Numbers::Range(first, last)) => write!(f, "{first}-{last}"),
        }
    }
}

impl Numbers {
    /// The one number in a URI. With a country it is in international form, unless it is local.
    pub(super) fn dialled(uri: &Uri, plan: Plan) -> Option<Self> {
        let number = Number::in_uri(uri, plan)?;
        let keys = if plan.has_country() { number.canonical() } else { number.keys().into() };
        is_number(&keys).then(|| Self::Range(keys.to_string(), keys.to_string()))
    }

    fn covers(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Prefix(prefix), Self::Prefix(longer)) => longer.starts_with(prefix),
            (Self::Prefix(prefix), Self::Range(first, last)) => {
                first.starts_with(prefix) && last.starts_with(prefix)
            }
            (Self::Range(..), Self::Prefix(_)) => false,
            (Self::Range(first, last), Self::Range(from, to)) => {
                first.len() == from.len() && first <= from && to <= last
            }
        }
    }

    /// Whether some number is in both.
    fn meets(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Prefix(_), Self::Prefix(_)) => self.covers(other) || other.covers(self),
            (Self::Prefix(prefix), Self::Range(first, last))
            | (Self::Range(first, last), Self::Prefix(prefix)) => {
                let beginnings = first.get(..prefix.len()).zip(last.get(..prefix.len()));
                beginnings.is_some_and(|(first, last)| (first..=last).contains(&prefix.as_str()))
            }
            (Self::Range(first, last), Self::Range(from, to)) => {
                first.len() == from.len() && first <= to && from <= last
            }
        }
    }
}

fn is_number(text: &str) -> bool {
    let digits = text.strip_prefix('+').unwrap_or(text);
    (1..=DIGITS_MAX).contains(&digits.len()) && digits.bytes().all(|digit| digit.is_ascii_digit())
}
