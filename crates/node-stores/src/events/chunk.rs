//! A chunk holds events with consecutive positions of one log, as compressed items.
//!
//! Stores keep, index and exchange whole chunks, because a row for each event would cost more than
//! its call. A chunk's position is that of its last event.

use std::cell::RefCell;

use admin_api::call_event::CallEvent;
use admin_api::feed::Run;
use bytes::Bytes;
use zstd::bulk::{Compressor, Decompressor};

use super::StoreError;
use super::item::{Item, Stored};

/// A chunk takes no further item when it has so many events, because whoever wants one event has to
/// inflate all.
const EVENTS_MAX: u64 = 256;
/// No chunk of ours inflates to more.
const INFLATED_BYTES_MAX: u64 = 32 << 20;

thread_local! {
    static COMPRESSOR: RefCell<Compressor<'static>> = RefCell::new(compressor());
    static DECOMPRESSOR: RefCell<Decompressor<'static>> = RefCell::default();
}

fn compressor() -> Compressor<'static> {
    let mut compressor = Compressor::new(1).expect("every zstd has this level");
    compressor.include_checksum(true).expect("every zstd has checksums");
    compressor
}

/// An inflated chunk.
pub(super) struct Chunk {
    /// Each item with the position of its first event.
    pub(super) items: Vec<(u64, Stored)>,
}

impl Chunk {
    pub(super) fn inflate(position: u64, body: &[u8]) -> Result<Self, StoreError> {
        let damaged = || StoreError::Damaged(format!("the chunk at {position} cannot be read"));
        let Ok(Some(size @ 1..=INFLATED_BYTES_MAX)) = zstd::zstd_safe::get_frame_content_size(body)
        else {
            return Err(damaged());
        };
        let bytes = DECOMPRESSOR.with_borrow_mut(|zstd| zstd.decompress(body, size as usize));
        let mut rest = Bytes::from(bytes.map_err(|_| damaged())?);
        let mut items = Vec::new();
        while !rest.is_empty() {
            if items.len() as u64 == EVENTS_MAX + u64::from(u16::MAX) {
                return Err(damaged());
            }
            items.push((0, Stored::take(&mut rest).ok_or_else(damaged)?));
        }
        let mut next = position + 1;
        for (first, item) in items.iter_mut().rev() {
            next = next.saturating_sub(item.count());
            *first = next;
        }
        Ok(Self { items })
    }

    /// The events of the items that pass a test, each with its position.
    pub(super) fn events(&self, passes: impl Fn(&Stored) -> bool) -> Vec<(u64, CallEvent)> {
        let mut all = Vec::new();
        for (first, item) in self.items.iter().filter(|(_, item)| passes(item)) {
            all.extend(item.events(&[]).into_iter().map(|(place, event)| (first + place, event)));
        }
        all
    }

    pub(super) fn decode(self) -> Vec<Item> {
        self.items.into_iter().map(|(_, stored)| Item::of_stored(stored)).collect()
    }
}

/// Divides items into those of one chunk each.
pub(super) fn divide(items: &[Item]) -> impl Iterator<Item = &[Item]> {
    let mut events = 0;
    items.split_inclusive(move |item| {
        events += item.stored.count();
        let is_full = events >= EVENTS_MAX;
        if is_full {
            events = 0;
        }
        is_full
    })
}

/// The number of events in these items.
pub(super) fn count(items: &[Item]) -> u64 {
    items.iter().map(|item| item.stored.count()).sum()
}

pub(super) fn pack(items: &[Item]) -> Result<Vec<u8>, StoreError> {
    let all: Vec<&[u8]> = items.iter().map(|item| item.stored.bytes()).collect();
    Ok(COMPRESSOR.with_borrow_mut(|zstd| zstd.compress(&all.concat()))?)
}

/// The form in which chunks travel: a line of JSON with the runs, in which each chunk is given by
/// its length, and then the bytes of all chunks.
pub(super) fn encode(runs: Vec<Run<Vec<u8>>>) -> Result<Vec<u8>, StoreError> {
    let mut head = Vec::new();
    let mut bodies = vec![b'\n'];
    for Run { span, events, more } in runs {
        let mut lengths = Vec::new();
        for (position, body) in events {
            lengths.push((position, body.len()));
            bodies.extend(body);
        }
        head.push(Run { span, events: lengths, more });
    }
    Ok([serde_json::to_vec(&head)?, bodies].concat())
}

/// Reads what [`encode`] has written.
pub(super) fn decode(bytes: &[u8]) -> Option<Vec<Run<&[u8]>>> {
    let (head, mut rest) = bytes.split_at(bytes.iter().position(|byte| *byte == b'\n')? + 1);
    let mut runs = Vec::new();
    for Run { span, events, more } in serde_json::from_slice::<Vec<Run<usize>>>(head).ok()? {
        let mut chunks = Vec::new();
        let mut before = span.after;
        for (position, length) in events {
            if position <= before {
                return None;
            }
            before = position;
            chunks.push((position, rest.split_off(..length)?));
        }
        let is_name = span.log.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        if !is_name || before > span.through || span.through > super::database::POSITION_MAX {
            return None;
        }
        runs.push(Run { span, events: chunks, more });
    }
    Some(runs)
}
