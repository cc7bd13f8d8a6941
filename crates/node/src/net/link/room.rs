//! Frees what a burst has left in the send buffer of a link.
//!
//! A copy for a new replica, or a peer that stood still, enlarges the buffer, and a link may stand
//! for months after that. Ordinary turns move through all of it, so all of it would be resident.

use bytes::BytesMut;

/// More than a busy turn sends, so that such turns allocate nothing.
const KEPT_BYTES: usize = 128 * 1024;

/// Frees a large buffer once nothing waits in it.
pub(super) fn trim(buffer: &mut BytesMut) {
    // The capacity would not tell, because it leaves out the room of what was sent.
    if buffer.is_empty() && buffer.try_reclaim(KEPT_BYTES + 1) {
        *buffer = BytesMut::new();
    }
}

#[cfg(test)]
mod tests;
