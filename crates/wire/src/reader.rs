//! Reads messages. Fields may come in any order, and may be unknown. Reading is fastest when the
//! field numbers rise, which is the order in which we write them.

use bytes::Bytes;
use prost::encoding::{DecodeContext, WireType, decode_varint, skip_field};

use crate::{Clock, DecodeError};

/// The bytes that a message lies in. Fields of bytes share their memory.
#[derive(Clone, Debug)]
pub struct Frame {
    /// The bytes.
    pub bytes: Bytes,
    /// What instants in them are relative to.
    pub clock: Clock,
}

impl From<Bytes> for Frame {
    fn from(bytes: Bytes) -> Self {
        Self { bytes, clock: Clock::default() }
    }
}

/// What stands behind the key of a field.
#[derive(Clone, Copy, Debug)]
pub enum Value<'a> {
    /// A number in as few bytes as it needs.
    Number(u64),
    /// Eight bytes.
    EightBytes(u64),
    /// Bytes behind their length: a message, a text, or others.
    Bytes(&'a [u8]),
    /// Four bytes: no field of ours has them, but a later one may.
    FourBytes,
    /// A group, which nobody writes any more.
    Group,
}

impl<'a> Value<'a> {
    /// The number.
    ///
    /// # Errors
    /// When it is none, as in the next two.
    pub fn number(self) -> Result<u64, DecodeError> {
        match self {
            Self::Number(number) => Ok(number),
            _ => Err(DecodeError::malformed("no number")),
        }
    }

    /// The number of eight bytes.
    ///
    /// # Errors
    /// When there are not eight.
    pub fn eight_bytes(self) -> Result<u64, DecodeError> {
        match self {
            Self::EightBytes(number) => Ok(number),
            _ => Err(DecodeError::malformed("not eight bytes")),
        }
    }

    /// The bytes behind the length.
    ///
    /// # Errors
    /// When there is no length.
    pub fn bytes(self) -> Result<&'a [u8], DecodeError> {
        match self {
            Self::Bytes(bytes) => Ok(bytes),
            _ => Err(DecodeError::malformed("no length")),
        }
    }
}

/// The fields of a message that is being read. A copy of it reads them once more.
#[derive(Clone, Copy, Debug)]
pub struct Reader<'a> {
    frame: &'a Frame,
    rest: &'a [u8],
    /// How many numbers stand before its field 1, when it stands among the fields of another one.
    base: u32,
    /// Its last field: what comes behind it is the other one's.
    last: u32,
    /// The highest number so far.
    highest: u32,
    /// Whether all fields so far came by rising number, as everybody writes them.
    is_rising: bool,
    /// The highest number of all, when they were read before.
    known: u32,
}

impl<'a> Reader<'a> {
    /// All of the frame as one message.
    #[must_use]
    pub fn new(frame: &'a Frame) -> Self {
        Self::of(frame, &frame.bytes)
    }

    fn of(frame: &'a Frame, rest: &'a [u8]) -> Self {
        Self { frame, rest, base: 0, last: u32::MAX, highest: 0, is_rising: true, known: 0 }
    }

    /// Whether the message has no field.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// What instants are relative to.
    #[must_use]
    pub fn clock(&self) -> Clock {
        self.frame.clock
    }

    /// The bytes of a field, which share the memory of the frame.
    #[must_use]
    pub fn share(&self, bytes: &[u8]) -> Bytes {
        self.frame.bytes.slice_ref(bytes)
    }

    /// The message in one of the fields.
    ///
    /// # Errors
    /// When the field has no length.
    pub fn within(&self, value: Value<'a>) -> Result<Self, DecodeError> {
        value.bytes().map(|rest| Self::of(self.frame, rest))
    }

    /// The message whose `count` fields are those from `first` on of this one, which was read.
    #[must_use]
    pub fn among(&self, first: u32, count: u32) -> Self {
        let before = first - 1;
        Self {
            base: self.base + before,
            last: if self.is_rising { count } else { u32::MAX },
            known: self.known.saturating_sub(before),
            is_rising: true,
            ..*self
        }
    }

