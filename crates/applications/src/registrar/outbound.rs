//! The registrar's part of RFC 5626 (§6), for phones that are connected to an edge of ours.
//!
//! Over UDP the extension is not granted, because a phone would then expect answers to STUN.

use servlet::Reply;
use sip_message::{Bytes, HeaderName, Headers, NameAddr, StatusCode};

/// Seconds between the keep-alives of a phone: what §4.4.1 has it use by itself.
const FLOW_TIMER_S: &str = "120";

/// The 200 to a REGISTER, without its contacts; or its refusal.
pub(super) fn granted(headers: &Headers) -> Result<Reply, Reply> {
    let ok = Reply::new(StatusCode::OK);
    let is_required = headers.has_option_tag(&HeaderName::Require, "outbound");
    if !is_required && !headers.has_option_tag(&HeaderName::Supported, "outbound") {
        return Ok(ok);
    }
    let vias = headers.vias().unwrap_or_default();
    if !matches!(&vias[..], [only] if !only.transport.eq_ignore_ascii_case(b"UDP")) {
        let refusal =
            Reply::new(StatusCode::BAD_EXTENSION).with(HeaderName::Unsupported, "outbound");
        return if is_required { Err(refusal) } else { Ok(ok) };
    }
    let mut contacts = headers.contacts().unwrap_or_default();
    contacts.retain(|contact| {
        let expires = contact.params.value("expires").or(headers.get(&HeaderName::Expires));
        expires.and_then(super::seconds) != Some(0)
    });
    let is_flow =
        |it: &NameAddr| it.params.contains("reg-id") && it.params.contains("+sip.instance");
    match (contacts.iter().any(is_flow), contacts.len()) {
        (false, _) => Ok(ok),
        (true, 1) => {
            Ok(ok.with(HeaderName::Require, "outbound").with(HeaderName::FlowTimer, FLOW_TIMER_S))
        }
        (true, _) => {
            let reason = Some(Bytes::from_static(b"A Flow Has One Contact"));
            Err(Reply { reason, ..Reply::new(StatusCode::BAD_REQUEST) })
        }
    }
}

/// The URN and the `reg-id` of an instance as a binding has it.
fn parts(instance: &Bytes) -> Option<(&str, &str)> {
    let text = str::from_utf8(instance).ok().filter(|text| !text.is_empty())?;
    Some(text.split_once(";reg-id=").unwrap_or((text, "1")))
}

/// Two flows of one phone are two bindings, even if they have the same Contact.
pub(super) fn are_two_flows(one: &Bytes, other: &Bytes) -> bool {
    one != other && parts(one).zip(parts(other)).is_some_and(|(one, other)| one.0 == other.0)
}

/// Adds what a phone knows its own binding by.
pub(super) fn name_flow(contact: &mut NameAddr, instance: &Bytes) {
    let is_plain = |(urn, id): &(&str, &str)| !urn.contains('\\') && id.parse::<u32>().is_ok();
    if let Some((urn, id)) = parts(instance).filter(is_plain) {
        contact.params.set("reg-id", Some(id));
        contact.params.set_bytes("+sip.instance", Some(format!("\"<{urn}>\"").into()));
    }
}
