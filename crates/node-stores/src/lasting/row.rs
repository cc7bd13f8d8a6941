//! A change of one row as the tables and the log take it.

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use replica::Saved;
use vocab::CallKey;

use crate::database::row::stamp_bytes;

/// What becomes of the row. The numbers are those of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Removal = 0,
    End = 1,
    Record = 2,
    BilledRecord = 3,
}

pub(super) struct Row {
    pub(super) key: CallKey,
    pub(super) kind: Kind,
    /// An encoded record, or the stamp of an end.
    pub(super) body: Bytes,
}

impl Row {
    pub(super) fn of(saved: &Saved) -> Self {
        let mut body = BytesMut::new();
        let kind = match saved {
            Saved::Record(record) => {
                record.encode(&mut body);
                if record.header.is_billed() { Kind::BilledRecord } else { Kind::Record }
            }
            Saved::End(end) => {
                body.extend_from_slice(&stamp_bytes(&end.stamp));
                Kind::End
            }
            Saved::Nothing(_) => Kind::Removal,
        };
        Self { key: saved.key(), kind, body: body.freeze() }
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        out.put_slice(&self.key.0);
        out.put_u8(self.kind as u8);
        out.put_u32(self.body.len() as u32);
        out.put_slice(&self.body);
    }

    /// Takes the next row off the front; `None` at the end.
    pub(super) fn decode(bytes: &mut Bytes) -> Option<Self> {
        let mut key = [0; 16];
        bytes.try_copy_to_slice(&mut key).ok()?;
        let kind = match bytes.try_get_u8().ok()? {
            0 => Kind::Removal,
            1 => Kind::End,
            2 => Kind::Record,
            3 => Kind::BilledRecord,
            _ => return None,
        };
        let length = bytes.try_get_u32().ok()? as usize;
        if length > bytes.len() {
            return None;
        }
        Some(Self { key: CallKey(key), kind, body: bytes.split_to(length) })
    }
}
