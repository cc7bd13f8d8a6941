//! The CDRs of a batch.
//!
//! They stand before the compressed entries in a skippable frame (RFC 8878 §3.1.2), which every
//! zstd decoder passes over.
//!
//! The frame holds the length of the CDRs before compression (4 bytes), and one zstd frame.

use bytes::{Buf, BufMut, Bytes};
use vocab::{CallKey, Stamp};
use wire::{Message, Reader, message};

use super::{
    BatchError, Encoded, Entry, HEADER, MAGIC, METHOD_ZSTD, METHOD_ZSTD_DICTIONARY, NUMBER_BYTES,
    delimited, dictionary_of, next_entry, seal, seal_with,
};
use crate::dictionary::{self, ZSTD_LEVEL};

/// The first of zstd's magic numbers for skippable frames.
const SKIPPABLE: [u8; 4] = 0x184D_2A50_u32.to_le_bytes();

message! {
    /// The CDRs that one put or removal has decided. Key and stamp tell them from all others.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct PutCdrs {
        /// The call.
        pub key: CallKey = 1,
        /// The stamp of the put or removal. Its epoch is that of the CDRs.
        pub stamp: Stamp = 2,
        /// The CDRs, which only engines decode.
        pub bytes: Bytes = 3,
    }
}

/// As [`super::encode_for`], with CDRs.
#[must_use]
pub fn encode_with_cdrs(entries: &[Entry], cdrs: &[PutCdrs], reads: u16) -> Encoded {
    if cdrs.is_empty() {
        return super::encode_for(entries, reads);
    }
    let number = reads.min(dictionary::NEWEST);
    let compress = |raw: &[u8]| {
        let small = match number {
            0 => zstd::bulk::compress(raw, ZSTD_LEVEL).ok(),
            _ => dictionary::compress(number, raw),
        };
        small.expect("compression fails only for lack of memory, as any allocation does")
    };
    let length = |bytes: usize| u32::try_from(bytes).expect("a batch has a few MiB at most");
    let entries = delimited(entries, Entry::body_bytes);
    let cdrs = delimited(cdrs, |put| put.bytes.len());
    let small = compress(&cdrs);
    let mut content = SKIPPABLE.to_vec();
    content.put_u32_le(length(size_of::<u32>() + small.len()));
    content.put_u32(length(cdrs.len()));
    content.extend(small);
    content.extend(compress(&entries));
    let bytes = match number {
        0 => seal(METHOD_ZSTD, entries.len() as u64, &content),
        _ => seal_with(number, entries.len() as u64, &content),
    };
    Encoded { bytes, raw_bytes: (entries.len() + cdrs.len()) as u64 }
}

/// The CDRs of a batch whose entries could be read, and whose checksum is therefore right.
///
/// # Errors
/// When they make no sense, or are longer than `bytes_max` before compression.
pub fn decode_cdrs(batch: &[u8], bytes_max: usize) -> Result<Vec<PutCdrs>, BatchError> {
    let content = match batch.get(MAGIC.len() + 1) {
        Some(&METHOD_ZSTD) => batch.get(HEADER..),
        Some(&METHOD_ZSTD_DICTIONARY) => batch.get(HEADER + NUMBER_BYTES..),
        _ => None,
    };
    let Some(mut rest) = content.and_then(|content| content.strip_prefix(&SKIPPABLE)) else {
        return Ok(Vec::new());
    };
    let length = rest.try_get_u32_le().map_err(|_| BatchError::Inflate)?;
    let mut frame = rest.get(..length as usize).ok_or(BatchError::Inflate)?;
    let capacity = frame.try_get_u32().map_err(|_| BatchError::Inflate)? as usize;
    if capacity > bytes_max {
        return Err(BatchError::TooLarge { bytes: capacity as u64, bytes_max });
    }
    let raw = dictionary::decompress(dictionary_of(batch), frame, capacity)
        .unwrap_or_else(|| zstd::bulk::decompress(frame, capacity));
    let (mut raw, mut cdrs) = (Bytes::from(raw.map_err(|_| BatchError::Inflate)?), Vec::new());
    while raw.has_remaining() {
        let next = next_entry(&mut raw).and_then(|it| PutCdrs::read_fields(&Reader::new(&it)));
        cdrs.push(next.map_err(|why| BatchError::Entry { index: cdrs.len(), why })?);
    }
    Ok(cdrs)
}

#[cfg(test)]
mod tests {
    use vocab::{Epoch, LockToken, SiteId, Version};

    use super::*;
    use crate::Tombstone;
    use crate::batch::{decode, encode_for};

    #[test]
    fn a_reader_of_entries_passes_over_the_cdrs() {
        let (key, epoch) = (CallKey([7; 16]), Epoch::of_start(SiteId(1), 1));
        let stamp = Stamp { epoch, token: LockToken::default(), version: Version(3) };
        let cdrs = vec![PutCdrs { key, stamp, bytes: "a bill".into() }; 3];
        for (reads, count) in [(0, 0), (0, 9), (1, 0), (1, 9)] {
            let entries = vec![Entry::Tombstone(Tombstone { key, stamp }); count];
            let batch = encode_with_cdrs(&entries, &cdrs, reads).bytes;
            assert_eq!(decode(&batch, 4096).as_ref(), Ok(&entries));
            assert_eq!(decode_cdrs(&batch, 4096).as_ref(), Ok(&cdrs));
            assert!(matches!(decode_cdrs(&batch, 20), Err(BatchError::TooLarge { .. })));
            assert_eq!(decode_cdrs(&batch[..HEADER + 20], 4096), Err(BatchError::Inflate));
            assert_eq!(decode_cdrs(&encode_for(&entries, reads).bytes, 4096), Ok(Vec::new()));
        }
    }
}
