//! The Request-URI of a call to a PBX that has registered: its Contact, with the dialled number as
//! the user part (RFC 6140 §6). The dialog keeps the Contact itself, by which its flows are found.

use interface::identity::DIALLED_HEADER;
use sip_message::{Request, Uri};

/// Addresses a first request to a registered Contact.
pub(crate) fn aim(request: &mut Request, contact: Uri) {
    request.uri = with_number(request, &contact).unwrap_or(contact);
}

fn with_number(request: &Request, contact: &Uri) -> Option<Uri> {
    let number = request.headers.get(&DIALLED_HEADER)?;
    if !number.iter().all(|key| key.is_ascii_digit() || *key == b'+') {
        return None;
    }
    let scheme = contact.scheme();
    let place = contact.as_bytes()[scheme.len() + 1..].splitn(2, |byte| *byte == b'@').last()?;
    Uri::parse(&[scheme, b":", number, b"@", place].concat().into()).ok()
}
