//! Keeps what is known of the top Via, From, To and Contact of a message, which several stages read
//! in turn.
//!
//! That is no part of the message's value: a copy begins without it, and it is not compared.

use std::fmt;
use std::sync::OnceLock;

use bytes::Bytes;

use super::{HeaderName, NameAddr, Via};

/// Takes no memory of its own until something is read.
#[derive(Default)]
pub(super) struct Parsed {
    values: OnceLock<Box<Values>>,
    pub(super) places: Places,
}

/// Each is `None` if the header is absent or broken.
#[derive(Default)]
pub(super) struct Values {
    pub(super) via: OnceLock<Option<Via>>,
    pub(super) from: OnceLock<Option<Box<NameAddr>>>,
    pub(super) to: OnceLock<Option<Box<NameAddr>>>,
    pub(super) contact: OnceLock<Option<Box<NameAddr>>>,
    pub(super) contacts: OnceLock<Option<Vec<NameAddr>>>,
}

/// Where the parser saw the parameters that messages are told apart by; `None`: it is not known.
#[derive(Clone, Copy, Default)]
pub(crate) struct Places {
    pub(crate) branch: Option<Place>,
    pub(crate) from_tag: Option<Place>,
    pub(crate) to_tag: Option<Place>,
}

/// Where the value of a parameter is in its header line. It is empty if there is none.
#[derive(Clone, Copy)]
pub(crate) struct Place {
    start: u16,
    end: u16,
}

impl Place {
    /// The place of `value`, which is a part of `line`.
    pub(crate) fn within(line: &[u8], value: Option<&[u8]>) -> Option<Self> {
        let Some(value) = value else { return Some(Self { start: 0, end: 0 }) };
        let start = value.as_ptr().addr() - line.as_ptr().addr();
        Some(Self { start: start.try_into().ok()?, end: (start + value.len()).try_into().ok()? })
    }

    pub(super) fn of(self, line: &Bytes) -> Option<Bytes> {
        (self.start < self.end).then(|| line.slice(usize::from(self.start)..usize::from(self.end)))
    }
}

impl Parsed {
    pub(super) fn values(&self) -> &Values {
        self.values.get_or_init(Box::default)
    }

    /// From or To, if it has been read.
    pub(super) fn address(&self, name: &HeaderName) -> Option<&NameAddr> {
        let values = self.values.get()?;
        let kept = if *name == HeaderName::From { &values.from } else { &values.to };
        kept.get()?.as_deref()
    }

    /// Takes the top Via out, if it has been read.
    pub(super) fn take_via(&mut self) -> Option<Via> {
        self.values.get_mut()?.via.take()?
    }

    /// To be called whenever a line of this name is added, changed or removed.
    #[inline]
    pub(super) fn forget(&mut self, name: &HeaderName) {
        match name {
            HeaderName::Via => self.places.branch = None,
            HeaderName::From => self.places.from_tag = None,
            HeaderName::To => self.places.to_tag = None,
            _ => {}
        }
        if let Some(values) = self.values.get_mut() {
            values.forget(name);
        }
    }
}

impl Values {
    fn forget(&mut self, name: &HeaderName) {
        match name {
            HeaderName::Via => self.via = OnceLock::new(),
            HeaderName::From => self.from = OnceLock::new(),
            HeaderName::To => self.to = OnceLock::new(),
            HeaderName::Contact => (self.contact, self.contacts) = Default::default(),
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

    use crate::{HeaderName, Limits, parse_datagram};

    const REQUEST: &str = "BYE sip:b@c SIP/2.0\r\nVia: SIP/2.0/UDP z;x;branch=7, SIP/2.0/UDP y\r\n\
        From: A <sip:a@c>;x=1;tag=8;tag=9\r\nTo: sip:b@c\r\nCall-ID: 1\r\nCSeq: 1 BYE\r\n\r\n";

    const LINES: [(HeaderName, &str); 10] = [
        (HeaderName::Via, "SIP/2.0/UDP a;branch=1"),
        (HeaderName::Via, "SIP/2.0/TCP b, SIP/2.0/UDP c"),
        (HeaderName::Via, "broken"),
        (HeaderName::From, "<sip:e@f>;tag=2"),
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
            changes in prop::collection::vec((0..9_u8, 0..LINES.len()), 0..20)
        ) {
            let message = parse_datagram(&REQUEST.into(), &Limits::default());
            let mut headers = std::mem::take(message.expect("a request").headers_mut());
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
                    7 => headers.change_top_via(|via| via.set_param("branch", Some("changed"))),
                    _ => drop(headers.rewrite(|it, _| (*it == name).then(|| value.into()))),
                }
                let fresh = headers.clone();
                prop_assert_eq!(headers.parsed_via().cloned(), fresh.via_top().ok().flatten());
                prop_assert_eq!(headers.parsed_to().cloned(), fresh.to().ok());
                prop_assert_eq!(headers.to(), fresh.to());
                prop_assert_eq!(headers.parsed_from().cloned(), fresh.from().ok());
                prop_assert_eq!(headers.from(), fresh.from());
                prop_assert_eq!(headers.parsed_contact().cloned(), fresh.contact().ok().flatten());
                prop_assert_eq!(headers.top_branch(), fresh.top_branch());
                prop_assert_eq!(headers.from_tag(), fresh.from_tag());
                prop_assert_eq!(headers.to_tag(), fresh.to_tag());
                let contacts = headers.parsed_contacts().map(<[_]>::to_vec);
                prop_assert_eq!(contacts, fresh.contacts().ok());
            }
        }
    }
}
