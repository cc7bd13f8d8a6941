//! What a REGISTER says of its phone beside the address: `+sip.instance` (RFC 5626 §4.1), Path
//! (RFC 3327) and User-Agent.

use servlet::{Phone, Reply};
use sip_message::{Bytes, HeaderName, Headers, NameAddr, StatusCode, Uri};

/// A longer User-Agent is cut.
const AGENT_BYTES_MAX: usize = 96;
/// A longer instance is ignored.
const INSTANCE_BYTES_MAX: usize = 128;
const PATH_ENTRIES_MAX: usize = 8;
const PATH_BYTES_MAX: usize = 1024;

/// What all contacts of a REGISTER for `user` share.
pub(super) fn described(headers: &Headers, user: &Uri, has_path: bool) -> Result<Phone, Reply> {
    let mut agent = headers.get(&HeaderName::UserAgent).cloned().unwrap_or_default();
    agent.truncate(AGENT_BYTES_MAX);
    let path = headers.values(&HeaderName::Path).filter(|_| has_path).map(|value| {
        let uri = NameAddr::parse(&value).ok()?.uri;
        uri.is_sip().then(|| NameAddr::new(uri).print())
    });
    let path = path.collect::<Option<Vec<Bytes>>>().filter(|path| {
        path.len() <= PATH_ENTRIES_MAX
            && path.iter().map(Bytes::len).sum::<usize>() <= PATH_BYTES_MAX
    });
    let Some(path) = path else {
        let reason = Some(Bytes::from_static(b"Unusable Or Too Long Path"));
        return Err(Reply { reason, ..Reply::new(StatusCode::BAD_REQUEST) });
    };
    Ok(Phone { user: user.as_bytes().clone(), agent, path, ..Phone::default() })
}

/// The instance of a contact, with its `reg-id`: one phone may register over several ways. Empty if
/// it has none.
pub(super) fn instance(contact: &NameAddr) -> Bytes {
    let value = |name| contact.params.value(name).map_or(&[][..], |value| &value[..]);
    let urn = value("+sip.instance").iter().filter(|byte| !b"\"<>".contains(byte));
    let mut instance: Vec<u8> = urn.map(u8::to_ascii_lowercase).collect();
    if !instance.is_empty() && !matches!(value("reg-id"), b"" | b"1") {
        instance.extend([b";reg-id=", value("reg-id")].concat());
    }
    if instance.len() <= INSTANCE_BYTES_MAX { instance.into() } else { Bytes::new() }
}
