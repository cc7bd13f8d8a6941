//! The other encodings that a field can name in its declaration: `field: Type = 3 as Form`.

use bytes::Bytes;

use crate::{DecodeError, Form, Message, Number, Plain, Reader, Value, Writer};

/// A message among the fields of another: its field 1 is the field that is named, and so on.
#[derive(Debug)]
pub struct Parts;

impl<T: Message> Form<T> for Parts {
    const COUNT: u32 = T::LAST;

    fn write(value: &T, number: u32, out: &mut Writer<'_>) {
        value.write_fields(number - 1, out);
    }

    fn write_rest(value: &T, out: &mut Writer<'_>) {
        value.write_rest(out);
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<T, DecodeError> {
        T::read_fields(&from.within(value)?)
    }

    fn absent() -> Result<T, DecodeError> {
        Err(DecodeError::Missing { what: T::NAME })
    }

    fn take(_: &mut Option<T>, _: Value<'_>, _: &Reader<'_>) -> Result<(), DecodeError> {
        Ok(())
    }

    fn end(_: Option<T>, number: u32, from: &Reader<'_>) -> Result<T, DecodeError> {
        T::read_fields(&from.among(number, T::LAST))
    }
}

/// What a newer version added: the fields of this number and above, as they came. They are written
/// again behind all others.
#[derive(Debug)]
pub struct Rest;

impl<T: From<Bytes> + AsRef<[u8]>> Form<T> for Rest {
    const COUNT: u32 = 0;

    fn write(_value: &T, _number: u32, _out: &mut Writer<'_>) {}

    fn write_rest(value: &T, out: &mut Writer<'_>) {
        out.put(value.as_ref());
    }

    fn read(_value: Value<'_>, _from: &Reader<'_>) -> Result<T, DecodeError> {
        Self::absent()
    }

    fn absent() -> Result<T, DecodeError> {
        Ok(Bytes::new().into())
    }

    fn end(_: Option<T>, number: u32, from: &Reader<'_>) -> Result<T, DecodeError> {
        from.since(number).map(T::from)
    }
}

/// The usual form, but never left out: a message without the field is refused.
#[derive(Debug)]
pub struct Needed;

impl<T> Form<T> for Needed
where
    Plain: Form<T>,
{
    fn write(value: &T, number: u32, out: &mut Writer<'_>) {
        Plain::write(value, number, out);
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<T, DecodeError> {
        Plain::read(value, from)
    }

    fn absent() -> Result<T, DecodeError> {
        Err(DecodeError::Missing { what: "field that is needed" })
    }
}

/// The usual form of what is left out when it is as by default.
#[derive(Debug)]
pub struct UnlessDefault;

impl<T: Default + PartialEq> Form<T> for UnlessDefault
where
    Plain: Form<T>,
{
    fn write(value: &T, number: u32, out: &mut Writer<'_>) {
        Plain::write(value, number, out);
    }

    fn write_unless_absent(value: &T, number: u32, out: &mut Writer<'_>) {
        if *value != T::default() {
            Plain::write(value, number, out);
        }
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<T, DecodeError> {
        Plain::read(value, from)
    }

    fn absent() -> Result<T, DecodeError> {
        Ok(T::default())
    }
}

/// An `Option` of what a newer version may know more of: what is unknown here is `None`.
#[derive(Debug)]
pub struct Known;

impl<T: Number> Form<Option<T>> for Known {
    fn write(value: &Option<T>, number: u32, out: &mut Writer<'_>) {
        Plain::write(value, number, out);
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<Option<T>, DecodeError> {
        Ok(T::of(value.number()?).ok())
    }

    fn absent() -> Result<Option<T>, DecodeError> {
        Ok(None)
    }
}

/// One more than a number that may be 0, or absent.
#[derive(Debug)]
pub struct OneMore;

impl Form<Option<u64>> for OneMore {
    fn write(value: &Option<u64>, number: u32, out: &mut Writer<'_>) {
        Plain::write(&value.map(|value| value.saturating_add(1)), number, out);
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<Option<u64>, DecodeError> {
        Ok(value.number()?.checked_sub(1))
    }

    fn absent() -> Result<Option<u64>, DecodeError> {
        Ok(None)
    }
}

/// A number in eight bytes: shorter when large numbers are as likely as small ones.
#[derive(Debug)]
pub struct EightBytes;

impl Form<u64> for EightBytes {
    fn write(value: &u64, number: u32, out: &mut Writer<'_>) {
        out.eight_bytes(number, *value);
    }

    fn write_unless_absent(value: &u64, number: u32, out: &mut Writer<'_>) {
        if *value != 0 {
            out.eight_bytes(number, *value);
        }
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<u64, DecodeError> {
        value.eight_bytes()
    }

    fn absent() -> Result<u64, DecodeError> {
        Ok(0)
    }
}
