//! The ways in which a message makes its receiver dial: REFER (RFC 3515), 3xx, the `Also` of RFC
//! 2543's time, a number in To, and an INVITE whose Replaces or Join is ignored.

use bytes::Bytes;
use sip_message::{HeaderName, Method, NameAddr, Request, Response, Uri};

use super::{Objection, Passage, is_one_of};
use crate::query::named_dialog::is_for_a_dialog;
use crate::setting::Setting;

/// The headers that the URI of a target may name, besides those that begin with `X-`. Others, such
/// as Route and To, would change where the call goes.
const EMBEDDED: [&str; 6] =
    ["Replaces", "Require", "Accept-Contact", "Referred-By", "Subject", "User-to-User"];

pub(super) fn in_request(passage: &Passage<'_>, request: &mut Request) -> Result<(), Objection> {
    if passage.sender.is_free(passage.rules) {
        return Ok(());
    }
    // Methods are case-sensitive (RFC 3261 §7.1), but not for every receiver.
    if let Method::Other(name) = &request.method
        && Method::parse(&name.to_ascii_uppercase()).is_known()
    {
        return Err("a request was refused, because its method is a known one in another case");
    }
    let is_refer = request.method == Method::Refer;
    let is_order = |name: &HeaderName| {
        matches!(name, HeaderName::ReferTo) && !is_refer
            || matches!(name, HeaderName::Other(name) if name.eq_ignore_ascii_case(b"Also"))
    };
    if request.headers.iter().any(|(name, _)| is_order(name)) {
        request.headers.retain(|name, _| !is_order(name));
    }
    if is_refer {
        let barred = "a REFER was refused, because its sender may not dial the target";
        let target = transfer_target(passage, request).ok_or(barred)?;
        request.headers.set(HeaderName::ReferTo, target);
    }
    Ok(())
}

fn transfer_target(passage: &Passage<'_>, refer: &Request) -> Option<Bytes> {
    let Passage { rules, sender, receiver, .. } = *passage;
    let mut all = refer.headers.values(&HeaderName::ReferTo);
    let (written, None) = (all.next()?, all.next()) else { return None };
    let target = NameAddr::parse(&written).ok()?;
    let mut uri = without_steering(&target.uri)?;
    // Admission has asked a phone for its password, and has checked its user's destinations.
    if !sender.is_phone() && !receiver.is_phone() && !sender.may_order(rules, &uri) {
        uri = rules.attended(refer, &uri)?.parse().ok()?;
    }
    let is_same = uri.as_bytes() == target.uri.as_bytes();
    Some(if is_same { written } else { NameAddr { uri, ..target }.print() })
}

fn without_steering(uri: &Uri) -> Option<Uri> {
    let Some(headers) = uri.headers() else { return Some(uri.clone()) };
    let is_harmless = |header: &&[u8]| {
        let name = header.split(|byte| *byte == b'=').next().unwrap_or_default();
        (is_one_of(name, &EMBEDDED) || matches!(name, [b'X' | b'x', b'-', ..]))
            && !header.windows(3).any(|escape| is_one_of(escape, &["%0d", "%0a"]))
    };
    let kept: Vec<&[u8]> = headers.split(|byte| *byte == b'&').filter(is_harmless).collect();
    let mark: &[u8] = if kept.is_empty() { b"" } else { b"?" };
    let bare = uri.without_headers();
    Uri::parse(&[bare.as_bytes(), mark, &kept.join(&b'&')].concat().into()).ok()
}

/// Returns the To that takes the place of one with a number that nobody has checked.
pub(super) fn in_first_invite(
    passage: &Passage<'_>,
    invite: &mut Request,
    setting: &Setting,
) -> Option<NameAddr> {
    let Passage { rules, sender, receiver, .. } = *passage;
    if invite.method != Method::Invite || sender.is_free(rules) {
        return None;
    }
    // Such an INVITE goes to the Contact of a dialog, unchecked. A carrier that lacks the extension
    // would ignore the header, and dial that number (RFC 3891 §6.2).
    let is_aimed = is_for_a_dialog(&invite.headers, &setting.secret);
    if is_aimed {
        let tag = if invite.headers.contains(&HeaderName::Join) { "join" } else { "replaces" };
        let mut tags = invite.headers.option_tags(&HeaderName::Require);
        if !tags.iter().any(|known| is_one_of(known, &[tag])) {
            tags.push(tag.into());
            invite.headers.set(HeaderName::Require, tags.join(&b", "[..]));
        }
    }
    if receiver.is_phone() {
        return None;
    }
    let to = invite.headers.to().ok()?;
    if admission::dial_alike(&to.uri, &invite.uri)
        || admission::is_name(&to.uri)
        || to.uri.scheme().eq_ignore_ascii_case(b"urn")
        || sender.may_order(rules, &to.uri)
    {
        return None;
    }
    let came = passage.as_it_came()?;
    let is_its_word = came.headers.to().is_ok_and(|its| its.uri.as_bytes() == to.uri.as_bytes());
    let is_admitted = !is_aimed && admission::dial_alike(&to.uri, &came.uri);
    (is_its_word && !is_admitted).then(|| NameAddr { uri: invite.uri.clone(), ..to })
}

/// Leaves a 3xx the Contacts that its sender may have dialled.
pub(super) fn in_redirect(
    passage: &Passage<'_>,
    response: &Response,
) -> Result<Option<Box<Response>>, Objection> {
    let Passage { rules, sender, .. } = *passage;
    if sender.is_free(rules) || !response.headers.contains(&HeaderName::Contact) {
        return Ok(None);
    }
    let mut passed = Box::new(response.clone());
    passed.headers.remove(&HeaderName::Contact);
    for contact in response.headers.addresses(HeaderName::Contact).unwrap_or_default() {
        if let Some(uri) = without_steering(&contact.uri).filter(|it| sender.may_order(rules, it)) {
            passed.headers.push(HeaderName::Contact, NameAddr { uri, ..contact }.print());
        }
    }
    match passed.headers.contains(&HeaderName::Contact) {
        true => Ok(Some(passed)),
        false => Err("a redirect was held back, because its sender may not dial the target"),
    }
}
