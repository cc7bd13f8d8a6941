//! Writes messages: fields by rising number, each behind its key.

use bytes::BytesMut;
use prost::encoding::{WireType, encode_varint};

use crate::{Clock, reader};

/// Where messages are written to.
#[derive(Debug)]
pub struct Writer<'a> {
    out: &'a mut BytesMut,
    /// What instants are written relative to.
    pub clock: Clock,
}

#[inline]
fn key(number: u32, kind: WireType) -> u64 {
    u64::from(number << 3 | kind as u32)
}

/// The bytes of a varint, the first one lowest, and how many they are; `None` for more than eight.
/// Each has seven bits of the number, and all but the last have their highest bit set.
#[inline]
fn spread(value: u64) -> Option<(u64, usize)> {
    let length = (value | 1).ilog2() as usize / 7 + 1;
    let halves = value & 0x0fff_ffff | (value & 0x00ff_ffff_f000_0000) << 4;
    let quarters = halves & 0x0000_3fff_0000_3fff | (halves & 0x0fff_c000_0fff_c000) << 2;
    let bytes = quarters & 0x007f_007f_007f_007f | (quarters & 0x3f80_3f80_3f80_3f80) << 1;
    let go_on = 0x0080_8080_8080_8080 >> (8 * 8_usize.checked_sub(length)?);
    Some((bytes | go_on, length))
}

impl<'a> Writer<'a> {
    /// Appends to `out`.
    pub fn new(out: &'a mut BytesMut) -> Self {
        Self { out, clock: Clock::default() }
    }

    /// Bytes as they are.
    #[inline]
    pub fn put(&mut self, bytes: &[u8]) {
        if !bytes.is_empty() {
            self.out.extend_from_slice(bytes);
        }
    }

    /// A number in as few bytes as it needs, without a key.
    pub fn varint(&mut self, value: u64) {
        match spread(value) {
            Some((bytes, length)) => self.put_first(bytes.to_le_bytes(), length),
            None => encode_varint(value, self.out),
        }
    }

    /// Puts the first `length` of `bytes`. To copy all and take some back needs no `memcpy`.
    #[inline]
    fn put_first<const N: usize>(&mut self, bytes: [u8; N], length: usize) {
        let end = self.out.len() + length;
        self.out.extend_from_slice(&bytes);
        self.out.truncate(end);
    }

    /// A field that is a number.
    #[inline]
    pub fn number(&mut self, number: u32, value: u64) {
        self.pair(key(number, WireType::Varint), value);
    }

    /// A field of eight bytes.
    pub fn eight_bytes(&mut self, number: u32, value: u64) {
        let key = key(number, WireType::SixtyFourBit);
        if key < 0x80 {
            return self.put_first((u128::from(value) << 8 | u128::from(key)).to_le_bytes(), 9);
        }
        self.varint(key);
        self.out.extend_from_slice(&value.to_le_bytes());
    }

    /// A field of bytes.
    pub fn bytes(&mut self, number: u32, value: &[u8]) {
        self.length(number, value.len());
        self.put(value);
    }

    /// What stands before `length` bytes, which are to be put next.
    #[inline]
    pub fn length(&mut self, number: u32, length: usize) {
        self.pair(key(number, WireType::LengthDelimited), length as u64);
    }

    /// A field that is a message.
    pub fn message(&mut self, number: u32, fields: impl FnOnce(&mut Self)) {
        self.length(number, 0);
        let start = self.out.len();
        fields(self);
        self.close(start);
    }

    /// A message behind its length, without a key.
    pub fn delimited(&mut self, fields: impl FnOnce(&mut Self)) {
        self.varint(0);
        let start = self.out.len();
        fields(self);
        self.close(start);
    }

    /// Writes the length of the fields since `start` into the byte before them.
    #[inline]
    fn close(&mut self, start: usize) {
        match self.out.len() - start {
            length @ ..0x80 => self.out[start - 1] = length as u8,
            length @ ..0x4000 => self.close_with_two_bytes(start, length),
            _ => self.close_long(start),
        }
    }

