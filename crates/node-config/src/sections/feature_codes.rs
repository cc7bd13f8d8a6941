//! `[feature_codes]`: what users dial to set their switches, and to record prompts.

use std::collections::BTreeMap;

use office::switch::PERSONAL;

use crate::check::Findings;
use crate::{Office, Resolved};

pub(super) const FORWARD_OFF: &str = "forward_off";
pub(super) const PROMPT: &str = "prompt";
pub(super) const CLOSED_PROMPT: &str = "closed_prompt";
pub(super) const REMEDY: &str = "begin with `*` or `#`, and go on with digits, like \"*28\"";

/// Each feature with its code, which is empty if the file turns it off.
fn all(config: &Resolved) -> BTreeMap<&'static str, &str> {
    let personal = PERSONAL.iter().map(|feature| (feature.word, feature.code));
    let others = [(FORWARD_OFF, "*73"), (PROMPT, "*77"), (CLOSED_PROMPT, "*78")];
    let mut all = BTreeMap::new();
    for (word, usual) in personal.chain(others) {
        let written = config.feature_codes.as_ref().and_then(|codes| codes.get(word));
        all.insert(word, written.map_or(usual, String::as_str));
    }
    all
}

/// The codes that can be dialled in an office. A code gives way to a number that it would hide.
pub(super) fn of<'a>(office: &Office<'a>) -> BTreeMap<&'static str, &'a str> {
    let config = office.file;
    if config.why_no_objects().is_some() {
        return BTreeMap::new();
    }
    let mut codes = all(config);
    codes.retain(|_, code| {
        let mut numbers = super::admission::internal_numbers(office);
        let hides_number = numbers.any(|(_, number)| number.starts_with(*code));
        !code.is_empty() && !hides_number && !meets_pickup(config, code)
    });
    codes
}

pub(super) fn is_code(text: &str) -> bool {
    let has_only_keys = text.chars().all(|key| "*#0123456789".contains(key));
    has_only_keys && text.starts_with(['*', '#']) && (2..=16).contains(&text.len())
}

/// Whether one of two codes begins the other.
pub(super) fn overlap(one: &str, other: &str) -> bool {
    !one.is_empty() && !other.is_empty() && (one.starts_with(other) || other.starts_with(one))
}

pub(super) fn meets_pickup(config: &Resolved, code: &str) -> bool {
    config.notifier.as_ref().is_some_and(|notifier| overlap(&notifier.pickup, code))
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(written) = &config.feature_codes else { return };
    if let Some(why) = config.why_no_objects() {
        findings.mistake(&["feature_codes"], "a feature code changes an object".into(), why);
    }
    let all = all(config);
    for (word, code) in written {
        let path = ["feature_codes", word.as_str()];
        let has_rival =
            all.iter().any(|(other, its)| *other != word.as_str() && overlap(its, code));
        if !all.contains_key(word.as_str()) {
            let words: Vec<_> = all.keys().copied().collect();
            let remedy = format!("use one of: {}", words.join(", "));
            findings.mistake(&path, format!("there is no feature `{word}`"), &remedy);
        } else if !code.is_empty() && !is_code(code) {
            findings.mistake(&path, format!("`{code}` is no feature code"), REMEDY);
        } else if has_rival || meets_pickup(config, code) {
            let what = format!("`{code}` cannot be told from another feature code");
            findings.mistake(&path, what, "let no code begin another, or `notifier.pickup`");
        }
    }
}
