//! What becomes of each header on its way from one leg to the other (RFC 7092).
//!
//! A back-to-back user agent is two user agents. Headers that name a hop, a dialog or an extension
//! that each leg speaks for itself are written anew; identifiers that the other side knows by
//! other names are translated; all others are end to end and pass as they came, known or not.
//! `docs/operating/headers.md` tells it to operators, and a test holds that page against this file.

pub(crate) mod own_contact;
#[cfg(test)]
mod tests;

use bytes::Bytes;
use servlet::HeaderEdits;
use sip_message::{HeaderName, Headers, StatusCode};

/// What becomes of a header on the other leg.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// It passes as it came.
    Passed,
    /// It passes with identifiers, or a part of its value, exchanged.
    Translated,
    /// The other leg has one of its own, which says nothing of this one.
    Own,
    /// It does not pass.
    Dropped,
}

/// Extensions that need nothing of us but that their headers and methods pass: a peer that speaks
/// one of them speaks it with the peer of the other leg.
const THROUGH: [&[u8]; 13] = [
    b"answermode",
    b"from-change",
    b"histinfo",
    b"ice",
    b"join",
    b"multiple-refer",
    b"norefersub",
    b"precondition",
    b"privacy",
    b"replaces",
    b"resource-priority",
    b"tdialog",
    b"uui",
];

/// The fate of a header that a request carries.
pub(crate) fn in_request(name: &HeaderName) -> Fate {
    if is_exchanged(name) || matches!(name, HeaderName::MaxForwards) {
        return Fate::Translated;
    }
    match matches!(name, HeaderName::Route | HeaderName::ProxyRequire) {
        true => Fate::Dropped,
        false => in_both(name),
    }
}

/// The fate of a header that a response carries.
pub(crate) fn in_response(name: &HeaderName) -> Fate {
    in_both(name)
}

fn in_both(name: &HeaderName) -> Fate {
    let is_own = matches!(
        name,
        HeaderName::Via
            | HeaderName::From
            | HeaderName::To
            | HeaderName::CallId
            | HeaderName::CSeq
            | HeaderName::RecordRoute
            | HeaderName::ContentLength
            | HeaderName::SessionExpires
            | HeaderName::MinSe
            | HeaderName::RSeq
            | HeaderName::RAck
    );
    let is_translated =
        matches!(name, HeaderName::Contact | HeaderName::Supported | HeaderName::Require);
    let is_dropped =
        matches!(name, HeaderName::Timestamp | HeaderName::Path | HeaderName::ServiceRoute)
            || *name == interface::identity::HEADER;
    match (is_own, is_translated, is_dropped) {
        (true, _, _) => Fate::Own,
        (_, true, _) => Fate::Translated,
        (_, _, true) => Fate::Dropped,
        (false, false, false) => Fate::Passed,
    }
}

/// Copies what passes from a request of one leg to the one that it becomes on the other.
pub(crate) fn pass_request(from: &Headers, to: &mut Headers) {
    let has = pass(from, to, |name| in_request(name) == Fate::Passed || is_exchanged(name));
    if has.supported {
        pass_extensions(from, to, &HeaderName::Supported);
    }
    if has.require {
        pass_extensions(from, to, &HeaderName::Require);
    }
}

/// Copies what passes from the CANCEL of one leg, or the BYE that takes its place, to the CANCEL of
/// the other: it has no body, and §9.1 forbids it a Require.
pub(crate) fn pass_cancel(from: &Headers, to: &mut Headers) {
    let is_of_body = |name: &HeaderName| name.as_bytes().starts_with(b"Content-");
    pass(from, to, |name| in_request(name) == Fate::Passed && !is_of_body(name));
}

/// Copies what passes from a response of one leg to the one that it becomes on the other.
pub(crate) fn pass_response(from: &Headers, to: &mut Headers, status: StatusCode) {
    let has = pass(from, to, |name| in_response(name) == Fate::Passed);
    if status == StatusCode::EXTENSION_REQUIRED {
        // §21.4.16: "The UAS needs a particular extension to process the request, but this
        // extension is not listed in a Supported header field in the request." Without the list the
        // caller cannot know what is wanted, whoever would have to speak it.
        for tags in from.get_all(&HeaderName::Require) {
            to.push(HeaderName::Require, tags.clone());
        }
    } else if has.require {
        pass_extensions(from, to, &HeaderName::Require);
    }
    if has.supported {
        pass_extensions(from, to, &HeaderName::Supported);
    }
}

/// What these headers name has another name on the other leg. Dialogs are exchanged before the
/// request reaches its call, as they are in other records (`named_dialog`), the number of a REFER
/// in `Event` on its way (`dialog::refer`).
fn is_exchanged(name: &HeaderName) -> bool {
    matches!(
        name,
        HeaderName::Replaces | HeaderName::Join | HeaderName::TargetDialog | HeaderName::Event
    )
}

/// The headers with option tags that a message has. Noting them on the way saves two searches.
#[derive(Default)]
struct TagHeaders {
    supported: bool,
    require: bool,
}

fn pass(from: &Headers, to: &mut Headers, may: impl Fn(&HeaderName) -> bool) -> TagHeaders {
    let mut has = TagHeaders::default();
    for (name, value) in from.iter() {
        if may(name) {
            to.push(name.clone(), value.clone());
        } else {
            has.supported |= matches!(name, HeaderName::Supported);
            has.require |= matches!(name, HeaderName::Require);
        }
    }
    has
}

/// Whether an extension works between the peers of both legs without our help.
pub(crate) fn goes_through(tag: &[u8]) -> bool {
    THROUGH.iter().any(|known| tag.eq_ignore_ascii_case(known))
}

fn pass_extensions(from: &Headers, to: &mut Headers, name: &HeaderName) {
    // Who hears that the other side supports `tdialog` sends it a REFER outside their dialog (RFC
    // 4538 §3), which no application takes. Within the dialog it may be required.
    let is_offered =
        |tag: &Bytes| *name != HeaderName::Supported || !tag.eq_ignore_ascii_case(b"tdialog");
    let tags = from.option_tags(name).into_iter();
    let tags: Vec<Bytes> = tags.filter(|tag| goes_through(tag) && is_offered(tag)).collect();
    if !tags.is_empty() {
        to.push(name.clone(), tags.join(&b", "[..]));
    }
}

/// Changes that the application wants. What names a hop or a dialog is not its to set.
pub(crate) fn edit(headers: &mut Headers, edits: &HeaderEdits) {
    let may = |name: &HeaderName| in_request(name) == Fate::Passed;
    for name in edits.remove.iter().filter(|name| may(name)) {
        headers.remove(name);
    }
    for (name, value) in edits.add.iter().filter(|(name, _)| may(name)) {
        headers.push(name.clone(), value.clone());
    }
}

/// A header that an application of the chain has set, or removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Edit {
    pub(crate) name: Bytes,
    pub(crate) value: Option<Bytes>,
}

pub(crate) fn apply(edits: &[Edit], headers: &mut Headers) {
    for Edit { name, value } in edits {
        if name == own_contact::EDIT {
            own_contact::edit(headers, value.as_deref().unwrap_or_default());
            continue;
        }
        if name.eq_ignore_ascii_case(interface::identity::VERDICT.as_bytes()) {
            continue;
        }
        let name = HeaderName::parse(name);
        headers.remove(&name);
        if let Some(value) = value {
            headers.push(name, value.clone());
        }
    }
}
