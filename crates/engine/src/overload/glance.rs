//! Reads as much of a request as its refusal needs, in one pass and without allocating.
//!
//! It is deliberately no parser, and checks nothing. Folded lines and compact names are understood
//! (RFC 3261 §7.3.1, §7.3.3).

use vocab::TokenSecret;
use vocab::token::TOKEN_CHARS;

/// The values of the first line of each name.
#[derive(Debug, Default)]
pub(super) struct Glance<'a> {
    pub(super) message: &'a [u8],
    pub(super) uri: &'a [u8],
    pub(super) via: &'a [u8],
    pub(super) from: &'a [u8],
    pub(super) to: &'a [u8],
    pub(super) call_id: &'a [u8],
    pub(super) cseq: &'a [u8],
    route: &'a [u8],
    pub(super) has_more_vias: bool,
    pub(super) has_priority: bool,
    /// It has Replaces or Join.
    names_a_dialog: bool,
}

impl<'a> Glance<'a> {
    /// `None` for a request that lacks what a response repeats.
    pub(super) fn of(message: &'a [u8]) -> Option<Self> {
        let start = &message[..memchr::memchr(b'\n', message)?];
        let mut blanks = memchr::memchr_iter(b' ', start);
        let uri = &start[blanks.next()? + 1..blanks.next()?];
        let mut it = Self { message, uri, ..Self::default() };
        for (name, value) in lines(message) {
            let is = |known: &str| name.eq_ignore_ascii_case(known.as_bytes());
            let slot = match name.first().map(u8::to_ascii_lowercase) {
                Some(b'v') if is("via") || is("v") => {
                    it.has_more_vias |= !it.via.is_empty();
                    &mut it.via
                }
                Some(b'f') if is("from") || is("f") => &mut it.from,
                Some(b't') if is("to") || is("t") => &mut it.to,
                Some(b'c' | b'i') if is("call-id") || is("i") => &mut it.call_id,
                Some(b'c') if is("cseq") => &mut it.cseq,
                Some(b'r') if is("route") => &mut it.route,
                Some(_) | None => {
                    it.has_priority |= is("resource-priority");
                    it.names_a_dialog |= is("replaces") || is("join");
                    continue;
                }
            };
            if slot.is_empty() {
                *slot = value;
            }
        }
        let needed = [it.via, it.from, it.to, it.call_id, it.cseq];
        needed.iter().all(|value| !value.is_empty()).then_some(it)
    }

    /// The value of each line that has one of these names.
    pub(super) fn values(&self, long: &str, short: &str) -> impl Iterator<Item = &'a [u8]> {
        values(self.message, long, short)
    }

    /// Whatever looks like a tag counts, because a request within a call must not be refused.
    pub(super) fn to_tag(&self) -> Option<&'a [u8]> {
        let rest = &self.to[memchr::memchr(b';', self.to)? + 1..];
        let mut all = rest.split(|byte| *byte == b';').map(parameter);
        all.find(|(name, _)| name.eq_ignore_ascii_case(b"tag")).map(|(_, value)| value)
    }

    /// Whether nothing in it names a call that exists.
    pub(super) fn is_first(&self, secret: &TokenSecret) -> bool {
        let has_token = |text: &[u8]| {
            let is_apart = |byte: &u8| !byte.is_ascii_alphanumeric() && !b"-_".contains(byte);
            text.len() >= TOKEN_CHARS
                && text
                    .split(is_apart)
                    .any(|run| run.len() == TOKEN_CHARS && secret.read(run).is_some())
        };
        !self.names_a_dialog
            && self.to_tag().is_none()
            && !has_token(self.uri)
            && !has_token(self.route)
    }
}

/// The name and the value of a parameter; the value may be empty.
pub(super) fn parameter(text: &[u8]) -> (&[u8], &[u8]) {
    match text.iter().position(|byte| *byte == b'=') {
        Some(at) => (text[..at].trim_ascii(), text[at + 1..].trim_ascii()),
        None => (text.trim_ascii(), &[]),
    }
}

/// The value of each line of a message that has one of these names.
pub(super) fn values<'a>(
    message: &'a [u8],
    long: &str,
    short: &str,
) -> impl Iterator<Item = &'a [u8]> {
    let is_it = move |name: &[u8]| {
        name.eq_ignore_ascii_case(long.as_bytes()) || name.eq_ignore_ascii_case(short.as_bytes())
    };
    lines(message).filter(move |(name, _)| is_it(name)).map(|(_, value)| value)
}

/// Name and value of each header line, up to the first line without a colon.
fn lines(message: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let is_end = move |at: &usize| !matches!(message.get(at + 1), Some(b' ' | b'\t'));
    let mut ends = memchr::memchr_iter(b'\n', message).filter(is_end);
    let mut start = ends.next().map_or(0, |end| end + 1);
    ends.map_while(move |end| {
        let line = &message[std::mem::replace(&mut start, end + 1)..end];
        // A body may begin with a blank, and so seem to continue the empty line.
        let colon = line.iter().position(|byte| matches!(byte, b':' | b'\r' | b'\n'))?;
        let (name, value) = (line[..colon].trim_ascii_end(), line[colon + 1..].trim_ascii());
        (line[colon] == b':').then_some((name, value))
    })
}

#[cfg(test)]
mod tests;
