//! Batches: what crosses to another site, compressed in one piece.
//!
//! Layout: `RHB`, the version (1 byte), the method (1), a checksum of the method and of all that
//! follows it (8), the length before compression (8), then the content: entries one after the
//! other, each behind its length. The content of the method with a dictionary begins with the
//! dictionary's number (2 bytes).
//!
//! Similar records lie side by side in one zstd frame. The dictionary has what they share with the
//! records of other batches, which is most of a small batch. A batch is written with a dictionary
//! that its receiver has announced, and without one if the receiver has announced none.
//!
//! The checksum finds damage on a disk or a link; it does not authenticate anybody.

mod cdrs;

use std::fmt;
use std::hash::Hasher;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use siphasher::sip::SipHasher13;
use vocab::{CallKey, Stamp};
use wire::{DecodeError, Form, Frame, Message, Plain, Reader, Writer, read_each};

use crate::dictionary::{self, ZSTD_LEVEL};
use crate::record::{Record, Tombstone};

pub use cdrs::{PutCdrs, decode_cdrs, encode_with_cdrs};

/// Version of the layout of a batch; kept apart from the links', as batches lie on disks.
pub const BATCH_VERSION: u8 = 1;

const MAGIC: &[u8; 3] = b"RHB";
/// Magic, version, method, checksum, length.
const HEADER: usize = 3 + 1 + 1 + 8 + 8;
const METHOD_AS_IS: u8 = 0;
const METHOD_ZSTD: u8 = 1;
const METHOD_ZSTD_DICTIONARY: u8 = 2;
/// Of the number of the dictionary.
const NUMBER_BYTES: usize = 2;
/// Most messages take less than this beside their body, so the buffer of a batch need not grow.
const BESIDE_BODY_BYTES: usize = 160;

/// Entries of one batch that make no sense and are passed over; with more it is not a batch.
pub const BAD_ENTRIES_MAX: usize = 64;

/// One call in a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Entry {
    /// Its newest steady version, trimmed.
    Record(Record),
    /// It ended.
    Tombstone(Tombstone),
}

impl Entry {
    /// The call.
    #[must_use]
    pub fn key(&self) -> CallKey {
        match self {
            Self::Record(record) => record.header.key,
            Self::Tombstone(tombstone) => tombstone.key,
        }
    }

    /// The stamp of the record or of the removal.
    #[must_use]
    pub fn stamp(&self) -> Stamp {
        match self {
            Self::Record(record) => record.header.stamp,
            Self::Tombstone(tombstone) => tombstone.stamp,
        }
    }

    fn body_bytes(&self) -> usize {
        match self {
            Self::Record(record) => record.body_bytes(),
            Self::Tombstone(_) => 0,
        }
    }
}

/// Its only field says what it is.
impl Message for Entry {
    const NAME: &'static str = "entry";
    const LAST: u32 = 2;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        match self {
            Self::Record(record) => Plain::write(record, base + 1, out),
            Self::Tombstone(tombstone) => Plain::write(tombstone, base + 2, out),
        }
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        read_each!(from, record: Option<Record> = 1, tombstone: Option<Tombstone> = 2);
        match (record, tombstone) {
            (Some(record), None) => Ok(Self::Record(record)),
            (None, Some(tombstone)) => Ok(Self::Tombstone(tombstone)),
            (Some(_), Some(_)) => Err(DecodeError::Unknown { what: Self::NAME, value: 3 }),
            (None, None) => Err(DecodeError::Missing { what: "record or tombstone" }),
        }
    }
}

/// An entry that makes no sense, in a batch that does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BadEntry {
    /// Its place in the batch, from 0.
    pub index: usize,
    /// Its call, as far as that can be told.
    pub key: Option<CallKey>,
    /// What is wrong with it.
    pub why: DecodeError,
    /// The entry.
    pub bytes: Bytes,
}

/// Why bytes are not a batch that can be applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BatchError {
    /// It does not begin like a batch.
    NotABatch,
    /// Written by a version that this build does not know.
    UnknownVersion {
        /// The version.
        version: u8,
    },
    /// Compressed in a way that this build does not know.
    UnknownMethod {
        /// The method.
        method: u8,
    },
    /// Compressed with a dictionary that this build does not have.
    UnknownDictionary {
        /// The dictionary's number.
        number: u16,
    },
    /// The content is not what was written.
    Damaged,
    /// It would inflate beyond the bound. Nothing was inflated.
    TooLarge {
        /// What it claims to hold.
        bytes: u64,
        /// The bound.
        bytes_max: usize,
    },
    /// It does not inflate to what it claims.
    Inflate,
    /// An entry cannot be read.
    Entry {
        /// Its place in the batch, from 0.
        index: usize,
        /// What is wrong with it.
        why: DecodeError,
    },
}

