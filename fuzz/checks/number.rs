//! Checks the reader of telephone numbers: it invents and loses no key, separators change nothing,
//! and a number has the same international prefixes as its canonical form, so that no spelling
//! passes a bar. A second line of the input is tried as a prefix.

use std::sync::LazyLock;

use crate::{Number, Plan};

/// One plan of each kind, and the one without a country.
static PLANS: LazyLock<[Plan; 8]> = LazyLock::new(|| {
    ["", "DE", "US", "IT", "DK", "HU", "AU", "JP"].map(|it| Plan::of(it).unwrap_or_default())
});

pub(crate) fn check(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    let (text, other) = text.split_once('\n').unwrap_or((text, "+49"));
    for plan in *PLANS {
        let typed = Number::typed(text, plan).ok();
        if let Some(dialled) = Number::dialled(text, plan).filter(|_| !text.contains(';')) {
            assert_eq!(typed.as_ref().map(Number::keys), Some(dialled.keys()), "{text}");
            // A carrier that skips all but the keys reads the same, except for the zero of `(0)`.
            let read: String = text.chars().filter(|it| "+*#0123456789".contains(*it)).collect();
            let is_shortened = text.contains('(')
                && read.len() == dialled.keys().len() + 1
                && read.replace('0', "") == dialled.keys().replace('0', "");
            assert!(read == dialled.keys() || is_shortened, "{text}");
        }
        if let Some(number) = typed {
            check_spellings(&number, plan);
            check_prefixes(&number, other, plan);
        }
    }
}

fn check_spellings(number: &Number<'_>, plan: Plan) {
    let (keys, canonical) = (number.keys(), number.canonical());
    let spaced: String = keys.chars().flat_map(|key| ['\u{202a}', key, ' ', '-']).collect();
    let with_zeros = canonical.replace('+', "00");
    let mut spellings = vec![keys, &spaced, &canonical];
    // Where the international prefixes begin with 001, 00 cannot stand before every number.
    if plan.country() != Some("AU") || !with_zeros.starts_with("001") {
        spellings.push(&with_zeros);
    }
    for spelling in spellings {
        let again = Number::dialled(spelling, plan).expect("a spelling of a number is one");
        assert!(number.is_written(spelling), "{spelling}");
        assert_eq!((&again, again.canonical()), (number, number.canonical()));
    }
    assert!(canonical.ends_with(number.significant()) && keys.ends_with(number.significant()));
    if keys.bytes().all(|key| key.is_ascii_digit()) {
        let hidden = format!("#31#{keys}");
        let hidden = Number::dialled(&hidden, plan).expect("a service code is a number");
        assert!(hidden.other_readings().contains(number), "{hidden:?}");
    }
    assert!(!number.other_readings().contains(number));
}

fn check_prefixes(number: &Number<'_>, other: &str, plan: Plan) {
    let canonical = number.canonical();
    if let Ok(prefix) = Number::prefix(other, plan) {
        let behind = number.keys_behind(&prefix);
        if prefix.keys().starts_with('+') {
            let expected = canonical.strip_prefix(&*prefix.canonical()).map(str::len);
            assert_eq!(behind, expected, "{number:?} {prefix:?}");
        }
    }
    if canonical.starts_with('+') && !canonical.contains('*') {
        for end in 1..=canonical.len().min(20) {
            let prefix = Number::prefix(&canonical[..end], plan).expect("a beginning is a prefix");
            assert_eq!(number.keys_behind(&prefix), Some(canonical.len() - end), "{number:?}");
        }
    }
}
