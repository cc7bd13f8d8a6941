//! REFERs that passed from one leg to the other, and the subscriptions that they began.
//!
//! RFC 3515 §2.4.6: a NOTIFY names the REFER that it is about by `id`, "the sequence number (the
//! number from the CSeq header field value) of the REFER". Each leg counts its own requests, so the
//! number is another one on the other leg.

use bytes::{Bytes, BytesMut};
use sip_message::{HeaderName, Headers};

/// REFERs that a leg remembers; of an older one the number is passed on as it came.
pub(crate) const REFERS_MAX: usize = 8;

/// One REFER that was passed on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Refer {
    /// Its CSeq on the leg that it came on.
    pub(crate) came: u32,
    /// The same on the leg that it was sent on, which remembers it.
    pub(crate) sent: u32,
}

/// Writes another number into `Event: refer;id=…`, if there is one for it.
pub(crate) fn rename(headers: &mut Headers, other: impl Fn(u32) -> Option<u32>) {
    let Some(event) = headers.get(&HeaderName::Event) else { return };
    let renamed = renamed(event, other);
    if let Some(renamed) = renamed {
        headers.set(HeaderName::Event, renamed);
    }
}

fn renamed(event: &Bytes, other: impl Fn(u32) -> Option<u32>) -> Option<Bytes> {
    let mut parts = event.split(|byte| *byte == b';');
    let package = parts.next()?;
    if !package.trim_ascii().eq_ignore_ascii_case(b"refer") {
        return None;
    }
    let mut out = BytesMut::from(package);
    let mut is_other = false;
    for part in parts {
        out.extend_from_slice(b";");
        match id(part).and_then(&other) {
            Some(number) => {
                is_other = true;
                out.extend_from_slice(format!("id={number}").as_bytes());
            }
            None => out.extend_from_slice(part),
        }
    }
    is_other.then(|| out.freeze())
}

/// The number of an `id` parameter.
fn id(param: &[u8]) -> Option<u32> {
    let at = param.iter().position(|byte| *byte == b'=')?;
    let (name, value) = (param[..at].trim_ascii(), param[at + 1..].trim_ascii());
    let is_id = name.eq_ignore_ascii_case(b"id");
    std::str::from_utf8(value).ok().filter(|_| is_id)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_a_refer_is_another_one_on_the_other_leg() {
        let other = |id| (id == 3).then_some(93_809_823);
        let cases = [
            ("refer;id=3", Some("refer;id=93809823")),
            ("Refer ; ID = 3;x=1", Some("Refer ;id=93809823;x=1")),
            ("refer;id=4", None),
            ("refer", None),
            ("refer;id=three", None),
            ("presence;id=3", None),
        ];
        for (event, expected) in cases {
            let renamed = renamed(&Bytes::from(event), other);
            assert_eq!(renamed.as_deref(), expected.map(str::as_bytes), "{event}");
        }
    }
}
