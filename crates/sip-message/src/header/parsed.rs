//! Keeps the parsed top Via, To and Contact of a message, which several stages read in turn.
//!
//! They are no part of the message's value: a copy begins without them, and they are not compared.

use std::fmt;
use std::sync::OnceLock;

use super::{HeaderName, NameAddr, Via};

/// Takes no memory of its own until something is read.
#[derive(Default)]
pub(super) struct Parsed(OnceLock<Box<Values>>);

/// Each is `None` if the header is absent or broken.
#[derive(Default)]
pub(super) struct Values {
    pub(super) via: OnceLock<Option<Via>>,
    pub(super) to: OnceLock<Option<NameAddr>>,
    pub(super) contacts: OnceLock<Option<Vec<NameAddr>>>,
}

impl Parsed {
    pub(super) fn values(&self) -> &Values {
        self.0.get_or_init(Box::default)
    }

    /// To, if it has been read.
    pub(super) fn to(&self) -> Option<&NameAddr> {
        self.0.get()?.to.get()?.as_ref()
    }

    /// To be called whenever a line of this name is added, changed or removed.
    pub(super) fn forget(&mut self, name: &HeaderName) {
        let Some(values) = self.0.get_mut() else { return };
        match name {
            HeaderName::Via => values.via = OnceLock::new(),
            HeaderName::To => values.to = OnceLock::new(),
            HeaderName::Contact => values.contacts = OnceLock::new(),
            _ => {}
        }
    }
}

impl Clone for Parsed {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl PartialEq for Parsed {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Parsed {}

impl fmt::Debug for Parsed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use crate::{HeaderName, Headers};

    const LINES: [(HeaderName, &str); 9] = [
        (HeaderName::Via, "SIP/2.0/UDP a;branch=1"),
        (HeaderName::Via, "SIP/2.0/TCP b, SIP/2.0/UDP c"),
        (HeaderName::Via, "broken"),
        (HeaderName::To, "<sip:a@b>"),
        (HeaderName::To, "<sip:c@d>;tag=1"),
        (HeaderName::To, "<"),
        (HeaderName::Contact, "<sip:a@b>, <sip:c@d>"),
        (HeaderName::Contact, "*"),
        (HeaderName::Subject, "other"),
    ];

    proptest! {
        #[test]
        fn what_is_kept_follows_every_change(
            changes in prop::collection::vec((0..8_u8, 0..LINES.len()), 0..20)
        ) {
            let mut headers = Headers::default();
            for (change, line) in changes {
                let (name, value) = LINES[line].clone();
                match change {
                    0 => headers.push(name, value),
                    1 => headers.push_front(name, value),
                    2 => headers.set(name, value),
                    3 => drop(headers.remove(&name)),
                    4 => headers.retain(|_, kept| kept != value),
                    5 => headers.pop_via(),
                    6 => headers.replace_top_via("SIP/2.0/UDP e;rport=1".parse().expect("a Via")),
                    _ => drop(headers.rewrite(|it, _| (*it == name).then(|| value.into()))),
                }
                let fresh = headers.clone();
                prop_assert_eq!(headers.parsed_via().cloned(), fresh.via_top().ok().flatten());
                prop_assert_eq!(headers.parsed_to().cloned(), fresh.to().ok());
                prop_assert_eq!(headers.to(), fresh.to());
                let contacts = headers.parsed_contacts().map(<[_]>::to_vec);
                prop_assert_eq!(contacts, fresh.contacts().ok());
            }
        }
    }
}
