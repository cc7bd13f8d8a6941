//! Cuts a long frame into pieces that need no IP fragments, and joins them again.
//!
//! A piece is a zero, its index, the number of pieces, and its part of the frame. The pieces of a
//! frame are sealed under consecutive nonces, so the nonce of the first one names the frame.

use std::collections::BTreeMap;

use bytes::Bytes;

/// The first byte of a piece. That of a frame is a letter.
const PIECE: u8 = 0;
const HEADER: usize = 3;
/// Frames of one session that wait for further pieces. The oldest one makes room.
pub(super) const INCOMPLETE_MAX: usize = 16;

/// Each piece has at most `bytes_max` bytes.
pub(super) fn cut(frame: &[u8], bytes_max: usize) -> impl Iterator<Item = Vec<u8>> {
    let parts = frame.chunks(bytes_max - HEADER);
    let count = u8::try_from(parts.len()).expect("a frame fits into one datagram of UDP");
    (0..count).zip(parts).map(move |(index, part)| [&[PIECE, index, count], part].concat())
}

/// The pieces that have come in one session, by their frame and their index.
#[derive(Default)]
pub(super) struct Joiner(BTreeMap<u64, BTreeMap<u8, Bytes>>);

impl Joiner {
    /// Takes the content of a datagram, and returns the frame that it is or completes.
    pub(super) fn take(&mut self, nonce: u64, content: Bytes, given_up: &mut u64) -> Option<Bytes> {
        let [PIECE, index, count, ..] = content[..] else { return Some(content) };
        let frame = nonce.checked_sub(index.into())?;
        let parts = self.0.entry(frame).or_default();
        parts.insert(index, content.slice(HEADER..));
        if parts.len() == usize::from(count) {
            let parts: Vec<_> = self.0.remove(&frame)?.into_values().collect();
            return Some(parts.concat().into());
        }
        if self.0.len() > INCOMPLETE_MAX {
            self.0.pop_first();
            *given_up += 1;
        }
        None
    }
}
