//! Refusals by method and status, which people who support phones ask for first.
//!
//! They are counted from the datagrams that leave, so that no part of the code that answers can
//! forget to count. A response that is sent again counts again.

use std::collections::BTreeMap;

/// Methods that are counted apart: those of the RFCs, in [`sip_message::Method`]'s order.
const METHODS: [&str; 14] = [
    "INVITE",
    "ACK",
    "BYE",
    "CANCEL",
    "OPTIONS",
    "REGISTER",
    "PRACK",
    "SUBSCRIBE",
    "NOTIFY",
    "PUBLISH",
    "INFO",
    "REFER",
    "MESSAGE",
    "UPDATE",
];
/// Every other method.
const OTHER: &str = "other";
/// Pairs of method and status that are counted apart. Peers choose the status of what is passed on.
const PAIRS_MAX: usize = 256;

/// How many requests were answered with a status of 300 or above.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Refusals(BTreeMap<(&'static str, u16), u64>);

impl std::ops::AddAssign for Refusals {
    fn add_assign(&mut self, other: Self) {
        other.0.into_iter().for_each(|(pair, count)| *self.0.entry(pair).or_default() += count);
    }
}

impl Refusals {
    /// Counts `datagram`, which leaves, if it is a refusal.
    pub fn note(&mut self, datagram: &[u8]) {
        let Some(refusal) = Refusal::of(datagram) else { return };
        self.count(refusal.method(), refusal.status);
    }

    /// Counts a refusal whose method and status are known.
    pub(crate) fn count(&mut self, method: &'static str, status: u16) {
        let mut pair = (method, status);
        if self.0.len() >= PAIRS_MAX && !self.0.contains_key(&pair) {
            // RFC 3261 §8.1.3.2: a status that is not known is "equivalent to the x00 response code
            // of that class".
            pair = (OTHER, status / 100 * 100);
        }
        *self.0.entry(pair).or_default() += 1;
    }

    /// Method, status and count, in the order of the methods' names.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, u16, u64)> {
        self.0.iter().map(|(&(method, status), &count)| (method, status, count))
    }
}

/// A response of 300 or above as it leaves, read no further than needed: it repeats what the
/// request said, however broken that was.
#[derive(Clone, Copy, Debug)]
pub struct Refusal<'a> {
    /// 300 to 699.
    pub status: u16,
    /// The datagram.
    bytes: &'a [u8],
}

impl<'a> Refusal<'a> {
    /// `None` when `datagram` is something else.
    #[must_use]
    pub fn of(datagram: &'a [u8]) -> Option<Self> {
        let code = datagram.strip_prefix(b"SIP/2.0 ")?.get(..3)?;
        let status = std::str::from_utf8(code).ok()?.parse().ok()?;
        (300..700).contains(&status).then_some(Self { status, bytes: datagram })
    }

    /// The method of the request by its name in `METHODS`, or `other`.
    #[must_use]
    pub fn method(&self) -> &'static str {
        let cseq = self.header("CSeq").unwrap_or_default();
        let written = cseq.rsplit(u8::is_ascii_whitespace).next().unwrap_or_default();
        METHODS.into_iter().find(|method| method.as_bytes() == written).unwrap_or(OTHER)
    }

    /// The reason phrase.
    #[must_use]
    pub fn reason(&self) -> &'a [u8] {
        let line = self.lines().next().unwrap_or_default();
        line.get(b"SIP/2.0 486".len()..).unwrap_or_default().trim_ascii()
    }

    /// The value of the first header line of this name.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&'a [u8]> {
        let value = |line: &'a [u8]| line.strip_prefix(name.as_bytes())?.strip_prefix(b":");
        self.lines().find_map(value).map(<[u8]>::trim_ascii)
    }

    fn lines(&self) -> impl Iterator<Item = &'a [u8]> {
        let (bytes, mut start) = (self.bytes, 0);
        let ends = memchr::memchr_iter(b'\n', bytes).chain([bytes.len()]);
        let lines = ends
            .map(move |end| bytes[std::mem::replace(&mut start, end + 1)..end].trim_ascii_end());
        lines.take_while(|line| !line.is_empty())
    }
}

#[cfg(test)]
mod tests;