    /// The fields of a message of more than 127 bytes are moved to make room: that takes fewer
    /// steps than to move those of short ones.
    #[inline(never)]
    fn close_with_two_bytes(&mut self, start: usize, length: usize) {
        self.out.extend_from_slice(&[0]);
        let message = &mut self.out[start - 1..];
        message.copy_within(1..=length, 2);
        message[..2].copy_from_slice(&[length as u8 | 0x80, (length >> 7) as u8]);
    }

    #[cold]
    fn close_long(&mut self, start: usize) {
        let end = self.out.len();
        let (prefix, width) = spread((end - start) as u64).expect("no memory has 2^56 bytes");
        self.put_first([0; 8], width - 1);
        self.out.copy_within(start..end, start - 1 + width);
        let room = self.out[start - 1..].iter_mut().take(width);
        room.zip(prefix.to_le_bytes()).for_each(|(room, byte)| *room = byte);
    }

    /// A key and the number behind it, which mostly have a byte each.
    #[inline]
    fn pair(&mut self, key: u64, value: u64) {
        if (key | value) < 0x80 {
            self.out.extend_from_slice(&[key as u8, value as u8]);
        } else {
            self.long_pair(key, value);
        }
    }

    #[inline(never)]
    fn long_pair(&mut self, key: u64, value: u64) {
        if key < 0x80 && value < 0x4000 {
            // Its key is short, so the value is what needs two bytes.
            return self.put_first([key as u8, value as u8 | 0x80, (value >> 7) as u8, 0], 3);
        }
        if key < 0x4000 && value < 0x80 {
            return self.out.extend_from_slice(&[key as u8 | 0x80, (key >> 7) as u8, value as u8]);
        }
        match spread(value) {
            Some((bytes, length @ ..8)) if key < 0x80 => {
                self.put_first((bytes << 8 | key).to_le_bytes(), 1 + length);
            }
            Some(_) | None => {
                self.varint(key);
                self.varint(value);
            }
        }
    }

    /// How much is written.
    #[doc(hidden)]
    #[must_use]
    pub fn position(&self) -> usize {
        self.out.len()
    }

    /// Brings the fields that were written since `start` into the order of their numbers.
    #[doc(hidden)]
    pub fn sort(&mut self, start: usize) {
        let written = self.out[start..].to_vec();
        let mut fields = reader::split(&written).expect("they are ours");
        fields.sort_by_key(|(number, _)| *number);
        self.out.truncate(start);
        fields.into_iter().for_each(|(_, field)| self.put(field));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(write: impl FnOnce(&mut Writer<'_>)) -> BytesMut {
        let mut out = BytesMut::new();
        write(&mut Writer::new(&mut out));
        out
    }

    fn varints(values: &[u64]) -> BytesMut {
        let mut out = BytesMut::new();
        values.iter().for_each(|value| encode_varint(*value, &mut out));
        out
    }

    #[test]
    fn numbers_of_every_length_are_written_as_the_library_writes_them() {
        let edges =
            (0..64).flat_map(|bit| [1 << bit, (1 << bit) - 1, 0xa5c3_96e1_7b48_d20f >> bit]);
        for value in edges.chain([u64::MAX]) {
            assert_eq!(written(|out| out.varint(value)), varints(&[value]), "{value}");
            for number in [1, 15, 16, 72] {
                let wanted = varints(&[u64::from(number) << 3, value]);
                assert_eq!(written(|out| out.number(number, value)), wanted, "{number} {value}");
            }
        }
    }

    #[test]
    fn a_message_of_any_length_is_written_as_its_bytes_would_be() {
        for length in [0, 1, 127, 128, 16_383, 16_384, 3_000_000] {
            let fields: Vec<u8> = (0..length).map(|at| (at % 251) as u8).collect();
            let message = written(|out| out.message(20, |out| out.put(&fields)));
            assert!(message == written(|out| out.bytes(20, &fields)), "{length}");
        }
    }
}
