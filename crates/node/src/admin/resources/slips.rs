//! Recognises requests that set the state of a resource and are probably mistakes of their sender.
//!
//! They get a warning and no refusal, because an application may name its resources as it likes.

use applications::packages::{UA_PROFILE, UPDATE, dialog, message_summary, presence, reg};
use interface::Body;

/// What curl sends unless it is given a type.
const FORM: &str = "application/x-www-form-urlencoded";

/// Whether a NOTIFY may have this as its Content-Type (RFC 3261 §20.15).
pub(super) fn is_media_type(value: &str) -> bool {
    let is_token = |word: &str| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-.!%*_+`'~".contains(c);
        !word.is_empty() && word.chars().all(is_allowed)
    };
    let kind = value.split(';').next().and_then(|kind| kind.split_once('/'));
    kind.is_some_and(|(kind, subtype)| is_token(kind.trim()) && is_token(subtype.trim()))
}

/// Says so if the notifier gives no watcher this name.
pub(super) fn of_name(resource: &str) -> Option<String> {
    let (package, name) = resource.split_once(':').unwrap_or((UPDATE, resource));
    let has_scheme = name.starts_with("sip:") || name.starts_with("sips:");
    let domain = name.split_once('@').and_then(|(_, rest)| rest.split(',').next());
    let is_odd = has_scheme || domain.is_some_and(|it| it.contains(char::is_uppercase));
    let is_of_network = package == UA_PROFILE && name.contains('.');
    let form = match package {
        UPDATE if has_scheme || domain.is_some() => "NAME, without `sip:` and without a domain",
        dialog::NAME | message_summary::NAME | presence::NAME | reg::NAME | UA_PROFILE
            if is_odd || domain.is_none() && !is_of_network =>
        {
            "USER@DOMAIN, without `sip:` and with the domain in lower case"
        }
        _ => return None,
    };
    Some(format!(
        "probably nobody watches this name: the notifier writes {package}:{form}. \
         `rehome resources` lists what is watched"
    ))
}

/// Says so if the body looks like a mistake in a command line.
pub(super) fn of_body(body: &Body) -> Option<String> {
    if body.text.is_empty() {
        return Some("the body is empty, so watchers are told that there is no state".into());
    }
    (body.content_type() == Some(FORM))
        .then(|| format!("watchers get the Content-Type {FORM}: give curl another one with -H"))
}

#[cfg(test)]
mod tests;