impl fmt::Display for BatchError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotABatch => f.write_str("these bytes are not a batch"),
            Self::UnknownVersion { version } => {
                write!(f, "the sender wrote batch version {version}, not {BATCH_VERSION}")
            }
            Self::UnknownMethod { method } => {
                write!(f, "the sender compressed the batch by the unknown method {method}")
            }
            Self::UnknownDictionary { number } => write!(
                f,
                "the sender compressed the batch with dictionary {number}, the newest here is {}",
                dictionary::NEWEST
            ),
            Self::Damaged => f.write_str("the batch was damaged after it was written"),
            Self::TooLarge { bytes, bytes_max } => {
                write!(f, "the batch holds {bytes} bytes, the bound is {bytes_max}")
            }
            Self::Inflate => f.write_str("the batch does not inflate to what it claims"),
            Self::Entry { index, why } => write!(f, "entry {index} of the batch: {why}"),
        }
    }
}

impl std::error::Error for BatchError {}

/// One entry as a batch has it.
#[doc(hidden)]
#[must_use]
pub fn entry_bytes(entry: &Entry) -> Bytes {
    let mut bytes = BytesMut::new();
    entry.write(&mut Writer::new(&mut bytes));
    bytes.freeze()
}

/// Writes entries that need make no sense: for tests of damage.
#[doc(hidden)]
#[must_use]
pub fn encode_raw(entries: &[Bytes]) -> Bytes {
    let mut raw = BytesMut::new();
    for entry in entries {
        Writer::new(&mut raw).delimited(|out| out.put(entry));
    }
    seal(METHOD_AS_IS, raw.len() as u64, &raw)
}

/// A batch as it crosses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encoded {
    /// The batch.
    pub bytes: Bytes,
    /// Its entries before compression.
    pub raw_bytes: u64,
}

/// Writes `entries`, in their order, without a dictionary: every receiver reads it.
#[must_use]
pub fn encode(entries: &[Entry]) -> Bytes {
    encode_for(entries, 0).bytes
}

/// Writes `entries`, in their order, for a receiver that reads the dictionaries up to `reads`.
#[must_use]
pub fn encode_for(entries: &[Entry], reads: u16) -> Encoded {
    let raw = delimited(entries, Entry::body_bytes);
    // Compression fails for lack of memory alone; the batch then crosses as it is.
    let number = reads.min(dictionary::NEWEST);
    let small = match dictionary::compress(number, &raw) {
        Some(small) => Some((METHOD_ZSTD_DICTIONARY, small)),
        None => zstd::bulk::compress(&raw, ZSTD_LEVEL).ok().map(|small| (METHOD_ZSTD, small)),
    };
    let raw_bytes = raw.len() as u64;
    let bytes = match small.filter(|(_, small)| small.len() < raw.len()) {
        Some((METHOD_ZSTD_DICTIONARY, small)) => seal_with(number, raw_bytes, &small),
        Some((method, small)) => seal(method, raw_bytes, &small),
        None => seal(METHOD_AS_IS, raw_bytes, &raw),
    };
    Encoded { bytes, raw_bytes }
}

/// The messages one after the other, each behind its length.
fn delimited<M: Message>(messages: &[M], body_bytes: fn(&M) -> usize) -> BytesMut {
    let room = messages.iter().map(|message| body_bytes(message) + BESIDE_BODY_BYTES).sum();
    let mut raw = BytesMut::with_capacity(room);
    for message in messages {
        Writer::new(&mut raw).delimited(|out| message.write(out));
    }
    raw
}

fn seal_with(dictionary: u16, raw_bytes: u64, small: &[u8]) -> Bytes {
    let mut content = BytesMut::with_capacity(NUMBER_BYTES + small.len());
    content.put_u16(dictionary);
    content.put_slice(small);
    seal(METHOD_ZSTD_DICTIONARY, raw_bytes, &content)
}

/// The dictionary that a reader of these bytes needs; 0 for none, or when they are no batch.
#[must_use]
pub fn dictionary_of(bytes: &[u8]) -> u16 {
    let at = MAGIC.len() + 1;
    match (bytes.get(at), bytes.get(HEADER..HEADER + NUMBER_BYTES)) {
        (Some(&METHOD_ZSTD_DICTIONARY), Some(mut number)) => number.get_u16(),
        (_, _) => 0,
    }
}

/// Whether these bytes begin like a batch of this version and are not what was written. Of others
/// it cannot be told.
#[must_use]
pub fn is_damaged(bytes: &[u8]) -> bool {
    let Some((mut header, content)) = bytes.split_at_checked(HEADER) else {
        return bytes.starts_with(MAGIC);
    };
    if !header.starts_with(MAGIC) {
        return false;
    }
    header.advance(MAGIC.len());
    let (version, method) = (header.get_u8(), header.get_u8());
    let (check, raw_bytes) = (header.get_u64(), header.get_u64());
    version == BATCH_VERSION && checksum(method, raw_bytes, content) != check
}

fn seal(method: u8, raw_bytes: u64, content: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(HEADER + content.len());
    out.put_slice(MAGIC);
    out.put_u8(BATCH_VERSION);
    out.put_u8(method);
    out.put_u64(checksum(method, raw_bytes, content));
    out.put_u64(raw_bytes);
    out.put_slice(content);
    out.freeze()
}

