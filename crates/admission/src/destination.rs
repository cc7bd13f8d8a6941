//! What a URI dials, and whether a list of destinations allows it (RFC 3966, RFC 3261 §19.1.6).
//!
//! A trunk reads numbers leniently. So every spelling of a number is brought to one form here, and
//! what could be read in two ways is no number, and matches no prefix.

mod entry;

use std::net::Ipv4Addr;

use sip_message::Uri;
use telephone::{Class, Number, Plan};

use entry::is_word;

/// Reads an entry of a list of destinations as a person has typed it, and returns the form that
/// lists hold. An entry is a prefix, a country or a class, the same behind `!` to bar it, a domain
/// behind `@`, or `*` for everything.
///
/// # Errors
/// With the reason why it is none of these.
pub fn read_destination(text: &str) -> Result<String, String> {
    let text = telephone::trim(text);
    if let Some(host) = text.strip_prefix('@') {
        let is_host = format!("sip:{host}").parse::<Uri>().is_ok_and(|uri| is_at(&uri, host));
        return if is_host { Ok(text.into()) } else { Err("only a host can follow `@`".into()) };
    }
    let barred = text.strip_prefix('!');
    let named = telephone::trim(barred.unwrap_or(text));
    let prefix = Number::prefix(named, Plan::default());
    if prefix.is_err() && is_word(named) {
        let word = entry::read_word(named)?;
        return Ok(if barred.is_some() { format!("!{word}") } else { word.into() });
    }
    let prefix = prefix.map_err(|cause| cause.to_string())?;
    Ok(match (barred, prefix.keys()) {
        (None, keys) => keys.into(),
        (Some(_), code) if code.starts_with(['*', '#']) => format!("!{code}"),
        // Whether the last `*` of `!0900*` is a wildcard or a key, `!0900` bars what was meant.
        (Some(_), keys) => format!("!{}", keys.trim_end_matches('*')),
    })
}

fn is_at(uri: &Uri, host: &str) -> bool {
    uri.host().is_some_and(|its| its.to_string().eq_ignore_ascii_case(host))
        && !uri.has_param("maddr")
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
        Self::of_number(&user, uri).unwrap_or(Self::Unclear)
    }

    /// Parameters other than the context, such as `rn` and `cic` of RFC 4694, say where the call
    /// is routed. Carriers also read them among the parameters of a SIP URI.
    fn of_number(user: &str, uri: &Uri) -> Option<Self> {
        let keys = |text: &str| Some(Number::dialled(text, Plan::default())?.keys().to_owned());
        let mut context = match user.split_once(';') {
            Some((_, parameter)) => Some(parameter.strip_prefix("phone-context=")?.to_owned()),
            None => None,
        };
        for (name, value) in uri.params().iter() {
            let is = |known: &str| name.eq_ignore_ascii_case(known.as_bytes());
            if is("rn") || is("cic") || name.contains(&b'%') {
                return None;
            } else if is("phone-context") {
                let named = str::from_utf8(value?).ok()?.to_ascii_lowercase().replace("%2b", "+");
                if *context.get_or_insert_with(|| named.clone()) != named {
                    return None;
                }
            }
        }
        let number = keys(user)?;
        let context = match context {
            Some(text) if text.contains([';', '%', '"']) => return None,
            // A global number needs no context (RFC 3966 §5.1.5).
            Some(_) if number.starts_with('+') => None,
            Some(text) if text.contains('+') => Some(keys(&text)?),
            Some(text) if text.parse::<Ipv4Addr>().is_err() => keys(&text),
            Some(_) | None => None,
        };
        Some(Self::Number { number, context })
    }

    pub(crate) fn number(&self) -> Option<&str> {
        match self {
            Self::Number { number, .. } => Some(number),
            Self::Name | Self::Unclear => None,
        }
    }
}

/// Whether the lists bar the short code of a public service, by a prefix or by `!helpline`.
pub(crate) fn bars_service(lists: [&[String]; 3], uri: &Uri, plan: Plan) -> bool {
    // A context could make another number of the code.
    if !matches!(Dialled::by(uri), Dialled::Number { context: None, .. }) {
        return true;
    }
    let [inherited, home, dial] = lists;
    matches!(entry::last_for(&lists, Class::Helpline), Some((_, true)))
        || !allows(&[&["*".to_owned()], inherited, home, dial], uri, true, plan)
}

/// Whether the lists allow a URI. Prefixes count only if it `is_ours` to route.
pub(crate) fn allows(lists: &[&[String]], uri: &Uri, is_ours: bool, plan: Plan) -> bool {
    let all = || lists.iter().copied().flatten();
    let is_open =
        all().any(|it| it == "*" || it.strip_prefix('@').is_some_and(|at| is_at(uri, at)));
    let has_bars = all().any(|it| it.starts_with('!'));
    let is_barred = |number: &Number<'_>| {
        let deciding = entry::deciding(lists, number, plan);
        deciding.is_some_and(|it| it.is_bar) || entry::bars_class(lists, number, deciding)
    };
    let is_open_helpline = |number: &Number<'_>| {
        is_ours
            && matches!(entry::last_for(lists, Class::Helpline), Some((_, false)))
            && number.is(Class::Helpline)
    };
    let passes = |number: &Number<'_>, is_open: bool| {
        let deciding = entry::deciding(lists, number, plan);
        let is_listed = match deciding {
            None => is_open || is_open_helpline(number),
            Some(entry::Deciding { behind, is_bar, .. }) => {
                let mut rest = number.keys().bytes().rev().take(behind);
                !is_bar && (is_open || is_ours && !rest.any(|key| matches!(key, b'*' | b'#')))
            }
        };
        if !is_listed || !has_bars {
            return is_listed;
        }
        !entry::bars_class(lists, number, deciding)
            && !number.other_readings().iter().any(is_barred)
    };
    let is_allowed = |keys: &str, is_open: bool| {
        let Some(number) = Number::dialled(keys, plan) else { return false };
        // A list that knows of carriers' codes also judges the number behind one.
        if entry::last_for(lists, Class::CarrierSelection).is_some()
            && let Some(behind) = number.behind_carrier().and_then(|it| Number::dialled(it, plan))
        {
            return passes(&number, true)
                && passes(&behind, is_open)
                && behind.behind_carrier().is_none();
        }
        passes(&number, is_open)
    };
    match Dialled::by(uri) {
        Dialled::Number { number, context } => {
            // A context without `+` is no valid prefix, so it only has to pass the bars.
            let whole = context.map(|prefix| prefix + &number);
            is_allowed(&number, is_open)
                && whole.is_none_or(|it| is_allowed(&it, is_open || !it.starts_with('+')))
        }
        Dialled::Name => is_open,
        Dialled::Unclear => is_open && !has_bars,
    }
}

#[cfg(test)]
mod tests;
