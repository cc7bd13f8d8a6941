//! The words by which an event is found, and when two spellings mean one number.
//!
//! The index holds short hashes. Whoever finds a chunk by one still has to look at its events.

use std::borrow::Cow;
use std::fmt;

use admin_api::call_event::{CallEvent, Happened};
use admin_api::feed::type_of;
use call::Events;
use call::events::Event;
use siphasher::sip::SipHasher13;

use super::item::{Content, Item};

/// A number is indexed by so many of its last digits, which no way of dialling changes.
const INDEXED_DIGITS: usize = 7;
/// Two spellings that share so many last digits differ only in their prefixes.
const TELLING_DIGITS: usize = 9;
/// A term has 40 bits, and is spelled with eight of these.
const LETTERS: &[u8; 32] = b"0123456789abcdefghijklmnopqrstuv";
/// The letters of a term and the space behind them.
const WORD_BYTES: usize = 9;

/// A word of the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Term(u64);

impl Term {
    /// Marks a chunk whose position says nothing about the time of its events.
    pub(super) const UNTIMELY: Self = Self(0);

    fn new(sort: u64, text: impl AsRef<[u8]>) -> Self {
        Self(SipHasher13::new_with_keys(sort, 0).hash(text.as_ref()) >> 24)
    }

    pub(super) fn number(self) -> u64 {
        self.0
    }

    pub(super) fn conversation(id: &str) -> Self {
        u64::from_str_radix(id, 16).map_or_else(|_| Self::new(1, id), Self::conversation_number)
    }

    fn conversation_number(number: u64) -> Self {
        Self::new(1, number.to_le_bytes())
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
            None => Self::new(5, text.to_ascii_lowercase()),
        }
    }
}

impl fmt::Display for Term {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(spell(&[*self]).trim_end())
    }
}

/// The text that the index gets for these terms.
pub(super) fn spell(terms: &[Term]) -> String {
    let mut text = Vec::with_capacity(WORD_BYTES * terms.len());
    for term in terms {
        text.extend((0..8).rev().map(|at| LETTERS[((term.0 >> (5 * at)) & 31) as usize]));
        text.push(b' ');
    }
    String::from_utf8(text).expect("the letters are ASCII")
}

/// Whether two texts of [`spell`] share a term. Those of the first one are sorted.
pub(super) fn has_any(sorted: &[u8], wanted: &[u8]) -> bool {
    let (sorted, _) = sorted.as_chunks::<WORD_BYTES>();
    let (wanted, _) = wanted.as_chunks::<WORD_BYTES>();
    wanted.iter().any(|word| sorted.binary_search(word).is_ok())
}

/// Adds the terms of all events of these items, but for those of their ids.
pub(super) fn add(items: &[Item], terms: &mut Vec<Term>) {
    let mut types = Vec::new();
    for item in items {
        match &item.content {
            Content::Step(events, _) => {
                add_of_step(events, terms);
                for name in events.list.iter().flat_map(host::events::types) {
                    if !types.contains(name) {
                        types.push(*name);
                    }
                }
            }
            Content::Event(event) => add_of_event(event, terms),
            Content::Unknown => {}
        }
    }
    terms.extend(types.into_iter().map(Term::of_type));
}

/// Adds what [`add_of_event`] would add for the events of a step, but for their types.
fn add_of_step(events: &Events, terms: &mut Vec<Term>) {
    let subject = &events.subject;
    terms.push(Term::conversation_number(subject.conversation));
    if !subject.tenant.is_empty() {
        terms.push(Term::tenant(&subject.tenant));
    }
    let mut add = |names: &[&str]| {
        terms.extend(names.iter().filter(|name| !name.is_empty()).map(|name| Term::name(name)));
    };
    for event in &events.list {
        match event {
            Event::Admitted(call) => {
                let trunk = call.peer.as_deref().unwrap_or_default();
                add(&[&call.from, &call.to, &call.call_id, trunk]);
                add(&names_of_user(call.user.as_deref()));
            }
            Event::Attempt(callee) => {
                add(&[&callee.to, &callee.call_id, callee.trunk.as_deref().unwrap_or_default()]);
            }
            Event::Ended(end) => {
                if let Some(bill) = &end.bill {
                    add(&[&bill.from, &bill.to]);
                }
            }
            Event::Transferred { to, .. } => add(&[to]),
            Event::Rang { .. }
            | Event::Answered { .. }
            | Event::Routed { .. }
            | Event::MessageLeft(_)
            | Event::Quality(_) => {}
        }
    }
    if events.list.iter().any(|event| matches!(event, Event::Admitted(_) | Event::Attempt(_))) {
        add(&[&subject.key.to_string()]);
    }
}

fn add_of_event(event: &CallEvent, terms: &mut Vec<Term>) {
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
            names.extend(names_of_user(call.user.as_deref()));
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

/// The address of a user and its name; both are empty without a user.
fn names_of_user(uri: Option<&str>) -> [&str; 2] {
    let address = uri.unwrap_or_default().trim_start_matches("sip:");
    [address, address.split('@').next().unwrap_or_default()]
}

/// The digits of a number as people write it, without its leading zeros; `None` for other text.
fn digits(text: &str) -> Option<Cow<'_, str>> {
    let bare = text.strip_prefix('+').unwrap_or(text);
    if !bare.is_empty() && !bare.starts_with('0') && bare.bytes().all(|it| it.is_ascii_digit()) {
        return Some(bare.into());
    }
    let is_filler = |it: char| it.is_whitespace() || "+()/.".contains(it) || telephone::is_dash(it);
    if !text.chars().all(|it| it.is_ascii_digit() || is_filler(it)) {
        return None;
    }
    let without_prefix = text.replace("(0)", "");
    let mut digits: String = without_prefix.chars().filter(char::is_ascii_digit).collect();
    while digits.len() > INDEXED_DIGITS && digits.starts_with('0') {
        digits.remove(0);
    }
    (!digits.is_empty()).then_some(digits.into())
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
        Some(typed) => party.contains(&*typed),
        None => party.to_ascii_lowercase().contains(&wanted.to_ascii_lowercase()),
    };
    match &event.what {
        Happened::Admitted(call) => has(&call.from) || has(&call.to),
        Happened::Attempt(attempt) => has(&attempt.to),
        _ => false,
    }
}
