//! What an application may change in our Contact, as a focus does (RFC 4579 §3). Its host stays.

use sip_message::{HeaderName, Headers};

/// Of the user part and the tags together.
const BYTES_MAX: usize = 512;

/// The name under which a change of our Contact is stored among a leg's headers.
pub(crate) const EDIT: &str = "Rehome-Contact";

/// Whether an application sets Contact to `USER;TAG` or `;TAG`, with any number of tags.
pub(crate) fn is_edit(name: &str, value: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b";+*-_.".contains(&byte);
    name.eq_ignore_ascii_case("Contact")
        && value.len() <= BYTES_MAX
        && value.bytes().all(is_plain)
        && value.split_once(';').is_some_and(|(_, tags)| !tags.split(';').any(str::is_empty))
}

/// Whether an edit gives our Contact a user part.
pub(crate) fn sets_user(edit: &super::Edit) -> bool {
    edit.name == EDIT && edit.value.as_ref().is_some_and(|value| !value.starts_with(b";"))
}

/// Gives the Contact of a message, if it has one, that user part and those feature tags (RFC 3840).
pub(crate) fn edit(headers: &mut Headers, value: &[u8]) -> Option<()> {
    let value = str::from_utf8(value).ok().filter(|value| is_edit("Contact", value))?;
    let (user, tags) = value.split_once(';')?;
    let ours = str::from_utf8(headers.get(&HeaderName::Contact)?).ok()?;
    let (address, _) = ours.strip_prefix("<sip:")?.split_once('>')?;
    let contact = match user {
        "" => format!("<sip:{address}>;{tags}"),
        user => format!("<sip:{user}@{}>;{tags}", address.rsplit('@').next()?),
    };
    headers.set(HeaderName::Contact, contact);
    Some(())
}
