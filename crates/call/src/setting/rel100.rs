//! The option tag `100rel`, and whether an engine may use it (RFC 3262).

use sip_message::{HeaderName, Headers, Method, Request};

/// The option tag.
pub(crate) const TAG: &str = "100rel";

pub(crate) fn requires(headers: &Headers) -> bool {
    headers.has_option_tag(&HeaderName::Require, TAG)
}

pub(crate) fn supports(headers: &Headers) -> bool {
    headers.has_option_tag(&HeaderName::Supported, TAG) || requires(headers)
}

pub(crate) fn rseq_of(headers: &Headers) -> Option<u32> {
    str::from_utf8(headers.get(&HeaderName::RSeq)?).ok()?.trim().parse().ok()
}

/// Adds the option tag to a header. All tags share one line, since some peers read only the first.
pub(crate) fn name_in(headers: &mut Headers, name: HeaderName) {
    let mut tags = headers.option_tags(&name);
    tags.push(TAG.into());
    headers.set(name, tags.join(&b", "[..]));
}

/// A callee is offered the extension if its caller has it. Otherwise it has to ask for it, since
/// it might want a password for the PRACK that only the caller has.
pub(crate) fn pass_support(from: &Request, to: &mut Headers) {
    if from.method == Method::Invite && supports(&from.headers) {
        name_in(to, HeaderName::Supported);
    }
}
