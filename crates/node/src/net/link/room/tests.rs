//! Buffers that are emptied as a plain link does it, and as one with TLS does.

use bytes::Buf;

use super::*;

const BURST: usize = 8 * KEPT_BYTES;

#[test]
fn the_room_of_a_burst_is_freed_when_its_last_byte_is_written() {
    let mut buffer = BytesMut::zeroed(BURST);
    buffer.advance(BURST - 1);
    trim(&mut buffer);
    assert_eq!(buffer.len(), 1);
    buffer.advance(1);
    trim(&mut buffer);
    assert!(!buffer.try_reclaim(1));
}

#[test]
fn the_room_of_a_burst_is_freed_when_the_task_has_dropped_its_chunk() {
    let mut buffer = BytesMut::zeroed(BURST);
    let chunk = buffer.split();
    trim(&mut buffer);
    drop(chunk);
    trim(&mut buffer);
    assert!(!buffer.try_reclaim(1));
}

#[test]
fn the_room_of_ordinary_turns_is_kept() {
    let mut buffer = BytesMut::zeroed(KEPT_BYTES);
    buffer.advance(KEPT_BYTES);
    trim(&mut buffer);
    assert!(buffer.try_reclaim(KEPT_BYTES));
}