    /// The next field and its number.
    ///
    /// # Errors
    /// When it is cut off, or no field at all.
    #[inline(always)]
    pub fn next_field(&mut self) -> Result<Option<(u32, Value<'a>)>, DecodeError> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let (number, value) = next(&mut self.rest).ok_or_else(cut_off)?;
        let number = number.saturating_sub(self.base);
        self.is_rising &= number >= self.highest;
        self.highest = self.highest.max(number);
        Ok((number <= self.last).then_some((number, value)))
    }

    /// The field of this number, if it is there.
    ///
    /// # Errors
    /// As [`Self::next_field`].
    pub fn find(mut self, wanted: u32) -> Result<Option<Value<'a>>, DecodeError> {
        while let Some((number, value)) = self.next_field()? {
            if number == wanted {
                return Ok(Some(value));
            }
        }
        Ok(None)
    }

    /// The message in the field of this number.
    ///
    /// # Errors
    /// When it is not there, or as [`Self::next_field`].
    pub fn inner(&self, number: u32) -> Result<Self, DecodeError> {
        let value = self.find(number)?.ok_or(DecodeError::Missing { what: "inner message" })?;
        self.within(value)
    }

    /// This message, of which `read` has read all fields.
    #[doc(hidden)]
    #[must_use]
    pub fn known_by(self, read: &Self) -> Self {
        Self { known: self.known.max(read.highest), is_rising: read.is_rising, ..self }
    }

    /// The fields of this number and above, as they came, of a message that was read before.
    ///
    /// # Errors
    /// As [`Self::next_field`].
    pub fn since(&self, first: u32) -> Result<Bytes, DecodeError> {
        if self.known < first {
            return Ok(Bytes::new());
        }
        let fields = split(self.rest)?.into_iter();
        let newer = fields.filter(|(number, _)| number.saturating_sub(self.base) >= first);
        Ok(newer.flat_map(|(_, field)| field).copied().collect::<Vec<_>>().into())
    }
}

/// The fields of a message with their keys, but for groups.
pub(crate) fn split(mut bytes: &[u8]) -> Result<Vec<(u32, &[u8])>, DecodeError> {
    let mut fields = Vec::new();
    while !bytes.is_empty() {
        let before = bytes;
        let (number, value) = next(&mut bytes).ok_or_else(cut_off)?;
        if !matches!(value, Value::Group) {
            fields.push((number, &before[..before.len() - bytes.len()]));
        }
    }
    Ok(fields)
}

#[inline(always)]
fn next<'a>(rest: &mut &'a [u8]) -> Option<(u32, Value<'a>)> {
    let key = varint(rest)?;
    let number = u32::try_from(key >> 3).ok().filter(|number| *number > 0)?;
    let value = match key & 7 {
        NUMBER => Value::Number(varint(rest)?),
        BYTES => {
            let length = usize::try_from(varint(rest)?).ok()?;
            let (bytes, behind) = rest.split_at_checked(length)?;
            *rest = behind;
            Value::Bytes(bytes)
        }
        EIGHT_BYTES => {
            let (bytes, behind) = rest.split_first_chunk()?;
            *rest = behind;
            Value::EightBytes(u64::from_le_bytes(*bytes))
        }
        kind => strange(number, kind, rest)?,
    };
    Some((number, value))
}

const NUMBER: u64 = WireType::Varint as u64;
const BYTES: u64 = WireType::LengthDelimited as u64;
const EIGHT_BYTES: u64 = WireType::SixtyFourBit as u64;

/// What no field of ours has.
#[cold]
fn strange<'a>(number: u32, kind: u64, rest: &mut &'a [u8]) -> Option<Value<'a>> {
    let kind = WireType::try_from(kind).ok()?;
    skip_field(kind, number, rest, DecodeContext::default()).ok()?;
    Some(if kind == WireType::ThirtyTwoBit { Value::FourBytes } else { Value::Group })
}

/// Most numbers take one byte.
#[inline(always)]
fn varint(rest: &mut &[u8]) -> Option<u64> {
    match *rest {
        [byte @ ..0x80, behind @ ..] => {
            *rest = behind;
            Some(u64::from(*byte))
        }
        _ => decode_varint(rest).ok(),
    }
}

#[cold]
fn cut_off() -> DecodeError {
    DecodeError::malformed("no key, or no end")
}
