//! CDRs as they cross to the backup site, apart from their call.

use bytes::{Bytes, BytesMut};
use vocab::Instant;
use wire::{Form, Frame, Plain, Reader, Writer, read_each};

use super::DecodeError;
use crate::io::cdr::Cdr;

/// The end of every unpacked CDR. Only the spans between its instants mean anything, and the call
/// may have begun before the reader's clock did.
const END: Instant = Instant(1 << 62);

impl Cdr {
    /// Appends the CDR to `packed`.
    pub fn pack(&self, packed: &mut BytesMut) {
        let mut out = Writer::new(packed);
        out.clock.now = self.ended_at;
        Plain::write(self, 1, &mut out);
    }

    /// Reads what [`Self::pack`] has appended.
    ///
    /// # Errors
    /// When the bytes make no sense.
    pub fn unpack(packed: Bytes) -> Result<Vec<Self>, DecodeError> {
        let mut frame = Frame::from(packed);
        frame.clock.now = END;
        let from = &Reader::new(&frame);
        read_each!(from, cdrs: Vec<Cdr> = 1);
        Ok(cdrs)
    }
}
