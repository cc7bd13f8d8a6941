//! The numbers of a call in the form in which they are signed: international, and digits alone
//! (RFC 8224 §8.3).

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use call::telephone_number;
use node_config::Config;
use serde::Deserialize;
use sip_message::{HeaderName, Headers, Uri};
use telephone::{Number, Plan};

/// A number with fewer digits is an extension or a short code. The most is that of E.164.
const DIGITS: RangeInclusive<usize> = 7..=15;

/// `stir_shaken.national`, and the plan of `country`, which counts where that is empty.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(transparent)]
pub(super) struct Numbers(pub(super) BTreeMap<String, String>, #[serde(skip)] pub(super) Plan);

impl Numbers {
    pub(super) fn of(config: &Config) -> Self {
        Self(
            config.stir_shaken.as_ref().map(|it| it.national.clone()).unwrap_or_default(),
            config.plan,
        )
    }

    /// A short code, such as an emergency number, stays as it is.
    pub(super) fn canonical(&self, number: &str) -> Option<String> {
        let is_national = !number.starts_with('+') && number.len() >= *DIGITS.start();
        let rules = self
            .0
            .iter()
            .filter(|(dialled, _)| is_national && number.starts_with(dialled.as_str()));
        let whole = match rules.max_by_key(|(dialled, _)| dialled.len()) {
            Some((dialled, whole)) => format!("{whole}{}", &number[dialled.len()..]),
            None if is_national && self.0.is_empty() && self.1.has_country() => {
                Number::dialled(number, self.1)?.canonical().into_owned()
            }
            None => number.to_owned(),
        };
        Some(whole.trim_start_matches('+').to_owned()).filter(|it| it.len() <= *DIGITS.end())
    }

    pub(super) fn of_uri(&self, uri: &Uri) -> Option<String> {
        self.canonical(&telephone_number(uri)?)
    }

    /// The number of a URI, unless it is a short one.
    pub(super) fn public(&self, uri: &Uri) -> Option<String> {
        self.of_uri(uri).filter(|number| DIGITS.contains(&number.len()))
    }

    /// The caller's number: the first one in these headers, in their order.
    pub(super) fn caller(&self, headers: &Headers, names: &[HeaderName]) -> Option<String> {
        let mut all = names.iter().flat_map(|it| headers.addresses(it.clone()).unwrap_or_default());
        let first = all.find(|address| telephone_number(&address.uri).is_some());
        self.public(&first.or_else(|| headers.from().ok())?.uri)
    }

    /// The caller's number in an INVITE of ours. A carrier turns the preferred identity of a trunk
    /// into the asserted one.
    pub(super) fn shown(&self, headers: &Headers) -> Option<String> {
        self.caller(headers, &[HeaderName::PAssertedIdentity, HeaderName::PPreferredIdentity])
    }

    /// The number in To.
    pub(super) fn callee(&self, headers: &Headers) -> Option<String> {
        self.of_uri(&headers.to().ok()?.uri)
    }
}
