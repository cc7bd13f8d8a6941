//! What can be attested of a caller, from what the admission stage has proven (RFC 8588 §4).
//!
//! Level A: the caller is known, and owns the calling number. B: the caller is known. C: only the
//! point at which the call came in is known. This code runs within the step of a call, so it reads
//! nothing but the configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use interface::identity::Identity;
use node_config::Config;
use sip_message::{HeaderName, Headers, Uri};

use super::numbers::Numbers;

/// In place of an attestation: a peer has signed the call already.
pub(super) const KEEP: &str = "keep";
/// In place of an attestation: nothing is known of the caller.
const NONE: &str = "none";

pub(super) struct Rules {
    pub(super) numbers: Numbers,
    /// Each number with a user who has it, as `name@domain`, or with none if all users have it.
    pub(super) owners: BTreeSet<(String, Option<String>)>,
    pub(super) customers: BTreeMap<String, Vec<String>>,
}

/// The rules for the calls of an engine; `None` if it signs none.
pub(crate) fn attests(config: &Config) -> Option<Arc<call::Attests>> {
    let customers = config.stir_shaken.as_ref()?.sign.as_ref()?.customers.clone();
    let numbers = Numbers::of(config);
    let owners = node_config::sections::stir_shaken::numbers_of_users(config).into_iter();
    let owners = owners.filter_map(|(it, user)| Some((numbers.canonical(&it)?, user))).collect();
    let rules = Rules { numbers, owners, customers };
    Some(Arc::new(move |caller: Option<&Identity>, headers: &Headers| {
        rules.attest(caller, headers)
    }))
}

impl Rules {
    pub(super) fn attest(&self, caller: Option<&Identity>, headers: &Headers) -> &'static str {
        // A program has begun the call.
        let Some(caller) = caller else { return "C" };
        let shown = self.numbers.shown(headers).unwrap_or_default();
        if let Some(user) = &caller.user {
            return if caller.is_proven && self.has(user, shown) { "A" } else { "B" };
        }
        let Some(peer) = &caller.peer else { return NONE };
        if headers.get_all(&HeaderName::Identity).any(|line| super::passport::is_shaken(line)) {
            return KEEP;
        }
        let is_its = |prefix: &String| shown.starts_with(prefix.trim_start_matches('+'));
        match self.customers.get(peer) {
            Some(prefixes) if prefixes.iter().any(is_its) => "A",
            Some(_) => "B",
            None => "C",
        }
    }

    fn has(&self, user: &str, number: String) -> bool {
        let Ok(user) = user.parse::<Uri>() else { return false };
        let name = String::from_utf8_lossy(&user.decoded_user().unwrap_or_default()).into_owned();
        let address = user.host().map(|domain| format!("{name}@{domain}"));
        self.numbers.public(&user).as_ref() == Some(&number)
            || self.owners.contains(&(number.clone(), None))
            || self.owners.contains(&(number, address))
    }
}
