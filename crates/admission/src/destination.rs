//! What a URI dials, and whether a list of destinations allows it (RFC 3966, RFC 3261 §19.1.6).
//!
//! A trunk reads numbers leniently. So every spelling of a number is brought to one form here, and
//! what could be read in two ways is no number, and matches no prefix.

use sip_message::Uri;

/// Whether this can stand in a list of destinations: the beginning of a number, the same behind `!`
/// to bar it, a domain behind `@`, or `*` for everything.
#[must_use]
pub fn is_destination(text: &str) -> bool {
    match text.strip_prefix('@') {
        Some(host) => format!("sip:{host}").parse::<Uri>().is_ok_and(|uri| is_at(&uri, host)),
        None => is_number(text.strip_prefix('!').unwrap_or(text)),
    }
}

fn is_number(text: &str) -> bool {
    let keys = text.strip_prefix('+').unwrap_or(text);
    !text.is_empty() && keys.bytes().all(|key| key.is_ascii_digit() || b"*#".contains(&key))
}

fn is_at(uri: &Uri, host: &str) -> bool {
    uri.host().is_some_and(|its| its.to_string().eq_ignore_ascii_case(host))
        && !uri.has_param("maddr")
}

/// ITU-T E.164 recommends 00 as the prefix that `+` stands for.
fn with_plus(number: &str) -> String {
    number.strip_prefix("00").map_or_else(|| number.into(), |rest| format!("+{rest}"))
}

/// What the user part of a URI is.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Dialled {
    /// Without escapes and visual separators, and the prefix that its `phone-context` names.
    Number { number: String, context: Option<String> },
    /// It begins with a letter, or is absent.
    Name,
    /// Anything else.
    Unclear,
}

impl Dialled {
    pub(crate) fn by(uri: &Uri) -> Self {
        let user = match uri.scheme().eq_ignore_ascii_case(b"tel") {
            true => uri.as_bytes()["tel:".len()..].into(),
            false if uri.is_sip() && uri.password().is_none() => {
                uri.decoded_user().unwrap_or_default()
            }
            false => return Self::Unclear,
        };
        let user = String::from_utf8_lossy(&user).to_ascii_lowercase();
        if uri.is_sip() && user.chars().next().is_none_or(char::is_alphabetic) {
            return Self::Name;
        }
        let plain = |text: &str| text.replace(['-', '.', '(', ')', ' '], "");
        let (number, context) = user.split_once(";phone-context=").unwrap_or((&user, ""));
        // Other parameters, such as `rn` and `cic` of RFC 4694, say where the call is routed.
        let (number, context) = (plain(number), plain(context));
        let is_routed = uri.has_param("rn") || uri.has_param("cic");
        match is_number(&number) && !is_routed && !context.contains([';', '%']) {
            true => Self::Number { number, context: context.starts_with('+').then_some(context) },
            false => Self::Unclear,
        }
    }

    pub(crate) fn number(&self) -> Option<&str> {
        match self {
            Self::Number { number, .. } => Some(number),
            Self::Name | Self::Unclear => None,
        }
    }
}

/// Whether the lists allow a URI. Prefixes count only if it `is_ours` to route.
pub(crate) fn allows(lists: &[&[String]], uri: &Uri, is_ours: bool) -> bool {
    let all = || lists.iter().copied().flatten();
    let is_open =
        all().any(|it| it == "*" || it.strip_prefix('@').is_some_and(|at| is_at(uri, at)));
    let has_bars = all().any(|it| it.starts_with('!'));
    // The longest prefix decides, and of two that are equally long the later one.
    let is_allowed = |number: &str| {
        let number = with_plus(number);
        let matches = all().filter_map(|entry| {
            let prefix = with_plus(entry.strip_prefix('!').unwrap_or(entry));
            let is_plain = number.strip_prefix(&prefix)?.bytes().all(|it| it.is_ascii_digit());
            Some((prefix.len(), !entry.starts_with('!') && (is_open || is_plain && is_ours)))
        });
        matches.max_by_key(|(length, _)| *length).map_or(is_open, |(_, is_allowed)| is_allowed)
    };
    match Dialled::by(uri) {
        Dialled::Number { number, context } => {
            is_allowed(&number) && context.is_none_or(|prefix| is_allowed(&(prefix + &number)))
        }
        Dialled::Name => is_open,
        Dialled::Unclear => is_open && !has_bars,
    }
}

#[cfg(test)]
mod tests;
