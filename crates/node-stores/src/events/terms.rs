//! The words by which an event is found, and when two spellings mean one number.
//!
//! The index holds short hashes. Whoever finds a chunk by one still has to look at its events.

use std::fmt;

use admin_api::call_event::{CallEvent, Happened};
use admin_api::feed::type_of;
use siphasher::sip::SipHasher13;

/// A number is indexed by so many of its last digits, which no way of dialling changes.
const INDEXED_DIGITS: usize = 7;
/// Two spellings that share so many last digits differ only in their prefixes.
const TELLING_DIGITS: usize = 9;

/// A word of the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Term(u64);

impl Term {
    /// Marks a chunk whose position says nothing about the time of its events.
    pub(super) const UNTIMELY: Self = Self(0);

    fn new(sort: u64, text: &str) -> Self {
        Self(SipHasher13::new_with_keys(sort, 0).hash(text.as_bytes()) >> 24)
    }

    pub(super) fn conversation(id: &str) -> Self {
        Self::new(1, id)
    }

    pub(super) fn tenant(domain: &str) -> Self {
        Self::new(2, domain)
    }

    pub(super) fn of_type(name: &str) -> Self {
        Self::new(3, name)
    }

    pub(super) fn id(id: &str) -> Self {
        Self::new(4, id)
    }

    /// The term of one of the [`names`] of an event, or of what somebody searches for.
    pub(super) fn name(text: &str) -> Self {
        match digits(text) {
            Some(digits) => Self::new(5, &digits[digits.len().saturating_sub(INDEXED_DIGITS)..]),
            None => Self::new(5, &text.to_ascii_lowercase()),
        }
    }
}

impl fmt::Display for Term {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:x}", self.0)
    }
}

/// Adds the terms of an event, but for that of its id.
pub(super) fn add(event: &CallEvent, terms: &mut Vec<Term>) {
    terms.push(Term::conversation(&event.conversation));
    terms.push(Term::of_type(type_of(event)));
    terms.extend(event.tenant.as_deref().map(Term::tenant));
    terms.extend(names(event).into_iter().map(Term::name));
}

/// The numbers and names in an event that people search for.
pub(super) fn names(event: &CallEvent) -> Vec<&str> {
    let mut names: Vec<&str> = Vec::new();
    match &event.what {
        Happened::Admitted(call) => {
            names.extend([&call.from, &call.to, &call.call_id, &event.key].map(String::as_str));
            names.extend(call.trunk.as_deref());
            if let Some(user) = &call.user {
                let address = user.trim_start_matches("sip:");
                names.push(address);
                names.extend(address.split('@').next());
            }
        }
        Happened::Attempt(attempt) => {
            names.extend([&attempt.to, &attempt.call_id, &event.key].map(String::as_str));
            names.extend(attempt.trunk.as_deref());
        }
        Happened::TrunkLeg(leg) => names.extend([leg.from.as_str(), leg.to.as_str()]),
        Happened::Transferred(transfer) => names.push(&transfer.to),
        _ => {}
    }
    names.retain(|name| !name.is_empty());
    names
}

/// The digits of a number as people write it, without its leading zeros; `None` for other text.
fn digits(text: &str) -> Option<String> {
    let is_filler = |it: char| it.is_whitespace() || "+()/.".contains(it) || telephone::is_dash(it);
    if !text.chars().all(|it| it.is_ascii_digit() || is_filler(it)) {
        return None;
    }
    let without_prefix = text.replace("(0)", "");
    let mut digits: String = without_prefix.chars().filter(char::is_ascii_digit).collect();
    while digits.len() > INDEXED_DIGITS && digits.starts_with('0') {
        digits.remove(0);
    }
    (!digits.is_empty()).then_some(digits)
}

/// Whether a name of an event is what somebody searches for.
pub(super) fn is_same(name: &str, wanted: &str) -> bool {
    let (Some(stored), Some(typed)) = (digits(name), digits(wanted)) else {
        return name.eq_ignore_ascii_case(wanted);
    };
    let shorter = stored.len().min(typed.len());
    if shorter < INDEXED_DIGITS || name.starts_with('+') && wanted.starts_with('+') {
        return stored == typed;
    }
    let from_the_end = stored.bytes().rev().zip(typed.bytes().rev());
    from_the_end.take_while(|(one, other)| one == other).count() >= shorter.min(TELLING_DIGITS)
}

/// Whether what somebody searches for is a part of a number or of a user's name.
pub(super) fn is_part(event: &CallEvent, wanted: &str) -> bool {
    let has = |party: &str| match digits(wanted) {
        Some(typed) if party.starts_with('+') => party.contains(typed.trim_start_matches('0')),
        Some(typed) => party.contains(&typed),
        None => party.to_ascii_lowercase().contains(&wanted.to_ascii_lowercase()),
    };
    match &event.what {
        Happened::Admitted(call) => has(&call.from) || has(&call.to),
        Happened::Attempt(attempt) => has(&attempt.to),
        _ => false,
    }
}
