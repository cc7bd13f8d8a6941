//! How messages and records become bytes: protocol buffers, each declared once by [`message!`],
//! which says the number of each field beside its type.
//!
//! - To add a field, give it a number that its struct or variant never had. A reader that does not
//!   know the field skips it, or keeps it ([`Rest`]). A reader that does not find it takes it for
//!   0, none or empty.
//! - To add a variant, give it a number that its enum never had. A reader that does not know the
//!   variant refuses the message.
//! - No number is ever given a second meaning. Golden bytes in the tests of each crate watch it.

mod error;
mod field;
mod form;
mod list;
mod message;
mod reader;
pub mod sample;
#[cfg(test)]
mod tests;
mod vocabulary;
mod writer;

use std::time::Duration;

use vocab::Instant;

pub use error::DecodeError;
pub use field::{Form, Number, Plain};
pub use form::{EightBytes, Known, Needed, OneMore, Parts, Rest, UnlessDefault};
pub use list::{Element, List, Numbers};
pub use reader::{Frame, Reader, Value};
pub use writer::Writer;

/// Fields with numbers.
pub trait Message: Sized {
    /// What errors call it.
    const NAME: &'static str;
    /// The highest number of a field.
    const LAST: u32;

    /// Writes each field under its number and `base`.
    fn write_fields(&self, base: u32, out: &mut Writer<'_>);

    /// Writes what stands behind all fields: see [`Rest`].
    fn write_rest(&self, _out: &mut Writer<'_>) {}

    /// Writes the message.
    fn write(&self, out: &mut Writer<'_>) {
        self.write_fields(0, out);
        self.write_rest(out);
    }

    /// Reads the fields.
    ///
    /// # Errors
    /// When one is missing that has to be there, or makes no sense.
    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError>;
}

/// A box does not show on the wire.
impl<T: Message> Message for Box<T> {
    const NAME: &'static str = T::NAME;
    const LAST: u32 = T::LAST;

    fn write_fields(&self, base: u32, out: &mut Writer<'_>) {
        T::write_fields(self, base, out);
    }

    fn write_rest(&self, out: &mut Writer<'_>) {
        T::write_rest(self, out);
    }

    fn read_fields(from: &Reader<'_>) -> Result<Self, DecodeError> {
        T::read_fields(from).map(Box::new)
    }
}

/// An enum, whose variants are told apart by a number: field 1, or what the header of a frame says.
pub trait Variants: Sized {
    /// The numbers of all variants.
    const KINDS: &'static [u32];

    /// The number of this variant.
    fn kind(&self) -> u32;

    /// Writes the fields of the variant, without its number.
    fn write_variant(&self, base: u32, out: &mut Writer<'_>);

    /// Reads the fields of the variant `kind`.
    ///
    /// # Errors
    /// When there is no such variant, or as [`Message::read_fields`].
    fn read_variant(kind: u32, from: &Reader<'_>) -> Result<Self, DecodeError>;
}

/// What instants are written relative to, and read back: one of another process means nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Clock {
    /// The moment of writing, or of reading.
    pub now: Instant,
    /// How long ago it was written.
    pub age: Duration,
}

impl Clock {
    pub(crate) fn write(self, at: Instant) -> i64 {
        let (at, now) = (i128::from(at.0), i128::from(self.now.0));
        i64::try_from(at - now).unwrap_or(i64::MAX)
    }

    pub(crate) fn read(self, offset: i64) -> Instant {
        let age = i64::try_from(self.age.as_nanos()).unwrap_or(i64::MAX);
        Instant(self.now.0.saturating_add_signed(offset.saturating_sub(age)))
    }
}

/// The number of an enum's variant; 0 when it does not say.
#[doc(hidden)]
pub fn kind_of(message: &Reader<'_>) -> Result<u32, DecodeError> {
    message.find(1)?.map_or(Ok(0), |kind| u32::of(kind.number()?))
}

/// Refuses a message of another version.
#[doc(hidden)]
pub fn expect_version<M: Message>(message: &Reader<'_>, version: u32) -> Result<(), DecodeError> {
    let value = kind_of(message)?;
    if value == version { Ok(()) } else { Err(DecodeError::Unknown { what: M::NAME, value }) }
}

/// The highest number of fields, of which each has a first one and a count.
#[doc(hidden)]
#[must_use]
pub const fn highest(fields: &[(u32, u32)]) -> u32 {
    let (mut highest, mut at) = (1, 0);
    while at < fields.len() {
        let (first, count) = fields[at];
        if count > 0 && first + count - 1 > highest {
            highest = first + count - 1;
        }
        at += 1;
    }
    highest
}

/// Ends the build when what is not known ([`Rest`]) does not begin behind all fields.
#[doc(hidden)]
pub const fn check_rest(fields: &[(u32, u32)]) {
    let mut at = 0;
    while at < fields.len() {
        let (first, count) = fields[at];
        assert!(count > 0 || first > highest(fields), "the number of `Rest` is that of a field");
        at += 1;
    }
}

/// Whether such fields come by rising number.
#[doc(hidden)]
#[must_use]
pub const fn is_rising(fields: &[(u32, u32)]) -> bool {
    let (mut next, mut at) = (1, 0);
    while at < fields.len() {
        let (first, count) = fields[at];
        if count > 0 {
            if first < next {
                return false;
            }
            next = first + count;
        }
        at += 1;
    }
    true
}
