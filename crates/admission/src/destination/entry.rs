//! One entry of a list of destinations, and what several lists together say of a number.

use std::cmp::Reverse;

use telephone::{Class, Number, Plan};

/// The narrowest prefix or region that has a number.
#[derive(Clone, Copy)]
pub(super) struct Deciding {
    /// How many keys of the number follow it.
    pub(super) behind: usize,
    pub(super) is_bar: bool,
    is_region: bool,
    /// The place of its list.
    list: usize,
}

/// Whether an entry names a class or a region.
pub(super) fn is_word(entry: &str) -> bool {
    entry.trim_start_matches('!').starts_with(|first: char| first.is_ascii_alphabetic())
}

/// A class or a region as lists spell it.
pub(super) fn read_word(text: &str) -> Result<&'static str, String> {
    let words = Class::ALL.map(|(word, _)| word);
    let class = words.into_iter().find(|word| word.eq_ignore_ascii_case(text));
    class.or_else(|| Plan::of(text)?.country()).ok_or_else(|| {
        format!("it is neither a country like DE nor one of the classes {}", words.join(", "))
    })
}

/// Each entry with the place of its list, whether it is a bar, and its text without the `!`.
fn entries<'a>(lists: &'a [&'a [String]]) -> impl Iterator<Item = (usize, bool, &'a str)> {
    lists.iter().enumerate().flat_map(|(place, list)| {
        list.iter().map(move |entry| match entry.strip_prefix('!') {
            Some(barred) => (place, true, barred),
            None => (place, false, entry.as_str()),
        })
    })
}

/// A region is narrower than its country code. Of two equal entries the later one decides.
pub(super) fn deciding(lists: &[&[String]], number: &Number<'_>, plan: Plan) -> Option<Deciding> {
    let mut region = None;
    let matches = entries(lists).filter_map(|(list, is_bar, text)| {
        let is_region = text.starts_with(|first: char| first.is_ascii_uppercase());
        let behind = if is_region {
            let (name, behind) = (*region.get_or_insert_with(|| number.region()))?;
            (name == text).then_some(behind)?
        } else if is_word(text) {
            return None;
        } else {
            number.keys_behind(&Number::prefix(text, plan).ok()?)?
        };
        Some(Deciding { behind, is_bar, is_region, list })
    });
    matches.max_by_key(|it| (Reverse(it.behind), it.is_region))
}

/// The last entry for a class: the place of its list, and whether it is a bar.
pub(super) fn last_for(lists: &[&[String]], class: Class) -> Option<(usize, bool)> {
    let named =
        entries(lists).filter(|(_, _, text)| is_word(text) && Class::named(text) == Some(class));
    named.last().map(|(list, is_bar, _)| (list, is_bar))
}

/// Whether the number is of a barred class. The word of that class lifts the bar from behind it,
/// and so does a prefix that singles the number out, unless that is in an earlier list.
pub(super) fn bars_class(
    lists: &[&[String]],
    number: &Number<'_>,
    deciding: Option<Deciding>,
) -> bool {
    let bars = entries(lists).filter(|(_, is_bar, text)| *is_bar && is_word(text));
    let classes = bars.filter_map(|(_, _, text)| Class::named(text));
    classes.filter(|class| number.is(*class)).any(|class| {
        let Some((list, true)) = last_for(lists, class) else { return false };
        !deciding.is_some_and(|it| {
            let is_named_island = it.is_region && class == Class::Caribbean;
            it.list >= list && (is_named_island || number.is_singled_out(it.behind))
        })
    })
}
