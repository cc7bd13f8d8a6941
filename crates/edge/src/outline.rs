//! The place of a message in its transaction, which decides whether it is repeated or dropped.

use std::hash::{Hash, Hasher};

use siphasher::sip::SipHasher13;

use crate::scan::{Kind, Scan, first_value, parameter};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Outline<'a> {
    /// `None` for a request.
    pub(crate) status: Option<u16>,
    /// The method of CSeq.
    pub(crate) method: &'a [u8],
    /// A hash of branch, Call-ID and CSeq number: the same for an INVITE, its CANCEL, and the ACK
    /// of its refusal.
    pub(crate) branch: u64,
}

impl<'a> Outline<'a> {
    /// `None` for a message that nobody could answer, or match with a request.
    pub(crate) fn of(message: &'a [u8], scan: &Scan<'a>) -> Option<Self> {
        let words = |text: &'a [u8]| text.split(u8::is_ascii_whitespace).filter(|w| !w.is_empty());
        let status = match scan.kind {
            Kind::Request { .. } => None,
            Kind::Response => Some(str::from_utf8(words(message).nth(1)?).ok()?.parse().ok()?),
            Kind::KeepAlive | Kind::NotSip => return None,
        };
        let mut cseq = words(scan.cseq?);
        let number: u32 = str::from_utf8(cseq.next()?).ok()?.parse().ok()?;
        let branch = parameter(first_value(scan.via?), b"branch");
        Some(Self { status, method: cseq.next()?, branch: hash((branch, scan.call_id?, number)) })
    }

    /// The same for a request and its responses.
    pub(crate) fn transaction(&self) -> u64 {
        hash((self.branch, self.method))
    }

    pub(crate) fn is_invite(&self) -> bool {
        self.method == b"INVITE"
    }

    /// Whether a response to it will come.
    pub(crate) fn gets_response(&self) -> bool {
        self.status.is_none() && self.method != b"ACK"
    }

    /// Whether this message of an engine shows that its receiver is no stranger.
    pub(crate) fn is_welcome(&self) -> bool {
        !matches!(self.method, b"OPTIONS" | b"CANCEL")
            && matches!(self.status, None | Some(101..300))
    }
}

pub(crate) fn hash(value: impl Hash) -> u64 {
    let mut hasher = SipHasher13::new();
    value.hash(&mut hasher);
    hasher.finish()
}
