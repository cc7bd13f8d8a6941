//! Changes the number or the host of a URI, and keeps its parameters.

use sip_message::Uri;

/// The URI with another number. Parameters of the number, such as `verstat`, stay behind it.
#[must_use]
pub fn with_number(uri: &Uri, number: &str) -> Option<Uri> {
    let text = uri.to_string();
    let (scheme, rest) = text.split_once(':').filter(|_| !uri.is_sip() || uri.user().is_some())?;
    let rest = &rest[rest.find([';', '@']).unwrap_or(rest.len())..];
    format!("{scheme}:{}{rest}", number.replace('#', "%23")).parse().ok()
}

/// The user or the number of a SIP or `tel` URI at another host, without a port.
#[must_use]
pub fn at_host(uri: &Uri, host: &str) -> Option<Uri> {
    let text = uri.to_string();
    if uri.scheme().eq_ignore_ascii_case(b"tel") {
        let number = text["tel:".len()..].replace('#', "%23");
        return format!("sip:{number}@{host};user=phone").parse().ok();
    }
    let (user, place) = text.split_once('@')?;
    format!("{user}@{host}{}", place.find([';', '?']).map_or("", |at| &place[at..])).parse().ok()
}
