//! The dictionaries that batches are compressed with.
//!
//! Each is a file under `dictionary/`, shipped in the program and named by its number, from 1. An
//! existing file is never changed, because batches that were written with it lie on disks and cross
//! between versions. A new dictionary gets the next number, and a program that has one dictionary
//! also has all earlier ones.

use std::cell::RefCell;
use std::collections::btree_map::{BTreeMap, Entry};
use std::io;
use std::sync::LazyLock;

use zstd::bulk::{Compressor, Decompressor};
use zstd::dict::DecoderDictionary;
use zstd::zstd_safe::CParameter;

/// The fastest of zstd's regular levels: the sender is also a replica that has locks to grant.
pub(crate) const ZSTD_LEVEL: i32 = 1;

/// The newest dictionary that this build has, and that it writes with.
pub const NEWEST: u16 = FILES.len() as u16;

const FILES: [&[u8]; 1] = [include_bytes!("../dictionary/1.zdict")];

/// Content up to this length is compressed with [`Table::Small`].
const SMALL_BYTES_MAX: usize = 32 << 10;
/// The small table has 2,048 entries, which take 8 kB.
const SMALL_HASH_LOG: u32 = 11;

/// The hash table in which zstd looks for repetitions. A reader need not know which one was used.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Table {
    /// Between two batches, calls push the table out of the processor's cache. A small one halves
    /// the time of a small batch, and finds nearly as much.
    Small,
    /// The size that zstd chooses.
    Default,
}

/// zstd's tables for reading with each file, made once: they cost more than a small batch.
static DECODERS: LazyLock<[DecoderDictionary<'static>; FILES.len()]> =
    LazyLock::new(|| FILES.map(DecoderDictionary::copy));

// A context costs more than a small batch too: zstd asks the processor for its features each time,
// which a hypervisor has to answer. No batch depends on those that its context has seen before.
thread_local! {
    static COMPRESSORS: RefCell<BTreeMap<(u16, Table), Compressor<'static>>> = RefCell::default();
    static DECOMPRESSOR: RefCell<Decompressor<'static>> = RefCell::default();
}

fn index_of(number: u16) -> Option<usize> {
    usize::from(number).checked_sub(1)
}

/// `None` without such a dictionary, and for lack of memory.
pub(crate) fn compress(number: u16, raw: &[u8]) -> Option<Vec<u8>> {
    let file = FILES.get(index_of(number)?)?;
    let table = if raw.len() <= SMALL_BYTES_MAX { Table::Small } else { Table::Default };
    COMPRESSORS.with_borrow_mut(|compressors| {
        let compressor = match compressors.entry((number, table)) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(new_compressor(file, table).ok()?),
        };
        compressor.compress(raw).ok()
    })
}

/// The compressor prepares the dictionary at its first use, and keeps the result.
fn new_compressor(file: &[u8], table: Table) -> io::Result<Compressor<'static>> {
    let mut compressor = Compressor::with_dictionary(ZSTD_LEVEL, file)?;
    // The batch has the number, and the length too.
    compressor.set_parameter(CParameter::DictIdFlag(false))?;
    compressor.set_parameter(CParameter::ContentSizeFlag(false))?;
    if table == Table::Small {
        compressor.set_parameter(CParameter::HashLog(SMALL_HASH_LOG))?;
    }
    Ok(compressor)
}

/// At most `capacity` bytes; `None` without such a dictionary.
pub(crate) fn decompress(
    number: u16,
    small: &[u8],
    capacity: usize,
) -> Option<io::Result<Vec<u8>>> {
    let decoder = DECODERS.get(index_of(number)?)?;
    Some(DECOMPRESSOR.with_borrow_mut(|decompressor| {
        decompressor.set_prepared_dictionary(decoder)?;
        decompressor.decompress(small, capacity)
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_owes_nothing_to_those_before_it_even_if_they_were_damaged() {
        let raw = &FILES[0][FILES[0].len() / 2..][..900];
        let first = compress(1, raw).unwrap();
        let large = compress(1, &FILES[0].repeat(9)).unwrap();
        compress(1, &FILES[0].repeat(2)).unwrap();
        assert!(decompress(1, &large, raw.len()).unwrap().is_err());
        assert!(decompress(1, &first[..first.len() - 1], raw.len()).unwrap().is_err());
        assert_eq!(compress(1, raw).unwrap(), first);
        assert_eq!(decompress(1, &first, raw.len()).unwrap().unwrap(), raw);
    }
}
