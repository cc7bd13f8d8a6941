//! Parts a stream into messages by Content-Length (RFC 3261 §18.3), and finds the keep-alives
//! between them (RFC 5626 §4.4.1).
//!
//! The result does not depend on how the stream was cut into pieces. Memory is taken only for bytes
//! that have arrived, and an idle stream holds none.

use bytes::{Buf, Bytes, BytesMut};

use crate::scan::lines_called;

/// The keep-alive of a client.
pub(crate) const PING: &[u8] = b"\r\n\r\n";
/// The answer to it.
pub(crate) const PONG: &[u8] = b"\r\n";

/// The next thing in a stream.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Framed {
    Ping,
    Message(Bytes),
    /// The beginning of a message that is too long. Nothing can be read behind it.
    TooLong(Bytes),
    /// The beginning of a message without one usable length. Nothing can be read behind it.
    Broken(Bytes),
}

#[derive(Debug, Default)]
pub(crate) struct Framer {
    unread: BytesMut,
    /// Bytes that were searched for the end of the headers, so that none is searched again.
    searched: usize,
    /// Of the whole message, once its headers are there.
    length: Option<usize>,
    has_half_a_ping: bool,
}

impl Framer {
    pub(crate) fn push(&mut self, piece: &[u8]) {
        self.unread.extend_from_slice(piece);
    }

    pub(crate) fn is_within_message(&self) -> bool {
        !self.unread.is_empty()
    }

    /// Keeps the answers to two of our own pings from being read as a ping.
    pub(crate) fn forget_pong(&mut self) {
        self.has_half_a_ping = false;
    }

    pub(crate) fn next(&mut self, bytes_max: usize) -> Option<Framed> {
        while let Some(b'\r' | b'\n') = self.unread.first() {
            if self.unread.get_u8() == b'\n' {
                self.has_half_a_ping = !self.has_half_a_ping;
                if !self.has_half_a_ping {
                    return Some(Framed::Ping);
                }
            }
        }
        match self.unread.first() {
            None => {
                self.unread = BytesMut::new();
                return None;
            }
            // A phone that speaks TLS to a TCP port learns of its mistake at once.
            Some(first) if first.is_ascii_control() => return Some(Framed::Broken(Bytes::new())),
            Some(_) => self.has_half_a_ping = false,
        }
        if self.length.is_none() {
            let Some(head) = self.end_of_headers(bytes_max) else {
                let is_too_long = self.unread.len() >= bytes_max;
                return is_too_long.then(|| Framed::TooLong(self.take(bytes_max)));
            };
            match content_length(&self.unread[..head]) {
                None => return Some(Framed::Broken(self.take(head))),
                Some(body) if body > bytes_max - head => {
                    return Some(Framed::TooLong(self.take(head)));
                }
                Some(body) => self.length = Some(head + body),
            }
        }
        let length = self.length.filter(|length| *length <= self.unread.len())?;
        Some(Framed::Message(self.take(length)))
    }

    fn end_of_headers(&mut self, bytes_max: usize) -> Option<usize> {
        let text = &self.unread[..self.unread.len().min(bytes_max)];
        let from = std::mem::replace(&mut self.searched, text.len());
        let mut ends = memchr::memchr_iter(b'\n', &text[from..]).map(|at| from + at + 1);
        ends.find(|&end| text[..end].ends_with(b"\n\r\n") || text[..end].ends_with(b"\n\n"))
    }

    /// Makes a copy, because calls keep slices of a message, which would hold the whole buffer.
    fn take(&mut self, length: usize) -> Bytes {
        let taken = Bytes::copy_from_slice(&self.unread[..length]);
        self.unread.advance(length);
        (self.searched, self.length) = (0, None);
        taken
    }
}

/// The length on which all Content-Length lines agree: digits alone, and less than 2^31.
fn content_length(head: &[u8]) -> Option<usize> {
    let mut lengths = lines_called(head, b"content-length", b"l").map(|value| {
        let digits = value.iter().all(u8::is_ascii_digit).then_some(value)?;
        usize::try_from(str::from_utf8(digits).ok()?.parse::<i32>().ok()?).ok()
    });
    let first = lengths.next()??;
    lengths.all(|other| other == Some(first)).then_some(first)
}