/// Reads a batch whose content is at most `bytes_max` long before compression.
///
/// # Errors
/// The bound is checked before anything is inflated; every other damage is named too.
pub fn decode(bytes: &Bytes, bytes_max: usize) -> Result<Vec<Entry>, BatchError> {
    let mut raw = inflate(bytes, bytes_max)?;
    let mut entries = Vec::new();
    // Entry by entry, and the first that makes no sense ends it: hostile content cannot make the
    // list much larger than itself.
    while raw.has_remaining() {
        let entry = next_entry(&mut raw).and_then(|entry| Entry::read_fields(&Reader::new(&entry)));
        entries.push(entry.map_err(|why| BatchError::Entry { index: entries.len(), why })?);
    }
    Ok(entries)
}

/// As [`decode`], but passes over entries that make no sense: one of them must not cost the others.
///
/// # Errors
/// As `decode`, but [`BatchError::Entry`] only when what follows cannot be told apart, or when more
/// than [`BAD_ENTRIES_MAX`] make no sense.
pub fn decode_each(
    bytes: &Bytes,
    bytes_max: usize,
) -> Result<(Vec<Entry>, Vec<BadEntry>), BatchError> {
    let mut raw = inflate(bytes, bytes_max)?;
    let (mut entries, mut bad) = (Vec::new(), Vec::new());
    while raw.has_remaining() {
        let index = entries.len() + bad.len();
        let entry = next_entry(&mut raw).map_err(|why| BatchError::Entry { index, why })?;
        if bad.len() >= BAD_ENTRIES_MAX {
            let why = DecodeError::Missing { what: "rest of the entry" };
            return Err(BatchError::Entry { index, why });
        }
        match Entry::read_fields(&Reader::new(&entry)) {
            Ok(entry) => entries.push(entry),
            Err(why) => bad.push(BadEntry { index, key: key_of(&entry), why, bytes: entry.bytes }),
        }
    }
    Ok((entries, bad))
}

/// Takes the next entry from the front of `raw`.
fn next_entry(raw: &mut Bytes) -> Result<Frame, DecodeError> {
    let length = prost::decode_length_delimiter(&mut *raw)?;
    if length > raw.len() {
        return Err(DecodeError::Missing { what: "rest of the entry" });
    }
    Ok(raw.split_to(length).into())
}

/// The call of an entry that need make no sense otherwise: records and tombstones begin with it.
fn key_of(entry: &Frame) -> Option<CallKey> {
    let mut fields = Reader::new(entry);
    let (_, value) = fields.next_field().ok()??;
    let key = fields.within(value).ok()?.find(1).ok()??;
    Plain::read(key, &fields).ok()
}

fn inflate(bytes: &Bytes, bytes_max: usize) -> Result<Bytes, BatchError> {
    let mut header = bytes.get(..HEADER).ok_or(BatchError::NotABatch)?;
    if !header.starts_with(MAGIC) {
        return Err(BatchError::NotABatch);
    }
    header.advance(MAGIC.len());
    let (version, method) = (header.get_u8(), header.get_u8());
    if version != BATCH_VERSION {
        return Err(BatchError::UnknownVersion { version });
    }
    let (check, raw_bytes) = (header.get_u64(), header.get_u64());
    let content = bytes.slice(HEADER..);
    if checksum(method, raw_bytes, &content) != check {
        return Err(BatchError::Damaged);
    }
    let capacity = usize::try_from(raw_bytes)
        .ok()
        .filter(|&bytes| bytes <= bytes_max)
        .ok_or(BatchError::TooLarge { bytes: raw_bytes, bytes_max })?;
    let raw = match method {
        METHOD_AS_IS => content,
        // Inflates into a buffer of `capacity` and stops with an error at its end.
        METHOD_ZSTD => zstd::bulk::decompress(&content, capacity)
            .map(Bytes::from)
            .map_err(|_| BatchError::Inflate)?,
        METHOD_ZSTD_DICTIONARY => Bytes::from(inflate_with(content, capacity)?),
        method => return Err(BatchError::UnknownMethod { method }),
    };
    if raw.len() == capacity { Ok(raw) } else { Err(BatchError::Inflate) }
}

/// Inflates into a buffer of `capacity`, as without a dictionary.
fn inflate_with(mut content: Bytes, capacity: usize) -> Result<Vec<u8>, BatchError> {
    let number = content.try_get_u16().map_err(|_| BatchError::Inflate)?;
    dictionary::decompress(number, &content, capacity)
        .ok_or(BatchError::UnknownDictionary { number })?
        .map_err(|_| BatchError::Inflate)
}

fn checksum(method: u8, raw_bytes: u64, content: &[u8]) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write_u8(method);
    hasher.write_u64(raw_bytes);
    hasher.write(content);
    hasher.finish()
}

#[cfg(test)]
mod tests;
