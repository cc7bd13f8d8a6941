//! Reads what an IMS core says of a request: whom it serves, in which role, and how it is charged
//! (3GPP TS 24.229 §5.7.1.3A, RFC 5502, RFC 8498, RFC 7315 §4.6).

use interface::Ims;
use sip_message::{HeaderName, Headers, Method, NameAddr, Request};

/// A longer URI, icid or ioi is not kept with a call.
const TEXT_BYTES_MAX: usize = 256;

/// The session of a request that begins something.
pub(crate) fn session(request: &Request) -> Ims {
    let headers = &request.headers;
    // A core that passes a call to a second server may leave the line for the first one in it.
    let name = HeaderName::parse(b"P-Served-User");
    let served = headers.get_all(&name).last().and_then(|line| NameAddr::parse(line).ok());
    let is = |name: &str, value: &str| {
        let said = served.as_ref()?.params.value(name)?;
        Some(said.eq_ignore_ascii_case(value.as_bytes()))
    };
    let first = |name| NameAddr::parse(&headers.values(&name).next()?).ok().map(|it| it.uri);
    let by_route = || first(HeaderName::Route).is_some_and(|ours| ours.has_param("orig"));
    let caller = || first(HeaderName::PAssertedIdentity).or_else(|| first(HeaderName::From));

    let mut ims = Ims::default();
    ims.registered = is("regstate", "reg");
    let (session, user) = if request.method == Method::Register {
        ims.registered = Some(expires(headers) != Some(0));
        ("register", headers.to().ok().map(|to| to.uri))
    } else if served.as_ref().is_some_and(|it| it.params.contains("orig-cdiv")) {
        ("orig-cdiv", None)
    } else if is("sescase", "orig").unwrap_or_else(by_route) {
        ("orig", caller())
    } else {
        ("term", Some(request.uri.clone()))
    };
    let named = served.filter(|_| request.method != Method::Register).map(|it| it.uri);
    ims.session = session.into();
    ims.served_user = named.or(user).and_then(|uri| kept(&uri.to_string())).unwrap_or_default();
    let vector = headers.get(&HeaderName::parse(b"P-Charging-Vector"));
    let vector = vector.and_then(|line| str::from_utf8(line).ok()).unwrap_or_default();
    [ims.icid, ims.orig_ioi, ims.term_ioi] =
        ["icid-value", "orig-ioi", "term-ioi"].map(|name| parameter(vector, name));
    ims
}

fn expires(headers: &Headers) -> Option<u32> {
    let contact = headers.contact().ok().flatten();
    let own = contact.and_then(|it| str::from_utf8(it.params.value("expires")?).ok()?.parse().ok());
    own.or(headers.expires().ok().flatten())
}

fn kept(text: &str) -> Option<String> {
    (1..=TEXT_BYTES_MAX).contains(&text.len()).then(|| text.into())
}

/// A value in a list of parameters, without its quotes. A `;` in quotes separates nothing.
fn parameter(list: &str, name: &str) -> Option<String> {
    let (mut is_quoted, mut is_escaped) = (false, false);
    let separates = |c: char| {
        is_quoted ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        c == ';' && !is_quoted
    };
    let mut pairs = list.split(separates).filter_map(|pair| pair.split_once('='));
    let value = pairs.find(|(its, _)| its.trim().eq_ignore_ascii_case(name))?.1.trim();
    kept(value.strip_prefix('"').and_then(|it| it.strip_suffix('"')).unwrap_or(value))
}
